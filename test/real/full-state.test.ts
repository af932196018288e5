/** Three nodes whose state is at its budget, with all stated limits reached together. `bench state` times the same. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { LIMITS } from '../../src/core/primitives/limits.ts';
import { REQUEST, RESPONSE } from '../../src/rocketmq/wire/codes.ts';
import {
  countElections,
  peakBytes,
  rejoinEmpty,
  restart,
  startFullTier,
  takeSnapshots,
  whenReady,
} from '../bench/full-tier.ts';
import { pairBytes } from '../core/state/filled-key-values.ts';
import { eventually } from '../support/eventually.ts';
import { longFile } from '../support/long.ts';
import { remotingClient } from '../support/remoting-client.ts';
import type { Tier, TierNode } from '../support/tier.ts';

longFile('limits');

/** Long enough for a busy machine, and shorter than a snapshot that is written in one turn. */
const ELECTION_TIMEOUT_MS = 3_000;
const MEGABYTE = 1024 * 1024;
const GIGABYTE = 1024 * MEGABYTE;
/** The leader also runs the governance worker, whose heap docs/reference/limits.md counts on top of the gigabyte. */
const MOST_BYTES = { follower: GIGABYTE, leader: GIGABYTE + 300 * MEGABYTE } as const;

let tier: Tier;
let leader: TierNode;

before(async () => {
  ({ tier } = await startFullTier({ fraction: 1, electionTimeoutMs: ELECTION_TIMEOUT_MS }));
  leader = await whenReady(tier, tier.nodes[0]);
});
after(() => tier?.close());

test('a node restarts, takes a snapshot and sends it to an empty peer, within its memory and without an election', async (t) => {
  const follower = tier.nodes.find((node) => node !== leader) ?? assert.fail();
  const elections = await eventually('the election is logged', () => countElections(tier) || null);
  await restart(tier, follower);
  await follower.kill();
  await takeSnapshots(tier, leader);
  await rejoinEmpty(tier, follower);
  const peaks = tier.nodes.map(peakBytes);
  t.diagnostic(`most memory: ${peaks.map((bytes) => Math.round(bytes / MEGABYTE)).join(', ')} MB`);
  assert.equal(countElections(tier), elections);
  for (const node of tier.nodes) {
    const role = node === leader ? 'leader' : 'follower';
    assert.ok(peakBytes(node) < MOST_BYTES[role], `the ${role} ${node.name} took ${peakBytes(node)} bytes`);
  }
});

/** By share. */
async function stateBytes(node: TierNode): Promise<Readonly<Record<string, number>>> {
  const page = String((await tier.call('GET', '/metrics', undefined, node)).body);
  const lines = [...page.matchAll(/^pollux_state_bytes\{share="(\w+)"\} (\d+)$/gm)];
  return Object.fromEntries(lines.map(([, share, bytes]) => [share, Number(bytes)]));
}

test('the last byte is taken, one more is refused, and removing a value makes room', async (t) => {
  // A page of metrics takes long with 10,000 groups, so the leader is not asked for one.
  const [follower = assert.fail(), other = assert.fail()] = tier.nodes.filter((node) => node !== leader);
  const used = await stateBytes(follower);
  assert.ok(Object.values(used).reduce((sum, bytes) => sum + bytes) > 0.99 * LIMITS.stateBytes);
  assert.deepEqual(await stateBytes(other), used);
  await whenReady(tier, follower);
  const client = await remotingClient({ port: follower.rocketmqPort });
  t.after(() => client.close());
  const namespace = 'namespace-1';
  const put = (value: string) =>
    client.ask(REQUEST.putKvConfig, { fields: { namespace, key: 'last', value } });
  const leftBytes = LIMITS.keyValueBytes - (used['keyValueBytes'] ?? 0) - pairBytes('last', '');
  const fitting = '\u0001'.repeat(leftBytes / 6) + 'x'.repeat(leftBytes % 6);
  assert.equal((await put(fitting)).code, RESPONSE.success);
  assert.match((await put(`${fitting}x`)).remark ?? '', /\(keyValueBytes\).* needs 1 more\. Delete some/);
  assert.equal(
    (await client.ask(REQUEST.deleteKvConfig, { fields: { namespace, key: 'key-0' } })).code,
    RESPONSE.success,
  );
  assert.equal((await put(`${fitting}x`)).code, RESPONSE.success);
});
