/** A real tier whose state is at its budget, and what the benchmark `state` and `test/real/full-state.test.ts` do with it. */
import { readFileSync, rmSync } from 'node:fs';
import { z } from 'zod';
import { AppliedState } from '../../src/core/node/applied-state.ts';
import { nodeName } from '../../src/core/primitives/identifiers.ts';
import { FEATURE_LEVEL } from '../../src/core/state/state-parts.ts';
import { openDiskLog } from '../../src/platform/disk-log/disk-log.ts';
import { encodeSnapshot } from '../core/state/encoded-state.ts';
import { eventually, WAIT_LIMIT_MS } from '../support/eventually.ts';
import { freePort } from '../support/ports.ts';
import { startTier, type Tier, type TierNode, type TierOptions } from '../support/tier.ts';
import { fullState } from './full-state.ts';

const ENTRIES_BEFORE_SNAPSHOT = 100;
/** Beyond all that a new tier has in its log. */
const FULL_AT = { index: 1_000_000, term: 1_000 } as const;
/** Three nodes read or write 200 MB each, perhaps on a busy machine. */
const LONG_TIMEOUT_MS = 5 * WAIT_LIMIT_MS;

export type FullTier = {
  readonly tier: Tier;
  readonly snapshotBytes: number;
  /** How long it took to write the snapshot without a pause. */
  readonly inOneTurnMs: number;
};

const readyPage = z.object({ ready: z.boolean(), leader: z.string().nullable() });

/** Returns the leader that the node knows. */
export const whenReady = (tier: Tier, node: TierNode): Promise<TierNode> =>
  eventually(
    `${node.name} is ready`,
    async () => {
      const { ready, leader } = readyPage.parse((await tier.call('GET', '/readyz', undefined, node)).body);
      return ready && (tier.nodes.find(({ name }) => name === leader) ?? null);
    },
    LONG_TIMEOUT_MS,
  );

/** Writes the full state into the directories of the stopped nodes, as a snapshot that they had taken. */
async function fill(tier: Tier, fraction: number): Promise<FullTier> {
  const logs = await Promise.all(
    tier.nodes.map(({ dataDirectory, name }) =>
      openDiskLog({ directory: dataDirectory, node: nodeName(name) }),
    ),
  );
  const held = await Promise.all(logs.map((log) => log.load()));
  const longest = held.reduce((one, other) => (other.entries.length > one.entries.length ? other : one));
  const founded = new AppliedState(null);
  for (const entry of longest.entries) founded.apply(entry);
  founded.apply({ ...FULL_AT, kind: 'empty', data: new Uint8Array(0) });
  const state = fullState(
    { ...founded.state(), featureLevel: FEATURE_LEVEL },
    { fraction, brokerPort: await freePort() },
  );
  const startedMs = performance.now();
  const data = encodeSnapshot(state);
  const inOneTurnMs = performance.now() - startedMs;
  const hardState = { term: FULL_AT.term, votedFor: null, commitIndex: FULL_AT.index };
  for (const log of logs) {
    await log.persist({
      hardState,
      snapshot: { ...FULL_AT, data },
      truncateFrom: null,
      entries: [],
      compactBelow: null,
    });
    await log.close();
  }
  return { tier, snapshotBytes: data.length, inOneTurnMs };
}

export async function startFullTier(
  { fraction, electionTimeoutMs }: { readonly fraction: number; readonly electionTimeoutMs: number },
  options: TierOptions = {},
): Promise<FullTier> {
  const consensus = { electionTimeoutMs, entriesBeforeSnapshot: ENTRIES_BEFORE_SNAPSHOT };
  // No broker of the full state runs, so the nodes may dial none of their addresses.
  const rocketmq = { brokerRanges: ['127.0.0.1/32'] };
  const tier = await startTier({ ...options, configuration: { consensus, rocketmq } });
  await Promise.all(tier.nodes.map((node) => node.kill()));
  const full = await fill(tier, fraction);
  await Promise.all(tier.nodes.map((node) => node.start()));
  for (const node of tier.nodes) await whenReady(tier, node);
  return full;
}

const timesLogged = (node: TierNode, event: string): number =>
  readFileSync(node.logFile, 'utf8').split(`"event":"${event}"`).length - 1;

export const countElections = (tier: Tier): number =>
  tier.nodes.reduce((sum, node) => sum + timesLogged(node, 'leadership.taken'), 0);

/** The most resident memory that the process ever had, mapped files included. */
export const peakBytes = (node: TierNode): number =>
  1024 * Number(/^VmHWM:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${node.pid()}/status`, 'latin1'))?.[1]);

export async function restart(tier: Tier, node: TierNode): Promise<void> {
  await node.kill();
  await node.start();
  await whenReady(tier, node);
}

/** Commits until a snapshot is due and some time into it, and waits until every running node has taken it. */
export async function takeSnapshots(tier: Tier, leader: TierNode): Promise<void> {
  const running = tier.nodes.filter((node) => node.isRunning());
  const before = running.map((node) => timesLogged(node, 'snapshot.taken'));
  for (let number = 0; number < 1.2 * ENTRIES_BEFORE_SNAPSHOT; number += 1) {
    const pair = { key: 'key-1', value: String(number % 10) };
    // On a slow machine a snapshot can cost an election. The callers count elections, so the write is retried.
    await eventually(
      'a key-value is committed',
      async () => {
        const { status, body } = await tier.call('POST', '/v1/key-values', pair, leader);
        if (status >= 300) throw new Error(`it was refused: ${JSON.stringify(body)}`);
        return true;
      },
      LONG_TIMEOUT_MS,
    );
  }
  const haveAll = (): boolean =>
    running.every((node, nth) => timesLogged(node, 'snapshot.taken') > (before[nth] ?? 0));
  await eventually('every node has taken a snapshot', haveAll, LONG_TIMEOUT_MS);
}

export async function rejoinEmpty(tier: Tier, node: TierNode): Promise<void> {
  await node.kill();
  rmSync(node.dataDirectory, { recursive: true });
  await node.start(['--rejoin']);
  await whenReady(tier, node);
}
