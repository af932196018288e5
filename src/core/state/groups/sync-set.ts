/** The commands that change a group's sync set, highest acknowledged offset and replication id within one epoch. */
import { z } from 'zod';
import { must } from '../../primitives/assert.ts';
import type { SiteName } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { groupCommandRule } from '../command-rule.ts';
import { leftSlavesUndrained } from '../earlier/rules.ts';
import { activeSyncSet } from '../queries.ts';
import {
  type BrokerGroup,
  leavingMembersSchema,
  type MutableMetadata,
  type Replica,
  replicaIncarnationSchema,
  type SyncSet,
  syncRuleSchema,
  syncSetMemberSchema,
} from '../state.ts';
import {
  countSchema,
  detailSchema,
  epochSchema,
  groupKeySchema,
  incarnationSchema,
  lineageSchema,
  offsetSchema,
  type Replicated,
  replicaIdSchema,
  wallMsSchema,
} from '../state-parts.ts';
import { historyStep, isNote, withStep } from '../tier/history.ts';
import {
  checkSyncSet,
  nextSyncSetVersion,
  refuseRulesInForce,
  refuseStale,
  refuseUnknownReplica,
  refuseWatchOnly,
  requireEpoch,
  requireGroup,
  rulesThatStay,
  withIncarnations,
} from './group-changes.ts';

/**
 * Adds a sync set to the active epoch. It is in force before any write is acknowledged under it.
 * `group.settleRules` removes the older ones, once no write can be acknowledged under them.
 */
const groupChangeSyncSetSchema = z.strictObject({
  type: z.literal('group.changeSyncSet'),
  key: groupKeySchema,
  epoch: epochSchema,
  expectedVersion: countSchema,
  members: z.array(syncSetMemberSchema),
  rule: syncRuleSchema,
  degraded: z.boolean(),
  incarnations: z.array(replicaIncarnationSchema),
  detail: detailSchema,
  wallMs: wallMsSchema,
});
type GroupChangeSyncSet = Replicated<typeof groupChangeSyncSetSchema>;

function checkChange(group: BrokerGroup, command: GroupChangeSyncSet): Result<readonly Replica[]> {
  const epochRecord = requireEpoch(group, command.epoch);
  if (!epochRecord.ok) return epochRecord;
  const version = activeSyncSet(group)?.version ?? 0;
  if (command.expectedVersion !== version) {
    return refuseStale(group, `sync set ${command.expectedVersion}`, `sync set ${version}`);
  }
  // An operator switched `degrade` off after this was proposed. The leader will decide again.
  if (command.degraded && group.onShortage !== 'degrade')
    return refuseStale(group, 'on shortage degrade', `on shortage ${group.onShortage}`);
  const replicas = withIncarnations(group, command.incarnations);
  if (!replicas.ok) return replicas;
  const { master } = group;
  if (master === null) return refused('notActive', `${group.key} never had a master.`);
  if (command.incarnations.some(({ replica }) => replica === master)) {
    return refused('invalidRequest', `${master} is the master; if it has restarted, its epoch has ended.`, {
      field: 'incarnations',
    });
  }
  const members = checkSyncSet(group, replicas.value, master, command.members, command.rule);
  if (!members.ok) return members;
  return replicas;
}

function groupChangeSyncSet(store: MutableMetadata, command: GroupChangeSyncSet): Result<null> {
  const found = requireGroup(store, command.key);
  if (!found.ok) return found;
  const group = found.value;
  if (group.watchOnly) return refuseWatchOnly(group);
  const checked = checkChange(group, command);
  if (!checked.ok) return checked;
  const rules = rulesThatStay(group);
  if (rules.length >= LIMITS.rulesInForce) return refuseRulesInForce(group);
  const { members, rule, degraded } = command;
  const version = nextSyncSetVersion(group);
  const author = group.capabilities.syncSetAuthor;
  store.groups.set(group.key, {
    ...group,
    replicas: checked.value,
    syncSets: [...rules, { version, epoch: group.epoch, members, rule, author, degraded }],
  });
  recordChange(store, group, command, version);
  return accepted(null);
}

/** Changes of the sync set are added to the history record that started the epoch, while it has room. */
function recordChange(
  store: MutableMetadata,
  group: BrokerGroup,
  command: GroupChangeSyncSet,
  version: number,
): void {
  const step = historyStep('syncSet', command.wallMs, `version ${version}: ${command.detail}`);
  store.history = store.history.map((record) =>
    record.group === group.key &&
    record.epoch === group.epoch &&
    record.outcome !== 'superseded' &&
    !isNote(record) &&
    record.steps.length < LIMITS.stepsPerRecord
      ? withStep(record, step)
      : record,
  );
}

/**
 * Removes older sync sets, but only while the group is active. A failover must satisfy every rule under which
 * a write could have been acknowledged, so a command that arrives during one is refused.
 */
const groupSettleRulesSchema = z.strictObject({
  type: z.literal('group.settleRules'),
  key: groupKeySchema,
  epoch: epochSchema,
  keepFrom: countSchema,
});
type GroupSettleRules = Replicated<typeof groupSettleRulesSchema>;

function groupSettleRules(store: MutableMetadata, command: GroupSettleRules): Result<null> {
  const found = requireGroup(store, command.key);
  if (!found.ok) return found;
  const group = found.value;
  const epochRecord = requireEpoch(group, command.epoch);
  if (!epochRecord.ok) return epochRecord;
  const last = activeSyncSet(group)?.version ?? 0;
  if (command.keepFrom > last) {
    return refused('invalidRequest', `${group.key} has sync sets up to version ${last}.`, {
      field: 'keepFrom',
      expected: `at most ${last}`,
    });
  }
  const syncSets = group.syncSets.filter((syncSet) => syncSet.version >= command.keepFrom);
  store.groups.set(group.key, { ...group, syncSets });
  return accepted(null);
}

/**
 * Marks members of the newest sync set that were seen to have all data of earlier epochs. That fact stays
 * true, so the command is accepted in every phase. Epoch and version identify the set.
 */
const groupMarkCaughtUpSchema = z.strictObject({
  type: z.literal('group.markCaughtUp'),
  key: groupKeySchema,
  epoch: epochSchema,
  version: countSchema,
  replicas: z.array(replicaIdSchema),
});
type GroupMarkCaughtUp = Replicated<typeof groupMarkCaughtUpSchema>;

function groupMarkCaughtUp(store: MutableMetadata, command: GroupMarkCaughtUp): Result<null> {
  const found = requireGroup(store, command.key);
  if (!found.ok) return found;
  const group = found.value;
  const last = activeSyncSet(group);
  if (last === null || last.epoch !== command.epoch || last.version !== command.version) {
    const newest = last === null ? 'no sync set' : `sync set ${last.version} of epoch ${last.epoch}`;
    return refuseStale(group, `sync set ${command.version} of epoch ${command.epoch}`, newest);
  }
  for (const [position, id] of command.replicas.entries()) {
    if (!last.members.some((member) => member.replica === id)) {
      return refuseUnknownReplica(group, id, `replicas.${position}`);
    }
  }
  const marked: SyncSet = {
    ...last,
    members: last.members.map((member) =>
      command.replicas.includes(member.replica) ? { ...member, caughtUp: true } : member,
    ),
  };
  store.groups.set(group.key, { ...group, syncSets: [...group.syncSets.slice(0, -1), marked] });
  return accepted(null);
}

/**
 * Marks members that still acknowledge writes as leaving. This is committed before they are disconnected, and
 * is never undone.
 */
const groupMarkLeavingSchema = z.strictObject({
  type: z.literal('group.markLeaving'),
  key: groupKeySchema,
  epoch: epochSchema,
  version: countSchema,
  leaving: leavingMembersSchema,
});

function groupMarkLeaving(
  store: MutableMetadata,
  { key, epoch, version, leaving }: Replicated<typeof groupMarkLeavingSchema>,
): Result<null> {
  const found = requireGroup(store, key);
  if (!found.ok) return found;
  const group = found.value;
  const epochRecord = requireEpoch(group, epoch);
  if (!epochRecord.ok) return epochRecord;
  const last = activeSyncSet(group);
  if (last?.version !== version || last.leaving !== undefined)
    return refuseStale(group, `sync set ${version}`, 'the newest one, which nobody leaves yet');
  store.groups.set(key, { ...group, syncSets: group.syncSets.with(-1, { ...last, leaving }) });
  return accepted(null);
}

/** Marks all servers of an IDC as drained (out of the sync sets) after an evacuation, or clears that on reopening. */
export function setSlavesDrained(store: MutableMetadata, idc: SiteName, isDrained: boolean): void {
  if (leftSlavesUndrained(store)) return;
  const changes = ({ site, drainedBy }: Replica): boolean =>
    site === idc && drainedBy === (isDrained ? undefined : 'evacuation');
  const changed = ({ drainedBy: _before, ...replica }: Replica): Replica =>
    isDrained ? { ...replica, drainedBy: 'evacuation' } : replica;
  for (const group of [...store.groups.values()]) {
    if (group.watchOnly || !group.replicas.some(changes)) continue;
    store.groups.set(group.key, {
      ...group,
      replicas: group.replicas.map((one) => (changes(one) ? changed(one) : one)),
    });
  }
}

/** Raises `floor`, the highest offset that is known to be acknowledged. A lower value changes nothing. */
const groupRaiseFloorSchema = z.strictObject({
  type: z.literal('group.raiseFloor'),
  key: groupKeySchema,
  epoch: epochSchema,
  floor: offsetSchema,
});
type GroupRaiseFloor = Replicated<typeof groupRaiseFloorSchema>;

function groupRaiseFloor(store: MutableMetadata, command: GroupRaiseFloor): Result<null> {
  const found = requireGroup(store, command.key);
  if (!found.ok) return found;
  const group = found.value;
  const epochRecord = requireEpoch(group, command.epoch);
  if (!epochRecord.ok) return epochRecord;
  if (command.floor > group.floor) store.groups.set(group.key, { ...group, floor: command.floor });
  return accepted(null);
}

/**
 * Records that the master continues under a new replication id. Redis changes the id when an operator sends
 * FAILOVER directly, and the target slave refuses to take over. The process and its data are unchanged, so the
 * epoch gets a second record, which begins where the new id does.
 */
const groupNoteLineageSchema = z.strictObject({
  type: z.literal('group.noteLineage'),
  key: groupKeySchema,
  epoch: epochSchema,
  incarnation: incarnationSchema,
  formerLineage: lineageSchema,
  lineage: lineageSchema,
  cut: offsetSchema,
});
type GroupNoteLineage = Replicated<typeof groupNoteLineageSchema>;

function groupNoteLineage(store: MutableMetadata, command: GroupNoteLineage): Result<null> {
  const found = requireGroup(store, command.key);
  if (!found.ok) return found;
  const group = found.value;
  const running = requireEpoch(group, command.epoch);
  if (!running.ok) return running;
  const epochRecord = must(group.reigns.at(-1), 'an active group has an epoch');
  if (epochRecord.incarnation !== command.incarnation)
    return refuseStale(group, `process ${command.incarnation}`, epochRecord.incarnation);
  if (epochRecord.lineage !== command.formerLineage)
    return refuseStale(group, `lineage ${command.formerLineage}`, epochRecord.lineage);
  if (command.cut < epochRecord.cut) {
    return refused('invalidRequest', `${group.key}: the epoch began at ${epochRecord.cut}.`, {
      field: 'cut',
    });
  }
  const { lineage, cut } = command;
  store.groups.set(group.key, {
    ...group,
    reigns: [...group.reigns, { ...epochRecord, lineage, cut }].slice(-LIMITS.epochsPerGroup),
  });
  return accepted(null);
}

export const SYNC_SET_COMMANDS = [
  groupCommandRule(groupChangeSyncSetSchema, groupChangeSyncSet, 'routes'),
  groupCommandRule(groupSettleRulesSchema, groupSettleRules, 'nothing'),
  groupCommandRule(groupMarkCaughtUpSchema, groupMarkCaughtUp, 'routes'),
  groupCommandRule(groupMarkLeavingSchema, groupMarkLeaving, 'nothing'),
  groupCommandRule(groupRaiseFloorSchema, groupRaiseFloor, 'nothing'),
  groupCommandRule(groupNoteLineageSchema, groupNoteLineage, 'nothing'),
] as const;
