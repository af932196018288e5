/**
 * An operator's first weeks, on hosts of their own: the install page's commands from the tarball, the takeover of 20 groups
 * with five passwords from real Sentinels, a new machine for every node, and the way back. Applications write throughout,
 * and one of them restarts at every step. The cases build on each other.
 */

import assert from 'node:assert/strict';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, chmodSync, cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { createInterface } from 'node:readline';
import { after, before, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import type { StatusAnswer } from '../../src/contract/status.ts';
import { requestPartsOf } from '../../src/sdk/node-http.ts';
import { codeBlocksOf, readText } from '../manual/markdown.ts';
import { eventually } from '../support/eventually.ts';
import { longFile } from '../support/long.ts';
import { type ManualPager, startManualPager } from '../support/manual-pager.ts';
import { type OwnHost, ownHost } from '../support/own-host.ts';
import { type RedisServer, startRedis } from '../support/redis-server.ts';
import { createSites, type Sites } from '../support/sites.ts';
import { copyCheckout, pack } from '../support/tarball.ts';

longFile('operations');

const NODES = { 'pollux-a': 'idc-a', 'pollux-b': 'idc-b', 'pollux-w': 'witness' } as const;
const PAGE_HOSTS = ['10.1.0.5', '10.2.0.5', '10.3.0.5'];
const MASTERS = Array.from({ length: 20 }, (_, nth) => ({
  name: `shop-${nth + 1}`,
  password: `password-of-team-${nth % 5}`,
}));

type Node = { readonly host: OwnHost; readonly process: ChildProcess };
type Application = {
  readonly key: string;
  readonly process: ChildProcess;
  readonly written: Map<string, string[]>;
};

const directory = mkdtempSync(join(tmpdir(), 'pollux-hosts-'));
const hosts: OwnHost[] = [];
const nodes = new Map<string, Node>();
const servers = new Map<string, readonly RedisServer[]>();
const sentinels: RedisServer[] = [];
const applications: Application[] = [];
const withoutMajority = new Set<string>();
let sites: Sites;
let pager: ManualPager;
let operator: OwnHost;
let applicationHost: OwnHost;
let tarball = '';
let isWatching = true;

async function newHost(site: string): Promise<OwnHost> {
  const name = `host-${hosts.length}`;
  const host = await ownHost(await sites.host(site, name), join(directory, name));
  hosts.push(host);
  cpSync(join(directory, tarball), join(host.home, tarball));
  return host;
}

/** A block of the install page, with these addresses in place of its examples. */
function pageBlock(name: string, addresses: readonly string[] = []): string {
  const block = codeBlocksOf(readText('docs/guides/install.md')).find(
    ({ language }) => language === `sh ${name}`,
  );
  return addresses.reduce(
    (text, address, nth) => text.replaceAll(PAGE_HOSTS[nth] ?? '', address),
    block?.code ?? assert.fail(name),
  );
}

/** The page sets the webhook on each host. The test sets it in the hosts' folders, so that new machines get it too. */
function setWebhook(name: string): void {
  const folder = join(operator.home, 'pollux-tier', name);
  const settings = codeBlocksOf(readText('docs/guides/install.md')).find(
    ({ language }) => language === 'yaml',
  );
  writeFileSync(join(folder, 'operators-webhook'), pager.url, { mode: 0o600 });
  appendFileSync(join(folder, 'site.yaml'), settings?.code ?? assert.fail('the page sets no webhook'));
}

/** Runs the page's commands for a host. The test starts the unit's command as the unit's user, in place of systemd. */
async function install(name: string, host: OwnHost): Promise<void> {
  cpSync(join(operator.home, 'pollux-tier', name), join(host.home, 'pollux-node'), { recursive: true });
  await host.run(`systemctl() { :; }\n${pageBlock('npm')}${pageBlock('unit')}${pageBlock('host')}`);
  const command = /^ExecStart=(.*)$/m.exec(await host.run('cat /etc/systemd/system/pollux.service'))?.[1];
  const process = host.start(
    `exec setpriv --reuid pollux --regid pollux --clear-groups --pdeathsig KILL ${command} 2>log`,
  );
  nodes.set(name, { host, process });
  const lines = [...nodes].map(([node, { host }]) => `${host.address} ${node}`);
  await applicationHost.run(`printf '%s\\n' ${lines.map((line) => `'${line}'`).join(' ')} > /etc/hosts`);
}

const addresses = (): string[] => [...nodes.values()].map(({ host }) => host.address);
const urls = (): string =>
  addresses()
    .map((address) => `https://${address}:7400`)
    .join(',');
const pollux = (line: string): Promise<string> =>
  operator.run(
    `POLLUX_NODES=${urls()} POLLUX_TOKEN_FILE=pollux-tier/operator-token POLLUX_CA_FILE=pollux-tier/ca.pem pollux ${line}`,
  );

let access: ReturnType<typeof requestPartsOf> | undefined;

async function statusAt(address: string): Promise<StatusAnswer> {
  const read = (file: string): string => readFileSync(join(operator.home, 'pollux-tier', file), 'utf8');
  access ??= requestPartsOf({ token: read('operator-token'), nodeTls: { ca: read('ca.pem') } });
  const request = { headers: access.headers, signal: AbortSignal.timeout(2_000) };
  const response = await access.fetch(`https://${address}:7400/v1/status`, request);
  assert.equal(response.status, 200);
  return (await response.json()) as StatusAnswer;
}

const isHealthy = (): Promise<unknown> =>
  eventually('every node calls the tier healthy', async () => {
    for (const address of addresses())
      assert.deepEqual((await statusAt(address)).health, { level: 'ok', reasons: [] });
    return true;
  });

async function watchMajority(): Promise<void> {
  for (; isWatching; await pause(250))
    for (const address of addresses()) {
      const status = await statusAt(address).catch(() => null);
      const votes = status?.nodes.some(({ self, learner }) => self && !learner) === true;
      for (const { name = '', message } of votes ? status.alerts : [])
        if (['noMajority', 'noLeader'].includes(name)) withoutMajority.add(message);
    }
}

function startApplication(): Application {
  const key = `application-${applications.length}`;
  const lists = [...sentinels.map(({ address }) => address.split(':')[0]), ...Object.keys(NODES)].join(',');
  const masters = MASTERS.map(({ name, password }) => `${name}=${password}`).join(' ');
  const program = join(import.meta.dirname, 'processes/fleet-application.js');
  const process = applicationHost.start(`exec node ${program} ${key} ${lists} ${masters}`);
  const written = new Map(MASTERS.map(({ name }): [string, string[]] => [name, []]));
  createInterface(process.stdout ?? assert.fail()).on('line', (line) => {
    const [master = '', number = ''] = line.split(' ');
    written.get(master)?.push(number);
  });
  applications.push({ key, process, written });
  return { key, process, written };
}

/** Restarts the second application. Then every client of both has to get further writes acknowledged. */
async function applicationsWork(): Promise<void> {
  const [lasting = startApplication(), ...restarted] = applications;
  restarted.at(-1)?.process.kill('SIGKILL');
  const clients = [lasting, startApplication()].flatMap(({ key, written }) =>
    [...written].map(([master, numbers]) => ({
      name: `${key} at ${master}`,
      numbers,
      before: numbers.length,
    })),
  );
  const ended = () => clients.filter(({ numbers }) => numbers.includes('ended')).map(({ name }) => name);
  await eventually('every client writes', () => {
    if (ended().length > 0) return true;
    assert.deepEqual(
      clients.filter(({ numbers, before }) => numbers.length < before + 2).map(({ name }) => name),
      [],
    );
    return true;
  });
  assert.deepEqual(ended(), [], 'no client has ended');
}

const sentinelsKnowAll = (): Promise<unknown> =>
  eventually('the Sentinels know each other and all slaves', async () => {
    const infos = await Promise.all(sentinels.map((sentinel) => sentinel.client().info('sentinel')));
    return infos.every((text) => text.match(/status=ok,.*slaves=1,sentinels=3/g)?.length === MASTERS.length);
  });

before(async () => {
  chmodSync(directory, 0o755);
  await copyCheckout(join(directory, 'checkout'));
  tarball = basename(await pack(join(directory, 'checkout'), directory));
  sites = await createSites();
  pager = await startManualPager(
    ['docs/guides/install.md', 'docs/guides/from-sentinel.md', 'docs/guides/members.md'],
    sites.callerAddress,
  );
  [operator, applicationHost] = [await newHost('idc-a'), await newHost('idc-a')];
  const machines = [
    await sites.host('idc-a', 'redis-a'),
    await sites.host('idc-b', 'redis-b'),
    await sites.host('witness', 'redis-w'),
  ] as const;
  const monitored: string[] = [];
  for (const [nth, { name, password }] of MASTERS.entries()) {
    const [near, far] = nth % 2 === 0 ? machines : [machines[1], machines[0]];
    const config = [`requirepass ${password}`, `masterauth ${password}`, 'repl-diskless-sync-delay 0'];
    const master = await startRedis({ machine: near, config });
    const slave = await startRedis({
      machine: far,
      config: [...config, `replicaof ${near.address} ${master.port}`],
    });
    servers.set(name, [master, slave]);
    monitored.push(
      `sentinel monitor ${name} ${near.address} ${master.port} 2`,
      `sentinel auth-pass ${name} ${password}`,
    );
  }
  for (const machine of machines)
    sentinels.push(await startRedis({ machine, sentinel: true, port: 26_379, config: monitored }));
  await sentinelsKnowAll();
});

after(async () => {
  isWatching = false;
  await Promise.all([...sentinels, ...[...servers.values()].flat()].map((server) => server.stop()));
  await Promise.all(hosts.map((host) => host.close()));
  await sites.close();
  pager.close();
  rmSync(directory, { recursive: true, force: true });
});

test('the install page leads from the tarball to a healthy tier', async () => {
  const fresh: [string, OwnHost][] = [];
  for (const [name, site] of Object.entries(NODES)) fresh.push([name, await newHost(site)]);
  await operator.run(pageBlock('npm'));
  await operator.run(
    pageBlock(
      'operator',
      fresh.map(([, { address }]) => address),
      // As the page says for existing Sentinel clients.
    ).replace('pollux init', 'pollux init --plain-clients'),
  );
  for (const [name] of fresh) setWebhook(name);
  for (const [name, host] of fresh) await install(name, host);
  await isHealthy();
  assert.doesNotMatch(await operator.run(pageBlock('check', addresses())), /PROBLEM|advice +(?!security| )/);
  void watchMajority();
  await applicationsWork();
});

test('twenty groups with five passwords are taken over by one command', async () => {
  cpSync(sentinels[0]?.configFile ?? '', join(operator.home, 'sentinel.conf'));
  const places = ['a', 'b']
    .map((idc) => `--site ${sites.known(`redis-${idc}`).address}=idc-${idc}`)
    .join(' ');
  const adopt = `group adopt --sentinel ${sentinels[0]?.address} --logins-from sentinel.conf ${places} --on-shortage degrade`;
  const plan = await pollux(`${adopt} --plan`);
  assert.match(plan, /^plan for: +20 groups with 40 servers.*\nfit: +all/);
  assert.ok(plan.split('\n').length < 60, plan);
  await pollux(adopt);
  await isHealthy();
  await applicationsWork();
  assert.match(await pollux('doctor'), /each of 3 nodes reaches all 40/);
  await pollux('group switchover --all');
  await applicationsWork();
});

test('every node gets a new machine at a new address, the leader first', async () => {
  const leader = (await statusAt(addresses()[0] ?? '')).node.leader ?? assert.fail();
  for (const [name, site] of Object.entries(NODES).sort(
    ([one], [other]) => Number(other === leader) - Number(one === leader),
  )) {
    const former = nodes.get(name) ?? assert.fail();
    const host = await newHost(site);
    const exited = once(former.process, 'exit');
    nodes.delete(name);
    // The witness's machine has died. The others still run, and have to exit by themselves.
    if (site === 'witness') former.process.kill('SIGKILL');
    await pollux(`member replace ${name} --host ${host.address} --config pollux-tier/${name}/site.yaml`);
    await exited;
    await assert.rejects(pollux('status --check'), ({ stdout, stderr }) =>
      /^WARNING - .*nodeJoining/.test(stdout + stderr),
    );
    await applicationsWork();
    await install(name, host);
    await isHealthy();
    await applicationsWork();
  }
  await pollux('group switchover --all');
  await applicationsWork();
  assert.deepEqual([...withoutMajority], []);
});

test('one command gives all groups back to the Sentinels, and nothing acknowledged is lost', async () => {
  await pollux('group release --all --to-sentinels');
  await sentinelsKnowAll();
  await pollux('application webhook-test');
  await pager.judge();
  isWatching = false;
  for (const { process } of nodes.values()) process.kill('SIGKILL');
  await applicationsWork();
  for (const { process } of applications) process.kill('SIGKILL');
  for (const { name, password } of MASTERS)
    for (const server of servers.get(name) ?? []) {
      const client = server.client({ password });
      assert.doesNotMatch(readFileSync(server.configFile, 'utf8'), /pollux-(root|keeper)/);
      for (const { key, written } of applications) {
        const acknowledged = [...(written.get(name) ?? [])];
        const held = new Set(await client.smembers(key));
        assert.deepEqual(
          acknowledged.filter((number) => !held.has(number)),
          [],
          `${key} at ${server.address}`,
        );
      }
    }
});
