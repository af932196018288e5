import { Producer as KafkaProducer } from '@platformatic/kafka';
import Table from 'cli-table3';
import { Producer as RocketmqProducer } from 'rocketmq-client-nodejs';
import { Producer } from '../../../src/sdk/index.ts';
import { median, percentile } from '../../bench/samples.ts';
import type { Check } from '../governance/results.ts';
import type { Progress } from '../progress.ts';
import { type Ground, KINDS, PLACES } from './ground.ts';

const CALLERS = 64;
/** The JVMs of brokers and proxy get faster during their first thousands of messages. */
const WARM_UP_ROUNDS = 8;
const ROUNDS = 8;
const ROUND_MS = 2_500;
const BODY = 'x'.repeat(100);
const ignore = (): void => undefined;

type Speed = { readonly perSecond: number; readonly p99Ms: number };
type Send = () => Promise<unknown>;

async function timed(send: Send): Promise<Speed> {
  const durationsMs: number[] = [];
  const fromMs = performance.now();
  const caller = async (): Promise<void> => {
    for (let sentMs = fromMs; sentMs - fromMs < ROUND_MS; sentMs = performance.now()) {
      await send();
      durationsMs.push(performance.now() - sentMs);
    }
  };
  await Promise.all(Array.from({ length: CALLERS }, caller));
  return {
    perSecond: (1_000 * durationsMs.length) / (performance.now() - fromMs),
    p99Ms: percentile(durationsMs, 0.99),
  };
}

/** Returns the cells of one row. The second client of a round finds warmer brokers, so the order alternates. */
async function compare(ours: Send, peer: Send): Promise<string[]> {
  const ownSpeeds: Speed[] = [];
  const peerSpeeds: Speed[] = [];
  const clients = [
    { send: ours, speeds: ownSpeeds },
    { send: peer, speeds: peerSpeeds },
  ];
  for (let round = -WARM_UP_ROUNDS; round < ROUNDS; round += 1) {
    for (const { send, speeds } of round % 2 === 0 ? clients : clients.toReversed()) {
      const speed = await timed(send);
      if (round >= 0) speeds.push(speed);
    }
  }
  const ownRate = median(ownSpeeds.map(({ perSecond }) => perSecond));
  const peerRate = median(peerSpeeds.map(({ perSecond }) => perSecond));
  return [
    ownRate.toFixed(0),
    median(ownSpeeds.map(({ p99Ms }) => p99Ms)).toFixed(0),
    peerRate.toFixed(0),
    (ownRate / peerRate).toFixed(2),
  ];
}

export async function compareSpeeds(
  { redis: { tier }, kafka, proxyAddress, apply }: Ground,
  progress: Progress,
): Promise<Check[]> {
  await apply('speed', {
    topics: Object.fromEntries(
      KINDS.map((kind) => [
        `speed-${kind}`,
        { queues: { [PLACES[kind]]: 4 }, limits: { smoothAbovePerSecond: 'off' } },
      ]),
    ),
  });
  const sdk = new Producer({ nodes: tier.urls, kafka: kafka.login, idc: 'idc-a', sendTimeoutMs: 30_000 });
  const bySdk =
    (kind: string): Send =>
    async () => {
      const outcome = await sdk.send(`speed-${kind}`, { body: BODY });
      if (outcome.kind !== 'acknowledged') throw new Error(JSON.stringify(outcome));
    };
  for (const kind of KINDS) await bySdk(kind)();
  const ownKafka = new KafkaProducer(kafka.stock);
  const ownRocketmq = new RocketmqProducer({
    endpoints: proxyAddress,
    namespace: '',
    topic: 'speed-rocketmq',
    logger: { info: ignore, warn: ignore, error: ignore },
  });
  await ownRocketmq.startup();
  const body = Buffer.from(BODY);
  const pairs = [
    [
      'the SDK on Kafka',
      '@platformatic/kafka',
      bySdk('kafka'),
      () => ownKafka.send({ messages: [{ topic: 'speed-kafka', value: body }], acks: -1 }),
    ],
    [
      'the SDK on RocketMQ',
      'rocketmq-client-nodejs',
      bySdk('rocketmq'),
      () => ownRocketmq.send({ topic: 'speed-rocketmq', body }),
    ],
  ] as const;
  const table = new Table({
    head: ['ours', 'peer', 'ours, a second', 'p99, ms', 'peer, a second', 'ratio'],
    style: { head: [], border: [], compact: true },
  });
  try {
    for (const [what, peer, ours, theirs] of pairs) {
      progress(`measuring ${what}`);
      table.push([what, peer, ...(await compare(ours, theirs))]);
    }
    return [
      {
        what: `sends of ${CALLERS} callers are measured`,
        wrong: [],
        shown: table.toString(),
      },
    ];
  } finally {
    await Promise.all([sdk.close(), ownKafka.close()]);
  }
}
