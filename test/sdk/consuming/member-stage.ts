/** Members on a real server. The test gives their orders and routes, and can suspend them. */
import type { TestContext } from 'node:test';
import type { RouteAnswer } from '../../../src/contract/routes.ts';
import { accepted, type Refusal } from '../../../src/core/primitives/refusal.ts';
import { deadLettersKey, ownerKey, streamKey } from '../../../src/core/streams/keys.ts';
import type {
  ConsumerAssignment,
  QueueSet,
  RateShare,
  RetryPolicy,
  SessionReport,
} from '../../../src/core/streams/session-messages.ts';
import type { BatchHandler, Delivery, Handler, MemberSettings } from '../../../src/sdk/consuming/delivery.ts';
import { GroupMember } from '../../../src/sdk/consuming/group-member.ts';
import type { LeaseStandby, OpenBrokerLink, TierPort } from '../../../src/sdk/ports.ts';
import type { SdkEvent } from '../../../src/sdk/sdk-event.ts';
import { systemLinks, systemTime } from '../../../src/sdk/system-ports.ts';
import { eventually, WAIT_LIMIT_MS } from '../../support/eventually.ts';
import { startRedis } from '../../support/redis-server.ts';
import { producerOrders, routeAnswer, routeGroup } from '../fake-node.ts';

export const GROUP = 'billing';
export const STREAM = streamKey('default', 'orders', 0);
export const DEAD = deadLettersKey('default', 'orders', GROUP);
export const QUEUE: QueueSet = { topic: 'orders', group: 'a', queues: [0] };
export const RETRY: RetryPolicy = {
  maxAttempts: 3,
  firstRetryMs: 20,
  longestRetryMs: 1_000,
  whenOrdered: 'wait',
};

export const OWNER = ownerKey(STREAM, GROUP);
export const SHORT_LEASE = { times: { leaseMs: 400, claimPauseMs: { first: 20, longest: 20 } } };
export const AN_HOUR = { ...RETRY, firstRetryMs: 3_600_000, longestRetryMs: 3_600_000 };
export const attemptsOf = ({ seen }: TestMember): string[] =>
  seen.map(({ body, attempt }) => `${body} ${attempt}`);
export const hang = (): Promise<void> => gate().opened;

/** A handler whose disk is full: it ends only when its signal is aborted, and then rejects. */
export const untilAborted: BatchHandler = ([first]) =>
  new Promise((_, reject) => first?.signal.addEventListener('abort', () => reject(first.signal.reason)));

export function gate(): { readonly opened: Promise<void>; open(): void } {
  let open = (): void => undefined;
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { opened, open };
}

export const fieldsOf = (body: string): string[] => [
  'id',
  `id-${body.slice(0, 20)}`,
  'born',
  '1',
  'body',
  body,
];

type TestSettings = Partial<MemberSettings> & { readonly handler?: Handler };

export class TestMember {
  readonly member: GroupMember;
  readonly seen: Delivery[] = [];
  readonly batches: (readonly Delivery[])[] = [];
  readonly events: SdkEvent[] = [];
  report: SessionReport | null = null;
  orders: ConsumerAssignment;
  refusal: Refusal | null = null;
  problems: readonly Refusal[] = [];
  /** Added to its wall clock. */
  skewMs = 0;
  #share: RateShare | null = null;
  #suspension: ReturnType<typeof gate> | null = null;

  constructor(
    route: () => RouteAnswer,
    settings: TestSettings,
    orders: Partial<ConsumerAssignment>,
    openStandby?: () => LeaseStandby,
  ) {
    this.orders = { queues: [QUEUE], isPaused: false, retry: RETRY, maxInFlight: null, ...orders };
    const system = systemTime();
    const tier: TierPort = {
      route: async (topic) => accepted({ ...route(), topic }),
      report: async (report) => {
        this.report = report;
        if (report.holdMs > 0) await new Promise<void>((resolve) => system.after(10, resolve));
        if (this.refusal !== null) return { ok: false, refusal: this.refusal };
        const { orders: consumer, problems } = this;
        return accepted(
          producerOrders({
            orders: `${report.sequence}`,
            routesIndex: route().revision.index,
            consumer,
            problems,
            ...(this.#share && { shares: [this.#share] }),
          }),
        );
      },
    };
    const openLink: OpenBrokerLink = async (target) => {
      const opened = await systemLinks({})(target);
      if (opened.kind !== 'answered') return opened;
      const { call } = opened.value;
      return {
        ...opened,
        value: {
          ...opened.value,
          call: (command) =>
            this.#awake()
              .then(() => call(command))
              .finally(() => this.#awake()),
        },
      };
    };
    this.member = new GroupMember(
      {
        cluster: 'default',
        idc: 'idc-a',
        topics: ['orders'],
        consumerGroup: GROUP,
        member: 'same-name',
        application: 'test',
        onEvent: (event) => void this.events.push(event),
        maxBatchSize: 1,
        ...settings,
        times: {
          leaseMs: 2 * WAIT_LIMIT_MS,
          answerMs: WAIT_LIMIT_MS,
          blockMs: 2 * WAIT_LIMIT_MS,
          sweepMs: 2 * WAIT_LIMIT_MS,
          claimIdleMs: 2 * WAIT_LIMIT_MS,
          renewMs: 40,
          ...settings.times,
        },
        batchHandler: (messages) => {
          if (this.isSuspended) return new Promise(() => undefined);
          this.seen.push(...messages);
          this.batches.push(messages);
          if (settings.batchHandler !== undefined) return settings.batchHandler(messages);
          return messages[0] && settings.handler?.(messages[0]);
        },
      },
      {
        tier,
        openLink,
        ...(openStandby && { openStandby }),
        time: { ...system, now: () => ({ ...system.now(), wallMs: Date.now() + this.skewMs }) },
      },
    );
    this.member.start();
  }

  get bodies(): readonly string[] {
    return this.seen.map(({ body }) => String(body));
  }

  get isSuspended(): boolean {
    return this.#suspension !== null;
  }

  /** Nothing passes between it and the server, and no handler is called. Without `resume` this is a crash. */
  suspend(): void {
    this.#suspension ??= gate();
  }

  resume(): void {
    this.#suspension?.open();
    this.#suspension = null;
  }

  order(changes: Partial<ConsumerAssignment>): void {
    this.orders = { ...this.orders, ...changes };
  }

  limitRate(perSecond: number): void {
    this.#share = { name: GROUP, perSecond, isLimit: true };
  }

  async sees(count: number): Promise<void> {
    await eventually(`${count} handlers have begun`, () => this.seen.length >= count);
  }

  detailsOf(code: string): readonly string[] {
    return this.events.flatMap((event) => ('code' in event && event.code === code ? [event.detail] : []));
  }

  hears(code: string): Promise<string> {
    return eventually(`the member hears of ${code}`, () => this.detailsOf(code)[0] ?? null);
  }

  async #awake(): Promise<void> {
    await this.#suspension?.opened;
  }
}

export const startMaster = () => startRedis({ config: ['user w-1 on nopass ~* +@all'] });

export async function startStage(t: TestContext, { order = false } = {}) {
  const server = await startMaster();
  const client = server.client({ protocol: 2 });
  const members: TestMember[] = [];
  let route = routeAnswer(1, [routeGroup('a', server.address)], { order });
  t.after(async () => {
    await Promise.all(members.map(({ member }) => member.close(0)));
    for (const member of members) member.resume();
    await server.stop();
  });
  const pending = async (): Promise<number> => Number((await client.xpending(STREAM, GROUP))[0]);
  const renewals = async (): Promise<number> => Number(await client.hget(OWNER, 'renewals'));
  return {
    server,
    client,
    pending,
    /** How often the server has run a command, also within scripts. */
    calls: async (command: string): Promise<number> =>
      Number((await client.info('commandstats')).split(`cmdstat_${command}:calls=`)[1]?.split(',')[0] ?? 0),
    reroute: (group: Parameters<typeof routeGroup>[2], changes: Partial<RouteAnswer> = {}): void => {
      route = routeAnswer(route.revision.index + 1, [routeGroup('a', server.address, group)], {
        order,
        ...changes,
      });
    },
    join: (
      settings: TestSettings = {},
      orders: Partial<ConsumerAssignment> = {},
      openStandby?: () => LeaseStandby,
    ): TestMember => {
      const member = new TestMember(() => route, settings, orders, openStandby);
      members.push(member);
      return member;
    },
    write: (...bodies: readonly string[]) =>
      Promise.all(bodies.map((body) => client.xadd(STREAM, '*', ...fieldsOf(body)))),
    settled: () => eventually('nothing is pending', async () => (await pending()) === 0),
    /** Gives the owner the time to do what it must not. */
    renewed: async (): Promise<void> => {
      const before = await renewals();
      await eventually('the owner has renewed', async () => (await renewals()) >= before + 4);
    },
    deadLetters: async (): Promise<Record<string, string>[]> =>
      (await client.xrange(DEAD, '-', '+')).map(([, fields]) =>
        Object.fromEntries(
          fields.flatMap((name, at) => (at % 2 === 0 ? [[name, fields[at + 1] ?? '']] : [])),
        ),
      ),
  };
}
