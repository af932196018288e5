import assert from 'node:assert/strict';
import dns from 'node:dns/promises';
import { syncBuiltinESMExports } from 'node:module';
import { test } from 'node:test';
import { type Found, lookupsInTurn } from '../../../src/net/outbound/lookups.ts';
import { eventually } from '../../support/eventually.ts';

test('a lookup that hangs takes one thread, and the next name is resolved beside it', async (t) => {
  const hanging = t.mock.method(dns, 'lookup', () => new Promise(() => undefined));
  syncBuiltinESMExports();
  t.after(() => {
    hanging.mock.restore();
    syncBuiltinESMExports();
  });
  const lookUp = lookupsInTurn();
  void lookUp('silent.test');
  const answers: Found[] = [];
  void lookUp('localhost').then((found) => answers.push(found));
  await eventually('the second name is resolved', () => answers.length > 0);
  assert.match(JSON.stringify(answers), /127\.0\.0\.1/);
  assert.equal(hanging.mock.callCount(), 1);
});
