import assert from 'node:assert/strict';
import { test } from 'node:test';
import { placementOf, whyNotSpread } from '../../../../src/governance/brokers/kafka/placement.ts';
import { forecastReplicas } from '../../../../src/governance/topics/replica-layout.ts';

/** Each letter is a broker's IDC, and `?` an unknown one. */
const idcsOf = (letters: string) => [...letters].map((letter) => (letter === '?' ? null : letter));
const brokersIn = (letters: string, racks = '') =>
  [...letters].map((host, nodeId) => ({
    nodeId,
    host,
    port: 1,
    address: `${host}:1`,
    rack: racks[nodeId] ?? null,
  }));
const cluster = { idcOf: ({ host }: { host: string }) => idcsOf(host)[0] ?? null };

test('each partition gets replicas in both IDCs, also where the racks are not the IDCs', () => {
  for (const [idcs = '', racks] of [['aaaab'], ['aaabbb', '123456'], ['aa??b']]) {
    const placement = placementOf(cluster, brokersIn(idcs, racks), 12, 3);
    assert.ok('brokers' in placement);
    for (const replicas of placement.brokers) {
      assert.equal(new Set(replicas).size, 3);
      assert.match(
        replicas
          .map((id) => idcs[id])
          .sort()
          .join(''),
        /ab/,
      );
    }
    assert.equal(new Set(placement.brokers.map(([leader]) => leader)).size, idcs.length);
  }
  assert.deepEqual(placementOf(cluster, brokersIn('aabb', 'aabb'), 12, 3), { partitions: 12, replicas: 3 });
  assert.match(whyNotSpread(cluster, brokersIn('a?')) ?? '', /The IDC of \?:1 is unknown/);
});

test('a forecast is unknown only where a server of an unknown IDC decides', () => {
  const forecasts = ['bb?', 'ab?', 'aa?'].map((letters) => {
    const topics = [{ topic: 'jobs', partitions: [{ minInSync: 2, inSync: idcsOf(letters) }] }];
    const forecast = forecastReplicas({ topics, controllers: idcsOf(letters), whyNotSpread: null }, 'a', 1);
    return `${forecast.topics[0]?.outcome} ${forecast.quorum.keepsMajority}`;
  });
  assert.deepEqual(forecasts, ['goesOn true', 'unknown null', 'blocked false']);
});
