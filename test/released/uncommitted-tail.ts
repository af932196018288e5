/** Three data directories of one tier. The log of `pollux-a` ends with entries that no other node has received. */
import assert from 'node:assert/strict';
import type { StatusAnswer } from '../../src/contract/status.ts';
import { withEntry } from '../real/former-build.ts';
import { eventually } from '../support/eventually.ts';
import { LOOPBACK } from '../support/machine.ts';
import { startTier, type Tier, type TierNode } from '../support/tier.ts';
import { packDirectory } from './build.ts';

export const TAIL_FIXTURE = 'uncommitted-tail.tar.gz';
export const COMMITTED_KEY = 'committed';
/** The keys that the uncommitted entries set. */
export const TAIL_KEYS = ['tail-1', 'tail-2'];

export const logStatusOf = async (tier: Tier, node: TierNode): Promise<StatusAnswer['node']> =>
  ((await tier.call('GET', '/v1/status', undefined, node)).body as StatusAnswer).node;

/** `entry` is the command of the release. */
export async function makeUncommittedTail(entry: string, archive: string): Promise<void> {
  const tier = await startTier({ machineFor: async () => withEntry(LOOPBACK, () => entry) });
  const [first, ...followers] = tier.nodes;
  const set = (key: string) => tier.call('POST', '/v1/key-values', { key, value: key }, first);
  await eventually('the first node leads', async () => {
    const leader = await tier.leader();
    if (leader === first) return true;
    // A node that stops hands its leadership over.
    await leader.stop();
    await leader.start();
    return false;
  });
  assert.equal((await set(COMMITTED_KEY)).status, 200);
  const committed = await eventually('all nodes have applied the whole log', async () => {
    const all = await Promise.all(tier.nodes.map((node) => logStatusOf(tier, node)));
    const end = Math.max(...all.map(({ lastIndex }) => lastIndex));
    return all.every(({ appliedIndex }) => appliedIndex === end) && end;
  });
  // A suspended follower keeps its connection, so the leader goes on appending until its election timeout.
  for (const node of followers) node.signal('SIGSTOP');
  for (const { status } of await Promise.all(TAIL_KEYS.map(set))) assert.notEqual(status, 200);
  const { commitIndex, lastIndex } = await logStatusOf(tier, first);
  assert.deepEqual([commitIndex, lastIndex], [committed, committed + TAIL_KEYS.length]);
  await Promise.all(tier.nodes.map((node) => node.kill()));
  const names = tier.nodes.map(({ name }) => name);
  packDirectory(tier.directory, archive, names);
  await tier.close();
}
