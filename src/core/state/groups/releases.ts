/**
 * A removed group of Redis servers stays in the state as a "release", until each server has its original
 * configuration back or the operator gives up on it. So any leader can continue the work, and the original
 * configuration of a server that is down is not lost.
 */
import { z } from 'zod';
import type { GroupKey, ReplicaId } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule, groupCommandRule } from '../command-rule.ts';
import { findReplica } from '../queries.ts';
import type { BrokerGroup, GroupRelease, MetadataState, MutableMetadata, Replica } from '../state.ts';
import {
  detailSchema,
  groupKeySchema,
  type Replicated,
  replicaIdSchema,
  wallMsSchema,
} from '../state-parts.ts';
import {
  type IncludedUsers,
  includedUsersSchema,
  type ServerAsFound,
  sealedLoginSchema,
  type UsersIn,
} from './as-found.ts';
import { refuseUnknownReplica, requireGroup } from './group-changes.ts';

export const asFoundOf = (group: BrokerGroup, id: ReplicaId): ServerAsFound | null =>
  group.asFound?.find(({ replica }) => replica === id) ?? null;

/**
 * The users in a server's included files: from the operator's setting, or else as observed. Null if neither
 * is known.
 */
export function includedUsersOf(group: BrokerGroup, id: ReplicaId): IncludedUsers | null {
  if (group.usersIn !== undefined) return group.usersIn === 'main-file' ? [] : 'all';
  const shown = group.includes?.find(({ replica }) => replica === id);
  if (shown !== undefined) return shown.users;
  return asFoundOf(group, id)?.mayIncludeUsers === false ? [] : null;
}

export function usersInOf(group: BrokerGroup, id: ReplicaId): UsersIn | 'unknown' {
  const included = includedUsersOf(group, id);
  return group.usersIn ?? (included !== 'all' && included?.length === 0 ? 'main-file' : 'unknown');
}

export const notGivenBack = ({ group, givenBack }: GroupRelease): readonly Replica[] =>
  group.replicas.filter(({ id }) => !givenBack.some(({ replica }) => replica === id));

export const isSameServer = (one: Pick<Replica, 'endpoints'>, other: Pick<Replica, 'endpoints'>): boolean =>
  one.endpoints.client.toLowerCase() === other.endpoints.client.toLowerCase();

/**
 * The original configurations to store when a group is adopted. A server whose earlier release has not finished
 * still has pollux's configuration, so it keeps the record from its earlier adoption.
 */
export function recordsAtAdoption(
  store: MetadataState,
  { replicas, asFound: earlier = [] }: BrokerGroup,
  fresh: readonly ServerAsFound[] = [],
): Pick<BrokerGroup, 'asFound'> {
  const inherited = (replica: Replica): ServerAsFound[] => {
    for (const { group } of store.releases.values()) {
      const former = group.replicas.find((other) => isSameServer(other, replica));
      const record = former === undefined ? null : asFoundOf(group, former.id);
      if (record !== null) return [{ ...record, replica: replica.id, incarnation: null }];
    }
    return [];
  };
  const known = [...fresh, ...earlier];
  const asFound = replicas.flatMap(
    (one) => known.find(({ replica }) => replica === one.id) ?? inherited(one),
  );
  return asFound.length === 0 ? {} : { asFound };
}

export function beginRelease(store: MutableMetadata, group: BrokerGroup, requestedWallMs: number): void {
  if (group.kind === 'redis' && !group.watchOnly)
    store.releases.set(group.key, { group, requestedWallMs, logins: null, givenBack: [] });
}

const noteIncludesSchema = z.strictObject({
  type: z.literal('group.noteIncludes'),
  key: groupKeySchema,
  replica: replicaIdSchema,
  users: includedUsersSchema,
});

function noteIncludes(
  store: MutableMetadata,
  { key, replica, users }: Replicated<typeof noteIncludesSchema>,
): Result<null> {
  const found = requireGroup(store, key);
  if (!found.ok) return found;
  const group = found.value;
  if (findReplica(group, replica) === null) return refuseUnknownReplica(group, replica, 'replica');
  const others = (group.includes ?? []).filter((one) => one.replica !== replica);
  store.groups.set(key, { ...group, includes: [...others, { replica, users }] });
  return accepted(null);
}

/** Updates the pending release of a removed group. If `change` returns null, the release is deleted. */
function changeRelease(
  store: MutableMetadata,
  key: GroupKey,
  change: (release: GroupRelease) => GroupRelease | null,
): Result<null> {
  const release = store.releases.get(key);
  if (release === undefined)
    return refused('unknownGroup', `No server of ${key} waits to be given back.`, { field: 'group' });
  const changed = change(release);
  if (changed === null) store.releases.delete(key);
  else store.releases.set(key, changed);
  return accepted(null);
}

const noteLoginsSchema = z.strictObject({
  type: z.literal('release.noteLogins'),
  key: groupKeySchema,
  logins: z.array(sealedLoginSchema).max(LIMITS.replicasPerGroup),
});

const noteServerSchema = z.strictObject({
  type: z.literal('release.noteServer'),
  key: groupKeySchema,
  replica: replicaIdSchema,
  notes: z.array(detailSchema),
});

const noteServer = (store: MutableMetadata, { key, replica, notes }: Replicated<typeof noteServerSchema>) =>
  changeRelease(store, key, (release) =>
    notGivenBack(release).some(({ id }) => id === replica)
      ? { ...release, givenBack: [...release.givenBack, { replica, notes }] }
      : release,
  );

const retrySchema = z.strictObject({
  type: z.literal('release.retry'),
  key: groupKeySchema,
  wallMs: wallMsSchema,
});

const forgetSchema = z.strictObject({ type: z.literal('release.forget'), key: groupKeySchema });

export const RELEASE_COMMANDS = [
  groupCommandRule(noteIncludesSchema, noteIncludes, 'nothing'),
  commandRule(
    noteLoginsSchema,
    (store, { key, logins }) => changeRelease(store, key, (release) => ({ ...release, logins })),
    'nothing',
  ),
  commandRule(noteServerSchema, noteServer, 'nothing'),
  commandRule(
    retrySchema,
    (store, { key, wallMs }) =>
      changeRelease(store, key, (release) => ({ ...release, requestedWallMs: wallMs })),
    'nothing',
  ),
  commandRule(forgetSchema, (store, { key }) => changeRelease(store, key, () => null), 'nothing'),
] as const;
