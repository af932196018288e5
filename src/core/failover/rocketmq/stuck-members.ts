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
import { minInSyncReplicasOf, writeRefusalOf } from '../../state/rocketmq/acknowledgements.ts';
import { losesLastRemoteMember, masterBrokerOf } from '../../state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import { waitsForConsent } from '../../state/rocketmq/predictions.ts';
import { masterHeartbeatOf } from './confirmed-offset.ts';
import { renew } from './records.ts';
import type { SetContext, SetRun } from './set-context.ts';

/**
 * Whether the master may lose its last slave. A lone master cannot fail over, so that is worthwhile only if it is known
 * to take writes alone. Only a master that waits for consent can write alone without the risk of a second master.
 */
const mayWriteAlone = (sets: SetContext, set: BrokerSet, master: Broker): boolean =>
  waitsForConsent(sets.context.state(), set, master) &&
  minInSyncReplicasOf(set, master) !== null &&
  writeRefusalOf({ ...set, syncStateSet: [master.id] }) === null;

export function dropStuckMembers(sets: SetContext, set: BrokerSet, run: SetRun, now: Instant): void {
  const master = masterBrokerOf(set);
  if (master === null || run.search !== null || run.round !== null || run.death !== null) return;
  const said = masterHeartbeatOf(sets, set, master);
  const { stall } = run;
  // A lower epoch is no obstacle: a master that was elected after an epoch without messages never records its own.
  if (said?.confirmOffset === undefined || said.epoch > set.masterEpoch) return;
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
  run.waitsForAllSlaves = staying.length === 1 && !mayWriteAlone(sets, set, master);
  if (run.waitsForAllSlaves) {
    const message =
      `No slave of broker set ${set.name} confirms the messages of master ${master.id}, so its writes time out. ` +
      'The nodes drop the last slave only if the master may write alone, which takes the plug-in or a release before 5.4.0, ' +
      'minInSyncReplicas=1, and a set that degrades on shortage. Bring a slave back.';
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
