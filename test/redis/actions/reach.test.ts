import assert from 'node:assert/strict';
import { test } from 'node:test';
import { replicaId } from '../../../src/core/primitives/identifiers.ts';
import { control, createTestDriver, reportOf, serverFor, targetOf } from '../../support/redis-group.ts';
import type { RedisServer } from '../../support/redis-server.ts';

test('a server proves by itself where an address leads, and is as before afterwards', async (t) => {
  const driver = createTestDriver(t);
  const master = await serverFor(t, { config: ['repl-diskless-sync-delay 0', 'user copy on >secret +@all'] });
  await master.client().set('paid', 'yes');
  const slave = await serverFor(t, {
    config: [`replicaof 127.0.0.1 ${master.port}`, 'masteruser copy', 'masterauth secret'],
  });
  const other = await serverFor(t, { config: ['bind 127.0.0.1 127.0.0.2'] });
  const empty = await serverFor(t);
  const linked = () => reportOf(driver, targetOf(slave, 'one'), ({ follows }) => follows?.linkUp === true);
  const findings = async (server: RedisServer, replication: string, proveWritable = true) => {
    const servers = [{ replica: replicaId('other'), client: other.address, replication }];
    const outcome = await control(driver, targetOf(server, 'one'), {
      kind: 'inspect',
      proveWritable,
      servers,
    });
    assert.ok(outcome.kind === 'inspected');
    const { problems, warnings = [] } = outcome.inspection;
    return [...problems, ...warnings].map(({ code }) => code).filter((code) => /reach/i.test(code));
  };
  const right = `127.0.0.2:${other.port}`;
  const wrong = empty.address;
  await linked();
  assert.deepEqual(await findings(slave, wrong, false), [], 'a plan tries nothing');
  assert.deepEqual(await findings(slave, right), []);
  assert.deepEqual(await findings(slave, wrong), ['cannotReachServer']);
  assert.deepEqual(await findings(empty, right), []);
  assert.deepEqual(await findings(master, right), ['reachNotProven']);
  assert.equal((await linked()).follows?.address, master.address);
  assert.equal(await slave.client().get('paid'), 'yes');
  assert.match(await master.client().info('stats'), /sync_full:1\r/);
  assert.equal(await empty.client().set('takes', 'writes'), 'OK');
  assert.doesNotMatch(slave.fileText() + empty.fileText(), /trial/);
});
