/**
 * Rotations on real processes, typed as an operator types them, while producers in both IDCs write to every group. The tests
 * share one tier. With `TEST_TIMING=default` it has the product's own times, and the printed standstills can be held
 * against their goals.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { after, afterEach, before, type TestContext, test } from 'node:test';
import type { DrillReport } from '../../src/contract/drill-reports.ts';
import type { RotationPlanAnswer } from '../../src/contract/rotations.ts';
import { eventually } from '../support/eventually.ts';
import {
  type Ground,
  type GroundServer,
  isWhole,
  operate,
  prepareGround,
  TWO_GROUPS,
  taken,
} from '../support/ground.ts';
import { type GroupLoad, startGroupLoad } from '../support/group-load.ts';
import { long } from '../support/long.ts';

const timing = process.env['TEST_TIMING'] === 'default' ? 'default' : 'patient';
const deaths = mkdtempSync(join(tmpdir(), 'pollux-deaths-'));
const isBuilt = import.meta.filename.endsWith('.js');
const DIES_IN_MOVE = resolve(
  import.meta.dirname,
  isBuilt ? '..' : '../../dist/test',
  'support/dies-in-move.js',
);
/** A busy machine may set a guard off. Such a pause ends by itself. */
const QUICKLY = '--healthy 500ms --stall 60s --resume-after 500ms';

let ground: Ground;
let load: GroupLoad;

before(async () => {
  ground = await prepareGround({
    layout: TWO_GROUPS,
    tier: { timing, environment: { TEST_DEATHS: deaths }, processOptions: () => ['--import', DIES_IN_MOVE] },
  });
  load = await startGroupLoad(ground);
  // A move does not wait for long for a node whose worker is still starting.
  await eventually('both IDCs send probes', async () =>
    /^orders-a .* (ok|slow) .* (ok|slow) /m.test(await operate(ground, 'inspect now')),
  );
});

afterEach(async () => {
  const { acknowledged, lost } = await eventually('the masters are read', () => load.readBack());
  assert.ok(acknowledged > 0);
  assert.deepEqual(lost, []);
});

after(async () => {
  await load?.stop();
  await ground?.close();
  rmSync(deaths, { recursive: true });
});

const pollux = async <Answer>(line: string): Promise<Answer> =>
  JSON.parse(await operate(ground, `${line} --json`));

function serverOf(id: string | undefined): GroundServer {
  const server = ground.groups.flatMap(({ servers }) => servers).find((one) => one.id === id);
  return server ?? assert.fail(`no server is called ${id}`);
}

const masters = (): Promise<GroundServer[]> =>
  Promise.all(ground.groups.map(async ({ name }) => serverOf((await ground.group(name)).master?.replica)));
const sitesOfMasters = async (): Promise<string[]> => (await masters()).map(({ site }) => site);

/** Every group is whole, no rotation would be refused, and gaps count from now on. */
async function atRest(): Promise<void> {
  for (const { name } of ground.groups)
    await eventually(`${name} is whole`, async () => isWhole(await ground.group(name)));
  await eventually('a rotation could begin', async () => {
    const { obstacles } = taken(await ground.admin.call('rotationPlan', { body: {} }), 'plan');
    assert.deepEqual(obstacles, []);
    return true;
  });
  await load.takeGaps();
}

async function begin(options: string): Promise<string> {
  await atRest();
  return (await pollux<{ rotationId: string }>(`drill rotation --no-wait ${options}`)).rotationId;
}

/** `first` is done before each look, for a request may get lost between two leaders. */
const until = (
  id: string,
  what: string,
  isSo: (report: DrillReport) => boolean,
  first?: () => Promise<unknown>,
): Promise<DrillReport> =>
  eventually(what, async () => {
    await first?.();
    const report = taken(await ground.admin.call('rotationGet', { parameters: { id } }), 'the rotation');
    assert.ok(isSo(report), report.headline);
    return report;
  });

async function tellGaps(t: TestContext, report: DrillReport, goal: string): Promise<void> {
  for (const { group, idc, longestMs } of await load.takeGaps()) {
    const reported = report.groups.find((one) => one.group === group)?.gaps.find((one) => one.idc === idc);
    t.diagnostic(
      `${group} stalled for ${longestMs} ms in ${idc}, the report says ${reported?.longestMs} (goal: ${goal})`,
    );
  }
}

test('a rotation takes every master out of its IDC and back, and probe writes measure it', async (t) => {
  await atRest();
  const before = await masters();
  const plan = await pollux<RotationPlanAnswer>(`drill rotation --plan --hold 1s ${QUICKLY}`);
  const { report } = await pollux<{ report: DrillReport }>(`drill rotation --hold 1s ${QUICKLY}`);
  await tellGaps(t, report, 'under 100 ms on a quiet machine');

  const steps = ['idc-a', 'idc-b'].flatMap((idc) => [
    `evacuation ${idc} 1`,
    `hold ${idc} 0`,
    `return ${idc} 1`,
  ]);
  assert.deepEqual(
    plan.steps.map(({ kind, idc, groups }) => `${kind} ${idc} ${groups}`),
    steps,
  );
  assert.deepEqual(
    report.steps.map(({ kind, idc, moved }) => `${kind} ${idc} ${moved}`),
    steps,
  );
  assert.deepEqual(await masters(), before);
  assert.deepEqual(
    report.pauses.filter(({ cause }) => cause === 'programErrors'),
    [],
  );
  for (const { group, gaps } of report.groups) {
    assert.deepEqual(
      gaps.map(({ isProbed }) => isProbed),
      [true, true],
      group,
    );
    assert.ok((await ground.group(group)).epoch >= 3, `${group} has had two new masters`);
  }

  for (const format of ['markdown', 'html']) {
    const typed = await operate(ground, `drill report --format ${format}`);
    const download = await fetch(`${ground.tier.urls[0]}/v1/reports/${report.id}/export?format=${format}`);
    assert.match(download.headers.get('content-disposition') ?? '', /^attachment; filename="pollux-drill-/);
    assert.equal(await download.text(), typed);
  }
});

/** Starts a dead node again once the others have a leader, or cannot have one. Returns how many it started. */
async function restartNodes(goesOn: () => boolean): Promise<number> {
  const { tier } = ground;
  const dead = () => tier.nodes.filter((node) => !node.isRunning());
  const hasLeader = async (): Promise<boolean> => {
    const status = await ground.admin.call('status', {});
    return status.ok && tier.nodes.some((node) => node.isRunning() && node.name === status.value.node.leader);
  };
  let restarts = 0;
  for (;;) {
    await eventually('a node dies', () => dead().length > 0 || !goesOn());
    const [node] = dead();
    if (node === undefined) return restarts;
    await eventually('the others have a leader', async () => dead().length > 1 || (await hasLeader()));
    await node.start();
    restarts += 1;
  }
}

test(
  'with the leading node killed in each of its six steps, a rotation goes on by itself',
  long('operations'),
  async (t) => {
    const held = '\r\nPAUSE\r\n';
    const fenced = '\r\nDELUSER\r\n';
    const promoted = '\r\nNO\r\n$3\r\nONE\r\n';
    const [first, second] = await masters();
    const fatalMoves = [
      [first, held],
      [serverOf('orders-a-3'), fenced],
      [second, promoted],
      [serverOf('orders-b-3'), held],
    ] as const;
    for (const [master, text] of fatalMoves) writeFileSync(join(deaths, String(master?.redis.port)), text);
    const id = await begin(`--hold 4s ${QUICKLY}`);
    let isOver = false;
    const restarts = restartNodes(() => !isOver);
    try {
      for (const hold of [1, 4]) {
        await until(id, `step ${hold + 1} has begun`, ({ steps }) => steps[hold]?.startedWallMs != null);
        // The hold's time stands still until the node that died in the step before is back.
        const ofId = { parameters: { id }, body: {} };
        await until(
          id,
          'it is paused',
          ({ pause, endedWallMs }) => pause?.cause === 'operator' || endedWallMs !== null,
          () => ground.admin.call('rotationPause', ofId),
        );
        for (const node of ground.tier.nodes)
          await eventually(`${node.name} is back`, async () => (await fetch(`${node.httpUrl}/readyz`)).ok);
        await until(
          id,
          'it is resumed',
          ({ pause }) => pause?.cause !== 'operator',
          () => ground.admin.call('rotationResume', ofId),
        );
        const leader = await ground.tier.leader();
        const { step } = await until(id, 'the rotation is shown', () => true);
        await leader.kill();
        t.diagnostic(`${leader.name} led, and was killed in step ${(step ?? 6) + 1}`);
      }
      const report = await until(id, 'its end', ({ endedWallMs }) => endedWallMs !== null);
      await tellGaps(t, report, timing === 'default' ? '2500 ms' : '2500 ms with TEST_TIMING=default');
      assert.equal(report.state, 'completed', report.headline);
      assert.equal(report.totals.lostBytes, '0');
      // No node is elected sooner, so what the surviving nodes measured under one leader has reached the next.
      const firstMove = report.groups.find(({ group }) => group === 'orders-a')?.moves[0];
      assert.ok((firstMove?.heldMs ?? 0) > 200, JSON.stringify(firstMove));
      // In a later move, one IDC's node may die while the other's is still starting. Nothing is measured then.
      for (const { group, gaps } of report.groups)
        assert.ok(
          gaps.every(({ longestMs }) => longestMs === null || longestMs > 200),
          `${group}: ${JSON.stringify(gaps)}`,
        );
    } finally {
      isOver = true;
      await restarts;
    }
    assert.deepEqual(readdirSync(deaths), [], 'a leader died in every move');
    assert.deepEqual(await sitesOfMasters(), ['idc-a', 'idc-b']);
  },
);

test(
  'a real failure elsewhere pauses a rotation, and an abort brings the masters back',
  long('operations'),
  async () => {
    const id = await begin(`--hold 1h ${QUICKLY}`);
    await until(id, 'idc-a is held empty', ({ step, state }) => step === 1 && state === 'running');
    assert.deepEqual(await sitesOfMasters(), ['idc-b', 'idc-b']);
    const victim = serverOf((await ground.group('orders-b')).master?.replica);
    await victim.redis.kill();
    await until(
      id,
      'a guard pauses it',
      ({ pause }) => pause?.cause === 'failure' && pause.detail.includes('orders-b'),
    );
    assert.match(await operate(ground, 'status'), new RegExp(`ROTATION\\n.*${id}.*paused`));
    await victim.redis.start();
    await until(id, 'it goes on by itself', ({ state }) => state === 'running');

    await operate(ground, 'drill pause --reason lunch');
    await until(
      id,
      'the operator has paused it',
      ({ pause }) => pause?.cause === 'operator' && pause.detail === 'lunch',
    );
    await operate(ground, 'drill resume');
    const { report } = await pollux<{ report: DrillReport }>('drill abort --reason enough');
    assert.deepEqual(
      [report.state, report.abort?.reason, report.totals.lostBytes],
      ['aborted', 'enough', '0'],
    );
    assert.deepEqual(
      report.steps.slice(3).map(({ state }) => state),
      ['skipped', 'skipped', 'skipped'],
    );
    assert.deepEqual(await sitesOfMasters(), ['idc-a', 'idc-b']);
  },
);

/** Keeps a server from answering for four seconds, which raises `masterBusy` and starts no failover. */
const BUSY_SCRIPT = `local function now() local time = redis.call('TIME') return time[1] + time[2] / 1e6 end
local ends = now() + 4 while now() < ends do end`;

test(
  'a schedule begins a rotation in its window, and a busy master pauses it',
  long('operations'),
  async () => {
    await atRest();
    const hour = (inHours: number): number => new Date(Date.now() + inHours * 3_600_000).getUTCHours();
    const terms = '--hold 10m --healthy 500ms --stall 400ms --resume-after 500ms';
    await operate(
      ground,
      `drill schedule set night idc-b --window ${hour(-2)}-${hour(3)} --time-zone UTC ${terms}`,
    );
    const { id } = await eventually('the schedule has begun one', async () => {
      const { rotations } = taken(await ground.admin.call('rotationList', {}), 'rotations');
      return rotations.find(({ schedule }) => schedule === 'night') ?? null;
    });
    assert.match(await operate(ground, 'drill schedule list'), new RegExp(`last: .*${id}`));
    const { pauses } = await until(
      id,
      'idc-b is held empty',
      ({ step, state }) => step === 1 && state === 'running',
    );

    const client = serverOf((await ground.group('orders-a')).master?.replica).redis.client();
    await client.eval(BUSY_SCRIPT, 0).finally(() => client.disconnect());
    await until(id, 'a guard pauses it', (report) =>
      report.pauses.slice(pauses.length).some(({ cause }) => cause === 'stall'),
    );
    await operate(ground, 'drill schedule remove night');
    await operate(ground, 'drill abort');
    assert.deepEqual(await sitesOfMasters(), ['idc-a', 'idc-b']);
  },
);
