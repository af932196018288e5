/** Rate limits on Streams. The rates are counted from the entry ids at the master, not by the tier or the producers. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { DEFAULT_CLUSTER } from '../../../../src/core/primitives/command-line.ts';
import { streamKey } from '../../../../src/core/streams/keys.ts';
import { Consumer, Producer } from '../../../../src/sdk/index.ts';
import { eventually } from '../../../support/eventually.ts';
import type { Ground as RedisGround } from '../../../support/ground.ts';
import { axis, plot } from '../../../support/plot.ts';
import { settles } from '../checks.ts';
import type { Ground } from '../ground.ts';
import type { Check } from '../results.ts';
import { masterOf } from '../streams.ts';
import { apply } from './files.ts';

const GROUP = 'orders-a';
const LIMIT = 5_000;
/** Six producers at the full limit need most of two cores, so the short version asks for less. */
const SIZES = { full: { limit: LIMIT, phaseMs: 6_000 }, short: { limit: 1_000, phaseMs: 2_000 } } as const;
const TOLERANCE = 0.1;
/** The share of a dead producer lies idle until its report is overdue, so a single second may be lower. */
const LOW_WINDOW_S = 3;
const COLUMNS_PER_SECOND = 3;
const FLOODER = fileURLToPath(new URL('flooder.js', import.meta.url));
const onEvent = (): void => undefined;

type Flooder = { begin(): void; kill(): void; failures(): string };

async function startFlooder({ tier }: Ground, topic: string): Promise<Flooder> {
  const child = spawn(process.execPath, [FLOODER, tier.urls.join(), topic], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  await once(child.stdout, 'data');
  let failures = '';
  child.stdout.on('data', (piece: Buffer) => {
    failures ||= piece.toString();
  });
  return {
    begin: () => child.stdin.write('begin\n'),
    kill: () => child.kill('SIGKILL'),
    failures: () => failures,
  };
}

/** The entries of each whole second from `fromWallMs` to `untilWallMs`. */
async function ratesAt(
  redis: RedisGround,
  topic: string,
  fromWallMs: number,
  untilWallMs: number,
): Promise<number[]> {
  const client = (await masterOf(redis, GROUP)).redis.client();
  const count = "return #redis.call('XRANGE', KEYS[1], ARGV[1], ARGV[2])";
  const rates: number[] = [];
  for (let wallMs = fromWallMs; wallMs + 1_000 <= untilWallMs; wallMs += 1_000)
    rates.push(
      Number(await client.eval(count, 1, streamKey(DEFAULT_CLUSTER, topic, 0), wallMs, wallMs + 999)),
    );
  client.disconnect();
  return rates;
}

function plotOf(
  rates: readonly number[],
  top: number,
  marks: readonly (readonly [second: number, label: string])[],
): string {
  const columns = rates.flatMap((rate) => Array.from({ length: COLUMNS_PER_SECOND }, () => rate));
  const labels = marks.map(([second, label]) => [Math.round(second * COLUMNS_PER_SECOND), label] as const);
  return `${plot(columns, 10, top)}\n${axis(columns.length, labels)}\nmessages in each second: ${rates.join(' ')}`;
}

const declare = (
  ground: Ground,
  name: string,
  limits: Readonly<Record<string, unknown>>,
  perSecond = LIMIT,
): Promise<void> =>
  apply(ground, name, {
    topics: { [name]: { queues: { [GROUP]: 1 }, limits } },
    consumerGroups: { [name]: { topics: [name], limits: { perSecond } } },
  });

async function fiveProducers(
  ground: Ground,
  redis: RedisGround,
  { limit, phaseMs }: (typeof SIZES)[keyof typeof SIZES],
): Promise<Check> {
  const topic = 'limited';
  await declare(ground, topic, { perSecond: limit });
  const flooders = await Promise.all(Array.from({ length: 6 }, () => startFlooder(ground, topic)));
  try {
    for (const flooder of flooders.slice(1)) flooder.begin();
    // New processes are slow until their code is compiled.
    await eventually('the producers reach the limit', async () => {
      const nowMs = Date.now();
      const rates = await ratesAt(redis, topic, nowMs - 2_000, nowMs);
      return rates.every((rate) => Math.abs(rate - limit) < (TOLERANCE / 2) * limit) || sleep(500, false);
    });
    // The script of `ratesAt` has just blocked the master. The burst in which the producers catch up must not be measured.
    await sleep(1_000);
    const fromWallMs = Date.now();
    const marks: [number, string][] = [];
    const events = {
      'one joins': () => flooders[0]?.begin(),
      'one dies': () => flooders[1]?.kill(),
      'the leader dies': ground.elect,
    };
    await sleep(phaseMs / 2);
    for (const [label, event] of Object.entries(events)) {
      marks.push([(Date.now() - fromWallMs) / 1_000, label]);
      await event();
      await sleep(phaseMs);
    }
    const untilWallMs = Date.now();
    for (const flooder of flooders) flooder.kill();
    const rates = await ratesAt(redis, topic, fromWallMs, untilWallMs);
    const means = rates
      .slice(LOW_WINDOW_S - 1)
      .map((_, at) => rates.slice(at, at + LOW_WINDOW_S).reduce((sum, rate) => sum + rate) / LOW_WINDOW_S);
    const lowest = Math.round(Math.min(...means));
    const highest = Math.max(...rates);
    return {
      what: `streams: five producers keep to ${limit} a second while one joins, one dies and the leader changes`,
      wrong: [
        ...(highest > (1 + TOLERANCE) * limit ? [`${highest} messages in one second`] : []),
        ...(lowest < (1 - TOLERANCE) * limit ? [`${lowest} a second for ${LOW_WINDOW_S} s`] : []),
        ...flooders.flatMap((flooder) => flooder.failures() || []),
      ],
      shown: plotOf(rates, 1.2 * limit, marks),
    };
  } finally {
    for (const flooder of flooders) flooder.kill();
  }
}

async function smoothedSurge(ground: Ground, redis: RedisGround): Promise<Check> {
  const topic = 'surging';
  const bound = 1_000;
  const limit = 6_000;
  await declare(ground, topic, { perSecond: limit, smoothAbovePerSecond: bound, warmUp: '10s' });
  const calm = new Producer({ nodes: ground.tier.urls, idc: 'idc-a', onEvent });
  const timer = setInterval(() => void calm.send(topic, { body: 'an order' }), 5);
  const flooders = await Promise.all([1, 2].map(() => startFlooder(ground, topic)));
  const fromWallMs = Date.now();
  await sleep(4_000);
  for (const flooder of flooders) flooder.begin();
  await sleep(26_000);
  clearInterval(timer);
  for (const flooder of flooders) flooder.kill();
  await calm.close();
  const rates = await ratesAt(redis, topic, fromWallMs, fromWallMs + 30_000);
  const jumps = rates.filter((rate, at) => rate > 1.5 * Math.max(bound, rates[at - 1] ?? 0));
  return {
    what: `streams: a surge rises from ${bound} a second along the warm-up curve to the limit of ${limit}`,
    wrong: [
      ...jumps.map((rate) => `the rate jumped to ${rate}`),
      ...((rates.at(-1) ?? 0) < (1 - TOLERANCE) * limit ? ['it did not reach the limit'] : []),
    ],
    shown: plotOf(rates, limit, [
      [4, 'the surge begins'],
      [14, '10 s later'],
      [24, '20 s later'],
    ]),
  };
}

/** Green once three seconds of `count` have the wanted rate. */
export const settlesAt = (
  what: string,
  perSecond: number,
  count: () => number | Promise<number>,
): Promise<Check> =>
  settles(what, async () => {
    const before = await count();
    const fromMs = performance.now();
    await sleep(3_000);
    const rate = Math.round((1_000 * ((await count()) - before)) / (performance.now() - fromMs));
    return Math.abs(rate - perSecond) <= TOLERANCE * perSecond ? [] : [`${rate} a second`];
  });

/** Reads the backlog that the five producers have left. */
async function limitedGroup(ground: Ground): Promise<Check[]> {
  const topic = 'limited';
  let handled = 0;
  const handler = async (): Promise<void> => {
    handled += 1;
  };
  await declare(ground, topic, { perSecond: LIMIT }, 400);
  const members = ['one', 'other'].map(
    (member) =>
      new Consumer({
        nodes: ground.tier.urls,
        idc: 'idc-a',
        topic,
        consumerGroup: topic,
        member,
        handler,
        onEvent,
      }),
  );
  try {
    for (const member of members) member.start();
    await eventually('the group reads', () => handled > 0);
    const first = await settlesAt('streams: a consumer group keeps to 400 a second', 400, () => handled);
    await declare(ground, topic, { perSecond: LIMIT }, 1_000);
    return [first, await settlesAt('streams: and to 1000 once its file says so', 1_000, () => handled)];
  } finally {
    await Promise.all(members.map((member) => member.close()));
  }
}

export async function tryStreamsLimits(
  ground: Ground,
  redis: RedisGround,
  isShort: boolean,
): Promise<Check[]> {
  const five = await fiveProducers(ground, redis, SIZES[isShort ? 'short' : 'full']);
  return isShort ? [five] : [five, ...(await limitedGroup(ground)), await smoothedSurge(ground, redis)];
}
