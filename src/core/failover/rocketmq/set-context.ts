/**
 * The context that the rules for broker sets share: evidence, requests to brokers, and the leader's working state for
 * each set.
 */

import type { ConfirmedDeath } from '../../detection/confirmation.ts';
import { cooldownSilenceOfSet } from '../../detection/cooldown.ts';
import type { Doubt } from '../../detection/notes.ts';
import type { Context } from '../../leader/context.ts';
import type { Requester } from '../../leader/effects.ts';
import type { BrokerPeriods, BrokerRef, PlugInReport } from '../../leader/messages.ts';
import type { ClientReply } from '../../leader/requests.ts';
import type { RocketmqProbeAnswer } from '../../leader/rocketmq-port.ts';
import type { GroupName, NodeName } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import { checkCommand } from '../../state/command-codec.ts';
import type { BrokerSetCommand } from '../../state/rocketmq/broker-set-command.ts';
import { hurriesWhenGone } from '../../state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet, ElectionReason, Floor } from '../../state/rocketmq/broker-set-state.ts';
import type { HistoryEvidence } from '../../state/state-parts.ts';
import type { BrokerAsks } from './broker-asks.ts';
import type { BrokerRound } from './confirmation.ts';
import { ConfirmationLag } from './confirmation-lag.ts';
import {
  type BrokerEvidenceStore,
  type BrokerObserverReports,
  type BrokerSuspicion,
  type KnownHeartbeat,
  knownHeartbeat,
  suspectBroker,
} from './evidence.ts';
import { HeardFloors } from './heard-floors.ts';
import { MasterHosts } from './master-hosts.ts';
import {
  DEFAULT_HEARTBEAT_MS,
  DEFAULT_ROLE_POLL_MS,
  detectionTimeMs,
  HEARTBEAT_SLACK_MS,
  mergedPeriods,
  missedHeartbeatsMs,
} from './periods.ts';

/** One round of probes to the candidates of an election. */
export type Collection = {
  readonly startedMs: number;
  /** By broker id: the number of paths on which its probe is still in flight. */
  readonly paths: Map<number, number>;
  /** By broker id: the best answer so far. */
  readonly answers: Map<number, RocketmqProbeAnswer>;
};

/** A search for a master, with its reason and evidence. */
export type Search = {
  readonly reason: ElectionReason;
  /** The ids of the brokers that may be chosen. */
  readonly candidates: readonly number[];
  /** The only acceptable broker; null to take the best one. */
  readonly wanted: number | null;
  readonly unsafe: boolean;
  readonly by: string;
  readonly detail: string;
  readonly evidence: readonly HistoryEvidence[];
  /** When the search began. A round of probes that finds no candidate is repeated for a while. */
  readonly sinceMs: number;
  readonly collection: Collection;
  /** The set's floor when the search began. A floor that was heard later may be newer than the brokers' answers. */
  readonly floor: Floor | null;
  /** Set once every member was found below the floor. All brokers are then compared, and the fullest is elected. */
  readonly isLastResort?: true;
  /** Set if the master is to hold its sends before the election. Unset again if the slaves have not confirmed the earlier sends. */
  readonly hold?: 'due' | 'asked' | 'drained' | undefined;
};

/** The state of notifying one broker of its role. */
export type Telling = {
  /** The broker may be an old master that missed the election, so probe it before sending its role. */
  looks: boolean;
  /** Do not send the role before this time, even if the broker reconnects. */
  notBeforeMs: number;
  done: boolean;
  out: boolean;
  /** Attempts that failed, over all paths. */
  failures: number;
  /** The broker was in contact when the last attempt failed, so its next heartbeat is no reason to retry. */
  wasHeard: boolean;
  triedAtMs: number;
  nextMs: number;
};

/** The state of letting one slave replicate, after it has taken its role; see `admit-slaves.ts`. */
export type SlaveAdmission = {
  /** Since when the slave is known to have its role, and the master too if `isMasterReady` is set. */
  readonly sinceMs: number;
  readonly isMasterReady: boolean;
  /** The latest probes of the slave and its master. */
  collection: Collection | null;
  /** When the verdict on the slave's fork may be proposed again. */
  nextVerdictMs: number;
  addressAttempts: number;
  /** Whether the request with the master's address is in flight, or was acknowledged. */
  isAddressSent: boolean;
};

/** A master that was told to hold or to refuse sends for a planned election; see `master-closure.ts`. */
export type Closure = {
  readonly master: Broker;
  readonly masterEpoch: number;
  /** Null if the search chooses it. */
  readonly successor: number | null;
  readonly sinceMs: number;
  /** `drained`: the master takes no sends, and its successor has all that it accepted before. */
  phase: 'closing' | 'drained' | 'notDrained' | 'reopening';
  /** The drill was aborted, so no election follows. */
  isCancelled: boolean;
};

/** Why a broker that sends heartbeats cannot be probed. */
export type BrokerProbeObstacle = {
  readonly cause: 'brokerRefuses' | 'brokerUnreachable';
  readonly detail: string;
};

/** The state of the periodic check whether one broker can be probed; see `broker-access.ts`. */
export type Access = {
  readonly address: string;
  nextMs: number;
  /** Set if the last check failed, and no heartbeat has shown since that the broker is alive. */
  failed: { readonly obstacle: BrokerProbeObstacle; readonly atMs: number } | null;
  /** Consecutive checks that failed while the broker was alive. `obstacle` is the reason for the last failure. */
  failures: number;
  obstacle: BrokerProbeObstacle | null;
  /** When the broker's present process last answered on a new connection, and through which node. Null is this node. */
  answered: { readonly atMs: number; readonly via: NodeName | null } | null;
  /** The start of the first of the consecutive checks in which no node got any answer on a new connection. */
  unansweredSinceMs: number | null;
};

/** The first heartbeat that showed a master waiting for its slaves at this `confirmOffset`. */
type Stall = {
  readonly confirmOffset: bigint;
  readonly maxOffset: bigint;
  readonly syncStateSetEpoch: number;
  readonly atMs: number;
};

/** The outcome of a suspicion that led to no election. */
export type SetDoubt = 'refuted' | 'held' | 'undecided' | 'automaticStopped' | 'coolingDown';

type WaitingRequester = { readonly requester: Requester; readonly sinceMs: number };

/**
 * The leader's working state for one broker set: its proposals, probes and their results. It is not replicated. It is
 * discarded when the term ends, and in part when the master epoch changes. A new leader starts from the committed state
 * and its own evidence.
 */
export type SetRun = {
  /** The master epoch to which the following fields, down to `isFresh`, belong. */
  masterEpoch: number;
  /** The number of known brokers, and since when it has been unchanged. */
  shown: { readonly brokers: number; readonly sinceMs: number };
  proposedAtMs: number | null;
  round: BrokerRound | null;
  /** The number of consecutive confirmation rounds that did not find the master dead. */
  emptyRounds: number;
  nextRoundMs: number;
  death: (ConfirmedDeath & { readonly brokerId: number }) | null;
  search: Search | null;
  nextSearchMs: number;
  emptySearches: number;
  readonly tellings: Map<number, Telling>;
  /** By the slave's broker id. */
  readonly admissions: Map<number, SlaveAdmission>;
  /** An offset that the master has reported in this epoch, and so an upper bound for the epoch's start. */
  offsetInEpoch: bigint | null;
  stall: Stall | null;
  lag: ConfirmationLag;
  /** The time of the master's heartbeat at which this leader last tried to drop members. */
  dropTriedMs: number;
  /** No slave confirms the master's writes, and pollux must not drop them all from the sync state set. */
  waitsForAllSlaves: boolean;
  /** The attempts to hand the master's role over, and the earliest time of the next one. */
  handover: { readonly attempts: number; readonly nextMs: number };
  /** This leader has just applied the election that began the epoch. */
  isFresh: boolean;
  /** When this leader last began to replace each broker for a damaged log, by broker id. */
  readonly damagedAtMs: Map<number, number>;
  /** When the leader last reacted to a broker whose epoch is above the committed one. */
  aheadAskedMs: number;
  /**
   * Set while a drill waits for the slave to copy topics, groups and offsets. The object's identity marks the current
   * wait.
   */
  copyWait: object | null;
  closure: Closure | null;
  /** Why the last election for a drill elected no broker. */
  abortedMove: string | null;
  /** The state of the periodic check whether each broker can be probed, by broker id. */
  readonly access: Map<number, Access>;
  /** The requests that wait for an election. */
  requesters: WaitingRequester[];
  /** When each alert that is caused by refused requests was last renewed. */
  readonly alertedMs: Map<'duplicateName' | 'shortage', number>;
  /** The master's epoch and offset when `shortage` was last renewed. The offset is null without a heartbeat. */
  shortAt?: { readonly masterEpoch: number; readonly offset: bigint | null };
  /** The address of the last broker from another cluster that claimed the set's name. */
  claimant?: string;
  /** Since when, and until when, a member was seen with stale consumer offsets; see `store-alerts.ts`. */
  staleOffsets: { readonly sinceMs: number; readonly seenMs: number; readonly message: string } | null;
  /** Since when each running slave has been outside the sync state set, by broker id; see `store-alerts.ts`. */
  readonly outsideSinceMs: Map<number, number>;
  /** Limits how often suspicions without an election are written to this epoch's history record. */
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
  admissions: new Map(),
  offsetInEpoch: null,
  stall: null,
  lag: new ConfirmationLag(),
  dropTriedMs: Number.NEGATIVE_INFINITY,
  waitsForAllSlaves: false,
  handover: { attempts: 0, nextMs: 0 },
  isFresh: false,
  damagedAtMs: new Map(),
  aheadAskedMs: Number.NEGATIVE_INFINITY,
  copyWait: null,
  closure: null,
  abortedMove: null,
  access: new Map(),
  requesters: [],
  alertedMs: new Map(),
  staleOffsets: null,
  outsideSinceMs: new Map(),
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
  run.admissions.clear();
  run.offsetInEpoch = null;
  run.stall = null;
  run.lag = new ConfirmationLag();
  run.waitsForAllSlaves = false;
  run.handover = { attempts: 0, nextMs: 0 };
  run.isFresh = false;
  run.doubt = null;
}

/** Whether a quorum has confirmed the master's death, and no successor has been proposed yet. */
export const isFoundDead = ({ death, search }: SetRun): boolean =>
  death !== null || search?.reason === 'masterLost';

/** A command that was proposed and not seen applied within this time may be proposed again. */
export const PROPOSAL_TIMEOUT_MS = 2_000;
/** The silence after which a broker counts as dead if its heartbeats name no timeout: RocketMQ's own default. */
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
  readonly floors = new HeardFloors();
  readonly hosts: MasterHosts;
  /** Since when this node has been listening for brokers; set at its first tick. */
  watchingSinceMs = Number.POSITIVE_INFINITY;

  constructor({ context, evidenceStore, observerReports, asks }: SetContextParts) {
    this.context = context;
    this.evidenceStore = evidenceStore;
    this.observerReports = observerReports;
    this.asks = asks;
    this.hosts = new MasterHosts(context);
  }

  setOf(name: GroupName): BrokerSet | null {
    return this.context.state().brokerSets.get(name) ?? null;
  }

  /** The set's working state. Anything that belonged to an earlier master epoch is reset first. */
  run(set: BrokerSet, now: Instant): SetRun {
    let run = this.runs.get(set.name);
    if (run === undefined) {
      run = newSetRun(now.monotonicMs);
      this.runs.set(set.name, run);
    }
    enterEpoch(run, set.masterEpoch);
    return run;
  }

  /** Proposes a command for a set. The set's rules pause until the command is applied, or has timed out. */
  propose(run: SetRun, command: BrokerSetCommand, now: Instant): void {
    run.proposedAtMs = now.monotonicMs;
    // The command contains values from brokers and operators. An invalid one must be refused here, not crash the node.
    const checked = checkCommand(command);
    if (!checked.ok) {
      this.context.log('error', 'brokerSet.unfit', { command: command.type, why: checked.refusal.message });
      this.answerAll(run, checked);
      return;
    }
    this.context.emit({ kind: 'propose', command, requester: null });
  }

  awaitsProposal({ proposedAtMs }: SetRun, now: Instant): boolean {
    return (
      proposedAtMs !== null &&
      this.context.lateness.elapsed(proposedAtMs, now.monotonicMs) < PROPOSAL_TIMEOUT_MS
    );
  }

  answerAll(run: SetRun, reply: ClientReply): void {
    for (const { requester } of run.requesters.splice(0))
      this.context.emit({ kind: 'reply', requester, reply });
  }

  refOf(
    { cluster, name }: Pick<BrokerSet, 'cluster' | 'name'>,
    { address }: Pick<Broker, 'address'>,
  ): BrokerRef {
    return { cluster, name, address };
  }

  /** The newest heartbeat of each broker of the set. */
  heartbeatsOf(set: BrokerSet): (KnownHeartbeat | null)[] {
    return [...set.brokers.values()].map((broker) => this.heartbeatOf(this.refOf(set, broker)));
  }

  /** The broker's newest heartbeat at any node. */
  heartbeatOf(ref: BrokerRef): KnownHeartbeat | null {
    return this.#heartbeats(ref).sort((one, other) => other.atMs - one.atMs)[0] ?? null;
  }

  /** Since when the broker's process has certainly run: the oldest of the connections on which it still sends heartbeats. */
  runsSinceMs(ref: BrokerRef): number {
    const heartbeats = this.#heartbeats(ref);
    const newestMs = Math.max(...heartbeats.map(({ atMs }) => atMs));
    // A power cut closes no connection, so an older heartbeat may come from an earlier process.
    const current = heartbeats.filter(
      ({ atMs }) => newestMs - atMs < DEFAULT_HEARTBEAT_MS + HEARTBEAT_SLACK_MS,
    );
    return Math.min(...current.map(({ atMs, connectedMs }) => atMs - connectedMs));
  }

  /** The newest report of the broker's plug-in, and when it arrived. */
  plugInReportOf(ref: BrokerRef): (PlugInReport & { readonly atMs: number }) | null {
    const heartbeat = this.heartbeatOf(ref);
    return heartbeat === null ? null : { ...heartbeat.plugIn, atMs: heartbeat.atMs };
  }

  /**
   * The broker's measured heartbeat and polling intervals, and its timeout. Null if no node has received a heartbeat
   * from it.
   */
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

  /** Whether the broker has contacted any node within the detection time, on a connection that is still open. */
  isHeard(set: BrokerSet, ref: BrokerRef, now: Instant): boolean {
    return now.monotonicMs - this.#connectedAtMs(ref) < this.masterSilenceMs(set, ref);
  }

  /**
   * Whether the master appears dead. During a cool-down, a lost host does not shorten its detection time. Neither does it for the only
   * member: that broker would still count as heard, and so would be lost and elected again without a pause.
   */
  masterSuspicion(set: BrokerSet, ref: BrokerRef, now: Instant): BrokerSuspicion {
    const isHostGone =
      set.syncStateSet.length > 1 &&
      this.hosts.finding(ref, this.heardAtMs(ref), now) === 'gone' &&
      hurriesWhenGone(set) &&
      cooldownSilenceOfSet(this.context.state(), set, now.wallMs) === 0;
    return this.suspicion(ref, this.masterSilenceMs(set, ref), now, isHostGone);
  }

  suspicion(ref: BrokerRef, silenceMs: number, now: Instant, isHostGone = false): BrokerSuspicion {
    return suspectBroker({
      isHostGone,
      own: this.evidenceStore.of(ref),
      elsewhereAtMs: this.#heardElsewhereAtMs(ref),
      silenceMs,
      now,
      watchingSinceMs: this.watchingSinceMs,
      stalledUntilMs: this.context.stalledUntilMs,
      elapsed: this.context.lateness.elapsed,
    });
  }

  /** Whether the broker has contacted any node within its own timeout. This is what a stock controller calls alive. */
  isAlive(ref: BrokerRef, now: Instant): boolean {
    const periods = this.periodsOf(ref);
    const withinMs =
      periods === null ? HEARTBEAT_TIMEOUT_MS : Math.max(periods.timeoutMs, missedHeartbeatsMs(periods));
    return now.monotonicMs - this.#connectedAtMs(ref) < withinMs;
  }

  /** The newest contact with the broker at any node. */
  heardAtMs(ref: BrokerRef): number {
    const own = this.evidenceStore.of(ref)?.heardAtMs ?? Number.NEGATIVE_INFINITY;
    return Math.max(own, this.#heardElsewhereAtMs(ref) ?? Number.NEGATIVE_INFINITY);
  }

  /** The reachable nodes that can relay a request to the broker. Those in contact with the broker come first. */
  pathsTo(ref: BrokerRef, now: Instant): NodeName[] {
    const { self, voters } = this.context.options;
    const others = voters.map(({ node }) => node).filter((node) => node !== self);
    const heard = this.observerReports.reaching(ref).map(({ node }) => node);
    const ordered = [...heard, ...others.filter((node) => !heard.includes(node))];
    return ordered.filter((node) => others.includes(node) && this.context.hears(node, now));
  }

  /** The broker's newest heartbeat at each node, this node's first. */
  #heartbeats(ref: BrokerRef): KnownHeartbeat[] {
    const own = this.evidenceStore.of(ref);
    const told = this.observerReports.of(ref).map(({ said }) => said.heartbeat);
    return [own && knownHeartbeat(own), ...told].flatMap((heartbeat) => heartbeat ?? []);
  }

  /** The newest contact with the broker at any node whose connection from it is still open. */
  #connectedAtMs(ref: BrokerRef): number {
    const own = this.evidenceStore.of(ref);
    const ownAtMs = own === null || own.closedAtMs !== null ? Number.NEGATIVE_INFINITY : own.heardAtMs;
    const elsewhereAtMs = this.#heardElsewhereAtMs(ref) ?? Number.NEGATIVE_INFINITY;
    return Math.max(ownAtMs, elsewhereAtMs);
  }

  /** The newest contact at another node whose connection from the broker is still open; null if there is none. */
  #heardElsewhereAtMs(ref: BrokerRef): number | null {
    return this.observerReports.reaching(ref).at(0)?.seenMs ?? null;
  }
}
