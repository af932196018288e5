import assert from 'node:assert/strict';
import { test } from 'node:test';
import { carryFor, differencesOf, gapOf, worstCost } from '../../../src/core/promotion/server-differences.ts';
import { canLoad, type ServerProfile } from '../../../src/core/promotion/server-profile.ts';

const profile = (change: Partial<ServerProfile> = {}): ServerProfile => ({
  version: '7.0.15',
  settings: {},
  modules: [],
  dataBytes: 0,
  highestDatabase: 0,
  hasEvictedAlone: false,
  failedCommands: 0,
  ...change,
});

test('memory settings cost data only where the slave would evict what the master keeps', () => {
  const memory = (text: string) => {
    const [maxmemory = '', policy = ''] = text.split(' ');
    return profile({ settings: { maxmemory, 'maxmemory-policy': policy } });
  };
  for (const [master, slave, cost] of [
    ['0 allkeys-lru', '9 allkeys-lru', 'data'],
    ['10 volatile-ttl', '9 volatile-ttl', 'data'],
    ['9 noeviction', '9 volatile-lru', 'data'],
    ['9 volatile-lru', '20 allkeys-lru', 'data'],
    ['10 noeviction', '9 noeviction', 'behaviour'],
    ['0 noeviction', '0 allkeys-lru', 'behaviour'],
    ['9 allkeys-lru', '0 allkeys-lru', 'behaviour'],
    ['9 allkeys-lru', '9 allkeys-lru', undefined],
  ] as const)
    assert.equal(worstCost(differencesOf(memory(master), memory(slave))), cost, `${master}; ${slave}`);
});

test('aligning adds persistence and never takes it away', () => {
  const none = profile({ settings: { save: '', appendonly: 'no', appendfsync: 'no' } });
  const all = profile({ settings: { save: '3600 1 60 100', appendonly: 'yes', appendfsync: 'always' } });
  assert.deepEqual(carryFor(all, none).settings, all.settings);
  assert.deepEqual(carryFor(none, all).settings, {});
  assert.equal(worstCost(differencesOf(none, all)), undefined);
});

test('a rolling upgrade is named, and costs nothing by itself', () => {
  const newer = profile({ version: 'Valkey 8.0.1', settings: { 'locale-collate': '' } });
  assert.match(differencesOf(profile(), newer)[0]?.message ?? '', /the old master cannot load its snapshot/);
  assert.equal(worstCost(differencesOf(newer, profile())), undefined);
});

test('a missing module, database or command leaves a gap once the master uses it', () => {
  const withModule = profile({ modules: [{ name: 'ReJSON', version: '20609' }] });
  const dropped = profile({ failedCommands: 1 });
  assert.equal(worstCost(differencesOf(withModule, profile())), 'data');
  assert.equal(gapOf(withModule, profile()), null);
  assert.match(gapOf(withModule, dropped) ?? '', /ReJSON/);
  assert.match(gapOf(profile({ version: '7.4.7' }), dropped) ?? '', /7\.4\.7/);
  assert.equal(gapOf(profile(), dropped), null);
  const narrow = profile({ settings: { databases: '2' } });
  assert.equal(gapOf(profile({ highestDatabase: 1 }), narrow), null);
  assert.match(gapOf(profile({ highestDatabase: 2 }), narrow) ?? '', /database 2/);
});

test('who loads whose snapshot is as measured on real servers', () => {
  const slavesByMaster = {
    '7.0.15': 'yyyyyy',
    '7.2.11': '-yyyyy',
    '7.4.7': '--yy--',
    '8.8.0': '---y--',
    'Valkey 8.0.1': '-yyyyy',
    'Valkey 9.1.0': '-yyyyy',
  };
  for (const [master, row] of Object.entries(slavesByMaster))
    assert.equal(
      Object.keys(slavesByMaster)
        .map((slave) => (canLoad(slave, master) ? 'y' : '-'))
        .join(''),
      row,
      master,
    );
});
