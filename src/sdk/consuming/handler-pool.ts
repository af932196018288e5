/**
 * Shares one consumer's handler slots and memory among its queues, round robin. It prefetches only as many messages
 * as were recently handled in `paceMs`, so a slow consumer leaves its backlog at the broker. A consumer of batches
 * prefetches at least the next batch of each queue, because its calls take long however few messages they have.
 */
import { Pacer } from '../pacer.ts';
import type { TimePort } from '../ports.ts';
import { inWholeBatches } from './batches.ts';
import type { MemberSettings } from './delivery.ts';
import { CONSUMER_LIMITS } from './limits.ts';

/** Measures throughput: the number of messages handled in this period or in the last one, whichever is more. */
export class ThroughputMeter {
  readonly #periodMs: number;
  #period = 0;
  #current = 0;
  #last = 0;

  constructor(periodMs: number) {
    this.#periodMs = periodMs;
  }

  add(nowMs: number, messages: number): void {
    this.at(nowMs);
    this.#current += messages;
  }

  at(nowMs: number): number {
    const period = Math.floor(nowMs / this.#periodMs);
    if (period !== this.#period) {
      this.#last = period === this.#period + 1 ? this.#current : 0;
      this.#current = 0;
      this.#period = period;
    }
    return Math.max(this.#current, this.#last);
  }
}

type Wish = Readonly<Record<'wanted' | 'usableAtOnce' | 'bytesEach' | 'mostBytes', number>>;

export type Room = { readonly count: number; readonly bytes: number };

/**
 * A handler slot that is reserved for a message which may have crashed a process. The attempt is recorded at the
 * broker before the handler runs, so that another crash counts against the message.
 */
export type TrialSlot = {
  /** The handler was called, so the next trial may be prepared. */
  begun(): void;
  end(): void;
};

export type PooledQueue = {
  /** Makes the queue's next call to its broker, if there is one to make. */
  advance(): void;
  /** Starts the queue's next handler with up to `most` messages. Returns false if no message can start now. */
  beginNext(most: number): boolean;
  /**
   * The kind of `TrialSlot` (a run of a message suspected of causing a crash) that the queue needs, if any. At most one
   * trial of the kind `alone` runs at a time.
   */
  wantedTrial(): 'alone' | 'ordinary' | null;
  grantTrial(trial: TrialSlot): void;
};

export class HandlerPool {
  readonly maxPrefetch: number;
  readonly #time: TimePort;
  readonly #ownLimit: number;
  readonly #batchSize: number;
  readonly #paceMs: number;
  readonly #maxBytes: number;
  readonly #isLoop: boolean;
  readonly #pace: ThroughputMeter;
  readonly #pacer: Pacer;
  readonly #demand: MemberSettings['demand'];
  #isWaitingForRate = false;
  readonly #changed = new Set<PooledQueue>();
  readonly #awaitingRoom = new Set<PooledQueue>();
  readonly #awaitingHandler = new Set<PooledQueue>();
  readonly #awaitingTrial = new Set<PooledQueue>();
  #limit: number;
  #running = 0;
  /** The number of handlers that were aborted but still run. They occupy a slot only in a `for await` loop. */
  #givenUp = 0;
  /** `#held` counts the messages in memory, and `#reserved` those that fetches in flight may add. */
  #held = 0;
  #reserved = 0;
  #bytes = 0;
  #preparedTrial: TrialSlot | null = null;
  #loneTrial: TrialSlot | null = null;
  #sliceFromMs: number | null = null;
  #isSliceOver = false;
  #isFilling = false;
  #isTurnPlanned = false;

  /** `pacer` has the member's share of its group's rate limit. */
  constructor(settings: MemberSettings, time: TimePort, paceMs: number, pacer = new Pacer(() => undefined)) {
    this.#pacer = pacer;
    this.#demand = settings.demand;
    if (this.#demand !== undefined) this.#demand.onOpen = () => this.#planTurn();
    this.#time = time;
    this.#ownLimit = Math.min(
      settings.maxInFlight ?? CONSUMER_LIMITS.defaultInFlight,
      CONSUMER_LIMITS.mostInFlight,
    );
    this.#limit = this.#ownLimit;
    this.#batchSize = settings.maxBatchSize;
    this.#paceMs = paceMs;
    this.maxPrefetch = settings.maxPrefetch ?? Math.max(CONSUMER_LIMITS.defaultPrefetch, this.#batchSize);
    this.#maxBytes = settings.maxBufferedBytes ?? CONSUMER_LIMITS.defaultBufferedBytes;
    this.#isLoop = settings.isLoop ?? false;
    this.#pace = new ThroughputMeter(paceMs);
  }

  get givenUp(): number {
    return this.#givenUp;
  }

  get running(): number {
    return this.#running;
  }

  get limit(): number {
    return this.#limit;
  }

  /** Sets the consumer group's limit on concurrent handlers. The member's own limit applies if it is lower. */
  limitTo(groupLimit: number | null): void {
    const before = this.#limit;
    this.#limit = Math.min(this.#ownLimit, groupLimit ?? this.#ownLimit);
    if (this.#limit > before) this.#planTurn();
  }

  /** Calls `queue.advance` in the next event loop turn, so that handlers which end together share one broker call. */
  advanceSoon(queue: PooledQueue): void {
    this.#changed.add(queue);
    this.#planTurn();
  }

  /** Reserves memory for a fetch. Returns null if none is free; the queue then waits in line and is advanced later. */
  reserve(queue: PooledQueue, { wanted, usableAtOnce, bytesEach, mostBytes }: Wish): Room | null {
    const [first = queue] = this.#awaitingRoom;
    const freeBytes = this.#maxBytes - this.#bytes;
    const affordable = Math.ceil(freeBytes / bytesEach);
    const count = Math.min(this.#countFor(wanted, usableAtOnce), affordable);
    // Fetches in flight reserve more than they will need, so a batch waits for them before it settles for less memory.
    const isCutShort = this.#reserved > 0 && affordable < Math.min(wanted, this.#batchSize);
    if (first !== queue || count <= 0 || isCutShort) {
      this.#awaitingRoom.add(queue);
      return null;
    }
    this.#awaitingRoom.delete(queue);
    const { fewest } = CONSUMER_LIMITS.bytesPerTake;
    const bytes = Math.min(freeBytes, mostBytes, Math.max(fewest, 2 * count * bytesEach));
    const room = { count: Math.min(count, Math.ceil(bytes / bytesEach)), bytes };
    this.#reserved += room.count;
    this.#bytes += bytes;
    return room;
  }

  unreserve({ count, bytes }: Room): void {
    this.#reserved -= count;
    this.#bytes -= bytes;
    this.#planTurn();
  }

  /** Removes the queue from the line of those that wait for memory. */
  withdraw(queue: PooledQueue): void {
    if (this.#awaitingRoom.delete(queue)) this.#planTurn();
  }

  hold(bytes: number): void {
    this.#held += 1;
    this.#bytes += bytes;
  }

  drop(bytes: number): void {
    this.#held -= 1;
    this.#bytes -= bytes;
    this.#planTurn();
  }

  /** Registers a queue that has messages ready for a handler. */
  offer(queue: PooledQueue): void {
    this.#awaitingHandler.add(queue);
  }

  /** Like `offer`, after a fetch. A queue that is collecting a batch keeps its place, or its fetches would starve it. */
  offerFetched(queue: PooledQueue): void {
    if (this.#batchSize > 1) this.offer(queue);
    else this.#moveToEnd(queue);
  }

  askForTrial(queue: PooledQueue): void {
    this.#awaitingTrial.add(queue);
  }

  handlerBegan(nowMs: number, messages: number): void {
    this.#running += 1;
    this.#pacer.take(messages);
    this.#sliceFromMs ??= nowMs;
    this.#isSliceOver = nowMs - this.#sliceFromMs >= CONSUMER_LIMITS.timeSliceMs;
    this.#planTurn();
  }

  handlerEnded(nowMs: number, messages: number): void {
    this.#running -= 1;
    this.#pace.add(nowMs, messages);
  }

  countGivenUp(change: 1 | -1): void {
    this.#givenUp += change;
    this.#planTurn();
  }

  /** Starts handlers while there are free slots. */
  fill(): void {
    if (this.#isFilling) return;
    this.#isFilling = true;
    if (this.#awaitingTrial.size > 0) this.#prepareTrial();
    for (const queue of this.#awaitingHandler) {
      if (!this.#mayBegin()) break;
      this.#beginFrom(queue);
    }
    this.#isFilling = false;
  }

  /** A queue's turn lasts for one fetch of single messages, or for one batch. */
  #beginFrom(queue: PooledQueue): void {
    while (this.#mayBegin()) {
      if (!queue.beginNext(Math.max(1, Math.min(this.#batchSize, this.#pacer.affordable)))) {
        this.#awaitingHandler.delete(queue);
        return;
      }
      if (this.#batchSize > 1) {
        this.#moveToEnd(queue);
        return;
      }
    }
  }

  #moveToEnd(queue: PooledQueue): void {
    this.#awaitingHandler.delete(queue);
    this.#awaitingHandler.add(queue);
  }

  #mayBegin(): boolean {
    return (
      this.#freePlaces() > 0 && !this.#isSliceOver && this.#demand?.isOpen() !== false && this.#isWithinRate()
    );
  }

  /** If the share is used up, this plans the turn in which the next handler may start. */
  #isWithinRate(): boolean {
    if (this.#pacer.share === null) return true;
    // If each token were spent at once, a rate limit would leave only batches of one.
    const tokensPerPace = Math.ceil((this.#pacer.share.perSecond * this.#paceMs) / 1_000);
    const waitMs = this.#pacer.waitMs(this.#time.now().monotonicMs, Math.min(this.#batchSize, tokensPerPace));
    if (waitMs > 0 && !this.#isWaitingForRate) {
      this.#isWaitingForRate = true;
      this.#time.after(waitMs, () => {
        this.#isWaitingForRate = false;
        this.#planTurn();
      });
    }
    return waitMs === 0;
  }

  #freePlaces(): number {
    const taken = this.#running + (this.#isLoop ? this.#givenUp : 0);
    return this.#limit - taken - (this.#preparedTrial === null ? 0 : 1);
  }

  #countFor(wanted: number, usableAtOnce: number): number {
    const batchSize = this.#batchSize;
    const ahead =
      batchSize > 1
        ? this.maxPrefetch
        : Math.min(this.maxPrefetch, this.#pace.at(this.#time.now().monotonicMs));
    const free = this.#limit * batchSize + ahead - this.#held - this.#reserved;
    if (free >= wanted) return wanted;
    // Wait until a useful part of the prefetch window is free, so that tiny fetches do not waste round trips.
    if (free >= Math.max(batchSize, ahead / 4)) return inWholeBatches(free, batchSize);
    // Ordered queues behind slow handlers may fill the window. Other queues may then still fetch for the free slots.
    return this.#awaitingHandler.size > 0
      ? 0
      : Math.min(wanted, usableAtOnce, this.#freePlaces() * batchSize - this.#reserved);
  }

  /**
   * Reserves a slot for one suspected message at a time. Its attempt is recorded in advance, so with several, a crash
   * would cost an attempt of messages whose handlers were never called.
   */
  #prepareTrial(): void {
    for (const queue of this.#awaitingTrial) {
      if (this.#preparedTrial !== null || this.#freePlaces() <= 0) return;
      const wanted = queue.wantedTrial();
      if (wanted === 'alone' && this.#loneTrial !== null) continue;
      this.#awaitingTrial.delete(queue);
      if (wanted === null) continue;
      const trial: TrialSlot = {
        begun: () => {
          if (this.#preparedTrial === trial) this.#preparedTrial = null;
          this.#planTurn();
        },
        end: () => {
          if (this.#loneTrial === trial) this.#loneTrial = null;
          trial.begun();
        },
      };
      this.#preparedTrial = trial;
      if (wanted === 'alone') this.#loneTrial = trial;
      queue.grantTrial(trial);
    }
  }

  #planTurn(): void {
    if (this.#isTurnPlanned) return;
    this.#isTurnPlanned = true;
    this.#time.after(0, () => this.#turn());
  }

  #turn(): void {
    this.#isTurnPlanned = false;
    this.#sliceFromMs = null;
    this.#isSliceOver = false;
    this.fill();
    for (const queue of this.#awaitingRoom) {
      queue.advance();
      if (this.#awaitingRoom.has(queue)) break;
    }
    const changed = [...this.#changed];
    this.#changed.clear();
    for (const queue of changed) queue.advance();
    this.fill();
  }
}
