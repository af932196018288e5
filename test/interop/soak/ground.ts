/** One tier with Redis groups, RocketMQ sets and a gateway, at three sites with latency between them. */
import { must } from '../../../src/core/primitives/assert.ts';
import { eventually } from '../../support/eventually.ts';
import {
  declareConsumerGroup,
  prepareGround as prepareRedis,
  type Ground as RedisGround,
  taken,
  takenByLeader,
} from '../../support/ground.ts';
import { LiveHeaps } from '../../support/live-heaps.ts';
import { type PolluxProcess, startPollux } from '../../support/pollux-process.ts';
import { delaySites, type SiteDelay } from '../../support/site-delay.ts';
import type { Host, Sites } from '../../support/sites.ts';
import { environmentOf, PATIENT_CONSENSUS, type Tier } from '../../support/tier.ts';
import type { Progress } from '../progress.ts';
import type { GroundPlanner, RocketmqGround } from '../rocketmq/ground.ts';
import type { Jars } from '../rocketmq/jars.ts';
import { rocketmqTierOf } from '../rocketmq/pollux-tier.ts';
import { prepareGround as prepareRocketmq, type TierStarter } from '../rocketmq/prepare.ts';
import { topicOf } from '../rocketmq/topics.ts';
import {
  BLOCKING_GROUP,
  CARELESS_USER,
  CONSUMER_GROUP,
  GROUPS,
  MAX_CLIENTS,
  SETS,
  USUAL_LATENCY,
} from './layout.ts';
import { type Pager, startPager } from './pager.ts';

const CLIENT_POLL_MS = 2_000;
const GATEWAY_PORT = 7_410;
const QUEUES = 2;
/** The longest detection time under which the manual promises an alert within 20 s. */
const DETECTION_MS = 3_000;
/** Longer periods than the defaults, to save processor time. No setting of an alert is changed. */
const CONFIGURATION = {
  // By default the first snapshot would come after hours. Until then no fault would meet one, and the log would only grow.
  consensus: { ...PATIENT_CONSENSUS, heartbeatIntervalMs: 300, entriesBeforeSnapshot: 500 },
  redis: { steeringSecret: { file: 'steering-secret' }, probeIntervalMs: 400 },
  rocketmq: { clientPollMs: CLIENT_POLL_MS },
  governance: { webhooks: { operators: { environment: 'PAGER_URL' } } },
};
/** A degraded group has acknowledged writes that only its master holds, and the run may kill that master. */
const DURABLE = ['appendonly yes', 'appendfsync always'];

/** A process that a fault can hit. Its name is also that of its host. */
export type Target = {
  readonly name: string;
  readonly site: string;
  pid(): number;
  kill(): Promise<void>;
  start(): Promise<void>;
};
export type Server = Target & { readonly holder: string; readonly address: string };
type Gateway = Target & { readonly url: string };

/** What every profile has. */
export type SoakGround = {
  readonly sites: Sites;
  readonly tier: Tier;
  readonly rocketmq: RocketmqGround;
  /** Redis servers and RocketMQ brokers. */
  readonly servers: readonly Server[];
  readonly delay: SiteDelay;
};

export type MixedGround = SoakGround & {
  readonly redis: RedisGround;
  readonly gateway: Gateway;
  readonly heaps: LiveHeaps;
  readonly pager: Pager;
};

const planner: GroundPlanner = async (_directory, sites) => ({
  sets: SETS,
  client: {
    properties: { 'agent.pollMs': CLIENT_POLL_MS },
    hosts: {
      'idc-a': await sites.host('idc-a', 'client-idc-a'),
      'idc-b': await sites.host('idc-b', 'client-idc-b'),
    },
  },
});

async function startRedisGround(sites: Sites, heaps: LiveHeaps, pager: Pager): Promise<RedisGround> {
  const machineFor = (site: string, name: string) => sites.host(site, name);
  const redis = await prepareRedis({
    layout: GROUPS,
    queuesPerGroup: QUEUES,
    detectionMs: DETECTION_MS,
    redisConfig: [
      ...DURABLE,
      `maxclients ${MAX_CLIENTS}`,
      `user ${CARELESS_USER.username} on >${CARELESS_USER.password} ~* +@all`,
    ],
    machineFor,
    tier: {
      machineFor,
      configuration: CONFIGURATION,
      environment: { PAGER_URL: pager.url },
      processOptions: () => heaps.processOptions,
    },
  });
  await declareConsumerGroup(redis.admin, CONSUMER_GROUP);
  await takenByLeader(
    () =>
      redis.admin.call('groupChange', {
        parameters: { group: BLOCKING_GROUP },
        body: { onShortage: 'block' },
      }),
    `${BLOCKING_GROUP} blocks on shortage`,
  );
  return redis;
}

async function declareSetTopics({ admin }: RedisGround, { brokers, agents }: RocketmqGround): Promise<void> {
  for (const { name } of SETS) {
    const body = { name: topicOf(name), queues: [{ set: name, readQueues: QUEUES, writeQueues: QUEUES }] };
    const answer = await admin.call('rocketmqTopicAdd', { body });
    // A broker that has just started may answer late. The tier has stored the topic then, and keeps trying.
    const isLate =
      !answer.ok && answer.failure.kind === 'refused' && answer.failure.refusal.code === 'timedOut';
    if (!isLate) taken(answer, `topic add ${body.name}`);
  }
  for (const { name, address, place } of brokers)
    await eventually(`${name} has its topic`, () =>
      agents[place.idc].ask('hasTopic', address, topicOf(place.set)),
    );
}

function gatewayAt(host: Host, tier: Tier): Gateway {
  const address = `${host.address}:${GATEWAY_PORT}`;
  let running: PolluxProcess | undefined;
  return {
    name: host.name,
    site: host.site,
    url: `http://${address}`,
    pid: () => must(running, 'the gateway has started').pid,
    kill: async () => running?.kill(),
    start: async () => {
      const line = ['gateway', '--listen', address, '--idc', host.site];
      const started = startPollux(line, environmentOf(tier), host.command([]));
      running = started;
      await eventually('the gateway listens', () => started.printed().includes('"url"'));
    },
  };
}

const controlsOf = (server: Omit<Server, 'name' | 'site' | 'holder'>) => ({
  address: server.address,
  pid: () => server.pid(),
  kill: () => server.kill(),
  start: () => server.start(),
});

const redisServersOf = ({ groups }: RedisGround): Server[] =>
  groups.flatMap(({ name: holder, servers }) =>
    servers.map(({ id, site, redis }) => ({ name: id, site, holder, ...controlsOf(redis) })),
  );

export const brokerServersOf = ({ brokers }: RocketmqGround): Server[] =>
  brokers.map((broker) => ({
    name: broker.name,
    site: broker.place.idc,
    holder: broker.place.set,
    ...controlsOf(broker),
  }));

/** Prepares the ground, runs `work` on it, and removes it. */
export async function withGround<Result>(
  { jars, keep }: { readonly jars: Jars; readonly keep: boolean },
  progress: Progress,
  work: (ground: MixedGround) => Promise<Result>,
): Promise<Result> {
  const closers: (() => Promise<void>)[] = [];
  const heaps = new LiveHeaps();
  const started: Pick<MixedGround, 'redis' | 'pager'>[] = [];
  const startTier: TierStarter = async (sites, directory) => {
    const pager = await startPager(sites.callerAddress);
    closers.push(pager.close);
    const redis = await startRedisGround(sites, heaps, pager);
    started.push({ redis, pager });
    closers.push(redis.close);
    return rocketmqTierOf(redis.tier, directory);
  };
  try {
    const rocketmq = await prepareRocketmq(jars, startTier, progress, { keep, planner });
    closers.push(rocketmq.close);
    const { redis, pager } = must(started[0], 'the nodes have started');
    const { sites } = rocketmq;
    const { tier } = redis;
    const gateway = gatewayAt(await sites.host('idc-a', 'gateway'), tier);
    closers.push(gateway.kill);
    await Promise.all([gateway.start(), declareSetTopics(redis, rocketmq)]);
    const delay = await delaySites(sites, USUAL_LATENCY);
    closers.push(delay.heal);
    return await work({
      sites,
      tier,
      redis,
      rocketmq,
      servers: [...redisServersOf(redis), ...brokerServersOf(rocketmq)],
      gateway,
      delay,
      heaps,
      pager,
    });
  } finally {
    for (const close of closers.toReversed()) await close();
  }
}
