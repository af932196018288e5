import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterName, groupKey, groupName, topicName } from '../../../../src/core/primitives/identifiers.ts';
import { routeOf } from '../../../../src/core/routing/route.ts';
import { AUTHOR, CLUSTER, IDC_A, registration } from '../broker-set-fixture.ts';
import { bootstrap, Ledger } from '../ledger.ts';

const PROXIES = {
  type: 'externalCluster.set',
  external: {
    key: groupKey(CLUSTER, groupName('proxies')),
    kind: 'rocketmq',
    addresses: [{ idc: IDC_A, address: '10.0.0.7:8081' }],
  },
  ...AUTHOR,
} as const;

const registered = (): Ledger => new Ledger().accept(bootstrap, registration(1));

const route = ({ store }: Ledger, topic: string, cluster: string = CLUSTER) =>
  routeOf(
    store,
    { cluster: clusterName(cluster), topic: topicName(topic), idc: IDC_A },
    { index: 1, stale: false },
  );

const refusalOf = (answer: ReturnType<typeof route>): string =>
  answer.ok ? 'accepted' : answer.refusal.message;

test("the SDK gets a route to a broker's topic once proxies are declared, and until then the command for that", () => {
  const ledger = registered();
  assert.match(
    refusalOf(route(ledger, 'TopicA')),
    /pollux external-cluster set NAME rocketmq .*--cluster DefaultCluster/,
  );
  const found = route(ledger.accept(PROXIES), 'TopicA');
  assert.ok(found.ok);
  assert.deepEqual(
    found.value.external?.clusters.map(({ kind, addresses, writable }) => [kind, addresses.length, writable]),
    [['rocketmq', 1, true]],
  );
});

test("another cluster's topic names its cluster, and the brokers' own topics have no route", () => {
  const ledger = registered().accept(PROXIES);
  assert.match(refusalOf(route(ledger, 'TopicA', 'default')), /is in the RocketMQ cluster DefaultCluster/);
  assert.equal(route(ledger, 'TBW102').ok, false);
});
