/**
 * Times sends through the SDK and through a broker's own client, in turns, and prints the figures as JSON. It is a
 * process of its own because `node:test` tracks every promise, which slows a client by the number of its promises.
 */
import { Producer as KafkaProducer } from '@platformatic/kafka';
import { Producer as RocketmqProducer } from 'rocketmq-client-nodejs';
import { Producer } from '../../../../src/sdk/index.ts';
import { median, percentile } from '../../../bench/samples.ts';
import type { Kafka } from '../kafka/cluster.ts';

export type SendsOrder = {
  readonly kind: 'kafka' | 'rocketmq';
  readonly topic: string;
  readonly callers: number;
  readonly nodes: readonly string[];
  readonly kafka: Pick<Kafka, 'login' | 'stock'>;
  readonly proxyAddress: string;
};

/** All are medians over the rounds. `ratio` compares the two turns of each round, so that a drift cancels out. */
export type SendsFigures = Readonly<Record<'perSecond' | 'p99Ms' | 'peerPerSecond' | 'ratio', number>>;

/** The JVMs of brokers and proxy get faster during their first tens of thousands of messages. */
const WARM_UP_ROUNDS = 15;
const ROUNDS = 24;
const TURN_MS = 1_000;
const BODY = 'x'.repeat(100);
const ignore = (): void => undefined;

type Speed = { readonly perSecond: number; readonly p99Ms: number };
type Send = () => Promise<unknown>;

async function timed(send: Send, callers: number): Promise<Speed> {
  const durationsMs: number[] = [];
  const fromMs = performance.now();
  const caller = async (): Promise<void> => {
    for (let sentMs = fromMs; sentMs - fromMs < TURN_MS; sentMs = performance.now()) {
      await send();
      durationsMs.push(performance.now() - sentMs);
    }
  };
  await Promise.all(Array.from({ length: callers }, caller));
  return {
    perSecond: (1_000 * durationsMs.length) / (performance.now() - fromMs),
    p99Ms: percentile(durationsMs, 0.99),
  };
}

/** The second client of a round finds warmer brokers, so the order alternates. */
async function compare(ours: Send, peer: Send, callers: number): Promise<SendsFigures> {
  const rounds: { readonly own: Speed; readonly other: Speed }[] = [];
  for (let round = -WARM_UP_ROUNDS; round < ROUNDS; round += 1) {
    const peerFirst = round % 2 === 0 ? null : await timed(peer, callers);
    const own = await timed(ours, callers);
    const other = peerFirst ?? (await timed(peer, callers));
    if (round >= 0) rounds.push({ own, other });
  }
  return {
    perSecond: median(rounds.map(({ own }) => own.perSecond)),
    p99Ms: median(rounds.map(({ own }) => own.p99Ms)),
    peerPerSecond: median(rounds.map(({ other }) => other.perSecond)),
    ratio: median(rounds.map(({ own, other }) => own.perSecond / other.perSecond)),
  };
}

function sdkOf({ nodes, kafka, topic }: SendsOrder): Send {
  const producer = new Producer({ nodes, kafka: kafka.login, idc: 'idc-a', sendTimeoutMs: 30_000 });
  return async () => {
    const outcome = await producer.send(topic, { body: BODY });
    if (outcome.kind !== 'acknowledged') throw new Error(JSON.stringify(outcome));
  };
}

async function peerOf({ kind, kafka, proxyAddress, topic }: SendsOrder): Promise<Send> {
  const body = Buffer.from(BODY);
  if (kind === 'kafka') {
    const producer = new KafkaProducer(kafka.stock);
    return () => producer.send({ messages: [{ topic, value: body }], acks: -1 });
  }
  const logger = { info: ignore, warn: ignore, error: ignore };
  const producer = new RocketmqProducer({ endpoints: proxyAddress, namespace: '', topic, logger });
  await producer.startup();
  return () => producer.send({ topic, body });
}

const order: SendsOrder = JSON.parse(process.argv[2] ?? '');
const bySdk = sdkOf(order);
// The SDK retries until the brokers have the new topic, which the peer needs at its start.
await bySdk();
const figures = await compare(bySdk, await peerOf(order), order.callers);
process.stdout.write(JSON.stringify(figures), () => process.exit());
