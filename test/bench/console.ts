/**
 * What an open page costs a node with 1,000 groups: the node's share of a processor while a page reads it, less its share
 * while none does. The page is a reader of `/v1/pulse` that also lists groups once a second, as its busiest view does.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { nameOfGroup } from '../support/large-tier.ts';
import { startManyGroups } from '../support/many-groups.ts';
import { readPulse } from '../support/pulse-reader.ts';
import type { TierNode } from '../support/tier.ts';
import type { Benchmark, Outcome, Progress, Size } from './benchmark.ts';
import { processorTimeMs } from './processes/processor-time.ts';
import { median, rounded } from './samples.ts';

const GOAL_PERCENT = 2;
const MANY_PAGES = 20;
const SIZES = {
  full: { groups: 1_000, rounds: 7, seconds: 10, warmUpSeconds: 20 },
  tiny: { groups: 10, rounds: 1, seconds: 0.2, warmUpSeconds: 0 },
} as const satisfies Record<Size, unknown>;

type Turn = { readonly percent: number; readonly kilobytesPerSecond: number };

/** All pages read the stream, and the first one searches. */
async function turn(node: TierNode, pages: number, seconds: number): Promise<Turn> {
  const readers = await Promise.all(
    Array.from({ length: pages }, (_, page) =>
      readPulse(node.httpUrl, `?groups=default/${nameOfGroup(page)}`),
    ),
  );
  await Promise.all(readers.map((reader) => reader.frame('the first frame')));
  const [startedMs, usedMs, bytes] = [
    performance.now(),
    processorTimeMs(node.pid()),
    readers[0]?.bytes() ?? 0,
  ];
  // The system counts in hundredths of a second, and a tiny turn may not have used one yet.
  for (let second = 0; second < seconds || processorTimeMs(node.pid()) === usedMs; second += 1) {
    if (pages > 0)
      await (await fetch(`${node.httpUrl}/v1/pulse/groups?search=orders&order=name`)).arrayBuffer();
    await pause(Math.max(0, startedMs + Math.min(second + 1, seconds) * 1_000 - performance.now()));
  }
  const tookMs = performance.now() - startedMs;
  const percent = (100 * (processorTimeMs(node.pid()) - usedMs)) / tookMs;
  const kilobytesPerSecond = ((readers[0]?.bytes() ?? 0) - bytes) / tookMs;
  await Promise.all(readers.map((reader) => reader.close()));
  return { percent, kilobytesPerSecond };
}

async function measure(size: Size, progress: Progress): Promise<Outcome> {
  const { groups, rounds, seconds, warmUpSeconds } = SIZES[size];
  const { tier } = await startManyGroups(groups);
  try {
    const node = await tier.leader();
    const reader = await readPulse(node.httpUrl);
    await reader.frame(
      'all groups are well and measured',
      ({ sums, idcs }) =>
        sums.byNextFailure.nothing === groups &&
        idcs.every(({ unmeasuredMasters }) => unmeasuredMasters === 0),
    );
    await reader.close();
    progress(`${groups} groups are well; ${node.name} leads`);
    await turn(node, 1, warmUpSeconds);
    const turns = new Map<number, Turn[]>([0, 1, MANY_PAGES].map((pages) => [pages, []]));
    for (let round = 0; round < rounds; round += 1) {
      for (const [pages, done] of round % 2 === 0 ? turns : [...turns].reverse())
        done.push(await turn(node, pages, seconds));
      const shares = [...turns].map(([pages, done]) => `${pages} open ${done[round]?.percent.toFixed(1)} %`);
      progress(`round ${round + 1} of ${rounds}: ${shares.join(', ')}`);
    }
    const percents = (pages: number): number[] => turns.get(pages)?.map(({ percent }) => percent) ?? [];
    const cost = (pages: number): number =>
      median(percents(pages).map((percent, round) => percent - (percents(0)[round] ?? Number.NaN)));
    const [figure, peer] = [median(percents(1)), median(percents(0))];
    return {
      figure,
      peer,
      ratio: figure / peer,
      unit: '% of a core',
      met: cost(1) < GOAL_PERCENT,
      goal: `an open page adds under ${GOAL_PERCENT} % of a core (pagePercent)`,
      comparedWith: 'the same node without a page',
      details: {
        groups,
        pagePercent: rounded(cost(1)),
        manyPages: MANY_PAGES,
        manyPagesPercent: rounded(cost(MANY_PAGES)),
        streamKilobytesPerSecond: rounded(median(turns.get(1)?.map((one) => one.kilobytesPerSecond) ?? [])),
      },
    };
  } finally {
    await tier.close();
  }
}

export const consoleCost: Benchmark = {
  summary: 'processor time that an open page costs a node with 1,000 groups',
  measure,
};
