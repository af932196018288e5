/** All groups lose the IDC of their masters at once, under writes that wait for a slave. The IDC does not come back. */
import { setTimeout as pause } from 'node:timers/promises';
import { must } from '../../../src/core/primitives/assert.ts';
import type { Progress } from '../benchmark.ts';
import { median } from '../samples.ts';
import { startWriter, type Writer } from '../writing/round.ts';
import { addressOf, pairs } from '../writing/sentinel-system.ts';
import { readTarget, type Through } from '../writing/system.ts';
import { adminAt, groupWhen, moveBack } from './managed.ts';
import { startSentinels } from './sentinels.ts';
import { concurrently, type Group, MASTERS_IDC, SLAVES_IDC, withClient } from './servers.ts';
import { SITES, type SitedFarm } from './sited.ts';
import { type Stage, throughTier } from './tier-trials.ts';

/** Acknowledgements that were on their way at the cut have arrived by then, so a later one comes from a new master. */
const IN_FLIGHT_MS = 1_000;
const LOOK_EVERY_MS = 500;
const LOOKS_PER_PROGRESS_LINE = 20;
const MAX_STALLED_GROUPS_DESCRIBED = 10;

export type Traffic = {
  /** Between two writes to one group. A group's time can be too long by this much. */
  readonly pauseMs: number;
  /** How long the writes run before the cut. */
  readonly calmMs: number;
  /** How long the last group is waited for. */
  readonly limitMs: number;
};

export type IdcLoss = {
  /** From the cut until a write is acknowledged again. A lower bound if `stalledGroups` is not 0. */
  readonly lastGroupMs: number;
  readonly medianGroupMs: number;
  /** Groups that took no write within the limit. */
  readonly stalledGroups: number;
  /** Fewer than all if the system failed groups over before the cut. */
  readonly mastersInIdc: number;
  readonly acknowledged: number;
  /** Acknowledged writes that the masters lack. Those of a stalled group are not read back. */
  readonly lost: number;
};

type Watcher = {
  readonly through: Through;
  /** The address of the group's master, as the surviving sites have it. */
  masterOf(group: Group): Promise<string>;
  /** The group's state in words. It shows whether a stalled group waits for its failover or for the writer. */
  stateOf(group: Group): Promise<string>;
};

/** Of each group, its gap and whether it has taken a write since the cut. */
async function waitForWrites(writer: Writer, limitMs: number, progress: Progress) {
  const cutMs = performance.now();
  for (let looks = 1; ; looks += 1) {
    await pause(LOOK_EVERY_MS);
    const passedMs = performance.now() - cutMs;
    const { gapsMs, silentMs } = await writer.gaps();
    const isBack = silentMs.map((ms) => ms < passedMs - IN_FLIGHT_MS);
    const stalled = isBack.filter((back) => !back).length;
    if (stalled === 0 || passedMs > limitMs) return { gapsMs, isBack };
    if (looks % LOOKS_PER_PROGRESS_LINE === 0)
      progress(`${stalled} groups take no writes ${Math.round(passedMs / 1_000)} s after the cut`);
  }
}

async function loseIdcUnder(
  watcher: Watcher,
  sited: SitedFarm,
  traffic: Traffic,
  progress: Progress,
): Promise<IdcLoss> {
  const { groups } = sited.farm;
  const system = { targets: groups.map(({ name }) => name), through: () => watcher.through };
  const load = { lanesPerTarget: 1, pauseMs: traffic.pauseMs };
  const writer = await startWriter(system, SLAVES_IDC, load, sited.client.command);
  try {
    progress('every group takes writes');
    const inIdc = await concurrently(
      groups,
      async (group) => (await watcher.masterOf(group)) === group.first.address,
    );
    await pause(traffic.calmMs);
    await writer.mark({ clips: true });
    await sited.loseIdc();
    progress(`${MASTERS_IDC} is cut off`);
    const { gapsMs, isBack } = await waitForWrites(writer, traffic.limitMs, progress);
    const stalled = groups.filter((_, position) => !isBack[position]);
    for (const group of stalled.slice(0, MAX_STALLED_GROUPS_DESCRIBED))
      progress(`${group.name} takes no writes: ${await watcher.stateOf(group)}`);
    const acknowledged = await writer.stop();
    const back = groups.filter((_, position) => isBack[position]);
    const kept = new Set<string>();
    await concurrently(back, async (group) =>
      withClient(await watcher.masterOf(group), (client) => readTarget(client, group.name, kept)),
    );
    // The id of a message contains the name of its target.
    const isLost = (id: string): boolean =>
      !kept.has(id) && !stalled.some(({ name }) => id.includes(`-${name}-`));
    return {
      lastGroupMs: Math.round(Math.max(...gapsMs)),
      medianGroupMs: Math.round(median(gapsMs)),
      stalledGroups: stalled.length,
      mastersInIdc: inIdc.filter(Boolean).length,
      acknowledged: acknowledged.length,
      lost: acknowledged.filter(isLost).length,
    };
  } finally {
    await writer.end();
  }
}

export async function loseIdcUnderPollux(
  stage: Stage,
  traffic: Traffic,
): Promise<IdcLoss & { readonly leaderSite: string }> {
  const { tier, farm, progress } = stage;
  await concurrently(farm.groups, (group) => moveBack(stage.admin, group));
  const admin = adminAt(
    tier,
    tier.nodes.filter(({ site }) => site !== MASTERS_IDC),
  );
  const masterOf = async ({ name }: Group): Promise<string> => {
    const { master } = await groupWhen(admin, name, 'is active', ({ phase }) => phase.kind === 'active');
    return must(master, 'an active group has a master').address;
  };
  const stateOf = async ({ name }: Group): Promise<string> => {
    const { phase, epoch, master, waitCount } = await groupWhen(admin, name, 'is shown', () => true);
    return `${phase.kind} in epoch ${epoch}, master in ${master?.site ?? 'no site'}, WAIT count ${waitCount ?? 'none'}`;
  };
  const leaderSite = (await tier.leader()).site;
  return {
    ...(await loseIdcUnder({ through: throughTier(stage), masterOf, stateOf }, stage, traffic, progress)),
    leaderSite,
  };
}

export async function loseIdcUnderSentinel(
  sited: SitedFarm,
  traffic: Traffic,
  progress: Progress,
): Promise<IdcLoss> {
  const hosts = [];
  for (const site of SITES) hosts.push(await sited.sites.host(site, `sentinel-${site}`));
  const sentinels = await startSentinels(sited.farm.groups, hosts);
  try {
    progress(`all groups are whole; pids ${sentinels.map((sentinel) => sentinel.pid()).join(', ')}`);
    const surviving = sentinels.filter((_, nth) => SITES[nth] !== MASTERS_IDC);
    const clients = surviving.map((sentinel) => sentinel.client());
    // The Sentinel that has led a failover knows the new master before the other one does.
    const masterOf = async ({ name }: Group): Promise<string> => {
      const views = await Promise.all(
        clients.map(async (client) => {
          const epoch = Number(pairs(await client.call('SENTINEL', 'MASTER', name)).get('config-epoch'));
          const address = await client.call('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', name);
          return { epoch, address: Array.isArray(address) ? address.join(':') : '' };
        }),
      );
      return views.reduce((newest, view) => (view.epoch > newest.epoch ? view : newest)).address;
    };
    const through = { kind: 'switches', sentinels: surviving.map(addressOf), waitCount: 1 } as const;
    const stateOf = async (group: Group): Promise<string> =>
      (await masterOf(group)) === group.first.address ? 'not failed over' : 'failed over';
    return await loseIdcUnder({ through, masterOf, stateOf }, sited, traffic, progress);
  } finally {
    await Promise.all(sentinels.map((sentinel) => sentinel.stop()));
  }
}
