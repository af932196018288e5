import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import type { Redis } from 'ioredis';
import { parseAccessEntry } from '../../../src/redis/access-rules.ts';
import { digestRights, rightsArguments } from '../../../src/redis/users/rights.ts';
import { serverUser } from '../../../src/redis/users/server-users.ts';
import { GROUP, STEERING_SECRET, serverFor } from '../../support/redis-group.ts';

const SEALING = { settings: { steeringSecret: STEERING_SECRET }, target: { group: GROUP } };
const userOf = (line = '') => serverUser(SEALING, parseAccessEntry(line) ?? assert.fail(line));
const listed = async (client: Redis, name: string) =>
  userOf((await client.acl('LIST')).find((line) => line.startsWith(`user ${name} `)));

test('Redis 7.0, Redis 7.2 and Valkey 9.1 word one user differently, and its rights are equal', () => {
  const rights = [
    'on nopass ~* resetchannels +@all -@admin -sort -restore-asking -restore -flushall -migrate -sort_ro -keys -swapdb -flushdb',
    'on nopass sanitize-payload ~* resetchannels +@all -@dangerous +info',
    'on nopass sanitize-payload ~* resetchannels alldbs +@all -@dangerous +info -psync -sync -replconf',
  ].map((rules) => userOf(`user shop ${rules}`).rights);
  assert.equal(new Set(rights).size, 1);
});

test('whatever an application notices makes a difference', () => {
  const added = [
    '+set',
    '-get',
    '~b*',
    '%R~b*',
    '&news',
    'db=1',
    '+json.get',
    '+@json',
    '+select|0',
    '+client|id',
    '(~b* -@all +get)',
  ];
  const all = [
    'on ~a* -@all +@read',
    'off ~a* -@all +@read',
    ...added.map((word) => `on ~a* -@all +@read ${word}`),
  ];
  assert.equal(new Set(all.map((rules) => digestRights('shop', rules))).size, all.length);
});

test('any rules mean the same as typed, as a real server lists them, and as they are set again', async (t) => {
  const server = await serverFor(t, { config: ['user admin on >admin ~* &* +@all'] });
  const client = server.client({ username: 'admin', password: 'admin' });
  const names =
    '@read @write @admin @dangerous @fast @slow @stream @pubsub @connection @keyspace @scripting get keys info client client|list config config|get xinfo psync';
  const rule = fc.constantFrom(...names.split(' ').flatMap((name) => [`+${name}`, `-${name}`]));
  const users = fc.tuple(
    fc.constantFrom('shop', 'default'),
    fc.constantFrom('+@all', '-@all'),
    fc.array(rule),
  );
  for (const [name, base, rules] of fc.sample(users, { seed: 1, numRuns: 200 })) {
    const words = ['on', '~(a)', '&b*', base, ...rules, '(%R~c* -@all +get)'];
    const typed = words.join(' ');
    await client.acl('SETUSER', name, 'reset', ...words);
    const found = await listed(client, name);
    assert.equal(found.rights, digestRights(name, typed), `${typed} is listed as ${found.rules}`);
    await client.acl('SETUSER', name, ...rightsArguments(name, found.rules, true));
    assert.equal((await listed(client, name)).rights, found.rights, `${name} ${typed}`);
    assert.notEqual(await client.call('ACL', 'DRYRUN', name, 'PSYNC', '?', '-1'), 'OK');
  }
});
