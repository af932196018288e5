/**
 * What `pollux group release` restores on each Redis server: as an action for the driver, and as text for the
 * operator's plan.
 */

import { commandFor } from '../../primitives/command-line.ts';
import type { ReplicaId } from '../../primitives/identifiers.ts';
import { masterOf } from '../queries.ts';
import type { BrokerGroup, GroupRelease } from '../state.ts';
import type { IncludedUsers, ServerAsFound } from './as-found.ts';
import type { ReleaseOrder } from './control-by-file.ts';
import { asFoundOf, includedUsersOf } from './releases.ts';
import { retainedOf } from './restarts.ts';

/**
 * The original configuration to restore on a server, or null. An ACL user that pollux copied to this server gets
 * the rights that it originally had on the server that it came from.
 */
export function recordFor(group: BrokerGroup, id: ReplicaId): ServerAsFound | null {
  const own = asFoundOf(group, id);
  if (own === null) return null;
  const users = [...(group.asFound ?? []), own].flatMap((record) => record.users);
  return { ...own, users: [...new Map(users.map((user) => [user.name, user])).values()] };
}

function roleOf(group: BrokerGroup, id: ReplicaId): ReleaseOrder['role'] {
  if (retainedOf(group).includes(id)) return { kind: 'unchanged' };
  const { phase, reigns, restored } = group;
  const master = masterOf(group);
  const epochRecord = reigns.at(-1);
  if (phase.kind === 'active' && master !== null && master.id !== id && epochRecord !== undefined)
    return { kind: 'slave', masterAddress: master.endpoints.replication, lineage: epochRecord.lineage };
  const isBeingAdopted = phase.kind === 'fencing' && phase.reason === 'adoption' && restored === undefined;
  const found = asFoundOf(group, id);
  // After an aborted promotion another server may have taken writes.
  if (!isBeingAdopted || group.givenUp.length > 0 || found === null || found.incarnation === null)
    return { kind: 'unchanged' };
  return { kind: 'asFound', follows: found.follows, incarnation: found.incarnation };
}

/**
 * The ACL users that a server's included files declare. If they are unknown, those of another server are assumed,
 * because a group's servers are usually configured alike.
 */
const assumedIncludes = (group: BrokerGroup, id: ReplicaId): IncludedUsers =>
  includedUsersOf(group, id) ?? group.includes?.at(-1)?.users ?? [];

export function releaseOrder({ group, logins }: GroupRelease, id: ReplicaId): ReleaseOrder {
  const chosen = logins?.[group.replicas.findIndex((replica) => replica.id === id)];
  const asFound = recordFor(group, id);
  const anyLogin = group.asFound?.find(({ login }) => login !== null)?.login;
  return {
    asFound,
    login: chosen ?? asFound?.login ?? anyLogin ?? null,
    includedUsers: assumedIncludes(group, id),
    role: roleOf(group, id),
  };
}

function roleText(group: BrokerGroup, id: ReplicaId): string {
  if (retainedOf(group).includes(id))
    return 'keeps its data and follows no master, because it may hold writes that the master lacks';
  const role = roleOf(group, id);
  if (role.kind === 'slave') return `follows ${role.masterAddress}, with a login that this master accepts`;
  if (role.kind === 'asFound')
    return role.follows === null ? 'is a master again' : `follows ${role.follows} again`;
  return group.phase.kind === 'active' ? 'stays the master' : 'keeps its role';
}

const recordedChanges = ({ users, settings, login }: ServerAsFound): string[] => [
  ...users.flatMap(({ name, commands }) =>
    commands === undefined ? [] : [`user ${name} gets its commands back: ${commands}`],
  ),
  `settings as found: ${settings.map((setting) => setting.join(' ')).join(', ')}`,
  ...(login === null
    ? []
    : [
        'masteruser and masterauth as found, if they still work; else another known login, or the new user released-replica',
      ]),
];

const WITHOUT_RECORD = [
  'Its former rights, settings and replication login are unknown: an earlier release or a lost tier prepared it.',
  'default gets all administrative commands if it still has the harmless ones, such as SLOWLOG GET. Otherwise it gets none.',
  'Of the other users, only administrators may replicate again. For a replication user, run: ACL SETUSER NAME +psync +replconf',
  'min-replicas-to-write becomes 0. The other settings of deploy/redis/fenced.conf stay.',
];

const includesText = (users: IncludedUsers): string => {
  if (users === 'all') return 'all users but default stand in included files';
  return users.length === 0
    ? 'no included file declares a user'
    : `included files declare ${users.join(', ')}`;
};

function warningsFor(group: BrokerGroup, id: ReplicaId, hasBegun: boolean): string[] {
  const found = asFoundOf(group, id);
  const warnings = found === null ? [...WITHOUT_RECORD] : [];
  if (includedUsersOf(group, id) === null) {
    const remedy = hasBegun
      ? 'Before a restart, make sure that each user stands in exactly one file.'
      : `If that is wrong, first run: ${commandFor(group, 'group set', { 'users-in': 'PLACE' })}`;
    warnings.push(
      `Redis does not start with a user that two files declare. pollux assumes that ${includesText(assumedIncludes(group, id))}. ${remedy}`,
    );
  }
  if (found?.wasFenced === true) {
    warnings.push(
      'It was fenced before it was adopted. If its file includes fenced.conf, remove that line, or it boots fenced again.',
    );
  } else if (found !== null && found.follows !== null && group.master === id) {
    warnings.push(
      `It followed ${found.follows} when it was adopted. Remove that replicaof from included files, command lines and templates.`,
    );
  }
  return warnings;
}

export function planRelease(
  group: BrokerGroup,
  id: ReplicaId,
  hasBegun: boolean,
): { changes: string[]; warnings: string[] } {
  const found = asFoundOf(group, id);
  const included = assumedIncludes(group, id);
  const hasIncludes = included === 'all' || included.length > 0;
  return {
    changes: [
      roleText(group, id),
      ...(found === null ? [] : recordedChanges(found)),
      'the users of pollux go, and the file is written as the server then runs',
      ...(hasIncludes
        ? [`${includesText(included)}: they stay out of the main file, and reconnect once`]
        : []),
    ],
    warnings: warningsFor(group, id, hasBegun),
  };
}
