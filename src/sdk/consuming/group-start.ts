/**
 * Applies `startFrom` only to a consumer group that is new to a topic.
 *
 * Before its first claim, a member asks all masters of the topic whether any queue has the group. If none has, it
 * records a starting point beside every queue. A claim creates the group at that point, or at the beginning of a
 * queue without one. No member claims before all points are recorded. So a member that finds the group on one queue
 * can rely on the points of all others.
 */
import type { RouteAnswer, RouteGroup } from '../../contract/routes.ts';
import { type Instant, pauseMs } from '../../core/primitives/instant.ts';
import { ownerKey, streamKey } from '../../core/streams/keys.ts';
import { FIND_GROUP, RECORD_START } from '../../core/streams/ownership-scripts.ts';
import type { BrokerReply } from '../ports.ts';
import { describeError } from '../sdk-event.ts';
import { deniesScripts, masterOf, openMaster, problemOf } from './master-access.ts';
import { FROM_THE_BEGINNING, type Start, startWords } from './queue-store.ts';
import type { MemberContext } from './queue-work.ts';
import { BrokerError, Sleeper, type TimedLink } from './waiting.ts';

/** The connections for one round of questions to the masters, by broker group. All topics share them. */
type Links = Map<string, Promise<TimedLink>>;
type Failure = { readonly shown: RouteGroup; readonly error: BrokerError };

export class GroupStart {
  readonly #context: MemberContext;
  readonly #startedAt: Instant;
  readonly #onDecided: () => void;
  readonly #sleeper: Sleeper;
  readonly #undecided = new Map<string, { readonly route: RouteAnswer; readonly sinceMs: number }>();
  /**
   * The topics whose starting point is settled. `recorded`: it is stored at the masters. `perQueue`: the Redis user may
   * not run scripts, so each claim applies `startFrom` by itself.
   */
  readonly #decided = new Map<string, 'recorded' | 'perQueue'>();
  readonly #links: Links = new Map();
  #isAsking = false;

  constructor(context: MemberContext, onDecided: () => void) {
    this.#context = context;
    this.#startedAt = context.time.now();
    this.#onDecided = onDecided;
    this.#sleeper = new Sleeper(context.time);
  }

  /** Whether queues of the topic may be claimed. If not, the masters are asked, and `onDecided` follows. */
  admits(route: RouteAnswer): boolean {
    if (this.#ownStart() === FROM_THE_BEGINNING || this.#decided.has(route.topic)) return true;
    const known = this.#undecided.get(route.topic);
    const sinceMs = known?.sinceMs ?? this.#context.time.now().monotonicMs;
    this.#undecided.set(route.topic, { route, sinceMs });
    if (!this.#isAsking) void this.#askUntilDecided();
    else if (known?.route !== route) this.#sleeper.wake();
    return false;
  }

  /** The position at which a claim creates the consumer group on a queue that has no recorded starting point. */
  of(topic: string): Start {
    return this.#decided.get(topic) === 'perQueue' ? this.#ownStart() : FROM_THE_BEGINNING;
  }

  close(): void {
    this.#undecided.clear();
    this.#closeLinks();
    this.#sleeper.wake();
  }

  /** `latest` means the time at which the member started, so recording it late skips no message that was sent since. */
  #ownStart(): Start {
    const { settings, time } = this.#context;
    const { startFrom } = settings;
    if (typeof startFrom === 'object')
      return { kind: 'at', ms: startFrom.getTime(), wallMs: startFrom.getTime() };
    if (startFrom !== 'latest') return FROM_THE_BEGINNING;
    const { monotonicMs, wallMs } = this.#startedAt;
    return { kind: 'ago', ms: Math.floor(time.now().monotonicMs - monotonicMs), wallMs };
  }

  async #askUntilDecided(): Promise<void> {
    this.#isAsking = true;
    for (let round = 1; this.#undecided.size > 0; round += 1) {
      await Promise.all([...this.#undecided.values()].map(({ route, sinceMs }) => this.#ask(route, sinceMs)));
      this.#closeLinks();
      if (this.#undecided.size > 0)
        await this.#sleeper.sleep(pauseMs(this.#context.times.connectPauseMs, round));
    }
    this.#isAsking = false;
  }

  async #ask(route: RouteAnswer, sinceMs: number): Promise<void> {
    const { time, times } = this.#context;
    const { topic, groups } = route;
    const silent = await this.#atEach(topic, groups, async (shown) => {
      if ((await this.#run(FIND_GROUP, topic, shown)) === 1) this.#decide(topic, 'recorded');
    });
    const waitedMs = time.now().monotonicMs - sinceMs;
    // Continue without unreachable masters after a while, as a member may never reach another IDC. Keep waiting for a
    // broker group that has no master.
    const mayGoOn =
      waitedMs >= times.startWaitMs &&
      silent.length < groups.length &&
      silent.every(({ shown }) => shown.master !== null);
    if (mayGoOn || waitedMs >= times.leaseMs / 2) this.#tell(topic, silent, mayGoOn);
    if (silent.length > 0 && !mayGoOn) return;
    const answered = groups.filter((group) => !silent.some(({ shown }) => shown === group));
    const failed = await this.#atEach(topic, answered, (shown) => this.#run(RECORD_START, topic, shown));
    if (failed.length === 0 && groups.length > 0) this.#decide(topic, 'recorded');
    else if (waitedMs >= times.leaseMs / 2) this.#tell(topic, failed, false);
  }

  async #atEach(
    topic: string,
    groups: readonly RouteGroup[],
    work: (shown: RouteGroup) => Promise<unknown>,
  ): Promise<readonly Failure[]> {
    const failures: Failure[] = [];
    const attempt = async (shown: RouteGroup): Promise<void> => {
      try {
        if (this.#undecided.has(topic)) await work(shown);
      } catch (thrown) {
        const error = thrown instanceof BrokerError ? thrown : new BrokerError('lost', describeError(thrown));
        if (deniesScripts(this.#context, error)) this.#decide(topic, 'perQueue');
        failures.push({ shown, error });
      }
    };
    await Promise.all(groups.map(attempt));
    return failures;
  }

  async #run(script: string, topic: string, shown: RouteGroup): Promise<BrokerReply> {
    const { cluster, consumerGroup } = this.#context.settings;
    const master = masterOf(shown);
    if (master === null) throw new BrokerError('lost', 'the route names no master');
    const opening = this.#links.get(shown.group) ?? openMaster(this.#context, master, 'start');
    this.#links.set(shown.group, opening);
    const keys = Array.from({ length: Math.max(shown.readQueues, shown.writeQueues) }, (_, queue) =>
      streamKey(cluster, topic, queue),
    ).flatMap((stream) => [stream, ownerKey(stream, consumerGroup)]);
    const link = await opening;
    return link.run(script, keys, [consumerGroup, '', startWords(this.#ownStart())]);
  }

  #decide(topic: string, how: 'recorded' | 'perQueue'): void {
    if (!this.#undecided.delete(topic)) return;
    this.#decided.set(topic, how);
    this.#onDecided();
  }

  #tell(topic: string, [failure]: readonly Failure[], mayGoOn: boolean): void {
    if (failure === undefined || !this.#undecided.has(topic)) return;
    const { settings, tell } = this.#context;
    const { code, message } = problemOf(failure.shown.group, failure.error);
    const outcome = mayGoOn
      ? `No other master knows ${settings.consumerGroup}, so it counts as new to topic ${topic}, and \`startFrom\` applies.`
      : `Topic ${topic} is not read until its masters have said whether ${settings.consumerGroup} is new to it.`;
    tell({ code, message: `${outcome} ${message}` });
  }

  #closeLinks(): void {
    for (const opening of this.#links.values())
      opening.then(
        (link) => link.close(),
        () => undefined,
      );
    this.#links.clear();
  }
}
