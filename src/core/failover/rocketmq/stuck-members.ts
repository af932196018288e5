/**
 * Removes a member from a sync state set when it keeps its master waiting. A master does not notice a slave whose
 * machine or link goes silent: it counts the slave as caught up for as long as the socket accepts data. Closing
 * the connection would end that wait, but brokers from 5.4.0 on then drop the slave without the controller's
 * consent. Operators therefore turn that off (`haHousekeepingInterval`), and pollux removes the slave instead.
 *
 * A slave that still copies, but so slowly that sends time out, is removed in the same way.
 *
 * The master adopts the smaller set when it next polls for its role. Until then it waits for more brokers than the
 * committed set names, so every member still holds all acknowledged messages.
 */

import { commandLine } from '../../primitives/command-line.ts';
import type { Instant } from '../../primitives/instant.ts';
import { minInSyncReplicasOf, writeRefusalOf } from '../../state/rocketmq/acknowledgements.ts';
import { losesLastRemoteMember, masterBrokerOf } from '../../state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import { waitsForConsent } from '../../state/rocketmq/predictions.ts';
import { masterHeartbeatOf, membersBehind } from './confirmed-offset.ts';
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

function shortageMessage(sets: SetContext, set: BrokerSet, master: Broker): string {
  const lastResort = mayWriteAlone(sets, { ...set, onShortage: 'degrade' }, master)
    ? `If writes cannot wait, accept fewer copies with ${commandLine('broker-set set', [set.name], { 'on-shortage': 'degrade' })}.`
    : 'A master writes alone only with minInSyncReplicas=1, and with the plug-in or a release before 5.4.0.';
  return (
    `No slave of broker set ${set.name} confirms the messages of master ${master.id} in time, and the master may not write alone. ` +
    `Start a slave, or repair its line to the master; ${commandLine('broker-set show', [set.name])} shows their offsets. ${lastResort}`
  );
}

export function dropStuckMembers(sets: SetContext, set: BrokerSet, run: SetRun, now: Instant): void {
  const master = masterBrokerOf(set);
  if (master === null || run.search !== null || run.round !== null || run.death !== null) return;
  const said = masterHeartbeatOf(sets, set, master);
  // The heartbeat may show an epoch below the set's, and is still the present master's. A stock broker that is elected
  // after an epoch without messages gets no entry in its epoch file, and so keeps reporting the earlier epoch.
  if (said?.confirmOffset === undefined || said.epoch > set.masterEpoch) return;
  const { confirmOffset, maxOffset, atMs } = said;
  const { syncStateSetEpoch } = set;
  const seen = confirmOffset < maxOffset ? { confirmOffset, maxOffset, syncStateSetEpoch, atMs } : null;
  if (
    seen === null ||
    run.stall?.confirmOffset !== confirmOffset ||
    run.stall.syncStateSetEpoch !== syncStateSetEpoch
  )
    run.stall = seen;
  run.lag.note({ confirmOffset, maxOffset, atMs });
  const { stall } = run;
  const { overdue } = run.lag;
  if (stall === seen && overdue === null) run.waitsForAllSlaves = false;
  if (stall === null || sets.awaitsProposal(run, now)) return;
  const members = set.syncStateSet.flatMap((id) => set.brokers.get(id) ?? []);
  const timeoutMs = Math.max(...members.map((one) => sets.masterSilenceMs(set, sets.refOf(set, one))));
  // Measure the wait by the master's heartbeats, so that no possible successor is dropped after the master has died.
  const wait = [{ offset: stall.maxOffset, sinceMs: stall.atMs }, overdue].find(
    (one) => one !== null && atMs - Math.max(one.sinceMs, run.dropTriedMs) >= timeoutMs,
  );
  if (wait == null) return;
  run.stall = seen;
  run.dropTriedMs = atMs;
  const behind = membersBehind(sets, set, wait.offset);
  if (behind.length === 0) return;
  const staying = members.filter((one) => !behind.includes(one));
  run.waitsForAllSlaves = staying.length === 1 && !mayWriteAlone(sets, set, master);
  if (run.waitsForAllSlaves) {
    renew(sets, set, 'shortage', shortageMessage(sets, set, master), now);
    return;
  }
  const syncStateSet = staying.map(({ id }) => id);
  // A set with `onShortage: block` refuses to drop its last member in the other IDC, again and again. That raises an
  // alert, so do not log a warning each time.
  if (!losesLastRemoteMember(set, syncStateSet))
    sets.context.log('warn', 'brokerSet.membersStuck', {
      set: set.name,
      brokers: set.syncStateSet.filter((id) => !syncStateSet.includes(id)),
      waitedMs: Math.round(atMs - wait.sinceMs),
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
