import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nodeName, topicName } from '../../../src/core/primitives/identifiers.ts';
import { accepted } from '../../../src/core/primitives/refusal.ts';
import { StateMirror } from '../../../src/governance/worker/mirror.ts';
import { MirrorSource } from '../../../src/governance/worker/node-side/mirror-source.ts';
import { fakeNode } from '../../http/fake-node.ts';

/**
 * Connects a mirror to a fake node. `link.beforePull` runs before the node answers, and `link.losesAnswer` drops the
 * answer after the node has made it.
 */
function mirrored() {
  const node = fakeNode();
  const link = { nowMs: 0, pulls: 0, losesAnswer: false, beforePull: (): void => undefined };
  const clock = { now: () => ({ monotonicMs: link.nowMs, wallMs: link.nowMs }) };
  const source = new MirrorSource(node, clock);
  const mirror = new StateMirror({
    self: nodeName('node-a'),
    clock,
    submit: async () => accepted(null),
    async pull(known) {
      link.pulls += 1;
      link.beforePull();
      const update = source.next(known);
      if (link.losesAnswer) throw new Error('timeout');
      return update;
    },
  });
  const [orders = assert.fail()] = node.store.topics.values();
  const change = (added: readonly string[], removed: readonly string[] = []): void => {
    for (const name of added) node.store.topics.set(`default/${name}`, { ...orders, name: topicName(name) });
    for (const name of removed) node.store.topics.delete(`default/${name}`);
    node.store.appliedIndex += 1;
  };
  const assertSame = (): void => {
    assert.deepEqual(mirror.state().topics, new Map(node.store.topics));
    assert.equal(mirror.state().appliedIndex, node.store.appliedIndex);
  };
  return { mirror, link, change, assertSame };
}

test('a large state comes in several updates, and is seen only when it is whole', async () => {
  const { mirror, link, change, assertSame } = mirrored();
  await mirror.refresh();
  change(Array.from({ length: 1_200 }, (_, nth) => `topic-${nth}`));
  link.beforePull = () => {
    assert.equal(mirror.state().topics.size, 1);
    if (link.pulls === 3) change(['late'], ['topic-0']);
  };
  await mirror.refresh();
  assert.equal(link.pulls, 4);
  assertSame();
});

test('a removal is not lost with the answer that carried it', async () => {
  const { mirror, link, change, assertSame } = mirrored();
  await mirror.refresh();
  change(['new'], ['orders']);
  link.losesAnswer = true;
  await mirror.refresh();
  link.losesAnswer = false;
  await mirror.refresh();
  assertSame();
});

test('a mirror that has not heard from its node for 5 s is not current', async () => {
  const { mirror, link } = mirrored();
  assert.equal(mirror.isCurrent(), false);
  await mirror.refresh();
  assert.equal(mirror.isCurrent(), true);
  link.nowMs = 5_000;
  assert.equal(mirror.isCurrent(), false);
});

test('a mirror whose refresh has failed is not current until the next one succeeds', async () => {
  const { mirror, link } = mirrored();
  await mirror.refresh();
  link.losesAnswer = true;
  await mirror.refresh();
  assert.equal(mirror.isCurrent(), false);
  link.losesAnswer = false;
  await mirror.refresh();
  assert.equal(mirror.isCurrent(), true);
});
