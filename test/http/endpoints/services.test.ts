import assert from 'node:assert/strict';
import { afterEach, describe, it } from 'node:test';
import { ENDPOINTS } from '../../../src/contract/endpoints.ts';
import { accepted } from '../../../src/core/primitives/refusal.ts';
import { fakeNode } from '../fake-node.ts';
import { closeListeners, openListener } from '../listener-fixture.ts';

afterEach(closeListeners);

const bodyOf = (name: string, serviceClass: string, more: object = {}) => ({
  body: { application: { name, owner: 'team', contact: '#team', class: serviceClass, ...more } },
});
const LANES = {
  stable: { 'idc-a': ['10.1.0.1:80'], 'idc-b': ['10.2.0.1:80'] },
  standalone: { 'idc-a': ['10.1.0.2:80'] },
};

async function open(isServiceAddress = (address: string) => address.startsWith('127.')) {
  const node = fakeNode();
  node.answer = () => accepted({ kind: 'current', index: node.store.appliedIndex });
  const listener = await openListener(node, undefined, undefined, undefined, { isServiceAddress });
  const apply = (...of: Parameters<typeof bodyOf>) =>
    listener.ask(ENDPOINTS.applicationApply, '/v1/applications', bodyOf(...of));
  const beat = async (rawBody: string): Promise<number> => {
    const headers = { 'content-type': 'application/x-www-form-urlencoded' };
    return (await listener.fetch('/registry/machine', { rawBody, headers, token: false })).status;
  };
  return { ...listener, apply, beat };
}

describe('a service', () => {
  it('of class S1 is refused without a breaker for a lower class, or with one lane', async () => {
    const { apply, refusal } = await open();
    await apply('ads', 'S3');
    const calls = { ads: 'fetch-ads' };
    for (const [service, field] of [
      [{ calls }, 'calls.ads'],
      [{ lanes: { stable: LANES.stable } }, 'lanes'],
      [{ lanes: { ...LANES, standalone: { moon: ['10.9.0.1:80'] } } }, 'lanes.standalone.moon'],
      [{ breakers: { pay: { errors: 3, errorShare: 0.5 } } }, 'breakers.pay'],
      [{ flowRules: { pay: { perSecond: 5, warmUpMs: 2_000 } } }, 'flowRules.pay'],
      [{ flowRules: { pay: { perSecond: 2, behaviour: 'warmUp' } } }, 'flowRules.pay.perSecond'],
      [{ breakers: { pay: { errorShare: 1 } } }, 'breakers.pay.errorShare'],
    ] as const) {
      const refused = await refusal('invalidRequest', '/v1/applications', bodyOf('shop', 'S1', { service }));
      assert.ok(refused.field?.endsWith(`service.${field}`), refused.field);
    }
    await apply('shop', 'S1', { service: { calls, breakers: { 'fetch-ads': { slowCallMs: 200 } } } });
    await apply('blog', 'S3', { service: { calls } });
  });

  it("is resolved by the caller's class, nearest first", async () => {
    const { apply, ask } = await open();
    await apply('pay', 'S1', { service: { lanes: LANES } });
    await apply('shop', 'S1');
    await apply('ads', 'S3');
    const resolved = async (query: string) =>
      (await ask(ENDPOINTS.serviceGet, `/v1/services/pay?${query}`)).addresses.map(({ address }) => address);
    assert.deepEqual(await resolved('caller=shop&idc=idc-b'), ['10.2.0.1:80', '10.1.0.1:80']);
    for (const query of ['caller=ads&idc=idc-b', 'caller=nobody', ''])
      assert.deepEqual(await resolved(query), ['10.1.0.2:80']);
  });

  it('has its hosts recorded once, and only at allowed addresses', async () => {
    const { node, apply, beat } = await open();
    await apply('pay', 'S4', { service: {} });
    const own = 'app=pay&ip=127.0.0.2&port=8719';
    assert.equal(await beat(own), 200);
    const recorded = node.store.appliedIndex;
    const others = [
      own,
      'app=pay&ip=192.0.2.1&port=80',
      'app=pay&ip=localhost&port=80',
      'app=none&ip=127.0.0.3&port=1',
      // Only a known host itself may name another application.
      'app=none&ip=127.0.0.2&port=8719',
    ];
    assert.deepEqual(await Promise.all(others.map(beat)), [200, 403, 400, 404, 403]);
    assert.deepEqual(
      [[...node.store.serviceHosts.keys()], node.store.appliedIndex],
      [['127.0.0.2:8719'], recorded],
    );
    assert.equal(await (await open((address) => address === '127.0.0.2')).beat(own), 403);
  });

  it('that is removed keeps its hosts recorded, so that the leader can take its rules from them', async () => {
    const { node, apply, beat } = await open();
    await apply('pay', 'S4', { service: {} });
    await beat('app=pay&ip=127.0.0.1&port=8719');
    await apply('pay', 'S4');
    assert.equal(await beat('app=pay&ip=127.0.0.1&port=8719'), 404);
    assert.equal(node.store.serviceHosts.size, 1);
    assert.equal(await beat('app=another&ip=127.0.0.1&port=8719'), 404);
    assert.equal(node.store.serviceHosts.size, 0);
  });

  it('stores its bounds', async () => {
    const body = bodyOf('pay', 'S4', { service: { bounds: { breakerOpenMs: null } } });
    const { node, ask } = await open();
    await ask(ENDPOINTS.applicationApply, '/v1/applications', body);
    assert.deepEqual(node.store.applications.get('default/pay')?.service, {
      bounds: { breakerOpenMs: null },
    });
  });
});

it('a topic is placed in its lane, and a plan names a core topic that it would disturb', async () => {
  const { node, apply, ask, refusal } = await open();
  const topics = [{ name: 'paid', queues: 2 }];
  await refusal('unknownGroup', '/v1/applications', bodyOf('shop', 'S1', { topics }));
  await ask(ENDPOINTS.laneSet, '/v1/lanes/orders-a', { method: 'PATCH', body: { lane: 'stable' } });
  await apply('shop', 'S1', { topics });
  assert.ok(node.store.topics.has('default/paid'));
  const beside = bodyOf('ads', 'S3', { topics: [{ name: 'clicks', queues: { 'orders-a': 1 } }] });
  const { changes } = await ask(ENDPOINTS.applicationPlan, '/v1/application-plans', beside);
  assert.match(
    changes.flatMap(({ notes }) => notes).join(' '),
    /is in the lane stable.*S3 topic clicks shares a master with the S1 topic paid/,
  );
});
