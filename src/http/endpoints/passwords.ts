/** Passwords of a group's users: change, finish, list. This node encrypts a password before it forwards it. */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { UserPasswords } from '../../contract/passwords.ts';
import type { ReplicaId } from '../../core/primitives/identifiers.ts';
import { accepted, refused } from '../../core/primitives/refusal.ts';
import { flawOfPassword } from '../../core/primitives/secret-strength.ts';
import {
  ANY_PASSWORD,
  NO_USER,
  progressOf,
  type RecordedUser,
  recordOf,
} from '../../core/state/groups/user-record.ts';
import { activeSyncSet } from '../../core/state/queries.ts';
import type { BrokerGroup } from '../../core/state/state.ts';
import {
  checkSteeringSecret,
  keyOf,
  propose,
  readBarrier,
  requireGroup,
  serve,
  serveBody,
  withFieldNamed,
} from '../endpoint.ts';

function roleOf(group: BrokerGroup, id: ReplicaId): UserPasswords['servers'][number]['role'] {
  if (group.phase.kind !== 'active') return 'outside';
  if (id === group.master) return 'master';
  return activeSyncSet(group)?.members.some(({ replica }) => replica === id) ? 'slave' : 'outside';
}

function userView(
  group: BrokerGroup,
  { name, passwords, passwordsRevision, change }: RecordedUser,
): UserPasswords {
  const overlap = change?.overlap ?? null;
  return {
    user: name,
    passwords: passwords.includes(ANY_PASSWORD) ? null : passwords.length,
    formerEndWallMs: overlap === null ? null : overlap.notedWallMs + overlap.leftMs,
    servers: group.replicas.map(({ id }) => {
      const { revision, fileRevision } = progressOf(recordOf(group), id);
      return {
        replica: id,
        role: roleOf(group, id),
        inMemory: revision >= passwordsRevision,
        inFile: fileRevision >= passwordsRevision,
      };
    }),
  };
}

export const passwordList = serve(ENDPOINTS.passwordList, async ({ parameters, query, ports }) => {
  // Without the barrier, a lagging node would show a change that has just begun as complete.
  const current = await readBarrier(ports);
  if (!current.ok) return current;
  const group = requireGroup(ports.nodeApi.state(), keyOf(query, parameters.group));
  if (!group.ok) return group;
  const users = recordOf(group.value).users.filter(({ rights }) => rights !== NO_USER);
  users.sort((one, other) => one.name.localeCompare(other.name));
  return accepted({ users: users.map((user) => userView(group.value, user)) });
});

export const passwordChange = serveBody(
  ENDPOINTS.passwordChange,
  async ({ parameters, query, body, by, ports }) => {
    const flaw = flawOfPassword(body.password);
    if (flaw !== null) return refused('invalidRequest', `The new password ${flaw}.`, { field: 'password' });
    if (ports.sealPassword === null)
      return refused(
        'invalidRequest',
        'This node has no redis.steeringSecret to encrypt the password with; ask another node.',
      );
    const sealable = checkSteeringSecret(ports);
    if (!sealable.ok) return sealable;
    const key = keyOf(query, parameters.group);
    const order = {
      ...body,
      key,
      password: ports.sealPassword(key, body.password),
      by,
      wallMs: ports.clock.now().wallMs,
    };
    return withFieldNamed(await propose(ports, { type: 'group.changePassword', ...order }), 'key', 'group');
  },
);

export const passwordFinish = serveBody(
  ENDPOINTS.passwordFinish,
  async ({ parameters, query, body, by, ports }) => {
    const order = {
      ...body,
      key: keyOf(query, parameters.group),
      expectedRevision: null,
      by,
      wallMs: ports.clock.now().wallMs,
    };
    return withFieldNamed(await propose(ports, { type: 'group.finishPassword', ...order }), 'key', 'group');
  },
);
