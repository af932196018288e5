/**
 * Compares the allowlists of `http/scope-fields.ts` with the request schemas, so that whoever adds a field
 * has to decide whether tokens with a scope may send it.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { ENDPOINTS, type EndpointName } from '../../src/contract/endpoints.ts';
import { FieldList } from '../../src/http/field-list.ts';
import { GROUP_OPERATOR_FIELDS, SCOPED_FIELDS } from '../../src/http/scope-fields.ts';

/** The fields that tokens with a scope are deliberately not allowed to send. */
const WITHHELD: Partial<Record<EndpointName, readonly string[]>> = {
  // Scopes select groups by owner and labels, so changing these would change who may operate a group.
  groupChange: ['owner', 'labels.*'],
  stopAdd: ['scope.site'],
  stopResume: ['scope.site'],
  // A request with `previous` only previews an allocation, and is not subject to scopes at all.
  allocate: ['previous.member', 'previous.queues.group', 'previous.queues.queue', 'previous.queues.idc'],
};

function pathsIn(shape: z.core.JSONSchema._JSONSchema, keys: readonly string[]): string[] {
  if (typeof shape === 'boolean' || shape.type === 'null') return [];
  const alternatives = shape.anyOf ?? shape.oneOf ?? (shape.items ? [shape.items].flat() : null);
  if (alternatives !== null) return alternatives.flatMap((one) => pathsIn(one, keys));
  if (shape.type !== 'object') return [keys.join('.')];
  const children = { ...shape.properties, '*': shape.additionalProperties ?? false };
  return Object.entries(children).flatMap(([key, child]) => pathsIn(child, [...keys, key]));
}

const pathsOf = (schema: z.ZodType | null): string[] =>
  schema === null ? [] : pathsIn(z.toJSONSchema(schema, { io: 'input', unrepresentable: 'any' }), []);

test('every field of an endpoint that scopes limit is either listed or withheld on purpose', () => {
  const wrong: string[] = [];
  for (const [key, entries] of Object.entries({ ...GROUP_OPERATOR_FIELDS, ...SCOPED_FIELDS })) {
    const name = key as EndpointName;
    const { query, body } = ENDPOINTS[name];
    const existing = [...pathsOf(query).map((path) => `?${path}`), ...pathsOf(body)];
    const listed = entries.map((entry) => entry.replace(/=.*/, ''));
    const withheld = WITHHELD[name] ?? [];
    for (const path of existing)
      if (listed.includes(path) === withheld.includes(path))
        wrong.push(`${name}: put ${path} either into http/scope-fields.ts or into WITHHELD`);
    for (const path of listed) if (!existing.includes(path)) wrong.push(`${name} has no field ${path}`);
  }
  assert.deepEqual(wrong, []);
});

test('a list allows its paths and values, and nothing beside or below them', () => {
  const list = new FieldList(['?cluster', 'to', 'unsafe=false', 'labels.*', 'topics.name']);
  for (const [body, unlisted] of [
    [undefined, null],
    [{ to: null, unsafe: false, labels: { 'a.b': 'c' }, topics: [{ name: 'x' }] }, null],
    [{ unsafe: true }, 'unsafe'],
    [{ unsafe: null }, 'unsafe'],
    [{ added: [] }, 'added'],
    [{ cluster: 'x' }, 'cluster'],
    [{ to: { force: true } }, 'to.force'],
    [{ topics: 'all' }, 'topics'],
    [{ topics: [{ name: 'x' }, { name: 'y', force: true }] }, 'topics.force'],
  ] as const)
    assert.equal(list.firstUnlisted({ query: { cluster: 'x' }, body }), unlisted, JSON.stringify(body));
  assert.equal(list.firstUnlisted({ query: { to: 'x' }, body: {} }), 'to');
});
