import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { epoch, replicaId, siteName } from '../../../src/core/primitives/identifiers.ts';
import { chooseCandidate } from '../../../src/core/promotion/candidates.ts';
import { predictSet, type SurvivalRow, survives } from '../../../src/core/promotion/predict.ts';
import type { WritePolicy } from '../../../src/core/state/state.ts';
import type { OnShortage } from '../../../src/core/state/state-parts.ts';
import {
  A2,
  B1,
  B2,
  fencing,
  group,
  M,
  processOf,
  read,
  SITE_A,
  SITE_B,
  subsets,
  syncSet,
} from './group-fixture.ts';

describe('predict', () => {
  test('provable, and by whom', () => {
    const prediction = predictSet(group(), [read(B1, 10n), read(B2, 12n)]);
    assert.ok(prediction.provable);
    const { candidates, ...said } = prediction;
    assert.deepEqual(said, { provable: true, members: [B2, B1], nothingPromised: false, furthest: [B2] });
    assert.deepEqual(
      candidates.map(({ replica, offset }) => [replica, offset]),
      [
        [B1, 10n],
        [B2, 12n],
        ['m', null],
        [A2, null],
      ],
    );
    const even = predictSet(group(), [read(B1, 12n), read(B2, 12n)]);
    assert.deepEqual(even.provable && [...even.furthest].sort(), [B1, B2]);
  });

  test('not provable says what is missing and who does not count', () => {
    const prediction = predictSet(group(), [read(B1, 10n), read(B2, 10n, { incarnation: processOf(B2, 2) })]);
    assert.ok(!prediction.provable);
    assert.match(prediction.detail, /2 must be read; not read: a2, b2; b2: it was restarted/);
    assert.match(prediction.detail, /m: does not answer; a2: does not answer$/);
    assert.equal(prediction.bestOffset, 10n);
    assert.deepEqual(prediction.missing, ['m', A2, B2]);
  });

  test('async promises nothing but still needs somebody', () => {
    const async = group({ syncSets: [syncSet([A2, B1], 0)], policy: 'async' });
    assert.equal(predictSet(async, []).provable, false);
    const prediction = predictSet(async, [read(B1, 1n)]);
    assert.ok(prediction.provable && prediction.nothingPromised);
    assert.deepEqual(prediction.members, [B1]);
  });

  test('before the first epoch everybody must be there', () => {
    const young = group({ reigns: [], syncSets: [], master: null, epoch: epoch(0) });
    assert.equal(predictSet(young, [read(A2, 1n)]).provable, false);
  });

  test('what is predicted provable, with offsets that only grow, is then chosen', () => {
    for (const present of subsets([A2, B1, B2])) {
      for (let k = 1; k <= 3; k += 1) {
        const of = group({ syncSets: [syncSet([A2, B1, B2], k)] });
        const prediction = predictSet(
          of,
          present.map((id) => read(id, 10n)),
        );
        const choice = chooseCandidate({
          group: { ...of, phase: fencing() },
          reads: present.map((id) => read(id, 20n)),
          collectionOver: true,
        });
        assert.equal(choice.kind === 'promote', prediction.provable, `${present.join()} k=${k}`);
      }
    }
  });
});

describe('survival', () => {
  const twoAndTwo = [
    { replica: M, site: SITE_A },
    { replica: A2, site: SITE_A },
    { replica: B1, site: SITE_B },
    { replica: B2, site: SITE_B },
  ];
  const twoAndOne = twoAndTwo.slice(0, 3);
  const oneAndOne = [twoAndTwo[0], twoAndTwo[2]].filter((replica) => replica !== undefined);

  const rows = (
    replicas: typeof twoAndTwo,
    policy: WritePolicy,
    onShortage: OnShortage = 'block',
  ): SurvivalRow[] => survives({ replicas, master: M }, policy, onShortage);
  const outcomes = (replicas: typeof twoAndTwo, policy: WritePolicy): string[] =>
    rows(replicas, policy).map((row) => row.outcome);
  const rowOf = (all: readonly SurvivalRow[], failure: string): SurvivalRow => {
    const row = all.find((one) => one.failure === failure);
    assert.ok(row !== undefined, failure);
    return row;
  };

  test('rows come in the order of the table', () => {
    assert.deepEqual(
      rows(twoAndTwo, 'all').map((row) => row.failure),
      ['master', 'master and one slave', 'IDC idc-a', 'IDC idc-b'],
    );
  });

  test('2+2: every cell of the published table', () => {
    assert.deepEqual(outcomes(twoAndTwo, 'async'), ['loss', 'loss', 'loss', 'writesGoOn']);
    assert.deepEqual(outcomes(twoAndTwo, 'any-one'), ['zeroLoss', 'stop', 'stop', 'writesGoOn']);
    assert.deepEqual(outcomes(twoAndTwo, 'cross-idc'), ['zeroLoss', 'zeroLoss', 'zeroLoss', 'shortage']);
    assert.deepEqual(outcomes(twoAndTwo, 'all'), ['zeroLoss', 'zeroLoss', 'zeroLoss', 'shortage']);
    assert.deepEqual(outcomes(twoAndTwo, 'majority'), ['zeroLoss', 'zeroLoss', 'zeroLoss', 'shortage']);
  });

  test('2+2: how many must be read is said as the table says it', () => {
    const needed = (policy: WritePolicy) => rowOf(rows(twoAndTwo, policy), 'master').detail;
    assert.match(needed('any-one'), /^3 of 3/);
    assert.match(needed('cross-idc'), /^2 of 3/);
    assert.match(needed('all'), /^1 of 3/);
  });

  test('2+1: one acknowledgement is not IDC-safe, cross-idc is, and finds no second IDC afterwards', () => {
    assert.deepEqual(outcomes(twoAndOne, 'any-one'), ['zeroLoss', 'stop', 'stop', 'writesGoOn']);
    assert.deepEqual(outcomes(twoAndOne, 'cross-idc'), ['zeroLoss', 'zeroLoss', 'zeroLoss', 'shortage']);
    const blocked = rowOf(rows(twoAndOne, 'cross-idc'), 'IDC idc-a');
    assert.match(blocked.detail, /^1 of 2 .*cannot be met then: nothing is acknowledged/);
    const degraded = rowOf(rows(twoAndOne, 'cross-idc', 'degrade'), 'IDC idc-a');
    assert.equal(degraded.outcome, 'zeroLoss');
    assert.match(degraded.detail, /acknowledged by the master alone/);
  });

  test('2+1: under block, the loss of either IDC stops the writes, and under degrade none does', () => {
    const stopping = (onShortage: OnShortage): string[] =>
      rows(twoAndOne, 'cross-idc', onShortage)
        .filter(({ writesStop }) => writesStop)
        .map(({ failure }) => failure);
    assert.deepEqual(stopping('block'), ['master and one slave', 'IDC idc-a', 'IDC idc-b']);
    assert.deepEqual(stopping('degrade'), []);
  });

  test('1+1: one acknowledgement crosses, losing the other IDC is a shortage, losing both servers is the end', () => {
    assert.deepEqual(outcomes(oneAndOne, 'any-one'), ['zeroLoss', 'stop', 'zeroLoss', 'shortage']);
    assert.deepEqual(outcomes(oneAndOne, 'cross-idc'), ['zeroLoss', 'stop', 'zeroLoss', 'shortage']);
  });

  test('a layout that can never meet its policy says so instead of promising zero loss', () => {
    const oneSite = twoAndTwo.slice(0, 2);
    assert.ok(rows(oneSite, 'cross-idc').every((row) => row.outcome === 'shortage'));
    const degraded = rows(oneSite, 'cross-idc', 'degrade');
    assert.equal(rowOf(degraded, 'master').outcome, 'zeroLoss');
    assert.equal(rowOf(degraded, 'IDC idc-a').outcome, 'stop');
  });
});

describe('the table of survival counts the nodes of the tier', () => {
  const replicas = ['a', 'b'].map((site) => ({ replica: replicaId(site), site: siteName(site) }));
  const outcomesWith = (...sites: string[]) =>
    survives({ replicas, master: replicaId('a'), nodeSites: sites.map(siteName) }, 'cross-idc', 'degrade')
      .filter(({ failure }) => failure === 'master' || failure === 'IDC a')
      .map(({ outcome }) => outcome);

  test('promises a failover out of an IDC only with a third site', () => {
    assert.deepEqual(outcomesWith('a', 'b', 'w'), ['zeroLoss', 'zeroLoss']);
    assert.deepEqual(outcomesWith('a', 'a', 'b'), ['zeroLoss', 'stop']);
    assert.deepEqual(outcomesWith('a', 'b', 'b'), ['zeroLoss', 'stop']);
    assert.deepEqual(outcomesWith('w'), ['stop', 'stop']);
  });

  test('lets a master go on without a majority of the nodes only if it still has the slaves that its rule needs', () => {
    const layout = { replicas, master: replicaId('a'), nodeSites: ['a', 'b', 'b'].map(siteName) };
    const stopsWithoutB = (policy: WritePolicy) => survives(layout, policy, 'degrade').at(-1)?.writesStop;
    assert.equal(stopsWithoutB('async'), false);
    assert.equal(stopsWithoutB('cross-idc'), true);
  });
});

test('of two slaves whose loss costs no data, the table names the one that stops the writes', () => {
  const replicas = ['a', 'b', 'b', 'a'].map((site, at) => ({
    replica: replicaId(`r${at}`),
    site: siteName(site),
  }));
  const [, pair] = survives({ replicas, master: replicaId('r0') }, 'cross-idc', 'block');
  assert.match(pair?.detail ?? '', /r1, r2 can be: .* cannot be met/);
});
