/** One tier with real brokers of all three kinds. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { must } from '../../../src/core/primitives/assert.ts';
import { lookEvery } from '../../support/eventually.ts';
import { operate, prepareGround as prepareRedis, type Ground as RedisGround } from '../../support/ground.ts';
import { createSites, type Sites } from '../../support/sites.ts';
import type { Check } from '../governance/results.ts';
import type { Progress } from '../progress.ts';
import type { GroundPlan, RocketmqGround } from '../rocketmq/ground.ts';
import { findGrpcJars, type Jars, KAFKA, VERSIONS } from '../rocketmq/jars.ts';
import { rocketmqTierOf } from '../rocketmq/pollux-tier.ts';
import { prepareGround as prepareRocketmq } from '../rocketmq/prepare.ts';
import { PROXY_PORT, proxyAt } from '../rocketmq/proxy.ts';
import { type Kafka, prepareKafka, type ServerSettings } from './kafka/cluster.ts';
import { MONITOR_USER_LINE } from './maintenance-watch.ts';

/** The broker group or external cluster of each kind. */
export const PLACES = { streams: 'redis-a', rocketmq: 'rocket', kafka: 'events' } as const;
export type Kind = keyof typeof PLACES;
export const KINDS: readonly Kind[] = ['streams', 'rocketmq', 'kafka'];

export type KafkaGround = {
  readonly redis: RedisGround;
  readonly kafka: Kafka;
  readonly sites: Sites;
  readonly directory: string;
  pollux(line: string): Promise<string>;
  apply(name: string, sections: Readonly<Record<string, unknown>>, ...options: string[]): Promise<string>;
  close(): Promise<void>;
};

export type Ground = KafkaGround & { readonly rocketmq: RocketmqGround; readonly proxyAddress: string };

/** Many looks start a process or connect to brokers. */
const LOOK_EVERY_MS = 250;

/** Green unless `work` throws. */
export const checked = (what: string, work: () => Promise<void>): Promise<Check> =>
  work().then(
    () => ({ what, wrong: [] }),
    (error: unknown) => ({ what, wrong: [String(error)] }),
  );

const PLAN: GroundPlan = {
  sets: [
    {
      name: 'set-a',
      version: 'newest',
      idcs: ['idc-a', 'idc-b'],
      settings: {
        timerWheelEnable: true,
        enableMixedMessageType: true,
        minInSyncReplicas: 1,
        totalReplicas: 2,
      },
    },
    {
      name: 'set-b',
      version: 'newest',
      idcs: ['idc-b'],
      fixedRoles: true,
      settings: {
        timerWheelEnable: true,
        enableMixedMessageType: true,
        traceTopicEnable: true,
        transactionCheckInterval: 10_000,
      },
    },
  ],
};

type Closers = (() => Promise<unknown>)[];

async function closeAll(closers: Closers): Promise<void> {
  for (const close of closers.toReversed()) await close();
}

const nodeLoginsOf = ({ nodeLogin: { tls, sasl } }: Kafka) => [
  { name: PLACES.kafka, tls, sasl },
  { cluster: 'logins', name: 'by-plain', tls, sasl: { ...sasl, mechanism: 'PLAIN' } },
  { cluster: 'logins', name: 'wrong-user', tls, sasl: { ...sasl, username: 'nobody' } },
  { cluster: 'logins', name: 'wrong-name', tls: { ...tls, serverName: 'other.example' }, sasl },
];

/** The IDC of each Kafka broker, and further settings of all servers. */
type KafkaPlan = { readonly idcs: readonly string[]; readonly settings?: ServerSettings };

const THREE_BROKERS: KafkaPlan = { idcs: ['idc-a', 'idc-a', 'idc-b'] };

/** Starts the nodes and Redis. Kafka is only prepared. */
async function prepareTier(
  sites: Sites,
  directory: string,
  closers: Closers,
  plan = THREE_BROKERS,
): Promise<KafkaGround> {
  lookEvery(LOOK_EVERY_MS);
  const kafka = await prepareKafka(sites, directory, 'kafka', plan.idcs, plan.settings);
  closers.push(kafka.close);
  const machineFor = (site: string, name: string) => sites.host(site, name);
  const configuration = {
    kafka: { clusters: nodeLoginsOf(kafka) },
    governance: { report: { rocketmq: { oldest: '5.0.0' } } },
  };
  const redis = await prepareRedis({
    layout: [{ group: PLACES.streams, sites: ['idc-a', 'idc-b'] }],
    machineFor,
    redisConfig: [MONITOR_USER_LINE],
    tier: { machineFor, configuration },
  });
  closers.push(() =>
    Promise.all(redis.groups.flatMap(({ servers }) => servers.map((one) => one.redis.stop()))),
  );
  const apply: Ground['apply'] = (name, sections, ...options) => {
    const file = join(directory, `${name}.yaml`);
    writeFileSync(
      file,
      stringify({ name, owner: `team-${name}`, contact: `${name}@example.com`, class: 'S4', ...sections }),
    );
    return operate(redis, 'apply', file, ...options);
  };
  return {
    redis,
    kafka,
    sites,
    directory,
    apply,
    pollux: (line) => operate(redis, line),
    close: () => closeAll(closers),
  };
}

async function startKafka({ kafka, pollux }: KafkaGround, progress: Progress): Promise<void> {
  progress(`starting the brokers and the controller of Kafka ${KAFKA.version}`);
  await kafka.start();
  const addresses = kafka.brokers.map(({ address, idc }) => `--address ${address}@${idc}`);
  await pollux(`external-cluster set ${PLACES.kafka} kafka ${addresses.join(' ')}`);
}

/** The ground without RocketMQ, which starts in half the time. */
export async function startKafkaGround(progress: Progress, plan = THREE_BROKERS): Promise<KafkaGround> {
  const sites = await createSites();
  const directory = mkdtempSync(join(tmpdir(), 'pollux-kafka-'));
  const closers: Closers = [
    async () => rmSync(directory, { recursive: true, force: true }),
    () => sites.close(),
  ];
  try {
    const ground = await prepareTier(sites, directory, closers, plan);
    closers.push(() => ground.redis.tier.close());
    await startKafka(ground, progress);
    return ground;
  } catch (error) {
    await closeAll(closers);
    throw error;
  }
}

export async function startGround(jars: Jars, keep: boolean, progress: Progress): Promise<Ground> {
  const closers: Closers = [];
  const started: KafkaGround[] = [];
  try {
    const startTier = async (sites: Sites, directory: string) => {
      const prepared = await prepareTier(sites, directory, closers);
      started.push(prepared);
      return rocketmqTierOf(prepared.redis.tier, directory);
    };
    const rocketmq = await prepareRocketmq(jars, startTier, progress, { keep, planner: () => PLAN });
    closers.unshift(() => rocketmq.close());
    const ground = must(started[0], 'the nodes have started');
    const host = await rocketmq.sites.host('idc-a', 'proxy');
    const proxy = proxyAt(rocketmq, host, await findGrpcJars());
    closers.push(() => proxy.kill());
    progress(`starting the proxy of RocketMQ ${VERSIONS.newest}`);
    await proxy.start();
    const proxyAddress = `${host.address}:${PROXY_PORT}`;
    await ground.pollux(
      `external-cluster set ${PLACES.rocketmq} rocketmq --broker-set set-a --address ${proxyAddress}@idc-a`,
    );
    await startKafka(ground, progress);
    progress(`pollux external-cluster list\n${await ground.pollux('external-cluster list')}`);
    return { ...ground, rocketmq, proxyAddress };
  } catch (error) {
    await closeAll(closers);
    throw error;
  }
}
