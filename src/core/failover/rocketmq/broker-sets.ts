/**
 * The entry point for RocketMQ broker sets. It collects brokers' heartbeats and registrations from the listeners,
 * commits decisions, and notifies the brokers. As in the coordinator, every method runs to completion and nothing is
 * awaited. A follower only keeps evidence, shares it, answers confirmations, and relays requests for its leader.
 */

import { isNamed } from '../../alerts/board.ts';
import type { ProbeResult } from '../../detection/evidence.ts';
import { Portions } from '../../detection/observer-reports.ts';
import type { Context } from '../../leader/context.ts';
import type { Requester } from '../../leader/effects.ts';
import type { BrokerRef, BrokerSetMessage } from '../../leader/messages.ts';
import type { PlannedElections } from '../../leader/planned-elections.ts';
import type { BrokerSetRequest } from '../../leader/requests.ts';
import type { RocketmqProbeAnswer } from '../../leader/rocketmq-port.ts';
import { GroupSweep } from '../../leader/rules.ts';
import { unreachable } from '../../primitives/assert.ts';
import type { GroupName, NodeName, SiteName } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import type { Command } from '../../state/command.ts';
import { brokerByAddress, masterBrokerOf } from '../../state/rocketmq/broker-set-queries.ts';
import type { BrokerSet, Registration } from '../../state/rocketmq/broker-set-state.ts';
import { admitSlaves } from './admit-slaves.ts';
import { watchAccess } from './broker-access.ts';
import { BrokerAsks } from './broker-asks.ts';
import { setClosureAlerts } from './closed-sets.ts';
import { type BrokerConfirmations, confirmBrokers, reportBrokerProbe } from './confirmation.ts';
import {
  type BrokerEvidenceRow,
  BrokerEvidenceStore,
  type BrokerHeard,
  type BrokerPulse,
  brokerEvidenceRows,
  brokerObserverReports,
  knownHeartbeat,
  seenOf,
  toldOf,
} from './evidence.ts';
import { possibleSuccessors } from './hand-over.ts';
import { type JudgeParts, judgeSet } from './judge-set.ts';
import { KnownFaults } from './known-faults.ts';
import { noteOffsetInEpoch } from './master-role.ts';
import { heardGapsOf, heardObjection } from './objections.ts';
import { SetOutages } from './outages.ts';
import { missedHeartbeatsMs } from './periods.ts';
import { plannedElections } from './planned-elections.ts';
import { setReadinessAlerts } from './readiness-alerts.ts';
import { clearExpiredAlerts, heedRefusal, logApplied } from './records.ts';
import { RegistrationExpiry, RegistrationsUnderWay } from './registrations.ts';
import { setRiskAlerts } from './risk-alerts.ts';
import { noteBlockedSets, setRouteAlerts } from './route-alerts.ts';
import { RoutesOnlyBrokers } from './routes-only.ts';
import { isFoundDead, SetContext } from './set-context.ts';
import { brokerSetRequest, expireRequesters } from './set-requests.ts';
import { setStoreAlerts } from './store-alerts.ts';
import { dropStuckMembers } from './stuck-members.ts';
import { MasterReach } from './tell-roles.ts';
import { WriteResumption } from './write-resumption.ts';

/** How often the leader checks the broker sets. A set is also checked at once when an event concerns it. */
const SWEEP_INTERVAL_MS = 20;
/**
 * The number of sweeps over which all registrations are checked once, unless there are too many. That is often enough:
 * a registration times out only after seconds, and a closed connection is handled at once.
 */
const TURNS_OF_REGISTRATIONS = 12;
/** How often a node sends the other nodes its last contacts with brokers. */
const SHARE_INTERVAL_MS = 500;
/** The detection time for a broker that sends heartbeats but belongs to no known set. */
const SILENCE_MS = 3_000;
/** The detection time for a broker that registers but sends no heartbeats: RocketMQ's own default. */
const REGISTRATION_MS = 120_000;
/**
 * A leader hands its leadership to another node if no broker has contacted it for this long and for three heartbeat
 * intervals, while brokers do contact that node.
 */
const NO_ACCESS_MS = 3_000;

export class BrokerSets {
  readonly registrations: RegistrationsUnderWay;
  readonly plannedElections: PlannedElections;
  readonly #context: Context;
  readonly #sets: SetContext;
  readonly #rounds: BrokerConfirmations;
  readonly #portions = new Portions();
  readonly #expiry: RegistrationExpiry;
  readonly #routesOnly: RoutesOnlyBrokers;
  readonly #reach: MasterReach;
  readonly #faults: KnownFaults;
  readonly #outages: SetOutages;
  readonly #resumption: WriteResumption;
  readonly #parts: JudgeParts;
  readonly #setSweep = new GroupSweep<GroupName, BrokerSet>();
  readonly #registrationSweep = new GroupSweep<string, Registration>();
  #lastSweepMs = Number.NEGATIVE_INFINITY;
  #lastShareMs = Number.NEGATIVE_INFINITY;
  /** Until when this node counts as being in direct contact with brokers. */
  #hearsUntilMs = Number.NEGATIVE_INFINITY;

  constructor(context: Context) {
    this.#context = context;
    const evidenceStore = new BrokerEvidenceStore();
    const asks = new BrokerAsks(context);
    this.#sets = new SetContext({ context, evidenceStore, observerReports: brokerObserverReports(), asks });
    this.#rounds = confirmBrokers({
      context,
      evidenceStore,
      asks,
      hosts: this.#sets.hosts,
      siteOf: (broker) => this.#siteOf(broker),
      reportProbe: (broker, answer, now) => this.#reportProbe(broker, answer, now),
      onProbeResult: ({ subject }, now) => this.#lookAtBroker(subject, now),
    });
    this.registrations = new RegistrationsUnderWay(context);
    this.#expiry = new RegistrationExpiry(this.#sets, this.#rounds);
    this.#routesOnly = new RoutesOnlyBrokers(this.#sets);
    this.#reach = new MasterReach(this.#sets);
    this.#faults = new KnownFaults(context);
    this.#outages = new SetOutages(this.#sets);
    this.#resumption = new WriteResumption(this.#sets);
    this.#parts = { sets: this.#sets, rounds: this.#rounds };
    this.plannedElections = plannedElections(this.#parts);
  }

  heard(heard: BrokerHeard | BrokerPulse, now: Instant): void {
    if (heard.what === 'pulse') {
      const { cluster, name, address } = heard;
      this.#sets.hosts.pulsed({ cluster, name, address }, now);
      return;
    }
    const before = this.#sets.evidenceStore.of(heard);
    const evidence = this.#sets.evidenceStore.heard(heard, now);
    if (heard.what === 'heartbeat') {
      this.#noteOffset(heard, heard.maxOffset, now);
      this.#noteFloor(heard);
    }
    if (evidence !== null && evidence.closedAtMs === null) {
      const known = knownHeartbeat(evidence);
      const forMs = Math.max(NO_ACCESS_MS, known?.heartbeatMs == null ? 0 : missedHeartbeatsMs(known));
      this.#hearsUntilMs = Math.max(this.#hearsUntilMs, now.monotonicMs + forMs);
    }
    if (evidence !== null) this.#routesOnly.heard(before, evidence, now);
    // A connection that closes or opens may change a verdict, and a stopping master waits. Everything else is left to the sweep.
    if (evidence === null || !this.#context.leads(now)) return;
    const isNews = evidence.closedAtMs !== null || before === null || before.closedAtMs !== null;
    if (isNews || evidence.heartbeat?.plugIn.isStopping) this.#lookAtBroker(heard, now);
  }

  #noteOffset({ name, address }: BrokerRef, offset: bigint, now: Instant): void {
    const set = this.#context.state().brokerSets.get(name);
    if (set !== undefined && masterBrokerOf(set)?.address === address)
      this.#context.writeRates.note(set.key, address, { offset, atMs: now.monotonicMs });
  }

  #noteFloor({ name, address }: BrokerRef): void {
    const sets = this.#sets;
    const set = sets.setOf(name);
    if (set === null) return;
    // The floor of a master without the plug-in also rises with its slaves' heartbeats.
    const master = masterBrokerOf(set);
    if (master?.hasPlugIn && master.address !== address) return;
    sets.floors.note(set, (broker) => sets.heartbeatOf(sets.refOf(set, broker)));
  }

  answered(askId: number, answer: RocketmqProbeAnswer, now: Instant): void {
    const checked = this.#sets.hosts.answered(askId, answer, now);
    if (checked !== null) {
      this.#lookAtBroker(checked, now);
      return;
    }
    const relayed = this.#sets.asks.relayedFor(askId);
    if (relayed !== null) this.#routesOnly.tellLastSign(relayed.from, relayed.address, now);
    this.#sets.asks.answered(askId, answer, now);
  }

  fromPeer(from: NodeName, message: BrokerSetMessage, now: Instant): void {
    switch (message.type) {
      case 'askBroker':
        this.#sets.asks.relay(from, message);
        return;
      case 'brokerAnswered':
        this.#sets.asks.relayAnswered(message, now);
        return;
      case 'confirmBroker': {
        const { term, confirmId, broker } = message;
        this.#rounds.asked(from, { term, confirmId, subject: broker }, now);
        return;
      }
      case 'confirmBrokerReply':
        this.#rounds.replied(from, message, now);
        return;
      case 'brokersSeen':
        this.#sets.observerReports.record(
          from,
          message.brokers.map((seen) => toldOf(seen, now)),
          now,
        );
        for (const seen of message.brokers) {
          this.#noteFloor(seen);
          if (seen.closed) this.#routesOnly.look(seen, now);
        }
        return;
      default:
        unreachable(message);
    }
  }

  request(requester: Requester, request: BrokerSetRequest, now: Instant): void {
    brokerSetRequest(this.#sets, requester, request, now, (set, at) => judgeSet(this.#parts, set, at));
  }

  tick(now: Instant): void {
    const sets = this.#sets;
    sets.watchingSinceMs = Math.min(sets.watchingSinceMs, now.monotonicMs);
    sets.asks.expire(now);
    sets.hosts.look(now);
    if (now.monotonicMs - this.#lastShareMs >= SHARE_INTERVAL_MS) {
      this.#lastShareMs = now.monotonicMs;
      this.#share(now);
      this.#reach.look(now);
      this.#outages.noteSets(now);
      sets.floors.forgetRemoved(this.#context.state().brokerSets);
      if (this.#context.leads(now)) {
        this.#faults.look(now);
        setRouteAlerts(this.#context, now);
        setClosureAlerts(sets, now);
        setRiskAlerts(sets, now);
        setStoreAlerts(sets, now);
        setReadinessAlerts(sets, now);
        sets.floors.commit(this.#context, now);
        this.#outages.look(now);
        noteBlockedSets(sets);
      }
    }
    if (now.monotonicMs - this.#lastSweepMs < SWEEP_INTERVAL_MS || !this.#context.leads(now)) return;
    this.#lastSweepMs = now.monotonicMs;
    const { brokerSets, registrations } = this.#context.state();
    for (const set of this.#setSweep.next(brokerSets)) {
      judgeSet(this.#parts, set, now);
      const run = sets.run(set, now);
      expireRequesters(sets, run, now);
      clearExpiredAlerts(sets, set, run, now);
      this.#resumption.look(set, run, now);
      watchAccess(sets, set, run, now);
      dropStuckMembers(sets, set, run, now);
      noteOffsetInEpoch(sets, set, run);
      admitSlaves(sets, set, run, now);
    }
    const atOnce = Math.ceil(registrations.size / TURNS_OF_REGISTRATIONS);
    for (const registration of this.#registrationSweep.next(registrations, atOnce)) {
      this.#expiry.look(registration, now);
      this.#routesOnly.look(registration, now);
    }
  }

  /** Called after every command. A command about a broker set answers the requests that waited for it. */
  applied(command: Command, result: Result<null>, index: number, now: Instant): void {
    const sets = this.#sets;
    logApplied(sets, command, result, now);
    if (result.ok) this.#routesOnly.applied(command, now);
    if (!result.ok) heedRefusal(sets, command, result.refusal, now);
    switch (command.type) {
      case 'registration.set':
        this.registrations.applied(command, result, index);
        if (result.ok) this.#outages.registered(command.name, now);
        return;
      case 'registration.remove':
        this.#expiry.forget(command.address);
        return;
      case 'brokerSet.clean':
        this.#cleaned(command.name);
        return;
      case 'brokerSet.elect':
      case 'brokerSet.loseMaster':
      case 'brokerSet.raiseEpoch':
      case 'brokerSet.alterSyncStateSet':
        break;
      default:
        return;
    }
    const set = sets.setOf(command.name);
    const before = sets.runs.get(command.name);
    if (set === null || before === undefined) return;
    const run = sets.run(set, now);
    if (command.type !== 'brokerSet.alterSyncStateSet') run.proposedAtMs = null;
    if (command.type === 'brokerSet.elect') {
      run.isFresh = result.ok;
      const value = { kind: 'applied', index, changed: true } as const;
      sets.answerAll(run, result.ok ? accepted(value) : result);
    }
    judgeSet(this.#parts, set, now);
  }

  /** Raft refused the batch of proposals. The rules of the current leader will propose them again. */
  proposalsRefused(): void {
    this.registrations.clear();
    for (const run of this.#sets.runs.values()) run.proposedAtMs = null;
  }

  /** Called when the term changes. Forgets the work of the previous term, and refuses the waiting requests. */
  clear(): void {
    const reply = refused('notLeader', 'Leadership moved; ask again.');
    for (const run of this.#sets.runs.values()) this.#sets.answerAll(run, reply);
    this.#sets.runs.clear();
    this.#sets.asks.clear();
    this.#rounds.clear();
    this.#reach.clear();
    this.#faults.clear();
    this.#outages.clear();
    this.#expiry.clear();
    this.#routesOnly.clear();
    this.registrations.clear();
  }

  evidenceRows(refs: readonly BrokerRef[], now: Instant): readonly BrokerEvidenceRow[] {
    return refs.flatMap((ref) => {
      const rows = brokerEvidenceRows(this.#sets, this.#context.options.self, [ref], now);
      const set = this.#sets.setOf(ref.name);
      const broker = set && brokerByAddress(set, ref.address);
      if (set === null || broker === null) return rows;
      const objection = heardObjection(this.#sets, set, broker);
      const gaps = heardGapsOf(this.#sets, set, broker);
      return rows.map((row) => ({
        ...row,
        ...(objection !== null && { objection }),
        ...(gaps.length > 0 && { gaps }),
      }));
    });
  }

  /** Whether another broker could take over from the set's master, by the heartbeats that this node knows. */
  canHandOver(name: GroupName, now: Instant): boolean {
    const set = this.#sets.setOf(name);
    return set !== null && possibleSuccessors(this.#sets, set, now).length > 0;
  }

  /** Whether some set is in the first confirmation round about its master, or in the first search for a successor. */
  isFailingOver(): boolean {
    return [...this.#sets.runs.values()].some(
      (run) => (run.round !== null && run.emptyRounds === 0) || (isFoundDead(run) && run.emptySearches === 0),
    );
  }

  /** Whether any broker has contacted this node recently. */
  hearsBrokers(now: Instant): boolean {
    return now.monotonicMs < this.#hearsUntilMs;
  }

  /** Another node that a broker has contacted recently; null if none is known. */
  nodeThatHears(now: Instant): NodeName | null {
    const newest = this.#sets.observerReports.newest();
    return newest !== null && now.monotonicMs - newest.seenMs < NO_ACCESS_MS ? newest.node : null;
  }

  /** Whether a broker has contacted that other node recently. */
  isHeardBy(node: NodeName, now: Instant): boolean {
    const isRecent = (seenMs: number): boolean => now.monotonicMs - seenMs < NO_ACCESS_MS;
    return this.#sets.observerReports.all().some((seen) => seen.node === node && isRecent(seen.seenMs));
  }

  #cleaned(name: GroupName): void {
    const sets = this.#sets;
    const run = sets.runs.get(name);
    if (run === undefined || sets.setOf(name) !== null) return;
    sets.answerAll(run, refused('unknownBrokerSet', `Broker set ${name} was cleaned away.`));
    sets.runs.delete(name);
    // Keep the `knownFault` alert: it is about the brokers' registrations, which remain after the set is removed.
    this.#context.alerts.clearWhere(
      (alert) =>
        alert.subject.kind === 'brokerSet' &&
        alert.subject.group.endsWith(`/${name}`) &&
        !isNamed(alert, 'knownFault'),
    );
  }

  #share(now: Instant): void {
    const portion = this.#portions.next(this.#sets.evidenceStore.entries(), LIMITS.brokersSeenAtOnce);
    const brokers = portion.map((evidence) => seenOf(evidence, now));
    if (brokers.length === 0) return;
    this.#context.sendToOthers({ type: 'brokersSeen', brokers });
  }

  #lookAtBroker({ name, address }: BrokerRef, now: Instant): void {
    if (!this.#context.leads(now)) return;
    const set = this.#sets.setOf(name);
    if (set !== null) judgeSet(this.#parts, set, now);
    const registration = this.#context.state().registrations.get(address);
    if (registration !== undefined && registration.name === name) this.#expiry.look(registration, now);
  }

  /** The detection time for this broker. It is much longer for one that sends no heartbeats and only registers every 30 s. */
  #silenceMs(set: BrokerSet | null, registration: Registration | null, broker: BrokerRef): number {
    if (this.#sets.evidenceStore.of(broker)?.heartbeat == null)
      return registration?.timeoutMs ?? REGISTRATION_MS;
    return this.#sets.masterSilenceMs(set ?? { detectionMs: SILENCE_MS }, broker);
  }

  #siteOf({ name, address }: BrokerRef): SiteName | null {
    const set = this.#sets.setOf(name);
    const member = set === null ? null : brokerByAddress(set, address);
    return member?.site ?? this.#context.state().registrations.get(address)?.site ?? null;
  }

  #reportProbe(broker: BrokerRef, answer: RocketmqProbeAnswer, now: Instant): ProbeResult {
    const sets = this.#sets;
    const { options, stalledUntilMs } = this.#context;
    const set = sets.setOf(broker.name);
    const registration = this.#context.state().registrations.get(broker.address);
    const site = this.#siteOf(broker);
    return reportBrokerProbe({
      own: sets.evidenceStore.of(broker),
      name: broker.name,
      answer,
      silenceMs: this.#silenceMs(set, registration ?? null, broker),
      now,
      stalledUntilMs,
      elapsed: this.#context.lateness.elapsed,
      site: options.site,
      brokerSiteHeard: site === null ? null : this.#context.hearsSite(site, now),
    });
  }
}
