/** What only Streams can tell: a write beyond the cut of a failover, a group that began later, and a trimmed entry. */
import { setTimeout as sleep } from 'node:timers/promises';
import { DEFAULT_CLUSTER } from '../../../../src/core/primitives/command-line.ts';
import { streamKey } from '../../../../src/core/streams/keys.ts';
import { Consumer, Producer } from '../../../../src/sdk/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { declareConsumerGroup, isWhole, type Ground as RedisGround } from '../../../support/ground.ts';
import { settles } from '../checks.ts';
import type { Ground } from '../ground.ts';
import type { Check } from '../results.ts';
import { masterOf } from '../streams.ts';
import { apply } from './files.ts';
import { find, unless } from './finding.ts';
import type { Tracker } from './tracking.ts';

const TOPIC = 'fates';
const GROUP = 'orders-b';
const STREAM = streamKey(DEFAULT_CLUSTER, TOPIC, 0);
const AWAY_MS = 4_000;
const onEvent = (): void => undefined;

/** The master takes a write that its slave never gets, and is then cut off from everybody. Returns the message's id. */
async function writeBeyondTheCut({ sites, tier }: Ground, redis: RedisGround): Promise<string> {
  await eventually(`${GROUP} is whole`, async () => isWhole(await redis.group(GROUP)));
  const master = await masterOf(redis, GROUP);
  const inspector = master.redis.client();
  const producer = new Producer({
    nodes: tier.urls,
    idc: master.site,
    retryUnknown: false,
    sendTimeoutMs: 2_000,
    onEvent,
  });
  await producer.send(TOPIC, { body: 'connects the producer' });
  const before = await inspector.xlen(STREAM);
  await sites.cut([master.id], 'idc-a');
  const sending = producer.send(TOPIC, { body: 'beyond the cut', key: 'order-9' });
  await eventually('the master has the write', async () => (await inspector.xlen(STREAM)) > before);
  inspector.disconnect();
  await sites.cut([master.id], 'witness');
  await sites.cut([master.id], ['pollux-b']);
  const outcome = await sending;
  await producer.close();
  if (outcome.kind !== 'unknown') throw new Error(`the send ended as ${outcome.kind}`);
  await eventually(`${GROUP} has a new master`, async () => (await masterOf(redis, GROUP)) !== master);
  // A master that returns while its first fence is still under way is fenced before a probe has seen its writes.
  await sleep(AWAY_MS);
  await sites.heal();
  return outcome.id;
}

export async function tryStreamsFates(
  ground: Ground,
  redis: RedisGround,
  tracker: Tracker,
): Promise<Check[]> {
  const consumerGroups = { 'fates-dies': { topics: [TOPIC], retry: { maxAttempts: 1 } } };
  await apply(ground, TOPIC, { topics: { [TOPIC]: { queues: { [GROUP]: 1 } } }, consumerGroups });
  const dies = await tracker.join(TOPIC, 'fates-dies', 'dies');
  const id = await tracker.send(TOPIC, {
    key: 'order-8',
    body: 'an order',
    traceparent: '',
    isDelayed: false,
  });
  await declareConsumerGroup(ground.admin, 'fates-late');
  const late = new Consumer({
    nodes: ground.tier.urls,
    idc: 'idc-a',
    topic: TOPIC,
    consumerGroup: 'fates-late',
    startFrom: 'latest',
    handler: async () => undefined,
    onEvent,
  });
  late.start();
  const told = async (...words: readonly string[]) =>
    (await find(ground, ...words)).map(({ fate, deliveries }) => [
      fate,
      ...deliveries.map(({ state }) => state),
    ]);
  const skipped = await settles('streams: a group that began later has skipped the message', async () =>
    unless('it is', await told(id), [['stored', 'dead', 'skipped']]),
  );
  await Promise.all([late.close(), dies.leave()]);

  const inspector = (await masterOf(redis, GROUP)).redis.client();
  await inspector.xtrim(STREAM, 'MAXLEN', 0).finally(() => inspector.disconnect());
  const removed = await settles('streams: a trimmed message is found by its dead letter', async () =>
    unless('it is', await told(id), [['removed', 'dead']]),
  );

  const cutId = await writeBeyondTheCut(ground, redis);
  const cutOff = await settles(
    "streams: a write beyond the cut is found in the old master's tail",
    async () =>
      unless(
        'by id and by key it is',
        [await told(cutId, '--topic', TOPIC), await told('order-9', '--topic', TOPIC)],
        [[['cutOff']], [['cutOff']]],
      ),
  );
  return [skipped, removed, cutOff];
}
