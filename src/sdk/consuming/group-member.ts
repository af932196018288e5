/**
 * One member of a consumer group. It learns from the pollux nodes which queues it should read and where their masters
 * are, and hands both to a reader for each broker group. All its I/O goes through the interfaces of `ports.ts`, so that
 * the simulator can run it.
 */

import type { RouteAnswer, RouteGroup } from '../../contract/routes.ts';
import { pauseMs } from '../../core/primitives/instant.ts';
import { allowsReads } from '../../core/primitives/permissions.ts';
import type { Refusal } from '../../core/primitives/refusal.ts';
import {
  ALLOCATION_RULE,
  type ConsumerAssignment,
  type ConsumerReport,
  DEFAULT_RETRY_POLICY,
  queuesIn,
  type SessionAssignment,
  setsOf,
} from '../../core/streams/session-messages.ts';
import {
  heartbeatGroupRefusal,
  isHeartbeatGroup,
} from '../../governance/brokers/streams/client/heartbeat-groups.ts';
import { isOpenFor, type OpenSource } from '../external/port.ts';
import type { LeaseStandby, OpenBrokerLink, TierPort, TimePort } from '../ports.ts';
import { Session } from '../session.ts';
import type { MemberSettings } from './delivery.ts';
import { ExternalReaders } from './external-readers.ts';
import { GroupStart } from './group-start.ts';
import { HandlerPool } from './handler-pool.ts';
import { CONSUMER_TIMES } from './limits.ts';
import { masterOf } from './master-access.ts';
import { MasterReader, type WantedQueue } from './master-reader.ts';
import type { MemberContext } from './queue-work.ts';
import { Sleeper } from './waiting.ts';

type MemberPorts = {
  readonly time: TimePort;
  readonly tier: TierPort;
  readonly openLink: OpenBrokerLink;
  /** Opens the thread that renews leases. Without it, no lease is renewed while the event loop is blocked. */
  readonly openStandby?: () => LeaseStandby;
  /** Connects to a topic at an external cluster. Without it, only Streams are read. */
  readonly openSource?: OpenSource;
  /** The kinds of external cluster that `openSource` cannot open, because their package is missing. */
  readonly lacksPackages?: readonly string[];
};

const isNewer = (one: RouteAnswer, other: RouteAnswer): boolean =>
  ((one.revision.restoredEpoch ?? 0) - (other.revision.restoredEpoch ?? 0) ||
    one.revision.index - other.revision.index) > 0;

export class GroupMember {
  readonly #settings: MemberSettings;
  readonly #ports: MemberPorts;
  readonly #context: MemberContext;
  readonly #session: Session;
  readonly #routes = new Map<string, RouteAnswer>();
  /** The reader of each broker group. The map is bounded by the broker groups that routes have named. */
  readonly #readers = new Map<string, MasterReader>();
  /** The sleep between route refreshes. Each topic has its own, so that a missing topic does not slow the others. */
  readonly #routeSleepers: ReadonlyMap<string, Sleeper>;
  readonly #closeSleeper: Sleeper;
  readonly #groupStart: GroupStart;
  readonly #external: ExternalReaders;
  #assignment: ConsumerAssignment = {
    queues: [],
    isPaused: false,
    retry: DEFAULT_RETRY_POLICY,
    maxInFlight: null,
  };
  #toldQueues: string | null = null;
  #routesIndex: number | null = null;
  #deniedTopics: readonly string[] = [];
  #isStarted = false;
  #isAdjustmentPlanned = false;
  #closing: Promise<void> | null = null;
  /** Set at the end of closing. Routes are refreshed until then, so that the last handlers survive a failover. */
  #isClosed = false;

  constructor(settings: MemberSettings, ports: MemberPorts) {
    const { time } = ports;
    const times = { ...CONSUMER_TIMES, ...settings.times };
    const tell = ({ code, message, topic }: Refusal & { readonly topic?: string }): void =>
      settings.onEvent({ type: 'problem', code, detail: message, ...(topic !== undefined && { topic }) });
    this.#settings = settings;
    this.#ports = ports;
    this.#routeSleepers = new Map(settings.topics.map((topic) => [topic, new Sleeper(time)]));
    this.#closeSleeper = new Sleeper(time);
    this.#session = new Session(
      {
        application: settings.application,
        idc: settings.idc,
        describe: () => ({
          topics: settings.topics,
          consumer: this.#report(),
          ...(settings.demand && { gateway: settings.demand.address() }),
        }),
        diagnose: () => ({ lacksPackages: ports.lacksPackages }),
        onAssignment: (assignment) => this.#onAssignment(assignment),
        onRefusal: (refusal) => this.#onRefusal(refusal),
        onProblem: tell,
      },
      ports,
    );
    if (settings.demand !== undefined) settings.demand.sessionId = this.#session.id;
    const pool = new HandlerPool(
      settings,
      time,
      times.paceMs,
      this.#session.pacers.of(settings.consumerGroup),
    );
    this.#context = {
      settings,
      times,
      time,
      openLink: ports.openLink,
      openStandby: ports.openStandby,
      pool,
      meter: this.#session.meter,
      retry: () => this.#assignment.retry,
      isClosing: () => this.#closing !== null,
      tell,
    };
    this.#groupStart = new GroupStart(this.#context, () => this.#planAdjustment());
    this.#external = new ExternalReaders(this.#context, ports.openSource);
  }

  /** Starts the session and the refreshing of routes. Further calls do nothing. */
  start(): void {
    if (this.#isStarted || this.#closing !== null) return;
    this.#isStarted = true;
    this.#session.start();
    for (const [topic, sleeper] of this.#routeSleepers) void this.#followRoute(topic, sleeper);
  }

  /** Begins no more handlers, waits for those that run, releases the queues and ends the session. */
  close(timeoutMs = this.#context.times.closeMs): Promise<void> {
    this.#closing ??= this.#close(timeoutMs);
    return this.#closing;
  }

  async #close(timeoutMs: number): Promise<void> {
    this.#groupStart.close();
    const external = this.#external.close(timeoutMs);
    const readers = [...this.#readers.values()];
    for (const reader of readers) reader.assign([], 'stopping');
    if (readers.some(({ isEmpty }) => !isEmpty)) await this.#closeSleeper.sleep(timeoutMs);
    await external;
    if (this.#context.pool.running > 0) {
      const message = 'The consumer was closed before the handler ended, so the message comes again.';
      this.#context.tell({ code: 'timedOut', message });
      for (const reader of readers) reader.giveUpHandlers({ code: 'timedOut', message });
      await this.#closeSleeper.sleep(this.#context.times.closeGraceMs);
    }
    this.#isClosed = true;
    this.#refreshRoutes();
    for (const reader of readers) reader.abandon();
    await this.#session.leave();
  }

  #report(): ConsumerReport {
    return {
      consumerGroup: this.#settings.consumerGroup,
      member: this.#settings.member,
      allocationRule: ALLOCATION_RULE,
      assigned: this.#assignment.queues,
      held: setsOf([...this.#readers.values(), this.#external].flatMap((reader) => reader.held())),
      runningHandlers: this.#context.pool.running + this.#context.pool.givenUp,
    };
  }

  #onAssignment({ consumer, routesIndex, deniedTopics = [] }: SessionAssignment): void {
    if (deniedTopics.join() !== this.#deniedTopics.join()) this.#planAdjustment();
    this.#deniedTopics = deniedTopics;
    if (this.#routesIndex !== routesIndex) this.#refreshRoutes();
    this.#routesIndex = routesIndex;
    if (consumer !== null) this.#applyAssignment(consumer);
  }

  /**
   * Handles a refused session report. The member gives up its queues only if its consumer group is not declared. After
   * any other refusal, the last assignment stays in force.
   */
  #onRefusal({ code, message }: Refusal): void {
    if (this.#closing !== null) return;
    this.#settings.onEvent({ type: 'nodesRefused', code, detail: message });
    if (code === 'unknownConsumerGroup' && this.#assignment.queues.length > 0)
      this.#applyAssignment({ ...this.#assignment, queues: [] });
  }

  #applyAssignment(assignment: ConsumerAssignment): void {
    if (this.#closing !== null) return;
    const { onEvent } = this.#settings;
    const hasPauseChanged = assignment.isPaused !== this.#assignment.isPaused;
    const queues = JSON.stringify(assignment.queues);
    const haveQueuesChanged = queues !== this.#toldQueues;
    this.#assignment = assignment;
    this.#toldQueues = queues;
    this.#context.pool.limitTo(assignment.maxInFlight);
    if (hasPauseChanged || haveQueuesChanged) this.#adjustReaders();
    if (hasPauseChanged) onEvent({ type: 'paused', isPaused: assignment.isPaused });
    if (haveQueuesChanged) onEvent({ type: 'allocated', queues: [...queuesIn(assignment.queues)] });
  }

  #refreshRoutes(): void {
    for (const sleeper of this.#routeSleepers.values()) sleeper.wake();
  }

  async #followRoute(topic: string, sleeper: Sleeper): Promise<void> {
    const { time, times } = this.#context;
    let failures = 0;
    while (!this.#isClosed) {
      const refusal = await this.#refresh(topic);
      if (this.#isClosed) return;
      if (refusal === null) {
        failures = 0;
        await sleeper.sleep(times.refreshMs);
        continue;
      }
      failures += 1;
      this.#settings.onEvent({ type: 'nodesRefused', code: refusal.code, detail: refusal.message });
      const pauses = refusal.code === 'notActive' ? times.masterPauseMs : times.refusedPauseMs;
      await sleeper.sleep(pauseMs(pauses, failures) * (1 - time.random() / 2));
    }
  }

  /** Fetches the topic's route. Returns null if all of this member's queues of the topic can be read. */
  async #refresh(topic: string): Promise<Refusal | null> {
    const answer = await this.#ports.tier.route(topic);
    if (!answer.ok) return answer.refusal;
    if (this.#isClosed) return null;
    // Without its group in the route, a queue gets no connection.
    const unreadable = answer.value.groups.find(isHeartbeatGroup);
    const route = {
      ...answer.value,
      groups: answer.value.groups.filter((group) => !isHeartbeatGroup(group)),
    };
    const before = this.#routes.get(topic);
    this.#routes.set(topic, route);
    if (JSON.stringify(before) !== JSON.stringify(route)) this.#planAdjustment();
    const { index } = route.revision;
    if (before?.revision.index !== index) this.#settings.onEvent({ type: 'routeChanged', topic, index });
    if (!allowsReads(route.permission))
      return {
        code: 'notPermitted',
        message: `Topic ${topic} has the permission \`${route.permission}\`, so nobody may read it.`,
      };
    if (unreadable !== undefined) return heartbeatGroupRefusal('read', topic, unreadable.group);
    const waiting = this.#assignment.queues.find((set) => {
      if (set.topic !== topic) return false;
      const shown = route.groups.find(({ group }) => group === set.group);
      return shown === undefined ? route.near !== 'strict' : shown.master === null;
    });
    return waiting === undefined
      ? null
      : { code: 'notActive', message: `Broker group ${waiting.group} has no master at the moment.` };
  }

  /**
   * Schedules one `#adjustReaders` for the next event loop turn, as the routes of many topics often change together.
   */
  #planAdjustment(): void {
    if (this.#isAdjustmentPlanned) return;
    this.#isAdjustmentPlanned = true;
    this.#ports.time.after(0, () => {
      this.#isAdjustmentPlanned = false;
      this.#adjustReaders();
    });
  }

  #adjustReaders(): void {
    const groups = new Map<string, { route: RouteAnswer; shown: RouteGroup; wanted: WantedQueue[] }>();
    const readable = new Set<string>();
    const granted = [...this.#routes.values()].filter(({ topic }) => !this.#deniedTopics.includes(topic));
    for (const route of this.#routes.values()) {
      if (granted.includes(route) && this.#mayRead(route)) readable.add(route.topic);
      for (const shown of route.groups) {
        const known = groups.get(shown.group);
        if (known === undefined || isNewer(route, known.route))
          groups.set(shown.group, { route, shown, wanted: [] });
      }
    }
    for (const place of queuesIn(this.#assignment.queues)) {
      const route = this.#routes.get(place.topic);
      // The route of a topic with `near: strict` leaves out the broker groups of other IDCs.
      const isListed = route?.groups.some(({ group }) => group === place.group);
      if (
        route !== undefined &&
        isListed &&
        readable.has(route.topic) &&
        isOpenFor(route, place.group, this.#settings.consumerGroup)
      )
        groups.get(place.group)?.wanted.push({ ...place, isOrdered: route.order });
    }
    if (this.#toldQueues !== null && this.#closing === null)
      this.#external.follow(this.#assignment.isPaused ? [] : granted);
    for (const group of new Set([...groups.keys(), ...this.#readers.keys()])) {
      const reader = this.#readerOf(group);
      const { shown, wanted = [] } = groups.get(group) ?? {};
      if (shown !== undefined) reader.follow(masterOf(shown));
      if (this.#closing === null) reader.assign(wanted, this.#assignment.isPaused ? 'stopping' : 'draining');
    }
  }

  /**
   * Whether the topic may be read. Nothing is read before the first assignment, so a consumer group that pollux refuses
   * creates no keys on the masters.
   */
  #mayRead(route: RouteAnswer): boolean {
    const isAtWork = this.#toldQueues !== null && this.#closing === null;
    return isAtWork && allowsReads(route.permission) && this.#groupStart.admits(route);
  }

  #readerOf(group: string): MasterReader {
    const { consumerGroup, member } = this.#settings;
    const reader =
      this.#readers.get(group) ??
      new MasterReader(group, this.#context, {
        cluster: this.#settings.cluster,
        claimant: { consumerGroup, member, session: this.#session.id },
        start: (topic) => this.#groupStart.of(topic),
        onDoubt: () => this.#refreshRoutes(),
        onHeldChanged: () => {
          if (this.#closing === null) this.#session.reportNow();
          else if ([...this.#readers.values()].every(({ isEmpty }) => isEmpty)) this.#closeSleeper.wake();
        },
      });
    this.#readers.set(group, reader);
    return reader;
  }
}
