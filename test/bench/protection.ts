/** What finding a message takes, what a search costs its master, and what a rate limit costs a producer. */
import type { Redis } from 'ioredis';
import { must } from '../../src/core/primitives/assert.ts';
import { streamKey } from '../../src/core/streams/keys.ts';
import { Producer } from '../../src/sdk/index.ts';
import { type Ground, prepareGround, QUEUES_PER_GROUP, TOPIC, taken } from '../support/ground.ts';
import type { Benchmark, Outcome, Progress, Selection, Size } from './benchmark.ts';
import { measureKeySearch } from './protection/key-search.ts';
import { withMasterTime } from './protection/master-time.ts';
import { median, rounded } from './samples.ts';
import { GROUP, IDC, inLanes, sendOne, withCommas } from './sdk/stage.ts';

const GOALS = { lookupMs: 100, keyMs: 3_000, masterShare: 0.1, limitedRatio: 0.97 } as const;
const SIZES = {
  full: { messages: 10_000_000, lookups: 50, searchMs: 20_000, rounds: 15, sends: 50_000 },
  tiny: { messages: 20_000, lookups: 3, searchMs: 500, rounds: 1, sends: 2_000 },
} as const satisfies Record<Size, unknown>;
type Sizes = (typeof SIZES)[Size];
const KEY_SIZES = {
  full: { messages: 100_000, rounds: 7 },
  tiny: { messages: 2_000, rounds: 1 },
} as const satisfies Record<Size, unknown>;

const PER_MS = 10;
const PER_SCRIPT = 10_000;
/** Entries as the SDK writes them, each stored 3 ms after its id was made. ARGV: the first time, and the milliseconds to fill. */
const FILL = `
for ms = ARGV[1], ARGV[1] + ARGV[2] - 1 do
  for nth = 1, ${PER_MS} do
    local id = string.format('%08x-%04x-7000-8000-%012x', math.floor(ms / 65536), ms % 65536, nth)
    redis.call('XADD', KEYS[nth % #KEYS + 1], string.format('%d-%d', ms + 3, nth), 'id', id, 'born', string.format('%d', ms), 'body', 'an order', 'key', 'k' .. nth)
  end
end`;
const STREAMS = Array.from({ length: QUEUES_PER_GROUP }, (_, queue) => streamKey('default', TOPIC, queue));

function idAt(wallMs: number): string {
  const hex = wallMs.toString(16).padStart(12, '0');
  return `${hex.slice(0, 8)}-${hex.slice(8)}-7000-8000-000000000001`;
}

async function fill(master: Redis, fromWallMs: number, messages: number, progress: Progress): Promise<void> {
  for (let done = 0; done < messages; done += PER_SCRIPT) {
    await master.eval(FILL, STREAMS.length, ...STREAMS, fromWallMs + done / PER_MS, PER_SCRIPT / PER_MS);
    await master.wait(1, 0);
    if (done % 1_000_000 === 0) progress(`${withCommas(done)} messages are stored`);
  }
}

async function timed(count: number, work: (nth: number) => Promise<unknown>): Promise<number[]> {
  const durationsMs: number[] = [];
  for (let nth = 0; nth < count; nth += 1) {
    const startedMs = performance.now();
    await work(nth);
    durationsMs.push(performance.now() - startedMs);
  }
  return durationsMs;
}

async function searchForNothing(
  { admin }: Ground,
  master: Redis,
  fromWallMs: number,
  { searchMs, messages }: Sizes,
) {
  const body = { text: 'no such key', topic: TOPIC, fromWallMs };
  const ask = async (cursor?: string) =>
    taken(await admin.call('messageSearch', { body: { ...body, cursor } }), 'the search');
  const { value, tookMs, masterShare } = await withMasterTime(master, async () => {
    const untilMs = performance.now() + searchMs;
    let page = await ask();
    while (page.next !== null && performance.now() < untilMs) page = await ask(page.next);
    return page.progress;
  });
  return { masterShare, searchedPerSecond: Math.round((1_000 * messages * value) / tookMs) };
}

async function compareProducers(
  { admin, tier }: Ground,
  master: Redis,
  { rounds, sends }: Sizes,
  progress: Progress,
) {
  const head = { name: 'shop', owner: 'shop', contact: 'shop', class: 'S4' } as const;
  const limits = {
    limited: { perSecond: 10_000_000, smoothAbovePerSecond: null },
    unlimited: { smoothAbovePerSecond: null },
  };
  const topics = Object.entries(limits).map(([name, own]) => ({ name, queues: { [GROUP]: 1 }, limits: own }));
  taken(await admin.call('applicationApply', { body: { application: { ...head, topics } } }), 'the apply');
  const producer = new Producer({ nodes: tier.urls, idc: IDC });
  const rates = { limited: [] as number[], unlimited: [] as number[] };
  for (let round = 0; round <= rounds; round += 1) {
    for (const topic of round % 2 === 0
      ? (['limited', 'unlimited'] as const)
      : (['unlimited', 'limited'] as const)) {
      const [tookMs = 0] = await timed(1, () => inLanes(sends, () => sendOne(producer, topic)));
      rates[topic].push((1_000 * sends) / tookMs);
      await master.xtrim(streamKey('default', topic, 0), 'MAXLEN', 0);
    }
    progress(
      `sends a second: ${withCommas(rates.limited.at(-1) ?? 0)} with a limit, ${withCommas(rates.unlimited.at(-1) ?? 0)} without`,
    );
  }
  await producer.close();
  // The first round warms up.
  const limited = median(rates.limited.slice(1));
  const unlimited = median(rates.unlimited.slice(1));
  return {
    limited: Math.round(limited),
    unlimited: Math.round(unlimited),
    ratio: rounded(limited / unlimited),
  };
}

async function measureIds(ground: Ground, master: Redis, sizes: Sizes, progress: Progress): Promise<Outcome> {
  const sendsPerSecond = await compareProducers(ground, master, sizes, progress);
  const spanMs = sizes.messages / PER_MS;
  const fromWallMs = Date.now() - spanMs;
  await fill(master, fromWallMs, sizes.messages, progress);
  const wallMsOf = (nth: number): number => fromWallMs + Math.floor((spanMs * nth) / sizes.lookups);
  const lookupsMs = await timed(sizes.lookups, async (nth) => {
    const { messages } = taken(
      await ground.admin.call('messageSearch', { body: { text: idAt(wallMsOf(nth)) } }),
      'the lookup',
    );
    if (messages.length !== 1)
      throw new Error(`${messages.length} messages have the id ${idAt(wallMsOf(nth))}`);
  });
  const bareMs = median(
    await timed(sizes.lookups, (nth) =>
      master.xrange(STREAMS[1] ?? '', wallMsOf(nth) + 3, wallMsOf(nth) + 3),
    ),
  );
  const search = await searchForNothing(ground, master, fromWallMs, sizes);
  const lookupMs = median(lookupsMs);
  return {
    figure: rounded(lookupMs),
    peer: Number(bareMs.toFixed(3)),
    ratio: rounded(lookupMs / bareMs),
    unit: 'ms',
    met:
      lookupMs < GOALS.lookupMs &&
      search.masterShare < GOALS.masterShare &&
      sendsPerSecond.ratio >= GOALS.limitedRatio,
    goal: `an id in under ${GOALS.lookupMs} ms; a search under ${GOALS.masterShare} of its master; ${GOALS.limitedRatio} of the rate with a limit`,
    comparedWith: 'XRANGE by somebody who knows the queue and the entry id',
    details: {
      messages: sizes.messages,
      slowestLookupMs: rounded(Math.max(...lookupsMs)),
      ...search,
      sendsPerSecond,
    },
  };
}

async function measureKey(
  ground: Ground,
  master: Redis,
  sizes: Parameters<typeof measureKeySearch>[2],
  progress: Progress,
): Promise<Outcome> {
  const key = await measureKeySearch(ground, master, sizes, progress);
  const { command, ranges } = key;
  return {
    figure: command.medianMs,
    peer: ranges.medianMs,
    ratio: rounded(command.medianMs / ranges.medianMs),
    unit: 'ms',
    met: command.medianMs <= GOALS.keyMs && command.masterShare < GOALS.masterShare,
    goal: `a key in ${GOALS.keyMs} ms, with under ${GOALS.masterShare} of its master`,
    comparedWith: 'XRANGE over all entries, without pauses',
    details: { key },
  };
}

/** Each part has a tier and servers of its own. */
async function onNewGround(work: (ground: Ground, master: Redis) => Promise<Outcome>): Promise<Outcome> {
  const ground = await prepareGround({
    layout: [{ group: GROUP, sites: ['idc-a', 'idc-b'] }],
    redisConfig: ['appendonly no'],
  });
  const master = ground.groups[0]?.servers[0]?.redis.client();
  try {
    return await work(ground, must(master, 'the group has a master'));
  } finally {
    master?.disconnect();
    await ground.close();
  }
}

/** The figure and the peer are those of the first part that has run. */
async function measure(size: Size, progress: Progress, { parts, rounds }: Selection): Promise<Outcome> {
  const keySizes = { ...KEY_SIZES[size], rounds: rounds ?? KEY_SIZES[size].rounds };
  const outcomes: Outcome[] = [];
  if (parts.includes('ids'))
    outcomes.push(await onNewGround((ground, master) => measureIds(ground, master, SIZES[size], progress)));
  if (parts.includes('key'))
    outcomes.push(await onNewGround((ground, master) => measureKey(ground, master, keySizes, progress)));
  return {
    ...must(outcomes[0], 'a part has run'),
    met: outcomes.every(({ met }) => met),
    goal: outcomes.map(({ goal }) => goal).join('; '),
    details: Object.fromEntries(outcomes.flatMap(({ details }) => Object.entries(details))),
  };
}

export const protection: Benchmark = {
  summary:
    'finding an id among 10 million messages and a key among 100,000, and what searches and rate limits cost',
  parts: ['ids', 'key'],
  options: ['rounds'],
  measure,
};
