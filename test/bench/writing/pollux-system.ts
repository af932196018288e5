/** Three pollux nodes over broker groups of real servers; each group carries one topic of its own name. */
import type { GroupDetail } from '../../../src/contract/groups.ts';
import { AdminClient } from '../../../src/sdk/admin-client.ts';
import { eventually } from '../../support/eventually.ts';
import { isWhole, taken } from '../../support/ground.ts';
import { LOOPBACK, type Machine } from '../../support/machine.ts';
import { type RedisServer, startRedis } from '../../support/redis-server.ts';
import { startTier, type Tier, type TierOptions, trustOf } from '../../support/tier.ts';
import { addOnce } from '../add-once.ts';
import { inBatches } from './batches.ts';
import { type GroupLayout, nearestFirst, type PlacedServer, type System } from './system.ts';

const QUEUES = 4;
const WHOLE_TIMEOUT_MS = 120_000;
const RESYNC_TIMEOUT_MS = 500;

export type PolluxOptions = {
  readonly groups: readonly GroupLayout[];
  readonly redisConfig: readonly string[];
  readonly tier?: TierOptions;
  /** False declares the groups without topics, for clients that do not use the SDK. */
  readonly hasTopics?: boolean;
  /** Where each node and server runs, by its site and name; loopback without it. */
  readonly machineFor?: (site: string, name: string) => Promise<Machine>;
};

export type PolluxSystem = System & { readonly tier: Tier; readonly admin: AdminClient };

type Group = GroupLayout & { readonly servers: readonly PlacedServer[] };

async function startServers(
  layout: GroupLayout,
  { redisConfig, machineFor }: PolluxOptions,
  started: RedisServer[],
): Promise<Group> {
  const servers: PlacedServer[] = [];
  for (const [position, site] of layout.sites.entries()) {
    const id = `${layout.name}-${position + 1}`;
    const machine = (await machineFor?.(site, id)) ?? LOOPBACK;
    const redis = await startRedis({ config: redisConfig, machine });
    started.push(redis);
    servers.push({ id, site, redis });
  }
  return { ...layout, servers };
}

async function declareGroup(
  admin: AdminClient,
  { name, servers, policy = 'cross-idc' }: Group,
): Promise<void> {
  const body = {
    name,
    replicas: servers.map(({ id, site, redis }) => ({ id, site, endpoints: { client: redis.address } })),
    preferredMaster: servers[0]?.id ?? null,
    policy,
    onShortage: 'degrade',
    // A master is lost again within the minute for which a group is left alone after a failover.
    cooldownMs: 0,
  } as const;
  await addOnce(
    `group add ${name}`,
    () => admin.call('groupAdd', { body }),
    () => admin.call('groupGet', { parameters: { group: name } }),
  );
}

async function declareTopic(admin: AdminClient, { name }: Group): Promise<void> {
  const queues = [{ group: name, readQueues: QUEUES, writeQueues: QUEUES }];
  await addOnce(
    `topic add ${name}`,
    () => admin.call('topicAdd', { body: { name, queues } }),
    () => admin.call('topicGet', { parameters: { topic: name } }),
  );
}

export async function startPolluxSystem(options: PolluxOptions): Promise<PolluxSystem> {
  const started: RedisServer[] = [];
  const { hasTopics = true, machineFor } = options;
  const tier = await startTier({
    logLevel: 'info',
    timing: 'default',
    ...options.tier,
    ...(machineFor === undefined ? {} : { machineFor }),
  });
  const close = async (): Promise<void> => {
    await tier.close();
    await Promise.all(started.map((server) => server.stop()));
  };
  try {
    const admin = new AdminClient({
      ...trustOf(tier),
      nodes: tier.urls,
      token: tier.token,
      timeoutMs: 10_000,
    });
    const groups = await inBatches(options.groups, (layout) => startServers(layout, options, started));
    await inBatches(groups, (group) => declareGroup(admin, group));
    if (hasTopics) await inBatches(groups, (group) => declareTopic(admin, group));
    // A node that was cut off until a moment ago still shows the epoch before, and says that this may be old.
    const detailOf = (name: string): Promise<GroupDetail> =>
      eventually(`group ${name} as it is now`, async () => {
        const detail = taken(await admin.call('groupGet', { parameters: { group: name } }), `group ${name}`);
        return detail.stale ? null : detail;
      });
    const servers = groups.flatMap((group) => group.servers);
    const preferredSites = new Map<string, string>();
    const system: PolluxSystem = {
      tier,
      admin,
      targets: groups.map(({ name }) => name),
      servers,
      watchers: tier.nodes.map((node) => ({
        site: node.site,
        address: { host: new URL(node.httpUrl).hostname, port: node.sentinelPort },
        process: node,
      })),
      through: (idc) => ({
        kind: 'pollux',
        nodes: nearestFirst(tier.nodes, idc).map(({ httpUrl }) => httpUrl),
        idc,
        secured: tier.caFile === null ? null : { caFile: tier.caFile, token: tier.token },
      }),
      masterOf: async (target) => {
        const { master } = await detailOf(target);
        const found = servers.find(({ id }) => id === master?.replica);
        if (found === undefined) throw new Error(`${target} has no master`);
        return found;
      },
      whole: async () => {
        // The tier admits only a few resyncs at once, so any group may be the last one.
        const timeoutMs = WHOLE_TIMEOUT_MS + groups.length * RESYNC_TIMEOUT_MS;
        for (const { name } of groups)
          await eventually(`${name} is whole`, async () => isWhole(await detailOf(name)), timeoutMs);
      },
      // Only a planned move names its successor. After a failure the tier chooses one by itself.
      prefer: async (target, site) => {
        preferredSites.set(target, site);
      },
      move: async (target) => {
        const master = await system.masterOf(target);
        const to = groups
          .find(({ name }) => name === target)
          ?.servers.find((one) => one !== master && one.site === preferredSites.get(target));
        const body = to === undefined ? {} : { to: to.id };
        // Between two leaders nothing can be moved, and nothing was changed.
        const move = await eventually(`${target} is told to move`, async () => {
          const answer = await admin.call('switchover', { parameters: { group: target }, body });
          const isBetween =
            !answer.ok && answer.failure.kind === 'refused' && answer.failure.refusal.code === 'noLeader';
          return isBetween ? null : taken(answer, `switchover of ${target}`);
        });
        if (move.kind !== 'moveStarted') throw new Error(`${target} was only looked at`);
        await eventually(`${target} has moved`, async () => {
          const { phase, epoch } = await detailOf(target);
          return phase.kind === 'active' && epoch >= move.epoch;
        });
      },
      close,
    };
    await system.whole();
    return system;
  } catch (error) {
    await close();
    throw error;
  }
}
