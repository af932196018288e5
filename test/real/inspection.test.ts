/** The inspection on a real tier: what the probes show and leave untouched, and what the weekly report names. */
import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, it } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import type { InspectionAnswer } from '../../src/contract/inspection.ts';
import { SLOW_MS } from '../../src/core/streams/session-messages.ts';
import { Consumer, Producer } from '../../src/sdk/index.ts';
import { SDK_VERSION } from '../../src/sdk/session.ts';
import { runLine } from '../cli/run-against.ts';
import { eventually } from '../support/eventually.ts';
import { type Ground, isWhole, prepareGround, TOPIC, taken } from '../support/ground.ts';
import type { RedisServer } from '../support/redis-server.ts';

type Probe = InspectionAnswer['groups'][number]['probes'][number];

const reports = mkdtempSync(join(tmpdir(), 'pollux-reports-'));
let ground: Ground;

const serversOf = (group: number): RedisServer[] =>
  ground.groups[group]?.servers.map(({ redis }) => redis) ?? [];
const serverOf = (group: number, number = 1) => serversOf(group)[number - 1] ?? assert.fail('no such server');

/** Asks a node that does not lead. */
async function pollux(line: string): Promise<string> {
  const leader = await ground.tier.leader();
  const url = ground.tier.urls.find((one) => one !== leader.httpUrl);
  const said = await runLine(line.split(' '), {
    env: { POLLUX_NODES: url, POLLUX_TOKEN: ground.tier.token },
  });
  assert.equal(said.exit, 0, `${line}: ${said.stdout}${said.stderr}`);
  return said.stdout;
}

const probesAre = (what: string, isSo: (probe: Probe) => boolean): Promise<InspectionAnswer> =>
  eventually(`the probes from both IDCs ${what}`, async () => {
    const answer = taken(await ground.admin.call('inspectionGet', { query: {} }), 'the inspection');
    const probes = answer.groups.find(({ group }) => group === 'orders-a')?.probes ?? [];
    return probes.length === 2 && probes.every(isSo) ? answer : null;
  });

async function figureOf(server: RedisServer, pattern: RegExp): Promise<number> {
  const client = server.client();
  const info = await client.info('all').finally(() => client.disconnect());
  return Number(pattern.exec(info)?.[1] ?? 0);
}

/** A slave counts a probe too, when it executes the probe's PUBLISH. */
async function moreProbesAt(server: RedisServer): Promise<void> {
  const probes = (): Promise<number> => figureOf(server, /cmdstat_publish:calls=(\d+)/);
  const earlier = await probes();
  await eventually('more probes arrive', async () => (await probes()) > earlier + 2);
}

before(async () => {
  const report = {
    directory: reports,
    intervalSeconds: 2,
    keep: 2,
    idleSeconds: 2,
    sdk: { barred: [SDK_VERSION] },
  };
  ground = await prepareGround({
    layout: [
      { group: 'orders-a', sites: ['idc-a', 'idc-a', 'idc-b'] },
      { group: 'cache', sites: ['idc-b', 'idc-a'] },
    ],
    onShortage: 'block',
    redisConfig: ['appendonly yes', 'user careless on >careless +client +info'],
    tier: { configuration: { governance: { probes: { intervalSeconds: 1 }, report } } },
  });
  await pollux(`topic remove ${TOPIC}`);
  await pollux('topic add forgotten --queues orders-a=1');
});
after(async () => {
  await ground.close();
  rmSync(reports, { recursive: true, force: true });
});

it('probes from each IDC, leaves no key, and never touches a cache', async (t) => {
  const master = serverOf(0).client();
  const cache = serverOf(1).client();
  await eventually('writes are taken', () => Promise.all([master.set('one', '1'), cache.set('one', '1')]));
  const { groups } = await probesAre('are real', ({ light, isDryRun }) => light === 'ok' && !isDryRun);
  assert.deepEqual(
    groups.map(({ group, brokers }) => ({ group, ...brokers })),
    [{ group: 'orders-a', present: 3, expected: 3 }],
  );
  await moreProbesAt(serverOf(0, 3));
  assert.deepEqual(await master.keys('*probe*'), []);
  assert.doesNotMatch(await cache.info('commandstats'), /cmdstat_(xadd|publish)/);
  for (const client of [master, cache]) client.disconnect();

  const text = await eventually('a follower shows the probes', async () => {
    const said = await pollux('inspect now');
    return /orders-a +idc-a +ok [\d.]+ ms +ok [\d.]+ ms\n/.test(said) ? said : null;
  });
  t.diagnostic(`\n${text}`);
  const metrics = await (await fetch(`${(await ground.tier.leader()).httpUrl}/metrics`)).text();
  assert.match(metrics, /pollux_inspection_probe_success\{group="default\/orders-a",idc="idc-b"\} 1/);
});

it('raises a critical alert while somebody has paused the writes of a master', async (t) => {
  const client = serverOf(0).client({ username: 'careless', password: 'careless' });
  t.after(() => client.disconnect());
  const critical = async () =>
    (await ground.group('orders-a')).alerts.filter(({ severity }) => severity === 'critical');
  await client.call('CLIENT', 'PAUSE', '600000', 'WRITE');
  await eventually('an alert names the pause', async () =>
    (await critical()).some(
      ({ name, message }) => name === 'masterRefuses' && message.includes('CLIENT UNPAUSE'),
    ),
  ).finally(() => client.call('CLIENT', 'UNPAUSE'));
  await eventually('the alert is cleared', async () => (await critical()).length === 0);
});

it('adds nothing to the files of a quiet group, which resumes by itself after a power cut', async () => {
  const servers = serversOf(0);
  const sizes = () => Promise.all(servers.map((server) => figureOf(server, /aof_current_size:(\d+)/)));
  const earlier = await sizes();
  const { epoch } = await ground.group('orders-a');
  await moreProbesAt(serverOf(0, 3));
  // What is not in a file cannot be cut off its end.
  assert.deepEqual(await sizes(), earlier);
  for (const server of servers) server.signal('SIGSTOP');
  await Promise.all(servers.map((server) => server.kill()));
  await Promise.all(servers.map((server) => server.start()));
  await eventually('the group resumes', async () => {
    const group = await ground.group('orders-a');
    return group.epoch > epoch && isWhole(group);
  });
  await moreProbesAt(serverOf(0, 3));
});

it('reports slow, large, barred and unused things by owner, on request and on schedule', async (t) => {
  const application = {
    ...({ name: 'billing', owner: 'team <billing>', contact: 'ann@example.com', class: 'S4' } as const),
    topics: [{ name: 'invoices', queues: { 'orders-a': 1 } }],
    consumerGroups: [{ name: 'mailer', topics: ['invoices'] }],
  };
  taken(await ground.admin.call('applicationApply', { body: { application } }), 'apply');
  const tier = { nodes: ground.tier.urls, application: 'billing' };
  await using producer = new Producer(tier);
  await using consumer = new Consumer({
    ...tier,
    topic: 'invoices',
    consumerGroup: 'mailer',
    handler: () => pause(SLOW_MS + 100),
  });
  consumer.start();
  const send = () => producer.send('invoices', { body: 'x'.repeat(20_000) });
  await send();
  // The policy waits for this slave.
  serverOf(0, 3).signal('SIGSTOP');
  await Promise.all([send(), pause(SLOW_MS + 100).then(() => serverOf(0, 3).signal('SIGCONT'))]);

  const rows = [
    'Owner team <billing> \\(ann@example.com\\)',
    'barred client .* consumer group mailer',
    'barred client .* producer billing',
    'slow sending .* producer billing',
    'slow handling .* consumer group mailer',
    'large messages .* topic invoices',
    'Without an owner',
    'nobody writes .* topic forgotten',
  ];
  const text = await eventually('the report names all', async () => {
    await send();
    await pause(SLOW_MS);
    const said = await pollux('inspect');
    assert.match(said, new RegExp(rows.join('[^]*')));
    return said;
  });
  t.diagnostic(`\n${text}`);
  assert.match(text, /It covers only the last /);
  const page = join(reports, 'asked.html');
  await pollux(`inspect --out ${page}`);
  assert.match(readFileSync(page, 'utf8'), /team &#60;billing&#62;.*slow handling/s);
  await eventually('a scheduled report has the findings', () => {
    const files = readdirSync(reports).filter((name) => /^pollux-report-pollux-a-.*\.html$/.test(name));
    return (
      files.length === 2 &&
      files.every((name) => readFileSync(join(reports, name), 'utf8').includes('slow handling'))
    );
  });
});

it('follows the master through a switchover, and fails while the write policy cannot be met', async (t) => {
  await pollux('group switchover orders-a --to orders-a-2');
  await moreProbesAt(serverOf(0, 3));
  await probesAre('succeed', ({ light }) => light === 'ok');
  await Promise.all([serverOf(0, 1).stop(), serverOf(0, 3).stop()]);
  await probesAre('fail', ({ light }) => light === 'failed');
  t.diagnostic(`\n${await pollux('inspect now')}`);
});
