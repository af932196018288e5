/**
 * `pollux member` on real processes, each at a loopback address of its own: one node grows into five, machines are
 * replaced, moved and removed, and the last survivor recovers although it has missed a failover. The cases build on
 * each other.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { parse, stringify } from 'yaml';
import type { GroupDetail } from '../../src/contract/groups.ts';
import type { MemberAnswer } from '../../src/contract/members.ts';
import { eventually } from '../support/eventually.ts';
import { longFile } from '../support/long.ts';
import { type Ended, type PolluxProcess, runPollux, startPollux } from '../support/pollux-process.ts';
import { freePort } from '../support/ports.ts';
import { type RedisServer, startRedis } from '../support/redis-server.ts';
import { PATIENT_CONSENSUS, TEST_TOKEN } from '../support/tier.ts';

longFile('operations');

type Machine = { readonly host: string; readonly file: string; process: PolluxProcess };

const directory = mkdtempSync(join(tmpdir(), 'pollux-members-'));
const machines = new Map<string, Machine>();
const started: PolluxProcess[] = [];
const servers: RedisServer[] = [];
const ports = { peer: 0, http: 0, sentinel: 0 };
let lastHost = 1;

function nextHost(): string {
  lastHost += 1;
  return `127.0.0.${lastHost}`;
}

const urlOf = (host: string): string => `http://${host}:${ports.http}`;
const machineOf = (name: string): Machine => machines.get(name) ?? assert.fail(`${name} has no machine`);

function serve(file: string): PolluxProcess {
  const process = startPollux(['serve', '--config', file]);
  started.push(process);
  return process;
}

/** Starts a node with the settings that every node shares, and its own. */
function install(name: string, host: string, own: object, dataDirectory = `data-${host}`): Machine {
  const file = join(directory, `${host}.yaml`);
  const listen = Object.fromEntries(Object.entries(ports).map(([key, port]) => [key, `${host}:${port}`]));
  const secrets = { peerSecret: { file: 'secret' }, redis: { steeringSecret: { file: 'secret' } } };
  const shared = { ...secrets, operatorToken: { file: 'token' }, consensus: PATIENT_CONSENSUS };
  writeFileSync(file, stringify({ ...shared, dataDirectory, listen, ...own }));
  const machine = { host, file, process: serve(file) };
  machines.set(name, machine);
  return machine;
}

const pollux = (...line: string[]): Promise<Ended> =>
  runPollux(line, {
    POLLUX_NODES: [...machines.values()].map(({ host }) => urlOf(host)).join(','),
    POLLUX_TOKEN: TEST_TOKEN,
  });

async function succeeds(...line: string[]): Promise<string> {
  const { code, stdout, stderr } = await pollux(...line);
  assert.equal(code, 0, `${line.join(' ')}: ${stdout}${stderr}`);
  return stdout;
}

async function refusal(...line: string[]): Promise<string> {
  const { code, stderr } = await pollux(...line);
  assert.equal(code, 1, stderr);
  return stderr;
}

async function get<Body>(name: string, path: string): Promise<Body> {
  return (await (await fetch(`${urlOf(machineOf(name).host)}${path}`)).json()) as Body;
}

const membersAt = async (name: string): Promise<MemberAnswer[]> =>
  (await get<{ members: MemberAnswer[] }>(name, '/v1/members')).members;

/** The settings that `member add` and `member replace` print for the new machine. */
const settingsIn = (printed: string): object =>
  parse(
    printed
      .split('\n')
      .filter((line) => line.startsWith('    '))
      .join('\n'),
  );

const allAreWell = (): Promise<unknown> =>
  eventually('every node calls the tier healthy', async () => {
    for (const name of machines.keys()) {
      const { health, nodes } = await get<{ health: { level: string }; nodes: unknown[] }>(
        name,
        '/v1/status',
      );
      assert.deepEqual([name, health, nodes.length], [name, { level: 'ok', reasons: [] }, machines.size]);
    }
    return true;
  });

async function add(name: string, ...options: string[]): Promise<void> {
  const host = nextHost();
  install(name, host, settingsIn(await succeeds('member', 'add', name, '--host', host, ...options)));
  await allAreWell();
}

async function isRetired({ process }: Machine): Promise<void> {
  const { code, stderr } = await process.ended;
  assert.equal(code, 2, stderr);
  assert.match(stderr, /was removed from its tier, or replaced by another machine/);
}

before(async () => {
  for (const key of ['peer', 'http', 'sentinel'] as const) ports[key] = await freePort();
  writeFileSync(join(directory, 'secret'), 'a-peer-secret-of-the-test-tier-0123456789', { mode: 0o600 });
  writeFileSync(join(directory, 'token'), TEST_TOKEN, { mode: 0o600 });
  const host = nextHost();
  const addresses = {
    peer: `${host}:${ports.peer}`,
    http: urlOf(host),
    sentinel: `${host}:${ports.sentinel}`,
  };
  const sites = [{ name: 'idc-a', kind: 'idc' }];
  install('a', host, { node: 'a', sites, nodes: [{ name: 'a', site: 'idc-a', ...addresses }] });
  await eventually('a is ready', async () => (await get<{ ready: boolean }>('a', '/readyz')).ready);
});

after(async () => {
  await Promise.all([...started.map((process) => process.kill()), ...servers.map((server) => server.stop())]);
  rmSync(directory, { recursive: true, force: true });
});

test('one node grows into three, and three into five', async () => {
  assert.match(
    await refusal('member', 'add', 'b', '--site', 'idc-b', '--host', '127.0.0.99'),
    /no site idc-b/,
  );
  assert.match(await refusal('member', 'replace', 'a'), /only voter/);
  await add('b', '--site', 'idc-b', '--site-kind', 'idc');
  const second = ['member', 'add', 'a2', '--site', 'idc-a', '--host', '127.0.0.99'];
  assert.match(await refusal(...second), /majorityAtRisk: idc-a would hold the majority/);
  await add('w', '--site', 'witness', '--site-kind', 'witness');
  assert.match(await succeeds(...second, '--plan'), /4 nodes survive no more failures than 3/);
  await add('a2', '--site', 'idc-a');
  await add('b2', '--site', 'idc-b');
  assert.match(await refusal('member', 'add', 'c', '--site', 'witness', '--host', '127.0.0.99'), /at most 5/);
});

test('a removed node exits, and does not come back', async () => {
  for (const name of ['b2', 'a2']) {
    const machine = machineOf(name);
    machines.delete(name);
    await succeeds('member', 'remove', name);
    await isRetired(machine);
    await isRetired({ ...machine, process: serve(machine.file) });
  }
  await allAreWell();
});

test('every machine is replaced while it runs, and nothing is green until its successor votes', async () => {
  await succeeds('tier', 'token', 'add', 'kept', '--out', join(directory, 'kept'));
  for (const name of ['w', 'b', 'a']) {
    const former = machineOf(name);
    const host = nextHost();
    const printed = await succeeds('member', 'replace', name, '--host', host);
    machines.delete(name);
    await isRetired(former);
    const [other = '', third = ''] = machines.keys();
    const check = await pollux('status', '--check');
    assert.match(check.stdout + check.stderr, new RegExp(`^WARNING - .*nodeJoining: ${name}`));
    assert.match(await succeeds('what-if', other), /loses its majority/);
    assert.match(await refusal('member', 'replace', third), /busy/);
    install(name, host, settingsIn(printed));
    await allAreWell();
  }
  assert.match(await succeeds('tier', 'token', 'list'), /kept/);
  const peers = (await membersAt('w')).map(({ name, peer }) => [name, peer]);
  assert.deepEqual(
    peers.sort(),
    [...machines].map(([name, { host }]) => [name, `${host}:${ports.peer}`]).sort(),
  );
});

test('a node moves to another address with its data directory, and no other node restarts', async () => {
  const former = machineOf('b');
  const host = nextHost();
  await former.process.kill();
  machines.delete('b');
  await eventually('b is missed', async () =>
    (await membersAt('a')).some(({ health }) => health?.state === 'silent'),
  );
  assert.match(await refusal('member', 'remove', 'w'), /majorityAtRisk: .*without b they have no majority/);
  await succeeds('member', 'update', 'b', '--host', host);
  const {
    site,
    peer,
    httpUrl: http,
    sentinel,
  } = (await membersAt('a')).find(({ name }) => name === 'b') ?? assert.fail();
  const own = {
    node: 'b',
    sites: [{ name: site, kind: 'idc' }],
    nodes: [{ name: 'b', site, peer, http, sentinel }],
  };
  install('b', host, own, `data-${former.host}`);
  await allAreWell();
});

test('the last survivor recovers, and follows a failover that it had missed', async () => {
  for (let count = 0; count < 2; count += 1)
    servers.push(await startRedis({ config: ['repl-diskless-sync-delay 0'] }));
  const replicas = servers.flatMap(({ address }, at) => ['--server', `r${at}=${address}@idc-${'ab'[at]}`]);
  await succeeds('group', 'add', 'orders', ...replicas);
  await allAreWell();
  const groupAt = (name: string) => get<GroupDetail>(name, '/v1/groups/orders');
  const survivor = machineOf('w');
  assert.match(await refusal('member', 'recover', '--config', survivor.file), /in use|another process/);
  await survivor.process.kill();
  machines.delete('w');
  await succeeds('group', 'switchover', 'orders');
  const moved = await eventually('the slave is in the sync set again', async () => {
    const group = await groupAt('a');
    return group.syncSets.at(-1)?.members.length === 1 && group;
  });
  const [lost] = [...machines.values()];
  await Promise.all([...machines.values()].map(({ process }) => process.kill()));
  machines.clear();

  const plan = await succeeds('member', 'recover', '--config', survivor.file);
  assert.match(plan, /without a, b\. Nothing was changed.*WHAT MAY BE MISSING.*log index \d+/s);
  await succeeds('member', 'recover', '--config', survivor.file, '--unsafe');
  assert.match(
    await refusal('member', 'recover', '--config', survivor.file, '--unsafe'),
    /recovered tier already/,
  );
  machines.set('w', { ...survivor, process: serve(survivor.file) });
  const recovered = await eventually('the group is managed again', async () => {
    const group = await groupAt('w');
    return group.phase.kind === 'active' && group;
  });
  assert.equal(recovered.master?.address, moved.master?.address);
  assert.ok(recovered.epoch > moved.epoch);

  const returned = serve(lost?.file ?? assert.fail());
  await eventually('a lost node is shut out', () => returned.printed().includes('otherTier'));
  await returned.kill();
  assert.match(await succeeds('alerts'), /oneSiteOnly .*critical.*\n +Add nodes/);
  await add('a', '--site', 'idc-a');
  assert.doesNotMatch(await succeeds('alerts'), /oneSiteOnly/);
  await add('b', '--site', 'idc-b');
  assert.match(await succeeds('history', 'changes'), /recovered on w without a, b/);
});
