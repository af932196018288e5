/** The time and memory of the archive's commands at three large sizes: many days, many topics, and a large replay. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { mock } from 'node:test';
import { DAY_MS } from '../../src/archive/limits.ts';
import { Consumer, Producer } from '../../src/sdk/index.ts';
import { ArchiveUser, says, stop } from '../support/archive/archive-user.ts';
import { eventually } from '../support/eventually.ts';
import { type Ground, prepareGround, taken } from '../support/ground.ts';
import { startPollux } from '../support/pollux-process.ts';
import { environmentOf } from '../support/tier.ts';
import { archiveWriter } from './archive/growing.ts';
import { keyOf, ordersFrom } from './archive/orders.ts';
import type { Benchmark, Outcome, Progress, Size } from './benchmark.ts';
import { peakMegabytes, peakMegabytesOf } from './processes/resident-memory.ts';
import { rounded } from './samples.ts';
import { GROUP, IDC, started, withCommas } from './sdk/stage.ts';
import { tableOf } from './table.ts';

const SIZES = {
  full: { days: 3_650, topics: 40, perTopic: 20_000, replayed: 50_000 },
  tiny: { days: 3, topics: 2, perTopic: 100, replayed: 100 },
} as const satisfies Record<Size, unknown>;
type Sizes = Record<keyof typeof SIZES.full, number>;

const GOAL_MEGABYTES = 1_024;
const PER_DAY = 1_000;
const QUEUES = 4;
const REPLAYED_BYTES = 100_000;
const PER_SEGMENT = 100;
const WAIT_MS = 600_000;

type Row = { readonly job: string; readonly seconds: number; readonly megabytes: number };

const secondsSince = (startedMs: number): number => rounded((performance.now() - startedMs) / 1_000);

async function measured(job: string, { tier }: Ground, location: string, words: string): Promise<Row> {
  const startedMs = performance.now();
  const command = startPollux([...words.split(' '), '--archive', location], environmentOf(tier));
  const megabytes = await peakMegabytesOf(command);
  assert.equal((await command.ended).code, 0, command.printed());
  return { job, seconds: secondsSince(startedMs), megabytes };
}

function folderOf({ tier }: Ground, name: string): string {
  mkdirSync(join(tier.directory, name));
  return join(tier.directory, name);
}

async function manyDays(ground: Ground, { days }: Sizes, progress: Progress): Promise<Row[]> {
  const location = folderOf(ground, 'days');
  mock.timers.enable({ apis: ['Date'], now: Date.now() - days * DAY_MS });
  const writer = archiveWriter(location, 'sales', progress);
  for (let day = 0; day < days; day += 1) {
    await writer.add(ordersFrom(day * PER_DAY, PER_DAY));
    await writer.finish();
    mock.timers.tick(DAY_MS);
    if (day % 365 === 0) progress(`the archive has ${withCommas(day)} days`);
  }
  mock.timers.reset();
  const of = `${withCommas(days)} daily files`;
  return [
    await measured(`a key in ${of}`, ground, location, `message find ${keyOf(PER_DAY)}`),
    await measured(`an erasure in ${of}`, ground, location, `archive erase --key ${keyOf(PER_DAY)}`),
  ];
}

async function declare(ground: Ground, name: string, topics: readonly string[]): Promise<void> {
  const settings = { limits: { smoothAbovePerSecond: null }, retention: { keepAcknowledgedMs: 0 } };
  const application = {
    name,
    owner: name,
    contact: name,
    class: 'S3' as const,
    topics: topics.map((topic) => ({ name: topic, queues: { [GROUP]: QUEUES }, ...settings })),
    consumerGroups: [{ name, topics: [...topics] }],
  };
  taken(await ground.admin.call('applicationApply', { body: { application } }), 'the apply');
}

async function manyTopics(ground: Ground, sizes: Sizes): Promise<Row[]> {
  const topics = Array.from({ length: sizes.topics }, (_, number) => `topic-${number}`);
  await declare(ground, 'many', topics);
  const producer = new Producer({ nodes: ground.tier.urls, idc: IDC, sendTimeoutMs: WAIT_MS });
  for (const topic of topics)
    for (let sent = 0; sent < sizes.perTopic; sent += PER_SEGMENT)
      for (const { kind } of await producer.sendBatch(topic, ordersFrom(sent, PER_SEGMENT)))
        assert.equal(kind, 'acknowledged');
  await producer.close();
  const location = folderOf(ground, 'topics');
  const user = new ArchiveUser({ location, consumerGroup: 'many', environment: environmentOf(ground.tier) });
  const archiver = user.start();
  await says(archiver, /archiving/);
  const startedMs = performance.now();
  const isDrained = async (): Promise<boolean> => {
    const { flows } = taken(
      await ground.admin.call('flowList', { query: { consumerGroup: 'many' } }),
      'flows',
    );
    return flows.length === topics.length && flows.every(({ backlog }) => backlog === 0);
  };
  await eventually('the backlog is archived', isDrained, WAIT_MS);
  const job = `archiving ${withCommas(topics.length * sizes.perTopic)} messages of ${topics.length} topics`;
  const archiving = { job, seconds: secondsSince(startedMs), megabytes: peakMegabytes(archiver.pid) };
  await stop(archiver);
  return [
    archiving,
    await measured(`a key in ${topics.length} topics`, ground, location, `message find ${keyOf(1)}`),
  ];
}

async function largeReplay(ground: Ground, { replayed }: Sizes, progress: Progress): Promise<Row[]> {
  await declare(ground, 'repair', ['again']);
  const location = folderOf(ground, 'replay');
  const writer = archiveWriter(location, 'sales', progress);
  for (let number = 0; number < replayed; number += PER_SEGMENT) {
    const bodyOf = (): Buffer => Buffer.concat([randomBytes(REPLAYED_BYTES / 4)], REPLAYED_BYTES);
    await writer.add(ordersFrom(number, PER_SEGMENT).map(({ key }) => ({ key, body: bodyOf() })));
  }
  await writer.finish();
  const ids = new Set<string>();
  const options = { nodes: ground.tier.urls, idc: IDC, topic: 'again', consumerGroup: 'repair' };
  const consumer = started(new Consumer({ ...options, handler: ({ id }) => void ids.add(id) }));
  const job = `a replay of ${withCommas((replayed * REPLAYED_BYTES) / 1e6)} MB`;
  progress(job);
  try {
    const row = await measured(
      job,
      ground,
      location,
      `archive replay sales --to again --from earliest --idc ${IDC}`,
    );
    await eventually('a handler gets every message', () => ids.size === replayed, WAIT_MS);
    return [row];
  } finally {
    await consumer.close();
  }
}

async function measure(size: Size, progress: Progress): Promise<Outcome> {
  const ground = await prepareGround({
    layout: [{ group: GROUP, sites: ['idc-a', 'idc-b'] }],
    redisConfig: ['appendonly no'],
  });
  const rows: Row[] = [];
  try {
    for (const part of [manyDays, manyTopics, largeReplay])
      rows.push(...(await part(ground, SIZES[size], progress)));
  } finally {
    await ground.close();
  }
  const figure = Math.max(...rows.map(({ megabytes }) => megabytes));
  return {
    figure,
    peer: GOAL_MEGABYTES,
    ratio: rounded(figure / GOAL_MEGABYTES),
    comparedWith: 'the memory that the guide asks for',
    unit: 'MB',
    met: figure <= GOAL_MEGABYTES,
    goal: `no command needs more than ${GOAL_MEGABYTES} MB`,
    details: { rows },
    table: tableOf(rows),
  };
}

export const archiveSizes: Benchmark = {
  summary: 'an archive of ten years, one of 40 topics, and a replay of 5 GB',
  options: [],
  measure,
};
