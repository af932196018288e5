/** `pollux alerts explain`. The list needs a status, and is tested beside that. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ALERTS } from '../../../src/core/alerts/catalogue.ts';
import { runLine } from '../run-against.ts';

test('explain prints an entry of the catalogue, or all of them, without a node', async () => {
  const one = await runLine(['alerts', 'explain', 'shortage']);
  assert.match(one.stdout, /^severity: +critical\nabout: +group, brokerSet\n/m);
  assert.ok(one.stdout.includes(ALERTS.shortage.remedy));
  assert.match(one.stdout, /^manual: +docs\/(guides|reference)\/[a-z-]+\.md/m);
  const all = await runLine(['alerts', 'explain']);
  for (const name of Object.keys(ALERTS)) assert.match(all.stdout, new RegExp(`^${name} `, 'm'));
});

test('explain refuses a name that is no alert', async () => {
  const { exit, stderr } = await runLine(['alerts', 'explain', 'constructor']);
  assert.equal(exit, 2);
  assert.match(stderr, /no alert is named constructor/);
});
