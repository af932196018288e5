import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  epoch,
  groupKey,
  groupName,
  incarnation,
  lineage,
  MAX_EPOCH,
  nodeName,
  replicaId,
  siteName,
} from '../../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../../src/core/primitives/limits.ts';
import { encodeCommand } from '../../../../src/core/state/command-codec.ts';
import { applyCommand } from '../apply-command.ts';
import {
  activate,
  changeSyncSet,
  currentMaster,
  declared,
  fence,
  type Ledger,
  MAIN,
  member,
  ORDERS,
  promote,
  set,
} from '../ledger.ts';

describe('group fence', () => {
  test('fencing keeps epoch and master of the epoch that ends', () => {
    const ledger = currentMaster().accept(fence(2, { preferred: replicaId('orders-2') }));
    const group = ledger.group();
    assert.deepEqual([group.epoch, group.master], [1, 'orders-1']);
    assert.deepEqual(group.phase, {
      kind: 'fencing',
      epoch: 2,
      reason: 'masterLost',
      recordId: 'move-2',
      preferred: 'orders-2',
      unsafe: false,
    });
    const record = ledger.record('move-2');
    assert.deepEqual([record.from, record.to, record.outcome], ['orders-1', null, 'running']);
  });

  test('the epoch is exactly one above the highest ever given out', () => {
    const ledger = currentMaster();
    ledger.refuse(fence(1), 'staleEpoch');
    ledger.refuse(fence(3), 'staleEpoch');
    ledger.refuse(fence(3, { expectedEpoch: epoch(1) }), 'staleEpoch');
    ledger.refuse(fence(2, { expectedEpoch: epoch(0) }), 'staleEpoch');
    ledger.accept(fence(2));
    ledger.refuse(fence(2, { recordId: 'late', reason: 'operatorFailover' }), 'staleEpoch');
    ledger.accept(fence(3, { reason: 'promotionFailed' }));
  });

  test('the last epoch is the last', () => {
    const ledger = currentMaster();
    ledger.store.groups.set(ORDERS, { ...ledger.group(), epoch: epoch(MAX_EPOCH - 1) });
    ledger.accept(fence(MAX_EPOCH));
    const beyond = fence(MAX_EPOCH + 1, { reason: 'promotionFailed' });
    assert.throws(() => encodeCommand(beyond), /epoch/);
    const result = applyCommand(ledger.store, beyond, { index: ledger.store.appliedIndex + 1, term: 1 });
    assert.ok(!result.ok && result.refusal.code === 'limitReached');
  });

  test('fencing again supersedes the record of the phase under way', () => {
    for (const ledger of [
      currentMaster().accept(fence(2)),
      currentMaster().accept(fence(2), promote(2, 2)),
    ]) {
      ledger.accept(fence(3, { reason: 'promotionFailed', wallMs: 35 }));
      const record = ledger.record('move-2');
      assert.equal(record.outcome, 'superseded');
      assert.deepEqual(record.steps.at(-1), {
        step: 'superseded',
        wallMs: 35,
        detail: 'by move-3: promotionFailed',
      });
      assert.equal(ledger.record('move-3').outcome, 'running');
      assert.deepEqual([ledger.group().epoch, ledger.group().master], [1, 'orders-1']);
    }
  });

  test('a promotion that ends without an epoch is remembered with its process, its place and whom it let in', () => {
    const ledger = currentMaster().accept(fence(2), promote(2, 2, { cut: 1_500n }));
    ledger.accept(fence(3, { reason: 'promotionFailed' }));
    assert.deepEqual(ledger.group().givenUp, [
      {
        epoch: 2,
        candidate: 'orders-2',
        incarnation: 'run-2',
        cut: 1_500n,
        cutLineage: 'lineage-1',
        cutEpoch: 1,
        members: [
          { replica: 'orders-1', incarnation: 'run-1' },
          { replica: 'orders-3', incarnation: 'run-3' },
        ],
        lineage: null,
      },
    ]);
    ledger.accept(fence(4, { reason: 'promotionFailed' }));
    assert.equal(ledger.group().givenUp.length, 1, 'nothing was promoted meanwhile');
  });

  test('aborted promotions are remembered up to their limit, oldest dropped first', () => {
    const ledger = currentMaster();
    // Nothing can be acknowledged under these, so their rules do not pile up.
    const none = { members: [], rule: { kind: 'anyOf', k: 1 }, cutEpoch: epoch(1) } as const;
    ledger.accept(fence(2));
    for (let number = 2; number <= LIMITS.abortedPromotions + 3; number += 1) {
      ledger.accept(promote(number, 2, none), fence(number + 1, { reason: 'promotionFailed' }));
    }
    const { givenUp } = ledger.group();
    assert.equal(givenUp.length, LIMITS.abortedPromotions);
    assert.deepEqual([givenUp[0]?.epoch, givenUp.at(-1)?.epoch], [4, LIMITS.abortedPromotions + 3]);
  });

  test('out of a phase lead only its failure and an operator', () => {
    const ledger = declared();
    for (const reason of ['masterLost', 'masterRestarted', 'switchover'] as const) {
      ledger.refuse(fence(2, { reason }), 'busy', 'reason');
    }
    ledger.refuse(fence(2, { reason: 'adoption' }), 'invalidRequest', 'reason');
    ledger.accept(fence(2, { reason: 'operatorFailover', unsafe: true }));
    currentMaster().refuse(fence(2, { reason: 'promotionFailed' }), 'staleEpoch');
    currentMaster().refuse(fence(2, { reason: 'adoption' }), 'invalidRequest', 'reason');
  });

  test('group, preferred replica and record have to fit', () => {
    const ledger = currentMaster();
    ledger.refuse(fence(2, { key: groupKey(MAIN, groupName('stock')) }), 'unknownGroup', 'key');
    ledger.refuse(fence(2, { preferred: replicaId('orders-9') }), 'unknownReplica', 'preferred');
    ledger.refuse(fence(2, { recordId: 'orders-adoption' }), 'duplicateName', 'recordId');
  });

  test('a long answer of a server is cut and holds no failover up', () => {
    const ledger = currentMaster().accept(fence(2), promote(2, 2));
    const note = 'x'.repeat(LIMITS.textCharacters + 1);
    const { steps } = ledger.accept(fence(3, { reason: 'promotionFailed', note })).record('move-3');
    assert.equal(steps[0]?.detail.length, LIMITS.textCharacters);
  });

  test('evidence is kept up to its limit, long details are cut', () => {
    const line = {
      node: nodeName('node-b'),
      site: siteName('idc-b'),
      verdict: 'dead' as const,
      detail: 'x'.repeat(LIMITS.textCharacters + 1),
      wallMs: 5,
    };
    const evidence = Array.from({ length: LIMITS.evidencePerRecord + 1 }, () => line);
    const record = currentMaster().accept(fence(2, { evidence })).record('move-2');
    assert.equal(record.evidence.length, LIMITS.evidencePerRecord);
    assert.equal(record.evidence[0]?.detail.length, LIMITS.textCharacters);
  });

  test('a stop that was committed first holds an automatic move; an operator, and a phase under way, go on', () => {
    const stop = {
      type: 'automatic.stop',
      stop: {
        scope: { kind: 'group', group: ORDERS },
        by: 'eve',
        reason: '',
        sinceWallMs: 1,
        untilWallMs: null,
      },
    } as const;
    currentMaster().accept(stop).refuse(fence(2), 'automaticStopped');
    currentMaster().accept(stop, fence(2, { reason: 'operatorFailover' }));
    currentMaster().accept(fence(2), stop, fence(3, { reason: 'promotionFailed' }));
  });
});

describe('group promote', () => {
  const fenced = (): Ledger => currentMaster().accept(fence(2));
  const raiseFloor = (floor: bigint) =>
    ({ type: 'group.raiseFloor', key: ORDERS, epoch: epoch(1), floor }) as const;

  test('a promotion adds the rule of the new epoch to those in force', () => {
    const candidates = [
      {
        replica: replicaId('orders-2'),
        site: siteName('idc-a'),
        offset: 1_000n,
        epoch: epoch(1),
        chosen: true,
        detail: 'the highest offset',
      },
    ];
    const ledger = fenced().accept(promote(2, 2, { candidates }));
    const group = ledger.group();
    assert.deepEqual(group.phase, {
      kind: 'promoting',
      epoch: 2,
      reason: 'masterLost',
      recordId: 'move-2',
      candidate: 'orders-2',
      incarnation: 'run-2',
      cut: 1_000n,
      cutLineage: 'lineage-1',
      cutEpoch: 1,
    });
    assert.deepEqual([group.epoch, group.master], [1, 'orders-1']);
    assert.deepEqual(
      group.syncSets.map((set) => [set.version, set.epoch, set.author]),
      [
        [1, 1, 'pollux'],
        [2, 2, 'pollux'],
      ],
    );
    const record = ledger.record('move-2');
    assert.equal(record.to, 'orders-2');
    assert.deepEqual(record.candidates, candidates);
    assert.deepEqual(
      record.steps.map(({ step }) => step),
      ['fencing', 'promoting'],
    );
  });

  test('it comes only out of fencing for the same epoch', () => {
    currentMaster().refuse(promote(2, 2), 'staleEpoch');
    fenced().refuse(promote(1, 2), 'staleEpoch');
    fenced().refuse(promote(3, 2), 'staleEpoch');
    fenced().accept(promote(2, 2)).refuse(promote(2, 3), 'staleEpoch');
  });

  test('the processes of members are taken in with it', () => {
    const members = [{ ...member(3), incarnation: incarnation('run-3b') }];
    const incarnations = [{ replica: replicaId('orders-3'), incarnation: incarnation('run-3b') }];
    const group = fenced()
      .accept(promote(2, 2, { members, incarnations }))
      .group();
    assert.deepEqual(
      group.replicas.map((replica) => replica.incarnation),
      ['run-1', 'run-2', 'run-3b'],
    );
  });

  test('members are other replicas, once each, as the process that is taken in', () => {
    const ledger = fenced();
    const stranger = { ...member(3), replica: replicaId('orders-9') };
    ledger.refuse(promote(2, 2, { candidate: replicaId('orders-9') }), 'unknownReplica', 'candidate');
    ledger.refuse(promote(2, 2, { members: [stranger] }), 'unknownReplica', 'members.0.replica');
    ledger.refuse(promote(2, 2, { members: [member(1), member(2)] }), 'invalidRequest', 'members.1.replica');
    ledger.refuse(promote(2, 2, { members: [member(1), member(1)] }), 'invalidRequest', 'members.1.replica');
    const restarted = { ...member(3), incarnation: incarnation('run-3b') };
    ledger.refuse(promote(2, 2, { members: [restarted] }), 'invalidRequest', 'members.0.incarnation');
    const named = { replica: replicaId('orders-2'), incarnation: incarnation('run-2b') };
    ledger.refuse(promote(2, 2, { incarnations: [named] }), 'invalidRequest', 'incarnation');
    const known = { replica: replicaId('orders-3'), incarnation: incarnation('run-3') };
    ledger.refuse(
      promote(2, 2, { incarnations: [known, known] }),
      'invalidRequest',
      'incarnations.1.replica',
    );
    ledger.refuse(
      promote(2, 2, { incarnations: [{ ...known, replica: stranger.replica }] }),
      'unknownReplica',
      'incarnations.0.replica',
    );
  });

  test('the place of the cut is one that the group remembers, and so are the lineages that were found out', () => {
    const ledger = fenced().accept(promote(2, 2), fence(3, { reason: 'promotionFailed' }));
    ledger.refuse(promote(3, 2, { cutEpoch: epoch(3) }), 'invalidRequest', 'cutEpoch');
    const branch = (number: number, name: string) => ({ epoch: epoch(number), lineage: lineage(name) });
    ledger.refuse(promote(3, 2, { branches: [branch(1, 'x')] }), 'invalidRequest', 'branches.0.epoch');
    ledger.accept(promote(3, 2, { cutEpoch: epoch(2), branches: [branch(2, 'x')] }));
    assert.deepEqual(
      ledger.group().givenUp.map((promotion) => [promotion.epoch, promotion.lineage]),
      [[2, 'x']],
    );
    ledger.accept(fence(4, { reason: 'promotionFailed' }));
    ledger.accept(promote(4, 2, { cutEpoch: null, branches: [branch(2, 'y'), branch(3, 'z')] }));
    assert.deepEqual(
      ledger.group().givenUp.map((promotion) => promotion.lineage),
      ['x', 'z'],
      'what was found first stays',
    );
  });

  test('k may exceed the members, which blocks acknowledgements, but not what a group can have', () => {
    const ledger = fenced();
    const tooMany = { kind: 'anyOf', k: LIMITS.replicasPerGroup + 1 } as const;
    ledger.refuse(promote(2, 2, { rule: tooMany }), 'limitReached', 'rule.k');
    ledger.accept(promote(2, 2, { members: [], rule: { kind: 'anyOf', k: 2 } }));
  });

  test('an offset below the floor of the same lineage is not promoted, unless an operator accepts the loss', () => {
    const beyond = (unsafe: boolean) =>
      currentMaster().accept(raiseFloor(1_001n), fence(2, { unsafe, reason: 'operatorFailover' }));
    beyond(false).refuse(promote(2, 2), 'unprovable', 'cut');
    beyond(false).accept(promote(2, 2, { cut: 1_001n }));
    beyond(false).accept(promote(2, 2, { cutLineage: lineage('another') }));
    beyond(true).accept(promote(2, 2));
  });

  test('where no acknowledgement is asked for, the floor promises nothing', () => {
    const rule = { kind: 'anyOf', k: 0 } as const;
    const ledger = declared().accept(promote(1, 1, { rule }), activate(1), raiseFloor(2_000n), fence(2));
    ledger.accept(promote(2, 2));
  });

  test('a promotion leaves rules behind that nothing could be acknowledged under, so they never pile up', () => {
    const ledger = currentMaster();
    const none = { members: [], rule: { kind: 'anyOf', k: 1 } } as const;
    for (let at = 2; at < 2 + LIMITS.rulesInForce; at += 1)
      ledger.accept(fence(at), promote(at, (at % 2) + 1, none), activate(at));
    assert.deepEqual(
      ledger.group().syncSets.map((set) => set.version),
      [1, LIMITS.rulesInForce + 1],
    );
  });

  test('rules in force are limited; an unsafe promotion gives up the oldest', () => {
    const ledger = currentMaster();
    for (let version = 1; version < LIMITS.rulesInForce; version += 1)
      ledger.accept(changeSyncSet(1, version));
    ledger.accept(fence(2)).refuse(promote(2, 2), 'limitReached');
    const result = applyCommand(ledger.store, promote(2, 2), {
      index: ledger.store.appliedIndex + 1,
      term: 1,
    });
    assert.match(result.ok ? '' : result.refusal.message, /pollux group failover orders .*--unsafe/);
    ledger.accept(fence(3, { reason: 'operatorFailover', unsafe: true }));
    ledger.accept(promote(3, 2, { cutEpoch: epoch(1) }));
    assert.deepEqual(
      ledger.group().syncSets.map((set) => set.version),
      [2, 3, 4, 5, 6, 7, 8, 9],
    );
  });

  test('candidates on the record are limited', () => {
    const line = {
      replica: replicaId('orders-2'),
      site: siteName('idc-a'),
      offset: 1n,
      epoch: epoch(1),
      chosen: false,
      detail: '',
    };
    const candidates = Array.from({ length: LIMITS.replicasPerGroup + 1 }, () => line);
    fenced().refuse(promote(2, 2, { candidates }), 'limitReached', 'candidates');
  });

  test('nobody is promoted automatically in an IDC that is stopped, but for the master itself', () => {
    const stop = {
      type: 'automatic.stop',
      stop: {
        scope: { kind: 'idc', site: siteName('idc-b') },
        by: 'eve',
        reason: '',
        sinceWallMs: 1,
        untilWallMs: null,
      },
    } as const;
    const inB =
      currentMaster()
        .group()
        .replicas.findIndex(({ site }) => site === 'idc-b') + 1;
    currentMaster().accept(fence(2), stop).refuse(promote(2, inB), 'automaticStopped', 'candidate');
    currentMaster().accept(fence(2, { reason: 'operatorFailover' }), stop, promote(2, inB));
    const other = currentMaster().accept(
      fence(2, { reason: 'operatorFailover' }),
      promote(2, inB),
      activate(2),
      fence(3),
      stop,
    );
    other.accept(promote(3, inB));
  });

  test('a weaker rule is not begun with where an operator has taken that back meanwhile', () => {
    const block = set({ onShortage: 'block' });
    const ledger = currentMaster().accept(block, fence(2));
    ledger.refuse(promote(2, 2, { degraded: true }), 'staleEpoch');
    ledger.accept(promote(2, 2, { degraded: false }));
  });
});

describe('group activate', () => {
  test('the candidate reigns from the cut, as the process that was read; the floor says no more than before', () => {
    const ledger = currentMaster().accept({
      type: 'group.raiseFloor',
      key: ORDERS,
      epoch: epoch(1),
      floor: 1_500n,
    });
    ledger.accept(fence(2), promote(2, 2, { cut: 1_600n, incarnation: incarnation('run-2b') }), activate(2));
    const group = ledger.group();
    assert.deepEqual([group.epoch, group.master, group.floor], [2, 'orders-2', 1_500n]);
    assert.deepEqual(group.phase, { kind: 'active' });
    assert.deepEqual(group.reigns.at(-1), {
      epoch: 2,
      master: 'orders-2',
      incarnation: 'run-2b',
      lineage: 'lineage-2',
      cut: 1_600n,
    });
    assert.equal(group.replicas[1]?.incarnation, 'run-2b');
    assert.equal(group.syncSets.length, 2);
    const record = ledger.record('move-2');
    assert.equal(record.outcome, 'completed');
    assert.deepEqual(
      record.steps.map(({ step }) => step),
      ['fencing', 'promoting', 'active'],
    );
  });

  test('it comes only out of promoting for the same epoch', () => {
    declared().refuse(activate(1), 'staleEpoch');
    currentMaster().refuse(activate(1), 'staleEpoch');
    currentMaster().accept(fence(2), promote(2, 2)).refuse(activate(1), 'staleEpoch');
    currentMaster()
      .accept(fence(2), promote(2, 2), fence(3, { reason: 'promotionFailed' }))
      .refuse(activate(2), 'staleEpoch');
  });

  test('a floor above an unsafe cut does not outlive it', () => {
    const ledger = currentMaster().accept(
      { type: 'group.raiseFloor', key: ORDERS, epoch: epoch(1), floor: 5_000n },
      fence(2, { unsafe: true }),
      promote(2, 2),
      activate(2),
    );
    assert.equal(ledger.group().floor, 1_000n);
  });

  test('a master that is reinstated is recorded as that', () => {
    const ledger = currentMaster().accept(fence(2), promote(2, 1), activate(2, { reinstated: true }));
    assert.equal(ledger.record('move-2').outcome, 'reinstated');
  });

  const reigns = (ledger: ReturnType<typeof currentMaster>) =>
    ledger.group().reigns.map(({ epoch: number, lineage: name, cut }) => [number, name, cut]);

  test('an aborted promotion, whose stream the epoch goes on from, was an epoch; others are forgotten', () => {
    const ledger = currentMaster().accept(fence(2), promote(2, 2), fence(3, { reason: 'promotionFailed' }));
    ledger.accept(
      promote(3, 3, { cutEpoch: epoch(1), cut: 1_100n }),
      fence(4, { reason: 'promotionFailed' }),
    );
    const branches = [{ epoch: epoch(2), lineage: lineage('branch') }];
    ledger.accept(promote(4, 2, { cutEpoch: epoch(2), cut: 1_200n, branches }), activate(4));
    assert.deepEqual(reigns(ledger), [
      [1, 'lineage-1', 1_000n],
      [2, 'branch', 1_000n],
      [4, 'lineage-4', 1_200n],
    ]);
    assert.deepEqual(ledger.group().reigns[1]?.incarnation, 'run-2');
    assert.deepEqual(ledger.group().givenUp, []);
  });

  test('an epoch that goes on past an aborted promotion forgets it', () => {
    const ledger = currentMaster().accept(fence(2), promote(2, 2), fence(3, { reason: 'promotionFailed' }));
    ledger.accept(promote(3, 3, { cutEpoch: epoch(1), cut: 1_100n }), activate(3));
    assert.deepEqual(
      reigns(ledger).map(([number]) => number),
      [1, 3],
    );
    assert.deepEqual(ledger.group().givenUp, []);
  });

  test('where nobody knows what an epoch goes on from, the history begins with it', () => {
    const ledger = currentMaster().accept(fence(2, { unsafe: true }), promote(2, 2, { cutEpoch: null }));
    ledger.accept(activate(2));
    assert.deepEqual(reigns(ledger), [[2, 'lineage-2', 1_000n]]);
    const lost = currentMaster().accept(fence(2), promote(2, 2, { cutEpoch: null }));
    lost.accept(fence(3, { reason: 'promotionFailed' }));
    const branches = [{ epoch: epoch(2), lineage: lineage('branch') }];
    lost.accept(promote(3, 2, { cutEpoch: epoch(2), branches }), activate(3));
    assert.deepEqual(
      reigns(lost).map(([number]) => number),
      [2, 3],
    );
  });

  test('reigns are remembered up to their limit, newest last', () => {
    const ledger = currentMaster();
    for (let number = 2; number <= LIMITS.epochsPerGroup + 2; number += 1) {
      ledger.accept(fence(number), promote(number, 1 + (number % 3)), activate(number));
      const keepFrom = ledger.group().syncSets.at(-1)?.version ?? 0;
      ledger.accept({ type: 'group.settleRules', key: ORDERS, epoch: epoch(number), keepFrom });
    }
    const { reigns } = ledger.group();
    assert.equal(reigns.length, LIMITS.epochsPerGroup);
    assert.deepEqual([reigns[0]?.epoch, reigns.at(-1)?.epoch], [3, LIMITS.epochsPerGroup + 2]);
  });
});
