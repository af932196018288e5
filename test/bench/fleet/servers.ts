/** Many broker groups of three servers that already replicate, real or modelled, before anybody watches them. */
import { Redis } from 'ioredis';
import pLimit from 'p-limit';
import { ANSWER_TIMEOUT_MS, eventually } from '../../support/eventually.ts';
import { type RedisServer, startRedis } from '../../support/redis-server.ts';
import { inBatches } from '../writing/batches.ts';
import { REDIS_CONFIG } from '../writing/system.ts';

export const MASTERS_IDC = 'idc-a';
export const SLAVES_IDC = 'idc-b';
/** The master's first. A group that loses its master's IDC keeps a slave, so that `WAIT 1` can succeed again. */
export const SITES_OF_GROUP = [MASTERS_IDC, SLAVES_IDC, SLAVES_IDC] as const;
const REQUESTS_AT_ONCE = 32;

export type Server = Pick<RedisServer, 'address' | 'port' | 'kill'> & {
  readonly id: string;
  readonly site: string;
  start(): Promise<void>;
};

export type Group = {
  readonly name: string;
  /** The server that is the master at the start. */
  readonly first: Server;
  readonly servers: readonly Server[];
};

export type Servers = {
  readonly groups: readonly Group[];
  /** Of the processes that hold the servers. */
  readonly pids: readonly number[];
  close(): Promise<void>;
};

/** Builds the group at `position` from a function that makes one server from the lines of its `redis.conf`. */
export async function buildGroup(
  position: number,
  make: (site: string, config: readonly string[]) => Promise<Omit<Server, 'id' | 'site'>>,
): Promise<Group> {
  const name = `orders-${position + 1}`;
  const first = { ...(await make(MASTERS_IDC, REDIS_CONFIG)), id: `${name}-1`, site: MASTERS_IDC };
  const config = [...REDIS_CONFIG, `replicaof ${first.address.replace(':', ' ')}`];
  const servers: Server[] = [first];
  for (const site of SITES_OF_GROUP.slice(1))
    servers.push({ ...(await make(site, config)), id: `${name}-${servers.length + 1}`, site });
  return { name, first, servers };
}

export const positions = (count: number): number[] => Array.from({ length: count }, (_, nth) => nth);

export const concurrently = <In, Out>(all: readonly In[], work: (one: In) => Promise<Out>): Promise<Out[]> =>
  pLimit(REQUESTS_AT_ONCE).map(all, work);

/** A client without a login. Disconnect it afterwards. */
export function plainClient(address: string): Redis {
  const options = { protocol: 2, disableClientInfo: true, commandTimeout: ANSWER_TIMEOUT_MS } as const;
  return new Redis(`redis://${address}`, { ...options, enableReadyCheck: false }).on(
    'error',
    () => undefined,
  );
}

export async function withClient<Value>(
  address: string,
  use: (client: Redis) => Promise<Value>,
): Promise<Value> {
  const client = plainClient(address);
  return use(client).finally(() => client.disconnect());
}

export async function startRealServers(count: number): Promise<Servers> {
  const started: RedisServer[] = [];
  const groups = await inBatches(positions(count), (position) =>
    buildGroup(position, async (_site, config) => {
      const server = await startRedis({ config });
      started.push(server);
      return server;
    }),
  );
  await concurrently(groups, ({ name, first, servers }) =>
    withClient(first.address, (client) =>
      eventually(
        `the slaves of ${name} are online`,
        async () => (await client.info('replication')).match(/state=online/g)?.length === servers.length - 1,
      ),
    ),
  );
  return {
    groups,
    pids: started.map((server) => server.pid()),
    close: async () => {
      await Promise.all(started.map((server) => server.stop()));
    },
  };
}
