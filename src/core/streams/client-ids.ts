/** Reads the client ids of RocketMQ's consumers. The nodes and the command line have to agree on them. */
import { coversMember, type PauseScope } from './pauses.ts';

/**
 * A client id is `IP@INSTANCE` or `IP@INSTANCE@UNIT`. pollux's Java library appends `~pollux1~IDC` to the instance
 * name.
 */
const MARKED_ID = /^([^@]*)@(.*)~pollux1~([^@]*)(@.*)?$/;

type Mark = { readonly host: string; readonly instance: string; readonly zone: string | null };

/**
 * The host, instance name and IDC in a client id that pollux's Java library has written; null for any other client id.
 */
export function markOf(clientId: string): Mark | null {
  const [, host, instance = '', zone] = MARKED_ID.exec(clientId) ?? [];
  return host === undefined ? null : { host, instance, zone: zone || null };
}

/**
 * Whether a pause applies to this consumer. A pause names a member by its client id, or by its instance name, which
 * stays the same when it restarts elsewhere.
 */
export function coversClient(
  scope: PauseScope,
  { clientId, idc }: { readonly clientId: string; readonly idc: string | null },
): boolean {
  const names = [clientId, markOf(clientId)?.instance ?? clientId.slice(clientId.indexOf('@') + 1)];
  return names.some((member) => coversMember(scope, { member, idc }));
}
