/**
 * Turns rows (test cases with real brokers) into tests. The rows of one ground (a set-up of nodes, brokers and clients)
 * form a suite, and the ground starts when its first row runs.
 */
import assert from 'node:assert/strict';
import { describe, type TestContext, type TestOptions, test } from 'node:test';
import { lookEvery } from '../../support/eventually.ts';
import { type SharedSetUp, sharedSetUp } from '../../support/shared-set-up.ts';
import { ENVIRONMENT } from '../environment.ts';
import { fetchedJars, NEEDS_JAVA } from '../java-suite.ts';
import { progress } from '../progress.ts';
import type { GroundPlanner, RocketmqGround } from './ground.ts';
import { startPolluxTier } from './pollux-tier.ts';
import { prepareGround, type TierStarter } from './prepare.ts';
import { Findings, type Row } from './row.ts';
import { startPlannedStockTier, startStockTier } from './stock-tier.ts';

/** Two small grounds together have about as many Java processes as a large one. */
const SMALL_GROUNDS_AT_ONCE = 2;
const LOOK_EVERY_MS = 100;
const TIER = ENVIRONMENT.INTEROP_STOCK ? 'stock' : 'pollux';

type OptionsOf = (row: Row) => TestOptions;

/** Starts a tier with brokers and clients. Without a `planner`, there are two broker sets of three brokers each. */
export async function startGround(planner?: GroundPlanner): Promise<RocketmqGround> {
  lookEvery(LOOK_EVERY_MS);
  const { INTEROP_CONTROLLER: controller, INTEROP_KEEP: keep } = ENVIRONMENT;
  const jars = await fetchedJars();
  const startStock: TierStarter = (sites, directory, plan) =>
    plan === undefined
      ? startStockTier(sites, jars, directory, controller)
      : startPlannedStockTier(sites, jars, directory, controller, plan);
  return prepareGround(jars, TIER === 'stock' ? startStock : startPolluxTier, progress, { keep, planner });
}

/**
 * Runs a row, prints its figures, and fails with every problem that it found. With RocketMQ's own name servers,
 * problems are only printed.
 */
export async function judgeRow(
  row: Row,
  ground: RocketmqGround,
  t: Pick<TestContext, 'diagnostic'>,
): Promise<void> {
  progress(`${row.name} ...`);
  const findings = new Findings(progress);
  await row.run(ground, findings).catch((error: unknown) => findings.wrong.push(String(error)));
  const figures = findings.figures.map(({ name, value, unit = '' }) => `${name} ${value} ${unit}`.trim());
  if (figures.length > 0) t.diagnostic(figures.join(', '));
  if (ground.tier.kind === 'stock')
    for (const sentence of findings.wrong) t.diagnostic(`not judged: ${sentence}`);
  else assert.ok(findings.wrong.length === 0, findings.wrong.join('\n'));
}

/**
 * Groups consecutive rows that have `sideBySide`, which then run concurrently. Every other row is a group of its own.
 */
function groupsOf(rows: readonly Row[]): readonly Row[][] {
  const groups: Row[][] = [];
  for (const row of rows) {
    const last = groups.at(-1);
    if (row.sideBySide === true && last?.at(-1)?.sideBySide === true) last.push(row);
    else groups.push([row]);
  }
  return groups;
}

export function testRowsOn(
  ground: SharedSetUp<RocketmqGround>,
  rows: readonly Row[],
  optionsOf: OptionsOf,
): void {
  for (const group of groupsOf(rows.filter(({ at = TIER }) => at === TIER))) {
    const declare = (): void => {
      for (const row of group)
        test(`${row.name}: ${row.what}`, optionsOf(row), async (t) => judgeRow(row, await ground.get(), t));
    };
    if (group.length === 1) declare();
    else describe('side by side', { concurrency: true }, declare);
  }
}

/** Declares the tests for rows that name their own set-up in `ground`. Rows with the same set-up share it. */
export function testRows(rows: readonly Row[], optionsOf: OptionsOf = () => ({})): void {
  const planners = [...new Set(rows.map(({ ground }) => ground))];
  const rowsOn = (planner: Row['ground']) => rows.filter(({ ground }) => ground === planner);
  const isLarge = (planner: Row['ground']) => rowsOn(planner).some(({ alone }) => alone);
  const declare = (planner: Row['ground']): void => {
    // The title is only a number. If it contained a row's name, selecting that row by name would run the whole suite.
    describe(`ground ${planners.indexOf(planner) + 1}`, { concurrency: 1 }, () => {
      const ground = sharedSetUp(() => startGround(planner));
      testRowsOn(ground, rowsOn(planner), optionsOf);
    });
  };
  describe('on large grounds', NEEDS_JAVA, () => {
    for (const planner of planners) if (isLarge(planner)) declare(planner);
  });
  describe('on small grounds', { concurrency: SMALL_GROUNDS_AT_ONCE, ...NEEDS_JAVA }, () => {
    for (const planner of planners) if (!isLarge(planner)) declare(planner);
  });
}
