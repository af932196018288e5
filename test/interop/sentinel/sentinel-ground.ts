/** Clients at real Sentinels, one at each site, for what is beside our own nodes. */
import { eventually } from '../../support/eventually.ts';
import { type RedisServer, startRedis } from '../../support/redis-server.ts';
import { createSites, type Sites } from '../../support/sites.ts';
import {
  CLIENT_IDC,
  DETECTION_MS,
  type InteropGround,
  type ListenerAddress,
  MASTER,
  MASTER_IDC,
  repairAll,
  SERVER_SITES,
  serverName,
} from './ground.ts';
import { askSentinel, recordsOf } from './sentinel-question.ts';

const SENTINEL_SITES = [MASTER_IDC, CLIENT_IDC, 'witness'] as const;
const QUORUM = 2;
/** Lower is chosen first: masters stand in their own IDC where they can. */
const PRIORITY = { [MASTER_IDC]: 10, [CLIENT_IDC]: 100 } as const;

type Record = ReadonlyMap<string, string>;
type Server = { readonly site: string; readonly redis: RedisServer };

const addressIn = (record: Record): string => `${record.get('ip')}:${record.get('port')}`;

async function startServers(sites: Sites, servers: Server[]): Promise<void> {
  for (const [position, site] of SERVER_SITES.entries()) {
    const machine = await sites.host(site, serverName(position));
    const master = servers[0]?.redis.address.replace(':', ' ');
    const config = [
      'repl-diskless-sync-delay 0',
      `replica-priority ${PRIORITY[site]}`,
      ...(master === undefined ? [] : [`replicaof ${master}`]),
    ];
    servers.push({ site, redis: await startRedis({ config, machine }) });
  }
}

async function startSentinels(
  sites: Sites,
  master: string,
  sentinels: RedisServer[],
): Promise<ListenerAddress[]> {
  const listeners: ListenerAddress[] = [];
  for (const site of SENTINEL_SITES) {
    const machine = await sites.host(site, `sentinel-${site}`);
    const config = [
      `sentinel monitor ${MASTER} ${master.replace(':', ' ')} ${QUORUM}`,
      `sentinel down-after-milliseconds ${MASTER} ${DETECTION_MS}`,
    ];
    const sentinel = await startRedis({ sentinel: true, config, machine });
    sentinels.push(sentinel);
    const address = { host: machine.address, port: sentinel.port };
    listeners.push({ name: machine.name, site, address });
  }
  return listeners;
}

export async function prepareSentinelGround(progress: (line: string) => void): Promise<InteropGround> {
  const sites = await createSites();
  const servers: Server[] = [];
  const sentinels: RedisServer[] = [];
  const close = async (): Promise<void> => {
    await Promise.all([...sentinels, ...servers.map(({ redis }) => redis)].map((one) => one.stop()));
    await sites.close();
  };
  try {
    await startServers(sites, servers);
    const listeners = await startSentinels(sites, servers[0]?.redis.address ?? '', sentinels);
    progress(`${sentinels.length} real Sentinels, ${servers.length} Redis servers`);
    const clientHost = await sites.host(CLIENT_IDC, 'clients');
    return { sites, clientHost, listeners, ...conductOf(sites, listeners, servers), close };
  } catch (error) {
    await close();
    throw error;
  }
}

function conductOf(
  sites: Sites,
  listeners: readonly ListenerAddress[],
  servers: readonly Server[],
): Omit<InteropGround, 'sites' | 'clientHost' | 'listeners' | 'close'> {
  const pictures = (): Promise<readonly (Record | null)[]> =>
    Promise.all(
      listeners.map(async ({ address }) => {
        const answer = await askSentinel(address, 'SENTINEL', 'MASTER', MASTER).catch(() => null);
        return recordsOf([answer])[0] ?? null;
      }),
    );
  /** As the Sentinel shows it that knows of the newest epoch. */
  const newest = async (): Promise<Record> => {
    const known = (await pictures()).flatMap((record) => (record === null ? [] : [record]));
    const best = known.sort((one, other) => epochIn(other) - epochIn(one)).at(0);
    if (best === undefined) throw new Error('no Sentinel answers');
    return best;
  };
  const epochIn = (record: Record): number => Number(record.get('config-epoch'));
  const epoch = async (): Promise<number> => epochIn(await newest());
  const server = async (): Promise<Server> => {
    const address = addressIn(await newest());
    const found = servers.find(({ redis }) => redis.address === address);
    if (found === undefined) throw new Error(`${address} is none of the servers`);
    return found;
  };
  const failsOver = async (before: number): Promise<void> => {
    await eventually(`an epoch after epoch ${before}`, async () => (await epoch()) > before);
  };
  /** Null where all Sentinels agree on a master and all slaves have a link; else what is not so. */
  const whatIsNotWhole = async (): Promise<string | null> => {
    const [first, ...others] = await pictures();
    if (first === undefined || first === null) return 'a Sentinel does not answer';
    const isSame = others.every((one) => one !== null && addressIn(one) === addressIn(first));
    if (!isSame || first.get('flags') !== 'master' || first.get('num-other-sentinels') !== '2')
      return `the Sentinels do not agree on a master that is up: ${first.get('flags')}`;
    for (const { name, address } of listeners) {
      const slaves = recordsOf(await askSentinel(address, 'SENTINEL', 'REPLICAS', MASTER));
      // Who was cut off with the old master may stay its slave for three minutes more, and get everything from it.
      const pictured = slaves.map((slave) => `${slave.get('flags')} ${slave.get('master-link-status')}`);
      if (pictured.length !== servers.length - 1 || pictured.some((slave) => slave !== 'slave ok'))
        return `at ${name}: ${pictured.join('; ')}`;
    }
    return null;
  };
  const whole = async (): Promise<void> => {
    let last: string | null = null;
    const isWhole = async (): Promise<boolean> => {
      last = await whatIsNotWhole();
      return last === null;
    };
    await eventually('the group is whole', isWhole).catch((error: unknown) => {
      throw new Error(`${String(error)}: ${last}`);
    });
  };
  const switchOver = async (): Promise<void> => {
    const before = await epoch();
    await eventually('a failover begins', async () => {
      const listener = listeners.find(({ site }) => site === 'witness');
      return (
        listener !== undefined &&
        (await askSentinel(listener.address, 'SENTINEL', 'FAILOVER', MASTER)) === 'OK'
      );
    });
    await failsOver(before);
  };
  return {
    epoch,
    master: async () => (await server()).redis,
    failsOver,
    whole,
    repair: () =>
      repairAll(
        sites,
        servers.map(({ redis }) => redis),
      ),
    begin: async () => {
      await whole();
      if ((await server()).site === MASTER_IDC) return;
      await switchOver();
      await whole();
    },
    switchOver,
    // It goes on answering.
    refuses: () => Promise.resolve(),
  };
}
