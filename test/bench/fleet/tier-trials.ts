/** What the benchmark `fleet` tries on a tier whose groups are all whole. Each trial leaves them whole. */
import { setTimeout as pause } from 'node:timers/promises';
import { must } from '../../../src/core/primitives/assert.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { isWhole, taken } from '../../support/ground.ts';
import type { Progress } from '../benchmark.ts';
import { startWriter, writesAgain } from '../writing/round.ts';
import { nearestFirst, type Through } from '../writing/system.ts';
import { groupWhen, type Managed, moveBack, watchDisturbances, wholeGroup } from './managed.ts';
import { type Group, positions, type Server, SLAVES_IDC, withClient } from './servers.ts';
import type { SitedFarm } from './sited.ts';
import { describeUsage, totalOf, watchUsage } from './usage.ts';

const SECONDS_PER_PROGRESS_LINE = 60;
/** Short, so that the gap which the writer measures is that of the failover. */
export const WRITE_PAUSE_MS = 5;
const HIDDEN_SLAVES = 5;
const REJOINS_WITHIN_MS = 60_000;

export type Stage = SitedFarm & Managed & { readonly progress: Progress };

export const throughTier = ({ tier }: Managed): Through => ({
  kind: 'pollux',
  secured: null,
  nodes: nearestFirst(tier.nodes, SLAVES_IDC).map(({ httpUrl }) => httpUrl),
  idc: SLAVES_IDC,
});

async function historyIds({ admin }: Managed): Promise<readonly string[]> {
  const answer = await admin.call('historyList', { query: { limit: String(LIMITS.historyRecords) } });
  return taken(answer, 'history').records.map(({ id }) => id);
}

/** Leaves the tier alone, and counts by kind what it did nevertheless. */
export async function countDisturbances(
  stage: Stage,
  seconds: number,
): Promise<Readonly<Record<string, number>>> {
  const { tier, farm, progress } = stage;
  const known = new Set(await historyIds(stage));
  const disturbances = watchDisturbances(tier);
  for (let passed = 0; passed < seconds; ) {
    const step = Math.min(SECONDS_PER_PROGRESS_LINE, seconds - passed);
    const nodes = watchUsage(tier.nodes.map((node) => node.pid()));
    const servers = watchUsage(farm.pids);
    await pause(step * 1_000);
    passed += step;
    progress(
      `${passed} of ${seconds} s, ${[...disturbances().values()].flat().length} disturbances; ` +
        `nodes ${nodes().map(describeUsage).join(', ')}; servers ${describeUsage(totalOf(servers()))}`,
    );
  }
  const found = [...disturbances()];
  for (const [kind, [line]] of found) if (line !== undefined) progress(`one of the ${kind}: ${line}`);
  return {
    ...Object.fromEntries(found.map(([kind, lines]) => [kind, lines.length])),
    historyRecords: (await historyIds(stage)).filter((id) => !known.has(id)).length,
  };
}

/**
 * Kills the master of the last group `rounds` times, and returns a writer's gap in each round. Before each kill the group
 * has `calmMs` to return to the way in which a group at rest is watched.
 */
export async function killMasters(stage: Stage, rounds: number, calmMs: number): Promise<number[]> {
  const { admin, farm, client, progress } = stage;
  const group = must(farm.groups.at(-1), 'the farm has a group');
  const system = { targets: [group.name], through: () => throughTier(stage) };
  const gapsMs: number[] = [];
  while (gapsMs.length < rounds) {
    await moveBack(admin, group);
    const writer = await startWriter(
      system,
      SLAVES_IDC,
      { lanesPerTarget: 1, pauseMs: WRITE_PAUSE_MS },
      client.command,
    );
    try {
      await pause(calmMs);
      await writer.mark();
      await group.first.kill();
      await writesAgain(writer);
      const gapMs = Math.round(Math.max(...(await writer.gaps()).gapsMs));
      progress(`kill ${gapsMs.push(gapMs)}: writes are acknowledged again after ${gapMs} ms`);
    } finally {
      await writer.end();
    }
    await group.first.start();
    await groupWhen(
      admin,
      group.name,
      'has another master',
      ({ master }) => master?.replica !== group.first.id,
    );
  }
  await moveBack(admin, group);
  return gapsMs;
}

/** The time from the restart until the new process is in the sync set, with its link up. Null if that takes too long. */
async function restartSlave(
  { admin, progress }: Stage,
  { name }: Group,
  slave: Server,
): Promise<number | null> {
  const info = (): Promise<string> => withClient(slave.address, (client) => client.info());
  await slave.kill();
  await slave.start();
  const startedMs = performance.now();
  const runId = /run_id:(\w+)/.exec(await info())?.[1];
  try {
    await groupWhen(
      admin,
      name,
      `has ${slave.id} in its sync set again`,
      (detail) =>
        isWhole(detail) &&
        detail.syncSets.some(({ members }) =>
          members.some((one) => one.incarnation === runId && one.caughtUp),
        ),
      REJOINS_WITHIN_MS,
    );
  } catch (error) {
    progress(String(error));
    return null;
  }
  const tookMs = Math.round(performance.now() - startedMs);
  return (await info()).includes('master_link_status:up') ? tookMs : null;
}

export type Relayed = {
  readonly rejoinedAfterMs: readonly (number | null)[];
  /** Another leader would reach the slaves itself, and the trial would show nothing. */
  readonly leaderStayed: boolean;
};

/** Hides a slave of a few groups from the leader, from the first group to the last, and restarts these slaves. */
export async function restartHiddenSlaves(stage: Stage, calmMs: number): Promise<Relayed> {
  const { tier, admin, farm, sites, hide, progress } = stage;
  const spread = positions(HIDDEN_SLAVES).map((nth) =>
    Math.round((nth * (farm.groups.length - 1)) / (HIDDEN_SLAVES - 1)),
  );
  const groups = farm.groups.filter((_, position) => spread.includes(position));
  for (const group of groups) await moveBack(admin, group);
  const slaveOf = ({ servers }: Group): Server => must(servers.at(-1), 'a group has a slave');
  const leader = await tier.leader();
  const disturbances = watchDisturbances(tier);
  await hide(groups.map(slaveOf), leader.name);
  progress(
    `the leader ${leader.name} no longer reaches ${groups.map((group) => slaveOf(group).id).join(', ')}`,
  );
  await pause(calmMs);
  const rejoinedAfterMs = await Promise.all(
    groups.map((group) => restartSlave(stage, group, slaveOf(group))),
  );
  const leaderStayed = disturbances().get('elections')?.length === 0;
  await sites.heal();
  for (const group of groups) await wholeGroup(admin, group);
  return { rejoinedAfterMs, leaderStayed };
}
