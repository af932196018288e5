/** The commands that add and remove the brokers of RocketMQ's broker sets, with their ids and addresses. */
import { z } from 'zod';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import type { MutableMetadata } from '../state.ts';
import {
  clusterNameSchema,
  countSchema,
  groupNameSchema,
  type Replicated,
  textSchema,
  wallMsSchema,
} from '../state-parts.ts';
import { addChange } from '../tier/history.ts';
import { patched } from '../tier/patches.ts';
import {
  changeBrokerSet,
  checkClaim,
  checkNewBroker,
  newBrokerSet,
  putBroker,
  removeBrokerSet,
  requireBrokerSet,
} from './broker-set-changes.ts';
import { isDegraded } from './broker-set-queries.ts';
import {
  type Broker,
  type BrokerSet,
  brokerAddressSchema,
  brokerSettingsSchema,
  controllerIdSchema,
  recordedGapsSchema,
  registerCheckCodeSchema,
  siteOrNoneSchema,
} from './broker-set-state.ts';
import { forgetInheritedHosts } from './inherited-hosts.ts';
import { moveMasterId } from './registration-rules.ts';

/**
 * A broker registers its address with the Controller (request 1003). An unknown broker is adopted, along with its
 * set if necessary, because a broker with an id on disk never applies for another. If the set has no committed sync
 * state set, it becomes `unproven`: it is unknown which brokers have all acknowledged messages.
 */
const brokerSetRegisterBrokerSchema = z.strictObject({
  type: z.literal('brokerSet.registerBroker'),
  cluster: clusterNameSchema,
  name: groupNameSchema,
  brokerId: controllerIdSchema,
  address: brokerAddressSchema,
  site: siteOrNoneSchema,
});
type BrokerSetRegisterBroker = Replicated<typeof brokerSetRegisterBrokerSchema>;

function brokerSetRegisterBroker(store: MutableMetadata, command: BrokerSetRegisterBroker): Result<null> {
  const { name, brokerId, address, site } = command;
  const set = store.brokerSets.get(name);
  const kept = set?.brokers.get(brokerId);
  if (set === undefined || kept === undefined) return adopt(store, command);
  const claimed = checkClaim(store, command);
  if (!claimed.ok) return claimed;
  if (kept.address === address && (site === null || kept.site === site)) return accepted(null);
  if (kept.address !== address && store.registrations.get(kept.address)?.name === name) {
    return refused('brokerIdTaken', `Broker ${brokerId} of ${name} is registered at ${kept.address}.`, {
      field: 'brokerId',
    });
  }
  if (kept.address !== address) forgetInheritedHosts(store, name, [kept.address]);
  changeBrokerSet(store, putBroker(store, set, { ...kept, address, site: site ?? kept.site }));
  if (set.master === brokerId) moveMasterId(store, name, address);
  return accepted(null);
}

function adopt(store: MutableMetadata, command: BrokerSetRegisterBroker): Result<null> {
  const { cluster, name, brokerId, address, site } = command;
  const checked = checkNewBroker(store, command);
  if (!checked.ok) return checked;
  const set = store.brokerSets.get(name) ?? newBrokerSet(store, cluster, name);
  const after = putBroker(store, set, { id: brokerId, address, site, registerCheckCode: null });
  changeBrokerSet(store, { ...after, unproven: set.unproven || set.syncStateSet.length === 0 });
  return accepted(null);
}

/**
 * A broker applies for an id of its own (1013). A set never gives an id twice. The same broker, known by its check code, may
 * apply again for the id that it has.
 */
const brokerSetApplyIdSchema = z.strictObject({
  type: z.literal('brokerSet.applyId'),
  cluster: clusterNameSchema,
  name: groupNameSchema,
  brokerId: controllerIdSchema,
  registerCheckCode: registerCheckCodeSchema,
  address: brokerAddressSchema,
  site: siteOrNoneSchema,
});
type BrokerSetApplyId = Replicated<typeof brokerSetApplyIdSchema>;

function brokerSetApplyId(store: MutableMetadata, command: BrokerSetApplyId): Result<null> {
  const { cluster, name, brokerId, registerCheckCode, address, site } = command;
  const set = store.brokerSets.get(name);
  const kept = set?.brokers.get(brokerId);
  if (set?.cluster === cluster && kept?.registerCheckCode === registerCheckCode) return accepted(null);
  const checked = checkNewBroker(store, { cluster, name, brokerId, address });
  if (!checked.ok) return checked;
  const expected = set?.nextBrokerId ?? 1;
  if (brokerId < expected || (set === undefined && brokerId !== 1)) {
    return refused('brokerIdTaken', `The next id of ${name} is ${expected}.`, {
      field: 'brokerId',
      expected: `${expected}`,
    });
  }
  const added = { id: brokerId, address, site, registerCheckCode };
  changeBrokerSet(store, putBroker(store, set ?? newBrokerSet(store, cluster, name), added));
  return accepted(null);
}

/**
 * An operator removes brokers, or a whole set (request 1011). The listener has already checked whether any of them
 * is alive. The master can be removed only with its whole set, and only with `evenWithMaster`. Brokers that still
 * run then register again, and are adopted as a new set.
 */
const brokerSetCleanSchema = z.strictObject({
  type: z.literal('brokerSet.clean'),
  name: groupNameSchema,
  brokerIds: z.array(controllerIdSchema).min(1).max(LIMITS.brokersPerSet).nullable(),
  evenWithMaster: z.literal(true).optional(),
  by: textSchema,
  wallMs: wallMsSchema,
});
type BrokerSetClean = Replicated<typeof brokerSetCleanSchema>;

function brokerSetClean(store: MutableMetadata, command: BrokerSetClean): Result<null> {
  const found = requireBrokerSet(store, command.name);
  // Of a set with fixed roles, only the inherited hosts can be removed.
  if (!found.ok) return store.inheritedHosts.delete(command.name) ? accepted(null) : found;
  const set = found.value;
  const cleaned = new Set(command.brokerIds ?? set.brokers.keys());
  const unknown = [...cleaned].find((id) => !set.brokers.has(id));
  if (unknown !== undefined)
    return refused('invalidReplicas', `${set.name} has no broker ${unknown}.`, { field: 'brokerIds' });
  const takesMasterToo = command.evenWithMaster === true && cleaned.size === set.brokers.size;
  if (set.master !== null && cleaned.has(set.master) && !takesMasterToo) {
    const why = `Broker ${set.master} is master of ${set.name}. Elect another one first, or clean the whole set and insist.`;
    return refused('masterReigns', why, { field: 'brokerIds' });
  }
  const brokers = new Map([...set.brokers].filter(([id]) => !cleaned.has(id)));
  const addresses = [...cleaned].flatMap((id) => set.brokers.get(id)?.address ?? []);
  forgetInheritedHosts(store, set.name, addresses);
  if (brokers.size === 0) removeBrokerSet(store, set);
  else changeBrokerSet(store, without(set, brokers));
  addChange(store, {
    scope: { kind: 'group', group: set.key },
    change: 'groupSet',
    by: command.by,
    detail: brokers.size === 0 ? 'broker set cleaned' : `brokers ${[...cleaned].join(', ')} cleaned`,
    wallMs: command.wallMs,
  });
  return accepted(null);
}

function without(set: BrokerSet, brokers: BrokerSet['brokers']): BrokerSet {
  const syncStateSet = set.syncStateSet.filter((id) => brokers.has(id));
  const isShorter = syncStateSet.length < set.syncStateSet.length;
  const left = {
    ...set,
    brokers,
    syncStateSet,
    syncStateSetEpoch: isShorter ? set.syncStateSetEpoch + 1 : set.syncStateSetEpoch,
    unproven: set.unproven || (isShorter && syncStateSet.length === 0),
  };
  return { ...left, degraded: isDegraded(left) };
}

/** Records whether a broker runs the plug-in, its settings, and its gaps. A field that is left out stays, and null removes it. */
const brokerSetNoteBrokerSchema = z.strictObject({
  type: z.literal('brokerSet.noteBroker'),
  name: groupNameSchema,
  brokerId: controllerIdSchema,
  hasPlugIn: z.literal(true).nullish(),
  handsOver: z.literal(true).nullish(),
  minInSyncReplicas: countSchema.nullish(),
  settings: brokerSettingsSchema.optional(),
  gaps: recordedGapsSchema.nullish(),
});

function changeBroker(
  store: MutableMetadata,
  name: BrokerSet['name'],
  brokerId: number,
  change: (broker: Broker) => Broker,
): Result<null> {
  const found = requireBrokerSet(store, name);
  if (!found.ok) return found;
  const set = found.value;
  const broker = set.brokers.get(brokerId);
  if (broker === undefined)
    return refused('invalidReplicas', `${name} has no broker ${brokerId}.`, { field: 'brokerId' });
  changeBrokerSet(store, { ...set, brokers: new Map(set.brokers).set(brokerId, change(broker)) });
  return accepted(null);
}

function brokerSetNoteBroker(
  store: MutableMetadata,
  {
    name,
    brokerId,
    hasPlugIn,
    handsOver,
    minInSyncReplicas,
    settings,
    gaps,
  }: Replicated<typeof brokerSetNoteBrokerSchema>,
): Result<null> {
  return changeBroker(store, name, brokerId, (broker) =>
    patched(broker, { hasPlugIn, handsOver, minInSyncReplicas, settings, gaps }),
  );
}

/** Records that a node is about to suspend a broker's checks of transactions, or that this suspension has been undone. */
const brokerSetNoteChecksSchema = z.strictObject({
  type: z.literal('brokerSet.noteChecks'),
  name: groupNameSchema,
  brokerId: controllerIdSchema,
  untilWallMs: wallMsSchema,
  isSuspended: z.boolean(),
});

function brokerSetNoteChecks(
  store: MutableMetadata,
  { name, brokerId, untilWallMs, isSuspended }: Replicated<typeof brokerSetNoteChecksSchema>,
): Result<null> {
  return changeBroker(store, name, brokerId, (broker) => {
    // A later suspension may have begun while the earlier one was being undone.
    if (!isSuspended && broker.checksSuspendedUntilWallMs !== untilWallMs) return broker;
    return patched(broker, { checksSuspendedUntilWallMs: isSuspended ? untilWallMs : null });
  });
}

/** The feature level from which the tier records `handsOver` and suspended checks. */
export const HANDOVER_LEVEL = 12;

export const BROKER_COMMANDS = [
  commandRule(brokerSetNoteBrokerSchema, brokerSetNoteBroker, 'nothing', {
    fields: { handsOver: HANDOVER_LEVEL },
  }),
  commandRule(brokerSetNoteChecksSchema, brokerSetNoteChecks, 'nothing', { command: HANDOVER_LEVEL }),
  commandRule(brokerSetRegisterBrokerSchema, brokerSetRegisterBroker, 'nothing'),
  commandRule(brokerSetApplyIdSchema, brokerSetApplyId, 'nothing'),
  commandRule(brokerSetCleanSchema, brokerSetClean, 'nothing'),
] as const;
