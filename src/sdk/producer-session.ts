/** A producer's session. It runs in the background. Only the first delayed message and a first burst wait for it. */
import { hostname } from 'node:os';
import { nameSchema } from '../contract/scalars.ts';
import type { Refusal } from '../core/primitives/refusal.ts';
import { originOf } from '../core/streams/origin.ts';
import { REPORT_LIMITS } from '../core/streams/session-messages.ts';
import { kindsWithoutClient } from './external/installed-clients.ts';
import { pause, SDK_LIMITS } from './limits.ts';
import { PASSING_REFUSALS } from './node-http.ts';
import type { RouteClient, RouteClientOptions } from './route-client.ts';
import type { SdkListener } from './sdk-event.ts';
import { SendFailures } from './send-failures.ts';
import type { SendOutcome } from './send-outcome.ts';
import { SendQueue } from './send-queue.ts';
import { type ClientMeter, Session } from './session.ts';
import { systemTier, systemTime } from './system-ports.ts';
import { WriteGrants } from './write-grants.ts';

const unconfirmed = (why: string): string =>
  `The tier has not confirmed that it delivers delayed messages. ${why}`;

export class ProducerSession {
  readonly meter: ClientMeter;
  readonly grants: WriteGrants;
  /** The topics for which the last report had no grant. */
  deniedTopics: readonly string[] = [];
  /**
   * Why delayed messages are refused. Null once pollux has accepted a session report, which shows that the tier runs
   * and will deliver them.
   */
  delayRefusal: Refusal | null = { code: 'noLeader', message: unconfirmed('No node has answered yet.') };
  readonly #session: Session;
  readonly #topics = new Set<string>();
  readonly #failures = new SendFailures(() => performance.now());
  readonly #queues = new Map<string, SendQueue>();
  /** The topics of the report that is under way. */
  #reported: readonly string[] = [];
  /** Who sends, as each message records it: the application and its host. */
  readonly origin: string;

  constructor(application: string, options: RouteClientOptions, routes: RouteClient, onEvent: SdkListener) {
    const onProblem = ({ code, message }: Refusal): void =>
      onEvent({ type: 'problem', code, detail: message });
    const lacksPackages = kindsWithoutClient();
    const presence = { isBackground: true };
    this.grants = new WriteGrants(application, options);
    this.origin = originOf(String(application), hostname());
    this.#session = new Session(
      {
        application,
        idc: routes.idc.ok ? routes.idc.value : null,
        describe: () => {
          this.#reported = [...this.#topics];
          // The nodes check the grants of the reported topics, and the leader alerts a topic's owner only for those.
          const topics = new Set([...this.#reported, ...this.#failures.report().map(({ topic }) => topic)]);
          return { topics: [...topics].slice(0, REPORT_LIMITS.topics), consumer: null };
        },
        diagnose: () => ({ failingSends: this.#failures.report(), lacksPackages }),
        onProblem,
        onAssignment: ({ shares, deniedTopics = [] }) => {
          this.deniedTopics = deniedTopics;
          this.delayRefusal = null;
          this.#settleQueues(shares !== undefined);
        },
        onRefusal: (refusal) => {
          this.#settleQueues(false);
          this.delayRefusal &&= { code: refusal.code, message: unconfirmed(refusal.message) };
          if (!PASSING_REFUSALS.has(refusal.code)) onProblem(refusal);
        },
      },
      { time: systemTime(presence), tier: systemTier(options, routes, presence) },
    );
    this.meter = this.#session.meter;
  }

  /** Adds a topic to the session's reports. The first call starts the session. */
  use(topic: string): void {
    if (this.#topics.has(topic) || this.#topics.size >= REPORT_LIMITS.topics) return;
    this.#topics.add(topic);
    this.#session.start();
    this.#session.reportNow();
  }

  /** Records how a send has ended. Lasting failures start the session of a producer that has never had a route. */
  noteOutcome(topic: string, outcome: SendOutcome): void {
    const isInUse = this.#topics.has(topic);
    // The nodes would refuse a whole report for one invalid name.
    if (!isInUse && !nameSchema.safeParse(topic).success) return;
    this.#failures.note(topic, outcome);
    if (!isInUse && this.#failures.isLasting(topic)) this.#session.start();
  }

  /** Null beyond the topics that a report can name. */
  queueOf(topic: string): SendQueue | null {
    const known = this.#queues.get(topic);
    if (known !== undefined || this.#queues.size >= REPORT_LIMITS.topics) return known ?? null;
    const queue = new SendQueue(topic, this.#session.pacers.of(topic));
    this.#queues.set(topic, queue);
    return queue;
  }

  /** Tells the topic's waiting sends the rate limit in its route; null if there is no limit, or no route. */
  noteLimit(topic: string, limitPerSecond: number | null): void {
    this.#queues.get(topic)?.noteLimit(limitPerSecond, performance.now());
  }

  /** Ends the sends that wait for a share. */
  closeQueues(): void {
    for (const queue of this.#queues.values()) queue.close();
  }

  #settleQueues(hasShares: boolean): void {
    for (const topic of this.#reported) this.#queues.get(topic)?.settle(hasShares);
  }

  async leave(): Promise<void> {
    // The session's timers do not keep the process alive, so hold a normal timer while the application awaits this.
    const left = new AbortController();
    void this.#session.leave().then(() => left.abort());
    await pause(SDK_LIMITS.leaveMs, left.signal);
  }
}
