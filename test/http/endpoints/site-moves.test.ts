import assert from 'node:assert/strict';
import { afterEach, describe, it } from 'node:test';
import { ENDPOINTS } from '../../../src/contract/endpoints.ts';
import { epoch, replicaId, siteName } from '../../../src/core/primitives/identifiers.ts';
import { accepted } from '../../../src/core/primitives/refusal.ts';
import { activate, addGroup, fence, promote } from '../../core/state/ledger.ts';
import { keyOf, must } from '../fake-node.ts';
import { closeListeners, openListener } from '../listener-fixture.ts';

afterEach(closeListeners);

const path = '/v1/drills';
const evacuation = { kind: 'evacuation', idc: 'idc-a' };

describe('/v1/drills', () => {
  it('says after a return how to bring back a master that a failover has moved, but not one that was switched over', async () => {
    for (const [reason, commands] of [
      ['masterLost', ['pollux idc return idc-a orders --cluster main']],
      ['switchover', undefined],
    ] as const) {
      const { ask, node } = await openListener();
      for (const command of [addGroup('orders', 7_401), promote(1), activate(1)]) must(node.apply(command));
      for (const command of [fence(2, { reason }), promote(2, 3), activate(2)]) must(node.apply(command));
      const begun = await ask(ENDPOINTS.drillBegin, path, { body: { kind: 'return', idc: 'idc-a' } }, 202);
      assert.ok(begun.kind === 'drillStarted');
      const { warnings } = await ask(ENDPOINTS.drillGet, `${path}/${begun.drillId}`);
      assert.deepEqual(
        warnings?.map((text) => text.split('run: ')[1]),
        commands,
      );
    }
  });

  it('begins an evacuation, shows it in the list, on its page and in the status, and aborts it', async () => {
    const { ask } = await openListener();
    const begun = await ask(ENDPOINTS.drillBegin, path, { body: { ...evacuation, parallel: 2 } }, 202);
    assert.ok(begun.kind === 'drillStarted');
    const { drills } = await ask(ENDPOINTS.drillList, path, { token: false });
    assert.deepEqual(
      drills.map(({ id, kind, idc, by, parallel, outcome, counts }) => [
        id,
        kind,
        idc,
        by,
        parallel,
        outcome,
        counts.waiting,
      ]),
      [[begun.drillId, 'evacuation', 'idc-a', 'token-1', 2, 'running', 1]],
    );
    const page = await ask(ENDPOINTS.drillGet, `${path}/${begun.drillId}`);
    assert.deepEqual(
      page.moves.map(({ cluster, group, state, from }) => [cluster, group, state, from]),
      [['default', 'orders-a', 'waiting', 'orders-a-1']],
    );
    const status = await ask(ENDPOINTS.status, '/v1/status');
    assert.deepEqual(status.idcs, [
      { name: 'idc-a', state: 'draining', masters: 1 },
      { name: 'idc-b', state: 'active', masters: 1 },
    ]);
    assert.equal(status.drill?.id, begun.drillId);
    await ask(ENDPOINTS.drillAbort, `${path}/abort`, { body: { idc: 'idc-a' } });
    const ended = await ask(ENDPOINTS.drillGet, `${path}/${begun.drillId}`);
    assert.deepEqual(
      [ended.outcome, ended.abortedBy, ended.moves[0]?.state],
      ['aborted', 'token-1', 'notBegun'],
    );
  });

  it('adds to the row of a moved group the settings that were changed, and errors that began later', async () => {
    const { ask, node } = await openListener();
    const begun = await ask(ENDPOINTS.drillBegin, path, { body: evacuation }, 202);
    assert.ok(begun.kind === 'drillStarted');
    const group = keyOf('orders-a');
    const { drillMoves, history } = node.store;
    const row = drillMoves.get(group);
    const record = history.find((one) => one.group === group);
    assert.ok(row !== undefined && record !== undefined);
    const steps = [
      { step: 'active', wallMs: 1, detail: 'left out' },
      { step: 'aligned', wallMs: 2, detail: 'b got maxmemory 0' },
      { step: 'programErrors', wallMs: 3, detail: 'b has answered NOSCRIPT 9 times' },
    ];
    node.store.history = [{ ...record, reason: 'switchover', epoch: epoch(row.epoch + 1), steps }];
    const shownWith = async (detail: string) => {
      node.store.drillMoves.set(group, { ...row, state: 'moved', attempts: 1, detail });
      return (await ask(ENDPOINTS.drillGet, `${path}/${begun.drillId}`)).moves[0]?.detail;
    };
    assert.equal(await shownWith('moved'), 'moved; b got maxmemory 0; b has answered NOSCRIPT 9 times');
    assert.equal(await shownWith('b has answered NOSCRIPT'), 'b has answered NOSCRIPT; b got maxmemory 0');
    // The row's wording does not matter, and a server's name is not taken for an error code.
    assert.equal(await shownWith('clients get NOSCRIPT.'), 'clients get NOSCRIPT.; b got maxmemory 0');
    assert.match((await shownWith('OOM-2 is the master')) ?? '', /NOSCRIPT 9 times$/);
  });

  it('answers a preview with 200 and changes nothing', async () => {
    const { ask, node } = await openListener();
    const outlook = { state: 'met', waitCount: 1, detail: 'met' } as const;
    node.answer = () =>
      accepted({
        kind: 'drillPlan',
        rows: [
          {
            group: keyOf('orders-a'),
            from: { replica: replicaId('orders-a-1'), site: siteName('idc-a') },
            move: {
              to: { replica: replicaId('orders-a-3'), site: siteName('idc-b') },
              lagBytes: 2n ** 60n,
              why: 'so',
              after: outlook,
              withoutOldIdc: null,
            },
            problem: null,
            waitsFor: null,
          },
        ],
        leftOff: 0,
      });
    const plan = await ask(ENDPOINTS.drillBegin, path, { body: { ...evacuation, plan: true } });
    assert.ok(plan.kind === 'drillPlan');
    assert.equal(plan.rows[0]?.move?.lagBytes, '1152921504606846976');
    assert.deepEqual(node.submitted, [{ type: 'drillPlan', kind: 'evacuation', idc: 'idc-a', groups: null }]);
    assert.equal(node.store.drills.length, 0);
  });

  it('refuses what cannot begin, and what is not there', async () => {
    const { refusal, node } = await openListener();
    await refusal('unknownSite', path, { body: { ...evacuation, idc: 'witness' } });
    await refusal('invalidRequest', path, { body: { ...evacuation, parallel: 0 } });
    await refusal('notRunning', `${path}/abort`, { body: { idc: 'idc-a' } });
    node.answer = () => ({ ok: true, value: { kind: 'current', index: node.store.appliedIndex } });
    await refusal('unknownRecord', `${path}/none`);
    await refusal('unauthorized', path, { body: evacuation, token: false });
  });
});

describe('/v1/return-rules', () => {
  const rules = '/v1/return-rules';

  it('sets, shows and removes the rule of the tier and of a group', async () => {
    const { ask } = await openListener();
    const own = { kind: 'group', group: 'orders-a' };
    await ask(ENDPOINTS.returnRuleSet, rules, { body: { scope: { kind: 'all' }, preferredIdc: 'idc-b' } });
    await ask(ENDPOINTS.returnRuleSet, rules, {
      body: { scope: own, preferredIdc: 'idc-a', returnAfterMs: 60_000 },
    });
    const shown = (await ask(ENDPOINTS.returnRuleList, rules, { token: false })).rules;
    assert.deepEqual(shown, [
      { scope: { kind: 'all' }, preferredIdc: 'idc-b', returnAfterMs: null },
      {
        scope: { kind: 'group', cluster: 'default', group: 'orders-a' },
        preferredIdc: 'idc-a',
        returnAfterMs: 60_000,
      },
    ]);
    await ask(ENDPOINTS.returnRuleRemove, `${rules}/remove`, { body: { scope: own } });
    assert.equal((await ask(ENDPOINTS.returnRuleList, rules)).rules.length, 1);
  });

  it('names what is wrong by the field of the request', async () => {
    const { refusal } = await openListener();
    const unknown = { scope: { kind: 'group', group: 'none' }, preferredIdc: 'idc-a' };
    assert.equal((await refusal('unknownGroup', rules, { body: unknown })).field, 'scope.group');
    const witness = { scope: { kind: 'all' }, preferredIdc: 'witness' };
    assert.equal((await refusal('unknownSite', rules, { body: witness })).field, 'preferredIdc');
  });
});
