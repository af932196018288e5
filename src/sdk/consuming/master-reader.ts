/**
 * Reads the queues of all topics on one broker group. It has three connections to the master: one fetches and
 * acknowledges messages, one claims queues and renews their leases, and one blocks until there are new entries. When
 * one of them fails, all are opened anew, and every queue is claimed again.
 */
import { commandLine } from '../../core/primitives/command-line.ts';
import { durationText } from '../../core/primitives/figure-text.ts';
import { pauseMs } from '../../core/primitives/instant.ts';
import type { Refusal } from '../../core/primitives/refusal.ts';
import { firstGenerationOf } from '../../core/streams/ownership-scripts.ts';
import { type Queue, queueKey } from '../../core/streams/session-messages.ts';
import { describeError } from '../sdk-event.ts';
import { LateSuccesses } from './late-successes.ts';
import { Lease } from './lease.ts';
import { CONSUMER_LIMITS } from './limits.ts';
import { deniesScripts, openMaster, problemOf, RIGHTS, type RoutedMaster } from './master-access.ts';
import { withPositions } from './numbered-store.ts';
import { PlainStore } from './plain-store.ts';
import { type QueueHost, QueueReader } from './queue-reader.ts';
import {
  type Claim,
  type Claimant,
  FROM_THE_BEGINNING,
  type QueueStore,
  type Start,
  scriptStore,
} from './queue-store.ts';
import type { HandlerJob, MemberContext } from './queue-work.ts';
import { TakeSize } from './take-size.ts';
import { BrokerError, listOf, Sleeper, type TimedLink } from './waiting.ts';

export type WantedQueue = Queue & { readonly isOrdered: boolean };

type MasterHost = {
  readonly cluster: string;
  readonly claimant: Claimant;
  start(topic: string): Start;
  onHeldChanged(): void;
  /** Called when the route may be out of date. */
  onDoubt(): void;
};

/** The connections of one attempt to read from a master, from opening them until the first failure. */
type Connections = {
  readonly master: RoutedMaster;
  readonly links: Set<TimedLink>;
  readonly leaseSleeper: Sleeper;
  readonly wakeSleeper: Sleeper;
  /** The link of the blocking read that is under way. */
  blocked: TimedLink | null;
  renewedAtMs: number;
};

function* batchesOf<Item>(items: readonly Item[]): Generator<readonly Item[]> {
  const size = CONSUMER_LIMITS.queuesPerCall;
  for (let at = 0; at < items.length; at += size) yield items.slice(at, at + size);
}

export class MasterReader implements QueueHost {
  readonly lease: Lease;
  readonly takeSize: TakeSize;
  readonly #lateSuccesses: LateSuccesses;
  readonly #group: string;
  readonly #context: MemberContext;
  readonly #host: MasterHost;
  readonly #queues = new Map<string, QueueReader>();
  /** Streams on which the consumer group was seen. Bounded by the queues of the topics. */
  readonly #knownStreams = new Set<string>();
  /**
   * For queues that another member owns: the last seen value of that owner's renewal mark, which changes with each
   * lease renewal, and since when it is unchanged.
   */
  readonly #marks = new Map<QueueReader, { readonly mark: string; readonly sinceMs: number }>();
  #wanted: ReadonlyMap<string, WantedQueue> = new Map();
  #master: RoutedMaster | null = null;
  #connections: Connections | null = null;
  #cancelReconnect: (() => void) | null = null;
  #failures = 0;
  #failingSinceMs: number | null = null;
  /** The times of recent failures of connections that had worked before. */
  #brokenAtMs: number[] = [];
  #claimRounds = 0;
  #mayRunScripts = true;

  constructor(group: string, context: MemberContext, host: MasterHost) {
    this.#group = group;
    this.#context = context;
    this.#host = host;
    this.lease = new Lease(context, (reason) => {
      for (const queue of this.#queues.values()) queue.abortHandlers(reason);
    });
    this.takeSize = new TakeSize(context.times.takeMs);
    this.#lateSuccesses = new LateSuccesses(context);
  }

  get isEmpty(): boolean {
    return this.#queues.size === 0;
  }

  /** The queues that this member holds, sorted by topic so that a report needs one entry for each topic. */
  held(): readonly Queue[] {
    return [...this.#queues.values()]
      .filter(({ isHeld }) => isHeld)
      .map(({ place }) => place)
      .sort((left, right) => Number(left.topic > right.topic) - Number(left.topic < right.topic));
  }

  /** Switches to the master of a new route. `master` is null during a failover. */
  follow(master: RoutedMaster | null): void {
    if (JSON.stringify(master) === JSON.stringify(this.#master)) return;
    this.#disconnect('the route has changed');
    if (master?.epoch !== this.#master?.epoch) this.#marks.clear();
    this.#master = master;
    this.#failures = 0;
    this.#failingSinceMs = null;
    this.#brokenAtMs = [];
    this.#connect();
  }

  assign(wanted: readonly WantedQueue[], othersLeave: 'draining' | 'stopping'): void {
    this.#wanted = new Map(wanted.map((queue) => [queueKey(queue), queue]));
    for (const [key, queue] of this.#queues) if (!this.#wanted.has(key)) queue.leave(othersLeave);
    for (const queue of wanted) this.#read(queue);
    this.#connect();
  }

  giveUpHandlers(reason: Refusal): void {
    for (const queue of [...this.#queues.values()]) queue.giveUpHandlers(reason);
  }

  /** Closes all connections at once, without releasing the queues at the master. */
  abandon(): void {
    this.#wanted = new Map();
    this.#lateSuccesses.close();
    for (const queue of [...this.#queues.values()]) queue.end();
  }

  onLateSuccesses(stream: string, isOrdered: boolean, jobs: readonly HandlerJob[]): void {
    if (this.#master !== null && this.#mayRunScripts)
      this.#lateSuccesses.add(this.#master, stream, isOrdered, jobs);
  }

  onDrained(): void {
    if (this.#mayRunScripts) this.#connections?.wakeSleeper.wake();
  }

  onOwnerChanged(): void {
    this.#host.onHeldChanged();
  }

  onEnded(queue: QueueReader): void {
    this.#queues.delete(queueKey(queue.place));
    this.#marks.delete(queue);
    const wantedAgain = this.#wanted.get(queueKey(queue.place));
    if (wantedAgain !== undefined) this.#read(wantedAgain);
    if (this.isEmpty) {
      this.#disconnect(null);
      this.lease.close();
    }
    this.#host.onHeldChanged();
  }

  onFailure(error: unknown): void {
    const { time, times, tell } = this.#context;
    const detail = error instanceof BrokerError ? error.message : describeError(error);
    const hadWorked = Number.isFinite(this.#connections?.renewedAtMs);
    this.#disconnect(detail);
    this.#failures += 1;
    if (!(error instanceof BrokerError)) tell({ code: 'internalError', message: detail });
    else if (this.#mayRunScripts && deniesScripts(this.#context, error)) {
      this.#mayRunScripts = false;
      const message = `The master of ${this.#group} denies the consumer's scripts. Reading goes on without generations and dead letters until the consumer restarts. The scripts need \`${RIGHTS}\`. Redis said: ${detail}`;
      tell({ code: 'notPermitted', message });
    } else {
      this.#tellIfLasting(problemOf(this.#group, error));
      if (hadWorked) this.#tellIfRepeated(problemOf(this.#group, error));
    }
    this.#host.onDoubt();
    if (this.isEmpty) return;
    const delayMs = pauseMs(times.connectPauseMs, this.#failures) * (1 - time.random() / 2);
    this.#cancelReconnect = time.after(delayMs, () => {
      this.#cancelReconnect = null;
      this.#connect();
    });
  }

  /** Reports a failure only if it lasts, because logins and writes fail briefly in every failover. */
  #tellIfLasting(problem: Refusal): void {
    const nowMs = this.#context.time.now().monotonicMs;
    this.#failingSinceMs ??= nowMs;
    if (nowMs - this.#failingSinceMs >= this.#context.times.leaseMs / 2) this.#context.tell(problem);
  }

  /** Reports connections that keep breaking. Each failure is short, but reading may still make no progress. */
  #tellIfRepeated({ code, message }: Refusal): void {
    const { count, withinMs } = CONSUMER_LIMITS.repeatedFailures;
    const nowMs = this.#context.time.now().monotonicMs;
    this.#brokenAtMs = [...this.#brokenAtMs.filter((atMs) => nowMs - atMs < withinMs), nowMs];
    if (this.#brokenAtMs.length < count) return;
    const spanMs = nowMs - Math.min(...this.#brokenAtMs.splice(0));
    this.#context.tell({
      code,
      message: `Reading from ${this.#group} was interrupted ${count} times in ${durationText(spanMs)}. ${message}`,
    });
  }

  /**
   * Tells the standby thread which queues this consumer owns, so that the thread can renew their lease while a handler
   * blocks the event loop. Call it before `confirm`, which lets the first handler start.
   */
  #coverLease(): void {
    const master = this.#connections?.master;
    if (master === undefined || !this.#mayRunScripts) return;
    const claims = [...this.#queues.values()].flatMap(
      (queue) => queue.renewal(Number.NEGATIVE_INFINITY) ?? [],
    );
    this.lease.cover(master, this.#host.claimant, claims);
  }

  #read({ isOrdered, ...place }: WantedQueue): void {
    const known = this.#queues.get(queueKey(place));
    const queue = known ?? new QueueReader(place, this.#context, this);
    this.#queues.set(queueKey(place), queue);
    if (!queue.read(isOrdered) && known !== undefined) return;
    this.#claimRounds = 0;
    this.#connections?.leaseSleeper.wake();
  }

  #connect(): void {
    if (this.#master === null || this.isEmpty || this.#connections !== null || this.#cancelReconnect !== null)
      return;
    const connections: Connections = {
      master: this.#master,
      links: new Set(),
      leaseSleeper: new Sleeper(this.#context.time),
      wakeSleeper: new Sleeper(this.#context.time),
      blocked: null,
      renewedAtMs: Number.NEGATIVE_INFINITY,
    };
    this.#connections = connections;
    Promise.all([this.#keepLeases(connections), this.#wakeQueues(connections)]).catch((error) => {
      if (connections === this.#connections) this.onFailure(error);
    });
  }

  #disconnect(detail: string | null): void {
    const connections = this.#connections;
    this.#connections = null;
    this.#cancelReconnect?.();
    this.#cancelReconnect = null;
    if (connections === null) return;
    this.lease.uncover();
    this.takeSize.reset();
    for (const link of connections.links) link.close();
    connections.leaseSleeper.wake();
    connections.wakeSleeper.wake();
    for (const queue of this.#queues.values()) queue.disconnect();
    const { epoch } = connections.master;
    if (detail !== null)
      this.#context.settings.onEvent({ type: 'disconnected', group: this.#group, epoch, detail });
  }

  #check(connections: Connections): void {
    if (connections !== this.#connections) throw new BrokerError('lost', 'the connection was closed');
  }

  async #open(connections: Connections, purpose: string): Promise<TimedLink> {
    const link = await openMaster(this.#context, connections.master, purpose);
    connections.links.add(link);
    if (connections !== this.#connections) link.close();
    return link;
  }

  async #keepLeases(connections: Connections): Promise<void> {
    const { time, times, settings } = this.#context;
    const { epoch, address } = connections.master;
    const [work, leases] = await Promise.all([
      this.#open(connections, 'take'),
      this.#open(connections, 'lease'),
    ]);
    this.#check(connections);
    const { claimant } = this.#host;
    const store = this.#mayRunScripts
      ? withPositions(scriptStore(work, leases, claimant), settings, this.#group)
      : new PlainStore(work, claimant, time);
    settings.onEvent({ type: 'connected', group: this.#group, epoch, address });
    const renewMs = Math.min(times.renewMs, Math.max(times.pollMs, times.claimIdleMs / 3));
    const openedMs = time.now().monotonicMs;
    while (connections === this.#connections) {
      const sent = time.now();
      const isRenewal = sent.monotonicMs - connections.renewedAtMs >= renewMs;
      if (isRenewal) await this.#renew(connections, store, sent.monotonicMs - renewMs / 2);
      const hasClaimed = await this.#claim(connections, store);
      if (isRenewal || hasClaimed) {
        const isConfirmed = await this.#waitForSlaves(connections, leases);
        this.#check(connections);
        if (!isConfirmed) connections.renewedAtMs = Number.NEGATIVE_INFINITY;
        else {
          if (isRenewal) {
            connections.renewedAtMs = sent.monotonicMs;
            this.lease.extend(sent);
          }
          this.#coverLease();
          for (const queue of this.#queues.values()) queue.confirm();
          // Reset the backoff only after a full renewal period, because fetches may still fail after the first round.
          if (sent.monotonicMs - openedMs >= renewMs) {
            this.#failures = 0;
            this.#failingSinceMs = null;
          }
        }
      }
      this.#claimRounds += 1;
      const isClaiming = [...this.#queues.values()].some(({ needsClaim }) => needsClaim);
      const leftMs = Math.max(1, Math.ceil(connections.renewedAtMs + renewMs - time.now().monotonicMs));
      await connections.leaseSleeper.sleep(
        isClaiming ? Math.min(leftMs, pauseMs(times.claimPauseMs, this.#claimRounds)) : leftMs,
      );
    }
  }

  async #renew(connections: Connections, store: QueueStore, takenBeforeMs: number): Promise<void> {
    const renewals = [...this.#queues.values()].flatMap((queue) => {
      const renewal = queue.renewal(takenBeforeMs);
      return renewal === null ? [] : [{ ...renewal, queue }];
    });
    for (const batch of batchesOf(renewals)) {
      const areOwn = await store.renew(batch);
      this.#check(connections);
      for (const [at, { queue }] of batch.entries()) if (areOwn[at] !== true) queue.lose();
    }
  }

  /** Claims the queues that need it. Returns true if it got any. */
  async #claim(connections: Connections, store: QueueStore): Promise<boolean> {
    const { time, settings } = this.#context;
    let hasClaimed = false;
    const queues = [...this.#queues.values()].filter(({ needsClaim }) => needsClaim);
    for (const queue of queues) queue.claiming();
    for (const batch of batchesOf(queues)) {
      const answers = await store.claim(batch.map((queue) => this.#claimFor(queue, connections.master)));
      for (const [at, answer] of answers.entries()) {
        this.#check(connections);
        const queue = batch[at];
        if (queue === undefined) continue;
        this.#knownStreams.add(queue.stream);
        if (answer.was === 'held') {
          if (this.#marks.get(queue)?.mark !== answer.mark)
            this.#marks.set(queue, { mark: answer.mark, sinceMs: time.now().monotonicMs });
          queue.claimRefused();
          continue;
        }
        hasClaimed = true;
        this.#marks.delete(queue);
        queue.claimed(store, answer, connections.master.epoch);
        const fromId = answer.groupMadeAt;
        if (fromId !== null)
          settings.onEvent({ type: 'groupCreated', group: this.#group, queue: queue.place.queue, fromId });
      }
    }
    if (hasClaimed) {
      // Restart the blocking read, which does not cover the new queues.
      connections.blocked?.close();
      connections.blocked = null;
    }
    return hasClaimed;
  }

  #claimFor(queue: QueueReader, { epoch }: RoutedMaster): Claim {
    const { time, times } = this.#context;
    const seen = this.#marks.get(queue);
    const hasExpired = seen !== undefined && time.now().monotonicMs - seen.sinceMs >= times.leaseMs;
    return {
      stream: queue.stream,
      lowestGeneration: Math.max(firstGenerationOf(epoch), queue.generation ?? 0),
      expiredMark: hasExpired ? seen.mark : null,
      start: this.#knownStreams.has(queue.stream) ? FROM_THE_BEGINNING : this.#host.start(queue.place.topic),
    };
  }

  /** Waits until the slaves have the claims. A deposed master has no slaves, so no member gets a lease there. */
  async #waitForSlaves(connections: Connections, leases: TimedLink): Promise<boolean> {
    const { waitCount } = connections.master;
    const { waitMs } = this.#context.times;
    if (waitCount === 0 || !this.#mayRunScripts) return true;
    const count = Number(await leases.call(['WAIT', waitCount, waitMs], waitMs));
    if (count >= waitCount) return true;
    this.#host.onDoubt();
    this.#tellIfLasting({
      code: 'notActive',
      message: `Only ${count} of ${waitCount} slaves confirm writes on ${this.#group}, so reading waits. \`${commandLine('group show', [this.#group], { cluster: this.#host.cluster })}\` says why.`,
    });
    return false;
  }

  /** Wakes queues with a blocking XREAD. It covers busy queues too, because they may become empty while it blocks. */
  async #wakeQueues(connections: Connections): Promise<void> {
    const { times } = this.#context;
    let link: TimedLink | null = null;
    while (connections === this.#connections) {
      const queues = [...this.#queues.values()].filter(({ watch }) => watch !== null);
      if (!this.#mayRunScripts) {
        for (const queue of queues) queue.wake(null);
        await connections.wakeSleeper.sleep(times.pollMs);
      } else if (link === null) link = await this.#open(connections, 'wake');
      else if (queues.every(({ watch }) => watch?.hasNews))
        await connections.wakeSleeper.sleep(times.blockMs);
      else {
        connections.blocked = link;
        let isUseful = true;
        try {
          isUseful = await this.#awaitEntries(link, queues);
        } catch (error) {
          if (connections.blocked === link) throw error;
        }
        if (connections.blocked !== link) {
          connections.links.delete(link);
          link = null;
        }
        connections.blocked = null;
        if (!isUseful) await connections.wakeSleeper.sleep(times.wakePauseMs);
      }
    }
  }

  /** Returns false if the read returned only entries that their queues already knew about. */
  async #awaitEntries(link: TimedLink, queues: readonly QueueReader[]): Promise<boolean> {
    const { blockMs } = this.#context.times;
    const byStream = new Map(queues.map((queue) => [queue.stream, queue]));
    const ids = queues.map(({ watch }) => watch?.newestId ?? '$');
    const reply = await link.call(
      ['XREAD', 'COUNT', 1, 'BLOCK', blockMs, 'STREAMS', ...byStream.keys(), ...ids],
      blockMs,
    );
    let isUseful = reply === null;
    for (const [stream, entries] of listOf(reply).map(listOf)) {
      const [entryId] = listOf(listOf(entries)[0]);
      if (entryId !== undefined && byStream.get(String(stream))?.wake(String(entryId))) isUseful = true;
    }
    return isUseful;
  }
}
