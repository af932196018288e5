/** All groups lose the IDC of their masters at once, under writes that wait for a slave. The IDC does not come back. */
import { setTimeout as pause } from 'node:timers/promises';
import { z } from 'zod';
import { logLinesOf } from '../../support/node-output.ts';
import type { Progress } from '../benchmark.ts';
import { median } from '../samples.ts';
import { startWriter, type Writer } from '../writing/round.ts';
import { readTarget } from '../writing/system.ts';
import { concurrently, type Group, MASTERS_IDC, SLAVES_IDC, withClient } from './servers.ts';
import { type Stage, throughTier } from './tier-trials.ts';

/** Acknowledgements that were on their way at the cut have arrived by then, so a later one comes from a new master. */
const IN_FLIGHT_MS = 1_000;
const LOOK_EVERY_MS = 500;
const LOOKS_PER_PROGRESS_LINE = 20;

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
  /** From the cut until the last new master was committed. Unlike the gaps, it has none of the writer's delays. */
  readonly lastMasterMs: number;
  /** Groups that took no write within the limit. */
  readonly stalledGroups: number;
  /** Groups with exactly one surviving server that takes a write. The servers themselves are asked. */
  readonly writableGroups: number;
  /** Failovers before the cut, and second failovers of a group after it. */
  readonly needlessFailovers: number;
  /** Terms of Raft that began after the cut. */
  readonly terms: number;
  /** Elections between the first one and the cut, which only load can have caused. */
  readonly needlessElections: number;
  readonly leaderSite: string;
  readonly acknowledged: number;
  /** Acknowledged writes that the masters lack. */
  readonly lost: number;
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

const logLineSchema = z.object({
  time: z.string(),
  node: z.string(),
  group: z.string().optional(),
  epoch: z.int().optional(),
  term: z.int().optional(),
});

/** The nodes' log lines of one event. */
const logged = ({ tier }: Stage, event: RegExp) =>
  tier.nodes
    .flatMap((node) => logLinesOf(node, event))
    .map((line) => logLineSchema.parse(JSON.parse(line)))
    .map((line) => ({ ...line, wallMs: Date.parse(line.time) }));

/** What the nodes' logs say of the cut. Masters that earlier parts have killed are named in `killed`. */
function readLogs(stage: Stage, cutWallMs: number, killed: number) {
  const failovers = logged(stage, /"event":"failover\.fencing".*"by":"pollux"/);
  const afterCut = failovers.filter(({ wallMs }) => wallMs >= cutWallMs);
  // A leader may propose the fence of one epoch more than once.
  const epochs = new Set(failovers.map(({ group, epoch }) => `${group} ${epoch}`));
  const elections = logged(stage, /"event":"leadership\.taken"/);
  const highestTerm = (untilMs: number): number =>
    Math.max(...elections.map(({ wallMs, term = 0 }) => (wallMs < untilMs ? term : 0)));
  const leader = elections.find(({ term }) => term === highestTerm(cutWallMs))?.node;
  return {
    leaderSite: stage.tier.nodes.find(({ name }) => name === leader)?.site ?? 'no site',
    lastMasterMs:
      Math.max(...logged(stage, /"event":"group\.active"/).map(({ wallMs }) => wallMs)) - cutWallMs,
    needlessFailovers: epochs.size - killed - new Set(afterCut.map(({ group }) => group)).size,
    needlessElections: elections.filter(({ wallMs }) => wallMs < cutWallMs).length - 1,
    terms: highestTerm(Infinity) - highestTerm(cutWallMs),
  };
}

/** Whether exactly one surviving server takes a write. The ids of its messages are added to `kept`. */
async function askServers({ name, servers }: Group, kept: Set<string>): Promise<boolean> {
  let writable = 0;
  for (const { address } of servers.filter(({ site }) => site !== MASTERS_IDC))
    await withClient(address, async (client) => {
      if ((await client.set('asked', '1').catch(() => null)) !== 'OK') return;
      writable += 1;
      await readTarget(client, name, kept);
    });
  return writable === 1;
}

/** `killed` is the number of masters that were killed on purpose before. */
export async function loseIdc(stage: Stage, traffic: Traffic, killed: number): Promise<IdcLoss> {
  const { farm, progress } = stage;
  const system = { targets: farm.groups.map(({ name }) => name), through: () => throughTier(stage) };
  const load = { lanesPerTarget: 1, pauseMs: traffic.pauseMs };
  const writer = await startWriter(system, SLAVES_IDC, load, stage.client.command);
  try {
    progress('every group takes writes');
    await pause(traffic.calmMs);
    await writer.mark({ clips: true });
    const cutWallMs = Date.now();
    await stage.loseIdc();
    progress(`${MASTERS_IDC} is cut off`);
    const { gapsMs, isBack } = await waitForWrites(writer, traffic.limitMs, progress);
    const acknowledged = await writer.stop();
    const kept = new Set<string>();
    const areWritable = await concurrently(farm.groups, (group) => askServers(group, kept));
    return {
      lastGroupMs: Math.round(Math.max(...gapsMs)),
      medianGroupMs: Math.round(median(gapsMs)),
      stalledGroups: isBack.filter((back) => !back).length,
      writableGroups: areWritable.filter(Boolean).length,
      ...readLogs(stage, cutWallMs, killed),
      acknowledged: acknowledged.length,
      lost: acknowledged.filter((id) => !kept.has(id)).length,
    };
  } finally {
    await writer.end();
  }
}
