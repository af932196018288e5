/** One tier with real brokers of all three kinds. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { must } from '../../../src/core/primitives/assert.ts';
import { WAIT_LIMIT_MS } from '../../support/eventually.ts';
import { operate, prepareGround as prepareRedis, type Ground as RedisGround } from '../../support/ground.ts';
import { type Check, within } from '../governance/results.ts';
import type { Progress } from '../outcome.ts';
import type { GroundPlan, RocketmqGround } from '../rocketmq/ground.ts';
import { findGrpcJars, type Jars, KAFKA, VERSIONS } from '../rocketmq/jars.ts';
import { rocketmqTierOf } from '../rocketmq/pollux-tier.ts';
import { prepareGround as prepareRocketmq } from '../rocketmq/prepare.ts';
import { PROXY_PORT, proxyAt } from '../rocketmq/proxy.ts';
import { type Kafka, prepareKafka } from './kafka.ts';

/** The broker group or external cluster of each kind. */
export const PLACES = { streams: 'redis-a', rocketmq: 'rocket', kafka: 'events' } as const;
export type Kind = keyof typeof PLACES;
export const KINDS: readonly Kind[] = ['streams', 'rocketmq', 'kafka'];

export type Ground = {
  readonly redis: RedisGround;
  readonly rocketmq: RocketmqGround;
  readonly kafka: Kafka;
  readonly proxyAddress: string;
  pollux(line: string): Promise<string>;
  apply(name: string, sections: Readonly<Record<string, unknown>>, ...options: string[]): Promise<string>;
};

/** Like `eventually`, but it looks seldom enough for looks that start a process or connect to brokers. */
export async function until(what: string, isTrue: () => Promise<boolean>): Promise<void> {
  let failure = '';
  const look = () =>
    isTrue().catch((error: unknown) => {
      failure = ` (${String(error)})`;
      return false;
    });
  if (!(await within(WAIT_LIMIT_MS, look))) throw new Error(`not in time: ${what}${failure}`);
}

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

export async function withGround<Value>(
  jars: Jars,
  keep: boolean,
  progress: Progress,
  work: (ground: Ground) => Promise<Value>,
  withKafka = true,
): Promise<Value> {
  const closers: (() => Promise<unknown>)[] = [];
  const started: RedisGround[] = [];
  try {
    const rocketmq = await prepareRocketmq(
      jars,
      async (sites, directory) => {
        const machineFor = (site: string, name: string) => sites.host(site, name);
        const redis = await prepareRedis({
          layout: [{ group: PLACES.streams, sites: ['idc-a', 'idc-b'] }],
          machineFor,
          tier: { machineFor, configuration: { governance: { report: { rocketmq: { oldest: '5.0.0' } } } } },
        });
        started.push(redis);
        closers.push(() =>
          Promise.all(redis.groups.flatMap(({ servers }) => servers.map((one) => one.redis.stop()))),
        );
        return rocketmqTierOf(redis.tier, directory);
      },
      progress,
      { keep, planner: () => PLAN },
    );
    closers.push(() => rocketmq.close());
    const redis = must(started[0], 'the nodes have started');
    const host = await rocketmq.sites.host('idc-a', 'proxy');
    const [proxy, kafka] = [
      proxyAt(rocketmq, host, await findGrpcJars()),
      await prepareKafka(rocketmq.sites, rocketmq.directory, 'kafka', ['idc-a', 'idc-a', 'idc-b']),
    ];
    closers.push(() => proxy.kill(), kafka.kill);
    progress(`starting the proxy of RocketMQ ${VERSIONS.newest}`);
    await proxy.start();
    const proxyAddress = `${host.address}:${PROXY_PORT}`;
    await operate(
      redis,
      `external-cluster set ${PLACES.rocketmq} rocketmq --broker-set set-a --address ${proxyAddress}@idc-a`,
    );
    if (withKafka) {
      progress(`starting three brokers of Kafka ${KAFKA.version}`);
      await kafka.start();
      await operate(
        redis,
        `external-cluster set ${PLACES.kafka} kafka ${kafka.brokers.map(({ address, idc }) => `--address ${address}@${idc}`).join(' ')}`,
      );
    }
    progress((await operate(redis, 'external-cluster list')).replace(/^/, 'pollux external-cluster list\n'));
    const apply: Ground['apply'] = (name, sections, ...options) => {
      const file = join(rocketmq.directory, `${name}.yaml`);
      writeFileSync(
        file,
        stringify({ name, owner: `team-${name}`, contact: `${name}@example.com`, class: 'S4', ...sections }),
      );
      return operate(redis, 'apply', file, ...options);
    };
    return await work({
      redis,
      rocketmq,
      kafka,
      proxyAddress,
      apply,
      pollux: (line) => operate(redis, line),
    });
  } finally {
    for (const close of closers.toReversed()) await close();
  }
}
