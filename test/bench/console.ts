/**
 * What an open page costs a node with 1,000 groups. A page reads one of the two followers, and the other one is its peer. Both
 * are measured at once, because the speed of a machine drifts by more than a page costs. The page is a reader of `/v1/pulse`
 * that also lists groups once a second, as its busiest view does.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { PAGE_LIMITS } from '../../src/console/limits.ts';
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
  full: { groups: 1_000, rounds: 9, seconds: 8, warmUpSeconds: 30 },
  tiny: { groups: 10, rounds: 1, seconds: 0.2, warmUpSeconds: 0 },
} as const satisfies Record<Size, unknown>;

type Turn = { readonly percent: number; readonly peerPercent: number; readonly kilobytesPerSecond: number };

/** All pages read the stream, and the first one searches. */
async function turn(node: TierNode, peer: TierNode, pages: number, seconds: number): Promise<Turn> {
  const readers = await Promise.all(
    Array.from({ length: pages }, (_, page) =>
      readPulse(node.httpUrl, `?groups=default/${nameOfGroup(page)}`),
    ),
  );
  await Promise.all(readers.map((reader) => reader.frame('the first frame')));
  const [startedMs, usedMs, peerUsedMs, bytes] = [
    performance.now(),
    processorTimeMs(node.pid()),
    processorTimeMs(peer.pid()),
    readers[0]?.bytes() ?? 0,
  ];
  // The system counts in hundredths of a second, and a tiny turn may not have used one yet.
  const isUncounted = (): boolean =>
    processorTimeMs(node.pid()) === usedMs || processorTimeMs(peer.pid()) === peerUsedMs;
  for (let second = 0; second < seconds || isUncounted(); second += 1) {
    await (
      await fetch(`${node.httpUrl}/v1/pulse/groups?search=orders&order=name&limit=${PAGE_LIMITS.listRows}`)
    ).arrayBuffer();
    await pause(Math.max(0, startedMs + Math.min(second + 1, seconds) * 1_000 - performance.now()));
  }
  const tookMs = performance.now() - startedMs;
  const percent = (100 * (processorTimeMs(node.pid()) - usedMs)) / tookMs;
  const peerPercent = (100 * (processorTimeMs(peer.pid()) - peerUsedMs)) / tookMs;
  const kilobytesPerSecond = ((readers[0]?.bytes() ?? 0) - bytes) / tookMs;
  await Promise.all(readers.map((reader) => reader.close()));
  return { percent, peerPercent, kilobytesPerSecond };
}

/** The followers change places in each round, so a difference between the two cancels out. */
const meanOf = (one: Turn, other: Turn): Turn => ({
  percent: (one.percent + other.percent) / 2,
  peerPercent: (one.peerPercent + other.peerPercent) / 2,
  kilobytesPerSecond: (one.kilobytesPerSecond + other.kilobytesPerSecond) / 2,
});

async function warmUp(node: TierNode, groups: number, seconds: number): Promise<void> {
  const reader = await readPulse(node.httpUrl);
  await reader.frame(
    'all groups are well and measured',
    ({ sums, idcs }) =>
      sums.byNextFailure.nothing === groups && idcs.every(({ unmeasuredMasters }) => unmeasuredMasters === 0),
  );
  await reader.close();
  await turn(node, node, 1, seconds);
}

async function measure(size: Size, progress: Progress): Promise<Outcome> {
  const { groups, rounds, seconds, warmUpSeconds } = SIZES[size];
  const { tier } = await startManyGroups(groups);
  try {
    const leader = await tier.leader();
    const [one, other] = tier.nodes.filter((node) => node !== leader);
    if (one === undefined || other === undefined) throw new Error('a tier has two followers');
    await Promise.all([one, other].map((node) => warmUp(node, groups, warmUpSeconds)));
    progress(`${groups} groups are well; ${leader.name} leads`);
    const turns = new Map<number, Turn[]>([1, MANY_PAGES].map((pages) => [pages, []]));
    for (let round = 1; round <= rounds; round += 1) {
      for (const [pages, done] of turns) {
        if (pages === MANY_PAGES && round > 1) continue;
        const both = meanOf(await turn(one, other, pages, seconds), await turn(other, one, pages, seconds));
        done.push(both);
        const shares = `${both.percent.toFixed(1)} % with ${pages} open, ${both.peerPercent.toFixed(1)} % with none`;
        progress(`round ${round} of ${rounds}: ${shares}`);
      }
    }
    const medianOf = (pages: number, read: (done: Turn) => number): number =>
      median(turns.get(pages)?.map(read) ?? []);
    const cost = (pages: number): number => medianOf(pages, (done) => done.percent - done.peerPercent);
    const [figure, peer] = [medianOf(1, (done) => done.percent), medianOf(1, (done) => done.peerPercent)];
    return {
      figure,
      peer,
      ratio: figure / peer,
      unit: '% of a core',
      met: cost(1) < GOAL_PERCENT,
      goal: `an open page adds under ${GOAL_PERCENT} % of a core (pagePercent)`,
      comparedWith: 'the other follower, without a page',
      details: {
        groups,
        pagePercent: rounded(cost(1)),
        pagePercentOfEachRound: turns.get(1)?.map((done) => rounded(done.percent - done.peerPercent)),
        manyPages: MANY_PAGES,
        manyPagesPercent: rounded(cost(MANY_PAGES)),
        streamKilobytesPerSecond: rounded(medianOf(1, (done) => done.kilobytesPerSecond)),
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
