import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, afterEach, describe, test } from 'node:test';
import { nodeName } from '../../src/core/primitives/identifiers.ts';
import { accepted, refused } from '../../src/core/primitives/refusal.ts';
import { FEATURE_LEVEL } from '../../src/core/state/state-parts.ts';
import { MARK_LOOK_INTERVAL_MS, TierMark, tieToTier } from '../../src/main/tier-ties.ts';
import { FakeNode, fakeNode, TOKEN } from '../http/fake-node.ts';
import { recordingLogger } from '../platform/recording-logger.ts';
import { eventually } from '../support/eventually.ts';

describe('tier ties', () => {
  const directory = mkdtempSync(join(tmpdir(), 'pollux-ties-'));
  after(() => rmSync(directory, { recursive: true, force: true }));

  const SELF = nodeName('node-a');
  let untie: () => void = () => undefined;
  afterEach(() => untie());

  function tie(
    nodeApi: FakeNode,
    bind: (tierId: string) => Promise<void> = async () => undefined,
    ownTierId = 'another tier',
    autoDeclare = false,
  ) {
    const seen = { bound: [] as string[], printed: [] as string[], fatal: [] as string[] };
    const sha256 = createHash('sha256').update(TOKEN).digest('hex');
    untie = tieToTier({
      nodeApi,
      node: SELF,
      directoryId: 'directory-1',
      dataDirectory: directory,
      ownTierId,
      autoDeclare,
      peers: () => nodeApi.peers,
      bindTier: (tierId) => {
        seen.bound.push(tierId);
        return bind(tierId);
      },
      candidate: {
        plain: TOKEN,
        isMade: true,
        record: { id: 'token-1', sha256, role: 'operator', createdWallMs: 0 },
      },
      isTerminal: true,
      print: (line) => seen.printed.push(line),
      onFatal: (message) => seen.fatal.push(message),
      logger: recordingLogger(),
    });
    return seen;
  }

  test('once the tier is known, the directory is bound, the token printed once, and the mark left', async () => {
    const nodeApi = fakeNode(0);
    nodeApi.current = false;
    const seen = tie(nodeApi);
    await eventually('the directory is bound', () => seen.bound.length > 0);
    assert.deepEqual(nodeApi.submitted, [], 'a node that may be behind asks for nothing');
    nodeApi.current = true;
    await eventually('the mark is left', () => nodeApi.store.joined.get(SELF) === 'directory-1');
    assert.deepEqual(seen.bound, ['tier-1']);
    assert.equal(seen.printed.length, 1);
    assert.equal(nodeApi.submitted.length, 1);
    assert.deepEqual(seen.fatal, []);
  });

  test('the founder raises the level once all members are connected and know it, and nobody else does', async () => {
    const current = { connected: true, release: '1.2.3', featureLevel: FEATURE_LEVEL };
    const other = nodeName('node-b');
    const witness = nodeName('node-w');
    const nodeApi = fakeNode(0);
    nodeApi.peers = new Map([[other, current]]);
    tie(nodeApi, undefined, 'tier-1');
    await eventually('the mark is left', () => nodeApi.store.joined.has(SELF));
    await new Promise((done) => setTimeout(done, 2 * MARK_LOOK_INTERVAL_MS));
    assert.equal(nodeApi.store.featureLevel, 0, 'one is missing');
    nodeApi.peers = new Map([other, witness].map((name) => [name, current]));
    await eventually('the level is raised', () => nodeApi.store.featureLevel === FEATURE_LEVEL);
    assert.equal(nodeApi.store.refusesUndeclared, true);

    untie();
    const joined = fakeNode(0);
    joined.peers = nodeApi.peers;
    tie(joined, undefined, 'the tier that it would have founded');
    await eventually('the mark is left', () => joined.store.joined.has(SELF));
    await new Promise((done) => setTimeout(done, 2 * MARK_LOOK_INTERVAL_MS));
    assert.equal(joined.store.featureLevel, 0);
  });

  test('--auto-declare allows undeclared consumer groups, in a new tier and in one that refused them', async () => {
    const founder = fakeNode(0);
    const current = { connected: true, release: '1.2.3', featureLevel: FEATURE_LEVEL };
    founder.peers = new Map(['node-b', 'node-w'].map((name) => [nodeName(name), current]));
    founder.answer = () => accepted({ kind: 'current', index: 1 });
    tie(founder, undefined, 'tier-1', true);
    await eventually('the level is raised', () => founder.store.featureLevel === FEATURE_LEVEL);
    assert.deepEqual([founder.store.refusesUndeclared, founder.store.changes], [false, []]);

    untie();
    const strict = fakeNode(0);
    strict.apply({ type: 'tier.raiseLevel', level: FEATURE_LEVEL, refusesUndeclared: true });
    strict.answer = founder.answer;
    tie(strict, undefined, 'another tier', true);
    await eventually('they are allowed', () => !strict.store.refusesUndeclared);
    assert.equal(strict.store.changes.at(-1)?.by, '--auto-declare of node-a');
  });

  test('a mark that is refused is asked for again', async () => {
    const nodeApi = fakeNode(0);
    let refusals = 0;
    const take = nodeApi.submit.bind(nodeApi);
    nodeApi.submit = async (request) => {
      refusals += 1;
      return refusals === 1 ? refused('noLeader', 'not yet') : take(request);
    };
    tie(nodeApi);
    await eventually('the mark is left', () => nodeApi.store.joined.has(SELF));
    assert.equal(refusals, 2);
  });

  test('a node that finds the mark of another directory has lost its disk', async () => {
    const nodeApi = fakeNode(0);
    nodeApi.store.joined.set(SELF, 'directory-0');
    nodeApi.answer = () => accepted({ kind: 'current', index: 1 });
    const seen = tie(nodeApi);
    await eventually('it ends', () => seen.fatal.length > 0);
    assert.match(seen.fatal.join(), /node-a has taken part in this tier before/);
    assert.deepEqual(
      nodeApi.submitted.map(({ type }) => type),
      ['readBarrier'],
    );
  });

  test('a node that was let in again finds the mark of its former directory until it has caught up', async () => {
    const nodeApi = fakeNode(0);
    nodeApi.store.joined.set(SELF, 'directory-0');
    let looks = 0;
    nodeApi.answer = () => {
      looks += 1;
      if (looks === 1) return refused('noLeader', 'not yet');
      nodeApi.store.joined.set(SELF, 'directory-1');
      return accepted({ kind: 'current', index: 7 });
    };
    const seen = tie(nodeApi);
    await eventually('it has asked twice', () => looks === 2);
    await new Promise((done) => setTimeout(done, 150));
    assert.deepEqual([seen.fatal, looks], [[], 2]);
  });

  test('a directory of another tier ends the process', async () => {
    const seen = tie(fakeNode(0), async () => {
      throw new Error('the directory belongs to tier-0');
    });
    await eventually('it ends', () => seen.fatal.length > 0);
    assert.match(seen.fatal.join(), /belongs to tier-0/);
  });

  test('without a tier nothing is done', (context) => {
    context.mock.timers.enable({ apis: ['setInterval'] });
    const nodeApi = new FakeNode();
    const seen = tie(nodeApi);
    context.mock.timers.tick(10_000);
    assert.deepEqual([seen.bound, seen.printed, nodeApi.submitted], [[], [], []]);
    untie();
  });
});

describe('tier mark', () => {
  const SELF = nodeName('node-a');
  const knowing = (directoryId: string | null, tierId: string | null = 'tier-1') => ({
    tierId,
    joined: new Map(directoryId === null ? [] : [[SELF, directoryId]]),
  });
  const current = accepted({ kind: 'current', index: 7 } as const);
  const barrier = { type: 'readBarrier' } as const;

  test('a mark is left by a node that is current, once in a while, until it is there', () => {
    const mark = new TierMark({ node: SELF, directoryId: 'own' });
    assert.equal(mark.look(knowing(null, null), true, 0), 'wait');
    assert.equal(mark.look(knowing(null), false, 0), 'wait');
    const command = { type: 'member.join', node: SELF, directoryId: 'own' };
    assert.deepEqual(mark.look(knowing(null), true, 0), { type: 'propose', command });
    assert.equal(mark.look(knowing(null), true, 499), 'wait');
    assert.deepEqual(mark.look(knowing(null), true, 500), { type: 'propose', command });
    assert.equal(mark.look(knowing('own'), true, 501), 'done');
  });

  test('the mark of another directory counts only once the node has caught up', () => {
    const mark = new TierMark({ node: SELF, directoryId: 'own' });
    assert.deepEqual(mark.look(knowing('former'), true, 0), barrier);
    assert.equal(mark.isOfAnother(barrier, refused('noLeader', 'not yet'), knowing('former')), false);
    assert.equal(mark.isOfAnother(barrier, current, knowing('own')), false);
    assert.equal(mark.isOfAnother(barrier, current, knowing('former')), true);
  });
});
