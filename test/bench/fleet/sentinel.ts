/**
 * A real Sentinel over many groups, with the settings of `writing/sentinel-system.ts`. Its file already names the slaves,
 * as after a restart. A Sentinel rewrites its whole file for each one that it discovers, which takes minutes with a
 * thousand groups.
 */
import type { Redis } from 'ioredis';
import { eventually } from '../../support/eventually.ts';
import { type RedisServer, startRedis } from '../../support/redis-server.ts';
import { monitorLines, pairs } from '../writing/sentinel-system.ts';
import { type Group, withClient } from './servers.ts';

const groupLines = ({ name, first, servers }: Group): string[] => [
  ...monitorLines(name, first.address),
  ...servers.slice(1).map(({ address }) => `sentinel known-replica ${name} ${address.replace(':', ' ')}`),
];

/** The Sentinel has read `INFO` from every server of the group, and finds nothing wrong with any. */
async function seesWhole(sentinel: Redis, { name, servers }: Group): Promise<boolean> {
  const slaves = await sentinel.call('SENTINEL', 'REPLICAS', name);
  const records = [await sentinel.call('SENTINEL', 'MASTER', name), ...(Array.isArray(slaves) ? slaves : [])];
  const healthy = records
    .map(pairs)
    .filter((record) => /^(master|slave)$/.test(record.get('flags') ?? '') && record.get('runid') !== '');
  return healthy.length === servers.length;
}

/** Resolves when the Sentinel has seen every group whole. */
export async function startSentinel(groups: readonly Group[]): Promise<RedisServer> {
  const sentinel = await startRedis({ sentinel: true, config: groups.flatMap(groupLines) });
  await withClient(sentinel.address, async (client) => {
    // A slow start with many groups puts a Sentinel into TILT mode, in which it does not act for 30 s.
    await eventually('the Sentinel is out of TILT mode', async () =>
      (await client.info('sentinel')).includes('sentinel_tilt:0'),
    );
    for (const group of groups)
      await eventually(`the Sentinel sees ${group.name} whole`, () => seesWhole(client, group));
  });
  return sentinel;
}
