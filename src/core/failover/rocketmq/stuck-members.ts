/**
 * Removes a member from a sync state set when it keeps its master waiting. A master does not notice a slave whose
 * machine or link goes silent: it counts the slave as caught up for as long as the socket accepts data. Closing
 * the connection would end that wait, but brokers from 5.4.0 on then drop the slave without the controller's
 * consent. Operators therefore turn that off (`haHousekeepingInterval`), and pollux removes the slave instead.
 *
 * The master adopts the smaller set when it next polls for its role. Until then it waits for more brokers than the
 * committed set names, so every member still holds all acknowledged messages.
 */

import type { Instant } from '../../primitives/instant.ts';
import { losesLastRemoteMember, masterBrokerOf } from '../../state/rocketmq/broker-set-queries.ts';
import type { BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import { masterHeartbeatOf } from './confirmed-offset.ts';
import { renew } from './records.ts';
import type { SetContext, SetRun } from './set-context.ts';

export function dropStuckMembers(sets: SetContext, set: BrokerSet, run: SetRun, now: Instant): void {
  const master = masterBrokerOf(set);
  if (master === null || run.search !== null || run.round !== null || run.death !== null) return;
  const said = masterHeartbeatOf(sets, set, master);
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
  const timeoutMs = Math.max(...members.map((one) => sets.masterSilenceMs(set, sets.refOf(set, one))));
  // Measure the wait by the master's heartbeats, so that no possible successor is dropped after the master has died.
  if (atMs - stall.atMs < timeoutMs || sets.awaitsProposal(run, now)) return;
  run.stall = seen;
  const staying = members.filter(
    (one) => one === master || (sets.heartbeatOf(sets.refOf(set, one))?.maxOffset ?? 0n) >= stall.maxOffset,
  );
  if (staying.length === members.length) return;
  // Never drop all slaves: a lone master cannot fail over, and with `minInSyncReplicas=2` it takes no messages either.
  run.waitsForAllSlaves = staying.length === 1;
  if (run.waitsForAllSlaves) {
    const message =
      `No slave of broker set ${set.name} confirms the messages of master ${master.id}, so its writes time out. ` +
      'The nodes do not drop all slaves, because none could replace the master then. Bring a slave back.';
    renew(sets, set, 'shortage', message, now);
    return;
  }
  const syncStateSet = staying.map(({ id }) => id);
  // A set with `onShortage: block` refuses to drop its last member in the other IDC, again and again. That raises an
  // alert, so do not log a warning each time.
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
  // Not `sets.propose`, which would pause the failure detection for the master until the command is applied.
  sets.context.emit({ kind: 'propose', command, requester: null });
}
