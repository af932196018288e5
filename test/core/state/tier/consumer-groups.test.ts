import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { must } from '../../../../src/core/primitives/assert.ts';
import {
  clusterName,
  consumerGroupName,
  siteName,
  topicName,
} from '../../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../../src/core/primitives/limits.ts';
import { finish } from '../../../../src/core/primitives/steps.ts';
import { StateBudget } from '../../../../src/core/state/budget.ts';
import type { Command } from '../../../../src/core/state/command.ts';
import { restoreSnapshot } from '../../../../src/core/state/snapshot.ts';
import { termsOf } from '../../../../src/core/state/tier/consumer-groups.ts';
import { encodeSnapshot } from '../encoded-state.ts';
import { addTopic, type CommandOf, contentOf, declared, Ledger, labelsOf, MAIN } from '../ledger.ts';

describe('consumer group add', () => {
  const add = (
    name: string,
    changes: Partial<CommandOf<'consumerGroup.add'>> = {},
  ): CommandOf<'consumerGroup.add'> => ({
    type: 'consumerGroup.add',
    cluster: MAIN,
    name: consumerGroupName(name),
    owner: 'billing',
    labels: {},
    ...changes,
  });

  test('a consumer group is declared once a cluster', () => {
    const ledger = new Ledger().accept(add('billing'));
    assert.deepEqual(ledger.store.consumerGroups.get('main/billing'), {
      cluster: 'main',
      name: 'billing',
      owner: 'billing',
      labels: {},
      allocationPolicy: 'byIdc',
      paused: false,
    });
    ledger.refuse(add('billing'), 'duplicateName', 'name');
    ledger.accept(add('billing', { cluster: clusterName('spare') }));
  });

  test('labels, clusters and consumer groups are limited', () => {
    const ledger = new Ledger();
    ledger.refuse(add('a', { labels: labelsOf(LIMITS.labelsPerObject + 1) }), 'limitReached', 'labels');
    for (let number = 0; number < LIMITS.clusters; number += 1) {
      ledger.accept(add('a', { cluster: clusterName(`cluster-${number}`) }));
    }
    ledger.refuse(add('a'), 'limitReached', 'cluster');
    const one = must(ledger.store.consumerGroups.get('cluster-0/a'), 'declared above');
    while (ledger.store.consumerGroups.size < LIMITS.consumerGroups) {
      const name = consumerGroupName(`g-${ledger.store.consumerGroups.size}`);
      ledger.store.consumerGroups.set(`cluster-0/${name}`, { ...one, name });
    }
    ledger.refuse(add('b', { cluster: clusterName('cluster-0') }), 'limitReached');
  });
});

const author = { by: 'ann', wallMs: 1 };
const billing = { cluster: MAIN, name: consumerGroupName('billing') };
const raise = { type: 'tier.raiseLevel', level: 5 } as const;
const addBilling = { type: 'consumerGroup.add', ...billing, owner: '', labels: {} } as const;
const set = { type: 'consumerGroup.set', ...billing, ...author } as const;
const remove = { type: 'consumerGroup.remove', ...billing, ...author } as const;
const pause = {
  type: 'consumerGroup.pause',
  ...billing,
  ...author,
  scope: { kind: 'group' },
  reason: '',
} as const;
const resume = { type: 'consumerGroup.resume', ...billing, ...author, scope: null } as const;
const refuse = { type: 'consumerGroup.setUndeclared', refusesUndeclared: true, ...author } as const;
const setTopic = {
  ...set,
  type: 'topic.set',
  name: topicName('created'),
  retention: { maxBytes: 1 },
} as const;
const inIdc = (idc: string) => ({ kind: 'idc', idc: siteName(idc) }) as const;

const withBilling = (): Ledger => declared().accept(raise, addTopic(), addBilling);

function terms({ store }: Ledger, member = 'm1', idc: string | null = null) {
  const found = termsOf(store, 'main', 'billing', { member, idc });
  if (!found.ok) throw new Error(`${found.refusal.code}: ${found.refusal.message}`);
  return found.value;
}

test('an upgraded tier allows undeclared groups until it is told otherwise, and then names the command', () => {
  const ledger = declared().accept(raise, { ...raise, refusesUndeclared: true });
  assert.equal(terms(ledger).isPaused, false);
  assert.throws(
    () => terms(ledger.accept(refuse)),
    /unknownConsumerGroup.*`pollux consumer-group add billing --cluster main`/,
  );
  for (const command of [set, pause, resume, remove])
    ledger.refuse(command, 'unknownConsumerGroup', 'consumerGroup');
  assert.equal(terms(ledger.accept(addBilling)).isPaused, false);
  assert.throws(() => terms(ledger.accept(remove)), /not declared/);
});

test('a member is paused while any pause covers it, and each pause is lifted on its own', () => {
  const ledger = withBilling();
  const pausedAfter = (command: Command): boolean[] => {
    ledger.accept(command);
    return [terms(ledger, 'm1', 'idc-a'), terms(ledger, 'm2', 'idc-b'), terms(ledger, 'm3')].map(
      ({ isPaused }) => isPaused,
    );
  };
  assert.deepEqual(pausedAfter({ ...pause, scope: inIdc('idc-a') }), [true, false, false]);
  assert.deepEqual(pausedAfter({ ...pause, scope: { kind: 'member', member: 'm2' } }), [true, true, false]);
  assert.deepEqual(pausedAfter(pause), [true, true, true]);
  assert.deepEqual(pausedAfter({ ...resume, scope: { kind: 'group' } }), [true, true, false]);
  assert.deepEqual(pausedAfter(resume), [false, false, false]);
  for (const command of [pause, resume])
    ledger.refuse({ ...command, scope: inIdc('witness') }, 'unknownSite', 'scope.idc');
});

test('pauses are limited, and a repeated one changes nothing', () => {
  const ledger = withBilling().accept({ ...pause, reason: 'deployment' });
  const before = contentOf(ledger.store);
  assert.equal(contentOf(ledger.accept({ ...pause, wallMs: 2 }).store), before);
  for (let number = 1; number < LIMITS.pausesPerConsumerGroup; number += 1)
    ledger.accept({ ...pause, scope: { kind: 'member', member: `m${number}` } });
  ledger.refuse({ ...pause, scope: inIdc('idc-a') }, 'limitReached');
});

test('the first delay of a retry is never above the longest', () => {
  const ledger = withBilling();
  const delaysAfter = (retry: CommandOf<'consumerGroup.set'>['retry']): number[] => {
    const { firstRetryMs, longestRetryMs } = terms(ledger.accept({ ...set, retry })).retry;
    return [firstRetryMs, longestRetryMs];
  };
  assert.deepEqual(delaysAfter({ longestRetryMs: 100 }), [100, 100]);
  ledger.refuse({ ...set, retry: { firstRetryMs: 101 } }, 'invalidRequest', 'retry');
  assert.deepEqual(delaysAfter({ firstRetryMs: 900_000, longestRetryMs: null }), [900_000, 900_000]);
  assert.deepEqual(delaysAfter({ firstRetryMs: null }), [1_000, 300_000]);
});

test('a node that starts from a snapshot goes on like its peers', () => {
  const ledger = withBilling().accept(refuse, pause, setTopic, {
    ...set,
    labels: { z: '1', a: '1' },
    maxInFlight: 4,
  });
  const restarted = new Ledger();
  restarted.store = restoreSnapshot(encodeSnapshot(ledger.store));
  const change = { ...set, owner: 'eve', labels: { z: null, a: '2' }, maxInFlight: 5 };
  assert.deepEqual(restarted.accept(change).store, ledger.accept(change).store);
});

test('a full budget refuses what adds bytes, and lets an operator resume and remove', () => {
  const { store } = withBilling().accept(pause);
  const { topicBytes } = finish(StateBudget.measure(store)).used();
  const budget = finish(StateBudget.measure(store, { ...LIMITS, topicBytes }));
  const before = contentOf(store);
  for (const command of [setTopic, { ...set, maxInFlight: 1 }, { ...pause, scope: inIdc('idc-a') }])
    assert.equal(budget.apply(command).ok, false, command.type);
  assert.equal(contentOf(store), before);
  assert.ok(budget.apply(resume).ok && budget.apply(remove).ok);
});
