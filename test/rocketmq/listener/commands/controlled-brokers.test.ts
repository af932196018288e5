import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { groupName } from '../../../../src/core/primitives/identifiers.ts';
import { FEATURE_LEVEL } from '../../../../src/core/state/state-parts.ts';
import { REQUEST, RESPONSE } from '../../../../src/rocketmq/wire/codes.ts';
import { BrokerCaller, type Place } from '../../../support/broker-caller.ts';
import { eventually } from '../../../support/eventually.ts';
import { bodyOf } from '../../../support/remoting-client.ts';
import { elect } from '../elect.ts';
import { openListener } from '../open-listener.ts';

describe('register controlled broker', () => {
  const A: Place = { cluster: 'C', name: 'broker-a', address: '10.1.0.7:10911', zone: 'IDC-A' };
  const B: Place = { cluster: 'C', name: 'broker-a', address: '10.2.0.7:10911' };
  const NAME = groupName('broker-a');

  async function opened(t: TestContext) {
    const listener = await openListener(t);
    const broker = async (place: Place) => new BrokerCaller(await listener.client(), place);
    return { ...listener, broker };
  }

  describe('a broker that starts', () => {
    it('gets an id of its own, and the same one when it asks again', async (t) => {
      const listener = await opened(t);
      const a = await listener.broker(A);
      const b = await listener.broker(B);
      assert.equal(await a.applyForId(), 1);
      assert.equal(await b.applyForId(), 2);
      const set = listener.node.state().brokerSets.get(NAME);
      assert.deepEqual(
        [...(set?.brokers.values() ?? [])].map(({ id, address, site }) => [id, address, site]),
        [
          [1, A.address, 'idc-a'],
          [2, B.address, 'idc-b'],
        ],
      );
      const apply = (appliedBrokerId: number, registerCheckCode: string) =>
        a.client.ask(REQUEST.controllerApplyBrokerId, {
          fields: { clusterName: 'C', brokerName: 'broker-a', appliedBrokerId, registerCheckCode },
        });
      assert.equal((await apply(1, `${A.address};1795373267395`)).code, RESPONSE.success);
      const taken = await apply(1, '10.1.0.99:10911;7');
      assert.equal(taken.code, RESPONSE.controllerBrokerIdInvalid);
      assert.equal((await apply(0, `${A.address};1`)).code, RESPONSE.controllerInvalidRequest);
      assert.equal((await apply(3, 'nonsense')).code, RESPONSE.systemError);
      assert.deepEqual(listener.bugs, []);
    });

    it('learns the master of its set, with a body whether or not there is one', async (t) => {
      const listener = await opened(t);
      const a = await listener.broker(A);
      const b = await listener.broker(B);
      const idA = await a.applyForId();
      const idB = await b.applyForId();
      const first = await b.registerToController(idB);
      assert.deepEqual(Object.fromEntries(first.fields), { clusterName: 'C', brokerName: 'broker-a' });
      assert.deepEqual(bodyOf(first), { syncStateSet: [], syncStateSetEpoch: 0 });
      elect(listener.node, 'broker-a', idA, 1);
      const second = await b.registerToController(idB);
      assert.deepEqual(Object.fromEntries(second.fields), {
        clusterName: 'C',
        brokerName: 'broker-a',
        masterBrokerId: '1',
        masterAddress: A.address,
        masterEpoch: '1',
        syncStateSetEpoch: '1',
      });
      assert.deepEqual(bodyOf(second), { syncStateSet: [1], syncStateSetEpoch: 1 });
    });

    it('is not told that it is the master still: it was restarted, and has to be elected', async (t) => {
      const listener = await opened(t);
      const a = await listener.broker(A);
      const id = await a.applyForId();
      elect(listener.node, 'broker-a', id, 1);
      const { code, fields } = await a.registerToController(id);
      assert.deepEqual([code, fields.get('masterBrokerId')], [RESPONSE.success, undefined]);
    });

    it('costs no commit where nothing has changed, and moves where its address has', async (t) => {
      const listener = await opened(t);
      const a = await listener.broker(A);
      const id = await a.applyForId();
      const before = listener.node.submitted.length;
      await a.registerToController(id);
      assert.equal(listener.node.submitted.length, before);
      const moved = await listener.broker({ ...A, address: '10.1.0.8:10911' });
      await moved.registerToController(id);
      assert.equal(listener.node.state().brokerSets.get(NAME)?.brokers.get(id)?.address, '10.1.0.8:10911');
    });

    it('is accepted with the id that it has on its disk, if nobody knows it', async (t) => {
      const listener = await opened(t);
      const { code, body } = await (await listener.broker(A)).registerToController(7);
      assert.equal(code, RESPONSE.success);
      assert.notEqual(body.length, 0);
      const set = listener.node.state().brokerSets.get(NAME);
      assert.deepEqual([set?.brokers.get(7)?.address, set?.unproven], [A.address, true]);
    });

    it('is refused the name of a set of another cluster, and an id that another one lives with', async (t) => {
      const listener = await opened(t);
      const a = await listener.broker(A);
      const id = await a.applyForId();
      await a.register();
      const other = await listener.broker({ ...A, cluster: 'D', address: '10.1.0.9:10911' });
      const named = await other.registerToController(1);
      assert.equal(named.code, RESPONSE.systemError);
      assert.match(named.remark ?? '', /cluster C/);
      const claimed = await (await listener.broker({ ...A, address: '10.1.0.9:10911' })).registerToController(
        id,
      );
      assert.equal(claimed.code, RESPONSE.controllerBrokerIdInvalid);
      assert.equal(listener.node.state().brokerSets.get(NAME)?.brokers.get(id)?.address, A.address);
    });
  });

  describe('a broker that is known by its heartbeats alone', () => {
    it('keeps its id and its address while they arrive, and loses them to whoever comes after', async (t) => {
      const listener = await opened(t);
      const a = await listener.broker(A);
      const id = await a.applyForId();
      a.heartbeat(id);
      await a.client.ask(REQUEST.getNamesrvConfig);
      const copy = await listener.broker({ ...A, address: '10.1.0.9:10911' });
      const second = await listener.broker(A);
      const claims = [
        await copy.registerToController(id),
        await second.registerToController(9),
        await (await listener.broker({ ...A, name: 'broker-b' })).registerToController(1),
      ];
      for (const { code, remark } of claims) {
        assert.equal(code, RESPONSE.controllerBrokerIdInvalid);
        assert.match(remark ?? '', /its heartbeats arrive from 10\.1\.0\.7:10911/);
      }
      await assert.rejects(() => second.applyForId(), /no id: \{"code":2014/);
      assert.equal((await a.registerToController(id)).code, RESPONSE.success, 'it may say it again itself');
      a.client.close();
      await eventually('its connection has ended', () =>
        listener.node.heard.some(({ what }) => what === 'closed'),
      );
      assert.equal((await copy.registerToController(id)).code, RESPONSE.success, 'it has moved');
      assert.equal(listener.node.state().brokerSets.get(NAME)?.brokers.get(id)?.address, '10.1.0.9:10911');
    });
  });

  describe('1004, who the master is', () => {
    it('is told with its epoch and the sync state set, or that there is none', async (t) => {
      const listener = await opened(t);
      const a = await listener.broker(A);
      const unknown = await a.replicaInfo();
      assert.equal(unknown.code, RESPONSE.controllerBrokerMetadataNotExist);
      const id = await a.applyForId();
      const none = await a.replicaInfo();
      assert.deepEqual(Object.fromEntries(none.fields), { masterEpoch: '0' });
      assert.deepEqual(bodyOf(none), { syncStateSet: [], syncStateSetEpoch: 0 });
      elect(listener.node, 'broker-a', id, 1);
      const { fields, body } = await a.replicaInfo();
      assert.deepEqual(Object.fromEntries(fields), {
        masterBrokerId: '1',
        masterAddress: A.address,
        masterEpoch: '1',
      });
      assert.deepEqual(JSON.parse(body.toString()), { syncStateSet: [1], syncStateSetEpoch: 1 });
    });

    it('is for an old master alone at first, while that may not know of its successor', async (t) => {
      const listener = await opened(t);
      const a = await listener.broker(A);
      const b = await listener.broker(B);
      const idA = await a.applyForId();
      const idB = await b.applyForId();
      elect(listener.node, 'broker-a', idA, 1);
      await a.register();
      await b.register({ brokerId: idB });
      assert.equal((await a.replicaInfo()).fields.get('masterEpoch'), '1');
      elect(listener.node, 'broker-a', idB, 2);
      const early = await b.replicaInfo();
      assert.equal(early.fields.get('masterEpoch'), '1', 'nobody knows yet who asks');
      a.heartbeat(idA, { epoch: 1 });
      b.heartbeat(idB, { epoch: 1 });
      const held = await a.replicaInfo();
      // No other broker takes anything from it, for it names no master, and a sync state set of a former epoch.
      assert.deepEqual(Object.fromEntries(held.fields), { masterEpoch: '1' });
      assert.deepEqual(bodyOf(held), { syncStateSet: [0, idA], syncStateSetEpoch: 2 });
      assert.equal((await a.replicaInfo()).fields.get('masterEpoch'), '2');
      // It registers as a slave: nobody needs to be held.
      await a.register({ brokerId: idA });
      const { fields } = await b.replicaInfo();
      assert.deepEqual([fields.get('masterEpoch'), fields.get('masterBrokerId')], ['2', `${idB}`]);
    });

    it('names the successor at once to an old master that holds sends for it', async (t) => {
      const listener = await opened(t);
      listener.node.store.featureLevel = FEATURE_LEVEL;
      const a = await listener.broker(A);
      const idA = await a.applyForId();
      const idB = await (await listener.broker(B)).applyForId();
      const name = groupName('broker-a');
      listener.node.apply({ type: 'brokerSet.noteBroker', name, brokerId: idA, handsOver: true });
      elect(listener.node, name, idA, 1);
      await a.register();
      elect(listener.node, name, idB, 2);
      const { fields } = await a.replicaInfo();
      assert.deepEqual([fields.get('masterEpoch'), fields.get('masterBrokerId')], ['2', `${idB}`]);
    });

    it('reaches a new master whose heartbeats go over another connection, while the old one is gone', async (t) => {
      const listener = await opened(t);
      const a = await listener.broker(A);
      const b = await listener.broker(B);
      elect(listener.node, 'broker-a', await a.applyForId(), 1);
      elect(listener.node, 'broker-a', await b.applyForId(), 2);
      await b.replicaInfo();
      assert.equal((await b.replicaInfo()).fields.get('masterBrokerId'), '2');
    });
  });
});

describe('heartbeat', () => {
  const A: Place = { cluster: 'C', name: 'broker-a', address: '10.1.0.7:10911', zone: 'idc-a' };

  async function opened(t: TestContext) {
    const listener = await openListener(t);
    const broker = new BrokerCaller(await listener.client(), A);
    /** What was sent one-way has been served by the time that something else is answered. */
    const served = () => broker.client.ask(REQUEST.getNamesrvConfig);
    return { ...listener, broker, served };
  }

  describe('904, a heartbeat', () => {
    it('of a controlled broker is evidence with everything that it says, and no commit', async (t) => {
      const { broker, node, served, bugs } = await opened(t);
      await broker.applyForId();
      node.submitted.length = 0;
      broker.heartbeat(1, { maxOffset: '9223372036854775000', epoch: 7, heartbeatTimeoutMills: 3_000 });
      await served();
      assert.equal(node.heard.length, 1);
      const { channel, ...heard } = node.heard.find((one) => one.what !== 'pulse') ?? assert.fail();
      assert.ok(channel > 0);
      assert.deepEqual(heard, {
        cluster: 'C',
        name: 'broker-a',
        address: A.address,
        what: 'heartbeat',
        brokerId: 1,
        epoch: 7,
        maxOffset: 9_223_372_036_854_775_000n,
        confirmOffset: 900n,
        timeoutMs: 3_000,
        priority: 2_147_483_647,
        zone: 'idc-a',
        plugIn: {},
      });
      assert.deepEqual(node.submitted, []);
      assert.deepEqual(bugs, []);
    });

    it('of who claims the id, the address or the name of another is evidence of nobody', async (t) => {
      const { broker, node, served, client } = await opened(t);
      await broker.applyForId();
      const claims = [
        { ...A, address: '10.2.0.7:10911' },
        { ...A, cluster: 'D' },
        { ...A, name: 'broker-b' },
      ];
      for (const place of claims) {
        const other = new BrokerCaller(await client(), place);
        other.heartbeat(1);
        await other.client.ask(REQUEST.getNamesrvConfig);
      }
      broker.heartbeat(2);
      await served();
      assert.deepEqual(node.heard, []);
      broker.heartbeat(1);
      await served();
      assert.equal(node.heard.length, 1);
    });

    it('of numbers that there are not says as little as one without them', async (t) => {
      const { broker, node, served } = await opened(t);
      await broker.applyForId();
      const said = async (more: Record<string, string | number>) => {
        node.heard.length = 0;
        broker.heartbeat(1, more);
        await served();
        const [heard] = node.heard;
        assert.ok(heard?.what === 'heartbeat');
        return [heard.epoch, heard.maxOffset, heard.timeoutMs];
      };
      assert.deepEqual(await said({ maxOffset: '9223372036854775807' }), [1, 2n ** 63n - 1n, 10_000]);
      assert.deepEqual(await said({ maxOffset: '9223372036854775808' }), [1, 0n, 10_000]);
      assert.deepEqual(await said({ maxOffset: -1, heartbeatTimeoutMills: 0 }), [1, 0n, 10_000]);
      assert.deepEqual(await said({ heartbeatTimeoutMills: -5 }), [1, 1_000n, 10_000]);
      assert.deepEqual(await said({ epoch: '99999999999999999999' }), [0, 1_000n, 10_000]);
    });

    it('to a name server is a sign of life of who is registered, and nothing of an unknown broker', async (t) => {
      const { broker, node, served } = await opened(t);
      const fields = { clusterName: 'C', brokerName: 'broker-a', brokerAddr: A.address };
      broker.client.tell(REQUEST.brokerHeartbeat, { fields });
      await served();
      assert.deepEqual(node.heard, []);
      await broker.register();
      node.heard.length = 0;
      broker.client.tell(REQUEST.brokerHeartbeat, { fields });
      broker.client.tell(REQUEST.brokerHeartbeat, { fields: { ...fields, brokerName: 'broker-b' } });
      await served();
      assert.deepEqual(
        node.heard.map(({ what, address }) => [what, address]),
        [['registered', A.address]],
      );
    });

    it('that somebody waits for is answered, and one of nonsense is told so', async (t) => {
      const { broker } = await opened(t);
      const fields = { clusterName: 'C', brokerName: 'broker-a', brokerAddr: A.address };
      const ask = (more: object) =>
        broker.client.ask(REQUEST.brokerHeartbeat, { fields: { ...fields, ...more } });
      const heard = await ask({ brokerId: 1 });
      assert.deepEqual([heard.code, heard.remark], [RESPONSE.success, 'Heart beat success']);
      assert.equal((await ask({ brokerId: 0 })).code, RESPONSE.controllerInvalidRequest);
      assert.equal((await ask({ brokerId: 'one' })).code, RESPONSE.controllerInvalidRequest);
      assert.equal((await ask({ brokerAddr: 'no where', brokerId: 1 })).code, RESPONSE.systemError);
      assert.equal((await ask({ brokerName: '', brokerId: 1 })).code, RESPONSE.systemError);
    });
  });

  describe('1006 and 1011, for operators', () => {
    it('show who is in sync and alive by its heartbeats here', async (t) => {
      const { broker, node, client } = await opened(t);
      const other = new BrokerCaller(await client(), { ...A, address: '10.2.0.7:10911' });
      await broker.applyForId();
      await other.applyForId();
      elect(node, 'broker-a', 1, 1);
      broker.heartbeat(1);
      const ask = (body: unknown) => broker.client.ask(REQUEST.controllerGetSyncStateData, { body });
      assert.deepEqual(bodyOf(await ask(['broker-a', 'broker-z'])), {
        replicasInfoTable: {
          'broker-a': {
            masterBrokerId: 1,
            masterAddress: A.address,
            masterEpoch: 1,
            syncStateSetEpoch: 1,
            inSyncReplicas: [{ brokerName: 'broker-a', brokerId: 1, brokerAddress: A.address, alive: true }],
            notInSyncReplicas: [
              { brokerName: 'broker-a', brokerId: 2, brokerAddress: '10.2.0.7:10911', alive: false },
            ],
          },
        },
      });
      const none = await ask([]);
      assert.deepEqual([none.code, none.remark], [RESPONSE.systemError, 'not set any response code']);
    });

    it('clean what is dead, and neither who lives nor a set with a master unless told so', async (t) => {
      const { broker, node, client } = await opened(t);
      await broker.applyForId();
      await new BrokerCaller(await client(), { ...A, address: '10.2.0.7:10911' }).applyForId();
      broker.heartbeat(1);
      const clean = async (fields: Record<string, string | boolean>) =>
        (await broker.client.ask(REQUEST.cleanBrokerData, { fields: { clusterName: 'C', ...fields } })).code;
      const left = () => [...node.state().brokerSets.values()].flatMap(({ brokers }) => [...brokers.keys()]);
      const refusedCode = RESPONSE.controllerInvalidCleanBrokerMetadata;
      const of = { brokerName: 'broker-a' };
      assert.equal(await clean({ ...of, brokerControllerIdsToClean: '1' }), refusedCode, 'it lives');
      assert.equal(await clean({ ...of, brokerControllerIdsToClean: '1;x' }), refusedCode);
      assert.equal(await clean({ ...of, brokerControllerIdsToClean: '9' }), refusedCode);
      assert.equal(await clean({ brokerName: 'broker-z' }), refusedCode);
      assert.deepEqual(left(), [1, 2]);
      assert.equal(await clean({ ...of, brokerControllerIdsToClean: '2' }), RESPONSE.success);
      assert.deepEqual(left(), [1]);
      elect(node, 'broker-a', 1, 1);
      assert.equal(await clean(of), refusedCode, 'it has a master');
      assert.deepEqual(left(), [1]);
    });

    it('clean who lives where the operator insists', async (t) => {
      const { broker, node } = await opened(t);
      await broker.applyForId();
      broker.heartbeat(1);
      const fields = {
        clusterName: 'C',
        brokerName: 'broker-a',
        brokerControllerIdsToClean: '1',
        isCleanLivingBroker: true,
      };
      assert.equal((await broker.client.ask(REQUEST.cleanBrokerData, { fields })).code, RESPONSE.success);
      assert.equal(node.state().brokerSets.size, 0);
    });

    it('clean a whole set with its master where the operator insists, and its running brokers come back', async (t) => {
      const { broker, node, client, served } = await opened(t);
      const other = new BrokerCaller(await client(), { ...A, address: '10.2.0.7:10911' });
      await other.applyForId();
      await broker.applyForId();
      elect(node, 'broker-a', 2, 1);
      const clean = (more = {}) =>
        broker.client.ask(REQUEST.cleanBrokerData, {
          fields: { clusterName: 'C', brokerName: 'broker-a', isCleanLivingBroker: true, ...more },
        });
      assert.match(
        (await clean({ brokerControllerIdsToClean: '2' })).remark ?? '',
        /Elect another one first/,
      );
      assert.equal((await clean()).code, RESPONSE.success);
      assert.equal(node.state().brokerSets.size, 0);
      // Only the first to ask learns that its set is unknown. The others merely go on with their heartbeats.
      await other.registerToController(1);
      broker.heartbeat(2);
      await served();
      const set = node.state().brokerSets.get(groupName('broker-a'));
      assert.deepEqual(
        [set?.unproven, set?.masterEpoch, [...(set?.brokers.keys() ?? [])]],
        [true, 1, [1, 2]],
      );
    });
  });
});
