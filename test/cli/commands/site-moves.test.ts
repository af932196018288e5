/** `pollux idc evacuate`, word for word: the preview, the run that is followed, and the abort. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { DrillPlanAnswer } from '../../../src/contract/drills.ts';
import { json, refusal } from '../../sdk/fake-node.ts';
import { drillDetail } from '../fixtures.ts';
import { inTurn, lines, runAgainst, runLine } from '../run-against.ts';

describe('evacuate', () => {
  const started = json({ kind: 'drillStarted', drillId: 'drill-1' }, 202);
  const bodyOf = (said: { readonly requests: readonly { readonly body: string }[] }): unknown =>
    JSON.parse(said.requests[0]?.body ?? '');

  test('--plan shows where each master would go, what its policy can promise there, and who cannot move', async () => {
    const plan: DrillPlanAnswer = {
      kind: 'drillPlan',
      rows: [
        {
          cluster: 'default',
          group: 'orders-a',
          from: { replica: 'orders-a-1', site: 'idc-a' },
          move: {
            to: { replica: 'orders-a-3', site: 'idc-b' },
            lagBytes: '17',
            why: 'orders-a-3 is the only one that can take over',
            after: { state: 'met', waitCount: 1, detail: '' },
            withoutOldIdc: { state: 'blocked', waitCount: null, detail: '' },
          },
          problem: null,
          waitsFor: null,
        },
        {
          cluster: 'default',
          group: 'stock',
          from: { replica: 'stock-1', site: 'idc-a' },
          move: null,
          problem: { code: 'brokerUnreachable', message: 'Master stock-1 does not answer.' },
          waitsFor: null,
        },
      ],
      leftOff: 0,
    };
    const said = await runAgainst(
      () => json(plan),
      ['idc', 'evacuate', 'idc-a', '--plan', '--parallel', '3'],
    );
    assert.equal(said.exit, 0, said.stderr);
    assert.deepEqual(bodyOf(said), { kind: 'evacuation', idc: 'idc-a', plan: true, parallel: 3, resyncs: 1 });
    assert.equal(
      said.stdout,
      lines(
        'plan for:  evacuation of idc-a (nothing was changed)',
        'groups:    2, 1 of those shown can be moved now',
        '',
        'MOVES',
        'GROUP             FROM                TO                  LAG   POLICY AFTERWARDS  WITHOUT idc-a  WHY THIS ONE',
        'default/orders-a  orders-a-1 (idc-a)  orders-a-3 (idc-b)  17 B  met, wait 1        blocked        orders-a-3 is the only one that can take over',
        '',
        'CANNOT MOVE',
        'GROUP          CODE               WHY',
        'default/stock  brokerUnreachable  Master stock-1 does not answer.',
      ),
    );
  });

  test('a run is followed group by group to its end', async () => {
    const done = {
      ...drillDetail,
      outcome: 'completed',
      endedWallMs: drillDetail.startedWallMs + 1_500,
      counts: { ...drillDetail.counts, waiting: 0, moved: 1 },
      moves: drillDetail.moves.slice(0, 1),
    } as const;
    const said = await runAgainst(inTurn(started, json(drillDetail), json(done)), [
      'idc',
      'evacuate',
      'idc-a',
    ]);
    assert.equal(said.exit, 0, said.stderr);
    assert.equal(
      said.stderr,
      lines(
        "drill drill-1 goes on if you leave; 'pollux drill show drill-1' follows it, and --abort ends it",
        'default/orders-a: moved, orders-a-1 -> orders-a-2, orders-a-2 is the master in epoch 4',
        'default/stock: waiting, stock-1 -> ?, Master stock-1 does not answer.',
      ),
    );
    assert.equal(
      said.stdout,
      lines(
        'drill:    drill-1',
        'what:     evacuation of idc-a',
        'by:       operator',
        'limits:   2 groups and 1 full resyncs at once',
        'began:    2030-01-02 03:04:05.000Z',
        'took:     1.5 s',
        'outcome:  completed',
        'groups:   moved 1',
        '',
        'GROUPS',
        'GROUP             STATE  MOVE                      TRIES  DETAIL',
        'default/orders-a  moved  orders-a-1 -> orders-a-2  1      orders-a-2 is the master in epoch 4',
      ),
    );
  });

  test('one that ends incomplete is a failure that names the rest', async () => {
    const incomplete = {
      ...drillDetail,
      outcome: 'incomplete',
      counts: { ...drillDetail.counts, waiting: 0, failed: 1 },
    } as const;
    const said = await runAgainst(inTurn(started, json(incomplete)), ['idc', 'evacuate', 'idc-a', '--json']);
    assert.equal(said.exit, 1);
    assert.equal(JSON.parse(said.stdout).error.code, 'incomplete');
    assert.match(JSON.parse(said.stdout).error.message, /moved 1, failed 1; the same command tries the rest/);
  });

  test('--no-wait and --max-wait do not stand there; --abort says what becomes of it', async () => {
    const atOnce = await runAgainst(() => started, ['idc', 'evacuate', 'idc-a', '--no-wait']);
    assert.equal(atOnce.exit, 0);
    assert.match(atOnce.stdout, /pollux drill show drill-1/);
    const late = await runAgainst(inTurn(started, json(drillDetail)), [
      ...['idc', 'evacuate', 'idc-a', '--max-wait', '1s'],
    ]);
    assert.equal(late.exit, 4);
    assert.match(late.stderr, /still running after 1 s; it goes on by itself/);
    const unseen = await runAgainst(inTurn(started, refusal('noLeader', 503)), [
      ...['idc', 'evacuate', 'idc-a', '--max-wait', '1s'],
    ]);
    assert.equal(unseen.exit, 4);
    assert.match(unseen.stderr, /no node showed drill drill-1 within 1 s: .*noLeader/);
    assert.doesNotMatch(unseen.stderr, /still running/);
    const aborted = await runAgainst(
      () => json({ kind: 'committed', index: 7 }),
      ['idc', 'evacuate', 'idc-a', '--abort'],
    );
    assert.equal(aborted.exit, 0);
    assert.deepEqual(bodyOf(aborted), { idc: 'idc-a' });
    assert.match(aborted.stdout, /no further move starts/);
  });
});

/** `pollux idc return`: what is asked of the tier. */
describe('return', () => {
  async function askedBy(...line: readonly string[]): Promise<unknown> {
    const started = json({ kind: 'drillStarted', drillId: 'drill-1' }, 202);
    const said = await runAgainst(() => started, ['idc', 'return', 'idc-a', '--no-wait', ...line]);
    assert.equal(said.exit, 0, said.stderr);
    return JSON.parse(said.requests[0]?.body ?? '');
  }

  test('all that belong there, some that are named, or none', async () => {
    const usual = { kind: 'return', idc: 'idc-a', plan: false, parallel: 1, resyncs: 1, healthyMs: 10_000 };
    assert.deepEqual(await askedBy(), usual);
    assert.deepEqual(await askedBy('orders-a', 'stock', '--healthy', '0s'), {
      ...usual,
      healthyMs: 0,
      groups: ['orders-a', 'stock'],
    });
    assert.deepEqual(await askedBy('--no-moves'), { ...usual, groups: [] });
  });
});

/** `pollux idc return-rule`: what is asked of the tier, and what cannot be understood. */
describe('return rule', () => {
  const committed = () => json({ kind: 'committed', index: 7 });
  const bodyOf = (said: { readonly requests: readonly { readonly body: string }[] }): unknown =>
    JSON.parse(said.requests[0]?.body ?? '');

  test('sets and removes the rule of the tier or of a group', async () => {
    const tier = await runAgainst(committed, ['idc', 'return-rule', '--all', '--prefer', 'idc-a']);
    assert.deepEqual(bodyOf(tier), { scope: { kind: 'all' }, preferredIdc: 'idc-a', returnAfterMs: null });
    assert.match(tier.stdout, /'pollux idc return' brings masters back/);
    const line = ['idc', 'return-rule', '--group', 'orders-a', '--prefer', 'idc-a', '--after', '600s'];
    const group = await runAgainst(committed, line);
    const scope = { kind: 'group', group: 'orders-a' };
    assert.deepEqual(bodyOf(group), { scope, preferredIdc: 'idc-a', returnAfterMs: 600_000 });
    assert.match(group.stdout, /by themselves after 10 min of health/);
    const removed = await runAgainst(committed, ['idc', 'return-rule', '--group', 'orders-a', '--remove']);
    assert.deepEqual(bodyOf(removed), { scope });
  });

  test('lists the rules', async () => {
    const rules = [
      { scope: { kind: 'all' }, preferredIdc: 'idc-a', returnAfterMs: null },
      {
        scope: { kind: 'group', cluster: 'default', group: 'stock' },
        preferredIdc: 'idc-b',
        returnAfterMs: 60_000,
      },
    ];
    const said = await runAgainst(() => json({ rules }), ['idc', 'return-rule', '--list']);
    assert.equal(
      said.stdout,
      lines(
        'SCOPE                PREFERRED  COMES BACK',
        "everywhere           idc-a      by 'pollux idc return'",
        'group default/stock  idc-b      after 60.0 s of health',
      ),
    );
  });

  test('a line without a scope or a wish is not understood', async () => {
    for (const line of [[], ['--all'], ['--all', '--group', 'a', '--remove']])
      assert.equal((await runLine(['idc', 'return-rule', ...line])).exit, 2, line.join(' '));
  });
});
