import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { must } from '../../../../src/core/primitives/assert.ts';
import {
  clusterName,
  epoch,
  groupKey,
  groupName,
  incarnation,
  lineage,
  MAX_EPOCH,
  replicaId,
  siteName,
  topicName,
} from '../../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../../src/core/primitives/limits.ts';
import { checkCommand } from '../../../../src/core/state/command-codec.ts';
import {
  addGroup,
  addTopic,
  bootstrap,
  type CommandOf,
  currentMaster,
  declared,
  fence,
  Ledger,
  labelsOf,
  MAIN,
  ORDERS,
  set,
} from '../ledger.ts';

describe('group add', () => {
  const [one, two, three] = addGroup().replicas;
  const replicas = [must(one, 'one'), must(two, 'two'), must(three, 'three')] as const;

  test('a declared group is fenced for its first epoch, on the record', () => {
    const ledger = new Ledger().accept(
      bootstrap,
      addGroup('orders', 7_101, { preferredMaster: replicas[2].id }),
    );
    const group = ledger.group();
    assert.equal(group.epoch, 0);
    assert.equal(group.master, null);
    assert.deepEqual(group.phase, {
      kind: 'fencing',
      epoch: 1,
      reason: 'adoption',
      recordId: 'orders-adoption',
      preferred: 'orders-3',
      unsafe: false,
    });
    assert.deepEqual([group.syncSets, group.reigns, group.floor], [[], [], 0n]);
    assert.ok(group.replicas.every((replica) => replica.incarnation === null));
    const record = ledger.record('orders-adoption');
    assert.deepEqual([record.outcome, record.epoch, record.by], ['running', 1, 'operator']);
    assert.deepEqual(
      record.steps.map(({ step, wallMs }) => [step, wallMs]),
      [['fencing', 10]],
    );
  });

  test('names, ids and keys are not given twice', () => {
    const ledger = declared();
    ledger.refuse(addGroup('orders', 9_000, { recordId: 'other' }), 'duplicateName', 'name');
    ledger.refuse(addGroup('stock', 9_000, { recordId: 'orders-adoption' }), 'duplicateName', 'recordId');
    ledger.refuse(
      addGroup('stock', 9_000, { key: groupKey(clusterName('main'), groupName('x')) }),
      'invalidRequest',
      'key',
    );
  });

  test('a replica or an address of another group is not adopted', () => {
    const ledger = declared();
    const borrowed = addGroup('stock', 9_000).replicas.map((replica, position) =>
      position === 1 ? { ...replica, id: replicaId('orders-2') } : replica,
    );
    ledger.refuse(addGroup('stock', 9_000, { replicas: borrowed }), 'replicaInOtherGroup', 'replicas.1.id');
    ledger.refuse(addGroup('stock', 7_103), 'replicaInOtherGroup', 'replicas.0.endpoints');
    const announced = addGroup('stock', 9_000).replicas.map((replica, position) =>
      position === 2
        ? { ...replica, endpoints: { ...replica.endpoints, announced: '127.0.0.1:7102' } }
        : replica,
    );
    ledger.refuse(
      addGroup('stock', 9_000, { replicas: announced }),
      'replicaInOtherGroup',
      'replicas.2.endpoints',
    );
    const result = ledger.apply(addGroup('stock', 7_103));
    assert.ok(
      !result.ok &&
        result.refusal.message.includes('127.0.0.1:7103') &&
        result.refusal.message.includes(ORDERS),
    );
  });

  test('the same replica id may serve another cluster, the same address may not', () => {
    const ledger = declared();
    const other = { cluster: clusterName('spare'), key: groupKey(clusterName('spare'), groupName('orders')) };
    ledger.refuse(
      addGroup('orders', 7_101, { ...other, recordId: 'r' }),
      'replicaInOtherGroup',
      'replicas.0.endpoints',
    );
    ledger.accept(addGroup('orders', 9_000, { ...other, recordId: 'r' }));
  });

  test('host names of addresses compare without case', () => {
    const named = (host: string) =>
      replicas.map((replica, position) => ({
        ...replica,
        id: replicaId(`${host}-${position}`),
        endpoints: {
          client: `${host}:${7_101 + position}`,
          replication: `${host}:${7_101 + position}`,
          announced: null,
        },
      }));
    const ledger = new Ledger().accept(bootstrap, addGroup('orders', 1, { replicas: named('redis.local') }));
    ledger.refuse(
      addGroup('stock', 1, { replicas: named('REDIS.local') }),
      'replicaInOtherGroup',
      'replicas.0.endpoints',
    );
  });

  test('a declaration does not name a replica or an address twice', () => {
    const ledger = new Ledger().accept(bootstrap);
    ledger.refuse(
      addGroup('orders', 1, { replicas: [replicas[0], replicas[0]] }),
      'duplicateName',
      'replicas.1.id',
    );
    const twin = { ...replicas[1], endpoints: replicas[0].endpoints };
    ledger.refuse(
      addGroup('orders', 1, { replicas: [replicas[0], twin] }),
      'duplicateName',
      'replicas.1.endpoints',
    );
  });

  test('replicas stand in IDCs of the tier', () => {
    const ledger = new Ledger().accept(bootstrap);
    for (const site of ['idc-c', 'witness']) {
      const astray = { ...replicas[1], site: siteName(site) };
      ledger.refuse(
        addGroup('orders', 1, { replicas: [replicas[0], astray] }),
        'unknownSite',
        'replicas.1.site',
      );
    }
  });

  test('the preferred master is one of the replicas', () => {
    const command = addGroup('orders', 1, { preferredMaster: replicaId('orders-9') });
    new Ledger().accept(bootstrap).refuse(command, 'unknownReplica', 'preferredMaster');
  });

  test('replicas, labels and clusters are limited', () => {
    const ledger = new Ledger().accept(bootstrap);
    const crowd = Array.from({ length: LIMITS.replicasPerGroup + 1 }, (_, number) => ({
      ...replicas[0],
      id: replicaId(`r-${number}`),
      endpoints: { client: `h:${number}`, replication: `h:${number}`, announced: null },
    }));
    ledger.refuse(addGroup('orders', 1, { replicas: crowd }), 'limitReached', 'replicas');
    ledger.accept(addGroup('wide', 1, { replicas: crowd.slice(1) }));
    ledger.refuse(
      addGroup('orders', 1_000, { labels: labelsOf(LIMITS.labelsPerObject + 1) }),
      'limitReached',
      'labels',
    );
    const inCluster = (number: number) => {
      const cluster = clusterName(`cluster-${number}`);
      return addGroup(`g${number}`, 2_000 + 3 * number, {
        cluster,
        key: groupKey(cluster, groupName(`g${number}`)),
      });
    };
    for (let number = 1; number < LIMITS.clusters; number += 1) ledger.accept(inCluster(number));
    ledger.refuse(inCluster(LIMITS.clusters), 'limitReached', 'cluster');
    ledger.accept(addGroup('stock', 9_000));
  });

  test('groups are limited', () => {
    const ledger = declared();
    const group = ledger.group();
    for (let number = 1; number < LIMITS.groups; number += 1) {
      ledger.store.groups.set(groupKey(group.cluster, groupName(`g${number}`)), group);
    }
    ledger.refuse(addGroup('stock', 9_000), 'limitReached');
  });

  test('a group that is declared again goes on above the epochs of the removed one', () => {
    const ledger = declared()
      .accept(fence(2, { reason: 'promotionFailed' }))
      .accept({ type: 'group.remove', key: ORDERS }, addGroup('orders', 7_101, { recordId: 'again' }));
    const { phase } = ledger.group();
    assert.ok(phase.kind === 'fencing');
    assert.equal(phase.epoch, 3);
    assert.equal(ledger.record('again').epoch, 3);
  });
});

describe('group remove', () => {
  const remove = { type: 'group.remove', key: ORDERS } as const;

  test('a group that carries topics stays', () => {
    const ledger = currentMaster().accept(addTopic());
    ledger.refuse(remove, 'groupNotEmpty', 'key');
    ledger.accept({ type: 'topic.remove', cluster: MAIN, name: topicName('created') }, remove);
    assert.equal(ledger.store.groups.size, 0);
    ledger.refuse(remove, 'unknownGroup', 'key');
  });

  test('removal in the middle of a move ends its record', () => {
    const ledger = declared().accept(remove);
    assert.equal(ledger.record('orders-adoption').outcome, 'superseded');
  });

  test('its own stop goes with it, others stay, and its servers are free again', () => {
    const stop = (scope: { kind: 'all' } | { kind: 'group'; group: typeof ORDERS }) =>
      ({
        type: 'automatic.stop',
        stop: { scope, by: 'operator', reason: 'work', sinceWallMs: 1, untilWallMs: null },
      }) as const;
    const ledger = currentMaster().accept(
      stop({ kind: 'all' }),
      stop({ kind: 'group', group: ORDERS }),
      remove,
    );
    assert.deepEqual(
      ledger.store.stops.map(({ scope }) => scope.kind),
      ['all'],
    );
    assert.equal(ledger.record('orders-adoption').outcome, 'completed');
    ledger.accept(addGroup('stock', 7_101));
  });
});

describe('group set', () => {
  test('a policy is a wish: the rule in force stays until a sync set is committed', () => {
    const ledger = currentMaster();
    const { syncSets } = ledger.group();
    ledger.accept(set({ policy: 'cross-idc', onShortage: 'block' }));
    const group = ledger.group();
    assert.deepEqual([group.policy, group.onShortage], ['cross-idc', 'block']);
    assert.deepEqual(group.syncSets, syncSets);
    const unknown = groupKey(MAIN, groupName('stock'));
    ledger.refuse(set({ key: unknown, policy: 'all' }), 'unknownGroup', 'key');
  });

  test('what is not named stays as it is', () => {
    const ledger = currentMaster();
    const before = ledger.group();
    ledger.accept(set({ detectionMs: 800 }));
    assert.deepEqual(ledger.group(), { ...before, detectionMs: 800 });
    ledger.accept(set({ timeFenceSeconds: 0 }));
    assert.deepEqual(ledger.group(), { ...before, detectionMs: 800, timeFenceSeconds: 0 });
    ledger.accept(set({ timeFenceSeconds: before.timeFenceSeconds }));
    ledger.accept(set({ cooldownMs: 0 }));
    assert.deepEqual(ledger.group(), { ...before, detectionMs: 800, cooldownMs: 0 });
  });

  test('every change is kept, with who made it and from what to what', () => {
    const ledger = currentMaster().accept(set({ policy: 'all', detectionMs: 800 }));
    const { policy } = currentMaster().group();
    assert.deepEqual(ledger.store.changes, [
      {
        scope: { kind: 'group', group: ORDERS },
        change: 'groupSet',
        by: 'eve',
        detail: `policy ${policy} -> all, detectionMs 1000 -> 800`,
        wallMs: 70,
      },
    ]);
  });

  test('times are bounded before anything is proposed', () => {
    for (const wrong of [
      { detectionMs: LIMITS.shortestDetectionMs - 1 },
      { detectionMs: LIMITS.longestDetectionMs + 1 },
      { cooldownMs: -1 },
      { cooldownMs: LIMITS.longestCooldownMs + 1 },
    ])
      assert.equal(checkCommand(set(wrong)).ok, false, JSON.stringify(wrong));
    assert.ok(checkCommand(set({ detectionMs: LIMITS.shortestDetectionMs, cooldownMs: 0 })).ok);
  });
});

describe('group take', () => {
  const watched = () =>
    new Ledger().accept(bootstrap, addGroup('orders', 7_101, { watchOnly: true }), {
      type: 'group.observe',
      key: ORDERS,
      epoch: epoch(1),
      master: replicaId('orders-1'),
      incarnation: incarnation('one'),
      lineage: lineage('first'),
      cut: 0n,
      members: [],
      rule: { kind: 'anyOf', k: 0 },
      degraded: true,
      recordId: 'seen-1',
      detail: 'seen',
      wallMs: 20,
    });

  const take = (change: Partial<CommandOf<'group.take'>> = {}): CommandOf<'group.take'> => ({
    type: 'group.take',
    key: ORDERS,
    preferredMaster: replicaId('orders-1'),
    recordId: 'taken',
    by: 'eve',
    wallMs: 30,
    ...change,
  });

  test('the group is as one that was just declared, above the epochs that it was seen in', () => {
    const ledger = watched().accept(take());
    const declared = new Ledger().accept(bootstrap, addGroup()).group();
    assert.deepEqual(ledger.group(), {
      ...declared,
      phase: {
        kind: 'fencing',
        epoch: 2,
        reason: 'adoption',
        recordId: 'taken',
        preferred: 'orders-1',
        unsafe: false,
      },
    });
    const { reason, outcome, epoch: at, by } = ledger.record('taken');
    assert.deepEqual([reason, outcome, at, by], ['adoption', 'running', 2, 'eve']);
  });

  test('one that was never seen to have a master is taken, too, and its first record is over', () => {
    const ledger = new Ledger().accept(bootstrap, addGroup('orders', 7_101, { watchOnly: true }));
    ledger.accept(take({ preferredMaster: null }));
    assert.equal(ledger.record('orders-adoption').outcome, 'superseded');
    assert.equal(ledger.group().phase.kind, 'fencing');
  });

  test('what pollux controls already cannot be taken, nor a group or by a master that is not there', () => {
    currentMaster().refuse(take(), 'invalidRequest', 'key');
    new Ledger().accept(bootstrap).refuse(take(), 'unknownGroup', 'key');
    const ledger = watched();
    ledger.refuse(take({ preferredMaster: replicaId('nobody') }), 'unknownReplica', 'preferredMaster');
    ledger.refuse(take({ recordId: 'orders-adoption' }), 'duplicateName', 'recordId');
    ledger.store.groups.set(ORDERS, { ...ledger.group(), epoch: epoch(MAX_EPOCH) });
    ledger.refuse(take(), 'limitReached', 'key');
  });
});
