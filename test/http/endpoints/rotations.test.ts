import assert from 'node:assert/strict';
import { afterEach, describe, it } from 'node:test';
import { ENDPOINTS } from '../../../src/contract/endpoints.ts';
import { siteName } from '../../../src/core/primitives/identifiers.ts';
import { accepted } from '../../../src/core/primitives/refusal.ts';
import { fakeNode, keyOf, must } from '../fake-node.ts';
import { closeListeners, openListener } from '../listener-fixture.ts';

afterEach(closeListeners);

const post = (body: unknown = {}) => ({ method: 'POST', body }) as const;
const SCHEDULES = '/v1/rotation-schedules';
const nightly = { name: 'nightly', timeZone: 'Asia/Shanghai', window: { from: '02:00', until: '04:00' } };

async function open() {
  const node = fakeNode();
  const { answer } = node;
  node.answer = (request) =>
    request.type === 'readBarrier' ? accepted({ kind: 'current', index: 1 }) : answer(request);
  return openListener(node);
}

describe('/v1/rotations', () => {
  it('plans without a token, and warns of what a guard sees', async () => {
    const { node, ask } = await open();
    const { answer } = node;
    const plan = { kind: 'rotationPlan', rows: [], leftOff: 0, findings: ['a slave is dead'] } as const;
    node.answer = (request) => (request.type === 'rotationPlan' ? accepted(plan) : answer(request));
    const planned = await ask(ENDPOINTS.rotationPlan, '/v1/rotation-plans', {
      ...post({ holdMs: 7 }),
      token: false,
    });
    assert.deepEqual(planned.steps.map(({ kind, idc }) => `${kind} ${idc}`).slice(2, 4), [
      'return idc-a',
      'evacuation idc-b',
    ]);
    assert.deepEqual(
      [planned.steps[1]?.predictedMs, planned.warnings],
      [7, ['A guard would pause it now: a slave is dead']],
    );
  });

  it('begins, pauses and aborts, and says at each moment how it goes on', async () => {
    const { node, ask, refusal } = await open();
    await refusal('unauthorized', '/v1/rotations', { ...post(), token: false });
    const { rotationId } = await ask(ENDPOINTS.rotationBegin, '/v1/rotations', post(), 202);
    const path = `/v1/rotations/${rotationId}`;
    const report = () => ask(ENDPOINTS.rotationGet, path);
    const gaps = [{ group: keyOf('orders-a'), idc: siteName('idc-a'), longestMs: 40 }];
    must(node.apply({ type: 'report.noteGaps', reportId: rotationId, gaps }));
    assert.deepEqual((await report()).groups[0]?.gaps, [
      { idc: 'idc-a', longestMs: 40, source: 'producers' },
      { idc: 'idc-b', longestMs: 0, source: 'tier' },
    ]);
    assert.equal((await report()).groups[0]?.predictedGapMs, null, 'no move has been measured');
    await ask(ENDPOINTS.rotationPause, `${path}/pause`, post({ reason: '<b>lunch</b>' }));
    assert.match(
      (await report()).headline,
      /^Paused by .*: <b>lunch<\/b>\. It goes on when it is resumed\.$/,
    );
    await ask(ENDPOINTS.rotationAbort, `${path}/abort`, post());
    must(node.apply({ type: 'rotation.end', rotationId, wallMs: 1 }));
    const [listed] = (await ask(ENDPOINTS.rotationList, '/v1/rotations')).rotations;
    assert.match(
      listed?.headline ?? '',
      /^Aborted by .* Every master is where it began\. Nothing acknowledged was lost\.$/,
    );
    await refusal('notRunning', `${path}/resume`, post());
    await refusal('unknownRecord', '/v1/rotations/none');
  });
});

describe(SCHEDULES, () => {
  it('shows a schedule as it was said, with its next windows', async () => {
    const { ask, refusal } = await open();
    const quietDates = ['2027-12-24..2028-01-02', '2028-02-29'];
    const set = await ask(
      ENDPOINTS.scheduleSet,
      SCHEDULES,
      post({ ...nightly, weekdays: ['tue'], quietDates }),
    );
    assert.deepEqual([set.window, set.quietDates, set.next.length], [nightly.window, quietDates, 5]);
    for (const { opensWallMs } of set.next)
      assert.match(new Date(opensWallMs).toUTCString(), /^Mon, .* 18:00:00 GMT$/);
    assert.deepEqual((await ask(ENDPOINTS.scheduleList, SCHEDULES)).schedules, [set]);
    await ask(ENDPOINTS.scheduleRemove, `${SCHEDULES}/nightly`, { method: 'DELETE' });
    await refusal('unknownRecord', `${SCHEDULES}/nightly`, { method: 'DELETE' });
  });

  it('refuses what could never run', async () => {
    const { refusal } = await open();
    for (const change of [
      { timeZone: 'BST' },
      { quietDates: ['2027-02-29'] },
      { quietDates: ['2027-03-02..2027-03-01'] },
      { weekdays: ['sat'], quietWeekdays: ['sat'] },
      { terms: { holdMs: 3_600_000 } },
    ])
      await refusal('invalidRequest', SCHEDULES, post({ ...nightly, ...change }));
  });
});
