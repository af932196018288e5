/**
 * Where forecasts are tried: three sites, and groups of real Redis servers with different layouts and policies. Every
 * process has a host of its own. This process writes to each group through the SDK, and no cut touches its way.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import type { GroupDeclarationRequest, GroupDetail } from '../../../src/contract/groups.ts';
import { AdminClient } from '../../../src/sdk/admin-client.ts';
import { Producer } from '../../../src/sdk/producer.ts';
import { mountSmallDisk } from '../../support/disk-fault.ts';
import { ANSWER_TIMEOUT_MS, eventually } from '../../support/eventually.ts';
import { type GroundServer, type Idc, isWhole, taken } from '../../support/ground.ts';
import type { Machine } from '../../support/machine.ts';
import { startRedis } from '../../support/redis-server.ts';
import { createSites, type Sites } from '../../support/sites.ts';
import { startTier, type Tier } from '../../support/tier.ts';
import { pause } from '../scene.ts';
import { specialOf } from '../specials.ts';

type Declared = Required<Pick<GroupDeclarationRequest, 'name' | 'policy' | 'onShortage'>> & {
  /** Of its servers `NAME-1`, `NAME-2` and so on. The first one is the master. */
  readonly sites: readonly Idc[];
};

const GROUPS: readonly Declared[] = [
  { name: 'orders', sites: ['idc-a', 'idc-a', 'idc-b'], policy: 'cross-idc', onShortage: 'degrade' },
  { name: 'billing', sites: ['idc-a', 'idc-b'], policy: 'cross-idc', onShortage: 'block' },
  { name: 'search', sites: ['idc-a', 'idc-a', 'idc-b'], policy: 'any-one', onShortage: 'degrade' },
  { name: 'audit', sites: ['idc-a', 'idc-b'], policy: 'cross-idc', onShortage: 'degrade' },
  { name: 'clicks', sites: ['idc-a', 'idc-b'], policy: 'async', onShortage: 'degrade' },
  { name: 'ledger', sites: ['idc-b', 'idc-a'], policy: 'cross-idc', onShortage: 'degrade' },
];
/** Nodes and servers know the servers of this group by their names. */
const NAMED = 'orders';
/** The servers of this group keep an append-only file, its master on a small disk. */
const ON_DISK = 'search';
const DISK_MEGABYTES = 32;
/** Automatic action is stopped for this group. */
const STOPPED = 'audit';
const PAUSE_BETWEEN_SENDS_MS = 40;
/** Three nodes probe all servers from one machine, so they do it half as often. */
const NODES_AT_SERVERS = { steeringSecret: { file: 'steering-secret' }, probeIntervalMs: 200 };

export type Write = {
  readonly entryId: string;
  readonly id: string;
  readonly sentMs: number;
  readonly atMs: number;
};
export type TrialServer = GroundServer & { readonly client: Redis };

export type TrialGroup = Declared & {
  readonly servers: readonly TrialServer[];
  /** In the order in which the SDK called them acknowledged. */
  readonly acknowledged: Write[];
  bodyBytes: number;
};

export type TrialGround = {
  readonly sites: Sites;
  readonly tier: Tier;
  readonly admin: AdminClient;
  readonly groups: readonly TrialGroup[];
  /** It has the `hosts` and `resolv.conf` of all nodes and servers. */
  readonly scratch: string;
  readonly smallDisk: string;
  /** Every group is whole under its first master, automatic action is stopped as at first, and all nodes see all servers. */
  restore(): Promise<void>;
};

export const serverOf = ({ groups }: TrialGround, id: string): TrialServer => {
  const found = groups.flatMap(({ servers }) => servers).find((server) => server.id === id);
  if (found === undefined) throw new Error(`${id} is none of the servers`);
  return found;
};

async function write(producer: Producer, group: TrialGroup, goesOn: () => boolean): Promise<void> {
  while (goesOn()) {
    const sentMs = performance.now();
    const outcome = await producer.send(group.name, { body: 'x'.repeat(group.bodyBytes) });
    if (outcome.kind === 'acknowledged')
      group.acknowledged.push({ id: outcome.id, entryId: outcome.entryId, sentMs, atMs: performance.now() });
    await pause(PAUSE_BETWEEN_SENDS_MS);
  }
}

async function declare(admin: AdminClient, group: TrialGroup, nameOf: (server: GroundServer) => string) {
  const { name, policy, onShortage, servers } = group;
  const replicas = servers.map((server) => ({
    id: server.id,
    site: server.site,
    endpoints: {
      client: name === NAMED ? nameOf(server) : server.redis.address,
      announced: server.redis.address,
    },
  }));
  const body = { name, policy, onShortage, replicas, preferredMaster: `${name}-1`, cooldownMs: 0 };
  const topic = { name, queues: [{ group: name, readQueues: 1, writeQueues: 1 }] };
  for (const call of [
    () => admin.call('groupAdd', { body }),
    () => admin.call('topicAdd', { body: topic }),
  ]) {
    await eventually(`${name} is declared`, async () => {
      const answer = await call();
      const isKnown =
        !answer.ok && answer.failure.kind === 'refused' && answer.failure.refusal.code === 'duplicateName';
      return isKnown || Boolean(taken<unknown>(answer, name));
    });
  }
}

const isSeenByAll = ({ replicas }: GroupDetail): boolean =>
  replicas.every(
    ({ evidence }) => evidence.filter(({ outcome }) => outcome.kind === 'answered').length === 3,
  );

async function restoreGroup(
  admin: AdminClient,
  { name, onShortage, acknowledged }: TrialGroup,
): Promise<void> {
  const parameters = { group: name };
  await eventually(`${name} is whole under its first master`, async () => {
    const group = taken(await admin.call('groupGet', { parameters }), name);
    if (group.onShortage !== onShortage)
      await admin.call('groupChange', { parameters, body: { onShortage } });
    else if (isWhole(group) && group.master?.replica === `${name}-1`)
      return !group.stale && isSeenByAll(group);
    else if (isWhole(group)) await admin.call('switchover', { parameters, body: { to: `${name}-1` } });
    await pause(100);
    const { phase, master, syncSets, alerts } = group;
    throw new Error(JSON.stringify({ phase, master, syncSets, alerts }));
  });
  const sinceMs = performance.now();
  await eventually(`${name} takes writes`, () => (acknowledged.at(-1)?.sentMs ?? 0) > sinceMs);
}

/** What has to be ended is handed to `atEnd`, the last thing first. */
export async function prepareTrialGround(atEnd: (end: () => unknown) => void): Promise<TrialGround> {
  const scratch = mkdtempSync(join(tmpdir(), 'pollux-what-if-'));
  atEnd(() => rmSync(scratch, { recursive: true, force: true }));
  const smallDisk = join(scratch, 'disk');
  mkdirSync(smallDisk);
  atEnd((await mountSmallDisk(smallDisk, DISK_MEGABYTES)).unmount);
  const sites = await createSites();
  atEnd(sites.close);
  const named = specialOf('named', scratch);
  const machineFor = async (site: string, name: string): Promise<Machine> => {
    const { address, command } = await sites.host(site, name);
    const onDisk = name === `${ON_DISK}-1` ? ['--dir', smallDisk] : [];
    return { address, command: (line) => command(named.run?.(name, [...line, ...onDisk], scratch) ?? line) };
  };
  const tier = await startTier({ machineFor, configuration: { redis: NODES_AT_SERVERS } });
  atEnd(tier.close);
  const admin = new AdminClient({ nodes: tier.urls, token: tier.token, timeoutMs: ANSWER_TIMEOUT_MS });
  const groups: TrialGroup[] = [];
  for (const declared of GROUPS) {
    const servers: TrialServer[] = [];
    const disk = declared.name === ON_DISK ? ['appendonly yes', 'appendfsync no'] : [];
    for (const [at, site] of declared.sites.entries()) {
      const id = `${declared.name}-${at + 1}`;
      const machine = await machineFor(site, id);
      const redis = await startRedis({ machine, config: ['repl-diskless-sync-delay 0', ...disk] });
      atEnd(redis.stop);
      const client = redis.client({ retryStrategy: () => 50, commandTimeout: ANSWER_TIMEOUT_MS });
      servers.push({ id, site, redis, client });
    }
    groups.push({ ...declared, servers, acknowledged: [], bodyBytes: 100 });
  }
  // One after the other: on a busy machine, preflights side by side run out of time and begin again.
  for (const group of groups) await declare(admin, group, (server) => named.addressOf?.(server) ?? '');
  const producer = new Producer({
    nodes: tier.urls,
    idc: 'idc-b',
    sendTimeoutMs: 2_000,
    onEvent: () => undefined,
  });
  let isWriting = true;
  const writers = groups.map((group) => write(producer, group, () => isWriting));
  atEnd(async () => {
    isWriting = false;
    await Promise.all([...writers, producer.close()]);
  });
  const restore = async (): Promise<void> => {
    await Promise.all(groups.map((group) => restoreGroup(admin, group)));
    const body = { scope: { kind: 'group', group: STOPPED }, reason: 'a migration' } as const;
    await eventually('the stop is set', async () => (await admin.call('stopAdd', { body })).ok);
  };
  await restore();
  return { sites, tier, admin, groups, scratch, smallDisk, restore };
}
