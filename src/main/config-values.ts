/** The types of values that the sections of a node's configuration share. `config-schema.ts` explains their metadata. */
import { z } from 'zod';
import { splitAddress } from '../core/primitives/address.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { addressFilterOf } from '../net/inbound/address-ranges.ts';

export const name = z
  .string()
  .min(1)
  .max(LIMITS.nameCharacters)
  .regex(/^[A-Za-z0-9._-]+$/, 'may have only letters, digits, dot, underscore and hyphen')
  .meta({ title: 'name' });

export const path = z.string().min(1).meta({ title: 'path' });
export const optionalPath = z.string().optional().meta({ title: 'path' });

export const flag = (implied: boolean, description: string) =>
  z.boolean().optional().meta({ implied, description });

const isPort = (port: number): boolean => port >= 1 && port <= 65_535;

const ADDRESS_FORM = 'has to be host:port, such as 127.0.0.1:7401';

export const address = z
  .string(ADDRESS_FORM)
  .regex(/^(\[[0-9a-fA-F:]+\]|[^\s:/]+):\d{1,5}$/, { error: ADDRESS_FORM, abort: true })
  .refine((text) => isPort(Number(splitAddress(text).port)), 'a port is between 1 and 65535')
  .meta({ title: 'host:port' });

/** A secret is never in the file itself: it is named by a file or by an environment variable. */
export const secret = z
  .union(
    [z.strictObject({ file: z.string().min(1) }), z.strictObject({ environment: z.string().min(1) })],
    'has to be { file: PATH } or { environment: VARIABLE }; never write the secret itself here',
  )
  .meta({ title: 'secret' });

export const ranges = z
  .array(
    z.string().trim().meta({ title: 'address range' }),
    'a list of address ranges, such as [10.1.0.0/16, 10.2.0.7]',
  )
  .superRefine((listed, context) => {
    const filter = addressFilterOf(listed);
    if (!filter.ok) context.addIssue({ code: 'custom', message: filter.refusal.message });
  });

export const clientTls = {
  caFile: path.describe("The CA certificates that verify the servers' certificates, in PEM format."),
  certificateFile: optionalPath.describe("The node's client certificate, for servers that require one."),
  keyFile: optionalPath.describe('The private key of `certificateFile`, without a passphrase.'),
  serverName: z
    .string()
    .min(1)
    .optional()
    .describe("The name to expect in every server's certificate. By default it is the server's host."),
  verifyName: flag(
    true,
    'Whether the node checks the host name in the certificate of a server. With `false`, it accepts every certificate that the CA has signed, as Redis and RocketMQ themselves do.',
  ),
};
