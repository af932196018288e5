/** The memory of a master while a day's messages are sent, consumed and trimmed. */
import { setTimeout as pause } from 'node:timers/promises';
import { Consumer, Producer } from '../../../src/sdk/index.ts';
import { eventually } from '../../support/eventually.ts';
import { declareConsumerGroup, QUEUES_PER_GROUP, taken } from '../../support/ground.ts';
import { axis, plot } from '../../support/plot.ts';
import { rounded } from '../samples.ts';
import { GROUP, IDC, IN_FLIGHT, inLanes, type Stage, sendOne, started, withCommas } from './stage.ts';

const TOPIC = 'day';
const READERS = 'day-readers';
/** What a server holds is the rate times the retention, so the rate is kept steady. */
const MESSAGES_PER_SECOND = 40_000;
const KEEP_ACKNOWLEDGED_MS = 5_000;
const MINUTE_MS = 60_000;
const PLOT = { columns: 100, rows: 8 } as const;
const PROGRESS_LINES = 20;

/** The memory is read after each step. */
export type DaySize = { readonly steps: number; readonly messagesPerStep: number };
export type Day = {
  readonly messages: number;
  readonly seconds: number;
  /** Trimming makes a sawtooth, so peaks are compared. */
  readonly firstMinutePeakMb: number;
  readonly lastMinutePeakMb: number;
};

type Sample = { readonly atMs: number; readonly usedMb: number };
const peakOf = (samples: readonly Sample[]): number =>
  rounded(Math.max(...samples.map(({ usedMb }) => usedMb)));

async function sampleTraffic({ ground, inspector, progress }: Stage, size: DaySize): Promise<Sample[]> {
  const tier = { nodes: ground.tier.urls, idc: IDC };
  let handled = 0;
  const handler = (): void => {
    handled += 1;
  };
  const producer = new Producer(tier);
  const consumer = started(
    new Consumer({ ...tier, topic: TOPIC, consumerGroup: READERS, maxInFlight: IN_FLIGHT, handler }),
  );
  const samples: Sample[] = [];
  const fromMs = performance.now();
  try {
    for (let step = 1; step <= size.steps; step += 1) {
      const sent = step * size.messagesPerStep;
      const paced = pause((size.messagesPerStep * 1_000) / MESSAGES_PER_SECOND);
      await inLanes(size.messagesPerStep, () => sendOne(producer, TOPIC));
      await eventually('the consumer keeps up', () => handled >= sent - size.messagesPerStep);
      const usedMb = Number(/used_memory:(\d+)/.exec(await inspector.info('memory'))?.[1]) / 1e6;
      samples.push({ atMs: performance.now() - fromMs, usedMb });
      if (step % Math.ceil(size.steps / PROGRESS_LINES) === 0)
        progress(`  ${withCommas(sent).padStart(10)} messages, ${usedMb.toFixed(1)} MB`);
      await paced;
    }
    await eventually('all is handled', () => handled >= size.steps * size.messagesPerStep);
    return samples;
  } finally {
    await Promise.all([producer.close(), consumer.close()]);
  }
}

export async function measureDay(stage: Stage, size: DaySize): Promise<Day> {
  const { admin } = stage.ground;
  const queues = [{ group: GROUP, readQueues: QUEUES_PER_GROUP, writeQueues: QUEUES_PER_GROUP }];
  const retention = { keepAcknowledgedMs: KEEP_ACKNOWLEDGED_MS };
  taken(await admin.call('topicAdd', { body: { name: TOPIC, queues, retention } }), 'topic add');
  await declareConsumerGroup(admin, READERS);
  const samples = await sampleTraffic(stage, size);
  const endMs = samples.at(-1)?.atMs ?? 0;
  const firstMinute = samples.filter(({ atMs }) => atMs <= MINUTE_MS);

  const width = Math.ceil(samples.length / PLOT.columns);
  const columns = Array.from({ length: Math.ceil(samples.length / width) }, (_, at) =>
    peakOf(samples.slice(at * width, (at + 1) * width)),
  );
  const below = axis(
    columns.length,
    endMs > MINUTE_MS ? [[Math.floor(firstMinute.length / width), 'one minute']] : [],
  );
  stage.progress(`used_memory of the master, in MB\n${plot(columns, PLOT.rows)}\n${below}`);
  return {
    messages: size.steps * size.messagesPerStep,
    seconds: Math.round(endMs / 1_000),
    firstMinutePeakMb: peakOf(firstMinute),
    lastMinutePeakMb: peakOf(samples.filter(({ atMs }) => atMs >= endMs - MINUTE_MS)),
  };
}
