import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { groupName } from '../../../../src/core/primitives/identifiers.ts';
import { writeRefusalOf } from '../../../../src/core/state/rocketmq/acknowledgements.ts';
import { REQUEST, RESPONSE } from '../../../../src/rocketmq/wire/codes.ts';
import { must } from '../../../http/fake-node.ts';
import { BrokerCaller } from '../../../support/broker-caller.ts';
import { bodyOf } from '../../../support/remoting-client.ts';
import { elect } from '../elect.ts';
import { openListener } from '../open-listener.ts';

const NAME = groupName('broker-a');
const ADDRESSES = ['10.1.0.7:10911', '10.1.0.8:10911', '10.2.0.7:10911'];
const MARK = { polluxPlugIn: 'true', minInSyncReplicas: 1 };

/** Broker 1 is the master, broker 2 is in its IDC, and broker 3 is in the other one. */
async function setOfThree(t: TestContext) {
  const listener = await openListener(t);
  const { node } = listener;
  const client = await listener.client();
  for (const address of ADDRESSES)
    await new BrokerCaller(client, { cluster: 'C', name: NAME, address }).applyForId();
  elect(node, NAME, 1, 1);
  const set = () => node.state().brokerSets.get(NAME) ?? assert.fail('the set is unknown');
  return {
    node,
    set,
    heartbeat: (more: Readonly<Record<string, string | number>>) =>
      client.ask(REQUEST.brokerHeartbeat, {
        fields: { clusterName: 'C', brokerName: NAME, brokerAddr: '10.1.0.7:10911', brokerId: 1, ...more },
      }),
    poll: (brokerId: number) =>
      client.ask(REQUEST.getReplicationState, { fields: { brokerName: NAME, brokerId } }),
    alter: (syncStateSet: readonly number[], syncStateSetEpoch = set().syncStateSetEpoch) =>
      node.apply({
        type: 'brokerSet.alterSyncStateSet',
        name: NAME,
        masterBrokerId: 1,
        masterEpoch: 1,
        syncStateSet,
        syncStateSetEpoch,
      }),
  };
}

test("the tier follows the plug-in's mark in heartbeats, and commits only changes", async (t) => {
  const { node, set, heartbeat } = await setOfThree(t);
  await heartbeat(MARK);
  assert.equal(set().brokers.get(1)?.hasPlugIn, true);
  const { appliedIndex } = node.state();
  await heartbeat(MARK);
  assert.equal(node.state().appliedIndex, appliedIndex);
  await heartbeat({ ...MARK, minInSyncReplicas: 2 });
  assert.equal(writeRefusalOf(set()), 'tooFewInSync');
  await heartbeat({});
  assert.equal(set().brokers.get(1)?.hasPlugIn, undefined);
});

test('a mark from another address does not count', async (t) => {
  const { set, heartbeat } = await setOfThree(t);
  await heartbeat({ ...MARK, brokerAddr: '10.1.0.99:10911' });
  assert.equal(set().brokers.get(1)?.hasPlugIn, undefined);
});

test('under block, each plug-in learns which members it would need as the master', async (t) => {
  const { node, set, heartbeat, poll, alter } = await setOfThree(t);
  await heartbeat(MARK);
  const required = async (id: number) => (await poll(id)).fields.get('requiredMembers') ?? '';
  assert.equal(await required(1), '');
  assert.equal(writeRefusalOf(set()), null);
  const policy = { policy: null, onShortage: 'block', detectionMs: null } as const;
  must(node.apply({ type: 'brokerSet.setPolicy', name: NAME, ...policy, by: 'test', wallMs: 1 }));
  assert.equal(await required(1), '3');
  assert.equal(await required(3), '1,2');
  must(alter([1, 2]));
  assert.equal(writeRefusalOf(set()), 'noRemoteMember');
  must(alter([1, 3]));
  assert.equal(writeRefusalOf(set()), null);
  assert.deepEqual(bodyOf(await poll(1)), { syncStateSet: [1, 3], syncStateSetEpoch: 3 });
  assert.equal((await poll(4)).code, RESPONSE.controllerBrokerMetadataNotExist);
});

test('a plug-in learns which brokers have one too, and their hosts', async (t) => {
  const { heartbeat, poll } = await setOfThree(t);
  await heartbeat(MARK);
  const { fields } = await poll(2);
  assert.equal(fields.get('brokersWithPlugIn'), '1');
  assert.equal(fields.get('brokerHosts'), '1=10.1.0.7,2=10.1.0.8,3=10.2.0.7');
});

test('only a master with the plug-in withdraws a proposal by naming the set that is in force', async (t) => {
  const { set, heartbeat, alter } = await setOfThree(t);
  const { syncStateSetEpoch } = set();
  assert.equal(alter([1]).ok, false);
  await heartbeat(MARK);
  must(alter([1]));
  assert.equal(alter([1, 2], syncStateSetEpoch).ok, false);
});

test("a heartbeat passes on the plug-in's report, with a bounded and printable detail", async (t) => {
  const { node, heartbeat } = await setOfThree(t);
  const reportOf = async (fields: Readonly<Record<string, string | number>>) => {
    await heartbeat(fields);
    const heard = node.heard.at(-1);
    return heard?.what === 'heartbeat' ? heard.plugIn : assert.fail('no heartbeat');
  };
  const current = { ...MARK, polluxRevision: 2 };
  assert.deepEqual(await reportOf({}), {});
  assert.deepEqual(await reportOf(MARK), { isOutdated: true });
  assert.deepEqual(await reportOf({ ...current, polluxOffsetsAgeMs: -1, polluxUnreadableMs: 'long' }), {});
  assert.deepEqual(await reportOf({ ...current, polluxOffsetsAgeMs: 400, polluxUnreadableMs: 0 }), {
    offsetsAgeMs: 400,
    unreadableMs: 0,
  });
  const { fault } = await reportOf({
    ...current,
    polluxFault: 'later',
    polluxFaultDetail: `a\n${'b'.repeat(900)}`,
  });
  assert.deepEqual(fault, { kind: 'later', detail: `a\\n${'b'.repeat(197)}` });
});

test('the plug-in is told of an unclean epoch after an unsafe election', async (t) => {
  const { node, poll } = await setOfThree(t);
  assert.equal((await poll(1)).fields.get('uncleanEpoch'), undefined);
  elect(node, NAME, 2, 2);
  assert.equal((await poll(2)).fields.get('uncleanEpoch'), 'true');
});
