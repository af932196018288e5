import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { dispatch } from '../../../src/sentinel/connection.ts';
import { bulks } from '../../../src/sentinel/reply.ts';
import { keyOf } from '../../http/fake-node.ts';
import { groupWith, NAME, second, third } from '../events/group-life.ts';
import { viewOf } from '../fake-view.ts';
import { openListener } from '../open-listener.ts';

const ADDRESS = ['SENTINEL', 'GET-MASTER-ADDR-BY-NAME', NAME];

test('a node that is not current speaks of proven masters only, and greets only their users', async (t) => {
  const { client, node } = await openListener(t, [
    { name: 'shop', password: 'x', groups: ['orders-b'], idc: null },
  ]);
  node.current = false;
  node.standings.set(keyOf(NAME), { kind: 'proven', master: third });
  const ask = async (...words: readonly string[]): Promise<string> => (await client()).ask(...words);
  assert.match(await ask(...ADDRESS), /7103/);
  assert.match(await ask('SENTINEL', 'MASTERS'), /^\*1\r\n.*7103/s);
  assert.match(await ask('SENTINEL', 'CKQUORUM', NAME), /^-NOQUORUM /);
  assert.match(await ask('HELLO', '3'), /^%6/);
  assert.match(await ask('HELLO', '3', 'AUTH', 'shop', 'x'), /^-LOADING /);
  assert.match(await ask('SENTINEL', 'FAILOVER', NAME), /^-NOPERM /);
  for (const name of ['orders-b', 'unknown']) assert.match(await ask(...ADDRESS.with(2, name)), /^-LOADING /);
});

test('a question during a switch is answered with the new master', async () => {
  const { node, fence, promote, activate } = groupWith();
  const { view, session } = viewOf(node);
  fence('switchover');
  const reply = dispatch(view, session, ADDRESS);
  promote(second, [third]);
  activate();
  assert.deepEqual(await reply, bulks(['127.0.0.1', '7102']));
});

test('a new master that still lacks its slaves is not named, and is flagged in lists', async (t) => {
  const { client, node } = await openListener(t);
  node.standings.set(keyOf(NAME), { kind: 'awaitsSlaves' });
  const one = await client();
  assert.match(await one.ask('SENTINEL', 'MASTERS'), /s_down,o_down,master,failover_in_progress/);
  const { view, session } = viewOf(node);
  const reply = dispatch(view, session, ADDRESS);
  assert.equal(await Promise.race([reply, setImmediate('held')]), 'held');
  node.standings.clear();
  assert.deepEqual(await reply, bulks(['127.0.0.1', '7101']));
});

test("Valkey's names give the same replies", async (t) => {
  const one = await (await openListener(t)).client();
  for (const line of [
    `get-master-addr-by-name ${NAME}`,
    `master ${NAME}`,
    'masters',
    'is-master-down-by-addr 127.0.0.1 7101 0 *',
  ]) {
    const newer = line.replace('masters', 'primaries').replace('master', 'primary');
    assert.equal(
      await one.ask('SENTINEL', ...newer.split(' ')),
      await one.ask('SENTINEL', ...line.split(' ')),
    );
  }
});
