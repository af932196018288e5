/**
 * `docs/guides/disaster.md` with Redis groups. IDC A and the witness are only cut off, so their nodes go on as a majority, and
 * both sides take writes. The row `disaster` of `interop/rocketmq` runs the page with a broker set. The cases build on each other.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { after, before, describe, test } from 'node:test';
import { Redis } from 'ioredis';
import type { GroupDetail } from '../../src/contract/groups.ts';
import { DisasterPage } from '../support/disaster-page.ts';
import { eventually } from '../support/eventually.ts';
import {
  declareConsumerGroup,
  declareTopic,
  type Ground,
  isWhole,
  operate,
  prepareGround,
} from '../support/ground.ts';
import { leftOutIf } from '../support/left-out.ts';
import { type ManualPager, startManualPager } from '../support/manual-pager.ts';
import { polluxEntry } from '../support/pollux-process.ts';
import { createSites, type Sites, whyNoSites } from '../support/sites.ts';
import { environmentOf } from '../support/tier.ts';

const GATEWAY = '127.0.0.1:7480';
const WRITERS = ['ioredis', 'producer', 'gateway'];
/** Under `block` the old tier acknowledges nothing, so this group's servers return without writes of their own. */
const QUIET = { 'orders-a': 'quiet' };

let sites: Sites;
let ground: Ground;
let page: DisasterPage;
let pager: ManualPager;
/** What each client of the application has printed. */
const ids = new Map<string, string[]>([...WRITERS, 'consumer'].map((client) => [client, []]));
const idsOf = (client: string): string[] => [...(ids.get(client) ?? [])];
const sentinelOf = ({ httpUrl, sentinelPort }: DisasterPage['survivor']): string =>
  `${new URL(httpUrl).hostname}:${sentinelPort}`;

async function ask(server: number, command: string, ...words: string[]): Promise<unknown> {
  const client = (ground.groups[0]?.servers[server - 1] ?? assert.fail()).redis.client();
  return client.call(command, ...words).finally(() => client.disconnect());
}

async function startApplication(): Promise<void> {
  const host = await sites.host('idc-b', 'application');
  const env = { ...process.env, ...environmentOf(ground.tier) };
  host.spawn([process.execPath, polluxEntry, 'gateway', '--listen', GATEWAY, '--idc', 'idc-b'], {
    env,
    stdio: 'ignore',
  });
  const program = join(import.meta.dirname, 'processes/disaster-clients.js');
  const line = [process.execPath, program, ground.tier.nodes.map(sentinelOf).join(), `http://${GATEWAY}`];
  const { stdout } = host.spawn(line, { env, stdio: ['ignore', 'pipe', 'ignore'] });
  createInterface(stdout ?? assert.fail()).on('line', (printed) => {
    const [client = '', id = ''] = printed.split(' ');
    ids.get(client)?.push(id);
  });
}

/** Every writer gets further acknowledgements, and the consumer handles every acknowledged message. */
async function applicationWorks(): Promise<void> {
  for (const client of WRITERS) {
    const count = idsOf(client).length;
    await eventually(`${client} writes`, () => idsOf(client).length > count + 1);
  }
  const sent = [...idsOf('producer'), ...idsOf('gateway')];
  await eventually('the consumer has handled everything', () => {
    const handled = new Set(idsOf('consumer'));
    assert.deepEqual(
      sent.filter((id) => !handled.has(id)),
      [],
    );
    return true;
  });
}

async function start(): Promise<void> {
  sites = await createSites();
  pager = await startManualPager('docs/guides/disaster.md', sites.callerAddress);
  const machineFor = (site: string, name: string) => sites.host(site, name);
  const layout = ['orders-a', 'quiet'].map((group) => ({
    group,
    sites: ['idc-a', 'idc-a', 'idc-b'] as const,
  }));
  ground = await prepareGround({
    layout,
    policy: 'cross-idc',
    onShortage: 'degrade',
    machineFor,
    tier: { machineFor, ...pager.tier },
  });
  page = new DisasterPage(ground.tier, sites);
  await ground.tier.call('DELETE', '/v1/topics/orders');
  await declareTopic(ground.admin, 'orders', ['orders-a']);
  await declareConsumerGroup(ground.admin, 'billing');
  await operate(ground, 'group set quiet --on-shortage block');
  const client = (ground.groups[1]?.servers[0] ?? assert.fail()).redis.client();
  await client.pipeline().set('before', '1').wait(2, 0).exec();
  await startApplication();
  await applicationWorks();
}

describe('two sites are lost, and return', leftOutIf(await whyNoSites()), () => {
  let writtenBefore = 0;
  before(start);
  after(async () => {
    await ground?.close();
    await sites?.close();
    pager?.close();
  });

  test('a recovery is refused while the other nodes answer', async () => {
    await assert.rejects(page.run('recover'), /has not lost its majority: .*reaches pollux-/);
  });

  test('a recovery is refused while a firewall parts only the nodes', async () => {
    const cut = await sites.cut(
      page.survivor.name,
      page.lost.map(({ name }) => name),
    );
    await assert.rejects(page.run('recover'), /other nodes still manage the brokers: .* is probed from/);
    await cut.heal();
  });

  test('running clients follow the recovered tier, while the old one takes writes too', async () => {
    await sites.cut('idc-b', ['idc-a', 'witness']);
    await page.recover();
    writtenBefore = idsOf('ioredis').length;
    await page.alert('unprovable');
    for (const group of [{}, QUIET]) await page.run('redis master', group);
    await page.run('redis degrade', QUIET);
    await applicationWorks();
    await eventually('the old tier lets its master write', () => ask(1, 'SET', 'only-in-idc-a', '1'));
  });

  test('the old nodes stop, and their master is fenced with its data', async () => {
    await sites.heal();
    for (const node of page.lost) {
      await page.alert('tierReplaced', node);
      await assert.rejects(page.get('/v1/routes/orders', node), /has replaced its tier/);
      const sentinel = new Redis(`redis://${sentinelOf(node)}`, {
        enableReadyCheck: false,
        protocol: 2,
        retryStrategy: () => null,
      });
      await assert.rejects(
        sentinel.call('SENTINEL', 'get-master-addr-by-name', 'orders-a').finally(() => sentinel.disconnect()),
      );
    }
    await eventually('the old master is fenced', async () =>
      String(await ask(1, 'ROLE')).startsWith('slave'),
    );
    await eventually('servers without writes of their own rejoin', async () =>
      isWhole(await page.get<GroupDetail>('/v1/groups/quiet')),
    );
    await page.alert('retained');
    await applicationWorks();
  });

  test('three nodes run again, all servers are in sync, and no write of the new tier is lost', async () => {
    await page.addNodes();
    for (const server of [1, 2]) assert.equal(await ask(server, 'GET', 'only-in-idc-a'), '1');
    assert.match(await page.run('redis writes'), /only-in-idc-a.*orders-a-1 holds .* has saved a copy/s);
    await page.run('redis resync');
    await page.check();
    const written = idsOf('ioredis').slice(writtenBefore);
    await applicationWorks();
    for (const server of [1, 2, 3])
      assert.deepEqual(
        await ask(server, 'SMISMEMBER', 'written', ...written),
        written.map(() => 1),
      );
  });

  test('the operators got only the pages that the guide announces, and none is left open', async (t) => {
    await pager.judge();
    t.diagnostic(pager.heard().join(', '));
    assert.ok(pager.heard().includes('alert.raised tierReplaced/tier'));
  });
});
