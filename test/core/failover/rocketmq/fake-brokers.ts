/**
 * One RocketMQ broker in memory: its log, its role, and the rules by which it acknowledges sends. A broker knows of no
 * lease, so a master that is cut off goes on until it learns of a higher epoch. `fake-replication.ts` connects the
 * brokers to each other, and `broker-requests.ts` connects them to the nodes.
 */

import type { PlugInReport } from '../../../../src/core/leader/messages.ts';
import type { BrokerAsk, RocketmqProbeAnswer } from '../../../../src/core/leader/rocketmq-port.ts';
import type { BrokerFault } from '../../../../src/core/primitives/broker-fault.ts';
import type { NodeName, SiteName } from '../../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../../src/core/primitives/limits.ts';
import type { BrokerSet } from '../../../../src/core/state/rocketmq/broker-set-state.ts';
import { NAME } from './broker-signs.ts';
import { appendEpoch, type EpochEntry } from './epoch-file.ts';

/** The brokers act once in each step. */
export const STEP_MS = 100;
/** `slaveTimeout`: a send that has waited this long for slaves fails. */
const SEND_TIMEOUT_MS = 3_000;
/** `haMaxTimeSlaveNotCatchup`. */
const LAG_LIMIT_MS = 2_500;
/** A master that is there when its successor is elected is told sooner; what it has just then is not looked at. */
const LIVE_STEPS = 10;

/**
 * How releases differ. `version` is the ordinal in a registration. `dropsUnasked`: a master stops waiting for a slave
 * whose connection closes. `keepsStaleEpochs`: a slave truncates its log, but not its epoch file.
 */
export const RELEASES = {
  '5.3.3': { version: 479, stepsDownSafely: true, dropsUnasked: false, keepsStaleEpochs: false },
  '5.3.4': { version: 481, stepsDownSafely: false, dropsUnasked: false, keepsStaleEpochs: false },
  '5.5.0': { version: 513, stepsDownSafely: false, dropsUnasked: true, keepsStaleEpochs: true },
} as const;

/** A replication connection. Each side drops it when it notices the end, which a cut can delay. */
export type Connection = {
  readonly master: FakeBroker;
  readonly slave: FakeBroker;
  /** The offset that the slave has last reported. */
  reported: number;
  /** How long the slave has been behind, how long no packet has passed, and how long no message has. */
  laggingMs: number;
  silentMs: number;
  idleMs: number;
};

type WaitingSend = { readonly message: string; readonly end: number; readonly sentMs: number };

export const union = (one: readonly number[], other: readonly number[]): number[] =>
  [...new Set([...one, ...other])].sort((left, right) => left - right);

/** The replication address of the broker with this id. */
export const haAddressOf = (id: number): string => `10.0.0.${id}:10912`;

type SyncStateSet = Pick<BrokerSet, 'syncStateSet' | 'syncStateSetEpoch'>;

const NO_ANSWER = { kind: 'silent', waitedMs: 300 } as const;
const NOT_DIALLED = { kind: 'silent', waitedMs: 0 } as const;

/** Why a broker that reaches the nodes cannot be asked by them. */
export const OBSTACLES = {
  acl: { alive: { kind: 'answeredError', code: 16, remark: 'no credentials' } },
  tls: { alive: { kind: 'disconnected', error: 'closed by the other side' } },
  firewall: { alive: NO_ANSWER, dead: NO_ANSWER },
  ranges: { alive: NOT_DIALLED, dead: NOT_DIALLED },
} as const satisfies Record<string, FakeBroker['obstacle']>;

export class FakeBroker {
  readonly id: number;
  readonly site: SiteName;
  readonly address: string;
  state: 'up' | 'down' | 'silent' = 'up';
  role: 'master' | 'slave' | 'fenced' = 'fenced';
  masterEpoch = 0;
  /** Whom it follows; itself where it reigns. */
  follows: number | null = null;
  release: keyof typeof RELEASES = '5.3.4';
  hasPlugIn = false;
  /** Its plug-in sends pulses, holds sends for an election, and announces a stop. */
  handsOver = false;
  /** How long ago it got SIGTERM, or null. */
  stoppingMs: number | null = null;
  holdsForMs = 0;
  /** How often it has stepped down with a send in flight. */
  brokenSends = 0;
  /** What its plug-in has found wrong with its store. Its master drops it, and does not take it back. */
  fault: BrokerFault | null = null;
  /** How long it has to be connected to its master until it has repaired that fault. */
  repairsInMs = Number.POSITIVE_INFINITY;
  /** What else its plug-in says in heartbeats. */
  report: Omit<PlugInReport, 'fault'> = {};
  /** False: it registers at a stock name server, which gives it the master's replication address at once. */
  registers = false;
  /** It uses no answer to a registration, as while it waits for a lost node. */
  registrationsHang = false;
  /** Set by a role change, after which a broker registers without waiting for its period. */
  hasNewRole = false;
  /** As a slave: the address for its next connection, the time until it tries that, and its current connection. */
  masterHaAddress: string | null = null;
  reconnectsInMs = 0;
  upstream: Connection | null = null;
  /** Behind a narrow line, it copies one message in this time. Null: the line is no limit. */
  copiesEveryMs: number | null = null;
  /** The connections of the brokers that copy from it, by their ids. */
  readonly downstream = new Map<number, Connection>();
  epochs: EpochEntry[] = [];
  /** Messages, by where they were written. */
  log: string[] = [];
  /** As a master: who has to hold a message before it is acknowledged. */
  syncStateSet: number[] = [];
  /** Highest that it was told; it is kept in memory through every epoch, and no set at or below it is heeded. */
  syncStateSetEpoch = 0;
  /** A change that is asked for: until it is answered both sets have to hold everything. */
  asked: readonly number[] | null = null;
  /** Members of a change whose outcome it does not know: they have to hold everything as well. */
  doubted: readonly number[] = [];
  /** The sync state set as the nodes last gave it. */
  #committed: readonly number[] = [];
  /** With the plug-in: one of these brokers must be a member before it takes writes. Null until a node has said which. */
  requiredMembers: readonly number[] | null = null;
  #waiting: WaitingSend[] = [];
  /** False: as a real master that keeps its connections, it never reports a slave that has fallen silent. */
  noticesSilence = true;
  /** As a master: how many messages all of its sync state set hold. */
  confirmed = 0;
  /** How long it has acted as master beside its successor. */
  ghostSteps = 0;
  /** Called when a hold begins. It tells whether the slaves confirm the earlier sends in time. */
  drains: () => boolean = () => true;
  /** The messages that have got SEND_OK since the tier last collected them. */
  readonly acknowledged: string[] = [];
  readonly #heldIn = new Map<string, number>();
  /** Nodes that hear nothing of it, and cannot reach it. */
  readonly unreachableFrom = new Set<NodeName>();
  /** What a node gets that asks it while it runs, or also when it does not (`dead`); null: it is asked as usual. */
  obstacle: { readonly alive: RocketmqProbeAnswer; readonly dead?: RocketmqProbeAnswer } | null = null;
  /** Whether it has copied its master's topics, groups and offsets; null: the answer takes longer than a node waits. */
  copy: RocketmqProbeAnswer | null = { kind: 'acknowledged' };
  /** The answer to `closeMaster`. With `refused` the broker stays open; null: the answer is lost. */
  closing: RocketmqProbeAnswer | null = { kind: 'acknowledged' };
  /** The time until `startAcceptSendRequestTimeStamp`. */
  closedForMs = 0;
  /** Its producers never stop, so a send is in flight whenever it is open. */
  isBusy = false;
  /** False: its change of role hangs, although it still sends heartbeats and answers probes. */
  takesRoles = true;
  minInSyncReplicas = 0;
  /** `inSyncReplicas` with `allAckInSyncStateSet=false`. Null: a master waits for its whole sync state set. */
  countedCopies: number | null = null;
  /** `brokerHeartbeatInterval`. */
  heartbeatMs = 1_000;
  /** `syncBrokerMetadataPeriod`. */
  pollMs = 2_000;
  /** Of the connection to each node; a new one where the last has ended. */
  readonly channels = new Map<NodeName, number>();

  constructor(id: number, site: SiteName) {
    this.id = id;
    this.site = site;
    this.address = `10.0.0.${id}:10911`;
  }

  /** Answers a node's request. */
  answer(ask: BrokerAsk): RocketmqProbeAnswer | null {
    if (ask.kind === 'awaitCopy') return this.copy;
    if (ask.kind === 'holdSends' && this.role === 'master') {
      this.holdsForMs = ask.forMs;
      if (ask.forMs > 0 && !this.drains()) return { kind: 'answeredError', code: 1, remark: 'unconfirmed' };
    }
    if (ask.kind === 'closeMaster') {
      if (this.closing?.kind !== 'refused') this.closedForMs = LIMITS.masterClosedMs;
      return this.closing;
    }
    if (ask.kind === 'reopenMaster') {
      const wasClosed = this.closedForMs > 0;
      this.closedForMs = 0;
      return wasClosed ? { kind: 'acknowledged' } : { kind: 'answeredError', code: 0, remark: 'it was open' };
    }
    if (ask.kind === 'probe')
      return {
        kind: 'answered',
        answerMs: 1,
        epochs: this.epochs.map(({ epoch, start }) => ({
          epoch,
          startOffset: BigInt(start),
          endOffset: 2n ** 63n - 1n,
        })),
        maxOffset: BigInt(this.log.length),
        brokerId: this.role === 'master' ? 0 : this.id,
        brokerName: NAME,
        fault: this.fault,
        ...(this.stoppingMs !== null && { isStopping: true }),
      };
    if (ask.kind === 'replicateFrom') this.learnAddress(ask.haAddress);
    if (ask.kind !== 'changeRole') return { kind: 'acknowledged' };
    if (!this.takesRoles) return NO_ANSWER;
    this.changeRole(ask.masterBrokerId, ask.masterEpoch, ask);
    return { kind: 'acknowledged' };
  }

  /** As brokers do: only an epoch above the own one counts. */
  changeRole(master: number | null, masterEpoch: number, told: SyncStateSet): void {
    if (master === null || masterEpoch <= this.masterEpoch || !this.takesRoles) return;
    if (this.role === 'master' && master !== this.id) this.#stepDown();
    // A broker whose master stays the same keeps its connections, and that master's address.
    if (master !== this.follows || this.role === 'fenced') this.disconnect();
    this.masterEpoch = masterEpoch;
    this.follows = master;
    this.asked = null;
    this.holdsForMs = 0;
    this.hasNewRole = true;
    if (master !== this.id) {
      this.role = 'slave';
      if (!this.registers) this.learnAddress(haAddressOf(master));
      return;
    }
    this.role = 'master';
    this.confirmed = this.log.length;
    // A master that gets an epoch for the second time moves the start of that epoch.
    this.epochs = this.epochs.filter(({ epoch }) => epoch < masterEpoch);
    appendEpoch(this, { epoch: masterEpoch, start: this.log.length });
    this.#changeSyncStateSet(told);
  }

  /** Without its slaves, a master newer than 5.3.3 is its whole sync state set, unless that names a broker that never connected. */
  #stepDown(): void {
    const waiting = this.#waiting.splice(0);
    if (this.isBusy && this.holdsForMs <= 0) this.brokenSends += 1;
    if (this.hasPlugIn || RELEASES[this.release].stepsDownSafely || this.countedCopies !== null) return;
    if (this.ghostSteps > LIVE_STEPS && !this.syncStateSet.includes(0))
      this.acknowledged.push(...waiting.map(({ message }) => message));
    if (this.isBusy && this.closedForMs <= 0) this.acknowledged.push(`${this.masterEpoch}:in flight`);
  }

  disconnect(): void {
    this.masterHaAddress = null;
    this.upstream = null;
    this.downstream.clear();
  }

  /** A new address ends the pause before the next attempt to connect, but no open connection. */
  learnAddress(haAddress: string | null): void {
    if (haAddress === null || haAddress === this.masterHaAddress) return;
    this.masterHaAddress = haAddress;
    this.reconnectsInMs = 0;
  }

  /** The master notices that the connection of this slave has ended. */
  loseSlave(id: number): void {
    this.downstream.delete(id);
    if (RELEASES[this.release].dropsUnasked && !this.hasPlugIn)
      this.syncStateSet = this.syncStateSet.filter((member) => member !== id);
  }

  /** Stores a producer's message, unless the master refuses sends. The conditions are not checked again later. */
  send(message: string, nowMs: number): void {
    if (this.closedForMs > 0 || this.holdsForMs > 0 || this.syncStateSet.length < this.minInSyncReplicas)
      return;
    const required = this.hasPlugIn ? this.requiredMembers : [];
    if (required === null || (required.length > 0 && !required.some((id) => this.syncStateSet.includes(id))))
      return;
    this.log.push(message);
    this.#waiting.push({ message, end: this.log.length, sentMs: nowMs });
  }

  /** Answers the waiting sends that enough slaves have copied, by the sync state set as it is now. */
  acknowledge(nowMs: number): void {
    const copied = this.#copiedOffset();
    this.confirmed = Math.max(this.confirmed, copied);
    const waiting = this.#waiting.filter(({ sentMs }) => nowMs - sentMs < SEND_TIMEOUT_MS);
    for (const { message, end } of waiting) if (end <= copied) this.acknowledged.push(message);
    this.#waiting = waiting.filter(({ end }) => end > copied);
  }

  #copiedOffset(): number {
    const offsetOf = (id: number): number =>
      id === this.id ? this.log.length : (this.downstream.get(id)?.reported ?? 0);
    if (this.countedCopies === null)
      return Math.min(
        ...[this.id, ...this.syncStateSet, ...(this.asked ?? []), ...this.doubted].map(offsetOf),
      );
    const offsets = [this.id, ...this.downstream.keys()].map(offsetOf).sort((one, other) => other - one);
    return offsets[this.countedCopies - 1] ?? 0;
  }

  /** The offset up to which consumers can read. With counted copies, that includes messages that no slave has. */
  get confirmOffset(): number {
    if (this.role === 'slave' || this.countedCopies !== null) return this.log.length;
    return Math.min(this.confirmed, this.log.length);
  }

  /** The sync state set to propose, or null. A proposal either drops members or adds some. */
  wantedSyncStateSet(): number[] | null {
    const staying = this.syncStateSet.filter((id) => {
      const connection = this.downstream.get(id);
      if (connection === undefined) return id === this.id;
      if (connection.slave.fault !== null) return false;
      return !this.noticesSilence || connection.laggingMs < LAG_LIMIT_MS;
    });
    // A real master computes its confirm offset anew when it adopts a smaller set.
    const confirmOffset = Math.max(this.confirmOffset, this.#copiedOffset());
    const caughtUp = [...this.downstream.values()]
      .filter(
        ({ slave, reported, silentMs }) =>
          slave.fault === null && silentMs === 0 && reported >= confirmOffset,
      )
      .map(({ slave }) => slave.id);
    const wanted = staying.length < this.syncStateSet.length ? staying : union(staying, caughtUp);
    // The plug-in withdraws a proposal with an unknown outcome by proposing the unchanged set.
    const withdraws = this.hasPlugIn && this.doubted.length > 0;
    if (wanted.join() !== this.#committed.join() || withdraws) return wanted;
    this.syncStateSet = wanted;
    return null;
  }

  /** What its controller told it of the set. */
  heed(set: BrokerSet): void {
    this.changeRole(set.master, set.masterEpoch, set);
    if (this.role === 'master' && set.masterEpoch === this.masterEpoch && set.master === this.id)
      this.#changeSyncStateSet(set);
  }

  #changeSyncStateSet({ syncStateSet, syncStateSetEpoch }: SyncStateSet): void {
    if (syncStateSetEpoch <= this.syncStateSetEpoch) return;
    this.syncStateSetEpoch = syncStateSetEpoch;
    this.syncStateSet = [...syncStateSet];
    this.#committed = syncStateSet;
    this.doubted = [];
  }

  /**
   * What 1004 comes to at a listener. Where an old master may not know of its successor,
   * the first answer on a connection holds it, and says nothing to others. A broker that hands over gets the true answer.
   */
  learn(set: BrokerSet, node: NodeName): void {
    const connection = `${node} ${this.channels.get(node)}`;
    const isFirst = !this.handsOver && this.#heldIn.get(connection) !== set.masterEpoch;
    this.#heldIn.set(connection, set.masterEpoch);
    if (!isFirst || set.master === this.id || this.masterEpoch >= set.masterEpoch) this.heed(set);
    else if (this.role === 'master')
      this.#changeSyncStateSet({ syncStateSet: [0, this.id], syncStateSetEpoch: set.syncStateSetEpoch });
  }

  /** Down and up again: its disk stays, and until it is told who is master it serves nobody. */
  restart(): void {
    this.state = 'up';
    this.role = 'fenced';
    this.stoppingMs = null;
    this.holdsForMs = 0;
    this.follows = null;
    this.asked = null;
    this.masterEpoch = 0;
    this.syncStateSetEpoch = 0;
    this.doubted = [];
    this.requiredMembers = null;
    this.#waiting = [];
    this.disconnect();
  }
}
