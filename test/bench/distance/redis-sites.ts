/** Redis groups under pollux or under Sentinel, on three sites with distance, and with a host for clients in each IDC. */
import type { Idc } from '../../support/ground.ts';
import { createSites, type Host, type Sites } from '../../support/sites.ts';
import type { TierOptions } from '../../support/tier.ts';
import type { Size } from '../benchmark.ts';
import type { Defer } from '../closing.ts';
import { type PolluxSystem, startPolluxSystem } from '../writing/pollux-system.ts';
import { DOWN_AFTER_MS, startSentinelSystem } from '../writing/sentinel-system.ts';
import { type GroupLayout, REDIS_CONFIG, type System } from '../writing/system.ts';
import { applyLayout, type LayoutName, type Proxies } from './layouts.ts';
import { leaderAmong, placeLeader, votersOf } from './leader.ts';

export const SENTINELS = `three Sentinels with down-after-milliseconds ${DOWN_AFTER_MS}`;
/** The sites of a group's servers in the layout that the manual recommends. */
export const THREE_SERVERS = ['idc-a', 'idc-a', 'idc-b'] as const;

/** A tiny run has to work on a busy machine, so its nodes wait longer for their leader and probe less often. */
const TIERS: Readonly<Record<Size, TierOptions>> = {
  full: { timing: 'default' },
  tiny: {
    timing: 'patient',
    configuration: { redis: { steeringSecret: { file: 'steering-secret' }, probeIntervalMs: 400 } },
  },
};

export type SystemName = 'pollux' | 'Sentinel' | 'Valkey, coordinated';

type RedisPlan = {
  readonly size: Size;
  readonly layout: LayoutName;
  readonly groups: readonly GroupLayout[];
  readonly hasTopics?: boolean;
  /** Puts all servers of an IDC on its clients' host, because a network has too few addresses for hundreds of hosts. */
  readonly sharesHosts?: boolean;
  /** The server program of the system `Valkey, coordinated`. */
  readonly coordinatingValkey?: string | undefined;
};

export type RedisSites = {
  readonly system: System;
  /** The same system if it is pollux, and null under Sentinel. */
  readonly pollux: PolluxSystem | null;
  readonly sites: Sites;
  readonly clients: Readonly<Record<Idc, Host>>;
  readonly proxies: Proxies;
};

export async function startRedisSites(name: SystemName, plan: RedisPlan, defer: Defer): Promise<RedisSites> {
  const { size, layout, groups, hasTopics = true, sharesHosts = false } = plan;
  const sites = await createSites();
  defer(sites.close);
  const clients = {
    'idc-a': await sites.host('idc-a', 'client-idc-a'),
    'idc-b': await sites.host('idc-b', 'client-idc-b'),
  };
  const machineFor = async (site: string, id: string): Promise<Host> => {
    const isServer = groups.some((group) => id.startsWith(`${group.name}-`));
    return sharesHosts && isServer ? sites.known(`client-${site}`) : sites.host(site, id);
  };
  const options = { groups, redisConfig: REDIS_CONFIG, machineFor };
  const pollux =
    name === 'pollux' ? await startPolluxSystem({ ...options, hasTopics, tier: TIERS[size] }) : null;
  const coordinatingValkey = name === 'Valkey, coordinated' ? plan.coordinatingValkey : undefined;
  const system = pollux ?? (await startSentinelSystem({ ...options, waitCount: 0, coordinatingValkey }));
  defer(system.close);
  return { system, pollux, sites, clients, proxies: await applyLayout(sites, layout, defer) };
}

/** Brings the leader to `leaderSite` and every master to idc-a, and waits until all slaves are in sync. */
export async function arrange({ system, pollux, sites }: RedisSites, leaderSite: Idc): Promise<void> {
  if (pollux !== null) await placeLeader(sites, votersOf(pollux.tier), leaderSite);
  await system.whole();
  for (const target of system.targets) {
    if ((await system.masterOf(target)).site === 'idc-a') continue;
    await system.prefer(target, 'idc-a');
    await system.move(target);
    await system.whole();
    const { site } = await system.masterOf(target);
    if (site !== 'idc-a') throw new Error(`the master of ${target} is in ${site} after its move to idc-a`);
  }
}

export const leaderSiteOf = async ({ pollux }: RedisSites): Promise<string | null> =>
  pollux === null ? null : (await leaderAmong(votersOf(pollux.tier))).site;
