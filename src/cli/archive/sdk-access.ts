import { readFileSync } from 'node:fs';
import type { SdkAccess } from '../../archive/sdk-access.ts';
import { messageOf } from '../../core/primitives/error-message.ts';
import { decodePem } from '../../core/primitives/saved-text.ts';
import { withRenewedCertificates } from '../../net/outbound/certificates.ts';
import { readBrokersFile } from '../brokers-file.ts';
import { usage } from '../connection.ts';
import type { Invocation } from '../register.ts';

export type ArchiveOptions = {
  readonly archive: string;
  readonly idc?: string;
  readonly brokersFile?: string;
};

/** The SDK's options that follow from the command line. */
export function sdkAccessOf(
  { connection: { nodes, token }, cluster, caFile, progress }: Invocation,
  { idc, brokersFile }: ArchiveOptions,
): SdkAccess {
  const note = (_fields: unknown, message: string): void => progress.note(message);
  try {
    const nodeTls = caFile
      ? withRenewedCertificates({}, () => ({ ca: decodePem(readFileSync(caFile), caFile) }), {
          info: note,
          warn: note,
        })
      : undefined;
    return {
      nodes,
      token: token ?? undefined,
      nodeTls,
      cluster,
      ...(idc !== undefined && { idc }),
      ...(brokersFile !== undefined && readBrokersFile(brokersFile)),
    };
  } catch (error) {
    throw usage(messageOf(error));
  }
}
