/** What the rules of broker sets work with: evidence, questions, and what a leader knows of each set. */

import type { Context } from '../context/context.ts';
import type { Requester } from '../context/effects.ts';
import type { BrokerPeriods, BrokerRef } from '../context/messages.ts';
import type { ClientReply } from '../context/requests.ts';
import type { BrokerAnswer } from '../context/rocketmq-port.ts';
import type { ConfirmedDeath, DeathKind } from '../detection/confirmation.ts';
import type { Doubt } from '../detection/notes.ts';
import type { GroupName, NodeName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { checkCommand } from '../state/command-codec.ts';
import type { BrokerSetCommand } from '../state/rocketmq/broker-set-command.ts';
import type { Broker, BrokerSet, ElectionReason } from '../state/rocketmq/broker-set-state.ts';
import type { HistoryEvidence } from '../state/state-parts.ts';
import type { BrokerAsks } from './broker-asks.ts';
import type { BrokerRound } from './confirmation.ts';
import {
  type BrokerEvidenceStore,
  type BrokerSuspicion,
  type BrokerObserverReports,
  type KnownHeartbeat,
  knownHeartbeat,
  suspectBroker,
} from './evidence.ts';
import { DEFAULT_ROLE_POLL_MS, detectionTimeMs, mergedPeriods, missedHeartbeatsMs } from './periods.ts';

/** Brokers asked afresh before one of them is chosen. */
export type Collection = {
  readonly startedMs: number;
  /** Paths on which each is still being asked. */
  readonly paths: Map<number, number>;
  /** The best answer of each so far. */
  readonly answers: Map<number, BrokerAnswer>;
};

/** Why a master is being looked for, and on what grounds. */
export type Search = {
  readonly reason: ElectionReason;
  /** Who may be chosen. */
  readonly candidates: readonly number[];
  /** The only one that will do; null: the best. */
  readonly wanted: number | null;
  readonly unsafe: boolean;
  readonly by: string;
  readonly detail: string;
  readonly evidence: readonly HistoryEvidence[];
  /** When it began: a collection that finds nobody is repeated for a while. */
  readonly sinceMs: number;
  readonly collection: Collection;
};

/** A role change on its way to one broker. */
export type Telling = {
  /** It was gone when its successor was elected: it is looked at before it is told. */
  looks: boolean;
  /** Not told before, whatever is heard of it. */
  notBeforeMs: number;
  done: boolean;
  out: boolean;
  /** Attempts that failed, over all paths. */
  failures: number;
  /** It was heard when the last of them failed, so its next heartbeat is no reason to try again. */
  wasHeard: boolean;
  triedAtMs: number;
  nextMs: number;
};

/** Why a broker that sends heartbeats cannot be asked. */
export type Obstacle = { readonly cause: 'brokerRefuses' | 'brokerUnreachable'; readonly detail: string };

/** Whether one broker can be asked; see `broker-access.ts`. */
export type Access = {
  readonly address: string;
  nextMs: number;
  /** The last check failed, and no heartbeat has shown yet that the broker lives. */
  failed: { readonly obstacle: Obstacle; readonly atMs: number } | null;
  /** Checks in a row that failed while it lived, and why the last of them did. */
  failures: number;
  obstacle: Obstacle | null;
};

/** The first heartbeat of a master in which it waited for its slaves at this offset. */
type Stall = {
  readonly confirmOffset: bigint;
  readonly maxOffset: bigint;
  readonly syncStateSetEpoch: number;
  readonly atMs: number;
};

/** What came of a suspicion that moved nothing. */
export type SetDoubt = 'refuted' | 'held' | 'undecided' | 'automaticStopped' | 'coolingDown';

type WaitingRequester = { readonly requester: Requester; readonly sinceMs: number };

/**
 * What a leader knows of one broker set beyond the replicated state: what it has asked for, and what came back. It is
 * forgotten with the term, and with the master epoch that it belongs to; a new leader starts from what is committed and
 * from evidence, and asks again.
 */
export type SetRun = {
  /** Master epoch that the fields down to `isFresh` belong to. */
  masterEpoch: number;
  /** How many brokers it has, and since when it has no other number of them. */
  shown: { readonly brokers: number; readonly sinceMs: number };
  proposedAtMs: number | null;
  round: BrokerRound | null;
  /** Rounds in a row that ended without a verdict. */
  emptyRounds: number;
  nextRoundMs: number;
  death: (ConfirmedDeath & { readonly brokerId: number }) | null;
  search: Search | null;
  nextSearchMs: number;
  emptySearches: number;
  readonly tellings: Map<number, Telling>;
  stall: Stall | null;
  /** None of the master's slaves confirms its writes, and the nodes may not drop them all. */
  waitsForAllSlaves: boolean;
  /** It was elected just now, before the eyes of this leader. */
  isFresh: boolean;
  /** Of what death the election followed that is proposed. */
  electingAfter: DeathKind | null;
  /** When this leader last saw it get another master because the one before was silent; the newest few. */
  silentElectionsMs: readonly number[];
  /** When a broker that was ahead of our epoch was last looked at. */
  aheadAskedMs: number;
  /** A drill's election waits until the slave has copied topics, groups and offsets. The answer counts for this object only. */
  copyWait: object | null;
  /** Why the last election that a drill asked for elected nobody. */
  abortedMove: string | null;
  /** By broker id. */
  readonly access: Map<number, Access>;
  /** Who waits for a master. */
  requesters: WaitingRequester[];
  /** When an alert that somebody else's refused word caused was last renewed, by name. */
  readonly alertedMs: Map<'duplicateName' | 'shortage', number>;
  /** Address of the broker of another cluster that claimed the set's name last. */
  claimant?: string;
  /** What the record of this epoch says of suspicions that moved nothing. */
  doubt: Doubt<SetDoubt> | null;
};

export const newSetRun = (nowMs: number): SetRun => ({
  masterEpoch: -1,
  shown: { brokers: 0, sinceMs: nowMs },
  proposedAtMs: null,
  round: null,
  emptyRounds: 0,
  nextRoundMs: 0,
  death: null,
  search: null,
  nextSearchMs: 0,
  emptySearches: 0,
  tellings: new Map(),
  stall: null,
  waitsForAllSlaves: false,
  isFresh: false,
  electingAfter: null,
  silentElectionsMs: [],
  aheadAskedMs: Number.NEGATIVE_INFINITY,
  copyWait: null,
  abortedMove: null,
  access: new Map(),
  requesters: [],
  alertedMs: new Map(),
  doubt: null,
});

/** Forgets what belonged to an earlier master epoch. */
function enterEpoch(run: SetRun, masterEpoch: number): void {
  if (run.masterEpoch === masterEpoch) return;
  run.masterEpoch = masterEpoch;
  run.proposedAtMs = null;
  run.round = null;
  run.emptyRounds = 0;
  run.nextRoundMs = 0;
  run.death = null;
  run.search = null;
  run.copyWait = null;
  run.nextSearchMs = 0;
  run.emptySearches = 0;
  run.tellings.clear();
  run.stall = null;
  run.waitsForAllSlaves = false;
  run.isFresh = false;
  run.doubt = null;
}

/** A quorum has confirmed the master's death, and its successor is looked for. */
export const isFoundDead = ({ death, search }: SetRun): boolean =>
  death !== null || search?.reason === 'masterLost';

/** A command that was proposed and not seen applied within this time is proposed again by its rule. */
const PROPOSAL_TIMEOUT_MS = 2_000;
/** Silence after which a broker counts as gone where its heartbeats name no time: RocketMQ's own default. */
export const HEARTBEAT_TIMEOUT_MS = 10_000;

type SetContextParts = {
  readonly context: Context;
  readonly evidenceStore: BrokerEvidenceStore;
  readonly observerReports: BrokerObserverReports;
  readonly asks: BrokerAsks;
};

export class SetContext {
  readonly context: Context;
  readonly evidenceStore: BrokerEvidenceStore;
  readonly observerReports: BrokerObserverReports;
  readonly asks: BrokerAsks;
  readonly runs = new Map<GroupName, SetRun>();
  /** Since when this node listens to brokers; set at its first tick. */
  watchingSinceMs = Number.POSITIVE_INFINITY;

  constructor({ context, evidenceStore, observerReports, asks }: SetContextParts) {
    this.context = context;
    this.evidenceStore = evidenceStore;
    this.observerReports = observerReports;
    this.asks = asks;
  }

  setOf(name: GroupName): BrokerSet | null {
    return this.context.state().brokerSets.get(name) ?? null;
  }

  /** Of the master epoch that is committed; what belonged to an earlier one is forgotten. */
  run(set: BrokerSet, now: Instant): SetRun {
    let run = this.runs.get(set.name);
    if (run === undefined) {
      run = newSetRun(now.monotonicMs);
      this.runs.set(set.name, run);
    }
    enterEpoch(run, set.masterEpoch);
    return run;
  }

  /** Proposes a command of a set; its rules rest until it is applied, or must be taken for lost. */
  propose(run: SetRun, command: BrokerSetCommand, now: Instant): void {
    run.proposedAtMs = now.monotonicMs;
    // It repeats what brokers and operators said: one that is not fit for the log must not end this node.
    const checked = checkCommand(command);
    if (!checked.ok) {
      this.context.log('error', 'brokerSet.unfit', { command: command.type, why: checked.refusal.message });
      this.answerAll(run, checked);
      return;
    }
    this.context.emit({ kind: 'propose', command, requester: null });
  }

  awaitsProposal({ proposedAtMs }: SetRun, now: Instant): boolean {
    return proposedAtMs !== null && now.monotonicMs - proposedAtMs < PROPOSAL_TIMEOUT_MS;
  }

  answerAll(run: SetRun, reply: ClientReply): void {
    for (const { requester } of run.requesters.splice(0)) this.context.emit({ kind: 'reply', requester, reply });
  }

  refOf(
    { cluster, name }: Pick<BrokerSet, 'cluster' | 'name'>,
    { address }: Pick<Broker, 'address'>,
  ): BrokerRef {
    return { cluster, name, address };
  }

  /** What each broker of the set said last. */
  heartbeatsOf(set: BrokerSet): (KnownHeartbeat | null)[] {
    return [...set.brokers.values()].map((broker) => this.heartbeatOf(this.refOf(set, broker)));
  }

  /** Its newest heartbeat at any node. */
  heartbeatOf(ref: BrokerRef): KnownHeartbeat | null {
    return this.#heartbeats(ref).sort((one, other) => other.atMs - one.atMs)[0] ?? null;
  }

  /** Null where no node has had a heartbeat of it. */
  periodsOf(ref: BrokerRef): BrokerPeriods | null {
    return mergedPeriods(this.#heartbeats(ref));
  }

  rolePollMs(ref: BrokerRef): number {
    return this.periodsOf(ref)?.rolePollMs ?? DEFAULT_ROLE_POLL_MS;
  }

  /** Silence after which a master is suspected. */
  masterSilenceMs(set: Pick<BrokerSet, 'detectionMs'>, ref: BrokerRef): number {
    return detectionTimeMs(set.detectionMs, this.periodsOf(ref));
  }

  /** Whether any node heard it within the detection time, on a connection that stands. */
  isHeard(set: BrokerSet, ref: BrokerRef, now: Instant): boolean {
    return now.monotonicMs - this.#connectedAtMs(ref) < this.masterSilenceMs(set, ref);
  }

  suspicion(ref: BrokerRef, silenceMs: number, now: Instant): BrokerSuspicion {
    return suspectBroker({
      own: this.evidenceStore.of(ref),
      elsewhereAtMs: this.#heardElsewhereAtMs(ref),
      silenceMs,
      now,
      watchingSinceMs: this.watchingSinceMs,
      stalledUntilMs: this.context.stalledUntilMs,
    });
  }

  /** Whether any node heard it within its own time: what a Controller calls alive. */
  isAlive(ref: BrokerRef, now: Instant): boolean {
    const periods = this.periodsOf(ref);
    const withinMs =
      periods === null ? HEARTBEAT_TIMEOUT_MS : Math.max(periods.timeoutMs, missedHeartbeatsMs(periods));
    return now.monotonicMs - this.#connectedAtMs(ref) < withinMs;
  }

  /** Newest sign of it at any node. */
  heardAtMs(ref: BrokerRef): number {
    const own = this.evidenceStore.of(ref)?.heardAtMs ?? Number.NEGATIVE_INFINITY;
    return Math.max(own, this.#heardElsewhereAtMs(ref) ?? Number.NEGATIVE_INFINITY);
  }

  /** Paths to a broker beside the direct one: those that heard it first, and only nodes that are heard themselves. */
  pathsTo(ref: BrokerRef, now: Instant): NodeName[] {
    const { self, voters } = this.context.options;
    const others = voters.map(({ node }) => node).filter((node) => node !== self);
    const heard = this.observerReports.reaching(ref).map(({ node }) => node);
    const ordered = [...heard, ...others.filter((node) => !heard.includes(node))];
    return ordered.filter((node) => others.includes(node) && this.context.hears(node, now));
  }

  /** The newest one at each node, this node's first. */
  #heartbeats(ref: BrokerRef): KnownHeartbeat[] {
    const own = this.evidenceStore.of(ref);
    const told = this.observerReports.of(ref).map(({ said }) => said.heartbeat);
    return [own && knownHeartbeat(own), ...told].flatMap((heartbeat) => heartbeat ?? []);
  }

  /** Its newest sign at any node where its connection has not ended since. */
  #connectedAtMs(ref: BrokerRef): number {
    const own = this.evidenceStore.of(ref);
    const ownAtMs = own === null || own.closedAtMs !== null ? Number.NEGATIVE_INFINITY : own.heardAtMs;
    const elsewhereAtMs = this.#heardElsewhereAtMs(ref) ?? Number.NEGATIVE_INFINITY;
    return Math.max(ownAtMs, elsewhereAtMs);
  }

  /** When another node heard it last; null where none did, or where its connection there has ended since. */
  #heardElsewhereAtMs(ref: BrokerRef): number | null {
    return this.observerReports.reaching(ref).at(0)?.seenMs ?? null;
  }
}
