/**
 * Checks the table `REDIS_SETTING_FORMS` against a real Redis server, because a plan validates settings by
 * that table alone.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { canonicalValue, hasValue, REDIS_SETTING_FORMS } from '../../../src/cli/groups/redis-settings.ts';
import { treatmentOf } from '../../../src/core/promotion/server-settings.ts';
import { startRedis } from '../../support/redis-server.ts';

const NUMBERS = [
  '-2',
  '-1',
  '0',
  '1',
  '007',
  '10',
  '11',
  '64',
  '100',
  '101',
  '500',
  '501',
  '1.5',
  '4294967296',
];
const SIZES = ['1k', '16kb', '1m', '1MB', '2gb', '2 gb', '1.5gb', '2GiB'];
const TEXTS = ['', 'YES', 'on', '60', '0 1', '3600 1 300 0', 'KEA', 'Ex', 'Kg$lshzxetd', 'AKm'];

test('a server takes every value that a file may state, and reports it as the same value', async (t) => {
  const server = await startRedis({ config: ['save ""'] });
  t.after(() => server.stop());
  const client = server.client();
  await client.call('CLIENT', 'NO-EVICT', 'on');
  const read = async (name: string) =>
    Object.values((await client.call('CONFIG', 'GET', name)) as object).at(-1);
  for (const [name, { expected }] of Object.entries(REDIS_SETTING_FORMS)) {
    assert.match(String(treatmentOf(name)), /compared|tuning/, `${name} can be aligned`);
    const original = await read(name);
    assert.notEqual(canonicalValue(name, original), null, `the default of ${name}`);
    const candidates = [
      ...NUMBERS,
      ...SIZES,
      ...TEXTS,
      ...expected.split(/,? /).filter((word) => /^[a-z]/.test(word)),
    ];
    for (const value of [...candidates.filter((one) => canonicalValue(name, one) !== null), original]) {
      const [, reported] = await Promise.all([client.call('CONFIG', 'SET', name, value), read(name)]);
      assert.ok(hasValue(name, value, reported), `${name} ${value} is reported as ${reported}`);
    }
  }
});

test('different values are told apart', () => {
  assert.equal(hasValue('maxmemory', '200m', '209715200'), false);
  assert.equal(hasValue('notify-keyspace-events', 'KEA', 'xE'), false);
  assert.equal(hasValue('save', '', '3600 1'), false);
});
