/**
 * Real Sentinels over many groups, with the settings of `writing/sentinel-system.ts`. Their files already name the slaves
 * and the other Sentinels, as after a restart. A Sentinel rewrites its whole file for each one that it discovers, which takes
 * minutes with a thousand groups.
 */
import { randomBytes } from 'node:crypto';
import type { Redis } from 'ioredis';
import { eventually } from '../../support/eventually.ts';
import type { Machine } from '../../support/machine.ts';
import { freePort } from '../../support/ports.ts';
import { type RedisServer, startRedis } from '../../support/redis-server.ts';
import { monitorLines, pairs } from '../writing/sentinel-system.ts';
import { type Group, withClient } from './servers.ts';

const RUN_ID_BYTES = 20;

/**
 * At their default pace, three Sentinels and a thousand model groups fill two cores with pings and hello messages, and
 * never see all servers up. So several Sentinels get these slower periods. One alone keeps its defaults.
 */
export const SLOWED = { downAfterMs: 5_000, pingMs: 2_500, helloMs: 30_000 } as const;

type Place = { readonly machine: Machine; readonly port: number; readonly runId: string };

const groupLines = ({ name, first, servers }: Group, others: readonly Place[]): string[] => [
  ...monitorLines(name, first.address, others.length > 0 ? SLOWED.downAfterMs : undefined),
  ...servers.slice(1).map(({ address }) => `sentinel known-replica ${name} ${address.replace(':', ' ')}`),
  ...others.map(
    ({ machine, port, runId }) => `sentinel known-sentinel ${name} ${machine.address} ${port} ${runId}`,
  ),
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

/** One Sentinel on each machine. Resolves when each of them has seen every group whole. */
export async function startSentinels(
  groups: readonly Group[],
  machines: readonly Machine[],
): Promise<RedisServer[]> {
  const places: Place[] = [];
  for (const machine of machines)
    places.push({ machine, port: await freePort(), runId: randomBytes(RUN_ID_BYTES).toString('hex') });
  return Promise.all(
    places.map(async (place) => {
      const others = places.filter((other) => other !== place);
      const config = [
        `sentinel myid ${place.runId}`,
        ...groups.flatMap((group) => groupLines(group, others)),
      ];
      const sentinel = await startRedis({ sentinel: true, config, machine: place.machine, port: place.port });
      await withClient(sentinel.address, async (client) => {
        if (others.length > 0)
          await client.call(
            'SENTINEL',
            'DEBUG',
            'ping-period',
            SLOWED.pingMs,
            'publish-period',
            SLOWED.helloMs,
          );
        // A slow start with many groups puts a Sentinel into TILT mode, in which it does not act for 30 s.
        await eventually('a Sentinel is out of TILT mode', async () =>
          (await client.info('sentinel')).includes('sentinel_tilt:0'),
        );
        for (const group of groups)
          await eventually(`a Sentinel sees ${group.name} whole`, () => seesWhole(client, group));
      });
      return sentinel;
    }),
  );
}
