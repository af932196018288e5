/**
 * A tier with a thousand groups of model servers: it suspects no living server, replaces a killed master about as fast as a
 * tier with one group, manages slaves that only followers reach, and survives the loss of an IDC.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { Benchmark, Outcome, Progress, Selection, Size } from './benchmark.ts';
import { type IdcLoss, loseIdc, type Traffic } from './fleet/idc-loss.ts';
import { declareTopics, startManaged } from './fleet/managed.ts';

import { withSitedFarm } from './fleet/sited.ts';
import {
  countDisturbances,
  killMasters,
  restartHiddenSlaves,
  type Stage,
  WRITE_PAUSE_MS,
} from './fleet/tier-trials.ts';
import { median } from './samples.ts';

/** The goals, as multiples of the time in a tier with one group. */
const GOAL_TIMES_ONE = { kill: 2, idc: 30 } as const;
/** In the order in which they run. `idc` is last, because its groups do not become whole again. */
const PARTS = ['quiet', 'kill', 'relay', 'idc'] as const;
const SIZES = {
  full: { groups: 1_000, seconds: 600, rounds: 5, calmMs: 10_000, pauseMs: 2_000, limitMs: 300_000 },
  tiny: { groups: 4, seconds: 2, rounds: 1, calmMs: 1_000, pauseMs: 100, limitMs: 60_000 },
} as const satisfies Record<Size, unknown>;

type Plan = Traffic & Pick<Selection, 'parts' | 'alone'> & Record<'groups' | 'seconds' | 'rounds', number>;

type Result = Pick<Outcome, 'figure' | 'peer' | 'unit' | 'met' | 'goal' | 'comparedWith' | 'details'> & {
  readonly part: (typeof PARTS)[number];
  /** The details as a sentence. */
  readonly text: string;
};

const prefixed =
  (progress: Progress, prefix: string): Progress =>
  (line) =>
    progress(`${prefix}: ${line}`);

/** Each group has a topic of its name. */
function withTier<Value>(
  groups: number,
  progress: Progress,
  use: (stage: Stage) => Promise<Value>,
): Promise<Value> {
  return withSitedFarm(groups, async (sited) => {
    const managed = await startManaged(sited.farm.groups, progress, { machineFor: sited.sites.host });
    try {
      await declareTopics(managed.admin, sited.farm.groups, groups);
      const leader = await managed.tier.leader();
      progress(`all groups are whole; the leader is ${leader.name}, pid ${leader.pid()}`);
      return await use({ ...sited, ...managed, progress });
    } finally {
      await managed.tier.close();
    }
  });
}

function quietResult(counts: Readonly<Record<string, number>>, { seconds }: Plan): Result {
  const figure = Object.values(counts).reduce((total, count) => total + count, 0);
  const words = Object.entries(counts).map(
    ([kind, count]) => `${count} ${kind.replaceAll(/[A-Z]/g, (capital) => ` ${capital.toLowerCase()}`)}`,
  );
  return {
    part: 'quiet',
    figure,
    peer: Number.NaN,
    unit: 'disturbances',
    comparedWith: 'no peer',
    met: figure === 0,
    goal: `no disturbance in ${seconds} s`,
    details: { seconds, ...counts },
    text: `in ${seconds} s: ${words.join(', ')}`,
  };
}

function killResult(gapsMs: readonly number[], oneGroupGapsMs: readonly number[]): Result {
  const figure = median(gapsMs);
  const peer = median(oneGroupGapsMs);
  const ofOne =
    oneGroupGapsMs.length === 0 ? '' : `; with one group ${peer} ms (${oneGroupGapsMs.join(', ')})`;
  return {
    part: 'kill',
    figure,
    peer,
    unit: 'ms',
    comparedWith: 'a tier with one group',
    met: figure <= GOAL_TIMES_ONE.kill * peer,
    goal: `a killed master is replaced within ${GOAL_TIMES_ONE.kill} times the time of a tier with one group`,
    details: { gapsMs, oneGroupGapsMs },
    text: `writes are acknowledged again after ${figure} ms (${gapsMs.join(', ')})${ofOne}`,
  };
}

async function relayResult(stage: Stage, { calmMs }: Plan): Promise<Result> {
  const { rejoinedAfterMs, leaderStayed } = await restartHiddenSlaves(stage, calmMs);
  const timesMs = rejoinedAfterMs.filter((ms) => ms !== null);
  return {
    part: 'relay',
    figure: timesMs.length === 0 ? Number.NaN : Math.max(...timesMs),
    peer: Number.NaN,
    unit: 'ms',
    comparedWith: 'no peer',
    met: leaderStayed && timesMs.length === rejoinedAfterMs.length,
    goal: 'restarted slaves that only followers reach rejoin the sync set',
    details: { rejoinedAfterMs, leaderStayed },
    text:
      `${timesMs.length} of ${rejoinedAfterMs.length} slaves rejoined` +
      (timesMs.length === 0 ? '' : `, after ${timesMs.join(', ')} ms`) +
      (leaderStayed ? '' : '; the leader changed meanwhile'),
  };
}

const describeLoss = (loss: IdcLoss): string =>
  `the last group takes writes after ` +
  (loss.stalledGroups === 0
    ? `${loss.lastGroupMs} ms`
    : `more than ${loss.lastGroupMs} ms (${loss.stalledGroups} still take none)`) +
  `, the median one after ${loss.medianGroupMs} ms; the last master was committed after ${loss.lastMasterMs} ms\n` +
  `${loss.writableGroups} groups have a writable master; ${loss.lost} of ${loss.acknowledged} acknowledged writes lost; ` +
  `${loss.needlessFailovers} needless failovers; ${loss.needlessElections} elections before the cut; ${loss.terms} terms after it, led from ${loss.leaderSite} before`;

function idcResult(loss: IdcLoss, oneGroup: IdcLoss | null, { groups }: Plan): Result {
  const peer = oneGroup?.lastGroupMs ?? Number.NaN;
  const isSound =
    loss.writableGroups === groups && loss.stalledGroups + loss.lost + loss.needlessFailovers === 0;
  return {
    part: 'idc',
    figure: loss.lastGroupMs,
    peer,
    unit: 'ms',
    comparedWith: 'a tier with one group',
    met: isSound && loss.lastGroupMs <= GOAL_TIMES_ONE.idc * peer,
    goal: `after the loss of an IDC nothing is lost, and the last group takes writes within ${GOAL_TIMES_ONE.idc} times the time of a tier with one group`,
    details: { ...loss, oneGroup },
    text: describeLoss(loss) + (oneGroup === null ? '' : `\nwith one group after ${peer} ms`),
  };
}

/** One large tier serves all parts. Their peers run after it has ended. */
async function runParts(plan: Plan, progress: Progress): Promise<Result[]> {
  const { groups, parts, alone, rounds, calmMs } = plan;
  const ifSelected = async <Value>(
    part: Result['part'],
    stage: Stage,
    run: (stage: Stage) => Promise<Value>,
  ) => (parts.includes(part) ? run({ ...stage, progress: prefixed(progress, part) }) : null);
  const { quiet, kill, relay, idc } = await withTier(
    groups,
    prefixed(progress, `${groups} groups`),
    async (large) => {
      await pause(calmMs);
      const killed = parts.includes('kill') ? rounds : 0;
      return {
        quiet: await ifSelected('quiet', large, (stage) => countDisturbances(stage, plan.seconds)),
        kill: await ifSelected('kill', large, (stage) => killMasters(stage, rounds, calmMs)),
        relay: await ifSelected('relay', large, (stage) => relayResult(stage, plan)),
        idc: await ifSelected('idc', large, (stage) => loseIdc(stage, plan, killed)),
      };
    },
  );
  if (idc !== null) progress(`idc: ${describeLoss(idc)}`);
  const oneGroup =
    kill === null || alone
      ? []
      : await withTier(1, prefixed(progress, 'one group'), (stage) => killMasters(stage, rounds, calmMs));
  const lossOfOne =
    idc === null || alone
      ? null
      : await withTier(1, prefixed(progress, 'one group'), (stage) =>
          loseIdc(stage, { ...plan, pauseMs: WRITE_PAUSE_MS }, 0),
        );
  return [
    quiet === null ? null : quietResult(quiet, plan),
    kill === null ? null : killResult(kill, oneGroup),
    relay,
    idc === null ? null : idcResult(idc, lossOfOne, plan),
  ].filter((result) => result !== null);
}

function rowOf({ part, met, text }: Result): string {
  const head = `${part.padEnd(7)}${(met ? 'met' : 'NOT MET').padEnd(9)}`;
  return head + text.replaceAll('\n', `\n${' '.repeat(head.length)}`);
}

async function measure(size: Size, progress: Progress, selection: Selection): Promise<Outcome> {
  const sizes = SIZES[size];
  const plan: Plan = {
    ...sizes,
    ...selection,
    groups: selection.groups ?? sizes.groups,
    seconds: selection.seconds ?? sizes.seconds,
    rounds: selection.rounds ?? sizes.rounds,
  };
  const results = await runParts(plan, progress);
  const headline = results.findLast(({ peer }) => !Number.isNaN(peer)) ?? results.at(-1);
  if (headline === undefined) throw new Error('no part was selected');
  const { figure, peer, unit, comparedWith } = headline;
  return {
    figure,
    peer,
    ratio: figure / peer,
    unit,
    met: results.every(({ met }) => met),
    goal: `with ${plan.groups} groups: ${results.map(({ goal }) => goal).join('; ')}`,
    comparedWith,
    details: {
      groups: plan.groups,
      ...Object.fromEntries(results.map(({ part, met, details }) => [part, { ...details, met }])),
    },
    table: results.map(rowOf).join('\n'),
  };
}

export const fleet: Benchmark = {
  summary: 'a thousand groups at rest, with a killed master, with hidden slaves, and in the loss of an IDC',
  needs: ['ip', 'nft'],
  parts: PARTS,
  options: ['seconds', 'rounds', 'groups', 'alone'],
  measure,
};
