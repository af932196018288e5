/** For each kind of broker, two that are set up alike: one under a tier with topics, and one under the peer. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { must } from '../../../src/core/primitives/assert.ts';
import { streamKey } from '../../../src/core/streams/keys.ts';
import { AdminClient } from '../../../src/sdk/admin-client.ts';
import { CLUSTER, type GroundPlan, SITES } from '../../interop/rocketmq/ground.ts';
import { findJars } from '../../interop/rocketmq/jars.ts';
import { rocketmqTierOf } from '../../interop/rocketmq/pollux-tier.ts';
import { prepareGround as prepareRocketmq, type TierStarter } from '../../interop/rocketmq/prepare.ts';
import { startStockTier } from '../../interop/rocketmq/stock-tier.ts';
import { prepareKafka } from '../../interop/topics/kafka/cluster.ts';
import { ANSWER_TIMEOUT_MS, eventually } from '../../support/eventually.ts';
import { operate, prepareGround as prepareRedis, taken } from '../../support/ground.ts';
import { createSites, type Sites } from '../../support/sites.ts';
import { startTier, type Tier } from '../../support/tier.ts';
import type { Progress, Size } from '../benchmark.ts';
import { startSentinelSystem } from '../writing/sentinel-system.ts';

const TOPICS = Array.from({ length: 10 }, (_, nth) => `idle-${nth}`);
const QUEUES = 4;

const readerOf = (topic: string): string => `${topic}-reader`;

export type Stage = {
  readonly size: Size;
  readonly progress: Progress;
  readonly hasPeer: boolean;
  /** They end what was started, and are called in reverse order. */
  readonly closers: (() => Promise<unknown>)[];
};

export type Twins = {
  readonly broker: string;
  readonly peer: string;
  readonly pid: number;
  readonly peerPid: number | null;
  /** Resolves once the tier's probes and samples of its broker succeed. */
  awaitGoverned(): Promise<unknown>;
};

/** Declares the topics on `group`, each with a consumer group. Returns {@link Twins.awaitGoverned}. */
async function govern(tier: Tier, cluster: string, group: string): Promise<Twins['awaitGoverned']> {
  const application = {
    name: 'idle',
    cluster,
    owner: 'team-idle',
    contact: 'idle@example.com',
    class: 'S4',
    topics: Object.fromEntries(TOPICS.map((name) => [name, { queues: { [group]: QUEUES } }])),
    consumerGroups: Object.fromEntries(TOPICS.map((name) => [readerOf(name), { topics: [name] }])),
  };
  const file = join(tier.directory, 'idle.yaml');
  writeFileSync(file, stringify(application));
  // An apply fails until the broker has taken all topics, and the next one continues.
  await eventually(`${group} has the topics`, () => operate({ tier }, 'apply', file));
  const admin = new AdminClient({ nodes: tier.urls, token: tier.token, timeoutMs: ANSWER_TIMEOUT_MS });
  return () =>
    eventually(`the tier probes and samples ${group}`, async () => {
      const { groups } = taken(await admin.call('inspectionGet', { query: {} }), 'the inspection');
      const found = groups.find((one) => one.group === group);
      if (found?.light === 'ok' && found.written.perSecond === 0) return true;
      throw new Error(JSON.stringify(found));
    });
}

const startTierAt = (sites: Sites, configuration = {}): Promise<Tier> =>
  startTier({ machineFor: (site, name) => sites.host(site, name), configuration });

/** Only the master has the timer wheel, with its default flush, because each wheel takes a large part of a core. */
const ROCKETMQ_PLAN: GroundPlan = {
  sets: [
    {
      name: 'set-a',
      version: 'newest',
      idcs: ['idc-a', 'idc-b'],
      // The brokers have to be alike under both tiers.
      hasPlugIn: false,
      settings: (position) => ({
        totalReplicas: 2,
        timerWheelEnable: position === 0,
        timerFlushIntervalMs: 1_000,
      }),
    },
  ],
};

async function rocketmq({ size, progress, hasPeer, closers }: Stage): Promise<Twins> {
  const jars = await findJars(progress);
  if ('why' in jars) throw new Error(jars.why);
  const start = async (starter: TierStarter) => {
    const options = { times: 'default', planner: () => ROCKETMQ_PLAN } as const;
    const ground = await prepareRocketmq(jars, starter, progress, options);
    closers.push(() => ground.close());
    const master = await ground.master('set-a');
    if (master.place.position !== 0)
      throw new Error('the broker without a timer wheel has become the master');
    return { tier: ground.tier, pid: master.pid() };
  };
  const stockSites = size === 'full' ? SITES : SITES.slice(0, 1);
  const stock = hasPeer
    ? await start((sites, directory) => startStockTier(sites, jars, directory, 'jRaft', stockSites))
    : null;
  const ours = await start(async (sites, directory) => rocketmqTierOf(await startTierAt(sites), directory));
  return {
    broker: 'RocketMQ master',
    peer: 'stock name servers and controllers',
    pid: ours.pid,
    peerPid: stock?.pid ?? null,
    awaitGoverned: await govern(must(ours.tier.pollux, 'this tier is ours'), CLUSTER, 'set-a'),
  };
}

async function kafka({ hasPeer, closers }: Stage): Promise<Twins> {
  const directory = mkdtempSync(join(tmpdir(), 'pollux-idle-'));
  closers.push(async () => rmSync(directory, { recursive: true, force: true }));
  const sites = await createSites();
  closers.push(() => sites.close());
  const prepare = async (name: string) => {
    const cluster = await prepareKafka(sites, directory, name, ['idc-a']);
    closers.push(cluster.close);
    return cluster;
  };
  const ours = await prepare('events');
  const unwatched = hasPeer ? await prepare('alone') : null;
  await Promise.all([ours.start(), unwatched?.start()]);
  const broker = must(ours.brokers[0], 'the cluster has a broker');
  const tier = await startTierAt(sites, { kafka: { clusters: [{ name: 'events', ...ours.nodeLogin }] } });
  closers.push(() => tier.close());
  await operate({ tier }, `external-cluster set events kafka --address ${broker.address}@${broker.idc}`);
  return {
    broker: 'Kafka broker',
    peer: 'no tier',
    pid: broker.process.pid(),
    peerPid: unwatched?.brokers[0]?.process.pid() ?? null,
    awaitGoverned: await govern(tier, 'default', 'events'),
  };
}

async function redis({ hasPeer, closers }: Stage): Promise<Twins> {
  const name = 'orders-a';
  const sites = ['idc-a', 'idc-a', 'idc-b'] as const;
  // Without an append-only file, the probes of an idle master would be dry runs.
  const redisConfig = ['appendonly yes', 'repl-diskless-sync-delay 0'];
  const ours = await prepareRedis({
    layout: [{ group: name, sites }],
    redisConfig,
    tier: { timing: 'default' },
  });
  closers.push(() => ours.close());
  const awaitGoverned = await govern(ours.tier, 'default', name);
  const sentinels = hasPeer
    ? await startSentinelSystem({ groups: [{ name, sites }], redisConfig, waitCount: 0 })
    : null;
  closers.push(async () => sentinels?.close());
  const master = must(ours.groups[0]?.servers[0], 'the group has a master').redis;
  // The leader maintains only the Streams that exist.
  const client = master.client();
  for (const topic of TOPICS)
    for (let queue = 0; queue < QUEUES; queue += 1)
      await client.xgroup('CREATE', streamKey('default', topic, queue), readerOf(topic), 0, 'MKSTREAM');
  client.disconnect();
  return {
    broker: 'Redis master',
    peer: 'three Sentinels',
    pid: master.pid(),
    peerPid: sentinels === null ? null : (await sentinels.masterOf(name)).redis.pid(),
    awaitGoverned,
  };
}

/** In the order of their start. Redis is last, because starting JVMs could make its servers seem silent. */
export const TWINS = { kafka, rocketmq, redis } as const;
