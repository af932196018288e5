import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, afterEach, describe, test } from 'node:test';
import { nodeName } from '../../src/core/primitives/identifiers.ts';
import { accepted, refused } from '../../src/core/primitives/refusal.ts';
import { TierMark, tieToTier } from '../../src/main/tier-ties.ts';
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
    autoDeclare = false,
  ) {
    const seen = { bound: [] as string[], printed: [] as string[], fatal: [] as string[] };
    const sha256 = createHash('sha256').update(TOKEN).digest('hex');
    untie = tieToTier({
      nodeApi,
      node: SELF,
      directoryId: 'directory-1',
      dataDirectory: directory,
      autoDeclare,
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
    const nodeApi = fakeNode();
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

  test('--auto-declare allows undeclared consumer groups in a tier that refused them', async () => {
    const strict = fakeNode();
    strict.store.refusesUndeclared = true;
    strict.answer = () => accepted({ kind: 'current', index: 1 });
    tie(strict, undefined, true);
    await eventually('they are allowed', () => !strict.store.refusesUndeclared);
    assert.equal(strict.store.changes.at(-1)?.by, '--auto-declare of node-a');
  });

  test('a mark that is refused is asked for again', async () => {
    const nodeApi = fakeNode();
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
    const nodeApi = fakeNode();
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
    const nodeApi = fakeNode();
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
    const seen = tie(fakeNode(), async () => {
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
