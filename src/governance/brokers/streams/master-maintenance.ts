/** The leader's work on the Streams of one broker group. Each group has its own rounds, so a silent master delays no other. */
import type { MaintenanceRequest } from '../../../core/leader/session-requests.ts';
import type { TimerPort } from '../../../core/node/ports.ts';
import type { GroupKey } from '../../../core/primitives/identifiers.ts';
import { sum } from '../../../core/primitives/lists.ts';
import { accepted, type Refusal, type Result, refused } from '../../../core/primitives/refusal.ts';
import type { Ownership } from '../../../core/state/applications/ownership.ts';
import { findTopic } from '../../../core/state/queries.ts';
import type { BrokerGroup, Topic } from '../../../core/state/state.ts';
import { delayedKey } from '../../../core/streams/delayed.ts';
import { deadLettersKey } from '../../../core/streams/keys.ts';
import type { DriverLogger } from '../../../redis/redis-driver.ts';
import { type BugReporter, containBug } from '../contain-bug.ts';
import { alertsOf, type ShortMemory, shortMemoryOf, type TopicFindings } from './alerts.ts';
import {
  type Catalog,
  consumerGroupsOn,
  countDeadLetters,
  type FoundStream,
  findStreams,
  managedGroupsOf,
  measure,
  queueCountOn,
} from './catalog.ts';
import { clearLeftoverCuts } from './changes/cuts.ts';
import { ClockWatch } from './clock-watch.ts';
import { hasDelayedMessages, moveDueMessages } from './delayed-delivery.ts';
import { type MaintenanceTiming, STREAM_LIMITS } from './limits.ts';
import { type AccessPorts, allOf, type MasterAccessSettings, MasterSession } from './master-session.ts';
import { applyRetention, NOTHING_RETAINED, type RetentionResult, type RetentionTask } from './retention.ts';
import { followProgress, type QueueProgress, stallsOf } from './stalls.ts';
import { UndeclaredScan } from './undeclared.ts';
import { VanishWatch } from './vanished.ts';

export type MaintenancePorts = AccessPorts & {
  readonly nodeApi: {
    submit(request: MaintenanceRequest): Promise<Result<unknown>>;
    /** Resolves once `state` has everything that the node had applied at the call. */
    refresh(): Promise<void>;
  };
  readonly applications: () => Ownership;
  readonly timers: TimerPort;
  readonly logger: Pick<DriverLogger, 'warn'>;
  readonly onBug: BugReporter;
};

type Shared = MaintenancePorts & {
  readonly settings: MasterAccessSettings;
  readonly timing: MaintenanceTiming;
  readonly catalog: Catalog;
  /** The maintenance of all masters, including this one. */
  readonly masters: ReadonlyMap<GroupKey, MasterMaintenance>;
  /** The fraction of `queuesPerRound` that this master gets, from 0 to 1. */
  shareOf(key: GroupKey): number;
  /** How many masters carry topics. */
  carriers(): number;
};

/** What the leader remembers between rounds about a topic that has Streams on this master. */
type TopicRun = {
  consumerGroups: readonly string[] | null;
  messages: number;
  size: RetentionResult['size'];
  findings: TopicFindings | null;
  progress: readonly QueueProgress[];
  failure: Refusal | null;
  /** Since when the leader has shown the alert that the topic is near a retention limit. */
  warnedSinceMs: number | null;
  dropped: { readonly messages: number; readonly atMs: number } | null;
};

const NEW_RUN: Readonly<TopicRun> = {
  consumerGroups: null,
  messages: 0,
  size: null,
  findings: null,
  progress: [],
  failure: null,
  warnedSinceMs: null,
  dropped: null,
};

type Place = Pick<RetentionTask, 'session' | 'topic' | 'time' | 'elapsedMs'>;

type Loop = 'round' | 'delivery';

export class MasterMaintenance {
  readonly #key: GroupKey;
  readonly #shared: Shared;
  readonly #clock: ClockWatch;
  readonly #scan: UndeclaredScan;
  readonly #vanishWatch: VanishWatch;
  /**
   * The state of each topic between rounds. The key is the topic object, which a change of settings replaces. A
   * changed topic therefore starts afresh, and operators are warned again before messages are dropped.
   */
  readonly #runs = new Map<Topic, TopicRun>();
  /** Topics that were seen to have no Stream here. */
  readonly #unused = new WeakSet<Topic>();
  /** Topics for the next round, the longest waiting first. */
  readonly #busy = new Set<Topic>();
  readonly #stopTimers = new Map<Loop, () => void>();
  #sweep = { position: 0, beganMs: -Infinity };
  #session: MasterSession | null = null;
  #isEmpty = false;
  #memory: ShortMemory | null = null;
  #delayedBytes = 0;
  #failure: Refusal | null = null;
  #delayedFailure: { readonly text: string; readonly atMs: number } | null = null;
  #scanFailure: Refusal | null = null;
  #failingSinceMs: number | null = null;
  /** No round runs before this time, as long as the master carries no topic. */
  #idleUntilMs = -Infinity;
  #hasAlerts = false;
  /**
   * Whether this worker has reported its alerts yet. The first report is sent even if it is empty, to clear any alerts
   * that a previous worker has left.
   */
  #hasReported = false;
  #isClosed = false;
  /** The loops that have nothing to do. They set no timer, so a thousand idle masters cause no wake-ups. */
  readonly #parked = new Set<Loop>();

  constructor(group: BrokerGroup, shared: Shared) {
    this.#key = group.key;
    this.#shared = shared;
    this.#clock = new ClockWatch(shared.clock);
    const ports = { ...shared, nowMs: () => this.#nowMs() };
    this.#scan = new UndeclaredScan(group, ports);
    this.#vanishWatch = new VanishWatch(ports);
    this.#repeat('round', 0);
    this.#repeat('delivery', shared.timing.delayedMs);
  }

  /** Restarts the parked loops that have something to do again. It is called once a round. */
  wake(hasStateChanged: boolean, nowMs: number): void {
    const mayBeDue = hasStateChanged || nowMs >= this.#idleUntilMs;
    if (mayBeDue && this.#parked.has('round') && !this.#isIdle()) this.#repeat('round', 0);
    if (this.#parked.has('delivery') && this.#session?.isOpen() === true) this.#repeat('delivery', 0);
  }

  close(): void {
    this.#isClosed = true;
    for (const stop of this.#stopTimers.values()) stop();
    this.#session?.close();
    if (this.#hasAlerts)
      void this.#shared.nodeApi.submit({ type: 'streamAlerts', group: this.#key, alerts: [] });
  }

  /** Runs a loop's step repeatedly. The step returns the pause before its next run, or null to be parked. */
  #repeat(loop: Loop, delayMs: number): void {
    if (this.#isClosed) return;
    this.#parked.delete(loop);
    const run = async (): Promise<void> => {
      const step = loop === 'round' ? this.#round() : this.#deliverDelayed();
      const pauseMs = await step.catch((error: unknown) => {
        this.#shared.onBug(error);
        return this.#shared.timing.roundMs;
      });
      if (pauseMs === null) this.#parked.add(loop);
      else this.#repeat(loop, pauseMs * this.#stretch(loop));
    };
    this.#stopTimers.set(
      loop,
      this.#shared.timers.after(delayMs, () => void run()),
    );
  }

  #stretch(loop: Loop): number {
    const { mastersPerRound, pollsPerRound } = STREAM_LIMITS;
    return Math.max(1, this.#shared.carriers() / (loop === 'round' ? mastersPerRound : pollsPerRound));
  }

  #nowMs(): number {
    return this.#shared.clock.now().monotonicMs;
  }

  #topics(): readonly Topic[] {
    return this.#shared.catalog.topicsByGroup().get(this.#key) ?? [];
  }

  #isInForce(topic: Topic): boolean {
    return findTopic(this.#shared.nodeApi.state(), topic.cluster, topic.name) === topic;
  }

  #isIdle(): boolean {
    if (this.#scan.followDeclarations() && this.#failure === null) this.#idleUntilMs = -Infinity;
    return this.#topics().length === 0 && this.#nowMs() < this.#idleUntilMs;
  }

  async #round(): Promise<number | null> {
    for (const topic of this.#runs.keys()) if (!this.#isInForce(topic)) this.#runs.delete(topic);
    for (const topic of this.#busy) if (!this.#isInForce(topic)) this.#busy.delete(topic);
    const { roundMs, sweepMs } = this.#shared.timing;
    if (this.#isIdle()) return null;
    const maintained = await containBug(this.#maintainMaster(), this.#shared.onBug);
    this.#failure = maintained.ok ? null : maintained.refusal;
    if (!maintained.ok) this.#memory = null;
    if (this.#isClosed) this.#session?.close();
    else await this.#showAlerts();
    if (this.#topics().length > 0) this.#idleUntilMs = -Infinity;
    else if (!maintained.ok || !maintained.value) this.#rest();
    return this.#failure?.code === 'brokerRefused' ? sweepMs : roundMs;
  }

  /**
   * Closes the connection and postpones the next round. A master without topics keeps no connection while there is
   * nothing to do on it.
   */
  #rest(): void {
    const { masters, timing } = this.#shared;
    const idleMs = Math.max(
      timing.idleMs,
      (masters.size / STREAM_LIMITS.idleMastersPerRound) * timing.roundMs,
    );
    // A group without a master is retried every round. That costs nothing, and a group that is being adopted
    // is then scanned as soon as it has a master.
    const hasNoMaster = this.#session === null && this.#failure?.code === 'notActive';
    this.#idleUntilMs = this.#nowMs() + (hasNoMaster ? 0 : this.#hasAlerts ? timing.scanMs : idleMs);
    this.#isEmpty = false;
    this.#session?.close();
  }

  async #connect(): Promise<Result<MasterSession>> {
    if (this.#session?.isOpen() === true && this.#failure === null) return accepted(this.#session);
    this.#session?.close();
    const opened = await MasterSession.open(this.#shared.settings, this.#shared, this.#key);
    this.#session = opened.ok ? opened.value : null;
    if (this.#isClosed) this.#session?.close();
    return opened;
  }

  /** Runs one round. Returns true if the master has topics, delayed messages or an unfinished scan. */
  async #maintainMaster(): Promise<Result<boolean>> {
    const opened = await this.#connect();
    if (!opened.ok) return opened;
    const session = opened.value;
    const info = await session.look();
    if (!info.ok) return info;
    const hasTopics = this.#topics().length > 0;
    const memory = hasTopics ? shortMemoryOf(info.value) : null;
    // When memory becomes short, start the next sweep early, because the memory alert also needs the sizes of topics
    // without traffic.
    if (memory !== null && this.#memory === null) this.#sweep.beganMs = -Infinity;
    this.#memory = memory;
    this.#isEmpty = !session.hasKeys;
    await this.#scanFor(session);
    if (this.#isEmpty) return accepted(false);
    const hasWork = hasTopics ? accepted(true) : await hasDelayedMessages(session);
    if (!hasWork.ok) return hasWork;
    if (!hasWork.value) return accepted(this.#scan.isUnderWay);
    this.#delayedBytes =
      memory === null ? 0 : await this.#bytesOf(session, [delayedKey(session.group.cluster)]);
    const topics = this.#dueTopics();
    // Runs at least once, because delayed messages need jumps of the master's clock to be recorded even when no topic
    // is due.
    for (let at = 0; at === 0 || at < topics.length; at += STREAM_LIMITS.topicsAtOnce) {
      const askedMs = this.#nowMs();
      const time = await this.#clock.read(session);
      if (!time.ok) return time;
      // Refresh the state after reading the master's time. Only messages from before that time are trimmed, so every
      // consumer group that was declared before such a message is now known.
      if (topics.length > 0) await this.#shared.nodeApi.refresh();
      const place = { session, time: time.value, elapsedMs: () => this.#nowMs() - askedMs };
      // A topic whose settings have changed meanwhile waits for the next sweep. Otherwise its former retention
      // would trim messages that were written after the change.
      const batch = topics.slice(at, at + STREAM_LIMITS.topicsAtOnce).filter((one) => this.#isInForce(one));
      await Promise.all(batch.map((topic) => this.#maintainTopic({ ...place, topic })));
    }
    return hasWork;
  }

  /** A failed scan is recorded for an alert, but does not prevent trimming. */
  async #scanFor(session: MasterSession): Promise<void> {
    const advanced = await this.#scan.advance(session);
    this.#scanFailure = advanced.ok ? this.#scan.refusal : advanced.refusal;
    // The worker's copy of the state lags by about a second, and producers write to a queue as soon as it is declared.
    // So the alerts have to compare the scan's findings with declarations that were read after the scan.
    if (this.#scan.found.length > 0) await this.#shared.nodeApi.refresh();
  }

  /**
   * The topics for this round: the busy ones, and the next part of the sweep over all topics. Each of the two lists
   * is limited to this master's fraction of `queuesPerRound`.
   */
  #dueTopics(): readonly Topic[] {
    const { shareOf, timing } = this.#shared;
    const budget = STREAM_LIMITS.queuesPerRound * this.#stretch('round') * shareOf(this.#key);
    const withinBudget = (topics: Iterable<Topic>): Topic[] => {
      const taken: Topic[] = [];
      let queues = 0;
      for (const topic of topics) {
        if (queues >= budget) break;
        queues += queueCountOn(topic, this.#key);
        taken.push(topic);
      }
      return taken;
    };
    const all = this.#topics();
    if (this.#sweep.position >= all.length && this.#nowMs() - this.#sweep.beganMs >= timing.sweepMs)
      this.#sweep = { position: 0, beganMs: this.#nowMs() };
    const swept = withinBudget(all.slice(this.#sweep.position, this.#sweep.position + Math.ceil(budget)));
    this.#sweep.position += swept.length;
    const busy = withinBudget(this.#busy);
    for (const topic of busy) this.#busy.delete(topic);
    return [...new Set([...busy, ...swept])];
  }

  async #maintainTopic(place: Place): Promise<void> {
    const { session, topic } = place;
    const { onBug } = this.#shared;
    const found = await containBug(findStreams(session, topic), onBug);
    const compared = found.ok
      ? await containBug(this.#vanishWatch.look(session, topic, found.value), onBug)
      : found;
    const streams = compared.ok ? found : compared;
    if (streams.ok && streams.value.length === 0) {
      this.#runs.delete(topic);
      this.#unused.add(topic);
      return;
    }
    const run = this.#runs.get(topic) ?? { ...NEW_RUN };
    this.#runs.set(topic, run);
    this.#unused.delete(topic);
    run.consumerGroups = streams.ok ? consumerGroupsOn(streams.value) : null;
    const maintained = streams.ok
      ? await containBug(this.#maintainStreams(place, run, streams.value), onBug)
      : streams;
    run.failure = maintained.ok ? null : maintained.refusal;
  }

  /** The consumer groups on all masters of the topic. Null until each of those masters has been read once. */
  #foundGroups(topic: Topic): Result<readonly string[] | null> {
    const found: (readonly string[] | null)[] = [];
    for (const key of managedGroupsOf(this.#shared.nodeApi.state(), topic)) {
      const other = this.#shared.masters.get(key);
      if (other === undefined) return accepted(null);
      const run = other.#runs.get(topic);
      const names = other.#isEmpty || other.#unused.has(topic) ? [] : (run?.consumerGroups ?? null);
      const failure = other === this ? null : other.#failure;
      // No consumer group can be created while a broker group has no master, so the last reading is still
      // valid.
      if (failure !== null && (names === null || failure.code !== 'notActive'))
        return refused(failure.code, `Its consumer groups on ${key} are not known. ${failure.message}`);
      found.push(names);
    }
    return accepted(found.includes(null) ? null : found.flatMap((names) => names ?? []));
  }

  async #maintainStreams(
    place: Place,
    run: TopicRun,
    streams: readonly FoundStream[],
  ): Promise<Result<unknown>> {
    const { session, topic } = place;
    const { catalog, timing } = this.#shared;
    const cleared = await clearLeftoverCuts(session, this.#shared.nodeApi.state(), topic);
    if (!cleared.ok) return cleared;
    const found = this.#foundGroups(topic);
    const everywhere = found.ok ? found.value : null;
    const names = everywhere ?? consumerGroupsOn(streams);
    const knownGroups = (): readonly string[] => [...new Set([...names, ...catalog.declaredFor(topic)])];
    const keys = streams.filter(({ length }) => length > 0).map(({ key }) => key);
    const drops: number[] = [];
    const retained =
      everywhere === null
        ? accepted(NOTHING_RETAINED)
        : await applyRetention({
            ...place,
            streams: keys,
            nowMs: this.#nowMs(),
            lastSize: run.size,
            knownGroups,
            mayDrop: () =>
              this.#isInForce(topic) && this.#nowMs() - (run.warnedSinceMs ?? Infinity) >= timing.noticeMs,
            onDropped: (messages) => drops.push(messages),
          });
    if (retained.ok) run.size = retained.value.size;
    if (drops.length > 0) this.#noteDropped(topic, run, sum(drops));
    const { hold, nearLimit, removed, lastIds } = retained.ok ? retained.value : NOTHING_RETAINED;
    const deadLetters = await this.#deadLettersOf(session, topic, knownGroups());
    if (!deadLetters.ok) return deadLetters;
    const bytes = this.#memory === null ? 0 : await this.#bytesOf(session, keys);
    const hasReaders = knownGroups().length > 0;
    run.findings = { topic, hold, nearLimit, bytes, hasReaders, deadLetters: deadLetters.value };
    const messages = sum(streams.map(({ length }) => length));
    if (messages !== run.messages || removed > 0 || nearLimit !== null || everywhere === null)
      this.#markBusy(topic);
    run.messages = messages;
    this.#tellPositions(topic, streams, lastIds);
    const look = { session, topic, streams, lastIds, timing, nowMs: this.#nowMs() };
    const progress = await followProgress(look, run.progress);
    if (!progress.ok) return progress;
    run.progress = progress.value;
    return found.ok ? retained : found;
  }

  /** Marks the topic busy on all its masters, because trimming here depends on the consumer groups there. */
  #markBusy(topic: Topic): void {
    for (const { group } of topic.queues) {
      const master = this.#shared.masters.get(group);
      if (master !== undefined) master.#busy.add(topic);
    }
  }

  /**
   * Reports the read positions, from which the leader learns which consumers read without being registered with
   * pollux.
   */
  #tellPositions(topic: Topic, streams: readonly FoundStream[], lastIds: RetentionResult['lastIds']): void {
    const queues = streams.flatMap(({ key, queue, length, consumerGroups }) => {
      const lastId = length === 0 ? '0-0' : lastIds.get(key);
      return lastId === undefined ? [] : { topic: topic.name, queue, lastId, consumerGroups };
    });
    if (queues.length > 0) void this.#shared.nodeApi.submit({ type: 'queuesSeen', group: this.#key, queues });
  }

  #noteDropped(topic: Topic, run: TopicRun, messages: number): void {
    run.dropped = { messages: (run.dropped?.messages ?? 0) + messages, atMs: this.#nowMs() };
    const fields = { event: 'retention.dropped', group: this.#key, topic: topic.name, messages };
    this.#shared.logger.warn(fields, 'a retention limit dropped unacknowledged messages');
  }

  /** The estimated total size of the keys. Only alerts need it, so a failure counts as 0. */
  async #bytesOf(session: MasterSession, keys: readonly string[]): Promise<number> {
    const sizes = await measure(session, keys, STREAM_LIMITS.sizeSamples.estimate);
    return sizes.ok ? sum(sizes.value) : 0;
  }

  #deadLettersOf(
    session: MasterSession,
    topic: Topic,
    names: readonly string[],
  ): Promise<Result<TopicFindings['deadLetters']>> {
    return allOf(
      names.map(async (consumerGroup) => {
        const count = await countDeadLetters(session, topic, consumerGroup);
        if (!count.ok) return count;
        const key = deadLettersKey(topic.cluster, topic.name, consumerGroup);
        const bytes = count.value === 0 ? 0 : await this.#bytesOf(session, [key]);
        return accepted({ consumerGroup, count: count.value, bytes });
      }),
    );
  }

  async #deliverDelayed(): Promise<number | null> {
    const session = this.#session;
    const { roundMs, delayedMs } = this.#shared.timing;
    if (session === null || !session.isOpen()) return null;
    if (!session.hasKeys) return roundMs;
    const moving = moveDueMessages(session, () => this.#shared.clock.now().wallMs);
    const moved = await containBug(moving, this.#shared.onBug);
    if (!moved.ok) {
      const text = `Delayed messages are not delivered. ${moved.refusal.message}`;
      this.#delayedFailure = { text, atMs: this.#nowMs() };
      return roundMs;
    }
    return { none: roundMs, waiting: delayedMs, due: 0 }[moved.value];
  }

  #failureText(): string | null {
    if (this.#failure !== null)
      return this.#failure.code === 'notActive' || this.#topics().length === 0
        ? null
        : `Queues are not trimmed, and delayed messages are not delivered. ${this.#failure.message}`;
    for (const [{ name }, { failure }] of this.#runs)
      if (failure !== null) return `Topic ${name} is not trimmed. ${failure.message}`;
    if (this.#scanFailure !== null && this.#topics().length > 0)
      return `Undeclared Streams may be missed. ${this.#scanFailure.message}`;
    // A refused delayed message is retried only after a pause, so the failure is remembered across that
    // pause.
    const delayed = this.#delayedFailure;
    return delayed !== null && this.#nowMs() - delayed.atMs < this.#shared.timing.failingMs / 2
      ? delayed.text
      : null;
  }

  async #showAlerts(): Promise<void> {
    const { nodeApi, timing, applications } = this.#shared;
    const group = nodeApi.state().groups.get(this.#key);
    if (group === undefined) return;
    const nowMs = this.#nowMs();
    const failure = this.#failureText();
    this.#failingSinceMs = failure === null ? null : (this.#failingSinceMs ?? nowMs);
    const runs = [...this.#runs];
    const alerts = alertsOf({
      state: nodeApi.state(),
      ownership: applications(),
      group,
      topics: runs.flatMap(([, { findings }]) => findings ?? []),
      dropped: runs.flatMap(([topic, { dropped }]) =>
        dropped !== null && nowMs - dropped.atMs < timing.droppedShownMs ? { topic, ...dropped } : [],
      ),
      declared: this.#topics(),
      undeclared: this.#scan.found,
      vanished: this.#vanishWatch.recentLosses(),
      memory: this.#memory,
      stalls: runs.flatMap(([topic, { progress }]) => stallsOf(topic, progress, timing)),
      delayedBytes: this.#delayedBytes,
      heldMs: timing.heldMs,
      failure: nowMs - (this.#failingSinceMs ?? nowMs) >= timing.failingMs ? failure : null,
    });
    if (alerts.length === 0 && !this.#hasAlerts && this.#hasReported) return;
    this.#hasReported = true;
    this.#hasAlerts = true;
    const shown = await nodeApi.submit({ type: 'streamAlerts', group: this.#key, alerts });
    if (shown.ok) this.#hasAlerts = alerts.length > 0;
    for (const [topic, run] of runs) this.#noteWarning(topic, run, shown.ok);
  }

  /**
   * Starts the warning time that must pass before a retention limit drops messages. Also logs the topic, because
   * only the first few topics get an alert of their own.
   */
  #noteWarning(topic: Topic, run: TopicRun, isShown: boolean): void {
    const limit = run.findings?.nearLimit ?? null;
    if (limit === null) run.warnedSinceMs = null;
    if (limit === null || !isShown || run.warnedSinceMs !== null) return;
    run.warnedSinceMs = this.#nowMs();
    const fields = { event: 'retention.nearLimit', group: this.#key, topic: topic.name, limit };
    this.#shared.logger.warn(fields, 'a retention limit is about to drop unacknowledged messages');
  }
}
