/**
 * Reads one queue, from its claim to its release. Only one step runs at the broker at a time, so the steps need no
 * locks. `#nextStep` sets their priority. The `MasterReader` claims the queue, renews its lease and wakes it.
 */
import { durationText } from '../../core/primitives/figure-text.ts';
import type { Instant } from '../../core/primitives/instant.ts';
import type { Refusal } from '../../core/primitives/refusal.ts';
import { isSubscribed } from '../../core/primitives/tags.ts';
import { isLater } from '../../core/streams/entry-ids.ts';
import { streamKey } from '../../core/streams/keys.ts';
import { firstGenerationOf, STALE_GENERATION } from '../../core/streams/ownership-scripts.ts';
import type { Queue } from '../../core/streams/session-messages.ts';
import { becomesDeadLetter, type FailureKind } from './batches.ts';
import type { PooledQueue, Room, TrialSlot } from './handler-pool.ts';
import type { Lease } from './lease.ts';
import { CONSUMER_LIMITS } from './limits.ts';
import { Postponed, type PostponedAttempts, retryDelayMs } from './postponed.ts';
import { fetchEntries, wantedEntries } from './queue-fetch.ts';
import { nameOf, QueueReports } from './queue-reports.ts';
import type {
  Claimed,
  EndedClaim,
  Pending,
  QueueHold,
  QueueStore,
  Renewal,
  TakenEntries,
} from './queue-store.ts';
import { type HandlerJob, type MemberContext, QueueWork } from './queue-work.ts';
import type { TakeSize } from './take-size.ts';
import { BrokerError, isRefusal } from './waiting.ts';

/** What a `QueueReader` needs from its `MasterReader`. */
export type QueueHost = {
  readonly lease: Pick<Lease, 'holdsAt' | 'describe'>;
  readonly takeSize: TakeSize;
  onLateSuccesses(stream: string, isOrdered: boolean, jobs: readonly HandlerJob[]): void;
  onDrained(): void;
  onOwnerChanged(): void;
  onEnded(queue: QueueReader): void;
  onFailure(error: unknown): void;
};

/** The state of one claim of the queue on one connection. It is discarded when the claim or the connection ends. */
type Tenure = QueueHold & {
  readonly store: QueueStore;
  /** Entries that are acknowledged without a handler. */
  readonly skipped: string[];
  /** Whether the slaves have replicated the claim. */
  isConfirmed: boolean;
  isBusy: boolean;
  isReleasing: boolean;
  needsListing: boolean;
  isListingCut: boolean;
  hasNews: boolean;
  /** New entries exist but may not be taken yet. Further entries do not change that, so the next sweep checks again. */
  isBlocked: boolean;
  /** The newest entry id that is known. The blocking read waits for entries beyond it. */
  newestId: string;
  lastTakenId: string;
  sweepAtMs: number;
  /** The previous claim, if the consumer group has gone from the same master since, and that is not reported yet. */
  groupGoneSince: EndedClaim | null;
};

const STALE = new RegExp(STALE_GENERATION);
const NO_ROOM: Room = { count: 0, bytes: 0 };
const CRASH_REASON = 'The last attempt began, and no result was recorded before the queue was claimed again.';

export class QueueReader implements PooledQueue {
  readonly place: Queue;
  readonly stream: string;
  readonly #context: MemberContext;
  readonly #host: QueueHost;
  readonly #work: QueueWork;
  readonly #postponed: Postponed;
  readonly #reports: QueueReports;
  /** `draining`: fetched messages may still start. `stopping`: only running handlers finish. */
  #stage: 'reading' | 'draining' | 'stopping' | 'ended' = 'reading';
  #isOrdered = false;
  #tenure: Tenure | null = null;
  /**
   * The claim's generation (its fencing token), which survives a lost connection. Null while this member is not known
   * to own the queue.
   */
  #generation: number | null = null;
  /** This member's previous claim, unless another member is known to have held the queue since. */
  #endedClaim: EndedClaim | null = null;
  #isClaiming = false;
  #wasAbandoned = false;
  #keepsClaim = false;
  #trial: TrialSlot | null = null;
  #lastFetch = { count: 0, bytesEach: 1, wasNew: true, hasMore: false };
  #alarm: { readonly atMs: number; readonly cancel: () => void } | null = null;
  #cancelStageTimer: () => void = () => undefined;

  constructor(place: Queue, context: MemberContext, host: QueueHost) {
    this.place = place;
    this.stream = streamKey(context.settings.cluster, place.topic, place.queue);
    this.#context = context;
    this.#host = host;
    this.#postponed = new Postponed(context.settings);
    this.#reports = new QueueReports(place, context);
    this.#work = new QueueWork(place, context, {
      generationAt: (now) => this.#generationAt(now),
      isOwner: () => this.#generation !== null,
      isOrdered: () => this.#isOrdered,
      onLateSuccesses: (jobs) => host.onLateSuccesses(this.stream, this.#isOrdered, jobs),
      onJobsEnded: (wasSkipped) => {
        if (wasSkipped && this.#tenure !== null) this.#tenure.needsListing = true;
        if (this.#isOrdered) context.pool.offer(this);
        context.pool.advanceSoon(this);
        context.pool.fill();
      },
    });
  }

  get generation(): number | null {
    return this.#generation;
  }

  get isHeld(): boolean {
    return this.#generation !== null || this.#work.running.size > 0;
  }

  /**
   * Whether the queue has to be claimed. Even a queue that is being handed over is claimed again after a failover, so
   * that its running handlers keep their messages.
   */
  get needsClaim(): boolean {
    return this.#tenure === null && (this.#stage === 'reading' || this.#generation !== null);
  }

  /** What the blocking XREAD needs to know of this queue. Null while there is no reason to wait for new entries. */
  get watch(): Readonly<Pick<Tenure, 'newestId' | 'hasNews'>> | null {
    return this.#stage === 'reading' ? this.#tenure : null;
  }

  /** Starts or resumes reading. Returns true if that changed anything. */
  read(isOrdered: boolean): boolean {
    if (this.#stage === 'reading' && isOrdered === this.#isOrdered) return false;
    this.#isOrdered = isOrdered;
    if (this.#tenure !== null) this.#tenure.needsListing = true;
    this.#enter('reading');
    return true;
  }

  /** Stops fetching, gives the handlers a bounded time to end, and releases the queue. */
  leave(how: 'draining' | 'stopping'): void {
    if (this.#stage === how || this.#stage === 'stopping' || this.#stage === 'ended') return;
    const { time, times, settings } = this.#context;
    this.#enter(how);
    const waitMs = settings.handlerTimeoutMs ?? times.handlerWaitMs;
    this.#cancelStageTimer =
      how === 'draining'
        ? time.after(times.drainMs, () => this.leave('stopping'))
        : time.after(waitMs, () => this.#endHandOver(waitMs));
  }

  /** Marks a claim as in flight. The reader must not end before the answer, or the claim would never be released. */
  claiming(): void {
    this.#isClaiming = true;
  }

  claimRefused(): void {
    this.#isClaiming = false;
    this.lose();
    this.#endedClaim = null;
    if (this.#stage !== 'reading') this.#resume();
  }

  claimed(store: QueueStore, { generation, was, groupMadeAt }: Claimed, epoch: number): void {
    if (was !== 'own' && this.#generation !== null && generation > this.#generation) this.lose();
    this.#isClaiming = false;
    this.#generation = generation;
    this.#wasAbandoned ||= was === 'expired';
    // A new master may lack a group whose creation was not replicated yet, which is no deletion.
    const isSameMaster = (this.#endedClaim?.generation ?? 0) >= firstGenerationOf(epoch);
    this.#tenure = {
      stream: this.stream,
      generation,
      store,
      skipped: [],
      isConfirmed: false,
      isBusy: false,
      isReleasing: false,
      needsListing: true,
      isListingCut: false,
      hasNews: true,
      isBlocked: false,
      newestId: '0-0',
      lastTakenId: '0-0',
      sweepAtMs: Number.NEGATIVE_INFINITY,
      groupGoneSince: groupMadeAt !== null && isSameMaster ? this.#endedClaim : null,
    };
    this.#host.onOwnerChanged();
  }

  /** Called when the slaves have confirmed the claim or its renewal. */
  confirm(): void {
    if (this.#tenure === null) return;
    this.#tenure.isConfirmed = true;
    this.#resume();
  }

  /** The renewal of this claim, with the entries fetched before `takenBeforeMs`. Null without a claim. */
  renewal(takenBeforeMs: number): Renewal | null {
    if (this.#tenure === null) return null;
    return {
      stream: this.stream,
      generation: this.#tenure.generation,
      entryIds: this.#work.entriesToTouch(takenBeforeMs),
    };
  }

  /** Notes a new entry, or with null that there may be one. Returns true if the queue was idle. */
  wake(entryId: string | null): boolean {
    const tenure = this.#tenure;
    if (tenure === null || (entryId !== null && !isLater(entryId, tenure.newestId))) return false;
    tenure.newestId = entryId ?? tenure.newestId;
    if (tenure.hasNews) return false;
    tenure.hasNews = true;
    this.advance();
    return true;
  }

  /** The connection has ended. The queue has to be claimed again. */
  disconnect(): void {
    if (this.#tenure !== null) this.#endedClaim = this.#endOf(this.#tenure);
    this.#tenure = null;
    this.#isClaiming = false;
    this.#work.carryOver();
    this.#trial?.end();
    this.#trial = null;
    this.#setAlarm(Number.POSITIVE_INFINITY, 0);
    this.#context.pool.advanceSoon(this);
  }

  /** Called when the broker no longer has this member's claim. */
  lose(): void {
    if (this.#generation === null || this.#tenure?.isReleasing === true) return;
    const { lease } = this.#host;
    const cause = lease.holdsAt(this.#context.time.now())
      ? "Its lease was still valid, so probably an operator rewound or skipped the group, or the master lost the queue's keys."
      : `${lease.describe()} Another member took the queue, or an operator rewound or skipped the group.`;
    const problem: Refusal = {
      code: 'staleGeneration',
      message: `This member lost ${nameOf(this.place)}: the master no longer has its claim of generation ${this.#generation}. ${cause} Unacknowledged messages that the queue still holds are delivered again.`,
    };
    this.#generation = null;
    this.disconnect();
    this.#work.reportCarried();
    this.abortHandlers(problem);
    this.#context.tell(problem);
    this.#host.onOwnerChanged();
  }

  abortHandlers(reason: Refusal): void {
    this.#work.abortRunning(reason);
  }

  /**
   * Stops waiting for running handlers. The queue is then not released, so they have until the lease expires to end
   * before the next owner starts.
   */
  giveUpHandlers(reason: Refusal): void {
    this.#keepsClaim = this.#work.running.size > 0;
    this.#work.giveUpRunning(reason);
  }

  end(): void {
    if (this.#stage === 'ended') return;
    this.#generation = null;
    this.#enter('ended');
    this.disconnect();
    this.#work.reportCarried();
    this.#host.onEnded(this);
  }

  advance(): void {
    const tenure = this.#tenure;
    if (tenure === null) {
      this.#context.pool.withdraw(this);
      if (this.#stage !== 'reading' && this.#work.running.size === 0 && !this.#isClaiming) this.end();
    } else if (!tenure.isBusy) {
      const step = this.#nextStep(tenure, this.#context.time.now());
      if (step !== null) void this.#await(tenure, step);
    }
  }

  beginNext(most: number): boolean {
    if (this.#work.ready.length === 0 || this.#isOrderInTheWay()) return false;
    const now = this.#context.time.now();
    const generation = this.#generationAt(now);
    if (generation === null) return false;
    this.#work.run(this.#work.takeBatch(most), generation, now.monotonicMs, null);
    return true;
  }

  wantedTrial(): 'alone' | 'ordinary' | null {
    const [suspect] = this.#postponed.suspects;
    if (suspect === undefined || this.#isOrderInTheWay() || this.#tenure?.needsListing !== false) return null;
    const now = this.#context.time.now();
    if (suspect.dueMs > now.monotonicMs || !this.#mayTake(now)) return null;
    return suspect.isOpen || suspect.attempts + 1 >= this.#context.retry().maxAttempts ? 'alone' : 'ordinary';
  }

  grantTrial(trial: TrialSlot): void {
    this.#trial = trial;
    this.#context.pool.advanceSoon(this);
  }

  #endHandOver(waitedMs: number): void {
    const [run] = this.#work.running;
    const first = run?.jobs[0];
    // `close` has a time limit of its own.
    if (first === undefined || this.#context.isClosing()) return;
    const problem: Refusal = {
      code: 'timedOut',
      message: `The hand-over of ${nameOf(this.place)} has waited ${durationText(waitedMs)} for the handler of message ${first.message.id}, and goes on without it. The message comes again. Set \`handlerTimeoutMs\` if handlers need longer.`,
    };
    this.#context.tell(problem);
    this.#work.giveUpRunning(problem);
  }

  #enter(stage: 'reading' | 'draining' | 'stopping' | 'ended'): void {
    this.#cancelStageTimer();
    this.#stage = stage;
    this.#context.pool.advanceSoon(this);
  }

  #resume(): void {
    if (this.#work.ready.length > 0) this.#context.pool.offer(this);
    this.#context.pool.advanceSoon(this);
  }

  #generationAt(now: Instant): number | null {
    const tenure = this.#tenure;
    if (tenure === null || tenure.isReleasing || this.#stage === 'stopping') return null;
    return tenure.isConfirmed && this.#host.lease.holdsAt(now) ? tenure.generation : null;
  }

  #mayTake(now: Instant): boolean {
    return this.#stage === 'reading' && this.#generationAt(now) !== null;
  }

  #isOrderInTheWay(): boolean {
    const { running, failed } = this.#work;
    return this.#isOrdered && (running.size > 0 || failed.length > 0 || this.#tenure?.needsListing === true);
  }

  #nextStep(tenure: Tenure, now: Instant): (() => Promise<void>) | null {
    const { pool } = this.#context;
    const work = this.#work;
    if (this.#stage === 'stopping') work.dropReady();
    if (tenure.isListingCut && this.#postponed.size === 0) tenure.needsListing = true;
    const { groupGoneSince } = tenure;
    if (groupGoneSince !== null) return () => this.#reportDeletion(tenure, groupGoneSince);
    if (work.failed.length > 0) return () => this.#reportFailures(tenure);
    if (work.uncounted.length > 0)
      return async () => void (await tenure.store.note(tenure, work.uncounted.splice(0)));
    const trial = this.#trial;
    if (trial !== null) return () => this.#runTrial(tenure, trial);
    if (this.#mayTake(now) && now.monotonicMs >= tenure.sweepAtMs) return () => this.#sweep(tenure);
    if (tenure.isConfirmed && tenure.needsListing) return () => this.#listPending(tenure);
    if (this.wantedTrial() !== null) pool.askForTrial(this);
    const fetch = this.#planFetch(tenure, now);
    if (fetch !== null) return fetch;
    if (work.handled.length + tenure.skipped.length > 0)
      return async () => void (await this.#take(tenure, [], NO_ROOM));
    if (this.#stage !== 'reading' && work.ready.length + work.running.size === 0)
      return () => this.#release(tenure);
    const timesMs = [tenure.sweepAtMs, ...this.#postponed.dueTimesMs()];
    this.#setAlarm(Math.min(...timesMs.filter((atMs) => atMs > now.monotonicMs)), now.monotonicMs);
    return null;
  }

  async #await(tenure: Tenure, step: () => Promise<void>): Promise<void> {
    tenure.isBusy = true;
    // A broker that stays silent must not hold up the queues behind this one.
    this.#context.pool.withdraw(this);
    try {
      await step();
    } catch (error) {
      if (tenure !== this.#tenure) return;
      if (!isRefusal(error, STALE)) this.#host.onFailure(error);
      else if (tenure.isReleasing) this.end();
      else this.lose();
      return;
    }
    tenure.isBusy = false;
    // Send the next fetch before starting handlers, so that the broker and the handlers work in parallel.
    this.advance();
    this.#resume();
  }

  /** Throws if the claim has ended, because a late answer must change nothing. */
  #check(tenure: Tenure): void {
    if (tenure !== this.#tenure) throw new BrokerError('lost', 'the claim has ended');
  }

  #setAlarm(atMs: number, nowMs: number): void {
    if (this.#alarm?.atMs === atMs) return;
    this.#alarm?.cancel();
    this.#alarm = null;
    if (!Number.isFinite(atMs)) return;
    const cancel = this.#context.time.after(Math.ceil(atMs - nowMs), () => {
      this.#alarm = null;
      this.#resume();
    });
    this.#alarm = { atMs, cancel };
  }

  #planFetch(tenure: Tenure, now: Instant): (() => Promise<void>) | null {
    const { pool } = this.#context;
    const { ready, running, pace } = this.#work;
    const postponed = this.#postponed;
    const batchSize = this.#context.settings.maxBatchSize;
    const atOnce = this.#isOrdered ? 1 : pool.limit;
    const wanted = wantedEntries({
      batchSize,
      freeCalls: atOnce - running.size,
      pace: pace.at(now.monotonicMs),
      ready: ready.length,
      lastFetch: this.#lastFetch,
    });
    const due =
      this.#isOrdered && postponed.suspects.length > 0 ? 0 : postponed.countDue(now.monotonicMs, wanted);
    const hasNew =
      tenure.hasNews &&
      !tenure.isBlocked &&
      postponed.size < (this.#isOrdered ? 1 : CONSUMER_LIMITS.postponedPerQueue);
    if (!this.#mayTake(now) || wanted <= 0 || (due === 0 && !hasNew)) {
      pool.withdraw(this);
      return null;
    }
    // Retries and new messages alternate. Entries that were fetched earlier but never attempted go first.
    const isNew = hasNew && (due === 0 || (postponed.isRetryNext && !this.#lastFetch.wasNew));
    const room = pool.reserve(this, {
      wanted: isNew ? wanted : due,
      usableAtOnce: atOnce * batchSize,
      bytesEach: this.#lastFetch.bytesEach,
      mostBytes: batchSize > 1 ? Number.POSITIVE_INFINITY : this.#host.takeSize.bytes,
    });
    return room === null ? null : () => this.#fetch(tenure, isNew ? [] : postponed.remove(room.count), room);
  }

  /** Fetches entries, and in the same call acknowledges the messages that have been handled. */
  async #take(
    tenure: Tenure,
    again: readonly { readonly entryId: string }[],
    room: Room,
  ): Promise<TakenEntries> {
    const handled = this.#work.handled.slice(0, CONSUMER_LIMITS.idsPerCall).map(({ entryId }) => entryId);
    const taken = await tenure.store.take(tenure, {
      acknowledged: handled.concat(tenure.skipped.splice(0)),
      again: again.map(({ entryId }) => entryId),
      ...room,
      isOrdered: this.#isOrdered,
      // The blocking read waits beyond `newestId`, so refresh that id when the fetches have caught up with it.
      wantsNewest: !isLater(tenure.newestId, tenure.lastTakenId),
    });
    this.#check(tenure);
    this.#work.handled.splice(0, handled.length);
    this.#reports.tellTrimmed(taken.trimmed);
    return taken;
  }

  async #fetch(tenure: Tenure, again: readonly PostponedAttempts[], room: Room): Promise<void> {
    const { pool, time } = this.#context;
    const wasNew = again.length === 0;
    if (wasNew) tenure.hasNews = false;
    let taken: TakenEntries;
    try {
      taken = await fetchEntries(again, room, {
        context: this.#context,
        takeSize: this.#host.takeSize,
        take: (entries, part) => this.#take(tenure, entries, part),
        mayGoOn: (now) => tenure === this.#tenure && this.#mayTake(now),
      });
    } finally {
      pool.unreserve(room);
    }
    this.#check(tenure);
    const nowMs = time.now().monotonicMs;
    const known = new Map(again.map((waiting) => [waiting.entryId, waiting]));
    let bytes = 0;
    for (const job of this.#jobsOf(tenure, taken, known)) {
      bytes += job.bytes;
      pool.hold(job.bytes);
      this.#work.ready.push(job);
    }
    const count = taken.entries.length;
    this.#lastFetch = {
      count,
      wasNew,
      hasMore: taken.state === 'more',
      bytesEach: bytes > 0 ? Math.ceil(bytes / count) : this.#lastFetch.bytesEach,
    };
    if (bytes > 0) pool.offerFetched(this);
    this.#postponed.putBack(
      taken.rest.map(
        (entryId) => known.get(entryId) ?? { entryId, attempts: 0, isOpen: false, dueMs: nowMs },
      ),
    );
    if (wasNew) this.#noteProgress(tenure, taken, nowMs);
  }

  #noteProgress(tenure: Tenure, taken: TakenEntries, nowMs: number): void {
    const { times } = this.#context;
    tenure.lastTakenId = taken.rest.at(-1) ?? taken.entries.at(-1)?.entryId ?? tenure.lastTakenId;
    if (taken.newestId !== null && isLater(taken.newestId, tenure.newestId)) tenure.newestId = taken.newestId;
    if (taken.state === 'more') tenure.hasNews = true;
    else if (taken.state === 'blocked') {
      tenure.hasNews = true;
      tenure.isBlocked = true;
      tenure.sweepAtMs = Math.min(tenure.sweepAtMs, nowMs + times.pollMs);
    } else {
      // The queue is drained. Jobs kept from an earlier claim whose entries did not reappear were acknowledged, or lost
      // in a failover.
      if (this.#postponed.size === 0) this.#work.carried.clear();
      this.#host.onDrained();
    }
  }

  #jobsOf(
    tenure: Tenure,
    { entries }: TakenEntries,
    known: ReadonlyMap<string, PostponedAttempts>,
  ): readonly HandlerJob[] {
    const work = this.#work;
    const touchedAtMs = this.#context.time.now().monotonicMs;
    const jobs: HandlerJob[] = [];
    work.renewSignal();
    for (const { entryId, message, bytes } of entries) {
      if (typeof message === 'string' || !isSubscribed(this.#context.settings.tags, message)) {
        tenure.skipped.push(entryId);
        if (message === 'malformed')
          this.#context.settings.onEvent({ type: 'malformedEntry', ...this.place, entryId });
        continue;
      }
      if (work.carried.size > 0) {
        if (work.recognizes(entryId, message)) continue;
        // Once an ordered queue repeats a message, it repeats all that follow, so that the newest comes last.
        if (this.#isOrdered) work.carried.clear();
      }
      const attempt = known.size === 0 ? 1 : (known.get(entryId)?.attempts ?? 0) + 1;
      jobs.push({ entryId, message, bytes, touchedAtMs, attempt, isCurrent: true, outcome: null });
    }
    return jobs;
  }

  /**
   * Adopts entries that other consumers left pending. It also checks for new entries, because a blocking read does
   * not notice that an operator has rewound the group.
   */
  async #sweep(tenure: Tenure): Promise<void> {
    const { time, times } = this.#context;
    // A Redis consumer with this member's name is most likely its earlier process, but may be another instance of the
    // application that still runs.
    const ownIdleMs = Math.min(times.claimIdleMs, times.leaseMs);
    const { adopted, trimmed, others } = await tenure.store.adopt(tenure, times.claimIdleMs, ownIdleMs);
    this.#reports.tellTrimmed(trimmed);
    tenure.needsListing ||= adopted > 0;
    tenure.hasNews = true;
    tenure.isBlocked = false;
    const isFullPage = adopted + trimmed === CONSUMER_LIMITS.idsPerCall;
    const pauseMs = Math.max(
      times.pollMs,
      Math.min(others > 0 ? times.renewMs : times.sweepMs, times.claimIdleMs),
    );
    tenure.sweepAtMs = time.now().monotonicMs + (isFullPage ? times.pollMs : pauseMs);
  }

  async #listPending(tenure: Tenure): Promise<void> {
    const pending: Pending[] = [];
    let page: readonly Pending[];
    do {
      page = await tenure.store.pending(tenure, pending.at(-1)?.entryId ?? '0-0');
      pending.push(...page);
      tenure.isListingCut = page.length === CONSUMER_LIMITS.idsPerCall;
    } while (tenure.isListingCut && pending.length < CONSUMER_LIMITS.postponedPerQueue);
    await this.#recognizeCarried(tenure, pending);
    this.#check(tenure);
    if (this.#isOrdered) this.#work.dropReady();
    const inHand = new Set([...this.#work.currentJobs().map(({ entryId }) => entryId), ...tenure.skipped]);
    this.#postponed.load(
      pending.filter(({ entryId }) => !inHand.has(entryId)),
      {
        isOrdered: this.#isOrdered,
        wasAbandoned: this.#wasAbandoned,
        retry: this.#context.retry(),
        nowMs: this.#context.time.now().monotonicMs,
      },
    );
    this.#wasAbandoned = false;
    tenure.needsListing = false;
  }

  /**
   * Matches jobs of an earlier claim with their pending entries. It reserves no memory, so these jobs can be
   * acknowledged even while they fill the pool.
   */
  async #recognizeCarried(tenure: Tenure, pending: readonly Pending[]): Promise<void> {
    const { carried } = this.#work;
    const ids = pending.map(({ entryId }) => entryId);
    const gap = this.#isOrdered ? ids.findIndex((entryId) => !carried.has(entryId)) : -1;
    let again: readonly string[] =
      gap < 0 ? ids.filter((entryId) => carried.has(entryId)) : ids.slice(0, gap);
    while (again.length > 0) {
      const take = {
        acknowledged: [],
        again: again.slice(0, CONSUMER_LIMITS.idsPerCall),
        count: 0,
        bytes: this.#host.takeSize.bytes,
        isOrdered: false,
        wantsNewest: false,
      };
      const { entries, rest } = await tenure.store.take(tenure, take);
      this.#check(tenure);
      for (const { entryId, message } of entries) {
        const isKnown = typeof message !== 'string' && this.#work.recognizes(entryId, message);
        if (!isKnown && this.#isOrdered) return;
      }
      again = rest.concat(again.slice(take.again.length));
    }
  }

  /** Runs a message that may have crashed a process: records the attempt at the broker, and then calls the handler. */
  async #runTrial(tenure: Tenure, trial: TrialSlot): Promise<void> {
    const { pool, time } = this.#context;
    let isRunning = false;
    this.#trial = null;
    try {
      const suspect = this.wantedTrial() === null ? undefined : this.#postponed.suspects.shift();
      if (suspect === undefined) return;
      const taken = await this.#take(tenure, [suspect], { count: 1, bytes: 1 });
      this.#check(tenure);
      const [job] = this.#jobsOf(tenure, taken, new Map([[suspect.entryId, suspect]]));
      if (job === undefined) return;
      if (suspect.isOpen && this.#isLast(suspect.attempts, 'message')) {
        this.#work.file({ ...job, attempt: suspect.attempts }, { reason: CRASH_REASON, kind: 'message' });
        return;
      }
      await tenure.store.note(tenure, [{ entryId: job.entryId, attempts: job.attempt, isOpen: true }]);
      this.#check(tenure);
      const now = time.now();
      if (this.#generationAt(now) === null) {
        this.#postponed.suspects.unshift(suspect);
        await tenure.store.note(tenure, [suspect]);
        return;
      }
      isRunning = true;
      pool.hold(job.bytes);
      this.#work.run([job], tenure.generation, now.monotonicMs, trial);
    } finally {
      if (!isRunning) trial.end();
    }
  }

  #isLast(attempt: number, kind: FailureKind): boolean {
    const { retry, settings } = this.#context;
    return becomesDeadLetter({ kind, attempt, isOrdered: this.#isOrdered }, retry(), settings);
  }

  async #reportFailures(tenure: Tenure): Promise<void> {
    const jobs = this.#work.failed.slice(0, CONSUMER_LIMITS.idsPerCall);
    const areGone = await Promise.all(
      jobs.map((job) => this.#isLast(job.attempt, job.outcome.kind) && this.#reports.putAside(tenure, job)),
    );
    const notes = jobs
      .filter((_, at) => !areGone[at])
      .map(({ entryId, attempt, outcome }) => ({
        entryId,
        attempts: attempt,
        isOpen: false,
        reason: outcome.reason,
      }));
    const trimmed = new Set(notes.length > 0 ? await tenure.store.note(tenure, notes) : []);
    this.#check(tenure);
    this.#work.failed.splice(0, jobs.length);
    this.#reports.tellTrimmed(trimmed.size);
    if (this.#isOrdered) {
      tenure.needsListing ||= notes.length > 0;
      return;
    }
    const nowMs = this.#context.time.now().monotonicMs;
    for (const { reason: _, ...note } of notes)
      if (!trimmed.has(note.entryId))
        this.#postponed.add({ ...note, dueMs: nowMs + retryDelayMs(this.#context.retry(), note.attempts) });
  }

  async #release(tenure: Tenure): Promise<void> {
    tenure.isReleasing = true;
    if (!this.#keepsClaim) await tenure.store.release(tenure);
    this.#check(tenure);
    this.end();
  }

  #endOf({ generation, newestId, lastTakenId }: Tenure): EndedClaim {
    const hasUnfetched = lastTakenId !== '0-0' && isLater(newestId, lastTakenId);
    const fetched = this.#work.ready.length + this.#work.failed.length + this.#postponed.size;
    return { generation, newestId, unhandled: fetched + Number(hasUnfetched) };
  }

  #reportDeletion(tenure: Tenure, since: EndedClaim): Promise<void> {
    tenure.groupGoneSince = null;
    return this.#reports.reportDeletion(tenure, since);
  }
}
