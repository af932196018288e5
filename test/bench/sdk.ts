/** The SDK on a real tier: a producer and a consumer beside their peers, a day's traffic, and a join in a large group. */
import { must } from '../../src/core/primitives/assert.ts';
import { prepareGround } from '../support/ground.ts';
import type { Benchmark, Outcome, Progress, Size } from './benchmark.ts';
import { rounded } from './samples.ts';
import { measureDay } from './sdk/day.ts';
import { measureJoins } from './sdk/join.ts';
import { GROUP, IN_FLIGHT, type Stage, withCommas } from './sdk/stage.ts';
import { measureThroughput } from './sdk/throughput.ts';

const GOALS = { producerRatio: 2, consumerRatio: 0.85, memoryRatio: 1.1, joinMs: 1_000 } as const;
const SIZES = {
  full: {
    throughput: { messages: 50_000, rounds: 7, bullmqRounds: 3 },
    day: { steps: 1_000, messagesPerStep: 10_000 },
    join: { members: 1_000, topics: 10, queuesPerTopic: 1_000, joins: 5, quietMs: 1_600 },
  },
  tiny: {
    throughput: { messages: 2_000, rounds: 1, bullmqRounds: 1 },
    day: { steps: 4, messagesPerStep: 1_000 },
    join: { members: 10, topics: 2, queuesPerTopic: 55, joins: 1, quietMs: 100 },
  },
} as const satisfies Record<Size, unknown>;

async function measureOn(stage: Stage, size: Size): Promise<Outcome> {
  const missed: string[] = [];
  const conclude = (part: string, isMet: boolean, figures: string): void => {
    if (!isMet) missed.push(part);
    stage.progress(`${part}: ${figures}; goal ${isMet ? 'met' : 'NOT MET'}`);
  };
  const speeds = await measureThroughput(stage, SIZES[size].throughput);
  const compare = (
    part: string,
    work: 'send' | 'consume',
    peer: 'ioredis' | 'bullmq',
    goal: number,
  ): number => {
    const ours = speeds.sdk[work].perSecond;
    const theirs = speeds[peer][work].perSecond;
    const ratio = rounded(ours / theirs);
    conclude(
      `${part} against ${peer}`,
      ratio >= goal,
      `${withCommas(ours)}/s and ${withCommas(theirs)}/s, ratio ${ratio}`,
    );
    return ratio;
  };
  const ratios = {
    producer: compare('producer', 'send', 'ioredis', GOALS.producerRatio),
    consumer: compare('consumer', 'consume', 'ioredis', GOALS.consumerRatio),
    producerToBullmq: compare('producer', 'send', 'bullmq', 1),
    consumerToBullmq: compare('consumer', 'consume', 'bullmq', 1),
  };

  const day = await measureDay(stage, SIZES[size].day);
  conclude(
    'memory',
    day.lastMinutePeakMb <= day.firstMinutePeakMb * GOALS.memoryRatio,
    `at most ${day.firstMinutePeakMb.toFixed(1)} MB in the first minute, and ${day.lastMinutePeakMb.toFixed(1)} MB in the last`,
  );

  const joins = await measureJoins(stage, SIZES[size].join);
  const slowestMs = Math.max(...joins.map(({ settledMs }) => settledMs));
  const needless = Math.max(...joins.map(({ moved, mustMove }) => moved - mustMove));
  conclude(
    'join',
    slowestMs < GOALS.joinMs && needless === 0,
    `at most ${slowestMs} ms, and ${needless} needless moves`,
  );
  return {
    figure: speeds.sdk.send.perSecond,
    peer: speeds.ioredis.send.perSecond,
    ratio: ratios.producer,
    unit: 'messages/s',
    met: missed.length === 0,
    goal:
      `a producer at least ${GOALS.producerRatio} and a consumer at least ${GOALS.consumerRatio} of bare ioredis, both ahead of BullMQ; ` +
      `memory at most ${GOALS.memoryRatio} of the first minute's; each join under ${GOALS.joinMs} ms, without a needless move`,
    comparedWith: `bare ioredis, XADD and WAIT, ${IN_FLIGHT} under way`,
    details: { ...speeds, ratios, day, joins, missed },
  };
}

async function measure(size: Size, progress: Progress): Promise<Outcome> {
  const ground = await prepareGround({ layout: [{ group: GROUP, sites: ['idc-a', 'idc-b'] }], progress });
  try {
    const master = must(ground.groups[0]?.servers[0], 'the group has a master').redis;
    return await measureOn({ ground, master, inspector: master.client(), progress }, size);
  } finally {
    await ground.close();
  }
}

export const sdk: Benchmark = {
  summary: 'producer and consumer against bare ioredis and BullMQ; memory over a day; a join among 1,000',
  measure,
};
