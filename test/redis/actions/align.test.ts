/** The table of settings against real servers and against its page, and what a promotion inherits. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { epoch } from '../../../src/core/primitives/identifiers.ts';
import { carryFor, differencesOf, isCarried } from '../../../src/core/promotion/server-differences.ts';
import type { Carry } from '../../../src/core/promotion/server-profile.ts';
import {
  COMPARED_NAMES,
  COMPARED_SETTINGS,
  OTHER_SETTINGS,
  treatmentOf,
} from '../../../src/core/promotion/server-settings.ts';
import { MANAGED_SETTINGS } from '../../../src/redis/managed-settings.ts';
import {
  control,
  controlDone,
  createTestDriver,
  managedGroup,
  serverFor,
  targetOf,
} from '../../support/redis-group.ts';
import type { RedisServer } from '../../support/redis-server.ts';
import { repositoryRoot } from '../../support/repository.ts';
import { OBSERVER, pictureOf } from '../../support/server-picture.ts';

/** For every compared setting, a value that a server with the defaults lacks. */
const UNUSUAL =
  `maxmemory 64mb; maxmemory-policy allkeys-lfu; maxmemory-samples 7; maxmemory-eviction-tenacity 20; lfu-decay-time 2;
  lfu-log-factor 5; databases 32; appendonly yes; appendfsync always; no-appendfsync-on-rewrite no; save 900 1;
  stop-writes-on-bgsave-error no; notify-keyspace-events KEA; active-expire-effort 2; import-mode yes; maxclients 200;
  proto-max-bulk-len 1gb; client-query-buffer-limit 2gb; timeout 600; tcp-keepalive 60; maxmemory-clients 50%;
  client-output-buffer-limit pubsub 0 0 0; busy-reply-threshold 100; tracking-table-max-keys 5; locale-collate C;
  sanitize-dump-payload yes; stream-node-max-bytes 99; stream-node-max-entries 9; stream-idmp-duration 9;
  stream-idmp-maxsize 9; extended-redis-compatibility yes; hash-seed one`.split(/;\s+/);
const nameIn = (line: string): string => line.split(' ')[0] ?? '';

test('every setting of the server is weighed', async (t) => {
  const { settings } = await pictureOf(await serverFor(t, { config: [OBSERVER] }));
  assert.deepEqual(
    Object.keys(settings).filter((name) => treatmentOf(name) === null),
    [],
  );
  for (const [name] of MANAGED_SETTINGS) assert.equal(treatmentOf(name), 'managed', name);
});

test('the reference page has the same table', () => {
  const textOf = (file: string): string => readFileSync(join(repositoryRoot, file), 'utf8');
  const quoted = (cell = ''): string[] => [...cell.matchAll(/`([^`]+)`/g)].map(([, word = '']) => word);
  const [, section = ''] = textOf('docs/reference/redis-servers.md').split('## Every setting');
  const rows = (section.split('\n#')[0] ?? '')
    .split('\n')
    .filter((line) => line.startsWith('| `'))
    .map((line) => line.split(' | '));
  assert.deepEqual(
    rows.map(([names, treatment = '']) => [/^\w+/.exec(treatment)?.[0], quoted(names)]),
    [...COMPARED_SETTINGS.map(({ names }) => ['compared', names]), ...Object.entries(OTHER_SETTINGS)],
  );
  for (const [position, { effect }] of COMPARED_SETTINGS.entries())
    assert.ok(rows[position]?.[1]?.includes(effect), effect);
});

test('every compared setting is found to differ, and is carried over unless it needs a restart', async (t) => {
  assert.deepEqual(UNUSUAL.map(nameIn), COMPARED_NAMES);
  const driver = createTestDriver(t);
  const profileOf = async (server: RedisServer, carry?: Carry) => {
    const outcome = await control(driver, targetOf(server, 'r1'), { kind: 'inspect', carry });
    assert.ok(
      outcome.kind === 'inspected' && outcome.inspection.profile,
      outcome.kind === 'failed' ? outcome.detail : '',
    );
    return outcome.inspection.profile;
  };
  const slave = await serverFor(t, {
    config: [OBSERVER, 'maxclients 100', 'no-appendfsync-on-rewrite yes', 'replicaof 127.0.0.1 1'],
  });
  const { settings } = await pictureOf(slave);
  const config = UNUSUAL.filter((line) => nameIn(line) in settings);
  const model = await profileOf(await serverFor(t, { config: [OBSERVER, ...config] }));
  const before = await profileOf(slave);
  const differences = differencesOf(model, before).filter(({ code }) => code === 'settingDiffers');
  assert.deepEqual(
    differences.map(({ what }) => what),
    config.map(nameIn),
  );
  const left = differencesOf(model, await profileOf(slave, carryFor(model, before)));
  assert.deepEqual(left.filter(isCarried), []);
  assert.deepEqual(
    left.map(({ what }) => what),
    ['databases', 'hash-seed'].filter((name) => name in settings),
  );
});

test('a candidate keeps its keys where the master got more memory after the last look', async (t) => {
  const config = [OBSERVER, 'user owner on nopass +@all', 'maxmemory 3mb', 'maxmemory-policy allkeys-lru'];
  const {
    driver,
    master,
    slaves: [slave],
    slaveTargets: [target],
  } = await managedGroup(t, { slaves: 1, config });
  assert.ok(slave && target);
  await master.client({ username: 'owner', password: 'any' }).config('SET', 'maxmemory', '0');
  const client = master.client();
  for (let key = 0; key < 100; key += 1) await client.set(`key-${key}`, 'x'.repeat(100_000));
  await client.wait(1, 0);
  const { incarnation, offset } = await controlDone(driver, target, {
    kind: 'revoke',
    killClients: false,
    prepare: false,
  });
  await controlDone(driver, target, {
    kind: 'promote',
    epoch: epoch(2),
    expectedIncarnation: incarnation,
    minimumOffset: offset,
    members: [],
    producer: { syncSetVersion: 2, timeFence: null },
    inheritance: {
      missed: { 'of-another-version': '1', timeout: '600' },
      memoryLimit: { maxmemory: '3145728', 'maxmemory-policy': 'allkeys-lru' },
    },
  });
  const { keys, settings } = await pictureOf(slave);
  assert.deepEqual([keys, settings['timeout']], [100, '600']);
});
