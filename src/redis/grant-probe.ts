/**
 * Reads the sync set version from the name of a master's producer user (`w-<version>`), for a node that cannot ask
 * a leader. It logs in as the keeper and only lists the users. Opening a control connection instead would end the
 * leader's.
 */

import type { Observation } from '../core/detection/evidence.ts';
import type { ControlTarget } from '../core/promotion/control.ts';
import { OWN_ACCOUNTS } from '../core/state/groups/accounts.ts';
import { derivePassword, KEEPER_USER, syncSetVersionOf } from './access-rules.ts';
import type { OpenConnection } from './connections.ts';
import type { ProbeSettings } from './probe.ts';

/**
 * Returns an observation in which only `grantedVersion` matters. It says nothing about the server's health, and
 * failure detection ignores it.
 */
export async function probeGrant(
  { steeringSecret, tls }: Pick<ProbeSettings, 'steeringSecret' | 'tls'>,
  openConnection: OpenConnection,
  target: ControlTarget,
  timeoutMs: number,
): Promise<Observation> {
  const { group, replica, address } = target;
  const found = (grantedVersion: number | null): Observation => ({
    ref: { group, replica },
    fresh: true,
    outcome: { kind: 'silent', waitedMs: 0 },
    grantedVersion,
  });
  const password = derivePassword(steeringSecret, { ...target, version: OWN_ACCOUNTS }, KEEPER_USER);
  const credentials = { username: KEEPER_USER, password };
  const opened = await openConnection({ address, tls, timeoutMs, credentials });
  if (!opened.ok) return found(null);
  const users = await opened.value.call(['ACL', 'USERS'], timeoutMs);
  opened.value.close();
  if (!users.ok || !Array.isArray(users.value)) return found(null);
  const versions = users.value.flatMap((name) => syncSetVersionOf(String(name)) ?? []);
  return found(versions.sort((one, other) => other - one).at(0) ?? null);
}
