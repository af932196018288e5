/**
 * Raises `takesNoWrites` for a broker set whose outage no other critical alert explains. It judges the result, from the
 * committed state and the master's heartbeats, so it also reports an election that is stuck for an unforeseen reason.
 * A master that looks well here but refuses sends is found by the worker's probe messages (`masterRefuses`).
 */

import { type Alert, type AlertFinding, isCritical, isNamed } from '../../alerts/board.ts';
import { aboutBrokerSet } from '../../alerts/subject.ts';
import { DISK_FULL } from '../../primitives/broker-fault.ts';
import { commandLine, shellWord } from '../../primitives/command-line.ts';
import {
  type GroupKey,
  type GroupName,
  groupKey,
  groupName,
  keyParts,
} from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import { OUTAGE_TIMES, PROMISED } from '../../primitives/paging-times.ts';
import { writeRefusalOf } from '../../state/rocketmq/acknowledgements.ts';
import {
  isRegisteredReadOnly,
  masterBrokerOf,
  wasNeverMastered,
} from '../../state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import type { MetadataState } from '../../state/state.ts';
import { closedToClientsSinceMs } from './broker-access.ts';
import { isClosedSet } from './closed-sets.ts';
import { SAME_HEARTBEAT_MS } from './confirmation-lag.ts';
import { lateMembers, masterHeartbeatOf } from './confirmed-offset.ts';
import { hasTakenMasterRole } from './master-role.ts';
import { heardFaultOf } from './objections.ts';
import { acceptLoss } from './records.ts';
import { refusalText } from './route-alerts.ts';
import type { SetContext } from './set-context.ts';

const ACCEPTS_NO_CONNECTION = 'accepts no new connection from any node';

/**
 * The master's offsets from one heartbeat. While messages wait for slaves and `confirmOffset` does not advance, the
 * first heartbeat that showed them waiting is kept.
 */
type Confirmation = {
  readonly epoch: number;
  readonly confirmOffset: bigint;
  readonly maxOffset: bigint;
  readonly atMs: number;
};

type Watch = {
  /** When another critical alert last explained the outage. */
  explainedMs?: number;
  confirmation: Confirmation | null;
  outage: { readonly sinceMs: number; readonly seenMs: number; readonly obstacle: string } | null;
};

const isOwnAlert = (alert: Alert): boolean =>
  isNamed(alert, 'takesNoWrites') && alert.subject.kind === 'brokerSet';

/** The alerts about lost or unreadable messages and about single users are critical too, but do not say that writes have stopped. */
const explainsOutage = (alert: Alert): boolean =>
  isCritical(alert) &&
  !isOwnAlert(alert) &&
  !isNamed(alert, 'messagesUnreadable', 'electionLostMessages', 'clientsLockedOut');

function permissionObstacle(state: MetadataState, name: GroupName): string | null {
  const address = state.namedSets.get(name)?.addresses.get(0);
  if (address === undefined || !isRegisteredReadOnly(state, name)) return null;
  return `its master registers its topics as read-only. Allow writes with mqadmin updateBrokerConfig -b ${shellWord(address)} -k brokerPermission -v 6.`;
}

/**
 * Says why a routes-only broker set, whose master pollux does not elect, takes no writes. A set without any registered
 * broker counts as retired, unless a topic is declared on it.
 */
function routesOnlyObstacle({ namedSets, declaredTopics }: MetadataState, name: GroupName): string | null {
  const set = namedSets.get(name);
  if (set !== undefined)
    return set.addresses.has(0)
      ? null
      : 'no master is registered, and pollux is not its controller. Start its master.';
  for (const topic of declaredTopics.values())
    if (topic.queues.some((queues) => queues.set === name))
      return `none of its brokers is registered, but topic ${topic.name} is declared on it. Start its master.`;
  return null;
}

function diskFullText({ id, address, handsOver }: Broker): string {
  const remedy = handsOver
    ? 'No slave has taken over. Bring one into the sync state set, or resume paused automation. Or free space on the disk, and restart the broker.'
    : 'Stop it; a slave that is in sync then takes over. Free space on the disk, and start the broker again.';
  return `master ${id} (${address}) cannot write to its log, probably because its disk is full. ${remedy}`;
}

export class SetOutages {
  readonly #sets: SetContext;
  /** One entry for each broker set. A set that has left the state keeps its entry while its outage lasts. */
  readonly #watches = new Map<GroupKey, Watch>();
  /**
   * For each registered set, until when its master's first registration is awaited. Every node keeps this, so that a
   * change of leader neither ends the wait nor begins one.
   */
  readonly #masterDueMs = new Map<GroupName, number>();
  /** When this node first saw that its tier was recovered or restored. Such a tier learns of all its sets anew. */
  #restoredMs: number | null = null;
  #isNewLeader = true;

  constructor(sets: SetContext) {
    this.#sets = sets;
  }

  /** Called when the term changes. */
  clear(): void {
    this.#watches.clear();
    this.#isNewLeader = true;
  }

  /** Called on every node when a broker's registration was applied. */
  registered(name: GroupName, { monotonicMs }: Instant): void {
    const hasMaster = this.#sets.context.state().namedSets.get(name)?.addresses.has(0) === true;
    if (hasMaster || this.#isJustRestored(monotonicMs)) this.#masterDueMs.set(name, -Infinity);
    else if (!this.#masterDueMs.has(name))
      this.#masterDueMs.set(name, monotonicMs + OUTAGE_TIMES.firstRegistrationMs);
  }

  /** Called regularly on every node. A set that came with a snapshot is not new. */
  noteSets({ monotonicMs }: Instant): void {
    const { namedSets, predecessors } = this.#sets.context.state();
    if (predecessors.length > 0) this.#restoredMs ??= monotonicMs;
    for (const name of this.#masterDueMs.keys()) if (!namedSets.has(name)) this.#masterDueMs.delete(name);
    for (const name of namedSets.keys())
      if (!this.#masterDueMs.has(name)) this.#masterDueMs.set(name, -Infinity);
  }

  /** Raises and clears the alerts of all sets. Called on the leader only. */
  look(now: Instant): void {
    const { alerts, state } = this.#sets.context;
    if (this.#isNewLeader) this.#inherit();
    for (const { cluster, name } of [...state().brokerSets.values(), ...state().namedSets.values()]) {
      const key = groupKey(cluster, name);
      if (!this.#watches.has(key)) this.#watches.set(key, { confirmation: null, outage: null });
    }
    const findings: AlertFinding[] = [];
    for (const [key, watch] of this.#watches) {
      const name = groupName(keyParts(key).group);
      this.#update(name, watch, now);
      if (isClosedSet(this.#sets, key, name)) watch.outage = null;
      const { outage } = watch;
      if (outage === null && !state().brokerSets.has(name) && !state().namedSets.has(name))
        this.#watches.delete(key);
      if (outage === null) continue;
      const subject = aboutBrokerSet(key);
      // If the alert is already raised, for example by the previous leader, it stays raised without another wait of
      // `PROMISED.outageMs`.
      if (
        outage.seenMs - outage.sinceMs < PROMISED.outageMs &&
        alerts.find('takesNoWrites', subject) === null
      )
        continue;
      if (this.#awaitsFirstMaster(name, now) && alerts.find('takesNoWrites', subject) === null) continue;
      if (alerts.about(subject).some(explainsOutage)) watch.explainedMs = now.monotonicMs;
      // Writes resume a moment after the other critical alert has cleared. That moment must not raise a second alert.
      if (outage.seenMs - (watch.explainedMs ?? -Infinity) < OUTAGE_TIMES.calmMs) continue;
      const message = `Broker set ${name} takes no writes: ${outage.obstacle}`;
      findings.push({ name: 'takesNoWrites', subject, message });
    }
    alerts.setAll(isOwnAlert, findings, now);
  }

  /**
   * Watches the broker sets for which the previous leader has raised the alert. A set whose brokers are all gone may no
   * longer be in the state, so that only its alert names it.
   */
  #inherit(): void {
    this.#isNewLeader = false;
    for (const { subject } of this.#sets.context.alerts.list().filter(isOwnAlert))
      if (subject.group !== undefined) this.#watches.set(subject.group, { confirmation: null, outage: null });
  }

  #isJustRestored(nowMs: number): boolean {
    if (this.#sets.context.state().predecessors.length === 0) return false;
    return nowMs - (this.#restoredMs ?? nowMs) < OUTAGE_TIMES.firstRegistrationMs;
  }

  /** A set with fixed roles whose slave has registered first probably has a healthy master. */
  #awaitsFirstMaster(name: GroupName, { monotonicMs }: Instant): boolean {
    const isControlled = this.#sets.context.state().brokerSets.has(name);
    return !isControlled && monotonicMs < (this.#masterDueMs.get(name) ?? -Infinity);
  }

  #update(name: GroupName, watch: Watch, now: Instant): void {
    const state = this.#sets.context.state();
    const set = state.brokerSets.get(name);
    const hasConfirmed = set !== undefined && this.#noteConfirmation(set, watch);
    const ofMaster = set === undefined ? routesOnlyObstacle(state, name) : this.#obstacleOf(set, watch, now);
    const closure = set === undefined ? null : this.#closureOf(set, now);
    const obstacle = ofMaster ?? closure?.obstacle ?? permissionObstacle(state, name);
    const nowMs = now.monotonicMs;
    if (obstacle !== null)
      watch.outage = { sinceMs: watch.outage?.sinceMs ?? closure?.sinceMs ?? nowMs, seenMs: nowMs, obstacle };
    else if (hasConfirmed || nowMs - (watch.outage?.seenMs ?? 0) >= OUTAGE_TIMES.calmMs) watch.outage = null;
  }

  /** Finds a master that serves only the clients which are connected already. */
  #closureOf(set: BrokerSet, now: Instant): { readonly sinceMs: number; readonly obstacle: string } | null {
    const sets = this.#sets;
    const master = masterBrokerOf(set);
    if (master === null) return null;
    const raised = sets.context.alerts.find('takesNoWrites', aboutBrokerSet(set.key));
    const wasReported = raised?.message.includes(ACCEPTS_NO_CONNECTION) === true;
    const sinceMs = closedToClientsSinceMs(sets, sets.run(set, now).access.get(master.id), wasReported, now);
    if (sinceMs === null) return null;
    const obstacle = `master ${master.id} (${master.address}) runs, but ${ACCEPTS_NO_CONNECTION}. Clients that are connected may still be served. Check its limit of open files and the firewall before its port, or stop it so that a slave takes over.`;
    return { sinceMs, obstacle };
  }

  /** Returns whether the master has confirmed further messages since the last call. */
  #noteConfirmation(set: BrokerSet, watch: Watch): boolean {
    const master = masterBrokerOf(set);
    const heartbeat = master && masterHeartbeatOf(this.#sets, set, master);
    if (heartbeat?.confirmOffset === undefined || !hasTakenMasterRole(this.#sets, set)) {
      watch.confirmation = null;
      return false;
    }
    const { epoch, confirmOffset, maxOffset, atMs } = heartbeat;
    const before = watch.confirmation?.epoch === epoch ? watch.confirmation : null;
    const stillWaits = before?.confirmOffset === confirmOffset && before.maxOffset > confirmOffset;
    if (!stillWaits) watch.confirmation = { epoch, confirmOffset, maxOffset, atMs };
    return before !== null && confirmOffset > before.confirmOffset;
  }

  /** Why the set cannot take writes now, and what helps. Null if nothing is known to stand in the way. */
  #obstacleOf(set: BrokerSet, watch: Watch, now: Instant): string | null {
    const sets = this.#sets;
    const master = masterBrokerOf(set);
    const elect = commandLine('broker-set elect', [set.name], { to: 'ID' });
    if (master === null)
      return wasNeverMastered(set)
        ? null
        : `it has no master. Start its brokers, or choose one with ${elect}.`;
    if (!sets.isHeard(set, sets.refOf(set, master), now))
      return `no node hears master ${master.id}, and no successor has been elected. Start that broker or repair its network, or choose another with ${elect}.`;
    if (watch.confirmation === null && sets.run(set, now).tellings.get(master.id)?.done === false)
      return `broker ${master.id} was elected, but has not taken the role of master. Read its log, and restart it. ${acceptLoss(set)}`;
    if (heardFaultOf(sets, set, master)?.kind === DISK_FULL) return diskFullText(master);
    if (writeRefusalOf(set) !== null) return refusalText(set, master);
    return this.#waitsForSlaves(set, master, watch) || this.#confirmsLate(set, watch, now)
      ? `master ${master.id} stores messages that its slaves do not confirm in time. Check the slaves, and their link to its replication port; ${commandLine('broker-set show', [set.name])} shows their offsets.`
      : null;
  }

  #confirmsLate(set: BrokerSet, { confirmation }: Watch, now: Instant): boolean {
    const run = this.#sets.run(set, now);
    const { overdue } = run.lag;
    if (overdue === null || confirmation === null || confirmation.confirmOffset >= overdue.offset)
      return false;
    // A master also waits for a slave that is joining, so the wait counts without a late member if messages keep coming.
    return confirmation.maxOffset > overdue.offset || lateMembers(this.#sets, set, run).length > 0;
  }

  #waitsForSlaves(set: BrokerSet, master: Broker, { confirmation }: Watch): boolean {
    const heartbeatOf = (broker: Broker) => this.#sets.heartbeatOf(this.#sets.refOf(set, broker));
    const newest = heartbeatOf(master);
    if (confirmation === null || newest === null || newest.atMs - confirmation.atMs < SAME_HEARTBEAT_MS)
      return false;
    // An idle master's `confirmOffset` may be out of date. So it counts only if messages keep coming, or a member lacks some.
    const members = set.syncStateSet.flatMap((id) => set.brokers.get(id) ?? []);
    return (
      newest.maxOffset > confirmation.maxOffset ||
      members.some((member) => (heartbeatOf(member)?.maxOffset ?? 0n) < confirmation.maxOffset)
    );
  }
}
