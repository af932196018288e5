/**
 * `group tail show` and `server resync` after a recovery, against the real listener and state machine. orders-3 is the
 * new master, and took over at offset 1000 of the stream `old`. The servers orders-1 and orders-2 were cut off.
 */
import assert from 'node:assert/strict';
import { afterEach, test } from 'node:test';
import type { ServerReport } from '../../../src/core/detection/evidence.ts';
import {
  epoch,
  lineage,
  nodeName,
  parseGroupKey,
  replicaId,
} from '../../../src/core/primitives/identifiers.ts';
import { accepted, refused } from '../../../src/core/primitives/refusal.ts';
import { tailFailureStep } from '../../../src/core/primitives/stored-details.ts';
import { forkAtRestore } from '../../../src/core/promotion/unreplicated-writes.ts';
import { retainedOf } from '../../../src/core/state/groups/restarts.ts';
import type { KeptTail } from '../../../src/core/state/state.ts';
import { report } from '../../core/promotion/group-fixture.ts';
import { activate, addGroup, type CommandOf, fence, ORDERS, promote } from '../../core/state/ledger.ts';
import { fakeNode, must, TOKEN } from '../../http/fake-node.ts';
import { closeListeners, openListener } from '../../http/listener-fixture.ts';
import { runLine, type World } from '../run-against.ts';

afterEach(closeListeners);

const OLD = lineage('old');
const OLD_MASTER = replicaId('orders-1');
const ALONE: Partial<CommandOf<'group.promote'>> = {
  members: [],
  incarnations: [],
  rule: { kind: 'anyOf', k: 0 },
  degraded: true,
  retained: [OLD_MASTER, replicaId('orders-2')],
};
const TAIL: KeptTail = {
  replica: OLD_MASTER,
  node: nodeName('node-b'),
  file: 'tails/orders.resp',
  sha256: 'ab',
  lineage: OLD,
  cut: 1_000n,
  offset: 3_048n,
  bytes: 2_048,
  complete: true,
  writes: 20,
  perhapsExpiries: 0,
  others: 1,
};
const OF_RECOVERY = { recordId: 'orders-adoption', wallMs: 50 };

const fencedAt = (offset: bigint, change: Partial<ServerReport> = {}): ServerReport =>
  report(OLD_MASTER, offset, { role: 'slave', lineage: OLD, ...change });

async function recovered(seen: ServerReport | null) {
  const node = fakeNode();
  must(node.apply(addGroup('orders', 7_401, { restored: { rank: 1, lineages: [OLD], master: OLD_MASTER } })));
  must(node.apply(promote(1, 3, { ...ALONE, cutLineage: OLD })));
  must(node.apply(activate(1)));
  const figures = node.figures();
  node.figures = () => ({ ...figures, reportOf: () => seen });
  node.answer = () => accepted({ kind: 'current', index: node.store.appliedIndex });
  const { url } = await openListener(node);
  const group = () => node.store.groups.get(ORDERS) ?? assert.fail();
  const pollux = (line: string, world: World = {}) =>
    runLine([...line.split(' '), '--cluster', 'main'], {
      ...world,
      env: { POLLUX_NODES: url, POLLUX_TOKEN: TOKEN },
    });
  return {
    node,
    group,
    pollux,
    shown: async () => (await pollux('group tail show orders')).stdout,
    isRetained: () => retainedOf(group()).includes(OLD_MASTER),
    save: (tail: KeptTail) =>
      must(node.apply({ type: 'history.keepTail', ...OF_RECOVERY, tail, detail: '' })),
    failToSave() {
      const step = tailFailureStep({ replica: OLD_MASTER, why: 'backlogTooShort' }, 1_000n);
      must(node.apply({ type: 'history.addStep', ...OF_RECOVERY, ...step, measuredLossBytes: null }));
    },
  };
}

const RESYNC = 'server resync orders orders-1';

test('writes that could not be saved are named, and a script destroys them only with --unsafe', async () => {
  // The node knows of the failure even if the server does not answer it, or has restarted since.
  for (const seen of [fencedAt(3_048n), null, fencedAt(0n, { lineage: lineage('restarted') })]) {
    const tier = await recovered(seen);
    tier.failToSave();
    assert.match(await tier.shown(), /orders-1 .*not saved: backlogTooShort.*only copy/);
    const refused = await tier.pollux(RESYNC);
    assert.match(refused.stderr, /only copy.*pollux server resync orders orders-1 --unsafe --cluster main/s);
    assert.deepEqual([refused.exit, tier.isRetained()], [1, true]);
    assert.deepEqual([(await tier.pollux(`${RESYNC} --unsafe`)).exit, tier.isRetained()], [0, false]);
    assert.match(await tier.shown(), /The writes of orders-1 .* are not saved: backlogTooShort/);
  }
});

test('a copy that is cut short, older than the server, or on a removed node does not count', async () => {
  for (const change of [{ complete: false }, { offset: 2_000n }, { node: nodeName('removed') }]) {
    const tier = await recovered(fencedAt(3_048n));
    tier.save({ ...TAIL, ...change });
    assert.match(await tier.shown(), /orders-1 holds 2 KiB .* not saved/);
    assert.equal((await tier.pollux(RESYNC)).exit, 1);
  }
});

test('a copy is gone after 64 newer ones that were saved before the upgrade to 0.6.0 was finished', async () => {
  for (const [level, expected] of [
    [10, /may have deleted the file/],
    [11, /node-b has saved a copy/],
  ] as const) {
    const tier = await recovered(fencedAt(3_048n));
    const { store } = tier.node;
    store.featureLevel = level;
    tier.save(TAIL);
    const [saved] = store.history.filter(({ tail }) => tail !== null);
    assert.ok(saved !== undefined);
    const ofOtherGroup = { ...saved, group: parseGroupKey('main/other') };
    store.history = [...store.history, ...Array.from({ length: 63 }, () => ofOtherGroup)];
    assert.match(await tier.shown(), /node-b has saved a copy/);
    store.history = [...store.history, ofOtherGroup];
    assert.match(await tier.shown(), expected);
  }
});

test('an old master that has just returned is not released before its writes are read', async () => {
  const tier = await recovered(fencedAt(3_048n, { role: 'master' }));
  assert.match(await tier.shown(), /orders-1 holds 2 KiB .* has not read them yet/);
  assert.deepEqual([(await tier.pollux(RESYNC)).exit, tier.isRetained()], [1, true]);
});

test('a server whose writes are saved, or that has none, is overwritten without a question', async () => {
  for (const [offset, finding] of [
    [3_048n, /orders-1 holds 20 writes that the master lacks, and node-b has saved a copy/],
    [1_000n, /orders-1 holds no write that the master lacks/],
  ] as const) {
    const tier = await recovered(fencedAt(offset));
    tier.save(TAIL);
    assert.match(await tier.shown(), finding);
    assert.deepEqual([(await tier.pollux(RESYNC, { typed: 'n' })).exit, tier.isRetained()], [0, false]);
  }
});

test('where pollux cannot tell, a person is asked, and a script goes on only if the server was examined', async () => {
  for (const [seen, finding, exit] of [
    [null, /orders-1 may hold writes .* not examined it yet, because it does not answer/, 1],
    [fencedAt(1_000n, { role: 'master' }), /orders-1 may hold writes .* is not fenced yet/, 1],
    [fencedAt(0n, { lineage: lineage('restarted') }), /orders-1 may hold writes .* cannot list or save/, 0],
  ] as const) {
    const tier = await recovered(seen);
    assert.match(await tier.shown(), finding);
    const declined = await tier.pollux(RESYNC, { typed: 'n' });
    assert.match(declined.stderr, finding);
    assert.deepEqual([declined.exit, tier.isRetained()], [1, true]);
    const scripted = await tier.pollux(RESYNC);
    assert.match(scripted.stdout + scripted.stderr, finding);
    assert.deepEqual([scripted.exit, tier.isRetained()], [exit, exit === 1]);
  }
});

test('a yes at the terminal confirms the loss of unsaved writes', async () => {
  const tier = await recovered(fencedAt(3_048n));
  assert.deepEqual([(await tier.pollux(RESYNC, { typed: 'y' })).exit, tier.isRetained()], [0, false]);
});

test("neither a later failover nor a resync forgets where the old master's own writes begin", async () => {
  const tier = await recovered(fencedAt(3_048n));
  must(tier.node.apply(fence(2, { reason: 'operatorFailover' })));
  must(tier.node.apply(promote(2, 3, { ...ALONE, cut: 1_500n })));
  must(tier.node.apply(activate(2)));
  assert.match(await tier.shown(), /orders-1 holds 2 KiB /);
  for (const server of ['orders-1', 'orders-2']) await tier.pollux(`server resync orders ${server} --unsafe`);
  assert.deepEqual(retainedOf(tier.group()), []);
  assert.deepEqual(forkAtRestore(tier.group(), OLD_MASTER, fencedAt(3_048n)), {
    epoch: epoch(1),
    cut: 1_000n,
  });
});

test('offsets prove nothing once a failover has chosen a master with other data', async () => {
  const tier = await recovered(fencedAt(1_000n));
  must(tier.node.apply(fence(2, { reason: 'operatorFailover', unsafe: true })));
  must(tier.node.apply(promote(2, 3, { ...ALONE, cut: 0n, cutLineage: lineage('empty'), cutEpoch: null })));
  must(tier.node.apply(activate(2)));
  assert.match(await tier.shown(), /orders-1 may hold writes/);
});

test('only a node that is current says that there are none', async () => {
  const node = fakeNode();
  const { url } = await openListener(node);
  const env = { POLLUX_NODES: url, POLLUX_TOKEN: TOKEN };
  const show = () => runLine(['group', 'tail', 'show', 'orders-a'], { env });
  assert.match((await show()).stdout, /^There are none/);
  node.current = false;
  node.answer = () => refused('noLeader', 'No leader is known.');
  const { stdout, stderr } = await show();
  assert.equal(stdout, '');
  assert.match(stderr, /noLeader/);
});
