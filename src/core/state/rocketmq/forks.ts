/**
 * Keeps a slave away from its master while their logs may differ without RocketMQ noticing.
 *
 * An election forks the log: other brokers may hold a tail beyond the new master's offset. A slave finds that tail by
 * comparing epoch files. But RocketMQ does not record an epoch that starts where the previous one starts. After an
 * epoch without messages, two masters therefore write under one epoch, and the old one would rejoin with its tail.
 *
 * Invariant: a broker with a fork gets the master's replication address only after the verdict `truncates`. If the fork
 * may be hidden, the broker cannot enter the sync state set before that verdict either.
 */

import { z } from 'zod';
import { must } from '../../primitives/assert.ts';
import type { GroupName } from '../../primitives/identifiers.ts';
import { lower } from '../../primitives/lists.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import type { MetadataState, MutableMetadata } from '../state.ts';
import { groupNameSchema, offsetSchema, type Replicated } from '../state-parts.ts';
import { patched } from '../tier/patches.ts';
import { changeBrokerSet, requireBrokerSet, requireEpoch } from './broker-set-changes.ts';
import { brokerByAddress, isKeptFromMaster } from './broker-set-queries.ts';
import { type BrokerSet, controllerIdSchema, type Fork, masterEpochSchema } from './broker-set-state.ts';

/** The part of an election that says where the log forks. An election that keeps the master has none. */
export const electionForkSchema = z.strictObject({
  /** The elected broker's offset when it was chosen. Its epoch starts there or later. */
  offset: offsetSchema,
  mayBeHidden: z.boolean(),
  /** The old master, if its tail is to be measured. */
  tailOf: controllerIdSchema.nullable(),
  retainedAfterEpoch: masterEpochSchema.optional(),
});
export type ElectionFork = Replicated<typeof electionForkSchema>;

/** A slave's fork after another election. The old verdict lapses, because the new master has another epoch file. */
function mergedFork(earlier: Fork | undefined, later: Fork): Fork | null {
  if (earlier === undefined) return later.mayBeHidden || later.measuresTail ? later : null;
  const unjudged = patched(earlier, { verdict: null });
  // A slave that was kept from its master has copied nothing since, so only a fork at a lower offset concerns it.
  const isConcerned = earlier.verdict === 'truncates' || later.offset < earlier.offset || later.isRepeated;
  if (!later.mayBeHidden || !isConcerned) return unjudged;
  return { ...unjudged, offset: lower(earlier.offset, later.offset), mayBeHidden: true, isRepeated: true };
}

/** The brokers of a set that has just elected its master, with their forks. */
export function brokersAfterElection(
  { brokers, master, masterEpoch }: BrokerSet & { readonly master: number },
  fork: ElectionFork | undefined,
): BrokerSet['brokers'] {
  const elected = must(brokers.get(master), 'the elected broker is in its set');
  const after = new Map(brokers).set(master, patched(elected, { fork: null }));
  if (fork === undefined) return after;
  const { offset, mayBeHidden, tailOf, retainedAfterEpoch } = fork;
  // Only an unsafe election chooses a broker with a fork. All other logs may then differ from that fork on.
  const own = elected.fork;
  const common: Fork = own?.mayBeHidden
    ? { masterEpoch, offset: lower(own.offset, offset), mayBeHidden: true, isRepeated: true }
    : { masterEpoch, offset, mayBeHidden, ...(retainedAfterEpoch !== undefined && { retainedAfterEpoch }) };
  for (const [id, broker] of brokers) {
    const later: Fork = id === tailOf ? { ...common, measuresTail: true } : common;
    if (id !== master) after.set(id, patched(broker, { fork: mergedFork(broker.fork, later) }));
  }
  return after;
}

/**
 * The set's brokers once `members` are in sync, which ends their forks. Refuses a member that may have a hidden tail,
 * because it may have learned the master's address elsewhere, such as from a stock name server.
 */
export function brokersAfterJoining(
  set: BrokerSet,
  members: readonly number[],
): Result<BrokerSet['brokers']> {
  const after = new Map(set.brokers);
  for (const broker of members.flatMap((id) => set.brokers.get(id) ?? [])) {
    if (broker.fork === undefined) continue;
    if (broker.fork.mayBeHidden && isKeptFromMaster(broker))
      return refused(
        'invalidReplicas',
        `The log of broker ${broker.id} of ${set.name} may differ from its master's.`,
      );
    after.set(broker.id, patched(broker, { fork: null }));
  }
  return accepted(after);
}

/** Whether the broker has registered in its new role as a slave, and the leader has yet to compare its log with the master's. */
export function awaitsVerdict(state: MetadataState, name: GroupName, address: string): boolean {
  const set = state.brokerSets.get(name);
  if (set === undefined || set.master === null) return false;
  const fork = brokerByAddress(set, address)?.fork;
  const isInEpoch = state.registrations.get(address)?.dataVersion.stateVersion === set.masterEpoch;
  return isInEpoch && fork !== undefined && fork.verdict === undefined;
}

/** The leader has compared a demoted broker's log with its master's. */
const brokerSetJudgeForkSchema = z.strictObject({
  type: z.literal('brokerSet.judgeFork'),
  name: groupNameSchema,
  expectedMasterEpoch: masterEpochSchema,
  brokerId: controllerIdSchema,
  /** The bytes that the broker holds beyond the fork. */
  tailBytes: offsetSchema,
  /** Whether the broker would keep some of those bytes if it followed the master. */
  keepsTail: z.boolean(),
});

function brokerSetJudgeFork(
  store: MutableMetadata,
  { name, expectedMasterEpoch, brokerId, tailBytes, keepsTail }: Replicated<typeof brokerSetJudgeForkSchema>,
): Result<null> {
  const found = requireBrokerSet(store, name);
  if (!found.ok) return found;
  const set = found.value;
  const expected = requireEpoch(set, expectedMasterEpoch);
  if (!expected.ok) return expected;
  const broker = set.brokers.get(brokerId);
  if (broker?.fork === undefined || !isKeptFromMaster(broker)) return accepted(null);
  const { fork } = broker;
  if (fork.measuresTail)
    store.brokerSetHistory = store.brokerSetHistory.map((record) =>
      record.name === name && record.masterEpoch === fork.masterEpoch ? { ...record, tailBytes } : record,
    );
  // A fork with a tail stays until the broker is in sync, because the master may change before the broker truncates.
  const stays = fork.mayBeHidden && tailBytes > 0n;
  const judged = patched(fork, { measuresTail: null, verdict: keepsTail ? 'diverged' : 'truncates' });
  const after = patched(broker, { fork: stays ? judged : null });
  changeBrokerSet(store, { ...set, brokers: new Map(set.brokers).set(brokerId, after) });
  return accepted(null);
}

export const FORK_COMMANDS = [commandRule(brokerSetJudgeForkSchema, brokerSetJudgeFork, 'nothing')] as const;
