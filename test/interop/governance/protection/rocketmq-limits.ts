/** Rate limits on RocketMQ: our Java library keeps them, and a topic with stock producers is alerted and stopped. */
import { z } from 'zod';
import { taken } from '../../../support/ground.ts';
import { CLUSTER, type RocketmqGround } from '../../rocketmq/ground.ts';
import { settles } from '../checks.ts';
import type { Ground } from '../ground.ts';
import type { Check } from '../results.ts';
import { apply } from './files.ts';
import { settlesAt } from './streams-limits.ts';
import { joinOnRocketmq } from './tracking.ts';

const countsSchema = z.object({ sent: z.int(), failed: z.int() });
const ALERT_MS = 90_000;

const declare = (ground: Ground, name: string, limits: Readonly<Record<string, unknown>>): Promise<void> =>
  apply(ground, name, {
    cluster: CLUSTER,
    topics: { [name]: { queues: { 'set-b': 2 }, limits } },
    consumerGroups: { [name]: { topics: [name], limits: { perSecond: 40 } } },
  });

async function withLibrary(ground: Ground, rocketmq: RocketmqGround): Promise<Check[]> {
  const topic = 'library-limited';
  const agents = Object.values(rocketmq.agents);
  await declare(ground, topic, { perSecond: 120 });
  for (const agent of agents) await agent.ask('flood', 'start', topic, topic, 'library');
  const watcher = await joinOnRocketmq(rocketmq, topic, topic, 'limited');
  const sent = async (): Promise<number> =>
    (await Promise.all(agents.map((agent) => agent.ask('flood', 'counts', topic)))).reduce(
      (sum: number, counts) => sum + countsSchema.parse(counts).sent,
      0,
    );
  const checks = [
    await settlesAt('rocketmq: two producers with the Java library share 120 a second', 120, sent),
    await settlesAt(
      'rocketmq: a consumer with the Java library keeps to 40 a second',
      40,
      async () => (await watcher.seen()).length,
    ),
  ];
  await Promise.all([watcher.leave(), ...agents.map((agent) => agent.ask('flood', 'stop', topic))]);
  return checks;
}

async function withStockProducer(ground: Ground, { agents }: RocketmqGround): Promise<Check[]> {
  const topic = 'stock-limited';
  const agent = agents['idc-b'];
  await declare(ground, topic, { perSecond: 20 });
  await agent.ask('flood', 'start', topic, topic, 'stock');
  const counts = async () => countsSchema.parse(await agent.ask('flood', 'counts', topic));
  const unlessRaised = async (wanted: string): Promise<string[]> => {
    const { alerts } = taken(await ground.admin.call('alertList', { query: {} }), 'the alerts');
    return alerts.some(({ name, message }) => name === wanted && message.includes(topic))
      ? []
      : [`no alert ${wanted}`];
  };
  const alerted = await settles(
    'rocketmq: a stock producer over the limit is an alert',
    () => unlessRaised('productionOverLimit'),
    ALERT_MS,
  );
  await declare(ground, topic, { perSecond: 20, stopWritesFor: '10m' });
  const ruled = await settles(
    'rocketmq: the rule stopWritesFor stops the topic, which is an alert',
    () => unlessRaised('writesStopped'),
    ALERT_MS,
  );
  const stopped = await settlesAt(
    'rocketmq: the brokers refuse its writes',
    0,
    async () => (await counts()).sent,
  );
  await declare(ground, topic, {});
  await ground.pollux('topic', 'stop-writes', topic, '--for', '5s');
  const { sent } = await counts();
  const ended = await settles("rocketmq: an owner's stop ends at its time", async () =>
    (await counts()).sent > sent ? [] : ['nothing is written'],
  );
  await agent.ask('flood', 'stop', topic);
  return [alerted, ruled, stopped, ended];
}

export const tryRocketmqLimits = async (ground: Ground, rocketmq: RocketmqGround): Promise<Check[]> => [
  ...(await withLibrary(ground, rocketmq)),
  ...(await withStockProducer(ground, rocketmq)),
];
