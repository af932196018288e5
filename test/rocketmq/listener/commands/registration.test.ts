import assert from 'node:assert/strict';
import { connect } from 'node:net';
import { describe, it, type TestContext } from 'node:test';
import { clusterName, groupName, siteName } from '../../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../../src/core/primitives/limits.ts';
import { refused } from '../../../../src/core/primitives/refusal.ts';
import { planRegistration } from '../../../../src/core/state/rocketmq/registration-plan.ts';
import { REQUEST, RESPONSE } from '../../../../src/rocketmq/wire/codes.ts';
import { encodeFrame } from '../../../../src/rocketmq/wire/frames.ts';
import { bodyChecksum } from '../../../../src/rocketmq/wire/messages/registration.ts';
import { createRequest, fieldsOf, OUR_VERSION } from '../../../../src/rocketmq/wire/remoting-command.ts';
import { must } from '../../../http/fake-node.ts';
import { BrokerCaller, type Place, registrationBody } from '../../../support/broker-caller.ts';
import { eventually } from '../../../support/eventually.ts';
import { bodyOf } from '../../../support/remoting-client.ts';
import { RawPeer } from '../../wire/raw-peer.ts';
import { elect } from '../elect.ts';
import { type OpenListener, openListener } from '../open-listener.ts';

describe('register broker', () => {
  const A: Place = { cluster: 'C', name: 'broker-a', address: '10.1.0.7:10911', zone: 'idc-a' };
  const A_SLAVE: Place = { cluster: 'C', name: 'broker-a', address: '10.2.0.7:10911' };
  const NAME = groupName('broker-a');

  async function opened(t: TestContext) {
    const listener = await openListener(t);
    const broker = async (place: Place) => new BrokerCaller(await listener.client(), place);
    return { ...listener, broker };
  }

  const proposals = ({ node }: Pick<OpenListener, 'node'>): readonly string[] =>
    node.submitted.map((request) => (request.type === 'propose' ? request.command.type : request.type));

  describe('103, a registration', () => {
    it('is committed once, with the site of the broker, and is known by then', async (t) => {
      const listener = await opened(t);
      const broker = await listener.broker(A);
      assert.equal((await broker.register()).code, RESPONSE.success);
      const state = listener.node.state();
      const registration = state.registrations.get(A.address);
      assert.deepEqual(
        [registration?.brokerId, registration?.site, registration?.zone, registration?.haAddress],
        [0, 'idc-a', 'idc-a', '10.1.0.7:10912'],
      );
      assert.deepEqual([...(state.namedSets.get(NAME)?.addresses ?? [])], [[0, A.address]]);
      assert.deepEqual([...state.topicQueues.keys()].sort(), ['TopicA', 'TopicB']);
      assert.deepEqual(proposals(listener), ['registration.set']);
      assert.deepEqual(listener.bugs, []);
    });

    it('is a sign of life before it is committed, so the leader never judges it by a closed connection', async (t) => {
      const listener = await opened(t);
      const { node } = listener;
      const proposalsAtSign: number[] = [];
      t.mock.method(node, 'brokerHeard', () => void proposalsAtSign.push(node.submitted.length));
      assert.equal((await (await listener.broker(A)).register()).code, RESPONSE.success);
      assert.deepEqual([proposalsAtSign, proposals(listener)], [[0], ['registration.set']]);
    });

    it('costs no commit while nothing has changed, and is evidence every time', async (t) => {
      const listener = await opened(t);
      for (let nth = 0; nth < 5; nth += 1)
        assert.equal((await (await listener.broker(A)).register()).code, RESPONSE.success);
      assert.equal(listener.node.submitted.length, 1);
      assert.deepEqual(
        listener.node.heard.map(({ what, address }) => [what, address]),
        Array.from({ length: 5 }, () => ['registered', A.address]),
      );
      const broker = await listener.broker(A);
      await broker.register({ counter: 2 });
      assert.equal(listener.node.submitted.length, 2, 'another data version is news');
      await broker.register({ counter: 2, fields: { haServerAddr: '10.1.0.7:10999' } });
      assert.equal(listener.node.submitted.length, 3, 'another address for replication is news');
    });

    it('places a broker that names no zone by its address', async (t) => {
      const listener = await opened(t);
      await (await listener.broker(A_SLAVE)).register({ brokerId: 2 });
      assert.equal(listener.node.state().registrations.get(A_SLAVE.address)?.site, 'idc-b');
    });

    it('takes 5,000 topics apart into commands that fit, and none of them twice', async (t) => {
      const listener = await opened(t);
      const broker = await listener.broker(A);
      const topics = Array.from(
        { length: 5_000 },
        (_, nth) => `topic-of-quite-some-length-and-number-${nth}`,
      );
      assert.equal((await broker.register({ topics })).code, RESPONSE.success);
      assert.equal(listener.node.state().topicQueues.size, 5_000);
      assert.ok(listener.node.submitted.length > 1);
      for (const request of listener.node.submitted)
        assert.ok(JSON.stringify(request).length < LIMITS.commandBytes);
      const before = listener.node.submitted.length;
      await broker.register({ topics: [...topics, 'one-more'], counter: 2 });
      const [last] = listener.node.submitted.slice(before);
      assert.equal(listener.node.submitted.length, before + 1);
      assert.ok(JSON.stringify(last).length < 1_000, 'only what is new travels');
      assert.equal(listener.node.state().topicQueues.size, 5_001);
    });

    it('of many topics is left to the leader for a moment by the other nodes, which then find it done', async (t) => {
      const listener = await opened(t);
      const topics = Array.from(
        { length: 5_000 },
        (_, nth) => `topic-of-quite-some-length-and-number-${nth}`,
      );
      const head = {
        cluster: clusterName('C'),
        name: NAME,
        address: A.address,
        brokerId: 0,
        haAddress: '10.1.0.7:10912',
        site: siteName('idc-a'),
        zone: 'idc-a',
        version: OUR_VERSION,
        timeoutMs: 120_000,
        enableActingMaster: false,
        dataVersion: { stateVersion: 1, timestamp: 1_000, counter: 1 },
      };
      const queues = { readQueues: 4, writeQueues: 4, permission: 6, sysFlag: 0 };
      const plan = planRegistration(
        listener.node.state(),
        head,
        topics.map((topic) => ({ topic, ...queues })),
        [],
      );
      assert.ok(plan.ok && plan.value.length > 1);
      const status = listener.node.status.bind(listener.node);
      // The leader is done with it as soon as this node has found that it does not lead.
      listener.node.status = () => {
        if (listener.node.state().registrations.size === 0)
          for (const command of plan.value) must(listener.node.apply(command));
        return { ...status(), role: 'follower' };
      };
      const { code } = await (await listener.broker(A)).register({ topics });
      assert.equal(code, RESPONSE.success);
      assert.deepEqual(proposals(listener), []);
    });

    it('waits at a node that does not lead until its own commit is applied, and not for a timer', async (t) => {
      const leader = await opened(t);
      const follower = await opened(t);
      await (await leader.broker({ ...A, name: 'broker-b', address: '10.1.0.8:10911' })).register();
      await (await leader.broker(A)).register();
      const { node } = follower;
      const status = node.status.bind(node);
      node.status = () => ({ ...status(), role: 'follower' });
      const waitingAfterEach: number[] = [];
      const onApplied = node.onApplied.bind(node);
      node.onApplied = (listener) => {
        queueMicrotask(() => {
          for (const request of leader.node.submitted) {
            if (request.type === 'propose') must(node.apply(request.command));
            waitingAfterEach.push(node.appliedListeners.size);
          }
        });
        return onApplied(listener);
      };
      assert.equal((await (await follower.broker(A)).register()).code, RESPONSE.success);
      assert.deepEqual([waitingAfterEach, proposals(follower)], [[1, 0], []]);
    });

    it('is committed by a node that does not lead where the leader has not got it for a while', async (t) => {
      const listener = await opened(t);
      const status = listener.node.status.bind(listener.node);
      listener.node.status = () => ({ ...status(), role: 'follower' });
      const sentAtMs = performance.now();
      assert.equal((await (await listener.broker(A)).register()).code, RESPONSE.success);
      assert.ok(performance.now() - sentAtMs >= 250);
      assert.deepEqual(proposals(listener), ['registration.set']);
    });

    it('takes nothing back where a later one has come in through another node meanwhile', async (t) => {
      const listener = await opened(t);
      const broker = await listener.broker(A);
      await broker.register();
      const kept = listener.node.state().registrations.get(A.address);
      assert.ok(kept !== undefined);
      const status = listener.node.status.bind(listener.node);
      let isOvertaken = false;
      listener.node.status = () => {
        const later = { stateVersion: 1, timestamp: 1_000, counter: 3 };
        const changed = { type: 'registration.set', ...kept, brokerId: 0, dataVersion: later } as const;
        const nothing = { enableActingMaster: false, topicCount: 2, topics: [], staticTopics: [] };
        if (!isOvertaken) must(listener.node.apply({ ...changed, ...nothing }));
        isOvertaken = true;
        return { ...status(), role: 'follower' };
      };
      const overtaken = await broker.register({ counter: 2, topics: ['TopicA', 'TopicC'], queues: 1 });
      assert.equal(overtaken.code, RESPONSE.success);
      const queuesOf = (topic: string) => listener.node.state().topicQueues.get(topic)?.[0]?.readQueues;
      assert.deepEqual([queuesOf('TopicA'), queuesOf('TopicC')], [4, 1], 'what the set lacks is added');
      assert.equal(listener.node.state().registrations.get(A.address)?.dataVersion.counter, 3);
      // An earlier one than what was there when it came in is news: the broker may have lost its disk.
      await broker.register({ counter: 1 });
      assert.equal(listener.node.state().registrations.get(A.address)?.dataVersion.counter, 1);
    });

    it('brings back what somebody else took away, though only what is another in it is read mostly', async (t) => {
      const listener = await opened(t);
      const broker = await listener.broker(A);
      const topics = Array.from({ length: 100 }, (_, nth) => `topic-${nth}`);
      await broker.register({ topics });
      await broker.register({ topics: [...topics, 'topic-100'], counter: 2 });
      assert.equal(listener.node.state().topicQueues.size, 101);
      must(listener.node.apply({ type: 'naming.deleteTopic', topic: 'topic-50', cluster: null }));
      await broker.register({ topics: [...topics, 'topic-100', 'topic-101'], counter: 3 });
      assert.equal(listener.node.state().topicQueues.size, 102);
    });

    it('is asked for again where the leader changes, for it may be committed twice', async (t) => {
      const listener = await opened(t);
      const submit = listener.node.submit.bind(listener.node);
      const refusals = ['notLeader', 'noLeader', 'overloaded'] as const;
      let asked = 0;
      listener.node.submit = async (request) => {
        const code = refusals[asked];
        asked += 1;
        return code === undefined ? submit(request) : refused(code, 'Not now.');
      };
      assert.equal((await (await listener.broker(A)).register()).code, RESPONSE.success);
      assert.equal(asked, refusals.length + 1);
    });

    it('is read though its version is known, and refused where it cannot be', async (t) => {
      const listener = await opened(t);
      const broker = await listener.broker(A);
      for (const compress of [false, true]) {
        const topics = Array.from({ length: 500 }, (_, nth) => `topic-of-some-length-${nth}`);
        await broker.register({ topics, compress });
        const body = registrationBody({ topics, compress }).subarray(0, 700);
        const fields = {
          clusterName: A.cluster,
          brokerName: A.name,
          brokerAddr: A.address,
          haServerAddr: '10.1.0.7:10912',
          brokerId: 0,
          enableActingMaster: false,
          __ZONE_NAME: 'idc-a',
        };
        assert.equal(
          (await broker.client.ask(REQUEST.registerBroker, { fields, body })).code,
          RESPONSE.systemError,
        );
      }
    });

    it('is read compressed, too, whatever the header says of it', async (t) => {
      const listener = await opened(t);
      const broker = await listener.broker(A);
      await broker.register({ compress: true });
      assert.equal(listener.node.state().topicQueues.size, 2);
      await broker.register({
        compress: true,
        counter: 2,
        topics: ['TopicC'],
        fields: { compressed: 'false' },
      });
      assert.equal(listener.node.state().topicQueues.size, 3);
    });

    it('tells a slave whom to follow, and nobody to follow himself', async (t) => {
      const listener = await opened(t);
      const master = await listener.broker(A);
      const slave = await listener.broker(A_SLAVE);
      const alone = await slave.register({ brokerId: 2 });
      assert.equal(alone.fields.get('masterAddr'), undefined);
      const { fields } = await master.register();
      assert.deepEqual([fields.get('masterAddr'), fields.get('haServerAddr')], [undefined, undefined]);
      const told = await slave.register({ brokerId: 2 });
      assert.deepEqual(
        [told.fields.get('masterAddr'), told.fields.get('haServerAddr')],
        [A.address, '10.1.0.7:10912'],
      );
    });

    for (const keepsTail of [false, true])
      it(`waits for the verdict on a slave that ${keepsTail ? 'keeps' : 'truncates'} its tail`, async (t) => {
        const { node, broker } = await opened(t);
        const old = await broker(A);
        const elected = await broker(A_SLAVE);
        for (const caller of [old, elected]) await caller.registerToController(await caller.applyForId());
        elect(node, A.name, 1, 1);
        await elected.register({ brokerId: 2, stateVersion: 1 });
        elect(node, A.name, 2, 2, { offset: 5n, mayBeHidden: true, tailOf: null });
        const answer = old.register({ brokerId: 1, stateVersion: 2 });
        await eventually('the registration is committed', () => node.state().registrations.has(A.address));
        const verdict = { expectedMasterEpoch: 2, brokerId: 1, tailBytes: 7n, keepsTail };
        must(node.apply({ type: 'brokerSet.judgeFork', name: NAME, ...verdict }));
        const { fields } = await answer;
        assert.equal(fields.get('masterAddr'), A_SLAVE.address);
        assert.equal(fields.get('haServerAddr'), keepsTail ? undefined : '10.2.0.7:10912');
      });

    it('tells a slave of the elected master before that has registered as one, and takes nothing of the old one', async (t) => {
      const listener = await opened(t);
      const old = await listener.broker(A);
      const elected = await listener.broker(A_SLAVE);
      for (const broker of [old, elected]) await broker.registerToController(await broker.applyForId());
      elect(listener.node, A.name, 1, 1);
      await old.register({ stateVersion: 1 });
      await elected.register({ brokerId: 2, stateVersion: 1 });
      elect(listener.node, A.name, 2, 2);
      const third = await listener.broker({ ...A_SLAVE, address: '10.2.0.8:10911' });
      const { fields } = await third.register({ brokerId: 3, stateVersion: 1 });
      assert.deepEqual(
        [fields.get('masterAddr'), fields.get('haServerAddr')],
        [A_SLAVE.address, '10.2.0.7:10912'],
      );
      const own = await elected.register({ brokerId: 2, stateVersion: 1 });
      assert.equal(own.fields.get('masterAddr'), undefined, 'it is the master and does not know yet');
      const stale = await old.register({ stateVersion: 1, counter: 9 });
      assert.deepEqual([stale.code, stale.fields.size], [RESPONSE.success, 0]);
      assert.equal(listener.node.state().namedSets.get(NAME)?.addresses.get(0), A_SLAVE.address);
    });

    it('carries the order of topics in its answer, where somebody has set one', async (t) => {
      const listener = await opened(t);
      const broker = await listener.broker(A);
      assert.equal((await broker.register()).body.length, 0);
      const fields = { namespace: 'ORDER_TOPIC_CONFIG', key: 'TopicA', value: 'broker-a:4' };
      await broker.client.ask(REQUEST.putKvConfig, { fields });
      assert.deepEqual(bodyOf(await broker.register()), { table: { TopicA: 'broker-a:4' } });
    });

    it('is refused with a wrong checksum, and taken with none', async (t) => {
      const listener = await opened(t);
      const broker = await listener.broker(A);
      const { code, remark } = await broker.register({ fields: { bodyCrc32: 1 } });
      assert.deepEqual([code, remark], [RESPONSE.systemError, 'crc32 not match']);
      assert.equal(listener.node.state().registrations.size, 0);
      assert.equal((await broker.register({ fields: { bodyCrc32: 0 } })).code, RESPONSE.success);
    });

    const wrong: readonly (readonly [field: string, value: string, remark: RegExp])[] = [
      ['brokerAddr', 'over here', /^brokerAddr "over here" is no address/],
      ['brokerAddr', '', /^brokerAddr "" is no address/],
      ['haServerAddr', 'here:0', /^haServerAddr "here:0" is no address/],
      ['brokerId', '-2', /^brokerId is a whole number/],
      ['brokerId', '1e3', /^brokerId is a whole number/],
      ['brokerId', '9007199254740993', /^brokerId is a whole number/],
      ['bodyCrc32', 'none', /^crc32 not match$/],
    ];
    for (const [field, value, expected] of wrong) {
      it(`is refused with ${JSON.stringify(value)} for ${field}`, async (t) => {
        const listener = await opened(t);
        const { code, remark } = await (await listener.broker(A)).register({ fields: { [field]: value } });
        assert.equal(code, RESPONSE.systemError);
        assert.match(remark ?? '', expected);
        assert.equal(listener.node.submitted.length + listener.node.heard.length, 0);
      });
    }

    it('is refused to one that claims the name of another cluster, or the address of another broker', async (t) => {
      const listener = await opened(t);
      await (await listener.broker(A)).register();
      const claims: readonly (readonly [place: Place, remark: RegExp])[] = [
        [{ ...A, cluster: 'D', address: '10.1.0.9:10911' }, /broker-a is a broker set of cluster C/],
        [{ ...A, name: 'broker-b' }, /registered for broker set broker-a/],
        [{ ...A, name: 'a/b' }, /brokerName "a\/b" is no name/],
        [{ ...A, cluster: '../etc' }, /clusterName ".*" is no name/],
      ];
      for (const [place, expected] of claims) {
        const { code, remark } = await (await listener.broker(place)).register();
        assert.equal(code, RESPONSE.systemError);
        assert.match(remark ?? '', expected);
      }
      assert.deepEqual([...listener.node.state().registrations.keys()], [A.address]);
      assert.equal(listener.node.heard.length, 1, 'who claims what is not his is no evidence');
    });

    it('is refused of a broker nobody knows that brings a single topic', async (t) => {
      const listener = await opened(t);
      const { code, remark } = await (await listener.broker(A)).register({ topics: ['TBW102'] });
      assert.deepEqual([code, remark], [RESPONSE.systemError, 'register broker failed']);
    });

    it('is an error at a node that cannot confirm that it is current: the broker takes the answer of another', async (t) => {
      const listener = await opened(t);
      const broker = await listener.broker(A);
      listener.node.current = false;
      assert.equal((await broker.register()).code, RESPONSE.systemError);
      assert.equal((await broker.client.ask(REQUEST.getNamesrvConfig)).code, RESPONSE.success, 'it stays');
    });

    it('waits for a leader rather than send a broker away for half a minute', async (t) => {
      const listener = await opened(t);
      const broker = await listener.broker(A);
      let refusals = 0;
      const submit = listener.node.submit.bind(listener.node);
      listener.node.submit = async (request) => {
        if (refusals < 3) {
          refusals += 1;
          return { ok: false, refusal: { code: 'noLeader', message: 'no leader' } };
        }
        return submit(request);
      };
      assert.equal((await broker.register()).code, RESPONSE.success);
      assert.equal(refusals, 3);
    });

    it('ends with 104, of that broker only', async (t) => {
      const listener = await opened(t);
      const master = await listener.broker(A);
      const slave = await listener.broker(A_SLAVE);
      await master.register();
      await slave.register({ brokerId: 2 });
      assert.equal((await slave.unregister(2)).code, RESPONSE.success);
      assert.deepEqual([...listener.node.state().registrations.keys()], [A.address]);
      const stranger = await listener.broker({ ...A, name: 'broker-b' });
      assert.equal((await stranger.unregister()).code, RESPONSE.success);
      assert.deepEqual([...listener.node.state().registrations.keys()], [A.address]);
      await master.unregister();
      assert.equal(listener.node.state().namedSets.size, 0);
    });

    it('says goodbye for every broker of a connection that ends', async (t) => {
      const listener = await opened(t);
      const broker = await listener.broker(A);
      await broker.register();
      listener.node.heard.length = 0;
      broker.client.close();
      await eventually('its end is evidence', () => listener.node.heard.length > 0);
      assert.deepEqual(
        listener.node.heard.map(({ what, address }) => [what, address]),
        [['closed', A.address]],
      );
    });

    it('of 200 brokers at once is taken from each of them', async (t) => {
      const listener = await opened(t);
      const brokers = await Promise.all(
        Array.from({ length: 200 }, (_, nth) =>
          listener.broker({ ...A, name: `broker-${nth}`, address: `10.1.${nth % 5}.${nth}:10911` }),
        ),
      );
      const answers = await Promise.all(brokers.map((broker) => broker.register()));
      assert.ok(answers.every(({ code }) => code === RESPONSE.success));
      assert.equal(listener.node.state().registrations.size, 200);
      for (const broker of brokers) broker.client.close();
      await eventually(
        'all are gone',
        () => listener.node.heard.filter(({ what }) => what === 'closed').length === 200,
      );
    });
  });
});

describe('registration', () => {
  const A: Place = { cluster: 'C', name: 'broker-a', address: '10.1.0.7:10911', zone: 'idc-a' };

  const brokerOf = async (listener: OpenListener) => new BrokerCaller(await listener.client(), A);
  const proposals = ({ node }: OpenListener): readonly string[] =>
    node.submitted.map((request) => (request.type === 'propose' ? request.command.type : request.type));

  describe('a registration of many topics that is known', () => {
    const topics = Array.from({ length: 5_000 }, (_, nth) => `topic-of-quite-some-length-and-number-${nth}`);

    /** Its bytes up to a place behind the beginning of the body, and the rest of them. */
    function begun(checksum: number | null) {
      const body = registrationBody({ topics });
      const fields = fieldsOf({
        brokerName: A.name,
        clusterName: A.cluster,
        brokerAddr: A.address,
        haServerAddr: '10.1.0.7:10912',
        __ZONE_NAME: A.zone,
        brokerId: 0,
        enableActingMaster: false,
        bodyCrc32: checksum ?? bodyChecksum({ body }),
      });
      const frame = encodeFrame(createRequest({ code: REQUEST.registerBroker, opaque: 9, fields, body }));
      assert.ok(frame !== 'tooLarge' && frame.length > 500_000);
      return { first: frame.subarray(0, 100_000), rest: frame.subarray(100_000) };
    }

    async function registeredOnce(t: TestContext) {
      const listener = await openListener(t);
      assert.equal((await (await brokerOf(listener)).register({ topics })).code, RESPONSE.success);
      const peer = new RawPeer(connect({ host: '127.0.0.1', port: listener.port }));
      t.after(() => peer.socket.destroy());
      return { listener, peer, submitted: listener.node.submitted.length };
    }

    it('is passed over, answered, and evidence', async (t) => {
      const { listener, peer, submitted } = await registeredOnce(t);
      const { first, rest } = begun(null);
      peer.socket.write(first);
      await new Promise(setImmediate);
      peer.socket.write(rest);
      const [answer] = await peer.receives(1);
      assert.equal(answer?.code, RESPONSE.success);
      assert.equal(listener.passedOver(), 1);
      assert.equal(listener.node.submitted.length, submitted);
      assert.equal(listener.node.heard.length, 2);
    });

    it('is read and refused where its checksum is not that of its bytes', async (t) => {
      const { listener, peer } = await registeredOnce(t);
      const { first, rest } = begun(12_345);
      peer.socket.write(Buffer.concat([first, rest]));
      const [answer] = await peer.receives(1);
      assert.deepEqual([answer?.code, answer?.remark], [RESPONSE.systemError, 'crc32 not match']);
      assert.equal(listener.node.heard.length, 1);
    });

    it('is asked for again where it was forgotten meanwhile', async (t) => {
      const { listener, peer, submitted } = await registeredOnce(t);
      const { first, rest } = begun(null);
      const state = listener.node.state.bind(listener.node);
      let isLookedUp = false;
      listener.node.state = () => {
        isLookedUp = true;
        return state();
      };
      peer.socket.write(first);
      await eventually('its beginning is read', () => isLookedUp);
      await (await brokerOf(listener)).unregister();
      assert.equal(listener.node.state().registrations.size, 0);
      peer.socket.write(rest);
      const [answer] = await peer.receives(1);
      assert.equal(answer?.code, RESPONSE.systemBusy);
      assert.match(answer?.remark ?? '', /register once more/);
      assert.deepEqual(proposals(listener).slice(submitted), ['registration.remove']);
      assert.equal((await (await brokerOf(listener)).register({ topics })).code, RESPONSE.success);
      assert.equal(listener.node.state().topicQueues.size, 5_000);
    });
  });
});
