import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import Table from 'cli-table3';
import type { Check } from '../governance/results.ts';
import type { Progress } from '../progress.ts';
import { type Ground, PLACES } from './ground.ts';
import type { SendsFigures, SendsOrder } from './processes/timed-sends.ts';

const CALLERS = 64;
const PAIRS = [
  { kind: 'kafka', ours: 'the SDK on Kafka', peer: '@platformatic/kafka' },
  { kind: 'rocketmq', ours: 'the SDK on RocketMQ', peer: 'rocketmq-client-nodejs' },
] as const;

async function timedSends(order: SendsOrder): Promise<SendsFigures> {
  const program = join(import.meta.dirname, 'processes/timed-sends.js');
  const { stdout } = await promisify(execFile)(process.execPath, [program, JSON.stringify(order)]);
  return JSON.parse(stdout);
}

export async function compareSpeeds(
  { redis: { tier }, kafka: { login, stock }, proxyAddress, apply }: Ground,
  progress: Progress,
): Promise<Check[]> {
  await apply('speed', {
    topics: Object.fromEntries(
      PAIRS.map(({ kind }) => [
        `speed-${kind}`,
        { queues: { [PLACES[kind]]: 4 }, limits: { smoothAbovePerSecond: 'off' } },
      ]),
    ),
  });
  const table = new Table({
    head: ['ours', 'peer', 'ours, a second', 'p99, ms', 'peer, a second', 'ratio'],
    style: { head: [], border: [], compact: true },
  });
  for (const { kind, ours, peer } of PAIRS) {
    progress(`measuring ${ours}`);
    const { perSecond, p99Ms, peerPerSecond, ratio } = await timedSends({
      kind,
      topic: `speed-${kind}`,
      callers: CALLERS,
      nodes: tier.urls,
      kafka: { login, stock },
      proxyAddress,
    });
    table.push([
      ours,
      peer,
      perSecond.toFixed(0),
      p99Ms.toFixed(0),
      peerPerSecond.toFixed(0),
      ratio.toFixed(2),
    ]);
  }
  return [{ what: `sends of ${CALLERS} callers are measured`, wrong: [], shown: table.toString() }];
}
