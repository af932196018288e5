/** One producer and one consumer against bare ioredis and BullMQ. Each sends all its messages first, and then consumes them. */
import { randomUUID } from 'node:crypto';
import { Queue, Worker } from 'bullmq';
import type { Redis } from 'ioredis';
import { must } from '../../../src/core/primitives/assert.ts';
import { streamKey } from '../../../src/core/streams/keys.ts';
import { CONSUMER_LIMITS } from '../../../src/sdk/consuming/limits.ts';
import { Consumer, Producer } from '../../../src/sdk/index.ts';
import { SDK_LIMITS } from '../../../src/sdk/limits.ts';
import { eventually } from '../../support/eventually.ts';
import { declareConsumerGroup, QUEUES_PER_GROUP, TOPIC } from '../../support/ground.ts';
import { LOOPBACK } from '../../support/machine.ts';
import { median, percentile, rounded } from '../samples.ts';
import { BODY, IDC, IN_FLIGHT, inLanes, type Stage, sendOne, started, withCommas } from './stage.ts';

const READERS = 'readers';
const WAIT_MS = 10_000;
const STREAMS = Array.from({ length: QUEUES_PER_GROUP }, (_, queue) => streamKey('default', TOPIC, queue));
/** A consumer's clock starts after these messages, so that connecting counts for nobody. */
const FIRST_READ = STREAMS.length * CONSUMER_LIMITS.entriesPerTake.most;

type Speed = { readonly perSecond: number; readonly p99Ms: number };
type Turn = { readonly send: Speed; readonly consume: Speed };

async function timeSends(count: number, send: (nth: number) => Promise<unknown>): Promise<Speed> {
  const durationsMs: number[] = [];
  const fromMs = performance.now();
  await inLanes(count, async (nth) => {
    const sentMs = performance.now();
    await send(nth);
    durationsMs.push(performance.now() - sentMs);
  });
  return { perSecond: (count * 1_000) / (performance.now() - fromMs), p99Ms: percentile(durationsMs, 0.99) };
}

/** The p99 is of the time that {@link IN_FLIGHT} messages in a row take. */
async function timeHandlers(
  count: number,
  start: (handler: () => Promise<void>) => { close(): Promise<unknown> },
): Promise<Speed> {
  const marksMs: number[] = [];
  let handled = 0;
  const consumer = start(async () => {
    handled += 1;
    if (handled >= FIRST_READ && (handled % IN_FLIGHT === 0 || handled === count))
      marksMs.push(performance.now());
  });
  await eventually(`${count} messages are handled`, () => handled >= count).finally(() => consumer.close());
  const stepsMs = marksMs.slice(1).map((markMs, at) => markMs - (marksMs[at] ?? 0));
  return {
    perSecond: ((count - FIRST_READ) * 1_000) / ((marksMs.at(-1) ?? 0) - (marksMs[0] ?? 0)),
    p99Ms: percentile(stepsMs, 0.99),
  };
}

async function throughSdk({ ground }: Stage, count: number): Promise<Turn> {
  const tier = { nodes: ground.tier.urls, idc: IDC };
  const producer = new Producer(tier);
  const send = await timeSends(count, () => sendOne(producer, TOPIC)).finally(() => producer.close());
  const consume = await timeHandlers(count, (handler) =>
    started(
      new Consumer({
        ...tier,
        topic: TOPIC,
        consumerGroup: READERS,
        member: 'only',
        maxInFlight: IN_FLIGHT,
        handler,
      }),
    ),
  );
  return { send, consume };
}

/** Acknowledgements travel with the next read, so a batch costs one round trip. */
async function readBare(client: Redis, handler: () => Promise<void>): Promise<void> {
  const read = [
    'GROUP',
    READERS,
    'only',
    'COUNT',
    CONSUMER_LIMITS.entriesPerTake.most,
    'STREAMS',
    ...STREAMS,
    ...STREAMS.map(() => '>'),
  ];
  for (let acknowledging: Promise<number>[] = []; ; ) {
    const [reply] = await Promise.all([client.call('XREADGROUP', read), ...acknowledging]);
    if (reply === null) return;
    const batches = reply as [stream: string, entries: [id: string, fields: string[]][]][];
    await Promise.all(batches.flatMap(([, entries]) => entries.map(handler)));
    acknowledging = batches.map(([stream, entries]) =>
      client.xack(stream, READERS, ...entries.map(([id]) => id)),
    );
  }
}

async function throughIoredis({ master }: Stage, count: number): Promise<Turn> {
  const clients = Array.from({ length: SDK_LIMITS.writeConnections.near }, () =>
    master.client({ protocol: 2 }),
  );
  const clientOf = (nth: number): Redis => must(clients[nth % clients.length], 'there are connections');
  const send = await timeSends(count, async (nth) => {
    const stream = STREAMS[nth % STREAMS.length] ?? '';
    const [, replicas] = await Promise.all([
      clientOf(nth).xadd(stream, '*', 'id', randomUUID(), 'born', Date.now(), 'body', BODY),
      clientOf(nth).wait(1, WAIT_MS),
    ]);
    if (replicas < 1) throw new Error('the slave did not acknowledge a write');
  });
  for (const stream of STREAMS) await clientOf(0).xgroup('CREATE', stream, READERS, '0');
  const consume = await timeHandlers(count, (handler) => {
    const reading = readBare(clientOf(0), handler);
    return { close: () => reading };
  });
  for (const client of clients) client.disconnect();
  return { send, consume };
}

async function throughBullmq({ master }: Stage, count: number): Promise<Turn> {
  const connection = { host: LOOPBACK.address, port: master.port };
  const queue = new Queue(TOPIC, { connection, defaultJobOptions: { removeOnComplete: true } });
  const send = await timeSends(count, () => queue.add('order', BODY)).finally(() => queue.close());
  const consume = await timeHandlers(
    count,
    (handler) => new Worker(TOPIC, handler, { connection, concurrency: IN_FLIGHT }),
  );
  return { send, consume };
}

const CONTENDERS = { sdk: throughSdk, ioredis: throughIoredis, bullmq: throughBullmq } as const;
type Contender = keyof typeof CONTENDERS;

export type Throughput = Readonly<Record<Contender, Turn>>;
export type ThroughputSize = {
  readonly messages: number;
  readonly rounds: number;
  readonly bullmqRounds: number;
};

const medianSpeed = (speeds: readonly Speed[]): Speed => ({
  perSecond: Math.round(median(speeds.map(({ perSecond }) => perSecond))),
  p99Ms: rounded(median(speeds.map(({ p99Ms }) => p99Ms))),
});

const medianTurn = (turns: readonly Turn[]): Turn => ({
  send: medianSpeed(turns.map(({ send }) => send)),
  consume: medianSpeed(turns.map(({ consume }) => consume)),
});

const shown = ({ perSecond, p99Ms }: Speed): string =>
  `${withCommas(perSecond).padStart(7)}/s, p99 ${p99Ms.toFixed(1).padStart(5)} ms`;

export async function measureThroughput(stage: Stage, size: ThroughputSize): Promise<Throughput> {
  await declareConsumerGroup(stage.ground.admin, READERS);
  const turns: Record<Contender, Turn[]> = { sdk: [], ioredis: [], bullmq: [] };
  for (let round = 1; round <= size.rounds; round += 1) {
    const order: Contender[] = round % 2 === 0 ? ['sdk', 'ioredis'] : ['ioredis', 'sdk'];
    if (round <= size.bullmqRounds) order.push('bullmq');
    for (const name of order) {
      const turn = await CONTENDERS[name](stage, size.messages);
      await stage.inspector.del(...STREAMS);
      turns[name].push(turn);
      stage.progress(
        `  round ${round}, ${name.padEnd(7)}  sends ${shown(turn.send)}   consumes ${shown(turn.consume)}`,
      );
    }
  }
  return { sdk: medianTurn(turns.sdk), ioredis: medianTurn(turns.ioredis), bullmq: medianTurn(turns.bullmq) };
}
