import assert from 'node:assert/strict';
import { it } from 'node:test';

import { isWanted, stepsOf, wantedOf } from '../../../../src/governance/topics/messages/steps.ts';

const QUERY = { limit: 20, reader: 'operator' } as const;
const SENT_MS = 0x019b6a3e52c1;
const TRACE = '4bf92f3577b34da6a3ce929d0e0e4736';

it('the steps for an id begin at its time, and cover every later millisecond once', () => {
  const steps = stepsOf({ ...QUERY, text: '019b6a3e-52c1-7c55-9f0e-4d1c8a7b2e90' }, SENT_MS + 500_000);
  assert.deepEqual(steps[0], { kind: 'near', fromWallMs: SENT_MS - 2, untilWallMs: SENT_MS + 2 });
  const near = steps
    .filter(({ kind }) => kind === 'near')
    .sort((one, other) => one.fromWallMs - other.fromWallMs);
  for (const [at, step] of near.slice(1).entries())
    assert.equal(step.fromWallMs, (near[at]?.untilWallMs ?? 0) + 1);
  assert.ok((near.at(-1)?.untilWallMs ?? 0) >= SENT_MS + 500_000);
});

it('keys and traces match only for a caller who may read contents', () => {
  const message = { id: 'm', keys: ['k'], properties: `{"traceparent":"00-${TRACE}-00f067aa0ba902b7-01"}` };
  const matches = (mayRead: boolean) =>
    ['m', 'k', TRACE, `00-${TRACE}-0000000000000001-01`, 'x'].map((text) =>
      isWanted(wantedOf(text, mayRead), message),
    );
  assert.deepEqual(matches(true), [true, true, true, true, false]);
  assert.deepEqual(matches(false), [true, false, false, false, false]);
});
