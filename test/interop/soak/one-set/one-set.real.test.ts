/** The search for lost messages on one RocketMQ set. The soak's README describes the variables that choose the run. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { lookEvery } from '../../../support/eventually.ts';
import { long } from '../../../support/long.ts';
import { ENVIRONMENT } from '../../environment.ts';
import { fetchedJars, NEEDS_JAVA } from '../../java-suite.ts';
import { progress } from '../../progress.ts';
import { CHOSEN, LOOK_EVERY_MS, NEWEST_RELEASE } from '../choice.ts';
import { Recorder } from '../recorder.ts';
import { wholeTimeline } from '../report.ts';
import type { Timeline } from '../timeline.ts';
import { withOneSet } from './ground.ts';
import { certainViolations, judgeMessages, type Violation } from './judge.ts';
import { SET } from './layout.ts';
import { emptyLedger, type Ledger } from './ledger.ts';
import { breachDetails, breachesOf, episodeAt, headlineOf, oneSetReportOf } from './report.ts';
import { search } from './search.ts';

function writeRecords(
  directory: string,
  timeline: Timeline,
  ledger: Ledger,
  violations: readonly Violation[],
): void {
  const details = breachDetails(timeline, ledger, breachesOf(ledger, violations));
  writeFileSync(join(directory, 'breaches.txt'), details.join('\n'));
  writeFileSync(join(directory, 'timeline.txt'), `${wholeTimeline(timeline)}\n`);
  writeFileSync(join(directory, 'ledger.json'), JSON.stringify(ledger));
}

async function losesNoMessage(seed: number, minutes: number, release: string): Promise<void> {
  lookEvery(LOOK_EVERY_MS);
  const jars = await fetchedJars();
  const keep = ENVIRONMENT.INTEROP_KEEP;
  await withOneSet({ jars, keep, release }, progress, async (ground) => {
    const { directory } = ground.rocketmq;
    const recorder = new Recorder([SET], progress);
    const { timeline } = recorder;
    const ledger = emptyLedger();
    recorder.note(
      `seed ${seed} on RocketMQ ${release} begins at ${new Date().toISOString()} in ${directory}`,
    );
    // A run that is interrupted leaves its records too.
    let violations: readonly Violation[] | null = null;
    if (keep)
      process.once('exit', () =>
        writeRecords(directory, timeline, ledger, violations ?? certainViolations(ledger)),
      );
    await search(ground, { seed, minutes }, { recorder, ledger }, progress);
    // The consumers of a run that is stuck have not had their time.
    violations = timeline.stuck.length === 0 ? judgeMessages(ledger) : certainViolations(ledger);
    const breaches = breachesOf(ledger, violations);
    console.log(oneSetReportOf(timeline, ledger, breaches));
    const failures = [
      ...breaches.map(headlineOf),
      ...timeline.stuck.map(({ atMs, text }) => `stuck, in ${episodeAt(ledger, atMs)}: ${text}`),
    ];
    assert.ok(failures.length === 0, failures.join('\n'));
  });
}

describe('every message that one RocketMQ set acknowledges reaches its handlers', NEEDS_JAVA, () => {
  // This seed creates a topic again, loses the master's IDC under large messages, kills all brokers, and damages a slave's disk.
  test('for two minutes', () => losesNoMessage(17_516, 2, NEWEST_RELEASE));

  test('for the chosen seed, time and release', long('soak'), () =>
    losesNoMessage(CHOSEN.SOAK_SEED, CHOSEN.SOAK_MINUTES ?? 30, CHOSEN.SOAK_RELEASE),
  );
});
