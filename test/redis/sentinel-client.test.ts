import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { LIMITS } from '../../src/core/primitives/limits.ts';
import type { Result } from '../../src/core/primitives/refusal.ts';
import { openConnection, type RedisConnection, type RedisReply } from '../../src/redis/connections.ts';
import { createSentinelClient, slavesOf } from '../../src/redis/sentinel-client.ts';
import { describeSentinelPort } from '../core/adoption/sentinel-port-contract.ts';
import { eventually } from '../support/eventually.ts';
import { serverFor } from '../support/redis-group.ts';
import { groundOfProcesses } from './sentinel-processes.ts';

describe('sentinel client', () => {
  const logger = { info: () => undefined, warn: () => undefined };

  function known<Value>(result: Result<Value>): Value {
    assert.ok(result.ok, result.ok ? '' : result.refusal.message);
    return result.value;
  }

  const codeOf = (result: Result<unknown>): string => (result.ok ? 'accepted' : result.refusal.code);

  describeSentinelPort('real Sentinels', groundOfProcesses);

  test('that a Sentinel was told to stop watching is in the log, with what came of it', async (t) => {
    const config = ['sentinel monitor orders 127.0.0.1 1 2'];
    const sentinel = await serverFor(t, { sentinel: true, config });
    const data = await serverFor(t);
    const told: unknown[] = [];
    const recording = { info: (fields: unknown) => told.push(fields), warn: () => undefined };
    const client = createSentinelClient({ login: null, owner: null, tls: null }, { logger: recording });
    for (const { address } of [sentinel, sentinel, data]) await client.remove(address, 'orders');
    assert.deepEqual(told, [
      { sentinel: sentinel.address, master: 'orders', isGone: true },
      { sentinel: sentinel.address, master: 'orders', isGone: true },
      { sentinel: data.address, master: 'orders', isGone: false },
    ]);
  });

  /** A Sentinel whose answers a test sets, by the word behind SENTINEL. */
  function answering(t: TestContext, answers: Readonly<Record<string, RedisReply>>) {
    let open = 0;
    t.after(() => assert.equal(open, 0, 'every connection was closed'));
    const connection = (): RedisConnection => ({
      call: async ([, name = '']) => ({ ok: true, value: answers[name] ?? [] }),
      transaction: () => assert.fail('nothing is told in a transaction'),
      isOpen: () => true,
      onLost: () => undefined,
      close: () => {
        open -= 1;
      },
    });
    const openConnection = async () => {
      open += 1;
      return { ok: true, value: connection() } as const;
    };
    return createSentinelClient({ login: null, owner: null, tls: null }, { logger, openConnection });
  }

  const record = (fields: Readonly<Record<string, string>>): readonly string[] =>
    Object.entries(fields).flat();
  const MASTER = record({ name: 'orders', ip: '10.0.0.1', port: '6379', flags: 'master', quorum: '2' });
  const SOUND: Readonly<Record<string, RedisReply>> = { MYID: 'a'.repeat(40), MASTER };

  test('what no Sentinel says is refused before anybody sees it', async (t) => {
    const look = (change: Readonly<Record<string, RedisReply>>) =>
      answering(t, { ...SOUND, ...change }).look('10.0.0.9:26379', 'orders');
    assert.equal(codeOf(await look({})), 'accepted');
    const slave = (fields: Readonly<Record<string, string>>): RedisReply => [
      record({ ip: '10.0.0.2', port: '6380', flags: 'slave', 'slave-priority': '100', ...fields }),
    ];
    assert.equal(codeOf(await look({ SLAVES: slave({}) })), 'accepted');
    const strange: readonly Readonly<Record<string, RedisReply>>[] = [
      { MYID: 'short' },
      { MASTER: 'OK' },
      { MASTER: record({ ip: '10.0.0.1', port: '0', quorum: '2' }) },
      { MASTER: record({ ip: '10.0.0.1 9', port: '6379', quorum: '2' }) },
      { MASTER: record({ ip: '10.0.0.1', port: '6379', quorum: 'x' }) },
      { MASTER: record({ ip: '10.0.0.1', port: '6379', quorum: '2', 'failover-timeout': '1\u001b[2J' }) },
      { MASTER: ['x'.repeat(LIMITS.opaqueCharacters + 1), ''] },
      { SLAVES: slave({ port: '99999999' }) },
      { SLAVES: slave({ 'slave-priority': '-1' }) },
      { SLAVES: Array.from({ length: LIMITS.slavesPerMaster + 1 }, () => []) },
      { SENTINELS: [record({ ip: '10.0.0.3', port: '26379', runid: 'nobody' })] },
      { SENTINELS: Array.from({ length: LIMITS.sentinelsPerMaster + 1 }, () => []) },
    ];
    for (const change of strange)
      assert.equal(codeOf(await look(change)), 'brokerRefused', JSON.stringify(change));
  });

  test('names beyond the bound are counted, and an IPv6 address gets its brackets', async (t) => {
    const names = Array.from({ length: LIMITS.mastersPerSentinel + 2 }, (_, at) => [
      record({ name: `m${at}` }),
    ]);
    const client = answering(t, {
      ...SOUND,
      MASTERS: names.flat(),
      MASTER: record({ ip: '2001:db8::1', port: '6379', quorum: '1' }),
    });
    const found = known(await client.masters('10.0.0.9:26379'));
    assert.deepEqual([found.names.length, found.leftOff], [LIMITS.mastersPerSentinel, 2]);
    assert.equal(known(await client.look('10.0.0.9:26379', 'orders')).address, '[2001:db8::1]:6379');
  });
});

describe('undeclared server', () => {
  const codeOf = (result: Result<unknown>): string => (result.ok ? 'accepted' : result.refusal.code);
  const messageOf = (result: Result<unknown>): string => (result.ok ? '' : result.refusal.message);
  const ACCOUNT = { owner: { username: 'default', password: 'of-the-servers' }, tls: null };

  test('a master names its slaves as they announce themselves; a slave names its master', async (t) => {
    const login = ['requirepass of-the-servers', 'masterauth of-the-servers'];
    const master = await serverFor(t, { config: ['repl-diskless-sync-delay 0', ...login] });
    assert.deepEqual(await slavesOf(openConnection, ACCOUNT, master.address), { ok: true, value: [] });
    const follow = [`replicaof 127.0.0.1 ${master.port}`, ...login];
    const plain = await serverFor(t, { config: follow });
    await serverFor(t, {
      config: [...follow, 'replica-announce-ip 10.1.2.3', 'replica-announce-port 7001'],
    });
    await eventually('both are attached', async () => {
      const found = await slavesOf(openConnection, ACCOUNT, master.address);
      return (
        found.ok &&
        found.value.length === 2 &&
        [...found.value].sort().join() === `10.1.2.3:7001,${plain.address}`
      );
    });
    const slave = await slavesOf(openConnection, ACCOUNT, plain.address);
    assert.match(messageOf(slave), new RegExp(`is a slave of ${master.address}: name its master`));

    const wrong = await slavesOf(openConnection, { owner: null, tls: null }, master.address);
    assert.equal(codeOf(wrong), 'brokerRefused');
    assert.match(messageOf(wrong), /[^.]\.$/);
    await master.kill();
    assert.equal(codeOf(await slavesOf(openConnection, ACCOUNT, master.address)), 'brokerUnreachable');
  });

  test('what no master says is refused, and every connection is closed', async () => {
    let open = 0;
    const read = (text: string) =>
      slavesOf(
        async () => {
          open += 1;
          const connection: RedisConnection = {
            call: async () => ({ ok: true, value: text }),
            transaction: () => assert.fail('nothing is told in a transaction'),
            isOpen: () => true,
            onLost: () => undefined,
            close: () => {
              open -= 1;
            },
          };
          return { ok: true, value: connection };
        },
        ACCOUNT,
        '10.0.0.1:6379',
      );
    const line = (number: number): string => `slave${number}:ip=10.0.0.${number},port=6379,state=online`;
    const many = (count: number): string =>
      ['role:master', ...Array.from({ length: count }, (_, number) => line(number))].join('\r\n');
    assert.equal(codeOf(await read(many(LIMITS.slavesPerMaster))), 'accepted');
    for (const text of [
      'role:sentinel',
      'nothing of it',
      'role:master\nslave0:port=6379',
      'role:master\nslave0:ip=10.0.0.1,port=0',
      'role:master\nslave0:ip=a b,port=1',
      many(LIMITS.slavesPerMaster + 1),
    ])
      assert.equal(codeOf(await read(text)), 'brokerRefused', text);
    assert.equal(open, 0);
  });
});
