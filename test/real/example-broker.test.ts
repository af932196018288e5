/** Three processes of the example broker under a writer: after each fault, every broker has every acknowledged line. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { GroupDetail } from '../../src/contract/groups.ts';
import type { RouteAnswer } from '../../src/contract/routes.ts';
import { Producer } from '../../src/sdk/index.ts';
import { eventually } from '../support/eventually.ts';
import { isWhole, operate } from '../support/ground.ts';
import { freePort } from '../support/ports.ts';
import { repositoryRoot } from '../support/repository.ts';
import { environmentOf, startTier, type Tier } from '../support/tier.ts';

const GROUP = 'logs-a';
const EXAMPLE = join(repositoryRoot, 'deploy/examples/broker/broker.py');
const WRITE_TIMEOUT_MS = 3_000;
const WRITE_EVERY_MS = 10;

type Broker = { readonly id: string; readonly site: string; readonly address: string; child?: ChildProcess };

let tier: Tier;
let writer: Promise<void>;
let isWriting = true;
let written = 0;
const brokers: Broker[] = [];
const acknowledged: string[] = [];

process.once('exit', () => {
  for (const { child } of brokers) child?.kill('SIGKILL');
});

function start(broker: Broker, program = EXAMPLE): void {
  broker.child = spawn(
    'python3',
    [program, GROUP, broker.id, broker.address, join(tier.directory, broker.id)],
    {
      env: { PATH: process.env['PATH'], ...environmentOf(tier) },
      stdio: 'ignore',
    },
  );
}

async function kill({ child }: Broker): Promise<void> {
  if (child?.kill('SIGKILL') === true) await once(child, 'exit');
}

/** Returns the status of the write, or 0 if the broker did not answer. */
async function append(address: string): Promise<number> {
  written += 1;
  const body = `line ${written}`;
  const signal = AbortSignal.timeout(WRITE_TIMEOUT_MS);
  const answer = await fetch(`http://${address}/append`, { method: 'POST', body, signal }).catch(() => null);
  if (answer?.status === 200) acknowledged.push(body);
  return answer?.status ?? 0;
}

async function write(): Promise<void> {
  while (isWriting) {
    const route = (await tier.call('GET', '/v1/routes/journal')).body as RouteAnswer;
    const address = route.groups[0]?.master?.address;
    if (address !== undefined) await append(address);
    await sleep(WRITE_EVERY_MS);
  }
}

const detail = async (): Promise<GroupDetail> =>
  (await tier.call('GET', `/v1/groups/${GROUP}`)).body as GroupDetail;

const masterAfter = (epoch: number): Promise<Broker> =>
  eventually(`a master after epoch ${epoch}`, async () => {
    const group = await detail();
    const isNew = group.epoch > epoch && group.phase.kind === 'active';
    return (isNew && brokers.find(({ id }) => id === group.master?.replica)) || null;
  });

const linesOf = async ({ address }: Broker): Promise<string[]> =>
  (await (await fetch(`http://${address}/log`)).text()).split('\n').slice(0, -1);

/** Waits until the group is whole and takes writes, and compares the logs. Returns its master and epoch. */
async function checked(epochBefore = 0): Promise<{ readonly master: Broker; readonly epoch: number }> {
  await masterAfter(epochBefore);
  await eventually('the group is whole', async () => isWhole(await detail()));
  const count = acknowledged.length + 20;
  await eventually('writes are acknowledged', () => acknowledged.length >= count);
  const expected = [...acknowledged];
  const logs = await eventually('every broker has the newest acknowledged line', async () => {
    const all = await Promise.all(brokers.map(linesOf));
    return all.every((lines) => lines.includes(expected.at(-1) ?? '')) && all;
  });
  const shortest = Math.min(...logs.map(({ length }) => length));
  for (const lines of logs) {
    const held = new Set(lines);
    assert.deepEqual(
      expected.filter((line) => !held.has(line)),
      [],
    );
    assert.deepEqual(lines.slice(0, shortest), logs[0]?.slice(0, shortest));
  }
  return { master: await masterAfter(0), epoch: (await detail()).epoch };
}

/** Leaves the master dead, with a line in its log that no other broker has. */
async function killWithOwnLine(master: Broker): Promise<void> {
  await kill(master);
  writeFileSync(join(tier.directory, master.id, 'log'), 'only the old master has this\n', { flag: 'a' });
}

before(async () => {
  tier = await startTier();
  for (const [position, site] of ['idc-a', 'idc-a', 'idc-b'].entries())
    brokers.push({ id: `${GROUP}-${position + 1}`, site, address: `127.0.0.1:${await freePort()}` });
  for (const broker of brokers) start(broker);
  const declared = await tier.call('POST', '/v1/groups', {
    ...{
      name: GROUP,
      kind: 'http',
      policy: 'any-one',
      onShortage: 'block',
      detectionMs: 2_000,
      cooldownMs: 0,
    },
    replicas: brokers.map(({ id, site, address }) => ({ id, site, endpoints: { client: address } })),
  });
  assert.equal(declared.status, 201, JSON.stringify(declared.body));
  const queues = [{ group: GROUP, readQueues: 1, writeQueues: 1 }];
  assert.equal((await tier.call('POST', '/v1/topics', { name: 'journal', queues })).status, 201);
  await eventually(
    'the topic has a route',
    async () => (await tier.call('GET', '/v1/routes/journal')).status === 200,
  );
  writer = write();
});

after(async () => {
  isWriting = false;
  await Promise.all(brokers.map(kill));
  await writer;
  await tier.close();
});

test('a killed master returns with a line of its own, truncates it, and is promoted again', async () => {
  const { master, epoch } = await checked();
  await killWithOwnLine(master);
  await masterAfter(epoch);
  start(master);
  const second = await checked(epoch);
  await operate({ tier }, `group switchover ${GROUP} --to ${master.id}`);
  assert.equal((await checked(second.epoch)).master, master);
});

test('a frozen master acknowledges nothing when it wakes up after a failover', async () => {
  const { master, epoch } = await checked();
  master.child?.kill('SIGSTOP');
  await masterAfter(epoch);
  const late = append(master.address);
  master.child?.kill('SIGCONT');
  assert.notEqual(await late, 200);
  await checked(epoch);
});

test('all brokers are restarted at once', async () => {
  const { epoch } = await checked();
  await Promise.all(brokers.map(kill));
  for (const broker of brokers) start(broker);
  await checked(epoch);
});

test('a rotation moves the master out of each IDC', async () => {
  const { epoch } = await checked();
  await eventually('a rotation could begin', async () => {
    const plan = await operate({ tier }, 'drill rotation --plan --json');
    assert.deepEqual(JSON.parse(plan).obstacles, []);
    return true;
  });
  await operate({ tier }, 'drill rotation --hold 1s --healthy 500ms --stall 60s --resume-after 500ms');
  await checked(epoch);
});

test('the SDK says that it cannot write to such a broker', async (t) => {
  const producer = new Producer({ nodes: tier.urls, idc: 'idc-a' });
  t.after(() => producer.close());
  assert.match(
    JSON.stringify(await producer.send('journal', { body: 'x' })),
    /refused.*register by heartbeat/,
  );
});

test('an adapter that does not truncate is named in an alert, and is never promoted', async () => {
  const { master: careless, epoch } = await checked();
  const program = join(tier.directory, 'careless.py');
  writeFileSync(program, readFileSync(EXAMPLE, 'utf8').replace(/disk\.truncate\(keep.*/, 'pass'));
  await killWithOwnLine(careless);
  const next = await masterAfter(epoch);
  start(careless, program);
  await eventually('the alert', async () =>
    JSON.stringify((await tier.call('GET', '/v1/alerts')).body).includes('truncated its log'),
  );
  await assert.rejects(operate({ tier }, `group switchover ${GROUP} --to ${careless.id}`));
  const { epoch: last } = await detail();
  await kill(next);
  const third = await masterAfter(last);
  assert.notEqual(third, careless);
  start(next);
  const count = acknowledged.length + 20;
  await eventually('writes are acknowledged', () => acknowledged.length >= count);
  await assert.rejects(operate({ tier }, `group switchover ${GROUP} --to ${careless.id}`));
  const expected = [...acknowledged];
  const held = new Set(await linesOf(third));
  assert.deepEqual(
    expected.filter((line) => !held.has(line)),
    [],
  );
});
