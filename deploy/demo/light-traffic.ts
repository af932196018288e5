/** Traffic that can run for hours: it is light, and keeps no record of its messages. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Consumer, Producer } from '../../src/sdk/index.ts';
import { IDCS, TOPIC } from '../../test/support/ground.ts';
import type { Cleanups } from './stage.ts';
import { CONSUMER_GROUP } from './traffic.ts';

type Flow = {
  readonly application: string;
  readonly topic: string;
  readonly consumerGroup: string;
  /** How long a handler takes, by the time since the start. */
  readonly handlingMs: (sinceMs: number) => number;
};

/** In each IDC. */
const SEND_EVERY_MS = 100;
const WAVE = { slowMs: 90_000, periodMs: 240_000, slowHandlingMs: 400, quickHandlingMs: 40 };

export const ORDERS: Flow = {
  application: 'shop',
  topic: TOPIC,
  consumerGroup: CONSUMER_GROUP,
  handlingMs: () => 0,
};

/** The backlog grows and drains in waves, so the console shows its causes in turn. */
export const PARCELS: Flow = {
  application: 'shipping',
  topic: 'parcels',
  consumerGroup: 'labels',
  handlingMs: (sinceMs) =>
    sinceMs % WAVE.periodMs < WAVE.slowMs ? WAVE.slowHandlingMs : WAVE.quickHandlingMs,
};

/** Starts a producer and a consumer in each IDC. */
export function startLightTraffic(nodes: readonly string[], flow: Flow, cleanups: Cleanups): void {
  const { application, topic, consumerGroup, handlingMs } = flow;
  const startedMs = performance.now();
  for (const idc of IDCS) {
    const options = { nodes, idc, application, onEvent: () => undefined };
    const producer = new Producer(options);
    const consumer = new Consumer({
      ...options,
      topic,
      consumerGroup,
      member: `${consumerGroup}-${idc}`,
      maxInFlight: 1,
      handler: () => sleep(handlingMs(performance.now() - startedMs)),
    });
    consumer.start();
    const timer = setInterval(() => void producer.send(topic, { body: 'a message' }), SEND_EVERY_MS);
    cleanups.push(async () => {
      clearInterval(timer);
      await Promise.all([producer.close(), consumer.close()]);
    });
  }
}
