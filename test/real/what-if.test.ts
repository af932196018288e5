/**
 * `pollux what-if` against what then happens. Each trial asks first, makes that very failure under traffic, watches from
 * outside, repairs it, and reads every acknowledged write back. Times are printed, and judge nothing.
 */
import assert from 'node:assert/strict';
import { after, before, describe, it, type TestContext } from 'node:test';
import { ENDPOINTS } from '../../src/contract/endpoints.ts';
import type { WhatIfAnswer } from '../../src/contract/what-if.ts';
import { pause } from '../faults/scene.ts';
import { FAILURES, type Failure } from '../faults/what-if/failures.ts';
import { prepareTrialGround, type TrialGround } from '../faults/what-if/ground.ts';
import {
  countLost,
  disagreements,
  type Seen,
  type Strike,
  see,
  sideBySide,
  stalledSeconds,
  waitCountsOf,
} from '../faults/what-if/observe.ts';
import { whyNoMounting } from '../support/disk-fault.ts';
import { eventually } from '../support/eventually.ts';
import { leftOutIf } from '../support/left-out.ts';
import { longFile } from '../support/long.ts';
import { runPollux } from '../support/pollux-process.ts';
import { countRepeat } from '../support/repeats.ts';
import { whyNoSites } from '../support/sites.ts';
import type { TierNode } from '../support/tier.ts';

longFile('faults');

/** A failure lasts at least so long: longer than the tier takes to elect, to suspect, or to give up a slave. */
const LASTS_MS = 3_200;
/** What was foreseen has to stay so for this long. */
const HOLDS_MS = 1_000;

const ATTEMPTS = 3;

class Disturbed extends Error {}

let ground: TrialGround;
const ends: (() => unknown)[] = [];
const tried: { readonly forecast: WhatIfAnswer; readonly seen: Seen }[] = [];

async function pollux(line: string, node: TierNode): Promise<string> {
  const environment = { POLLUX_NODES: node.httpUrl, POLLUX_TOKEN: ground.tier.token };
  const { code, stdout, stderr } = await runPollux(line.split(' '), environment);
  assert.equal(code, 0, `pollux ${line}: ${stdout}${stderr}`);
  return stdout;
}

/** The forecast is of a tier at rest: it is asked again if a server or the leader was amiss at that moment. */
const ask = (failure: Failure) =>
  eventually('a forecast of a tier at rest', async () => {
    const leader = await ground.tier.leader();
    const waitCounts = await waitCountsOf(ground, leader);
    // Any node answers, and a follower knows least.
    const asked = ground.tier.nodes.findLast((node) => node !== leader) ?? leader;
    const calm = ENDPOINTS.whatIf.answer.parse(
      (await ground.tier.call('GET', '/v1/what-if?failure=dnsGone', undefined, asked)).body,
    );
    if (calm.counts.unaffected < ground.groups.length || calm.tier.nodesLeft.length < 3) return null;
    const forecast = ENDPOINTS.whatIf.answer.parse(
      JSON.parse(await pollux(`what-if ${failure.words(ground, leader)} --all --json`, asked)),
    );
    return forecast.tier.leader === leader.name && !forecast.stale && { leader, forecast, waitCounts };
  });

/** Waits until the forecast has come true, lets the failure go on, and demands that it is still true. */
async function watch(forecast: WhatIfAnswer, strike: Strike): Promise<Seen> {
  const agreeing = (sinceMs: number): Promise<Seen> =>
    eventually('what was foreseen happens', async () => {
      const seen = await see(ground, strike, sinceMs);
      const wrong = disagreements(forecast, seen);
      if (wrong.length === 0) return seen;
      await pause(200);
      throw new Error(['', ...wrong, ...sideBySide(forecast, seen)].join('\n'));
    });
  await agreeing(strike.doneMs);
  await pause(Math.max(HOLDS_MS, strike.doneMs + LASTS_MS - performance.now()));
  return agreeing(performance.now());
}

async function tryRemedy(t: TestContext, forecast: WhatIfAnswer, name: string, seen: Seen): Promise<void> {
  const command =
    forecast.groups.find(({ group }) => group === name)?.command ?? assert.fail('no command is named');
  const leader = ground.tier.nodes.find((node) => node.name === seen.leader) ?? assert.fail('nobody leads');
  const sinceMs = performance.now();
  await pollux(command.replace(/^pollux /, ''), leader);
  const { acknowledged } = ground.groups.find((group) => group.name === name) ?? assert.fail(name);
  await eventually(`'${command}' helps`, () => (acknowledged.at(-1)?.atMs ?? 0) > sinceMs);
  t.diagnostic(`'${command}' brought the writes of ${name} back`);
}

async function trial(t: TestContext, failure: Failure): Promise<void> {
  const { leader, forecast, waitCounts } = await ask(failure);
  t.diagnostic(forecast.verdict);
  for (const [name, outcome] of Object.entries(failure.shows ?? {}))
    assert.equal(forecast.groups.find(({ group }) => group === name)?.outcome, outcome, name);
  const stallsBefore = await stalledSeconds(ground, []);
  const beganMs = performance.now();
  const { struck, repair } = await failure.make(ground, leader);
  let during: Seen;
  try {
    during = await watch(forecast, { beganMs, doneMs: performance.now(), struck, waitCounts });
    if (failure.remedy !== undefined) await tryRemedy(t, forecast, failure.remedy, during);
  } catch (error) {
    const stalls = [...(await stalledSeconds(ground, struck))];
    const [node] = stalls.find(([name, seconds]) => seconds - (stallsBefore.get(name) ?? 0) >= 1) ?? [];
    throw node === undefined ? error : new Disturbed(`${node} stalled meanwhile; ${String(error)}`);
  } finally {
    await repair();
    await ground.restore();
  }
  const lost = await Promise.all(ground.groups.map(countLost));
  const seen = { ...during, groups: during.groups.map((group, at) => ({ ...group, lost: lost[at] ?? 0 })) };
  for (const line of sideBySide(forecast, seen)) t.diagnostic(line);
  assert.deepEqual(disagreements(forecast, seen), []);
  tried.push({ forecast, seen });
}

/**
 * A node that the machine leaves standing for a second is a second failure, which nobody asked about. A trial that disagrees
 * is then made again. A forecast that is wrong disagrees every time.
 */
async function undisturbedTrial(t: TestContext, failure: Failure): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await trial(t, failure);
    } catch (error) {
      if (!(error instanceof Disturbed) || attempt === ATTEMPTS) throw error;
      countRepeat('a node stalled for a second during a trial of what-if');
      t.diagnostic(`made again: ${error.message}`);
    }
  }
}

const why = (await whyNoSites()) ?? (await whyNoMounting());

describe('what-if agrees with what then happens', leftOutIf(why), () => {
  before(async () => {
    ground = await prepareTrialGround((end) => ends.unshift(end));
  });
  after(async () => {
    for (const end of ends) await end();
  });

  for (const failure of FAILURES) it(failure.name, (t) => undisturbedTrial(t, failure));

  it('a forecast that is wrong in any one point does not agree', (t) => {
    assert.notEqual(tried.length, 0);
    let caught = 0;
    const refutes = (forecast: Pick<WhatIfAnswer, 'tier' | 'groups'>, seen: Seen): void => {
      assert.notDeepEqual(disagreements(forecast, seen), []);
      caught += 1;
    };
    for (const { forecast, seen } of tried) {
      const { tier, groups } = forecast;
      refutes(
        { groups, tier: { ...tier, nextLeaders: tier.nextLeaders.filter((node) => node !== seen.leader) } },
        seen,
      );
      for (const happened of seen.groups) {
        const withRow = (change: Partial<WhatIfAnswer['groups'][number]>) => ({
          tier,
          groups: groups.map((row) =>
            row.group === happened.group ? { ...row, race: null, ...change } : row,
          ),
        });
        for (const outcome of ['unaffected', 'goesOn', 'failsOver', 'blocked', 'staysDown'] as const)
          if (outcome !== happened.outcome) refutes(withRow({ outcome }), seen);
        refutes(withRow({ nextMaster: { id: 'another', site: null }, otherCandidates: [] }), seen);
        if (happened.pauseMs !== null) refutes(withRow({ degraded: !happened.degraded }), seen);
        refutes(withRow({ loss: { kind: 'none', bytes: 0 } }), {
          ...seen,
          groups: [{ ...happened, lost: 1 }],
        });
      }
    }
    t.diagnostic(`${caught} wrong forecasts were refuted`);
  });
});
