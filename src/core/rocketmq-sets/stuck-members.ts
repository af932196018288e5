/**
 * Takes a member out of a sync state set when it keeps its master waiting. Masters do not notice a slave whose machine or
 * link falls silent: they count it as caught up for as long as their socket takes what they send. Only the end of the
 * connection frees them, and brokers newer than 5.3.3 have to be set to keep it (`haHousekeepingInterval`).
 *
 * The master takes the smaller set with its next question for its role. Until then it waits for more brokers than the
 * committed set names, so every member still holds all that is acknowledged.
 */

import type { Instant } from '../primitives/instant.ts';
import { losesLastRemoteMember, masterBrokerOf } from '../state/rocketmq/broker-set-queries.ts';
import type { BrokerSet } from '../state/rocketmq/broker-set-state.ts';
import { renew } from './records.ts';
import type { SetContext, SetRun } from './set-context.ts';

export function dropStuckMembers(sets: SetContext, set: BrokerSet, run: SetRun, now: Instant): void {
  const master = masterBrokerOf(set);
  if (master === null || run.search !== null || run.round !== null || run.death !== null) return;
  const said = sets.heartbeatOf(sets.refOf(set, master));
  const { stall } = run;
  if (said?.confirmOffset === undefined || said.epoch !== set.masterEpoch) return;
  const { confirmOffset, maxOffset, atMs } = said;
  const { syncStateSetEpoch } = set;
  const seen = confirmOffset < maxOffset ? { confirmOffset, maxOffset, syncStateSetEpoch, atMs } : null;
  if (
    seen === null ||
    stall?.confirmOffset !== confirmOffset ||
    stall.syncStateSetEpoch !== syncStateSetEpoch
  ) {
    run.stall = seen;
    run.waitsForAllSlaves = false;
    return;
  }
  const members = set.syncStateSet.flatMap((id) => set.brokers.get(id) ?? []);
  const patienceMs = Math.max(...members.map((one) => sets.masterSilenceMs(set, sets.refOf(set, one))));
  // Time counts by the master's heartbeats, so a master that has died meanwhile keeps all its successors.
  if (atMs - stall.atMs < patienceMs || sets.awaitsProposal(run, now)) return;
  run.stall = seen;
  const staying = members.filter(
    (one) => one === master || (sets.heartbeatOf(sets.refOf(set, one))?.maxOffset ?? 0n) >= stall.maxOffset,
  );
  if (staying.length === members.length) return;
  // A master alone could not fail over, and with `minInSyncReplicas=2` it would take no messages either.
  run.waitsForAllSlaves = staying.length === 1;
  if (run.waitsForAllSlaves) {
    const message =
      `No slave of broker set ${set.name} confirms the messages of master ${master.id}, so its writes time out. ` +
      'The nodes do not drop all slaves, because none could follow the master then. Bring a slave back.';
    renew(sets, set, 'shortage', message, now);
    return;
  }
  const syncStateSet = staying.map(({ id }) => id);
  // A set that blocks on shortage refuses the command. The refusal keeps up an alert, so no warning is repeated beside it.
  if (!losesLastRemoteMember(set, syncStateSet))
    sets.context.log('warn', 'brokerSet.membersStuck', {
      set: set.name,
      brokers: set.syncStateSet.filter((id) => !syncStateSet.includes(id)),
      waitedMs: Math.round(atMs - stall.atMs),
    });
  const command = {
    type: 'brokerSet.alterSyncStateSet',
    name: set.name,
    masterBrokerId: master.id,
    masterEpoch: set.masterEpoch,
    syncStateSet,
    syncStateSetEpoch,
  } as const;
  // Not `sets.propose`: the watch over the master must not rest meanwhile.
  sets.context.emit({ kind: 'propose', command, requester: null });
}
