import assert from 'node:assert/strict';
import { connect } from 'node:net';
import { describe, it, type TestContext } from 'node:test';
import { groupName } from '../../../../src/core/primitives/identifiers.ts';
import { REQUEST, RESPONSE } from '../../../../src/rocketmq/wire/codes.ts';
import { createRequest, fieldsOf, VERSION } from '../../../../src/rocketmq/wire/remoting-command.ts';
import { BrokerCaller } from '../../../support/broker-caller.ts';
import { bodyOf } from '../../../support/remoting-client.ts';
import { RawPeer } from '../../wire/raw-peer.ts';
import { openListener } from '../open-listener.ts';

describe('get route', () => {
  type Body = {
    readonly brokerDatas: readonly { readonly brokerName: string; readonly brokerAddrs: unknown }[];
    readonly queueDatas: readonly { readonly brokerName: string; readonly perm: number }[];
  };

  /** `orders` on a set of each IDC; broker-a has a slave in the other one. */
  async function opened(t: TestContext, orderMessageEnable = false) {
    const listener = await openListener(t, { orderMessageEnable });
    const one = await listener.client();
    const places = [
      [{ cluster: 'C', name: 'broker-a', address: '10.1.0.7:10911' }, 0],
      [{ cluster: 'C', name: 'broker-a', address: '10.2.0.7:10911' }, 2],
      [{ cluster: 'C', name: 'broker-b', address: '10.2.0.8:10911' }, 0],
    ] as const;
    const brokers = places.map(([place]) => new BrokerCaller(one, place));
    for (const [nth, [, brokerId]] of places.entries())
      await brokers[nth]?.register({ brokerId, topics: ['orders', 'payments'] });
    const client = await listener.client();
    const ask = (topic: string, fields: Record<string, string | boolean> = {}) =>
      client.ask(REQUEST.getRouteInfoByTopic, { fields: { topic, ...fields } });
    const names = async (fields: Record<string, string | boolean> = {}): Promise<readonly string[]> =>
      (bodyOf(await ask('orders', fields)) as Body).brokerDatas.map(({ brokerName }) => brokerName);
    return { ...listener, one, client, ask, names, brokers };
  }

  const near = (zone: string) => ({ __ZONE_NAME: zone, __ZONE_MODE: true });

  describe('105, a route', () => {
    it('is what a stock client expects, key for key', async (t) => {
      const { ask, bugs } = await opened(t);
      const { code, body } = await ask('orders');
      assert.equal(code, RESPONSE.success);
      const queues = { perm: 6, readQueueNums: 4, topicSysFlag: 0, writeQueueNums: 4 };
      assert.deepEqual(JSON.parse(body.toString()), {
        brokerDatas: [
          {
            brokerAddrs: { 0: '10.1.0.7:10911', 2: '10.2.0.7:10911' },
            brokerName: 'broker-a',
            cluster: 'C',
            enableActingMaster: false,
            zoneName: 'idc-a',
          },
          {
            brokerAddrs: { 0: '10.2.0.8:10911' },
            brokerName: 'broker-b',
            cluster: 'C',
            enableActingMaster: false,
            zoneName: 'idc-b',
          },
        ],
        filterServerTable: {},
        queueDatas: [
          { brokerName: 'broker-a', ...queues },
          { brokerName: 'broker-b', ...queues },
        ],
      });
      assert.deepEqual(bugs, []);
    });

    it('has unquoted ids unless the client asks for standard JSON or is new enough, whoever asked before', async (t) => {
      const { port } = await opened(t);
      const peer = new RawPeer(connect(port, '127.0.0.1'));
      t.after(() => peer.socket.destroy());
      const about = { topic: 'orders', clusterName: 'C', brokerName: 'broker-a' };
      const unquoted = '"brokerAddrs":{0:"10.1.0.7:10911",2:"10.2.0.7:10911"}';
      const quoted = '"brokerAddrs":{"0":"10.1.0.7:10911","2":"10.2.0.7:10911"}';
      const clients = [
        [VERSION.v4_9_4, undefined, quoted],
        [VERSION.v4_9_4 - 1, undefined, unquoted],
        [VERSION.v4_9_0, true, quoted],
        [VERSION.v4_9_0, false, unquoted],
        [VERSION.v5_5_0, false, quoted],
      ] as const;
      for (const code of [
        REQUEST.getRouteInfoByTopic,
        REQUEST.getBrokerClusterInfo,
        REQUEST.getBrokerMemberGroup,
      ])
        for (const [version, acceptStandardJsonOnly, expected] of clients) {
          const opaque = peer.received.length;
          const fields = fieldsOf({ ...about, acceptStandardJsonOnly });
          peer.send({ ...createRequest({ code, opaque, fields }), version });
          const body = String((await peer.receives(opaque + 1))[opaque]?.body);
          assert.ok(body.includes(expected), `${code} of version ${version}: ${body}`);
        }
    });

    it('has the slave with the smallest id at 0 where slaves act as masters, without write permission', async (t) => {
      const { one, ask } = await opened(t);
      const members = 'rmq_sys_SYNC_BROKER_MEMBER_acting';
      const registered = { topics: ['locked', members], fields: { enableActingMaster: 'true' } };
      const brokerAt = (id: number) =>
        new BrokerCaller(one, { cluster: 'C', name: 'acting', address: `10.1.1.${id}:1` });
      const seen = async (topic: string) => {
        const { brokerDatas, queueDatas } = bodyOf(await ask(topic)) as Body;
        return [brokerDatas[0]?.brokerAddrs, queueDatas[0]?.perm];
      };
      for (const brokerId of [0, 5, 2]) await brokerAt(brokerId).register({ ...registered, brokerId });
      const whole = [{ 0: '10.1.1.0:1', 2: '10.1.1.2:1', 5: '10.1.1.5:1' }, 6];
      assert.deepEqual(await seen('locked'), whole);
      await brokerAt(0).unregister();
      assert.deepEqual(await seen('locked'), [{ 0: '10.1.1.2:1', 5: '10.1.1.5:1' }, 4]);
      assert.deepEqual(await seen(members), [{ 2: '10.1.1.2:1', 5: '10.1.1.5:1' }, 4]);
      await brokerAt(0).register(registered);
      assert.deepEqual(await seen('locked'), whole);
    });

    it('has no slave at 0 where slaves do not act as masters', async (t) => {
      const { ask, brokers } = await opened(t);
      await brokers[0]?.unregister();
      assert.deepEqual((bodyOf(await ask('orders')) as Body).brokerDatas[0]?.brokerAddrs, {
        2: '10.2.0.7:10911',
      });
    });

    it('of an ordered topic has all sets, and the order setting as it is now if orderMessageEnable is on', async (t) => {
      const at = { namespace: 'ORDER_TOPIC_CONFIG', key: 'orders' };
      for (const isOn of [true, false]) {
        const { ask, client, names } = await opened(t, isOn);
        const setting = async (topic = 'orders') =>
          (bodyOf(await ask(topic)) as { orderTopicConf?: string }).orderTopicConf;
        assert.equal(await setting(), undefined);
        for (const value of ['broker-a:1', 'broker-a:2;broker-b:2']) {
          await client.ask(REQUEST.putKvConfig, { fields: { ...at, value } });
          assert.equal(await setting(), isOn ? value : undefined);
        }
        assert.equal(await setting('payments'), undefined);
        assert.deepEqual(await names(near('idc-b')), ['broker-b', 'broker-a'], 'a key keeps its queue');
        await client.ask(REQUEST.deleteKvConfig, { fields: at });
        assert.equal(await setting(), undefined);
      }
    });

    it('lists near sets first, and only these where the client asks for its zone', async (t) => {
      const { names } = await opened(t);
      assert.deepEqual(await names(), ['broker-a', 'broker-b']);
      assert.deepEqual(await names({ __ZONE_NAME: 'idc-b' }), ['broker-b', 'broker-a']);
      assert.deepEqual(await names(near('idc-b')), ['broker-b']);
      assert.deepEqual(await names(near('IDC-A')), ['broker-a']);
      assert.deepEqual(await names(near('nowhere')), ['broker-a', 'broker-b'], 'never an empty success');
    });

    it('falls back to the other IDC as soon as a zone has no master, and returns', async (t) => {
      const { names, brokers } = await opened(t);
      assert.deepEqual(await names(near('idc-b')), ['broker-b']);
      await brokers[2]?.unregister();
      assert.deepEqual(await names(near('idc-b')), ['broker-a']);
      await brokers[2]?.register({ topics: ['orders', 'payments'] });
      assert.deepEqual(await names(near('idc-b')), ['broker-b']);
    });

    it('is as it is now, though it is kept ready: by topic, and by what many topics depend on', async (t) => {
      const { ask, brokers, client } = await opened(t);
      const permissions = async () =>
        (bodyOf(await ask('orders')) as Body).queueDatas.map(({ perm }) => perm);
      assert.deepEqual(await permissions(), [6, 6]);
      await client.ask(REQUEST.wipeWritePermOfBroker, { fields: { brokerName: 'broker-a' } });
      assert.deepEqual(await permissions(), [4, 6]);
      await brokers[0]?.register({ topics: ['orders', 'payments'], queues: 8, counter: 2 });
      const { queueDatas } = bodyOf(await ask('orders')) as { queueDatas: { readQueueNums: number }[] };
      assert.deepEqual(
        queueDatas.map(({ readQueueNums }) => readQueueNums),
        [8, 4],
      );
      assert.equal((await ask('fresh')).code, RESPONSE.topicNotExist);
      await brokers[0]?.register({ topics: ['orders', 'payments', 'fresh'], queues: 8, counter: 3 });
      assert.equal((await ask('fresh')).code, RESPONSE.success);
      await client.ask(REQUEST.deleteTopicInNamesrv, { fields: { topic: 'fresh' } });
      assert.equal((await ask('fresh')).code, RESPONSE.topicNotExist);
    });

    it('that there is none of is an error', async (t) => {
      const { ask } = await opened(t);
      for (const topic of ['nowhere', '', '__proto__', 'x'.repeat(60_000)]) {
        const { code, remark, body } = await ask(topic);
        assert.equal(code, RESPONSE.topicNotExist);
        assert.match(remark ?? '', /^No topic route info in name server for the topic: /);
        assert.equal(body.length, 0);
      }
    });

    it('of a node that cannot confirm that it is current is an error, and sends the client to another', async (t) => {
      const { ask, node, client, one } = await opened(t);
      node.current = false;
      assert.equal((await ask('orders')).code, RESPONSE.systemError);
      assert.equal((await client.ended).kind, 'closedByOther');
      const fields = { topic: 'orders' };
      assert.equal((await one.ask(REQUEST.getRouteInfoByTopic, { fields })).code, RESPONSE.systemError);
      node.current = true;
      assert.equal(
        (await one.ask(REQUEST.getRouteInfoByTopic, { fields })).code,
        RESPONSE.success,
        'a broker stays',
      );
    });
  });
});

/** What operators' tools and brokers read and change of the registered sets and topics: 106, 901, 206, 224, 304, 205, 327, 216, 217, 322. */
describe('get cluster info', () => {
  /** broker-a of cluster C with a slave in the other IDC, broker-b of cluster D. */
  async function opened(t: TestContext) {
    const listener = await openListener(t);
    const one = await listener.client();
    const places = [
      [{ cluster: 'C', name: 'broker-a', address: '10.1.0.7:10911' }, 0, ['TopicA', 'TopicB']],
      [{ cluster: 'C', name: 'broker-a', address: '10.2.0.7:10911' }, 2, ['TopicA', 'TopicB']],
      [{ cluster: 'D', name: 'broker-b', address: '10.2.0.8:10911' }, 0, ['TopicB', 'TopicC']],
    ] as const;
    for (const [place, brokerId, topics] of places)
      assert.equal((await new BrokerCaller(one, place).register({ brokerId, topics })).code, 0);
    return {
      ...listener,
      one,
      ask: (code: number, fields: Record<string, string> = {}) => one.ask(code, { fields }),
    };
  }

  describe('106 and 901, the members', () => {
    it('show every set, under its cluster, in the zone of its master', async (t) => {
      const { ask } = await opened(t);
      assert.deepEqual(bodyOf(await ask(REQUEST.getBrokerClusterInfo)), {
        brokerAddrTable: {
          'broker-a': {
            brokerAddrs: { 0: '10.1.0.7:10911', 2: '10.2.0.7:10911' },
            brokerName: 'broker-a',
            cluster: 'C',
            enableActingMaster: false,
            zoneName: 'idc-a',
          },
          'broker-b': {
            brokerAddrs: { 0: '10.2.0.8:10911' },
            brokerName: 'broker-b',
            cluster: 'D',
            enableActingMaster: false,
            zoneName: 'idc-b',
          },
        },
        clusterAddrTable: { C: ['broker-a'], D: ['broker-b'] },
      });
    });

    it('are as they are now, though they are kept ready', async (t) => {
      const { ask, one } = await opened(t);
      const first = await ask(REQUEST.getBrokerClusterInfo);
      assert.deepEqual((await ask(REQUEST.getBrokerClusterInfo)).body, first.body);
      await new BrokerCaller(one, { cluster: 'D', name: 'broker-b', address: '10.2.0.8:10911' }).unregister();
      assert.deepEqual(bodyOf(await ask(REQUEST.getBrokerClusterInfo)), {
        ...(bodyOf(first) as object),
        brokerAddrTable: {
          'broker-a': (bodyOf(first) as { brokerAddrTable: Record<string, unknown> }).brokerAddrTable[
            'broker-a'
          ],
        },
        clusterAddrTable: { C: ['broker-a'] },
      });
    });

    it('are none of a set that nobody knows, which is no error', async (t) => {
      const { ask } = await opened(t);
      const members = async (clusterName: string, brokerName: string) =>
        bodyOf(await ask(REQUEST.getBrokerMemberGroup, { clusterName, brokerName }));
      assert.deepEqual(await members('C', 'broker-a'), {
        brokerMemberGroup: {
          cluster: 'C',
          brokerName: 'broker-a',
          brokerAddrs: { 0: '10.1.0.7:10911', 2: '10.2.0.7:10911' },
        },
      });
      for (const [cluster, brokerName] of [
        ['C', 'broker-z'],
        ['D', 'broker-a'],
      ] as const) {
        assert.deepEqual(await members(cluster, brokerName), {
          brokerMemberGroup: { cluster, brokerName, brokerAddrs: {} },
        });
      }
    });
  });

  describe('206, 224 and 304, lists of topics', () => {
    it('are of all, of one cluster, and of the system', async (t) => {
      const { ask } = await opened(t);
      const topics = async (code: number, fields = {}) =>
        (bodyOf(await ask(code, fields)) as { topicList: string[] }).topicList.sort();
      assert.deepEqual(await topics(REQUEST.getAllTopicListFromNameserver), ['TopicA', 'TopicB', 'TopicC']);
      assert.deepEqual(await topics(REQUEST.getTopicsByCluster, { cluster: 'D' }), ['TopicB', 'TopicC']);
      assert.deepEqual(await topics(REQUEST.getTopicsByCluster, { cluster: 'Z' }), []);
      assert.deepEqual(await topics(REQUEST.getSystemTopicListFromNs), ['C', 'D', 'broker-a', 'broker-b']);
    });
  });

  describe('311 to 313, lists of unit topics', () => {
    it('go by the flags of the topics', async (t) => {
      const { ask, one } = await opened(t);
      for (const [topicSysFlag, topic] of ['plain', 'unit', 'subscribed', 'both'].entries()) {
        const body = { queueDatas: [{ brokerName: 'broker-b', topicSysFlag }] };
        await one.ask(REQUEST.registerTopicInNamesrv, { fields: { topic }, body });
      }
      const topics = async (code: number) => (bodyOf(await ask(code)) as { topicList: string[] }).topicList;
      assert.deepEqual(await topics(REQUEST.getUnitTopicList), ['both', 'unit']);
      assert.deepEqual(await topics(REQUEST.getHasUnitSubTopicList), ['both', 'subscribed']);
      assert.deepEqual(await topics(REQUEST.getHasUnitSubUnunitTopicList), ['subscribed']);
    });
  });

  describe('205 and 327, write permission', () => {
    it('is removed from a set and restored, with the number of its topics', async (t) => {
      const { ask, node } = await opened(t);
      const permission = () => node.state().namedSets.get(groupName('broker-a'))?.writePermission;
      const wiped = await ask(REQUEST.wipeWritePermOfBroker, { brokerName: 'broker-a' });
      assert.deepEqual([wiped.fields.get('wipeTopicCount'), permission()], ['2', 'wiped']);
      const added = await ask(REQUEST.addWritePermOfBroker, { brokerName: 'broker-a' });
      assert.deepEqual([added.fields.get('addTopicCount'), permission()], ['2', 'added']);
      const unknown = await ask(REQUEST.wipeWritePermOfBroker, { brokerName: 'broker-z' });
      assert.deepEqual([unknown.code, unknown.fields.get('wipeTopicCount')], [RESPONSE.success, '0']);
    });
  });

  describe('216 and 217, a topic on the routes', () => {
    it('is taken off one cluster, or all', async (t) => {
      const { ask, node } = await opened(t);
      const sets = () =>
        node
          .state()
          .topicQueues.get('TopicB')
          ?.map(({ name }) => name) ?? [];
      await ask(REQUEST.deleteTopicInNamesrv, { topic: 'TopicB', clusterName: 'D' });
      assert.deepEqual(sets(), ['broker-a']);
      await ask(REQUEST.deleteTopicInNamesrv, { topic: 'TopicB' });
      assert.deepEqual(sets(), []);
      assert.equal((await ask(REQUEST.deleteTopicInNamesrv, { topic: 'TopicZ' })).code, RESPONSE.success);
      assert.equal((await ask(REQUEST.deleteTopicInNamesrv)).code, RESPONSE.systemError);
    });

    it('is refused if it is new and the tier requires an application', async (t) => {
      const { one, node } = await opened(t);
      Object.assign(node.state(), { requiresApplication: true });
      const body = { queueDatas: [{ brokerName: 'broker-b', readQueueNums: 2, writeQueueNums: 2, perm: 6 }] };
      const put = (topic: string) => one.ask(REQUEST.registerTopicInNamesrv, { fields: { topic }, body });
      assert.match((await put('TopicD')).remark ?? '', /requires an application for topic TopicD/);
      assert.equal(node.state().topicQueues.has('TopicD'), false);
      for (const topic of ['TopicB', '%RETRY%readers'])
        assert.equal((await put(topic)).code, RESPONSE.success, topic);
    });

    it('is put on them by a broker of a known set, and by no other', async (t) => {
      const { one, node } = await opened(t);
      const queueDatas = [
        { brokerName: 'broker-b', readQueueNums: 8, writeQueueNums: 8, perm: 6, topicSysFlag: 0 },
      ];
      const fields = { topic: 'TopicD' };
      const put = (body: unknown) => one.ask(REQUEST.registerTopicInNamesrv, { fields, body });
      assert.equal((await put({ queueDatas, brokerDatas: [] })).code, RESPONSE.success);
      assert.deepEqual(
        node
          .state()
          .topicQueues.get('TopicD')
          ?.map(({ name, readQueues }) => [name, readQueues]),
        [['broker-b', 8]],
      );
      for (const wrong of [
        { queueDatas: [{ ...queueDatas[0], brokerName: 'broker-z' }] },
        { queueDatas: [] },
        'x',
      ])
        assert.notEqual((await put(wrong)).code, RESPONSE.success);
    });
  });

  describe('322, the version of what a broker has registered', () => {
    it('tells whether it has to be sent again, and is a sign of life', async (t) => {
      const { one, node } = await opened(t);
      const fields = {
        clusterName: 'C',
        brokerName: 'broker-a',
        brokerAddr: '10.1.0.7:10911',
        brokerId: 0,
      };
      const ask = (body: unknown, more = {}) =>
        one.ask(REQUEST.queryDataVersion, { fields: { ...fields, ...more }, body });
      const kept = { stateVersion: 1, timestamp: 1_000, counter: 1 };
      const same = await ask(kept);
      assert.deepEqual([same.fields.get('changed'), bodyOf(same)], ['false', kept]);
      const other = await ask({ ...kept, counter: 2 });
      assert.deepEqual([other.fields.get('changed'), bodyOf(other)], ['true', kept]);
      const unknown = await ask(kept, { brokerAddr: '10.1.0.99:10911' });
      assert.deepEqual([unknown.fields.get('changed'), unknown.body.length], ['true', 0]);
      assert.deepEqual(
        node.heard.slice(-2).map(({ what, address }) => [what, address]),
        [
          ['registered', '10.1.0.7:10911'],
          ['registered', '10.1.0.7:10911'],
        ],
      );
    });
  });
});
