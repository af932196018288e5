/** How fast one archiver works off backlogs on Streams, and how long searches of the resulting archive take. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { FolderStore } from '../../src/archive/stores/folder-store.ts';
import { must } from '../../src/core/primitives/assert.ts';
import { sum } from '../../src/core/primitives/lists.ts';
import { streamKey } from '../../src/core/streams/keys.ts';
import { Consumer, Producer } from '../../src/sdk/index.ts';
import { ArchiveUser, says, stop } from '../support/archive/archive-user.ts';
import { eventually } from '../support/eventually.ts';
import { type Ground, operate, prepareGround, QUEUES_PER_GROUP, taken } from '../support/ground.ts';
import { environmentOf } from '../support/tier.ts';
import { growArchive } from './archive/growing.ts';
import { ordersFrom } from './archive/orders.ts';
import { measureSearches } from './archive/searching.ts';
import type { Benchmark, Outcome, Progress, Selection, Size } from './benchmark.ts';
import { peakMegabytes } from './processes/resident-memory.ts';
import { median, rounded } from './samples.ts';
import { GROUP, IDC, started, withCommas } from './sdk/stage.ts';
import { tableOf } from './table.ts';

const GOALS = {
  rateRatio: 0.7,
  megabytes: 512,
  keyMs: 1_000,
  keyRatio: 2,
  bodyMs: 10_000,
  growth: 1.1,
} as const;
const SIZES = {
  full: { backlog: 1_000_000, rounds: 1, searches: 3 },
  tiny: { backlog: 4_000, rounds: 1, searches: 1 },
} as const satisfies Record<Size, unknown>;

/** The second search has this many times the messages of the first. */
const GROWTH = 10;
const TOPIC = 'sales';
const PER_SEND = 2_000;
const STREAMS = Array.from({ length: QUEUES_PER_GROUP }, (_, queue) => streamKey('default', TOPIC, queue));

async function fill({ tier }: Ground, first: number, count: number): Promise<void> {
  const producer = new Producer({ nodes: tier.urls, idc: IDC });
  for (let sent = 0; sent < count; sent += PER_SEND)
    for (const { kind } of await producer.sendBatch(TOPIC, ordersFrom(first + sent, PER_SEND)))
      assert.equal(kind, 'acknowledged');
  await producer.close();
}

/** The number of messages that the master has delivered to the group, and of those that are not acknowledged. */
async function positionOf(master: Redis, group: string) {
  const all = (await Promise.all(STREAMS.map((stream) => master.xinfo('GROUPS', stream)))) as unknown[][][];
  const own = all.flat().filter((fields) => fields[1] === group);
  const total = (name: string): number => sum(own.map((fields) => Number(fields[fields.indexOf(name) + 1])));
  return { read: total('entries-read'), pending: total('pending') };
}

/** Resumes the group, and times it from its first fetch to its last acknowledgement. */
async function rateOf(
  ground: Ground,
  master: Redis,
  group: string,
  first: number,
  count: number,
): Promise<number> {
  const resumed = operate(ground, `consumer-group resume ${group}`);
  await eventually('the group reads', async () => (await positionOf(master, group)).read > first);
  const startedMs = performance.now();
  await eventually('the group has acknowledged all', async () => {
    const { read, pending } = await positionOf(master, group);
    return read >= first + count && pending === 0;
  });
  const perSecond = (1_000 * count) / (performance.now() - startedMs);
  await resumed;
  await operate(ground, `consumer-group pause ${group} --reason round --wait`);
  return perSecond;
}

async function declare(ground: Ground): Promise<void> {
  const application = {
    name: 'shop',
    owner: 'shop',
    contact: 'shop',
    class: 'S3' as const,
    topics: [{ name: TOPIC, queues: { [GROUP]: QUEUES_PER_GROUP }, limits: { smoothAbovePerSecond: null } }],
    consumerGroups: ['archive', 'idle'].map((name) => ({ name, topics: [TOPIC] })),
  };
  taken(await ground.admin.call('applicationApply', { body: { application } }), 'the apply');
  for (const { name } of application.consumerGroups)
    await operate(ground, `consumer-group pause ${name} --reason round`);
}

async function runRounds(ground: Ground, sizes: Record<keyof typeof SIZES.full, number>, progress: Progress) {
  const { backlog } = sizes;
  const { tier } = ground;
  const location = join(tier.directory, 'archive');
  const user = new ArchiveUser({ location, consumerGroup: 'archive', environment: environmentOf(tier) });
  const master = must(ground.groups[0]?.servers[0], 'the group has a master').redis.client();
  const idle = started(
    new Consumer({
      nodes: tier.urls,
      idc: IDC,
      topic: TOPIC,
      consumerGroup: 'idle',
      handler: () => undefined,
    }),
  );
  const rounds: Record<'messages' | 'idlePerSecond' | 'archiverPerSecond' | 'archiverMegabytes', number>[] =
    [];
  try {
    const archiver = user.start();
    await says(archiver, /archiving/);
    while (rounds.length < sizes.rounds) {
      const first = rounds.length * backlog;
      await fill(ground, first, backlog);
      const idlePerSecond = await rateOf(ground, master, 'idle', first, backlog);
      const archiverPerSecond = await rateOf(ground, master, 'archive', first, backlog);
      rounds.push({
        messages: first + backlog,
        idlePerSecond,
        archiverPerSecond,
        archiverMegabytes: peakMegabytes(archiver.pid),
      });
      progress(
        `round ${rounds.length}: ${withCommas(archiverPerSecond)} a second, beside ${withCommas(idlePerSecond)}`,
      );
      for (const stream of STREAMS) await master.xtrim(stream, 'MAXLEN', 0);
    }
    await stop(archiver);
    const archived = sizes.rounds * backlog;
    const searches = [await measureSearches(location, archived, sizes.searches)];
    await growArchive(location, TOPIC, archived, GROWTH * archived, progress);
    progress(`searching ${withCommas(GROWTH * archived)} messages`);
    searches.push(await measureSearches(location, GROWTH * archived, sizes.searches));
    const files = await new FolderStore(location).list('cluster=default');
    return {
      rounds,
      searches,
      bytesPerMessage: Math.round(sum(files.map(({ bytes }) => bytes)) / (GROWTH * archived)),
    };
  } finally {
    master.disconnect();
    await Promise.all([idle.close(), user.killAll()]);
  }
}

async function measure(size: Size, progress: Progress, selection: Selection): Promise<Outcome> {
  const sizes = { ...SIZES[size], rounds: selection.rounds ?? SIZES[size].rounds };
  const ground = await prepareGround({
    layout: [{ group: GROUP, sites: ['idc-a', 'idc-b'] }],
    redisConfig: ['appendonly no'],
  });
  const details = await declare(ground)
    .then(() => runRounds(ground, sizes, progress))
    .finally(() => ground.close());
  const { rounds, searches, bytesPerMessage } = details;
  const figure = median(rounds.map(({ archiverPerSecond }) => archiverPerSecond));
  const peer = median(rounds.map(({ idlePerSecond }) => idlePerSecond));
  const small = { ...must(rounds[0], 'a round has run'), ...must(searches[0], 'a search has run') };
  const large = { ...small, ...rounds.at(-1), ...searches.at(-1) };
  const memories = ['keyMegabytes', 'bodyMegabytes'] as const;
  return {
    figure: Math.round(figure),
    peer: Math.round(peer),
    ratio: rounded(figure / peer),
    unit: 'messages a second',
    met:
      figure >= GOALS.rateRatio * peer &&
      large.archiverMegabytes < GOALS.megabytes &&
      large.keyQueryMs <= Math.min(GOALS.keyMs, GOALS.keyRatio * large.duckDbMs) &&
      large.bodyCommandMs <= GOALS.bodyMs &&
      memories.every((name) => large[name] <= GOALS.growth * small[name]),
    goal: `${GOALS.rateRatio} of the peer's rate in under ${GOALS.megabytes} MB; a key in ${GOALS.keyMs} ms and ${GOALS.keyRatio} times DuckDB's time; text in ${GOALS.bodyMs} ms; at most ${GOALS.growth} of the memory with ${GROWTH} times the messages`,
    comparedWith: 'a consumer of the SDK whose handler does nothing',
    details,
    table: `${tableOf(rounds)}\n${tableOf(searches)}\n${bytesPerMessage} bytes of the archive for each message`,
  };
}

export const archive: Benchmark = {
  summary: 'archiving messages from Streams, and searching 10 million',
  options: ['rounds'],
  measure,
};
