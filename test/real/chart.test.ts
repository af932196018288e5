/**
 * Runs the container image as the Helm chart's manifests specify, with a secured tier, gateways and a group
 * of Redis servers. The test replaces their pods under traffic.
 */

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { isIP } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { streamKey } from '../../src/core/streams/keys.ts';
import { polluxVersion } from '../../src/main/version.ts';
import { fetchThrough } from '../../src/net/outbound/fetch.ts';
import { resolver } from '../../src/net/outbound/resolver.ts';
import { AdminClient } from '../../src/sdk/admin-client.ts';
import { startClusterDns } from '../support/cluster-dns.ts';
import { BASE_IMAGE, buildImage, run } from '../support/container-image.ts';
import { eventually } from '../support/eventually.ts';
import { taken } from '../support/ground.ts';
import { longFile } from '../support/long.ts';
import { Kubelet, NAMESPACE, POD_SITE, type Pod, podsOf, renderChart } from '../support/pods.ts';
import { polluxEntry } from '../support/pollux-process.ts';
import { createSites } from '../support/sites.ts';

longFile('operations');

const PASSWORD = randomUUID();
const WRITE_EVERY_MS = 50;
/**
 * How much longer the recovery from a lost IDC may take while DNS drops queries. Waiting for even one dropped
 * query would add 5 s, and so exceed this margin.
 */
const DNS_MAY_COST_MS = 2_000;

/** The Secrets of docs/guides/containers.md. */
async function secretsFor(nodes: readonly Pod[], folder: string) {
  await run(process.execPath, polluxEntry, 'init', ...nodes.map(({ host }) => host), '--out', folder);
  const read = (file: string): string => readFileSync(join(folder, file), 'utf8');
  const tlsOf = (name: string) => ({
    'ca.crt': read('ca.pem'),
    'tls.crt': read(`${name}/${name}.pem`),
    'tls.key': read(`${name}/${name}.key`),
  });
  const request =
    'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=pollux-redis';
  await run(
    'openssl',
    ...request.split(' '),
    '-addext',
    `subjectAltName=DNS:*.pollux-redis.${NAMESPACE}.svc`,
    '-keyout',
    join(folder, 'redis.key'),
    '-out',
    join(folder, 'redis.pem'),
  );
  return {
    'pollux-redis-tls': {
      'ca.crt': read('redis.pem'),
      'tls.crt': read('redis.pem'),
      'tls.key': read('redis.key'),
    },
    pollux: {
      PEER_SECRET: read('pollux-a/peer-secret'),
      STEERING_SECRET: read('pollux-a/steering-secret'),
      OPERATOR_TOKEN: read('operator-token'),
      REDIS_PASSWORD: `${PASSWORD}\n`,
    },
    brokers: { 'brokers.json': JSON.stringify({ password: PASSWORD, tls: { ca: read('redis.pem') } }) },
    'pollux-a-tls': tlsOf('pollux-a'),
    'pollux-b-tls': tlsOf('pollux-b'),
    'pollux-w-tls': tlsOf('pollux-w'),
  };
}

async function install(endings: (() => unknown)[]) {
  const directory = mkdtempSync(join(tmpdir(), 'pollux-chart-'));
  const sites = await createSites();
  endings.push(
    () => rmSync(directory, { recursive: true, force: true }),
    () => run('umount', join(directory, 'image/store/overlay')).catch(() => 'podman has unmounted it'),
    sites.close,
  );
  const manifests = await renderChart(
    'sites.a.zone=a,sites.b.zone=b,sites.w.zone=w',
    `redis.enabled=true,redis.tls=true,redis.image=${BASE_IMAGE}`,
    'gateway.replicas=1,gateway.brokersSecret=brokers',
  );
  const named = (pattern: RegExp): Pod[] => podsOf(manifests).filter(({ name }) => pattern.test(name));
  const nodes = named(/^pollux-.-/);
  const servers = named(/-redis-.-/);
  const gateways = named(/-gateway-/);
  const secrets = await secretsFor(nodes, join(directory, 'tier'));
  const podman = await buildImage(join(directory, 'image'), `pollux:${polluxVersion()}`);
  endings.push(() => podman('rm', '--all', '--force', '--time', '0'));
  const dns = await startClusterDns(sites, directory, NAMESPACE);
  const kubelet = new Kubelet({ directory, podman, sites, dns, manifests, secrets });
  for (const pod of [...nodes, ...servers, ...gateways]) await kubelet.start(pod);
  for (const pod of nodes) await kubelet.ready(pod);
  const [job = assert.fail()] = named(/-redis-\w{8}-/);
  await eventually('the Job has declared the group', () => kubelet.start(job));
  for (const pod of [...servers, ...gateways]) await kubelet.ready(pod);
  assert.match(await kubelet.start(job), / 1 group in the file, 0 with differences/);
  const token = secrets.pollux.OPERATOR_TOKEN.trim();
  // The test connects by IP address and skips the check of host names, because it cannot resolve the pods'
  // names. The Job and the gateways do verify the names in the certificates.
  const fetch = fetchThrough(resolver, {
    tls: { ca: secrets['pollux-a-tls']['ca.crt'], checkServerIdentity: () => undefined },
  });
  const admin = () =>
    new AdminClient({
      nodes: nodes.map((pod) => `https://${kubelet.addressOf(pod)}:7400`),
      token,
      fetch,
      timeoutMs: 5_000,
    });
  return { kubelet, podman, dns, named, nodes, servers, gateways, token, admin };
}

/** Calls `write` in a loop until it is stopped, and records the ids of the accepted writes. */
function writing(endings: (() => unknown)[], write: (id: string) => Promise<boolean>) {
  const accepted: string[] = [];
  let isStopped = false;
  const done = (async () => {
    for (let id = randomUUID(); !isStopped; id = await sleep(WRITE_EVERY_MS, randomUUID()))
      if (await write(id).catch(() => false)) accepted.push(id);
  })();
  const stop = async (): Promise<string[]> => {
    isStopped = true;
    return done.then(() => accepted);
  };
  endings.push(stop);
  return { accepted, stop };
}

function connect(endings: (() => unknown)[], host: string): Redis {
  const redis = new Redis({
    host,
    password: PASSWORD,
    tls: { rejectUnauthorized: false },
    retryStrategy: () => WRITE_EVERY_MS,
    maxRetriesPerRequest: 0,
    enableReadyCheck: false,
  }).on('error', () => undefined);
  endings.push(() => redis.disconnect());
  return redis;
}

/** Installs the chart, adds a topic, and keeps sending messages to it through both gateways. */
async function underTraffic(endings: (() => unknown)[]) {
  const installed = await install(endings);
  const { kubelet, podman, servers, gateways, token, admin } = installed;
  const pollux = (line: string) => podman('exec', 'pollux-a-0', 'pollux', ...line.split(' '));
  await pollux('group set main --on-shortage degrade');
  await pollux('topic add orders --queues main=1');
  const senders = gateways.map((pod) => {
    const send = async (body: string): Promise<boolean> => {
      const sent = await fetch(`http://${kubelet.addressOf(pod)}:7480/v1/topics/orders/messages`, {
        method: 'POST',
        headers: { authorization: `Bearer ${token}` },
        body: JSON.stringify({ body }),
      });
      return (await sent.text()).includes('"acknowledged"') && sent.ok;
    };
    return { pod, ...writing(endings, send) };
  });
  const group = async () =>
    taken(await admin().call('groupGet', { parameters: { group: 'main' } }), 'the group');
  const master = async (): Promise<Pod> => {
    const id = (await group()).master?.replica;
    return servers.find(({ name }) => name === id) ?? assert.fail('the group has no master');
  };
  const ask = <Answer>(pod: Pod, question: (redis: Redis) => Promise<Answer>): Promise<Answer> => {
    const redis = connect([], kubelet.addressOf(pod));
    return question(redis).finally(() => redis.disconnect());
  };
  return { ...installed, endings, senders, group, master, ask };
}

type Release = Awaited<ReturnType<typeof underTraffic>>;

async function awaitWhole({ admin, group, senders }: Release): Promise<void> {
  await eventually('the tier is green', async () => {
    assert.deepEqual(taken(await admin().call('status', {}), 'the status').health?.reasons, []);
    return (await group()).replicas.every(({ role, caughtUp }) => role === 'master' || caughtUp);
  });
  const counts = senders.map(({ accepted }) => accepted.length);
  await eventually('both gateways send', () =>
    senders.every(({ accepted }, at) => accepted.length > (counts[at] ?? 0) + 20),
  );
}

async function replace(t: TestContext, release: Release, pod: Pod, graceSeconds: number): Promise<void> {
  const { kubelet, servers, master, endings } = release;
  const startedMs = performance.now();
  const role = pod === (await master()) ? ', the master,' : '';
  const strays: ReturnType<typeof writing>[] = [];
  await kubelet.remove(pod, graceSeconds);
  // A plain Redis client tries to write to the new server from the moment it starts. Only a master may accept
  // such writes.
  await kubelet.start(pod, (address) => {
    const redis = servers.includes(pod) ? connect(endings, address) : null;
    if (redis !== null) strays.push(writing(endings, async (id) => (await redis.sadd('strays', id)) === 1));
  });
  await kubelet.ready(pod);
  await awaitWhole(release);
  const accepted = (await strays[0]?.stop()) ?? [];
  assert.deepEqual(pod === (await master()) ? [] : accepted, []);
  t.diagnostic(`${pod.name}${role} was replaced in ${Math.round(performance.now() - startedMs)} ms`);
}

async function replaceTogether(release: Release, pods: readonly Pod[], graceSeconds: number): Promise<void> {
  const { kubelet } = release;
  await Promise.all(pods.map((pod) => kubelet.remove(pod, graceSeconds)));
  for (const pod of pods) await kubelet.start(pod);
  await awaitWhole(release);
}

const siteOf = ({ name }: Pod): string | undefined => name.split('-').at(-2);

/** Kills the node and the servers of the master's IDC. Returns the time until the other IDC's gateway sends again. */
async function loseIdc(release: Release, dnsState: 'healthy' | 'lossy'): Promise<number> {
  const { kubelet, dns, nodes, servers, senders, master, ask } = release;
  const lostMaster = await master();
  for (const slave of servers.filter((pod) => pod !== lostMaster))
    await eventually(`${slave.name} replicates from an IP address`, async () => {
      const info = await ask(slave, (redis) => redis.info('replication'));
      return isIP(/master_host:(\S+)/.exec(info)?.[1] ?? '') !== 0 && info.includes('master_link_status:up');
    });
  await awaitWhole(release);
  const lost = [...nodes, ...servers].filter((pod) => siteOf(pod) === siteOf(lostMaster));
  const { accepted } = senders.find(({ pod }) => siteOf(pod) !== siteOf(lostMaster)) ?? assert.fail();
  const loss = dnsState === 'lossy' ? await dns.dropHalfFrom(POD_SITE) : null;
  await kubelet.kill(lost);
  const killedMs = performance.now();
  // Wait for two more sends, because the one in flight may still have been acknowledged by the old master.
  const wanted = accepted.length + 2;
  await eventually('the other IDC takes writes', () => accepted.length >= wanted);
  const gapMs = Math.round(performance.now() - killedMs);
  await loss?.heal();
  await replaceTogether(release, lost, 0);
  return gapMs;
}

async function assertNothingLost(t: TestContext, { senders, master, ask }: Release): Promise<void> {
  const acknowledged = senders.flatMap(({ accepted }) => accepted);
  const entries = await ask(await master(), (redis) =>
    redis.xrange(streamKey('default', 'orders', 0), '-', '+'),
  );
  const stored = new Set(entries.flat(2));
  assert.deepEqual(
    acknowledged.filter((id) => !stored.has(id)),
    [],
  );
  t.diagnostic(`${acknowledged.length} acknowledged writes are stored`);
}

test('the pods of the chart need no operator, and lose no write', async (t) => {
  const endings: (() => unknown)[] = [];
  t.after(async () => {
    for (const end of endings.reverse()) await end();
  });
  const release = await underTraffic(endings);
  const { kubelet, named, nodes, servers, master, ask } = release;
  await awaitWhole(release);

  await t.test('the pod of `helm test` passes', async () => {
    const [pod = assert.fail()] = named(/-test$/);
    await assert.doesNotReject(kubelet.start(pod));
  });

  await t.test('the loss of an IDC does not wait for DNS', async (step) => {
    // Test with lossy DNS first. After one failover, the gateways would already have resolved the servers'
    // names.
    const lossyMs = await loseIdc(release, 'lossy');
    const healthyMs = await loseIdc(release, 'healthy');
    const figures = `writes went on after ${lossyMs} ms with half of the queries dropped, and after ${healthyMs} ms with none`;
    step.diagnostic(figures);
    await assertNothingLost(step, release);
    assert.ok(lossyMs <= healthyMs + DNS_MAY_COST_MS, figures);
  });

  await t.test('every pod is replaced at a new address, without a second master', async (step) => {
    for (const pod of [...servers, ...nodes]) await replace(step, release, pod, 15);
    await replace(step, release, await master(), 0);
    await assertNothingLost(step, release);
    for (const pod of servers)
      assert.doesNotMatch(await ask(pod, (redis) => redis.info('commandstats')), /config\|rewrite/);
  });

  await t.test('all Redis pods restart at once', async (step) => {
    await replaceTogether(release, servers, 15);
    await assertNothingLost(step, release);
  });
});
