/**
 * The one loop that joins Raft and the coordinator. It takes an input and the time, returns effects, and awaits
 * nothing. The order persist -> send -> apply -> reply is decided here and nowhere else:
 *
 *  - A Raft batch leaves as a `persist` effect. Until it is reported as written, every input that could change the log,
 *    the term or the vote waits in the inbox, so that the batch stays valid.
 *  - Meanwhile a leader continues with work that only appends: it sends new commands to its followers, and applies
 *    entries that a majority and its own disk hold. Evidence and requests never wait for the disk.
 *  - Votes and append responses are sent only after their batch is on disk.
 *  - Committed entries are applied in order, once they are on this node's disk. Requesters are answered after that.
 *  - While the node is late or waits for its disk, any input first sends the Raft messages that keep its peers' timers
 *    from expiring. So load alone causes no election.
 */

import type { CoordinatorEffect, Requester } from '../leader/effects.ts';
import type { BrokerRef } from '../leader/messages.ts';
import type { ClientRequest } from '../leader/requests.ts';
import type { ClientFigures } from '../leader/session-requests.ts';
import { assert, unreachable } from '../primitives/assert.ts';
import { term as asTerm, type GroupKey, type GroupName, type NodeName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import type { SeededRandom } from '../primitives/seeded-random.ts';
import { createRaftCore, type RaftCore } from '../raft/raft-core.ts';
import type { Ahead, RaftEntry, RestoredLog } from '../raft/types.ts';
import type { ShareBytes } from '../state/budget.ts';
import { type Command, checkLevel } from '../state/command.ts';
import type { MetadataState } from '../state/state.ts';
import { lowestTerm } from '../state/tier/restore.ts';
import type { Successor } from '../state/tier/succession-state.ts';
import { isBelowBaseLevel } from '../state/tier/upgrade.ts';
import { AppliedState } from './applied-state.ts';
import { BaseLevelRaise, checkBaseLevel, isServedBelowBaseLevel } from './base-level.ts';
import { Coordinator } from './coordinator.ts';
import type { MasterStanding } from './discovery.ts';
import { Currency, LeaderWatch, LeaseLimit, mayDecide } from './leader-watch.ts';
import { configurationIn, configurationOfState, MemberChanges } from './member-changes.ts';
import { type NodeFigures, type NodeStatus, nodeStatus } from './node-api.ts';
import { NodeComparison } from './node-comparison.ts';
import type { NodeFinding } from './node-health.ts';
import {
  createPendingRequests,
  OutgoingEffects,
  type PendingRequests,
  Proposals,
} from './pending-requests.ts';
import type { NodeEffect, NodeInput, NodeOptions, PeerMessage } from './ports.ts';
import { RequestRouter } from './request-router.ts';
import { Rest } from './rest.ts';
import { Snapshots } from './snapshots.ts';

/**
 * Whether this input has to wait while a batch is being written. Only inputs to Raft do. Evidence, results of actions
 * and client requests never wait.
 */
export function waitsForDisk(input: NodeInput, raft: Pick<RaftCore, 'mayStepAhead'>): boolean {
  switch (input.kind) {
    case 'tick':
    case 'handOver':
      return true;
    case 'peer':
      return input.message.kind === 'raft' && !raft.mayStepAhead(input.message.message);
    default:
      return false;
  }
}

/**
 * Whether nobody would send this input again, so that a full inbox must not drop it. Most such inputs answer this
 * node's own requests, whose number is bounded. Other inputs may be dropped: peers resend, probes repeat, and clients
 * get a refusal.
 */
function comesOnce(input: NodeInput): boolean {
  switch (input.kind) {
    case 'steered':
    case 'freshlyProbed':
    case 'brokerAnswered':
    case 'heartbeatAnswered':
    case 'stalled':
    case 'handOver':
      return true;
    case 'peer':
      return input.message.kind === 'forwardReply';
    default:
      return false;
  }
}

const TICK_MS = { busy: 10, atRest: 50 } as const;

/** Inputs that wait for the disk, in order of arrival. The limit applies only to inputs that would be repeated. */
export class Inbox {
  readonly #limit: number;
  #waiting: NodeInput[] = [];

  constructor(limit: number = LIMITS.inboxInputs) {
    this.#limit = limit;
  }

  /** Queues the input. Returns false, and drops the input, if the inbox is full. */
  add(input: NodeInput): boolean {
    if (this.#waiting.length >= this.#limit && !comesOnce(input)) return false;
    this.#waiting.push(input);
    return true;
  }

  /** One tick stands for all, and comes last: it would not see the heartbeats and votes that wait behind it. */
  takeAll(): readonly NodeInput[] {
    const waiting = this.#waiting.filter(({ kind }) => kind !== 'tick');
    if (waiting.length < this.#waiting.length) waiting.push({ kind: 'tick' });
    this.#waiting = [];
    return waiting;
  }
}

const asksToJoin = (message: PeerMessage): boolean =>
  message.kind === 'forward' &&
  message.request.type === 'propose' &&
  message.request.command.type === 'member.join';

const OLDER_COPY =
  'The node came back with an older copy of its data directory than the one with which it acknowledged entries. ' +
  'It is readmitted, and the leader sends it the missing entries. Never run a node on a restored copy of its directory.';

export class NodeLoop {
  readonly #options: NodeOptions;
  readonly #raft: ReturnType<typeof createRaftCore>;
  readonly #coordinator: Coordinator;
  readonly #pending: PendingRequests;
  readonly #applied: AppliedState;
  readonly #out = new OutgoingEffects();
  readonly #inbox: Inbox;
  readonly #checkLevel = (command: Command) => checkLevel(command, this.state().featureLevel);
  readonly #proposals = new Proposals(this.#checkLevel);
  readonly #clients: RequestRouter;
  readonly #members: MemberChanges;
  #persistOut: { readonly id: number; readonly sinceMs: number; readonly hasSnapshot: boolean } | null = null;
  #isSettleAsked = false;
  readonly #rest = new Rest();
  readonly #baseLevelRaise = new BaseLevelRaise();
  /** When this node's state was last known to be up to date. */
  #currentMs = Number.NEGATIVE_INFINITY;
  readonly #snapshots: Snapshots;
  /** The requesters of the heartbeats that this node's driver has yet to answer, by id. */
  readonly #heartbeats = new Map<number, Requester>();
  #nextId: number;
  readonly #leaderWatch = new LeaderWatch();
  readonly #currency: Currency;
  readonly #leaseLimit: LeaseLimit;
  readonly #comparison: NodeComparison;
  /**
   * For each follower that came back with an older copy of its disk: the earliest time at which its readmission may be
   * proposed again.
   */
  readonly #lettingIn = new Map<NodeName, number>();

  constructor(options: NodeOptions, restored: RestoredLog, random: SeededRandom, now: Instant) {
    this.#options = options;
    // Ids start at a random value, so that a late answer to an earlier process of this node matches none of them.
    this.#nextId = random.integer(1, 2 ** 40);
    this.#applied = new AppliedState(restored.snapshot);
    const configuration = configurationOfState(this.state()) ?? { isProvisional: true };
    const raftOptions = { ...options.raft, ...configuration, configurationIn };
    this.#raft = createRaftCore(raftOptions, restored, random, now.monotonicMs, this.#nextId);
    this.#comparison = new NodeComparison(options);
    this.#comparison.adoptMembers(this.state());
    this.#inbox = new Inbox(options.inboxInputs);
    this.#currency = new Currency(options.raft.electionTimeoutMs);
    this.#leaseLimit = new LeaseLimit(options.raft.electionTimeoutMs);
    this.#pending = createPendingRequests(options.requestTimeoutMs);
    this.#snapshots = new Snapshots(options, this.#raft, this.#applied, this.#out);
    const restartedMs = restored.hardState.term > 0 ? now.monotonicMs : null;
    this.#coordinator = new Coordinator(options.coordinator, () => this.#applied.state(), restartedMs);
    const { self, electionTimeoutMs } = options.raft;
    const parts = { raft: this.#raft, pending: this.#pending, out: this.#out };
    this.#members = new MemberChanges({ ...parts, self, electionTimeoutMs, state: () => this.state() });
    this.#clients = new RequestRouter({
      ...parts,
      applied: this.#applied,
      takeId: () => this.#takeId(),
      checkLevel: this.#checkLevel,
      unappended: () => this.#proposals.count,
      decide: (requester, request, at) => this.#decide(requester, request, at),
    });
  }

  /** Handles one input to completion and returns what has to be done about it, in order. */
  step(input: NodeInput, machine: Instant): readonly NodeEffect[] {
    const comparison = this.#comparison;
    if (input.kind === 'peer') comparison.heard(input.from, input.message, machine);
    return this.#step(input, this.tierTime(machine)).map((effect) => comparison.annotate(effect, machine));
  }

  /** Converts `machine`, the time by this machine's own clocks, to the time that the nodes have agreed on. */
  tierTime(machine: Instant): Instant {
    return this.#comparison.clock.timeAt(machine);
  }

  /** Nodes whose settings or clocks differ from those of the others. */
  nodeFindings(machine: Instant): readonly NodeFinding[] {
    return this.#comparison.findings(machine);
  }

  /** The nodes that have this node's value for a setting. */
  nodesSharing(setting: string, machine: Instant): readonly NodeName[] {
    return this.#comparison.sharing(setting, machine.monotonicMs);
  }

  #step(input: NodeInput, now: Instant): readonly NodeEffect[] {
    const lateMs = this.#coordinator.lateness.note(now.monotonicMs, input.kind === 'tick');
    if (lateMs > 0) this.#raft.discount(lateMs);
    if (lateMs > 0 || (input.kind === 'tick' && this.#persistOut !== null)) this.#keepAlive(now);
    this.#rest.noteInput(input, this.state(), now.monotonicMs);
    if (this.#waits(input, now)) this.#enqueue(input);
    else {
      this.#handle(input, now);
      if (input.kind === 'persisted') for (const waiting of this.#inbox.takeAll()) this.#handle(waiting, now);
      if (input.kind === 'settle' || this.#raft.status().role !== 'leader') this.#pump(now);
      else {
        if (input.kind === 'persisted' && this.#raft.isWriteDue()) this.#takeBatch(true, now);
        this.#askToSettle();
      }
    }
    // This is not left to `#tick`, because ticks wait in the inbox while the disk hangs.
    if (input.kind === 'tick') this.#out.answerAll(this.#pending.release(now.monotonicMs));
    return this.#out.take();
  }

  /** Takes the replies to committed changes that this node has not applied yet. A node sends them when it stops. */
  takeHeldReplies(): ReturnType<PendingRequests['release']> {
    return this.#pending.release(Number.POSITIVE_INFINITY);
  }

  /**
   * Whether the input has to wait for the disk write in progress. If a write takes longer than an election timeout, all
   * inputs wait and the node falls silent. Otherwise its followers would keep a leader that cannot commit anything.
   */
  #waits(input: NodeInput, now: Instant): boolean {
    if (this.#persistOut === null || input.kind === 'persisted') return false;
    // Snapshot work never waits, because the pending batch may hold a snapshot that has to be decoded first.
    if (input.kind === 'snapshotSlice' || input.kind === 'snapshotStaged') return false;
    return this.#isDiskStuck(now) || waitsForDisk(input, this.#raft);
  }

  /** A late node may just not have noticed yet that the write is complete. */
  #isDiskStuck({ monotonicMs }: Instant): boolean {
    if (this.#persistOut === null) return false;
    const waitedMs = this.#coordinator.lateness.elapsed(this.#persistOut.sinceMs, monotonicMs);
    return waitedMs >= this.#options.raft.electionTimeoutMs;
  }

  #keepAlive(now: Instant): void {
    const messages = this.#isDiskStuck(now) ? [] : this.#raft.takeKeepAlive(now.monotonicMs);
    if (messages.length === 0) return;
    this.#noticeLeadership(now);
    this.#out.raft(messages);
  }

  leads(): boolean {
    return this.#leaderWatch.leading;
  }

  /** The time after which the next `tick` is wanted. Waking the thread is most of what a node at rest costs. */
  tickIntervalMs({ monotonicMs }: Instant): number {
    const { heartbeatIntervalMs } = this.#options.raft;
    const isLed = (this.#leaderWatch.heardAgoMs(monotonicMs) ?? Infinity) < 2 * heartbeatIntervalMs;
    if (!isLed || this.#rest.isBusy(monotonicMs) || this.#coordinator.hasDoubts()) return TICK_MS.busy;
    // A follower's tick is due a little after the next heartbeat, so that the runtime can handle both at once.
    if (!this.leads()) return TICK_MS.atRest + TICK_MS.busy;
    // A whole number of ticks spans a heartbeat interval. The extra millisecond allows for a timer that fires early.
    return 1 + Math.ceil(heartbeatIntervalMs / Math.ceil(heartbeatIntervalMs / TICK_MS.atRest));
  }

  #enqueue(input: NodeInput): void {
    if (input.kind === 'settle') {
      // Once the batch is on disk, it is asked for again.
      this.#isSettleAsked = false;
      return;
    }
    if (this.#inbox.add(input) || input.kind !== 'request') return;
    // The inbox is full. Peers resend and probes repeat, so only a client needs a refusal.
    const why = 'This node waits for its disk and its inbox is full; try again shortly.';
    this.#out.push({ kind: 'reply', requestId: input.requestId, reply: refused('overloaded', why) });
  }

  /**
   * Asks for a `settle` input, at which the leader appends all commands of this turn as one batch. The same messages
   * carry the new commit index.
   */
  #askToSettle(): void {
    const isDue = this.#persistOut === null ? this.#raft.hasReady() : this.#raft.hasAhead();
    if (this.#isSettleAsked || (!isDue && this.#proposals.count === 0)) return;
    this.#isSettleAsked = true;
    this.#out.push({ kind: 'settle' });
  }

  state(): MetadataState {
    return this.#applied.state();
  }

  stateBytes(): ShareBytes {
    return this.#applied.budget().used();
  }

  routesRevision(): number {
    return this.#applied.routesRevision();
  }

  /**
   * Whether this node's state is up to date: a leader needs a valid lease, and a follower must have applied a recent
   * commit index of the leader.
   */
  isCurrent(now: Instant): boolean {
    if (this.#coordinator.managesNothing()) return false;
    if (this.#leaderWatch.leading) return this.#coordinator.leads(now);
    return this.#currency.isCurrent(this.#applied.state().appliedIndex, now.monotonicMs);
  }

  /** Like {@link isCurrent}, for a node that manages nothing and therefore has no lease. */
  #isCaughtUp(now: Instant): boolean {
    const status = this.#raft.status();
    return status.role === 'leader'
      ? mayDecide(status, this.state())
      : this.#currency.isCurrent(this.state().appliedIndex, now.monotonicMs);
  }

  checkBaseLevel(now: Instant): Result<null> {
    return checkBaseLevel(this.state(), () => this.#isCaughtUp(now));
  }

  masterStanding(group: GroupKey, now: Instant): MasterStanding {
    if (this.#coordinator.managesNothing()) return { kind: 'unproven' };
    return this.#coordinator.discovery.standingOf(group, this.isCurrent(now), now);
  }

  status(now: Instant): NodeStatus {
    const heardMsAgo = this.#leaderWatch.heardAgoMs(now.monotonicMs);
    const status = nodeStatus(this.#coordinator.place(), this.#raft.status(), heardMsAgo);
    // Raft goes on, to tell the other nodes of the successor. But nothing outside it may act as a leader.
    return this.#coordinator.isReplaced() ? { ...status, role: 'follower', leader: null } : status;
  }

  meetsPredecessor({ monotonicMs }: Instant): boolean {
    return this.#coordinator.replacement.meetsPredecessor(monotonicMs);
  }

  successor(): Successor | null {
    return this.#coordinator.replacement.successor();
  }

  evidence(group: GroupKey, now: Instant): ReturnType<Coordinator['evidenceRows']> {
    return this.#coordinator.evidenceRows(group, now);
  }

  brokerEvidence(refs: readonly BrokerRef[], now: Instant): ReturnType<Coordinator['brokerEvidence']> {
    return this.#coordinator.brokerEvidence(refs, now);
  }

  canHandOver(set: GroupName, now: Instant): boolean {
    return this.#coordinator.canHandOver(set, now);
  }

  nodeHealth(now: Instant): ReturnType<Coordinator['nodeHealth']> {
    return this.#coordinator.nodeHealth(now);
  }

  serverHealth(now: Instant): ReturnType<Coordinator['serverHealth']> {
    return this.#coordinator.serverHealth(now);
  }

  figures(now: Instant): NodeFigures {
    const { raft, coordinator } = this.#options;
    const timing = {
      electionTimeoutMs: raft.electionTimeoutMs,
      probeIntervalMs: coordinator.probeIntervalMs,
    };
    return { ...this.#coordinator.figures(now), timing };
  }

  alerts(): ReturnType<Coordinator['alerts']> {
    return this.#coordinator.alerts();
  }

  clientFigures(): ClientFigures {
    return this.#coordinator.sessions.figures();
  }

  #handle(input: NodeInput, now: Instant): void {
    switch (input.kind) {
      case 'tick':
        this.#tick(now);
        return;
      case 'peer':
        this.#fromPeer(input.from, input.message, now);
        return;
      case 'persisted':
        this.#persisted(input.persistId, now);
        return;
      case 'snapshotSlice':
        this.#snapshots.slice();
        return;
      case 'snapshotStaged':
        this.#snapshots.staged(input.index);
        if (this.#persistOut === null) this.#snapshots.compactIfStaged();
        return;
      case 'request':
        this.#request({ kind: 'local', requestId: input.requestId }, input.request, now);
        return;
      case 'observed':
        this.#perform(this.#coordinator.observed(input.observation, now));
        return;
      case 'freshlyProbed':
        this.#perform(this.#coordinator.freshlyProbed(input.probeId, input.observation, now));
        return;
      case 'steered':
        this.#perform(this.#coordinator.controlled(input.result, now));
        return;
      case 'broker':
        this.#perform(this.#coordinator.brokerHeard(input.heard, now));
        return;
      case 'brokerAnswered':
        this.#perform(this.#coordinator.brokerAnswered(input.askId, input.answer, now));
        return;
      case 'heartbeatAnswered':
        this.#heartbeatAnswered(input);
        return;
      case 'stalled':
        this.#coordinator.stalled(now);
        return;
      case 'otherTier':
        this.#coordinator.replacement.meet(
          { rank: input.rank, provenBy: `node ${input.node}` },
          now.monotonicMs,
        );
        return;
      case 'dialledByOtherTier':
        this.#coordinator.replacement.noteRunning(input.tierId, now.monotonicMs);
        return;
      case 'handOver':
        this.#handOver(now);
        return;
      case 'settle':
        this.#isSettleAsked = false;
        return;
      default:
        unreachable(input);
    }
  }

  #heartbeatAnswered({ heartbeatId, orders }: Extract<NodeInput, { kind: 'heartbeatAnswered' }>): void {
    const requester = this.#heartbeats.get(heartbeatId);
    this.#heartbeats.delete(heartbeatId);
    if (requester === undefined) return;
    this.#out.answer(requester, orders.ok ? accepted({ kind: 'orders', orders: orders.value }) : orders);
  }

  #persisted(persistId: number, now: Instant): void {
    const batch = this.#persistOut;
    assert(batch?.id === persistId, 'what is reported as persisted is the batch that is out');
    const { disk, lateness } = this.#coordinator;
    // A node that was late cannot tell how long its disk took.
    if (!batch.hasSnapshot && lateness.since(batch.sinceMs) === 0)
      disk.written(now.monotonicMs - batch.sinceMs, now.monotonicMs);
    this.#persistOut = null;
    this.#finishBatch(now);
  }

  #tick(now: Instant): void {
    this.#raft.raiseTerm(lowestTerm(this.state()), now.monotonicMs);
    this.#raft.tick(now.monotonicMs);
    for (const { requester, reply } of this.#pending.expire(now.monotonicMs))
      this.#out.answer(requester, reply);
    this.#clients.tick(now);
    this.#noticeLeadership(now);
    this.#askHowCurrent(now);
    if (isBelowBaseLevel(this.state())) {
      this.#tickBelowBaseLevel(now);
      return;
    }
    this.#giveWay(now);
    this.#members.tick(now);
    this.#letInAgain(now);
    this.#proposeSuccessor(now);
    const isCurrent = this.isCurrent(now);
    const { lateness } = this.#coordinator;
    const { monotonicMs } = now;
    const { electionTimeoutMs } = this.#options.raft;
    const heardMs = monotonicMs - (this.#leaderWatch.heardAgoMs(monotonicMs) ?? Infinity);
    const hearsLeader = lateness.elapsed(heardMs, monotonicMs) < electionTimeoutMs / 2;
    if (isCurrent) this.#currentMs = monotonicMs;
    // Under load, the leader's answers are late now and then. Probing as if it were gone would only add to that load.
    const isLed =
      isCurrent || (hearsLeader && lateness.elapsed(this.#currentMs, monotonicMs) < electionTimeoutMs);
    this.#coordinator.noteLeader(isLed && hearsLeader, now);
    this.#coordinator.discovery.tick(isLed, now);
    this.#perform(this.#coordinator.tick(now, isCurrent));
  }

  #tickBelowBaseLevel(now: Instant): void {
    const command = this.#isCaughtUp(now)
      ? this.#baseLevelRaise.takeCommand(this.state(), now.monotonicMs)
      : null;
    if (command !== null) this.#proposeUnawaited(command);
    this.#perform(this.#coordinator.tickBelowBaseLevel(now));
  }

  #admit(request: ClientRequest, now: Instant): Result<null> {
    if (isBelowBaseLevel(this.state()))
      return isServedBelowBaseLevel(request, this.state()) ? accepted(null) : this.checkBaseLevel(now);
    return this.#coordinator.replacement.admit(this.#options.raft.self, request, now.monotonicMs);
  }

  #request(requester: Requester, request: ClientRequest, now: Instant): void {
    const admitted = this.#admit(request, now);
    if (admitted.ok) this.#clients.request(requester, request, now);
    else this.#out.answer(requester, admitted);
  }

  #proposeSuccessor(now: Instant): void {
    if (!this.#coordinator.isReplaced()) return;
    // A node that lags may not have applied `tier.resume` yet, and would stop the tier again.
    const command = this.#isCaughtUp(now) ? this.#coordinator.replacement.takeCommand(now.monotonicMs) : null;
    if (command !== null) this.#proposeUnawaited(command);
  }

  /** Nobody waits for the reply, so the caller proposes the command again until it is applied. */
  #proposeUnawaited(command: Command): void {
    const { role, leader } = this.#raft.status();
    if (role === 'leader') this.#perform([{ kind: 'propose', command, requester: null }]);
    else if (leader !== null) {
      const message = {
        kind: 'forward',
        forwardId: this.#takeId(),
        request: { type: 'propose', command },
      } as const;
      this.#out.push({ kind: 'send', to: leader, message });
    }
  }

  /** A client's request, at the leader. */
  #decide(requester: Requester, request: ClientRequest, now: Instant): void {
    if (request.type === 'changeMembers') {
      this.#members.request(requester, request, now);
      return;
    }
    this.#perform(this.#coordinator.request(requester, request, now));
  }

  #fromPeer(from: NodeName, message: PeerMessage, now: Instant): void {
    // A node that asks to be admitted does not take part yet, so it must not count as up.
    if (!asksToJoin(message)) this.#coordinator.peerHeard(from, now);
    switch (message.kind) {
      case 'raft': {
        const raftMessage = message.message;
        this.#raft.step(from, raftMessage, now.monotonicMs);
        this.#leaderWatch.heard(from, raftMessage, this.#raft.status(), now.monotonicMs);
        return;
      }
      case 'coordinator':
        this.#perform(this.#coordinator.fromPeer(from, message.message, now));
        return;
      case 'forward':
        this.#request({ kind: 'peer', node: from, forwardId: message.forwardId }, message.request, now);
        return;
      case 'forwardReply': {
        const { forwardId, reply } = message;
        const index = reply.ok && reply.value.kind === 'current' ? reply.value.index : null;
        if (this.#currency.answered(forwardId, index, this.#applied.state().appliedIndex)) return;
        this.#clients.forwardReply(forwardId, reply, now);
        return;
      }
      default:
        unreachable(message);
    }
  }

  /** Turns the coordinator's effects into the loop's own. Proposals wait for one common append. */
  #perform(effects: readonly CoordinatorEffect[]): void {
    for (const effect of effects) {
      switch (effect.kind) {
        case 'propose':
          this.#proposals.add(effect);
          break;
        case 'send':
          this.#out.coordinator(effect.to, effect.message);
          break;
        case 'reply':
          this.#out.answer(effect.requester, effect.reply);
          break;
        case 'heartbeat': {
          const heartbeatId = effect.requester === null ? null : this.#takeId();
          if (heartbeatId !== null && effect.requester !== null)
            this.#heartbeats.set(heartbeatId, effect.requester);
          this.#out.push({ kind: 'heartbeat', heartbeatId, heartbeat: effect.heartbeat });
          break;
        }
        default:
          this.#out.push(effect);
      }
    }
  }

  /** Runs Raft until it has nothing to do, or until a batch is being written. */
  #pump(now: Instant): void {
    if (this.#persistOut !== null) this.#pumpAhead(now);
    while (this.#persistOut === null) {
      this.#appendProposals(now);
      if (!this.#raft.hasReady()) return;
      this.#takeBatch(false, now);
    }
  }

  /** Takes Raft's next batch and starts writing it. With `sendsLater`, the leader keeps batching its messages. */
  #takeBatch(sendsLater: boolean, now: Instant): void {
    const ready = this.#raft.takeReady(sendsLater);
    this.#noticeLeadership(now);
    this.#out.raft(ready.messagesNow);
    if (ready.persist === null) this.#finishBatch(now);
    else {
      const hasSnapshot = ready.persist.snapshot !== null;
      this.#persistOut = { id: this.#takeId(), sinceMs: now.monotonicMs, hasSnapshot };
      this.#snapshots.persist({ kind: 'persist', persistId: this.#persistOut.id, batch: ready.persist });
    }
  }

  /**
   * While the leader's batch is being written, sends newer entries to the followers and applies entries that are
   * already durable.
   */
  #pumpAhead(now: Instant): void {
    for (;;) {
      this.#appendProposals(now);
      if (!this.#raft.hasAhead()) return;
      const ahead = this.#raft.takeAhead();
      this.#noticeLeadership(now);
      this.#out.raft(ahead.messagesNow);
      this.#applyAll(ahead, now);
    }
  }

  #appendProposals(now: Instant): void {
    const refusedOnes = this.#proposals.appendTo(this.#raft, this.#pending, this.#out, now);
    if (refusedOnes.length > 0) this.#perform(this.#coordinator.proposalsRefused(refusedOnes, now));
  }

  /** The batch is on disk, so its votes and append responses may be sent, and its committed entries applied. */
  #finishBatch(now: Instant): void {
    const done = this.#raft.acknowledge();
    this.#out.raft(done.messages);
    if (done.snapshotToRestore !== null) {
      this.#snapshots.restore();
      this.#raft.restoreConfiguration(configurationOfState(this.state()));
      this.#comparison.adoptMembers(this.state());
      this.#perform(this.#coordinator.restored(now));
    }
    this.#noticeLeadership(now);
    this.#applyAll(done, now);
    if (done.committed.length > 0) this.#snapshots.beginIfDue();
    this.#snapshots.compactIfStaged();
    for (const readId of done.refusedReads) this.#clients.readRefused(readId);
  }

  #applyAll({ committed, confirmedReads }: Pick<Ahead, 'committed' | 'confirmedReads'>, now: Instant): void {
    for (const entry of committed) this.#apply(entry, now);
    for (const { readId, index } of confirmedReads) this.#clients.readConfirmed(readId, index, now);
    this.#clients.applied();
    this.#noticeLeadership(now);
  }

  #apply(entry: RaftEntry, now: Instant): void {
    const at = { index: entry.index, term: entry.term };
    if (isBelowBaseLevel(this.state())) this.#snapshots.noteOldEntry();
    const applied = this.#applied.apply(entry);
    this.#rest.noteApplied(applied?.command ?? null, now.monotonicMs);
    this.#snapshots.entryApplied(entry.data.byteLength);
    this.#clients.committed(at, applied?.result ?? accepted(null), applied?.command.type === 'member.join');
    this.#comparison.adoptMembers(this.state());
    if (applied !== null) {
      if (applied.command.type === 'member.join') this.#raft.forget(applied.command.node);
      this.#perform(this.#coordinator.applied(applied, entry.index, now));
    }
  }

  /** A leader that cannot do its work transfers leadership to a node that can. */
  #giveWay(now: Instant): void {
    const successor = this.#coordinator.successor(now, this.#comparison);
    if (successor !== null) this.#raft.transferLeadership(successor, now.monotonicMs);
    else if (this.#members.takeHandOver()) this.#handOver(now);
  }

  /** Transfers leadership to a node of an IDC if one keeps up, and else to any voter that does. */
  #handOver(now: Instant): void {
    const { members, sites } = this.state();
    const inIdcs = [...members.values()].filter(({ site }) => sites.get(site)?.kind === 'idc');
    for (const to of [...inIdcs.map(({ name }) => name), null])
      if (this.#raft.transferLeadership(to, now.monotonicMs)) return;
  }

  #askHowCurrent(now: Instant): void {
    const { role, leader } = this.#raft.status();
    if (role !== 'follower' || leader === null || !this.#currency.isDue(now.monotonicMs)) return;
    const forwardId = this.#takeId();
    this.#currency.ask(forwardId, now.monotonicMs);
    const request = { type: 'readBarrier', isLeaseEnough: true } as const;
    this.#out.push({ kind: 'send', to: leader, message: { kind: 'forward', forwardId, request } });
  }

  /**
   * Readmits a follower that lacks entries which it had acknowledged. Like a node that lost its disk, it has broken
   * Raft's durability promise, and it is readmitted in the same way: a majority without it commits `member.join`, so
   * that majority holds everything that the follower forgot (see `main/first-start.ts`). The follower is then sent the
   * entries that it lacks.
   */
  #letInAgain(now: Instant): void {
    const regressed = this.#raft.regressed();
    if (regressed.size === 0 || !mayDecide(this.#raft.status(), this.#applied.state())) return;
    for (const node of regressed) {
      const directoryId = this.#applied.state().joined.get(node);
      if (directoryId === undefined || now.monotonicMs < (this.#lettingIn.get(node) ?? 0)) continue;
      this.#lettingIn.set(node, now.monotonicMs + this.#options.requestTimeoutMs);
      const fields = { node, meaning: OLDER_COPY };
      this.#out.push({ kind: 'log', level: 'warn', event: 'olderCopyOfDirectory', fields });
      const command = { type: 'member.join', node, directoryId, isReplacement: true } as const;
      this.#perform([{ kind: 'propose', requester: null, command }]);
    }
  }

  /**
   * Passes Raft's current leadership and lease on to the coordinator and to clients. It is called before messages are
   * sent, because one of them may end this node's lease.
   */
  #noticeLeadership(now: Instant): void {
    const status = this.#raft.status();
    const { term, leader, commitIndex } = status;
    const leaseUntilMs = this.#leaseLimit.update(status, this.state().appliedIndex, now.monotonicMs);
    const leading = mayDecide(status, this.#applied.state()) && !this.#coordinator.managesNothing();
    this.#perform(this.#coordinator.leadership({ term: asTerm(term), leader, leading, leaseUntilMs }, now));
    const { leaderChanged, lostHere } = this.#leaderWatch.update(status, now.monotonicMs);
    if (lostHere) this.#out.answerAll(this.#pending.leadershipLost());
    if (leaderChanged) {
      this.#currency.leaderChanged();
      this.#clients.leaderChanged();
      const event = { type: 'leadership', index: commitIndex, leader, term } as const;
      this.#out.push({ kind: 'publish', event });
    }
  }

  #takeId(): number {
    const id = this.#nextId;
    this.#nextId += 1;
    return id;
  }
}
