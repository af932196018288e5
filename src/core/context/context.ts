/**
 * What the coordinator's rules work with: the state to read, the evidence, the dispatcher of actions on servers, and the
 * list of effects. One object a node; the rules are functions over it.
 */

import { AlertBoard, type AlertChange } from '../alerts/board.ts';
import { releasedName } from '../alerts/released.ts';
import {
  EvidenceStore,
  type ProbeOutcome,
  type ReplicaEvidence,
  type ReplicaRef,
  replicaKey,
  type ServerReport,
} from '../detection/evidence.ts';
import { Portions, ObserverReports } from '../detection/observer-reports.ts';
import { WriteRates } from '../detection/write-rates.ts';
import type {
  GroupKey,
  Incarnation,
  NodeName,
  ReplicaId,
  SiteName,
  Term,
} from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import { refused } from '../primitives/refusal.ts';
import type { ControlAction } from '../promotion/control.ts';
import type { Command } from '../state/command.ts';
import { accountsOf } from '../state/groups/accounts.ts';
import { findGroup, findReplica } from '../state/queries.ts';
import type { BrokerGroup, MetadataState, OperatorToken, Site, TierMember } from '../state/state.ts';
import type { Requester, CoordinatorEffect, LogLevel } from './effects.ts';
import { type GroupRun, newGroupRun, type PlannedMove } from './group-run.ts';
import { createControlDispatcher, type ControlDispatcher } from './control-dispatcher.ts';

export type CoordinatorOptions = {
  readonly self: NodeName;
  readonly site: SiteName;
  /** All voters with their sites, self included. */
  readonly voters: readonly { readonly node: NodeName; readonly site: SiteName }[];
  /** What this node would make the tier's first command, should it lead a tier without one. */
  readonly bootstrap: {
    readonly tierId: string;
    readonly sites: readonly Site[];
    readonly members: readonly TierMember[];
    readonly token: OperatorToken;
  };
  /** Prefix of record ids; random for each process, so that ids never repeat. */
  readonly idPrefix: string;
  readonly probeIntervalMs: number;
  /** The longest time between two route requests of a RocketMQ producer. Left out, a drill does not wait for producers. */
  readonly clientPollMs?: number;
};

/** Leadership as the coordinator sees it; `leading` only once an entry of the own term is applied. */
export type Leadership = {
  readonly term: Term;
  readonly leader: NodeName | null;
  readonly leading: boolean;
  readonly leaseUntilMs: number;
};

/** A command that was proposed and not seen applied within this time is proposed again by its rule. */
const PROPOSAL_TIMEOUT_MS = 2_000;
/**
 * Pauses before a server that failed an action is asked again: twice as long after every further failure, so that a
 * thousand servers that are gone cost a leader next to nothing.
 */
const CONTROL_RETRY_MS = { first: 200, longest: 3_200 } as const;

/** Nodes speak to each other twice a second; one that says nothing for this long does not count as heard. */
export const PEER_SILENT_MS = 1_500;
/** Older word from another node is no reason to act through it. */
const PEER_EVIDENCE_MS = 1_500;

export class Context {
  readonly options: CoordinatorOptions;
  readonly state: () => MetadataState;
  readonly evidenceStore = new EvidenceStore();
  /** What the other nodes see of the servers of groups. */
  readonly observerReports = new ObserverReports<ReplicaRef, ProbeOutcome>({
    keyOf: replicaKey,
    reaches: ({ kind }) => kind === 'answered',
    serversKept: LIMITS.groups * LIMITS.replicasPerGroup,
  });
  readonly portions = new Portions();
  readonly writeRates = new WriteRates();
  readonly dispatcher: ControlDispatcher;
  readonly alerts = new AlertBoard((change) => this.#alertChanged(change));
  readonly claims = createPreflightClaims();
  readonly resyncs = new Resyncs();
  readonly runs = new Map<GroupKey, GroupRun>();
  /** Who waits for a move's FENCING to be committed, by history record. */
  readonly moveRequesters = new Map<string, Requester>();
  leadership: Leadership;
  /** End of the last stall of this process or jump of its clocks: it must not accuse anybody soon after. */
  stalledUntilMs: number | null = null;
  /** When this leader last asked another node to take its place. */
  handedOverMs = Number.NEGATIVE_INFINITY;
  /** When a leader last looked whether it sees any broker at all. */
  lookedForSuccessorMs = Number.NEGATIVE_INFINITY;
  /** Since when this node watches each group without a gap. */
  readonly watchingSinceMs = new Map<GroupKey, number>();
  /** Notes of suspicions in the second that runs. */
  #notes = { sinceMs: Number.NEGATIVE_INFINITY, count: 0 };
  /** When each peer was last heard, whatever it said. */
  readonly peerHeardMs = new Map<NodeName, number>();
  #out: CoordinatorEffect[] = [];
  #nextId = 1;

  constructor(options: CoordinatorOptions, state: () => MetadataState, leadership: Leadership) {
    this.options = options;
    this.state = state;
    this.dispatcher = createControlDispatcher({
      takeId: () => this.takeId(),
      isWatchOnly: (group) => findGroup(state(), group)?.watchOnly === true,
      accountsOf: ({ group, replica }) => accountsOf(state(), findGroup(state(), group), replica),
    });
    this.leadership = leadership;
  }

  takeId(): number {
    const id = this.#nextId;
    this.#nextId += 1;
    return id;
  }

  /** Whether this node may act on the outside world at this moment. */
  leads(now: Instant): boolean {
    return this.leadership.leading && now.monotonicMs < this.leadership.leaseUntilMs;
  }

  emit(effect: CoordinatorEffect): void {
    this.#out.push(effect);
  }

  takeEffects(): CoordinatorEffect[] {
    const effects = this.#out;
    this.#out = [];
    return effects;
  }

  log(level: LogLevel, event: string, fields: Readonly<Record<string, unknown>>): void {
    this.emit({ kind: 'log', level, event, fields });
  }

  run(group: GroupKey, now: Instant): GroupRun {
    let run = this.runs.get(group);
    if (run === undefined) {
      run = newGroupRun(now.monotonicMs);
      this.runs.set(group, run);
    }
    return run;
  }

  /** Proposes a command of a group; its rules rest until it is applied, or until it must be taken for lost. */
  propose(run: GroupRun, command: Command, now: Instant, requester: Requester | null = null): void {
    run.proposedAtMs = now.monotonicMs;
    run.proposedType = command.type;
    this.emit({ kind: 'propose', command, requester });
  }

  awaitsProposal(run: GroupRun, now: Instant): boolean {
    return run.proposedAtMs !== null && now.monotonicMs - run.proposedAtMs < PROPOSAL_TIMEOUT_MS;
  }

  /**
   * Asks for one action on one server of a group, through a node that can reach it. Returns false when nothing was
   * issued: no lease, another action is out, or a failure was too recent.
   */
  control(group: BrokerGroup, run: GroupRun, id: ReplicaId, action: ControlAction, now: Instant): boolean {
    const replica = findReplica(group, id);
    if (replica === null || !this.leads(now)) return false;
    if ((run.retryAtMs.get(id) ?? 0) > now.monotonicMs) return false;
    const ref = { group: group.key, replica: id };
    const effect = this.dispatcher.issue(
      { ref, address: replica.endpoints.client, broker: group.kind },
      action,
      {
        term: this.leadership.term,
        nowMs: now.monotonicMs,
        via: this.viaFor(group, id, now),
        phaseKey: run.phaseKey,
      },
    );
    if (effect === null) return false;
    this.emit(effect);
    return true;
  }

  retryLater(run: GroupRun, id: ReplicaId, now: Instant): void {
    const failures = run.failures.get(id) ?? 0;
    run.failures.set(id, failures + 1);
    const pauseMs = Math.min(CONTROL_RETRY_MS.longest, CONTROL_RETRY_MS.first * 2 ** failures);
    run.retryAtMs.set(id, now.monotonicMs + pauseMs);
  }

  /** Null: from here. A server that does not answer this node is controlled through one that it does answer, if any. */
  viaFor(group: BrokerGroup, id: ReplicaId, now: Instant): NodeName | null {
    const ref = { group: group.key, replica: id };
    const heardAtMs = this.evidenceStore.of(ref)?.heardAtMs ?? Number.NEGATIVE_INFINITY;
    const isShutOut = this.evidenceStore.of(ref)?.newest.outcome.obstacle?.cannotControl === true;
    if (now.monotonicMs - heardAtMs < group.detectionMs && !isShutOut) return null;
    return this.nodesThatReach(ref, now).at(0) ?? null;
  }

  /** Other nodes that had an answer of this server not long ago, the newest first. */
  nodesThatReach(ref: ReplicaRef, now: Instant): NodeName[] {
    const reaching = this.observerReports.reaching(ref, now.monotonicMs - PEER_EVIDENCE_MS);
    const unhindered = reaching.filter(({ said }) => said.obstacle?.cannotControl !== true);
    return (unhindered.length > 0 ? unhindered : reaching).map(({ node }) => node);
  }

  /** What the server said within the detection time: to this node, or else to another one. */
  freshReport(group: BrokerGroup, replica: ReplicaId, now: Instant): ServerReport | null {
    const ref = { group: group.key, replica };
    const sinceMs = now.monotonicMs - group.detectionMs;
    const own = this.evidenceStore.of(ref)?.answered ?? null;
    if (own !== null && own.atMs > sinceMs) return own.report;
    const told = this.observerReports.reaching(ref, sinceMs).at(0)?.said;
    return told?.kind === 'answered' ? told.report : null;
  }

  /** Every node publishes the change to its own readers. Only the leader logs it, so that the tier's logs have it once. */
  #alertChanged(change: AlertChange): void {
    const { alert } = change;
    const fields = { id: alert.id, group: alert.subject.group, ...releasedName(alert) };
    if (this.leadership.leading && change.type === 'alertRaised')
      this.log('warn', 'alert.raised', { ...fields, message: alert.message });
    else if (this.leadership.leading) this.log('info', 'alert.lowered', fields);
    this.emit({ kind: 'publish', event: { ...change, index: this.state().appliedIndex } });
  }

  /** A planned move that ends before its FENCING was proposed: whoever asked for it is told. */
  answerMove(move: PlannedMove | null, why: string): void {
    if (move === null || move.requester === null) return;
    this.emit({ kind: 'reply', requester: move.requester, reply: refused('busy', `The move was aborted: ${why}.`) });
  }

  forgetGroup(group: GroupKey): void {
    this.answerMove(this.runs.get(group)?.move ?? null, `${group} was removed`);
    this.runs.delete(group);
    this.claims.release(group);
    this.alerts.clearWhere(({ subject }) => subject.group === group && subject.kind !== 'brokerSet');
    this.observerReports.keepOnly((ref) => ref.group !== group);
    this.watchingSinceMs.delete(group);
  }

  /** Takes one of the notes of suspicions that may be committed in a second. */
  mayNote(now: Instant): boolean {
    if (now.monotonicMs - this.#notes.sinceMs >= 1_000) this.#notes = { sinceMs: now.monotonicMs, count: 0 };
    if (this.#notes.count >= LIMITS.notesPerSecond) return false;
    this.#notes.count += 1;
    return true;
  }

  newRecordId(): string {
    return `${this.options.idPrefix}-${this.takeId()}`;
  }

  /** Whether another node said anything a short while ago. */
  hears(node: NodeName, now: Instant): boolean {
    return now.monotonicMs - (this.peerHeardMs.get(node) ?? Number.NEGATIVE_INFINITY) < PEER_SILENT_MS;
  }

  /** Whether this node hears a node of that site; null when it cannot say, as no node but itself stands there. */
  hearsSite(site: SiteName, now: Instant): boolean | null {
    const { self, voters } = this.options;
    const others = voters.filter((voter) => voter.site === site && voter.node !== self);
    return others.length === 0 ? null : others.some(({ node }) => this.hears(node, now));
  }

  /** The process that answered last on this replica; null when it never answered here. */
  seenIncarnation(group: GroupKey, replica: ReplicaId): Incarnation | null {
    return this.evidenceStore.of({ group, replica })?.answered?.report.incarnation ?? null;
  }
}

/** Longer than it takes to commit a declaration and to probe its servers. */
const CLAIMED_FOR_MS = 5_000;

/**
 * Which group each server was looked at for, by its process, for a short while. Two declarations may name one server under
 * two addresses at the same time, and a preflight that only knows the groups of the state would pass both. The leader
 * alone keeps the claims; once a group is declared, probes tell whose process answers there.
 */
export function createPreflightClaims() {
  const claims = new Map<Incarnation, { readonly group: GroupKey; readonly untilMs: number }>();
  return {
    /** Claims these processes for a group; or names the other group that has one of them, and claims nothing. */
    claim(group: GroupKey, processes: readonly Incarnation[], nowMs: number): GroupKey | null {
      for (const [process, { untilMs }] of claims) if (untilMs <= nowMs) claims.delete(process);
      for (const process of processes) {
        const other = claims.get(process);
        if (other !== undefined && other.group !== group) return other.group;
      }
      for (const process of processes) claims.set(process, { group, untilMs: nowMs + CLAIMED_FOR_MS });
      for (const oldest of claims.keys()) {
        if (claims.size <= LIMITS.preflightClaims) break;
        claims.delete(oldest);
      }
      return null;
    },
    release(group: GroupKey): void {
      for (const [process, claim] of claims) if (claim.group === group) claims.delete(process);
    },
    clear: (): void => claims.clear(),
  };
}

/** A server that was told to follow shows within this time that it does; a resync of any length is seen going on. */
const BEGINS_WITHIN_MS = 5_000;

type LetIn = { readonly ref: ReplicaRef; readonly sinceMs: number };

/**
 * Servers that come back catch up some at a time. Each of them may need all data of its group; a tier that lets hundreds
 * in at once fills its lines and its masters' memory, and none is done sooner. Members that follow a new master are not
 * counted: they go on from where they are, and writes wait for them.
 *
 * Invariant: at most `limit` servers are let in and not yet through. One that is told to follow and never begins, or that
 * is gone, does not keep its place.
 */
export class Resyncs {
  readonly #limit: number;
  readonly #letIn = new Map<string, LetIn>();

  constructor(limit: number = LIMITS.resyncsAtOnce) {
    this.#limit = limit;
  }

  /** Whether the server may begin, or go on, to catch up now. True takes a place. */
  admits(ref: ReplicaRef, evidenceOf: (ref: ReplicaRef) => ReplicaEvidence | null, nowMs: number): boolean {
    const key = replicaKey(ref);
    for (const [other, entry] of this.#letIn)
      if (!isUnderWay(entry, evidenceOf(entry.ref), nowMs)) this.#letIn.delete(other);
    if (this.#letIn.has(key)) return true;
    if (this.#letIn.size >= this.#limit) return false;
    this.#letIn.set(key, { ref, sinceMs: nowMs });
    return true;
  }

  clear(): void {
    this.#letIn.clear();
  }
}

function isUnderWay({ sinceMs }: LetIn, evidence: ReplicaEvidence | null, nowMs: number): boolean {
  const answered = evidence?.answered ?? null;
  if (answered === null || answered.atMs - answered.answerMs < sinceMs)
    return nowMs - sinceMs < BEGINS_WITHIN_MS;
  const { follows, loading } = answered.report;
  if (nowMs - answered.atMs > BEGINS_WITHIN_MS) return false;
  if (loading || follows?.syncing === true) return true;
  return follows?.linkUp !== true && nowMs - sinceMs < BEGINS_WITHIN_MS;
}
