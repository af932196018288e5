/**
 * Configuration files that name other nodes than the tier has, with real processes. Once a tier is founded, its replicated
 * names decide who votes: a node whose file names only itself must not lead beside the others.
 */
import assert from 'node:assert/strict';
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { after, before, type TestContext, test } from 'node:test';
import { parse, stringify } from 'yaml';
import { LIMITS } from '../../src/core/primitives/limits.ts';
import { eventually } from '../support/eventually.ts';
import { longFile } from '../support/long.ts';
import { runPollux } from '../support/pollux-process.ts';
import { startTier, type Tier, type TierNode } from '../support/tier.ts';

longFile('operations');

type Member = { name: string; site: string; peer: string; http: string };
type StatusBody = {
  tierId: string | null;
  node: { role: string };
  nodes: { name: string; httpUrl: string }[];
};

let tier: Tier;

before(async () => {
  tier = await startTier();
});

after(() => tier.close());

const statusOf = async (node: TierNode): Promise<StatusBody> =>
  (await tier.call('GET', '/v1/status', undefined, node)).body as StatusBody;

const put = async (key: string, node: TierNode): Promise<number> =>
  (await tier.call('POST', '/v1/key-values', { key, value: 'x' }, node)).status;

const isReady = (node: TierNode) =>
  eventually(`${node.name} is current`, async () => {
    const { status } = await tier.call('GET', '/readyz', undefined, node);
    return status === 200;
  });

const has = (node: TierNode, key: string) =>
  eventually(`${node.name} has ${key}`, async () => {
    const { status } = await tier.call('GET', `/v1/key-values/${key}`, undefined, node);
    return status === 200;
  });

/** Changes `nodes` in the file of one node, and returns what puts the file back; the end of the test does so, too. */
function changeNodes(
  context: TestContext,
  node: TierNode,
  change: (nodes: Member[]) => Member[],
): () => void {
  const text = readFileSync(node.configFile, 'utf8');
  const file = parse(text) as { nodes: Member[] };
  writeFileSync(node.configFile, stringify({ ...file, nodes: change(file.nodes) }));
  const putBack = (): void => writeFileSync(node.configFile, text);
  context.after(putBack);
  return putBack;
}

const onlyItself =
  ({ name }: TierNode) =>
  (nodes: Member[]): Member[] =>
    nodes.filter((one) => one.name === name);

/** What the node has logged since. */
function logSince(node: TierNode): () => string {
  const from = readFileSync(node.logFile, 'utf8').length;
  return () => readFileSync(node.logFile, 'utf8').slice(from);
}

/** Writes one key after the other, and keeps those that were acknowledged. */
function writer(node: TierNode) {
  const acknowledged: string[] = [];
  let isDone = false;
  const writes = (async () => {
    for (let number = 1; !isDone; number += 1) {
      const key = `written-${number}`;
      if ((await put(key, node)) === 200) acknowledged.push(key);
    }
  })();
  return {
    more: () => {
      const before = acknowledged.length;
      return eventually('the tier takes writes', () => acknowledged.length > before + 10);
    },
    end: async () => {
      isDone = true;
      await writes;
      return acknowledged;
    },
  };
}

test('a node whose file names only itself follows the others, and does not lead beside them', async (context) => {
  const leader = await tier.leader();
  const [lone, other] = tier.nodes.filter((node) => node !== leader);
  assert.ok(lone && other);
  const writes = writer(leader);
  await writes.more();

  await lone.stop();
  const putBack = changeNodes(context, lone, onlyItself(lone));
  const logged = logSince(lone);
  await lone.start();
  // The others announce their addresses when they connect, so it follows their leader.
  await isReady(lone);
  const { node, nodes } = await statusOf(lone);
  assert.equal(node.role, 'follower');
  assert.deepEqual(
    nodes.map(({ name, httpUrl }) => [name, httpUrl]),
    tier.nodes.map(({ name, httpUrl }) => [name, httpUrl]),
  );
  assert.equal(await put('with-the-others', lone), 200);
  for (const { name } of [leader, other])
    await eventually('the difference is logged', () =>
      logged().includes(`does not name ${name}, but ${name} is a node of this tier`),
    );
  await writes.more();

  await lone.stop();
  putBack();
  await lone.start();
  await isReady(lone);
  await writes.more();
  const acknowledged = await writes.end();
  // It is a full member: with it, the tier survives one of the others.
  await leader.stop();
  await isReady(lone);
  await eventually('nothing that was acknowledged is missing', async () => {
    const { body } = await tier.call('GET', `/v1/key-values?limit=${LIMITS.keyValues}`, undefined, lone);
    const kept = new Set((body as { keyValues: { key: string }[] }).keyValues.map(({ key }) => key));
    return acknowledged.every((key) => kept.has(key));
  });
  assert.equal((await tier.call('GET', '/v1/key-values/with-the-others', undefined, lone)).status, 200);
  await leader.start();
  await isReady(leader);
});

test('a node that founded a tier of its own by mistake does not vote in the other, and is told both ways out', async (context) => {
  await Promise.all(tier.nodes.map((node) => node.kill()));
  for (const node of tier.nodes) rmSync(node.dataDirectory, { recursive: true, force: true });
  const [first, second, mistaken] = tier.nodes;
  const putBack = changeNodes(context, mistaken, onlyItself(mistaken));
  await Promise.all(tier.nodes.map((node) => node.start()));
  await Promise.all(tier.nodes.map(isReady));
  assert.equal(await put('of-the-two', first), 200);
  assert.equal(await put('of-the-one', mistaken), 200);
  assert.notEqual((await statusOf(mistaken)).tierId, (await statusOf(first)).tierId);

  await mistaken.stop();
  putBack();
  const { code, stderr } = await runPollux(['serve', '--config', mistaken.configFile]);
  assert.equal(code, 1, stderr);
  assert.match(stderr, /belongs to a tier of pollux-w, but `nodes` names pollux-a, pollux-b, pollux-w/);
  assert.match(stderr, /\(tierOfOtherNodes\)/);
  assert.match(stderr, /put the names of its nodes back into `nodes`.*move the directory away/);
  assert.doesNotMatch(stderr, /\n {4}at /, 'a mistake of the operator has no stack');
  assert.equal(await put('still-of-the-two', second), 200);

  // One way out: the former names, and the tier of one goes on.
  changeNodes(context, mistaken, onlyItself(mistaken));
  await mistaken.start();
  await has(mistaken, 'of-the-one');
  await mistaken.stop();

  // The other: without the directory it joins the two.
  putBack();
  renameSync(mistaken.dataDirectory, `${mistaken.dataDirectory}.old`);
  await mistaken.start();
  await isReady(mistaken);
  await has(mistaken, 'still-of-the-two');
  await first.kill();
  await isReady(mistaken);
});

test('a node that joins with other names in its file ends up with those of the tier', async (context) => {
  const [first, second, late] = tier.nodes;
  await first.start();
  await late.kill();
  rmSync(late.dataDirectory, { recursive: true, force: true });
  changeNodes(context, late, (nodes) => [
    ...nodes,
    ...['pollux-x', 'pollux-y'].map((name, position) => ({
      name,
      site: 'idc-a',
      peer: `127.0.0.1:${position + 1}`,
      http: 'http://127.0.0.1:1',
    })),
  ]);
  await isReady(first);
  const logged = logSince(late);
  await late.start(['--rejoin']);
  await isReady(late);
  assert.match(logged(), /names pollux-x, but pollux-x is no node of this tier/);
  // Two of three are a majority; two of the five in its file would be none.
  const leader = await tier.leader();
  await (leader === late ? second : leader).stop();
  await isReady(late);
});
