/** What the parts of `bench sdk` share: one tier with one broker group, and a way to keep many operations under way. */
import type { Redis } from 'ioredis';
import type { Consumer, Producer } from '../../../src/sdk/index.ts';
import type { Ground } from '../../support/ground.ts';
import type { RedisServer } from '../../support/redis-server.ts';
import type { Progress } from '../benchmark.ts';

export const GROUP = 'orders';
export const IDC = 'idc-a';
export const BODY = 'x'.repeat(100);
/** Sends under way, and handlers at once: the same for the SDK and for every peer. */
export const IN_FLIGHT = 256;

export type Stage = {
  readonly ground: Ground;
  readonly master: RedisServer;
  /** For looking at the master and cleaning it; nothing is measured on it. */
  readonly inspector: Redis;
  readonly progress: Progress;
};

export const withCommas = (value: number): string => Math.round(value).toLocaleString('en-US');

/** Runs `operation` `count` times, {@link IN_FLIGHT} at once. */
export async function inLanes(count: number, operation: (nth: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const lane = async (): Promise<void> => {
    while (next < count) {
      next += 1;
      await operation(next - 1);
    }
  };
  await Promise.all(Array.from({ length: IN_FLIGHT }, lane));
}

export async function sendOne(producer: Producer, topic: string): Promise<void> {
  const outcome = await producer.send(topic, { body: BODY });
  if (outcome.kind !== 'acknowledged') throw new Error(`a send failed: ${JSON.stringify(outcome)}`);
}

export function started(consumer: Consumer): Consumer {
  const result = consumer.start();
  if (!result.ok) throw new Error(result.refusal.message);
  return consumer;
}
