/**
 * Redis Sentinel as a careful operator sets it up: three Sentinels in three places, a quorum of two, suspicion after a
 * second (the lowest that is advised), one slave at a time in a resync, slaves that sync without waiting for company and
 * masters that ping them every second, as under pollux.
 */
import { ANSWER_TIMEOUT_MS, eventually } from '../../support/eventually.ts';
import { LOOPBACK, type Machine } from '../../support/machine.ts';
import { REDIS_SERVER, type RedisServer, startRedis } from '../../support/redis-server.ts';
import { inBatches } from './batches.ts';
import { type GroupLayout, nearestFirst, type PlacedServer, type System } from './system.ts';

export const DOWN_AFTER_MS = 1_000;
/**
 * After a coordinated move, the other Sentinels can miss the new master's answers for a second. With `DOWN_AFTER_MS`, they
 * then replace it by an ordinary failover, which loses writes. A planned move does not depend on this setting.
 */
const DOWN_AFTER_IF_COORDINATED_MS = 5_000;
const QUORUM = 2;
/** Long enough for any failover here, short enough that one which fails is tried again within the measurement. */
const FAILOVER_TIMEOUT_MS = 10_000;
const PLACES = ['idc-a', 'idc-b', 'witness'] as const;
/** Longer than the failover timeout of the Sentinels. */
const ORDER_AGAIN_MS = 15_000;
const WHOLE_TIMEOUT_MS = 120_000;
/** Sentinel promotes the slave with the lowest number. */
const DEFAULT_PRIORITY = 100;
const LAST_PRIORITY = 200;
/** `eventually` cannot end a look that hangs. */
const BOUNDED = { commandTimeout: ANSWER_TIMEOUT_MS } as const;

export type SentinelOptions = {
  readonly groups: readonly GroupLayout[];
  readonly redisConfig: readonly string[];
  /** Acknowledgements that the writer waits for; none without WAIT. */
  readonly waitCount: number;
  /** A server of Valkey 9 or newer. It runs all servers and Sentinels, and planned moves are then `COORDINATED`. */
  readonly coordinatingValkey?: string | undefined;
  /** Where each Sentinel and server runs, by its site and name; loopback without it. */
  readonly machineFor?: (site: string, name: string) => Promise<Machine>;
};

type Group = { readonly name: string; readonly servers: readonly PlacedServer[] };

async function startGroup(
  { name, sites }: GroupLayout,
  { redisConfig, machineFor, coordinatingValkey: program = REDIS_SERVER }: SentinelOptions,
  started: RedisServer[],
): Promise<Group> {
  const servers: PlacedServer[] = [];
  for (const [position, site] of sites.entries()) {
    const id = `${name}-${position + 1}`;
    const machine = (await machineFor?.(site, id)) ?? LOOPBACK;
    const follows = servers[0]?.redis.address.replace(':', ' ');
    const replication = follows === undefined ? [] : [`replicaof ${follows}`];
    const redis = await startRedis({ config: [...redisConfig, ...replication], machine, program });
    started.push(redis);
    servers.push({ id, site, redis });
  }
  return { name, servers };
}

export const monitorLines = (name: string, masterAddress: string, downAfterMs = DOWN_AFTER_MS): string[] => [
  `sentinel monitor ${name} ${masterAddress.replace(':', ' ')} ${QUORUM}`,
  `sentinel down-after-milliseconds ${name} ${downAfterMs}`,
  `sentinel failover-timeout ${name} ${FAILOVER_TIMEOUT_MS}`,
  `sentinel parallel-syncs ${name} 1`,
];

function sentinelConfig(groups: readonly Group[], { coordinatingValkey }: SentinelOptions): string[] {
  const downAfterMs = coordinatingValkey === undefined ? DOWN_AFTER_MS : DOWN_AFTER_IF_COORDINATED_MS;
  return groups.flatMap(({ name, servers }) =>
    monitorLines(name, servers[0]?.redis.address ?? '', downAfterMs),
  );
}

export const addressOf = ({
  address,
  port,
}: RedisServer): { readonly host: string; readonly port: number } => ({
  host: address.slice(0, address.lastIndexOf(':')),
  port,
});

const wordsOf = (answer: unknown): readonly string[] => (Array.isArray(answer) ? answer.map(String) : []);

export const pairs = (answer: unknown): ReadonlyMap<string, string> => {
  const words = wordsOf(answer);
  return new Map(words.flatMap((word, at) => (at % 2 === 0 ? [[word, words[at + 1] ?? '']] : [])));
};

/** Every Sentinel sees the same master with nothing the matter, and that master has all its slaves in sync. */
async function isWhole(group: Group, sentinels: readonly PlacedServer[]): Promise<boolean> {
  const addresses = new Set<string>();
  for (const sentinel of sentinels) {
    const client = sentinel.redis.client(BOUNDED);
    const master = pairs(await client.call('SENTINEL', 'MASTER', group.name));
    client.disconnect();
    if (master.get('flags') !== 'master' || master.get('num-other-sentinels') !== String(PLACES.length - 1))
      return false;
    if (Number(master.get('num-slaves')) !== group.servers.length - 1) return false;
    addresses.add(`${master.get('ip')}:${master.get('port')}`);
  }
  const master = group.servers.find(({ redis }) => addresses.has(redis.address));
  if (addresses.size !== 1 || master === undefined) return false;
  const client = master.redis.client(BOUNDED);
  const info = await client.info('replication');
  client.disconnect();
  return (info.match(/state=online/g) ?? []).length === group.servers.length - 1;
}

/**
 * Among equal slaves Sentinel takes the lowest run id, so it can pass a mastership between two servers of one IDC for ever.
 * It learns of a priority with its next INFO, within 10 s, so this waits until every Sentinel has the priorities.
 */
async function prefer(group: Group, site: string, sentinels: readonly PlacedServer[]): Promise<void> {
  const priorities = new Map<string | undefined, number>();
  for (const server of group.servers) {
    const priority = server.site === site ? DEFAULT_PRIORITY : LAST_PRIORITY;
    priorities.set(server.redis.address, priority);
    const client = server.redis.client(BOUNDED);
    await client.config('SET', 'replica-priority', priority);
    client.disconnect();
  }
  const isKnown = (slave: ReadonlyMap<string, string>): boolean =>
    slave.get('flags') === 'slave' &&
    Number(slave.get('slave-priority')) === priorities.get(slave.get('name'));
  for (const { id, redis } of sentinels) {
    const client = redis.client(BOUNDED);
    await eventually(`${id} knows the priorities of ${group.name}`, async () => {
      const slaves = await client.call('SENTINEL', 'REPLICAS', group.name);
      return Array.isArray(slaves) && slaves.map(pairs).every(isKnown);
    });
    client.disconnect();
  }
}

export async function startSentinelSystem(options: SentinelOptions): Promise<System> {
  const program = options.coordinatingValkey ?? REDIS_SERVER;
  const moveOptions = options.coordinatingValkey === undefined ? [] : ['COORDINATED'];
  const started: RedisServer[] = [];
  const close = async (): Promise<void> => {
    await Promise.all(started.map((server) => server.stop()));
  };
  try {
    const groups = await inBatches(options.groups, (layout) => startGroup(layout, options, started));
    const sentinels: PlacedServer[] = [];
    for (const site of PLACES) {
      const id = `sentinel-${site}`;
      const machine = (await options.machineFor?.(site, id)) ?? LOOPBACK;
      const redis = await startRedis({
        sentinel: true,
        config: sentinelConfig(groups, options),
        machine,
        program,
      });
      sentinels.push({ id, site, redis });
      started.push(redis);
    }
    const groupOf = (target: string): Group => {
      const found = groups.find(({ name }) => name === target);
      if (found === undefined) throw new Error(`no Sentinel watches ${target}`);
      return found;
    };
    const [first] = sentinels;
    if (first === undefined) throw new Error('there is at least one Sentinel');
    const asking = first.redis.client(BOUNDED);
    const system: System = {
      targets: groups.map(({ name }) => name),
      servers: groups.flatMap(({ servers }) => servers),
      watchers: sentinels.map(({ site, redis }) => ({ site, address: addressOf(redis), process: redis })),
      through: (idc) => ({
        kind: 'sentinel',
        sentinels: nearestFirst(sentinels, idc).map(({ redis }) => addressOf(redis)),
        waitCount: options.waitCount,
      }),
      masterOf: async (target) => {
        const address = wordsOf(await asking.call('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', target)).join(':');
        const found = groupOf(target).servers.find(({ redis }) => redis.address === address);
        if (found === undefined)
          throw new Error(`${target} has the master ${address}, which is none of its servers`);
        return found;
      },
      whole: async () => {
        for (const group of groups)
          await eventually(`${group.name} is whole`, () => isWhole(group, sentinels), WHOLE_TIMEOUT_MS);
      },
      prefer: (target, site) => prefer(groupOf(target), site, sentinels),
      move: async (target) => {
        const before = await system.masterOf(target);
        let orderedMs = Number.NEGATIVE_INFINITY;
        // A failover that the Sentinels gave up, or had no time for, is asked for again.
        const order = async (): Promise<void> => {
          if (performance.now() - orderedMs < ORDER_AGAIN_MS) return;
          orderedMs = performance.now();
          await asking.call('SENTINEL', 'FAILOVER', target, ...moveOptions).catch(() => undefined);
        };
        await eventually(
          `${target} has moved`,
          async () => {
            await order();
            return (await system.masterOf(target)).id !== before.id;
          },
          WHOLE_TIMEOUT_MS,
        );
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
