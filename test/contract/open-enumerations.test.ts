/** The schemas with which clients parse the answers of a later release. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { ENDPOINTS } from '../../src/contract/endpoints.ts';
import { openApiDocument } from '../../src/contract/open-api.ts';
import { UNKNOWN_VALUES, withOpenEnumerations } from '../../src/contract/open-enumerations.ts';
import { REFUSAL_STATUS } from '../../src/http/refusals.ts';

const schema = z.object({
  kind: z.literal('plan'),
  states: z.array(z.enum(['up', 'down']).nullable()).max(2),
  counts: z.partialRecord(z.enum(['up', 'down']), z.int()).default({}),
  scope: z.discriminatedUnion('kind', [
    z.object({ kind: z.literal('all') }),
    z.object({ kind: z.literal('idc'), idc: z.string() }),
  ]),
});
const known = { kind: 'plan', states: ['up', null], counts: {}, scope: { kind: 'all' } };
const open = withOpenEnumerations(schema);

test('unknown values are kept as they are, and the original schema still refuses them', () => {
  for (const change of [
    { states: ['dozing'] },
    { counts: { dozing: 1 } },
    { scope: { kind: 'rack', rack: 4 } },
  ]) {
    const answer = { ...known, ...change };
    assert.deepEqual(open.parse(answer), answer);
    assert.equal(schema.safeParse(answer).success, false);
  }
});

test('defaults still apply', () => {
  assert.deepEqual(open.parse({ ...known, counts: undefined }), known);
});

test('every other mistake is still refused, and so is an unknown form of the whole answer', () => {
  for (const change of [
    { kind: 'promise' },
    { states: [7] },
    { states: ['up', 'up', 'up'] },
    { scope: { kind: 'idc' } },
    { scope: {} },
  ])
    assert.equal(open.safeParse({ ...known, ...change }).success, false, JSON.stringify(change));
  assert.equal(withOpenEnumerations(schema.shape.scope).safeParse({ kind: 'rack' }).success, false);
});

test('no answer of any endpoint keeps a closed enumeration', () => {
  for (const [name, { answer }] of Object.entries(ENDPOINTS)) {
    const derived = withOpenEnumerations<z.ZodType>(answer);
    const text = JSON.stringify(z.toJSONSchema(derived, { io: 'input', unrepresentable: 'any' }));
    assert.doesNotMatch(text, /"enum":\["/, name);
    assert.doesNotThrow(() => derived.safeParse({}), name);
  }
});

test('the OpenAPI document asks other clients to accept unknown values', () => {
  const document = openApiDocument({ version: '1.0.0', statusOf: REFUSAL_STATUS });
  assert.ok(JSON.stringify(document['info']).includes(UNKNOWN_VALUES));
});
