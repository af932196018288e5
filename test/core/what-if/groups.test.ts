import assert from 'node:assert/strict';
import { test } from 'node:test';
import { WRITE_POLICIES } from '../../../src/contract/choices.ts';
import { nodeName } from '../../../src/core/primitives/identifiers.ts';
import { survives } from '../../../src/core/promotion/predict.ts';
import { A2, B1, B2, fencing, M, SITE_B, subsets, syncSet } from '../promotion/group-fixture.ts';
import { brief, NODES, present, rowOf, stopOf, view, WALL_MS } from './fixture.ts';

const DEGRADE = { onShortage: 'degrade' } as const;
const traits = (priority: number) => ({
  report: { traits: { version: '7.0.15', clockMs: WALL_MS, priority } },
});

test('a whole group survives what the table of its layout says', () => {
  for (const slaves of subsets([A2, B1, B2]).filter((some) => some.length > 0)) {
    for (const policy of WRITE_POLICIES) {
      const whole = view(slaves, { policy, ...DEGRADE });
      const replicas = whole.group.replicas.map(({ id, site }) => ({ replica: id, site }));
      for (const { failure, outcome } of survives({ replicas, master: M }, policy, 'degrade')) {
        if (failure === 'master and one slave') continue;
        const row = rowOf(whole, failure === 'master' ? 'm' : failure.replace('IDC ', ''));
        const found = {
          zeroLoss: row.outcome === 'failsOver' && row.loss.kind === 'none',
          loss: row.outcome === 'failsOver' && row.loss.kind === 'possible',
          stop: row.outcome === 'staysDown',
          shortage: row.degraded,
          writesGoOn: row.nextMaster?.id === M && !row.degraded,
        }[outcome];
        assert.ok(found, `${slaves} ${policy}, ${failure}: ${outcome}, but ${brief(row)}`);
      }
    }
  }
});

test('offsets that differ by the moment of their probes rank nobody, and a real lag does', () => {
  const behind = (bytes: bigint) => view([A2, B1], {}, { a2: { report: { offset: 100_000_000n - bytes } } });
  assert.equal(brief(rowOf(behind(5_000n), 'm')), 'failsOver masterLost a2|b1');
  assert.equal(brief(rowOf(behind(50_000_000n), 'm')), 'failsOver masterLost b1');
});

test('what an async group loses is its lag, and what is written between two probes', () => {
  const lagging = view([B1], { policy: 'async' }, { b1: { report: { offset: 99_999_000n } } });
  assert.deepEqual(rowOf(lagging, 'm').loss, { kind: 'possible', bytes: 1_103 });
});

test('a slave that is down already leaves no proof', () => {
  const row = rowOf(view([A2, B1], { policy: 'any-one' }, { b1: { isUp: false } }), 'm');
  assert.equal(
    brief(row),
    'staysDown unprovable pollux group failover orders --unsafe --plan --cluster main',
  );
  assert.equal(row.loss.kind, 'ifForced');
});

test('a barred slave is passed over, unless only it can be proven to hold everything', () => {
  assert.equal(brief(rowOf(view([A2, B1], DEGRADE, { a2: traits(0) }), 'm')), 'failsOver masterLost b1');
  assert.equal(
    brief(rowOf(view([B1], DEGRADE, { b1: traits(0) }), 'm')),
    'staysDown barred pollux group failover orders --to b1 --cluster main',
  );
  const { outcome, race } = rowOf(view([A2, B1], { policy: 'any-one' }, { a2: traits(0) }), 'm');
  assert.equal(outcome, 'staysDown');
  assert.match(
    race?.detail ?? '',
    /If a2 is ahead at that moment, it stays down. If b1 is ahead .* it fails over/,
  );
});

test('a stop holds a failover back, also that of the IDC where the successor stands', () => {
  const stopped = (scope: Parameters<typeof stopOf>[0]) => present({ stops: [stopOf(scope)] });
  assert.equal(
    brief(rowOf(view([B1], DEGRADE), 'm', stopped({ kind: 'all' }))),
    'staysDown automaticStopped pollux automation resume --all',
  );
  assert.equal(
    brief(rowOf(view([B1], DEGRADE), 'm', stopped({ kind: 'idc', site: SITE_B }))),
    'staysDown automaticStopped pollux automation resume --idc idc-b',
  );
  assert.equal(rowOf(view([B1], DEGRADE), 'b1', stopped({ kind: 'all' })).outcome, 'goesOn');
});

test('a cool-down waits with silence, but not with a process or an IDC that is gone', () => {
  const cooling = view([A2, B1], {
    ...DEGRADE,
    cooldownMs: 60_000,
    cooldown: { recordId: 'r', sinceWallMs: WALL_MS - 20_000 },
  });
  const earlierFailover = {
    id: 'q',
    group: cooling.group.key,
    reason: 'masterLost',
    epoch: cooling.group.epoch,
    from: null,
    to: null,
    by: 'pollux',
    evidence: [],
    steps: [{ step: 'fencing', wallMs: WALL_MS - 50_000, detail: '' }],
    candidates: [],
    loss: { predictedBytes: 0n, measuredBytes: null },
    tail: null,
    outcome: 'completed',
  } as const;
  const frozen = rowOf(cooling, { failure: 'frozen', target: 'm' }, present({ history: [earlierFailover] }));
  assert.equal(brief(frozen), 'failsOver coolingDown a2|b1 pollux group acknowledge orders --cluster main');
  assert.equal(frozen.pauseMs, 10_100);
  for (const target of ['m', 'idc-a']) assert.equal(rowOf(cooling, target).cause, 'masterLost');
});

test('with a node down, the next IDC takes the majority with it', () => {
  const weak = present({}, ['pollux-w']);
  assert.equal(brief(rowOf(view([A2, B1], DEGRADE), 'idc-a', weak)), 'staysDown noMajority');
  assert.equal(brief(rowOf(view([A2, B1], DEGRADE), 'idc-b', weak)), 'blocked noMajority m');
});

test('a witness without a route confirms the loss of an IDC, but not that of a process', () => {
  const reachedBy = NODES.slice(0, 2);
  const group = view([B1], DEGRADE, { m: { reachedBy }, b1: { reachedBy } });
  assert.equal(brief(rowOf(group, 'idc-a')), 'failsOver masterLost b1');
  assert.equal(brief(rowOf(group, 'm', present({}, ['pollux-b']))).split(' ')[1], 'notConfirmed');
});

test('a cut between the IDCs blocks a group only where neither the leader nor the witness reaches its master', () => {
  const ofIdcs = { reachedBy: [nodeName('pollux-a'), nodeName('pollux-b')] };
  const under = (leader: string | null, seen: object = ofIdcs) =>
    rowOf(
      view([B1], DEGRADE, { m: seen, b1: seen }),
      { failure: 'linkCut' },
      present({ leader: leader === null ? null : nodeName(leader) }),
    );
  assert.equal(brief(under('pollux-b', {})), 'goesOn slaveLost m');
  assert.equal(brief(under('pollux-a')), 'goesOn slaveLost m');
  assert.equal(brief(under('pollux-b')), 'blocked masterInDoubt m');
  assert.match(
    under(null).race?.detail ?? '',
    /If pollux-a wins the election, writes go on.*If pollux-b wins the election, writes are blocked/,
  );
});

test('what pollux does not control, or cannot see, is unknown', () => {
  assert.equal(rowOf(view([B1], { watchOnly: true }), 'm').cause, 'watchOnly');
  assert.equal(rowOf(view([B1], { phase: fencing() }), 'm').cause, 'moving');
  assert.equal(rowOf(view([B1], { kind: 'http' }), { failure: 'diskFull', target: 'm' }).outcome, 'unknown');
});

test('an HTTP broker is missed after its detection time, however it ends', () => {
  assert.equal(rowOf(view([A2, B1], { kind: 'http', detectionMs: 3_000 }), 'm').pauseMs, 3_400);
});

test('a full disk matters only to a server that writes to it', () => {
  const asked = { failure: 'diskFull', target: 'm' } as const;
  const appendOnlyFile = { bytes: 1, baseBytes: 1, isRewriting: false };
  const logged = rowOf(
    view([A2, B1], {}, { m: { report: { disk: { keys: 1, unsavedChanges: 0, appendOnlyFile } } } }),
    asked,
  );
  assert.deepEqual([logged.outcome, logged.race], ['failsOver', null]);
  assert.deepEqual(rowOf(view([A2, B1]), asked).race?.otherOutcomes, ['unaffected']);
});

test('an async group that waits for a majority may lose writes all the same', () => {
  const row = rowOf(view([B1], { policy: 'async' }), 'idc-a', present({}, ['pollux-w']));
  assert.deepEqual([row.cause, row.loss.kind], ['noMajority', 'possible']);
});

test('under degrade, a lost slave leaves although many sync sets are in force, unless all slots are taken', () => {
  const withSets = (count: number) => {
    const syncSets = Array.from({ length: count }, (_, at) => syncSet([B1], 1, { version: at + 1 }));
    return rowOf(view([B1], { ...DEGRADE, syncSets }), 'b1');
  };
  assert.equal(brief(withSets(5)), 'goesOn slaveLost m');
  assert.match(brief(withSets(8)), /^blocked unsettled/);
});
