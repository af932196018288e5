/** `pollux drill` against a node that answers as it is told. `test/real/rotation.test.ts` runs it against a real tier. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import type { RotationPlanAnswer, ScheduleAnswer } from '../../../src/contract/rotations.ts';
import { reportHtml } from '../../../src/reports/html.ts';
import { reportMarkdown } from '../../../src/reports/markdown.ts';
import { BEGAN_WALL_MS, SAMPLE_TERMS, sampleReport, troubledReport } from '../../reports/sample-report.ts';
import { json, refusal } from '../../sdk/fake-node.ts';
import { drillSummary } from '../fixtures.ts';
import { inTurn, lines, runAgainst, runLine } from '../run-against.ts';

const started = json({ kind: 'rotationStarted', rotationId: 'rotation-1' }, 202);
const committed = json({ kind: 'committed', index: 7 });
const running = sampleReport({ state: 'running', endedWallMs: null, step: 0, steps: [], groups: [] });
const askedIn = ({ requests }: Awaited<ReturnType<typeof runAgainst>>): string[] =>
  requests.map(({ method, url, body }) => `${method} ${url.pathname} ${body}`.trim());

describe('drill rotation', () => {
  test('--plan takes the terms as people type them, and an obstacle ends it with 1', async () => {
    const from = { replica: '1', site: 'idc-a' };
    const set = {
      cluster: 'default',
      kind: 'rocketmq',
      from,
      predictedGapMs: 3_000,
      basis: 'its last move',
    } as const;
    const plan: RotationPlanAnswer = {
      terms: SAMPLE_TERMS,
      steps: [{ kind: 'evacuation', idc: 'idc-a', groups: 2, predictedMs: 4_000 }],
      predictedMs: 4_000,
      groups: [
        { ...set, group: 'broker-b', to: null, problem: 'It has no slave in idc-b.' },
        { ...set, group: 'broker-a', to: { replica: '3', site: 'idc-b' }, problem: null },
      ],
      leftOff: 0,
      obstacles: ['broker-b cannot move.'],
      warnings: [],
    };
    const line = 'drill rotation idc-b,idc-a --plan --hold 1h30m --healthy 0 --lag 1MB --give-up-after never';
    const said = await runAgainst(() => json(plan), line.split(' '));
    assert.deepEqual(askedIn(said), [
      'POST /v1/rotation-plans {"idcs":["idc-b","idc-a"],"holdMs":5400000,"healthyMs":0,"guards":{"lagBytes":1048576,"giveUpAfterMs":null}}',
    ]);
    assert.equal(said.exit, 1);
    assert.match(
      said.stdout,
      /default\/broker-a +RocketMQ +broker 1 \(idc-a\) +broker 3 \(idc-b\) +3.0 s +its last move/,
    );
    assert.match(said.stdout, /broker-b +It has no slave in idc-b.\n\nIN THE WAY\n- broker-b cannot move./);
  });

  test('is followed over an election to its end, and each event is told once', async () => {
    const answers = inTurn(
      started,
      json({ ...sampleReport(), endedWallMs: null }),
      refusal('noLeader', 503),
      json(sampleReport()),
    );
    const said = await runAgainst(answers, ['drill', 'rotation']);
    assert.equal(said.exit, 0, said.stderr);
    const told = said.stderr.split('\n').filter((line) => !line.endsWith('...'));
    assert.match(told[0] ?? '', /goes on if you leave; 'pollux drill show rotation-1 --follow'/);
    assert.deepEqual(told.slice(1, 6), [
      'step 1 of 6, evacuate idc-a: 2 masters (predicted 4.0 s)',
      '  default/orders-a: orders-a-1 -> orders-a-3, took no writes for 31 ms',
      '  default/broker-a: broker 1 -> 3, took no writes for 2.9 s',
      '  completed after 3.6 s',
      'step 2 of 6, hold idc-a empty (predicted 10.0 s)',
    ]);
    assert.equal(told.filter((line) => line.startsWith('step ')).length, 6);
    const table = lines(
      'GROUP             KIND      MASTER              PREDICTED GAP  GAP IN idc-a  GAP IN idc-b  LOST',
      'default/broker-a  RocketMQ  broker 1 (idc-a)            3.0 s     (t) 2.9 s     (t) 2.9 s  nothing',
      'default/orders-a  Redis     orders-a-1 (idc-a)          60 ms         48 ms    (!) 141 ms  nothing',
      'default/orders-b  Redis     orders-b-1 (idc-b)          60 ms  not measured         39 ms  nothing',
    );
    assert.ok(said.stdout.includes(table), said.stdout);
  });

  test('the exit code tells an abort, a loss, and a wait that ran out', async () => {
    const exitOf = async (report: object, ...more: readonly string[]) =>
      (await runAgainst(inTurn(started, json(report)), ['drill', 'rotation', ...more])).exit;
    assert.equal(await exitOf(sampleReport({ state: 'aborted' })), 1);
    assert.equal(await exitOf(sampleReport({ totals: { ...sampleReport().totals, lostBytes: null } })), 1);
    assert.equal(await exitOf(running, '--max-wait', '1s'), 4);
  });
});

describe('pause, resume and abort', () => {
  const list = json({ rotations: [running, sampleReport({ id: 'earlier' })] });

  test('mean the rotation under way, and say so where there is none', async () => {
    const paused = await runAgainst(inTurn(list, committed), ['drill', 'pause', '--reason', 'a release']);
    assert.equal(askedIn(paused)[1], 'POST /v1/rotations/rotation-1/pause {"reason":"a release"}');
    const none = await runAgainst(() => json({ rotations: [sampleReport()] }), ['drill', 'resume']);
    assert.equal(none.exit, 1);
    assert.match(none.stderr, /No rotation is under way/);
  });

  test('an abort succeeds when the masters are back, or are to stay', async () => {
    const exitOf = async (report: object, ...more: readonly string[]) =>
      (await runAgainst(inTurn(list, committed, json(report)), ['drill', 'abort', ...more])).exit;
    const away = { ...troubledReport('orders-a'), id: 'rotation-1' };
    assert.deepEqual(
      [await exitOf(sampleReport({ state: 'aborted' })), await exitOf(away), await exitOf(away, '--stay')],
      [0, 1, 0],
    );
  });
});

describe('list, show and report', () => {
  const directory = mkdtempSync(join(tmpdir(), 'pollux-report-'));
  after(() => rmSync(directory, { recursive: true }));

  test('a rotation is listed without its steps', async () => {
    const drills = json({
      drills: [{ ...drillSummary, id: 'step', rotationId: 'rotation-1' }, drillSummary],
    });
    const rotations = json({ rotations: [sampleReport()] });
    const { stdout } = await runAgainst(inTurn(drills, rotations), ['drill', 'list']);
    assert.deepEqual(stdout.match(/^\S+/gm)?.sort(), ['DRILL', 'drill-1', 'rotation-1']);
  });

  test('show finds a rotation too', async () => {
    const said = await runAgainst(inTurn(refusal('unknownRecord'), json(sampleReport())), [
      'drill',
      'show',
      'rotation-1',
    ]);
    assert.match(said.stdout, /^Rotation of idc-a and idc-b: completed\n/);
  });

  test('the format follows the option, or the ending of the file', async () => {
    const report = (...more: readonly string[]) =>
      runAgainst(() => json(sampleReport()), ['drill', 'report', 'rotation-1', ...more]);
    assert.equal((await report('--format', 'md')).stdout, reportMarkdown(sampleReport()));
    assert.deepEqual(JSON.parse((await report('--format', 'JSON')).stdout), sampleReport());
    const file = join(directory, 'report.HTML');
    assert.equal((await report('--out', file)).exit, 0);
    assert.equal(readFileSync(file, 'utf8'), reportHtml(sampleReport()));
    assert.match((await report('--out', join(directory, 'report.pdf'))).stderr, /names no format/);
    assert.match(
      (await report('--out', join(directory, 'nowhere', 'report.md'))).stderr,
      /cannot be written: ENOENT/,
    );
  });
});

describe('drill schedule', () => {
  test('set reads days, dates and the window, and shows when it will run', async () => {
    const times = {
      name: 'night',
      timeZone: 'Europe/Berlin',
      window: { from: '22:00', until: '02:00' },
      weekdays: ['tue', 'wed'],
      everyDays: 28,
      quietWeekdays: ['fri'],
      quietDates: ['2029-12-24..2030-01-01'],
    } satisfies Partial<ScheduleAnswer>;
    const opensWallMs = BEGAN_WALL_MS + 19 * 3_600_000;
    const next = [{ date: '2030-01-02', opensWallMs, closesWallMs: opensWallMs + 4 * 3_600_000 }];
    const line =
      'drill schedule set night --window 10pm-2am --days Tue-Wed --time-zone Europe/Berlin --every 4w --quiet fri --quiet 24.12.2029-1.1.2030 --hold 10s';
    const said = await runAgainst(
      () => json({ ...times, terms: SAMPLE_TERMS, by: 'anna', next, last: null }),
      line.split(' '),
    );
    assert.deepEqual(JSON.parse(said.requests[0]?.body ?? ''), {
      ...times,
      terms: { holdMs: 10_000, guards: {} },
    });
    assert.match(said.stdout, /window: +22:00 to 02:00 of the next day, Europe\/Berlin\n/);
    assert.match(said.stdout, /next: +wed 2030-01-02 \(21:00 to 01:00 UTC\)\n/);
  });

  test("without --time-zone it takes the machine's, and refuses one that has no name", async (t) => {
    const before = process.env['TZ'];
    t.after(() => {
      if (before === undefined) Reflect.deleteProperty(process.env, 'TZ');
      else process.env['TZ'] = before;
    });
    const setUnder = (TZ: string) => {
      process.env['TZ'] = TZ;
      return runAgainst(() => json({}), 'drill schedule set night --window 2-5'.split(' '), { env: { TZ } });
    };
    for (const [TZ, zone] of Object.entries({ ':Asia/Tokyo': 'Asia/Tokyo', UTC0: 'UTC', '': 'UTC' }))
      assert.equal(JSON.parse((await setUnder(TZ)).requests[0]?.body ?? '').timeZone, zone);
    for (const TZ of ['CST-8', 'CET-1CEST,M3.5.0,M10.5.0/3', 'Europe/Nowhere']) {
      const said = await setUnder(TZ);
      assert.deepEqual([said.exit, said.requests], [2, []], TZ);
      assert.match(said.stderr, /--time-zone/);
    }
  });

  test('what cannot be read is named, and the tier is not asked', async () => {
    const said = await runLine([
      'drill',
      'schedule',
      'set',
      'night',
      '--window',
      '2-5',
      '--quiet',
      '01/02/2030',
    ]);
    assert.equal(said.exit, 2);
    assert.match(said.stderr, /which number is the month/);
    assert.equal((await runLine(['drill', 'schedule', '--json'])).exit, 2);
  });
});
