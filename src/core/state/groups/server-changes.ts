/**
 * The commands that add servers to a running group, drain them and remove them.
 *
 * Invariants: a server becomes a replica only after pollux has configured it. A replica is removed only when it is
 * in no sync set in force, so that no failover needs its offset.
 */

import { z } from 'zod';
import { unreachable } from '../../primitives/assert.ts';
import { commandFor } from '../../primitives/command-line.ts';
import type { ReplicaId } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { groupCommandRule } from '../command-rule.ts';
import { findReplica, isNamedByRules } from '../queries.ts';
import {
  type BrokerGroup,
  declaredReplicaSchema,
  type MetadataState,
  type MutableMetadata,
  type PendingServer,
  type Replica,
} from '../state.ts';
import {
  detailSchema,
  groupKeySchema,
  type Replicated,
  replicaIdSchema,
  textSchema,
  wallMsSchema,
} from '../state-parts.ts';
import { addChange } from '../tier/history.ts';
import { beingAdopted } from './accounts.ts';
import { checkNotTaken, checkSites } from './declare.ts';
import {
  refuseStale,
  refuseUnknownReplica,
  refuseWatchOnly,
  requireEpoch,
  requireGroup,
} from './group-changes.ts';
import { releaseOrder } from './release-plan.ts';
import { asFoundOf, isSameServer } from './releases.ts';
import { retainedOf } from './restarts.ts';
import { preparationSchema } from './server-change-state.ts';

const authorShape = { key: groupKeySchema, by: textSchema, wallMs: wallMsSchema };

const addSchema = z.strictObject({
  type: z.literal('replica.add'),
  ...authorShape,
  server: declaredReplicaSchema,
  preparation: preparationSchema,
});
export type ReplicaAdd = Replicated<typeof addSchema>;

export const replicaOrderSchema = z.enum(['remove', 'forget', 'drain', 'resume']);

const orderSchema = z.strictObject({
  type: z.literal('replica.order'),
  ...authorShape,
  replica: replicaIdSchema,
  order: replicaOrderSchema,
});
export type ReplicaOrder = Replicated<typeof orderSchema>;

/** Records that the leader has brought a server to its next stage. */
const noteSchema = z.strictObject({
  type: z.literal('replica.note'),
  ...authorShape,
  replica: replicaIdSchema,
  stage: z.enum(['prepared', 'joined', 'removed', 'away', 'givenBack']),
  /** Identifies the request that this note belongs to, because an operator may have made a newer one. */
  requestedWallMs: wallMsSchema.nullable(),
  detail: detailSchema,
});
export type ReplicaNote = Replicated<typeof noteSchema>;

export const pendingOf = (group: BrokerGroup): readonly PendingServer[] => group.pendingServers ?? [];

const findPending = (group: BrokerGroup, id: ReplicaId): PendingServer | null =>
  pendingOf(group).find(({ server }) => server.id === id) ?? null;

/**
 * Sets a server's pending entry, or removes it for null. If the list is full, the oldest entry of a removed server
 * is dropped.
 */
function withPending(before: BrokerGroup, id: ReplicaId, entry: PendingServer | null): BrokerGroup {
  const { pendingServers: earlier = [], ...group } = before;
  const all = earlier.filter(({ server }) => server.id !== id).concat(entry ?? []);
  const oldest =
    all.length > LIMITS.replicasPerGroup ? all.find(({ task }) => task.kind === 'giveBack') : null;
  return all.length === 0 ? group : { ...group, pendingServers: all.filter((one) => one !== oldest) };
}

const withReplica = (
  group: BrokerGroup,
  id: ReplicaId | null,
  change: (replica: Replica) => Replica,
): BrokerGroup => ({
  ...group,
  replicas: group.replicas.map((replica) => (replica.id === id ? change(replica) : replica)),
});

const asLeaving = ({ joining: _ended, ...replica }: Replica): Replica => ({ ...replica, leaving: true });

/** Why the replica cannot be taken out of service now, with what helps; null if it can. */
export function whyIrremovable(group: BrokerGroup, id: ReplicaId): string | null {
  if (id === group.master)
    return `${id} is the master. Move it first, or wait for the failover if it is dead: ${commandFor(group, 'group switchover')}`;
  if (!retainedOf(group).includes(id)) return null;
  return `${id} may hold writes that the master lacks. To give them up, run: ${commandFor(group, 'server resync', id)}`;
}

function checkSlave(group: BrokerGroup, id: ReplicaId, field: string): Result<null> {
  if (findReplica(group, id) === null) return refuseUnknownReplica(group, id, field);
  const why = whyIrremovable(group, id);
  return why === null ? accepted(null) : refused('invalidRequest', why, { field });
}

function checkPlace(state: MetadataState, group: BrokerGroup, server: ReplicaAdd['server']): Result<null> {
  const same = group.replicas.find((one) => isSameServer(one, server));
  if (same !== undefined) {
    const next =
      same.joining === undefined
        ? `An empty server at that address joins by itself. For any other, run: ${commandFor(group, 'server take', same.id, { plan: true })}`
        : `It is catching up: ${commandFor(group, 'group show')}`;
    return refused('duplicateName', `${server.endpoints.client} is ${same.id} already. ${next}`, {
      field: 'server.endpoints',
    });
  }
  const declaration = { cluster: group.cluster, replicas: [server] };
  for (const checked of [checkSites(state, declaration), checkNotTaken(state, declaration)]) {
    if (checked.ok) continue;
    const field = checked.refusal.field?.replace('replicas.0', 'server') ?? 'server';
    return { ok: false, refusal: { ...checked.refusal, field } };
  }
  return accepted(null);
}

/** The group after `replica.add`. The preflight calls this too, before it contacts any server. */
export function afterAdd(
  state: MetadataState,
  group: BrokerGroup,
  { server, preparation, wallMs }: ReplicaAdd,
): Result<BrokerGroup> {
  const { replaces } = preparation;
  const refusal = [
    requireEpoch(group, group.epoch),
    replaces === null ? accepted(null) : checkSlave(group, replaces, 'replaces'),
    checkPlace(state, group, server),
  ].find((checked) => !checked.ok);
  if (refusal !== undefined && !refusal.ok) return refusal;
  const clash = pendingOf(group).find(
    (one) => (one.server.id === server.id) !== isSameServer(one.server, server),
  )?.server;
  if (clash !== undefined) {
    const forget = commandFor(group, 'server remove', clash.id, { forget: true });
    const why = `${clash.endpoints.client} is still known as ${clash.id}. Leave the id out, or first run: ${forget}`;
    return refused('duplicateName', why, { field: 'server.id' });
  }
  const arriving = pendingOf(group).filter(
    (one) => one.task.kind === 'prepare' && one.server.id !== server.id,
  );
  if (group.replicas.length + arriving.length >= LIMITS.replicasPerGroup)
    return refused(
      'limitReached',
      `A group has at most ${LIMITS.replicasPerGroup} replicas. Remove one first.`,
    );
  // If pollux has changed this server before, keep the original configuration that was recorded then.
  const earlier = findPending(group, server.id)?.task;
  const asFound =
    preparation.asFound ?? (earlier?.kind === 'giveBack' ? earlier.order : earlier)?.asFound ?? null;
  const entry = {
    server: beingAdopted(state, server),
    requestedWallMs: wallMs,
    task: { ...preparation, asFound },
  };
  const readers = group.readers?.filter(
    ({ address }) => address?.toLowerCase() !== server.endpoints.client.toLowerCase(),
  );
  return accepted(withPending({ ...group, ...(readers && { readers }) }, server.id, entry));
}

/** The group with a pending server among its replicas. */
export function including(group: BrokerGroup, { server, task }: PendingServer): BrokerGroup {
  const { asFound } = task.kind === 'prepare' ? task : task.order;
  return {
    ...group,
    replicas: [...group.replicas, server],
    ...(asFound && { asFound: [...(group.asFound ?? []), asFound] }),
  };
}

/**
 * The task that restores a removed server's original configuration. The server is fenced first and stays fenced, so
 * that it never becomes a second master.
 */
function toGiveBack(group: BrokerGroup, server: Replica, requestedWallMs: number): PendingServer {
  const order = {
    ...releaseOrder({ group, requestedWallMs, logins: null, givenBack: [] }, server.id),
    login: asFoundOf(group, server.id)?.login ?? null,
    role: { kind: 'unchanged' },
  } as const;
  return { server, requestedWallMs, task: { kind: 'giveBack', order, isAway: false } };
}

export function afterOrder(
  group: BrokerGroup,
  { replica: id, order, wallMs }: ReplicaOrder,
): Result<BrokerGroup> {
  const pending = findPending(group, id);
  if (pending !== null && order === 'forget') return accepted(withPending(group, id, null));
  if (pending !== null && order === 'remove') {
    const { server, task } = pending;
    const entry =
      task.kind === 'prepare'
        ? toGiveBack(including(group, pending), server, wallMs)
        : { server, requestedWallMs: wallMs, task: { ...task, isAway: false } };
    return accepted(withPending(group, id, entry));
  }
  const replica = findReplica(group, id);
  if (replica === null) return refuseUnknownReplica(group, id, 'replica');
  if (order === 'forget')
    return refused(
      'invalidRequest',
      `${id} is still a replica. First run: ${commandFor(group, 'server remove', id)}`,
    );
  if (order !== 'remove' && (replica.leaving ?? replica.joining) !== undefined)
    return refused(
      'invalidRequest',
      `${id} is being ${replica.leaving ? 'removed' : 'added'}. This shows how far it is: ${commandFor(group, 'group show')}`,
    );
  if (order === 'resume') return accepted(withReplica(group, id, ({ drainedBy: _ended, ...rest }) => rest));
  for (const checked of [requireEpoch(group, group.epoch), checkSlave(group, id, 'replica')])
    if (!checked.ok) return checked;
  return accepted(
    withReplica(group, id, (one) =>
      order === 'remove' ? asLeaving(one) : { ...one, drainedBy: 'operator' },
    ),
  );
}

/** Whether nothing in the state needs the replica any more. */
export function isRemovable(state: MetadataState, group: BrokerGroup, { id, leaving }: Replica): boolean {
  const move = state.drillMoves.get(group.key);
  const isInMove =
    (move?.state === 'waiting' || move?.state === 'moving') && [move.from, move.to].includes(id);
  if (leaving !== true || group.phase.kind !== 'active' || isInMove) return false;
  return whyIrremovable(group, id) === null && !isNamedByRules(group, id);
}

function withoutReplica(group: BrokerGroup, id: ReplicaId): BrokerGroup {
  const isOther = ({ replica }: { readonly replica: ReplicaId }): boolean => replica !== id;
  const { asFound, includes, users, checkpoint } = group;
  return {
    ...group,
    replicas: group.replicas
      .filter((one) => one.id !== id)
      .map((one) => (one.joining?.replaces === id ? { ...one, joining: { replaces: null } } : one)),
    ...(asFound && { asFound: asFound.filter(isOther) }),
    ...(includes && { includes: includes.filter(isOther) }),
    ...(users && { users: { ...users, servers: users.servers.filter(isOther) } }),
    ...(checkpoint && { checkpoint: { ...checkpoint, files: checkpoint.files.filter(isOther) } }),
  };
}

function afterNote(state: MetadataState, group: BrokerGroup, note: ReplicaNote): Result<BrokerGroup> {
  const { replica: id, stage } = note;
  const replica = findReplica(group, id);
  const pending = findPending(group, id);
  const stale = refuseStale(group, `${id} ${stage}`, 'another stage');
  if ((pending?.requestedWallMs ?? null) !== note.requestedWallMs) return stale;
  switch (stage) {
    case 'prepared': {
      if (pending?.task.kind !== 'prepare' || group.phase.kind !== 'active') return stale;
      const server = { ...pending.server, joining: { replaces: pending.task.replaces } };
      const free = checkPlace(state, group, server);
      return free.ok ? accepted(withPending(including(group, { ...pending, server }), id, null)) : free;
    }
    case 'joined': {
      if (replica?.joining === undefined) return stale;
      const joined = withReplica(group, id, ({ joining: _ended, ...rest }) => rest);
      return accepted(withReplica(joined, replica.joining.replaces, asLeaving));
    }
    case 'removed':
      if (replica === null || !isRemovable(state, group, replica)) return stale;
      return accepted(withPending(withoutReplica(group, id), id, toGiveBack(group, replica, note.wallMs)));
    case 'away':
    case 'givenBack':
      if (pending?.task.kind !== 'giveBack') return stale;
      return accepted(
        withPending(
          group,
          id,
          stage === 'away' ? { ...pending, task: { ...pending.task, isAway: true } } : null,
        ),
      );
    default:
      return unreachable(stage);
  }
}

/** Stores the changed group, with a line in the list of changes. */
function change(
  store: MutableMetadata,
  { key, by, wallMs }: ReplicaAdd | ReplicaOrder | ReplicaNote,
  detail: string,
  after: (group: BrokerGroup) => Result<BrokerGroup>,
): Result<null> {
  const found = requireGroup(store, key);
  if (!found.ok) return found;
  const changed = found.value.watchOnly ? refuseWatchOnly(found.value) : after(found.value);
  if (!changed.ok) return changed;
  store.groups.set(key, changed.value);
  addChange(store, { scope: { kind: 'group', group: key }, change: 'groupSet', by, detail, wallMs });
  return accepted(null);
}

const addText = ({ server, preparation: { replaces } }: ReplicaAdd): string =>
  `add ${server.id} (${server.endpoints.client})${replaces === null ? '' : ` in place of ${replaces}`}`;

export const SERVER_CHANGE_COMMANDS = [
  groupCommandRule(
    addSchema,
    (store, add) => change(store, add, addText(add), (group) => afterAdd(store, group, add)),
    'nothing',
  ),
  groupCommandRule(
    orderSchema,
    (store, order) =>
      change(store, order, `${order.order} ${order.replica}`, (group) => afterOrder(group, order)),
    'nothing',
  ),
  groupCommandRule(
    noteSchema,
    (store, note) =>
      change(store, note, `${note.replica} ${note.detail}`, (group) => afterNote(store, group, note)),
    'routes',
  ),
] as const;
