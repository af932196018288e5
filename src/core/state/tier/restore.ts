/**
 * The commands that restore a backup into new pollux nodes, besides the ordinary declarations. The lost nodes may
 * have advanced their epochs after the backup, so the new ones continue from an epoch that the lost ones cannot
 * have reached.
 */

import { z } from 'zod';
import { commandLine } from '../../primitives/command-line.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule, groupCommandRule } from '../command-rule.ts';
import { ignoredRestoredEpoch } from '../earlier/rules.ts';
import { refuseStale, requireGroup, withIncarnations } from '../groups/group-changes.ts';
import { awaitsRestoredMaster } from '../queries.ts';
import { changeBrokerSet, checkNewBroker, newBrokerSet } from '../rocketmq/broker-set-changes.ts';
import { findBrokerSetByKey, isDegraded } from '../rocketmq/broker-set-queries.ts';
import {
  type Broker,
  brokerAddressSchema,
  brokerSetSchema,
  controllerIdSchema,
  siteOrNoneSchema,
} from '../rocketmq/broker-set-state.ts';
import { checkSetName } from '../rocketmq/registration-rules.ts';
import { closedIdcSchema } from '../site-moves/drill-state.ts';
import { type MetadataState, type MutableMetadata, replicaIncarnationSchema } from '../state.ts';
import {
  detailSchema,
  epochSchema,
  groupKeySchema,
  type Replicated,
  siteNameSchema,
  textSchema,
  wallMsSchema,
} from '../state-parts.ts';
import { addChange, changeRecord, historyStep, withStep } from './history.ts';
import { predecessorsSchema } from './succession-state.ts';

/**
 * The lowest Raft term that may be used after a restore. Servers refuse a leader whose term is below the newest
 * that they have seen.
 */
export const lowestTerm = ({ restoredEpoch }: Pick<MetadataState, 'restoredEpoch'>): number =>
  restoredEpoch * LIMITS.countsPerRestoredEpoch;

/** Begins a restore. From now on, Raft terms, new groups' epochs and restored sets' new broker ids exceed `epoch`. */
const restoreBeginSchema = z.strictObject({
  type: z.literal('restore.begin'),
  epoch: epochSchema,
  predecessors: predecessorsSchema.optional(),
  detail: detailSchema,
  by: textSchema,
  wallMs: wallMsSchema,
});

function restoreBegin(store: MutableMetadata, command: Replicated<typeof restoreBeginSchema>): Result<null> {
  const { epoch, detail, by, wallMs } = command;
  if (epoch > LIMITS.restoredEpoch)
    return refused(
      'limitReached',
      `A restore begins at epoch ${LIMITS.restoredEpoch} at most, not ${epoch}.`,
    );
  store.predecessors = command.predecessors ?? store.predecessors;
  if (epoch <= store.restoredEpoch) return accepted(null);
  store.restoredEpoch = epoch;
  addChange(store, { scope: { kind: 'all' }, change: 'groupSet', by, detail, wallMs });
  return accepted(null);
}

/**
 * Records the running master of a restored group. It is committed before any server is fenced, because after
 * fencing it is no longer visible which one was the master.
 */
const restoreMasterSchema = replicaIncarnationSchema.extend({
  type: z.literal('restore.master'),
  key: groupKeySchema,
  epoch: epochSchema,
  wallMs: wallMsSchema,
});

function restoreMaster(
  store: MutableMetadata,
  command: Replicated<typeof restoreMasterSchema>,
): Result<null> {
  const found = requireGroup(store, command.key);
  if (!found.ok) return found;
  const group = found.value;
  const { phase } = group;
  if (phase.kind !== 'fencing' || phase.epoch !== command.epoch || !awaitsRestoredMaster(group))
    return refuseStale(group, `phase ${phase.kind}`, `a restore for epoch ${command.epoch}`);
  const replicas = withIncarnations(group, [command]);
  if (!replicas.ok) return replicas;
  const { replica, wallMs } = command;
  store.groups.set(group.key, {
    ...group,
    replicas: replicas.value,
    phase: { ...phase, preferred: replica },
  });
  const step = historyStep('restored', wallMs, `${replica} runs as the newest master`);
  changeRecord(store, phase.recordId, (record) => withStep(record, step));
  return accepted(null);
}

/**
 * Restores a RocketMQ broker set without its master and sync state set, which may have changed since the
 * backup. Once all its brokers have answered, it is adopted like any set with existing ids. Brokers that
 * registered before the restore are kept.
 */
const restoreBrokerSetSchema = brokerSetSchema
  .pick({
    cluster: true,
    name: true,
    masterEpoch: true,
    syncStateSetEpoch: true,
    policy: true,
    onShortage: true,
    detectionMs: true,
    uncleanElection: true,
  })
  .extend({
    type: z.literal('restore.brokerSet'),
    brokers: z
      .array(z.strictObject({ id: controllerIdSchema, address: brokerAddressSchema, site: siteOrNoneSchema }))
      .min(1)
      .max(LIMITS.brokersPerSet),
  });

const isAddressKnown = ({ brokerSets }: MetadataState, address: string): boolean =>
  [...brokerSets.values()].some((set) => [...set.brokers.values()].some((one) => one.address === address));

function restoreBrokerSet(
  store: MutableMetadata,
  command: Replicated<typeof restoreBrokerSetSchema>,
): Result<null> {
  const { cluster, name, policy, onShortage, detectionMs, uncleanElection } = command;
  const named = checkSetName(store, cluster, name);
  if (!named.ok) return named;
  const set = store.brokerSets.get(name) ?? newBrokerSet(store, cluster, name);
  if (set.master !== null && set.masterEpoch <= command.masterEpoch) {
    return refused(
      'masterReigns',
      `${name} elected broker ${set.master} in epoch ${set.masterEpoch}, but the backup knows epoch ${command.masterEpoch}: that broker may lack messages. Compare its brokers with \`${commandLine('broker-set show', [name])}\`.`,
    );
  }
  const brokers = new Map<number, Broker>(set.brokers);
  for (const broker of command.brokers) {
    if (brokers.has(broker.id) || isAddressKnown(store, broker.address)) continue;
    const checked = checkNewBroker(store, { cluster, name, brokerId: broker.id, address: broker.address });
    if (!checked.ok) return checked;
    const haAddress = store.registrations.get(broker.address)?.haAddress ?? null;
    // Without a check code, the next election jumps above the sync state set epochs that the broker may
    // remember.
    brokers.set(broker.id, { ...broker, haAddress, registerCheckCode: null });
  }
  if (brokers.size > LIMITS.brokersPerSet)
    return refused('limitReached', `A broker set has at most ${LIMITS.brokersPerSet} brokers.`);
  const nextBrokerId = Math.max(set.nextBrokerId - 1, store.restoredEpoch, ...brokers.keys()) + 1;
  const unproven = {
    unproven: true,
    ...(!ignoredRestoredEpoch(store) && store.restoredEpoch > 0 && { restoredEpoch: store.restoredEpoch }),
    masterEpoch: Math.max(set.masterEpoch, command.masterEpoch),
    syncStateSetEpoch: Math.max(set.syncStateSetEpoch, command.syncStateSetEpoch),
  };
  const known = {
    ...set,
    brokers,
    nextBrokerId,
    policy,
    onShortage,
    detectionMs,
    ...(uncleanElection && { uncleanElection }),
  };
  const restored = set.syncStateSet.length === 0 ? { ...known, ...unproven } : known;
  changeBrokerSet(store, { ...restored, degraded: isDegraded(restored) });
  return accepted(null);
}

const checkIdc = ({ sites }: MetadataState, idc: Replicated<typeof siteNameSchema>): Result<null> =>
  sites.get(idc)?.kind === 'idc'
    ? accepted(null)
    : refused('unknownSite', `${idc} is not an IDC of this tier.`, { field: 'idc' });

/** Restores an IDC's evacuated state, so that it stays closed to masters. */
const restoreIdcSchema = z.strictObject({
  type: z.literal('restore.closedIdc'),
  idc: siteNameSchema,
  state: closedIdcSchema,
});

function restoreIdc(
  store: MutableMetadata,
  { idc, state }: Replicated<typeof restoreIdcSchema>,
): Result<null> {
  const checked = checkIdc(store, idc);
  if (checked.ok) store.idcStates.set(idc, state);
  return checked;
}

/** Restores the IDC that a group was evacuated from, so that a return brings its master back. */
const restoreEvacuatedSchema = z.strictObject({
  type: z.literal('restore.evacuatedGroup'),
  key: groupKeySchema,
  idc: siteNameSchema,
});

function restoreEvacuated(
  store: MutableMetadata,
  { key, idc }: Replicated<typeof restoreEvacuatedSchema>,
): Result<null> {
  const found = requireGroup(store, key);
  const checked = found.ok ? checkIdc(store, idc) : found;
  if (checked.ok) store.evacuatedFrom.set(key, idc);
  return checked;
}

/** Restores the IDC that a RocketMQ broker set was evacuated from. */
const restoreEvacuatedSetSchema = restoreEvacuatedSchema.extend({ type: z.literal('restore.evacuatedSet') });

function restoreEvacuatedSet(
  store: MutableMetadata,
  { key, idc }: Replicated<typeof restoreEvacuatedSetSchema>,
): Result<null> {
  if (findBrokerSetByKey(store, key) === null)
    return refused('unknownBrokerSet', `No broker set ${key} is known.`, { field: 'key' });
  const checked = checkIdc(store, idc);
  if (checked.ok) store.evacuatedSets.set(key, idc);
  return checked;
}

export const RESTORE_COMMANDS = [
  commandRule(restoreBeginSchema, restoreBegin, 'routes'),
  groupCommandRule(restoreMasterSchema, restoreMaster, 'nothing'),
  commandRule(restoreBrokerSetSchema, restoreBrokerSet, 'nothing'),
  commandRule(restoreIdcSchema, restoreIdc, 'nothing'),
  commandRule(restoreEvacuatedSchema, restoreEvacuated, 'nothing'),
  commandRule(restoreEvacuatedSetSchema, restoreEvacuatedSet, 'nothing'),
] as const;
