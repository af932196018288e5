/** Two owners declare, subscribe, move and remove at random, with names that are made to collide. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterName, groupName } from '../../../../src/core/primitives/identifiers.ts';
import { type SeededRandom, seededRandom } from '../../../../src/core/primitives/seeded-random.ts';
import { finish } from '../../../../src/core/primitives/steps.ts';
import { commandSchema } from '../../../../src/core/state/command.ts';
import type { MetadataState } from '../../../../src/core/state/state.ts';
import { FEATURE_LEVEL } from '../../../../src/core/state/state-parts.ts';
import { collisionAlerts } from '../../../../src/governance/topics/collision-alerts.ts';
import { fakeNode, must } from '../../../http/fake-node.ts';
import { cases } from '../../../support/run-length.ts';
import { alike, registration } from '../broker-set-fixture.ts';

const SEEDS = cases(400, 80);
const STEPS = 60;
const GROUPS = ['a', 'b', 'a_a', 'a_b', 'a.b', 'a_a_b'];
const SUFFIXES = ['', '', '', '', '.dead-letters', '.pollux-resent', '_dead-letters'];
const AUTHOR = { by: 'test', wallMs: 1 };
const ONE_QUEUE = { readQueues: 1, writeQueues: 1 };

type Team = { readonly cluster: string; readonly name: string };

/** Two clusters reach the same Kafka and the same broker set. Only `default` has Streams. */
function openTier(featureLevel: number) {
  const node = fakeNode();
  node.store.featureLevel = featureLevel;
  const apply = (command: object) => node.apply(commandSchema.parse(command));
  const set = { cluster: clusterName('default'), name: groupName('set-a') };
  must(node.apply(registration(1, { ...set, topics: [alike(['TBW102'])] })));
  const addresses = [{ idc: 'idc-a', address: '127.0.0.1:9092' }];
  for (const cluster of ['default', 'second'])
    for (const external of [
      { key: `${cluster}/kafka`, kind: 'kafka', addresses },
      { key: `${cluster}/proxies`, kind: 'rocketmq', brokerSet: 'set-a', addresses },
    ])
      must(apply({ type: 'externalCluster.set', external, ...AUTHOR }));
  return { state: node.store, apply };
}

function randomCommand(state: MetadataState, team: Team, random: SeededRandom): object {
  const pick = (names: readonly string[]): string => names[random.integer(0, names.length)] ?? 'none';
  const { cluster } = team;
  const head = {
    ...team,
    owner: '',
    contact: '',
    businessLine: '',
    class: 'S3',
    bounds: {},
    appliedWallMs: 1,
  };
  const held = state.applications.get(`${cluster}/${team.name}`) ?? {
    ...head,
    topics: [],
    consumerGroups: [],
  };
  const own = (list: 'topics' | 'consumerGroups') => pick(held[list].map(({ name }) => name));
  const declaring = (list: 'topics' | 'consumerGroups', name: string, command: object) => {
    const application = { ...held, [list]: [...held[list], { name, bounds: {} }] };
    return {
      type: 'application.transaction',
      commands: [{ type: 'application.set', application, ...AUTHOR }, command],
    };
  };
  const group = pick(GROUPS);
  const name = pick(GROUPS) + pick(SUFFIXES);
  const queues = [{ group: `${cluster}/${pick(['orders-a', 'kafka', 'proxies'])}`, ...ONE_QUEUE }];
  const traits = { name, permission: 'readWrite', order: false, attributes: {}, owner: '', labels: {} };
  const topics = [...new Set([own('topics'), own('topics'), pick(GROUPS)])];
  const hosted = { ...traits, cluster, queues, near: 'prefer', source: 'declared' };
  const native = { ...traits, queues: [{ set: 'set-a', ...ONE_QUEUE }] };
  const newGroup = { type: 'consumerGroup.add', cluster, name: group, owner: '', labels: {}, topics };
  const commands = [
    declaring('topics', name, { type: 'topic.add', topic: hosted }),
    cluster === 'default' && !name.includes('.')
      ? declaring('topics', name, { type: 'rocketmqTopic.add', topic: native, near: null, ...AUTHOR })
      : declaring('topics', name, { type: 'topic.add', topic: hosted }),
    declaring('consumerGroups', group, newGroup),
    { type: 'consumerGroup.set', cluster, name: own('consumerGroups'), topics, ...AUTHOR },
    { type: 'queueChange.begin', cluster, name: own('topics'), to: queues, ...AUTHOR },
    random.next() < 0.5
      ? { type: 'consumerGroup.remove', cluster, name: own('consumerGroups'), ...AUTHOR }
      : { type: 'queueChange.abort', cluster, name: own('topics'), ...AUTHOR },
  ];
  return commands[random.integer(0, commands.length)] ?? assert.fail();
}

/** The topics at the brokers that a team can use. They are spelled out here, so that the test does not trust the product. */
function usableNames(state: MetadataState, { cluster, name: team }: Team): string[] {
  const { topics = [], consumerGroups = [] } = state.applications.get(`${cluster}/${team}`) ?? {};
  const onKafka = (name: string): string => `kafka ${name.replaceAll('.', '_')}`;
  const isOn = (topic: string, holder: string): boolean =>
    state.topics.get(`${cluster}/${topic}`)?.queues.some(({ group }) => group.endsWith(holder)) ??
    (holder === 'proxies' && state.declaredTopics.has(topic));
  const names: string[] = [];
  for (const { name } of topics) {
    if (isOn(name, 'kafka')) names.push(onKafka(name));
    // At feature level 9 a refused declaration leaves its claim behind, which gives `second` no topic of `default`.
    const isHeld = cluster === 'default' || state.topics.has(`${cluster}/${name}`);
    if (isHeld && isOn(name, 'proxies')) names.push(`rocketmq ${name}`);
  }
  for (const { name } of consumerGroups) {
    for (const topic of state.consumerGroups.get(`${cluster}/${name}`)?.topics ?? []) {
      if (isOn(topic, 'kafka')) names.push(onKafka(`${name}.dead-letters`), onKafka(`${name}.pollux-resent`));
      if (isOn(topic, 'proxies')) names.push(`%RETRY%${name}_${topic}`, `%RETRY%${name}`, `%DLQ%${name}`);
    }
  }
  return names;
}

/** Runs a seed until the two teams share a name. */
function play(seed: number, featureLevel: number) {
  const random = seededRandom(seed);
  const { state, apply } = openTier(featureLevel);
  const pay = { cluster: 'default', name: 'pay' };
  const shop = { cluster: seed % 4 === 0 ? 'second' : 'default', name: 'shop' };
  let shared: string[] = [];
  for (let step = 0; step < STEPS && shared.length === 0; step += 1) {
    apply(randomCommand(state, random.next() < 0.5 ? pay : shop, random));
    const ofPay = usableNames(state, pay);
    shared = usableNames(state, shop).filter((name) => ofPay.includes(name));
  }
  return { shared, alerts: finish(collisionAlerts(state)), used: usableNames(state, shop).length };
}

test('two owners never get a name at a broker that both can use', () => {
  let usedInAll = 0;
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const { shared, alerts, used } = play(seed, FEATURE_LEVEL);
    assert.deepEqual([shared, alerts], [[], []], `seed ${seed}`);
    usedInAll += used;
  }
  assert.ok(usedInAll > 3 * SEEDS, `the rule has let only ${usedInAll} names through`);
});

test('the state of an earlier release takes such names, and each seed with one raises an alert', () => {
  const found: string[] = [];
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const { shared, alerts } = play(seed, 9);
    assert.ok(shared.length === 0 || alerts.length > 0, `seed ${seed} shares ${shared}`);
    found.push(...shared);
  }
  for (const kind of [/%RETRY%\w_/, /%DLQ%/, /dead-letters/, /pollux-resent/, /rocketmq /])
    assert.match(found.join(), kind);
});
