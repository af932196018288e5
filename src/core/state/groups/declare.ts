/** The commands that declare, change and remove broker groups, and take control of a watch-only group. */

import { z } from 'zod';
import {
  type Epoch,
  epoch,
  type GroupKey,
  groupKey,
  MAX_EPOCH,
  type ReplicaId,
} from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { checkClusters, checkLabels } from '../clusters.ts';
import { groupCommandRule } from '../command-rule.ts';
import { findReplica, highestEpoch } from '../queries.ts';
import { reportRemoval } from '../rotations/reports.ts';
import { endWhenDone, setMove } from '../site-moves/drills.ts';
import {
  type BrokerGroup,
  capabilitiesSchema,
  type Endpoints,
  groupDeclarationShape,
  type MetadataState,
  type MutableMetadata,
  restoredEpochsSchema,
  type Site,
} from '../state.ts';
import {
  groupKeySchema,
  labelsSchema,
  type Replicated,
  recordIdSchema,
  replicaIdSchema,
  textSchema,
  wallMsSchema,
} from '../state-parts.ts';
import { addChange, addRecord, changeRecord, findRecord, historyStep } from '../tier/history.ts';
import { beingAdopted } from './accounts.ts';
import { asFoundShape } from './as-found.ts';
import { checkMasterName, takeoverTermsSchema } from './from-sentinels.ts';
import { refuseUnknownReplica, requireGroup } from './group-changes.ts';
import { beginRelease, recordsAtAdoption } from './releases.ts';
import { changeText, groupChangeShape, settingsAfter } from './settings.ts';
import { userRecordSchema } from './user-record.ts';

/**
 * Declares a broker group. It starts in the phase `fencing` for its first epoch (the adoption), with a
 * history record for that.
 */
const groupAddSchema = z.strictObject({
  type: z.literal('group.add'),
  key: groupKeySchema,
  capabilities: capabilitiesSchema,
  ...groupDeclarationShape,
  restored: restoredEpochsSchema.optional(),
  users: userRecordSchema.optional(),
  ...asFoundShape,
  recordId: recordIdSchema,
  by: textSchema,
  wallMs: wallMsSchema,
});
type GroupAdd = Replicated<typeof groupAddSchema>;

/**
 * The first epoch of a new group, usually 1. If the history knows a removed group of this name, the new one
 * continues above its epochs, because clients remember the highest epoch that they have seen.
 */
function firstEpoch(store: MutableMetadata, key: GroupKey): Epoch {
  const kept = store.history.filter((record) => record.group === key).map((record) => record.epoch);
  return epoch(Math.max(store.restoredEpoch, ...kept) + 1);
}

/** A server's distinct addresses in lower case, because host names are not case-sensitive. */
export const addressesOf = (endpoints: Endpoints): readonly string[] => {
  const { client, replication, announced } = endpoints;
  return [...new Set([client, replication, announced ?? client].map((address) => address.toLowerCase()))];
};

export function checkSites(store: MetadataState, command: Pick<GroupAdd, 'replicas'>): Result<null> {
  const isIdc = (site: Site | undefined): boolean => site?.kind === 'idc';
  for (const [position, replica] of command.replicas.entries()) {
    if (isIdc(store.sites.get(replica.site))) continue;
    const idcs = [...store.sites.values()].filter(isIdc).map((site) => site.name);
    return refused(
      'unknownSite',
      `Replica ${replica.id} is at ${replica.site}, which is not an IDC of this tier.`,
      {
        field: `replicas.${position}.site`,
        expected: idcs.join(', '),
      },
    );
  }
  return accepted(null);
}

/** Refuses a declaration that has a replica id or an address twice. */
export function checkDistinct(command: Pick<GroupAdd, 'replicas'>): Result<null> {
  const ids = new Set<ReplicaId>();
  const addresses = new Set<string>();
  for (const [position, replica] of command.replicas.entries()) {
    if (ids.has(replica.id)) {
      return refused('duplicateName', `Replica ${replica.id} is declared twice.`, {
        field: `replicas.${position}.id`,
        expected: 'every id once',
      });
    }
    ids.add(replica.id);
    for (const address of addressesOf(replica.endpoints)) {
      if (addresses.has(address)) {
        return refused('duplicateName', `Address ${address} is declared for two replicas.`, {
          field: `replicas.${position}.endpoints`,
          expected: 'an address of its own for each replica',
        });
      }
      addresses.add(address);
    }
  }
  return accepted(null);
}

/** A replica id must be unique within its cluster, and an address within the whole tier. */
export function checkNotTaken(
  store: Pick<MetadataState, 'groups'>,
  command: Pick<GroupAdd, 'cluster' | 'replicas'>,
): Result<null> {
  const positionOfId = new Map(command.replicas.map((replica, position) => [replica.id, position]));
  const positionOfAddress = new Map(
    command.replicas.flatMap(({ endpoints }, position) =>
      addressesOf(endpoints).map((address) => [address, position] as const),
    ),
  );
  for (const other of store.groups.values()) {
    for (const replica of other.replicas) {
      const samePosition = other.cluster === command.cluster ? positionOfId.get(replica.id) : undefined;
      if (samePosition !== undefined) {
        return refused('replicaInOtherGroup', `Replica ${replica.id} belongs to ${other.key}.`, {
          field: `replicas.${samePosition}.id`,
          expected: 'an id that no group of the cluster uses',
        });
      }
      for (const address of addressesOf(replica.endpoints)) {
        const position = positionOfAddress.get(address);
        if (position === undefined) continue;
        return refused(
          'replicaInOtherGroup',
          `Address ${address} belongs to replica ${replica.id} of ${other.key}.`,
          {
            field: `replicas.${position}.endpoints`,
            expected: 'a server of no other group',
          },
        );
      }
    }
  }
  return accepted(null);
}

function checkDeclaration(store: MetadataState, command: GroupAdd): Result<null> {
  if (command.key !== groupKey(command.cluster, command.name)) {
    return refused('invalidRequest', 'The key of a group is its cluster and name.', {
      field: 'key',
      expected: groupKey(command.cluster, command.name),
    });
  }
  if (store.groups.has(command.key) || store.externalClusters.has(command.key)) {
    return refused('duplicateName', `Broker group ${command.key} is declared already.`, {
      field: 'name',
      expected: 'an unused name',
    });
  }
  if (findRecord(store, command.recordId) !== null) {
    return refused('duplicateName', `History record ${command.recordId} exists already.`, {
      field: 'recordId',
    });
  }
  if (store.groups.size >= LIMITS.groups) {
    return refused('limitReached', `The tier holds ${LIMITS.groups} broker groups already.`);
  }
  if (command.replicas.length > LIMITS.replicasPerGroup) {
    return refused('limitReached', `A group has at most ${LIMITS.replicasPerGroup} replicas.`, {
      field: 'replicas',
    });
  }
  if (command.watchOnly && command.kind !== 'redis') {
    return refused('invalidRequest', 'Only groups of Redis servers can be watch-only.', {
      field: 'watchOnly',
      expected: 'false',
    });
  }
  const { preferredMaster } = command;
  if (preferredMaster !== null && !command.replicas.some((replica) => replica.id === preferredMaster)) {
    return refused('unknownReplica', `${preferredMaster} is not one of the declared replicas.`, {
      field: 'preferredMaster',
      expected: command.replicas.map((replica) => replica.id).join(', '),
    });
  }
  return accepted(null);
}

/**
 * Checks the command without applying it, so that a declaration can be refused before any server is
 * contacted.
 */
export function checkGroupAdd(store: MetadataState, command: GroupAdd): Result<null> {
  const checks = [
    () => checkDeclaration(store, command),
    () => checkMasterName(store.groups.values(), command),
    () => checkSites(store, command),
    () => checkDistinct(command),
    () => checkNotTaken(store, command),
    () => checkClusters(store, command.cluster),
    () => checkLabels(command.labels, 'labels'),
  ];
  for (const check of checks) {
    const checked = check();
    if (!checked.ok) return checked;
  }
  return accepted(null);
}

const adoptionText = ({ watchOnly, replicas }: GroupAdd): string =>
  watchOnly ? `${replicas.length} replicas are watched` : `adoption of ${replicas.length} replicas`;

/** The initial values of a group that has had no master yet. */
const withoutEpoch = {
  master: null,
  syncSets: [],
  reigns: [],
  givenUp: [],
  floor: 0n,
  cooldown: null,
} satisfies Partial<BrokerGroup>;

export function groupAdd(store: MutableMetadata, command: GroupAdd): Result<null> {
  const checked = checkGroupAdd(store, command);
  if (!checked.ok) return checked;
  const { type, recordId, preferredMaster, by, wallMs, ...declared } = command;
  const { key } = declared;
  const reason = 'adoption';
  const first = firstEpoch(store, key);
  if (first > MAX_EPOCH) return refused('limitReached', `${key} has used up its epochs.`, { field: 'name' });
  const group: BrokerGroup = {
    ...declared,
    replicas: command.replicas.map((replica) =>
      // A restored server keeps the version of pollux's accounts that its configuration file has.
      command.restored?.withSharedAccounts?.includes(replica.id) === true
        ? { ...replica, incarnation: null }
        : beingAdopted(store, replica),
    ),
    ...withoutEpoch,
    epoch: store.restoredEpoch,
    phase: { kind: 'fencing', epoch: first, reason, recordId, preferred: preferredMaster, unsafe: false },
  };
  store.groups.set(key, { ...group, ...recordsAtAdoption(store, group) });
  addRecord(store, {
    id: recordId,
    group: key,
    reason,
    epoch: first,
    from: null,
    to: null,
    by,
    evidence: [],
    steps: [historyStep('fencing', wallMs, adoptionText(command))],
    candidates: [],
    loss: { predictedBytes: null, measuredBytes: null },
    tail: null,
    outcome: 'running',
  });
  return accepted(null);
}

/**
 * Removes a broker group in any phase, because a group whose adoption hangs must be removable. The group's
 * pause of automation and its row in a drill are removed too. Its history stays.
 */
const groupRemoveSchema = z.strictObject({
  type: z.literal('group.remove'),
  key: groupKeySchema,
  /** If set, the Redis servers are remembered until they are released (`releases.ts`). */
  releasedWallMs: wallMsSchema.optional(),
});
type GroupRemove = Replicated<typeof groupRemoveSchema>;

export function checkNoTopics({ topics }: MetadataState, key: GroupKey): Result<null> {
  for (const topic of topics.values()) {
    if (!topic.queues.some((queues) => queues.group === key)) continue;
    const why = `${key} carries topic ${topic.name}; move its topics away with \`pollux group drain\`, or remove them.`;
    return refused('groupNotEmpty', why, { field: 'key' });
  }
  return accepted(null);
}

export function groupRemove(store: MutableMetadata, { key, releasedWallMs }: GroupRemove): Result<null> {
  const found = requireGroup(store, key);
  if (!found.ok) return found;
  const unused = checkNoTopics(store, key);
  if (!unused.ok) return unused;
  const { phase } = found.value;
  if (phase.kind !== 'active') {
    changeRecord(store, phase.recordId, (record) => ({ ...record, outcome: 'superseded' }));
  }
  store.stops = store.stops.filter(({ scope }) => scope.kind !== 'group' || scope.group !== key);
  store.groups.delete(key);
  if (releasedWallMs !== undefined) beginRelease(store, found.value, releasedWallMs);
  store.evacuatedFrom.delete(key);
  store.returnRules.delete(key);
  reportRemoval(store, { group: key });
  if (store.drillMoves.has(key)) setMove(store, key, null);
  endWhenDone(store);
  return accepted(null);
}

/**
 * Changes a group's settings, owner or labels. A new policy takes effect only when the leader commits a sync set for that policy.
 * Detection time and cool-down apply from this commit on, even to a running cool-down.
 */
const groupSetSchema = z.strictObject({
  type: z.literal('group.set'),
  key: groupKeySchema,
  ...groupChangeShape,
  owner: textSchema.optional(),
  labels: labelsSchema.optional(),
  by: textSchema,
  wallMs: wallMsSchema,
});
type GroupSet = Replicated<typeof groupSetSchema>;

function groupSet(store: MutableMetadata, command: GroupSet): Result<null> {
  const found = requireGroup(store, command.key);
  if (!found.ok) return found;
  const group = found.value;
  const { owner = group.owner, labels = group.labels, by, wallMs } = command;
  const checked = checkLabels(labels, 'labels');
  if (!checked.ok) return checked;
  store.groups.set(group.key, { ...group, ...settingsAfter(group, command), owner, labels });
  const details = [changeText(group, command)];
  if (command.owner !== undefined) details.push(`owner ${group.owner || 'unset'} -> ${owner || 'unset'}`);
  if (command.labels !== undefined)
    details.push(`labels ${JSON.stringify(group.labels)} -> ${JSON.stringify(labels)}`);
  const scope = { kind: 'group', group: group.key } as const;
  addChange(store, { scope, change: 'groupSet', by, detail: details.filter(Boolean).join(', '), wallMs });
  return accepted(null);
}

/**
 * Takes control of a watch-only group. Its observed epochs and sync sets prove nothing, because pollux did
 * not control them, so the group is adopted like a newly declared one. Only the epoch number continues,
 * because the history and clients know it.
 */
const groupTakeSchema = z.strictObject({
  type: z.literal('group.take'),
  key: groupKeySchema,
  asFound: asFoundShape.asFound,
  terms: takeoverTermsSchema.optional(),
  preferredMaster: replicaIdSchema.nullable(),
  users: userRecordSchema.optional(),
  recordId: recordIdSchema,
  by: textSchema,
  wallMs: wallMsSchema,
});
type GroupTake = Replicated<typeof groupTakeSchema>;

/**
 * Checks the command without applying it, so that it can be refused before any server is contacted. Returns
 * the group with the command's settings.
 */
export function checkGroupTake(store: MetadataState, command: GroupTake): Result<BrokerGroup> {
  const found = requireGroup(store, command.key);
  if (!found.ok) return found;
  const group = found.value;
  if (!group.watchOnly) {
    return refused('invalidRequest', `${group.key} is not watch-only; pollux controls it already.`, {
      field: 'key',
    });
  }
  const { preferredMaster, recordId } = command;
  if (preferredMaster !== null && findReplica(group, preferredMaster) === null)
    return refuseUnknownReplica(group, preferredMaster, 'preferredMaster');
  if (findRecord(store, recordId) !== null) {
    return refused('duplicateName', `History record ${recordId} exists already.`, { field: 'recordId' });
  }
  if (highestEpoch(group) >= MAX_EPOCH)
    return refused('limitReached', `${group.key} has used up its epochs.`, { field: 'key' });
  const taken = { ...group, ...command.terms };
  const checks = [checkMasterName(store.groups.values(), taken), checkLabels(taken.labels, 'labels')];
  return checks.find((checked) => !checked.ok) ?? accepted(taken);
}

export function groupTake(store: MutableMetadata, command: GroupTake): Result<null> {
  const checked = checkGroupTake(store, command);
  if (!checked.ok) return checked;
  const group = checked.value;
  const { preferredMaster, recordId, by, wallMs } = command;
  const first = epoch(highestEpoch(group) + 1);
  const reason = 'adoption';
  if (group.phase.kind !== 'active')
    changeRecord(store, group.phase.recordId, (record) => ({ ...record, outcome: 'superseded' }));
  store.groups.set(group.key, {
    ...group,
    ...recordsAtAdoption(store, group, command.asFound),
    watchOnly: false,
    ...(command.users === undefined ? {} : { users: command.users }),
    replicas: group.replicas.map((replica) => beingAdopted(store, replica)),
    ...withoutEpoch,
    epoch: store.restoredEpoch,
    phase: { kind: 'fencing', epoch: first, reason, recordId, preferred: preferredMaster, unsafe: false },
  });
  addRecord(store, {
    id: recordId,
    group: group.key,
    reason,
    epoch: first,
    from: null,
    to: null,
    by,
    evidence: [],
    steps: [
      historyStep('fencing', wallMs, `${reason} of ${group.replicas.length} replicas that were watched`),
    ],
    candidates: [],
    loss: { predictedBytes: null, measuredBytes: null },
    tail: null,
    outcome: 'running',
  });
  return accepted(null);
}

export const DECLARATION_COMMANDS = [
  groupCommandRule(groupAddSchema, groupAdd, 'phase'),
  groupCommandRule(groupRemoveSchema, groupRemove, 'routes'),
  groupCommandRule(groupSetSchema, groupSet, 'routes'),
  groupCommandRule(groupTakeSchema, groupTake, 'phase'),
] as const;
