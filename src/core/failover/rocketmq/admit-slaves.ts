/**
 * Lets slaves replicate from a new master. A slave with a fork (`state/rocketmq/forks.ts`) is first compared with the
 * master. Every admitted slave is then sent the master's replication address. Otherwise it would learn that address only
 * from a registration, which waits up to 24 s for a lost node.
 */

import type { Instant } from '../../primitives/instant.ts';
import {
  isKeptFromMaster,
  masterAddressesOf,
  masterBrokerOf,
} from '../../state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import { MOST_BYTES } from './choose-master.ts';
import { isCollected, startCollection } from './collection.ts';
import { compareLogs, type LogOutline } from './compare-logs.ts';
import { hasTakenMasterRole } from './master-role.ts';
import { PROPOSAL_TIMEOUT_MS, type SetContext, type SetRun, type SlaveAdmission } from './set-context.ts';
import { hasRegisteredInEpoch } from './tell-roles.ts';

/** A heartbeat that arrives within this time after a role change may have been sent before it. */
const HEARTBEAT_TRANSIT_MS = 200;
/** The pause between two rounds of probes for a slave that is kept from its master. */
const PROBE_PAUSE_MS = 5_000;
const ADDRESS_TIMEOUT_MS = 1_000;

export function admitSlaves(sets: SetContext, set: BrokerSet, run: SetRun, now: Instant): void {
  // A late address would name the old master, so nothing is sent while an election is under way.
  if (set.master === null || run.search !== null || sets.awaitsProposal(run, now)) return;
  for (const slave of set.brokers.values()) {
    if (set.syncStateSet.includes(slave.id) || !sets.isHeard(set, sets.refOf(set, slave), now)) continue;
    // Until its role change, a broker may still write, or copy from the old master.
    if (run.tellings.get(slave.id)?.done !== true && !hasRegisteredInEpoch(sets, set, slave)) continue;
    const admission = admissionOf(sets, set, run, slave, now);
    if (isKeptFromMaster(slave)) judgeFork(sets, set, slave, admission, now);
    else sendAddress(sets, set, slave, admission, now);
  }
}

/** The slave's admission. It starts anew when the master has taken its role, which changes the master's epoch file. */
function admissionOf(
  sets: SetContext,
  set: BrokerSet,
  run: SetRun,
  { id }: Broker,
  now: Instant,
): SlaveAdmission {
  const known = run.admissions.get(id);
  const isMasterReady = known?.isMasterReady === true || hasTakenMasterRole(sets, set);
  if (known?.isMasterReady === isMasterReady) return known;
  const admission = {
    sinceMs: now.monotonicMs,
    isMasterReady,
    collection: null,
    nextVerdictMs: 0,
    addressAttempts: 0,
    isAddressSent: false,
  };
  run.admissions.set(id, admission);
  return admission;
}

function judgeFork(
  sets: SetContext,
  set: BrokerSet,
  slave: Broker,
  admission: SlaveAdmission,
  now: Instant,
): void {
  const master = masterBrokerOf(set);
  const { fork } = slave;
  if (master === null || fork === undefined || now.monotonicMs < admission.nextVerdictMs) return;
  if (admission.collection === null || now.monotonicMs - admission.collection.startedMs >= PROBE_PAUSE_MS)
    admission.collection = startCollection(sets, set, [slave.id, master.id], now, () => undefined);
  if (!isCollected(admission.collection, now)) return;
  const slaveLog = outlineOf(sets, set, slave, admission);
  const masterLog = admission.isMasterReady ? outlineOf(sets, set, master, admission) : null;
  const verdict = slaveLog === null ? null : compareLogs(fork, slaveLog, masterLog);
  if (verdict === null || (verdict.keepsTail && fork.verdict === 'diverged')) return;
  admission.nextVerdictMs = now.monotonicMs + PROPOSAL_TIMEOUT_MS;
  sets.context.log(verdict.keepsTail ? 'warn' : 'info', 'brokerSet.logsCompared', {
    set: set.name,
    broker: slave.id,
    tailBytes: String(verdict.tailBytes),
    keepsTail: verdict.keepsTail,
  });
  const command = {
    type: 'brokerSet.judgeFork',
    name: set.name,
    expectedMasterEpoch: set.masterEpoch,
    brokerId: slave.id,
    ...verdict,
  } as const;
  // Not `sets.propose`, which would pause the failure detection for the master until the command is applied.
  sets.context.emit({ kind: 'propose', command, requester: null });
}

/** Offsets come from brokers and go into a command, so an impossible one must not be used. */
const isOffset = (offset: bigint): boolean => offset >= 0n && offset <= MOST_BYTES;

/** The broker's log by its answer to the probe, or else by a heartbeat from after the role changes. */
function outlineOf(
  sets: SetContext,
  set: BrokerSet,
  broker: Broker,
  { collection, sinceMs }: SlaveAdmission,
): LogOutline | null {
  const answer = collection?.answers.get(broker.id);
  if (answer?.kind === 'answered' && answer.brokerName === set.name) {
    const { epochs, maxOffset } = answer;
    if (
      maxOffset !== null &&
      isOffset(maxOffset) &&
      epochs?.every(({ startOffset }) => isOffset(startOffset))
    )
      return { lastEpoch: epochs.at(-1)?.epoch ?? 0, epochs, maxOffset };
  }
  const heartbeat = sets.heartbeatOf(sets.refOf(set, broker));
  if (heartbeat === null || heartbeat.atMs < sinceMs + HEARTBEAT_TRANSIT_MS) return null;
  const { epoch, maxOffset } = heartbeat;
  return isOffset(maxOffset) ? { lastEpoch: epoch, epochs: [], maxOffset } : null;
}

/**
 * Sends the address once on each path, until the slave acknowledges it. The request carries no epoch, so one that
 * arrives after the next role change connects the slave to a deposed master, until that connection ends. The slave is
 * then outside the sync state set, because an election leaves only the new master in it.
 */
function sendAddress(
  sets: SetContext,
  set: BrokerSet,
  slave: Broker,
  admission: SlaveAdmission,
  now: Instant,
): void {
  // The plug-in fetches the address itself. A promotion closes the master's connections, and a slave then waits 5 s.
  if (slave.hasPlugIn || admission.isAddressSent || !admission.isMasterReady) return;
  const master = masterAddressesOf(sets.context.state(), set.name, slave.address);
  const via = [null, ...sets.pathsTo(sets.refOf(set, slave), now)][admission.addressAttempts];
  if (!master?.haAddress || via === undefined) return;
  const ask = { kind: 'replicateFrom', masterAddress: master.address, haAddress: master.haAddress } as const;
  const question = { address: slave.address, ask, timeoutMs: ADDRESS_TIMEOUT_MS };
  admission.isAddressSent = sets.asks.ask(question, via, now, (answer) => {
    admission.addressAttempts += 1;
    admission.isAddressSent = answer.kind === 'acknowledged';
  });
}
