import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import type { BrokerSetRequest } from '../../../../src/core/leader/requests.ts';
import { groupName } from '../../../../src/core/primitives/identifiers.ts';
import { accepted, type RefusalCode, refused } from '../../../../src/core/primitives/refusal.ts';
import { REQUEST, RESPONSE } from '../../../../src/rocketmq/wire/codes.ts';
import { BrokerCaller, type Place } from '../../../support/broker-caller.ts';
import { bodyOf } from '../../../support/remoting-client.ts';
import { elect } from '../elect.ts';
import { openListener } from '../open-listener.ts';

describe('elect master', () => {
  const A: Place = { cluster: 'C', name: 'broker-a', address: '10.1.0.7:10911' };
  const B: Place = { ...A, address: '10.2.0.7:10911' };

  /** Two brokers with ids 1 and 2, and what the leader was asked. */
  async function opened(t: TestContext) {
    const listener = await openListener(t);
    const a = new BrokerCaller(await listener.client(), A);
    const b = new BrokerCaller(await listener.client(), B);
    await a.applyForId();
    await b.applyForId();
    const asked: BrokerSetRequest[] = [];
    const answer = (changed: boolean, act: () => void = () => undefined): void => {
      listener.node.answer = (request) => {
        if (request.type === 'brokerSet') asked.push(request.request);
        act();
        return accepted({ kind: 'applied', index: listener.node.state().appliedIndex, changed });
      };
    };
    const refuse = (code: RefusalCode): void => {
      listener.node.answer = () => refused(code, `refused: ${code}`);
    };
    return { ...listener, a, b, asked, answer, refuse };
  }

  describe('1002, an election', () => {
    it('is asked of the leader, and answered with the new master, its group and sync state set', async (t) => {
      const { a, asked, answer, node } = await opened(t);
      answer(true, () => elect(node, 'broker-a', 1, 1));
      const elected = await a.elect(1);
      assert.equal(elected.code, RESPONSE.success);
      assert.deepEqual(asked, [
        {
          kind: 'electMaster',
          cluster: 'C',
          name: 'broker-a',
          brokerId: 1,
          designated: false,
          unsafe: false,
          by: 'broker 1 at 127.0.0.1',
        },
      ]);
      assert.deepEqual(Object.fromEntries(elected.fields), {
        masterBrokerId: '1',
        masterAddress: A.address,
        masterEpoch: '1',
        syncStateSetEpoch: '1',
      });
      const group = {
        brokerAddrs: { 1: A.address, 2: B.address },
        brokerName: 'broker-a',
        cluster: 'C',
      };
      assert.deepEqual(bodyOf(elected), { ...group, brokerMemberGroup: group, syncStateSet: [1] });
    });

    it('that changes nothing is a success of its own kind, with all its fields and its body', async (t) => {
      const { b, answer, node } = await opened(t);
      elect(node, 'broker-a', 1, 1);
      answer(false);
      const { code, fields, body } = await b.elect(2);
      assert.equal(code, RESPONSE.controllerMasterStillExist);
      assert.equal(fields.get('masterAddress'), A.address);
      assert.deepEqual(JSON.parse(body.toString()), { syncStateSet: [1], syncStateSetEpoch: 1 });
    });

    it('by a tool names whom it wants, and may leave the cluster out', async (t) => {
      const { a, asked, answer, node } = await opened(t);
      answer(true, () => elect(node, 'broker-a', 2, 1));
      const fields = { brokerName: 'broker-a', brokerId: 2, designateElect: true };
      const { code, body } = await a.client.ask(REQUEST.controllerElectMaster, { fields });
      assert.equal(code, RESPONSE.success);
      assert.notEqual(body.length, 0, 'a tool cannot do without');
      assert.deepEqual(
        asked.map((one) => one.kind === 'electMaster' && [one.cluster, one.brokerId, one.designated]),
        [['C', 2, true]],
      );
    });

    const failures: readonly (readonly [refusal: RefusalCode, brokerId: number, code: number])[] = [
      ['unknownBrokerSet', 1, RESPONSE.controllerBrokerNeedToBeRegistered],
      ['notInSyncStateSet', 2, RESPONSE.controllerElectMasterFailed],
      ['brokerNotAlive', 2, RESPONSE.controllerBrokerNotAlive],
      ['unprovable', -1, RESPONSE.controllerMasterNotAvailable],
      ['automaticStopped', 1, RESPONSE.controllerElectMasterFailed],
    ];
    for (const [refusal, brokerId, code] of failures) {
      it(`that is refused for ${refusal} is answered with ${code}`, async (t) => {
        const { a, refuse } = await opened(t);
        refuse(refusal);
        const answered = await a.elect(brokerId);
        assert.deepEqual([answered.code, answered.remark], [code, `refused: ${refusal}`]);
      });
    }

    it('that takes longer than a broker waits is answered before, so that it keeps its connection', async (t) => {
      const { a, node } = await opened(t);
      node.answer = () => new Promise(() => undefined);
      const startedMs = performance.now();
      const { code, remark } = await a.elect(1);
      assert.equal(code, RESPONSE.systemError);
      assert.match(remark ?? '', /still under way/);
      assert.ok(performance.now() - startedMs < 3_000);
    });
  });
});

describe('alter sync state set', () => {
  const A: Place = { cluster: 'C', name: 'broker-a', address: '10.1.0.7:10911' };

  /** Broker 1 is master of two. The leader here asks nobody whether a broker lives. */
  async function opened(t: TestContext) {
    const listener = await openListener(t);
    const a = new BrokerCaller(await listener.client(), A);
    await a.applyForId();
    await new BrokerCaller(await listener.client(), { ...A, address: '10.2.0.7:10911' }).applyForId();
    elect(listener.node, 'broker-a', 1, 1);
    listener.node.answer = (request) => {
      assert.ok(request.type === 'brokerSet' && request.request.kind === 'alterSyncStateSet');
      const { kind: _, cluster: __, ...alter } = request.request;
      const applied = listener.node.apply({ type: 'brokerSet.alterSyncStateSet', ...alter });
      const index = listener.node.state().appliedIndex;
      return applied.ok ? { ok: true, value: { kind: 'applied', index, changed: true } } : applied;
    };
    return { ...listener, a };
  }

  const HEADER = { masterBrokerId: 1, masterEpoch: 1 };

  describe('1001, the sync state set', () => {
    it('is what its master says, one epoch on', async (t) => {
      const { a, node } = await opened(t);
      const altered = await a.alterSyncStateSet(HEADER, { syncStateSet: [1, 2], syncStateSetEpoch: 1 });
      assert.equal(altered.code, RESPONSE.success);
      assert.deepEqual(Object.fromEntries(altered.fields), { newSyncStateSetEpoch: '2' });
      assert.deepEqual(bodyOf(altered), { syncStateSet: [1, 2], syncStateSetEpoch: 2 });
      assert.deepEqual(node.state().brokerSets.get(groupName('broker-a'))?.syncStateSet, [1, 2]);
    });

    it('is never answered with that of the next epoch, which the old master would go on with', async (t) => {
      const { a, node } = await opened(t);
      const { answer } = node;
      node.answer = async (request) => {
        const answered = await answer(request);
        elect(node, 'broker-a', 2, 2);
        return answered;
      };
      const late = await a.alterSyncStateSet(HEADER, { syncStateSet: [1, 2], syncStateSetEpoch: 1 });
      assert.deepEqual([late.code, late.body.length], [RESPONSE.controllerFencedMasterEpoch, 0]);
      assert.equal(late.fields.get('newSyncStateSetEpoch'), undefined);
    });

    const wrong: readonly (readonly [
      what: string,
      header: { masterBrokerId: number; masterEpoch: number },
      body: { syncStateSet: number[]; syncStateSetEpoch: number },
      code: number,
    ])[] = [
      ['what it is already', HEADER, { syncStateSet: [1], syncStateSetEpoch: 1 }, 2013],
      [
        'by who is not the master',
        { ...HEADER, masterBrokerId: 2 },
        { syncStateSet: [1, 2], syncStateSetEpoch: 1 },
        2002,
      ],
      [
        'of an epoch gone by',
        { ...HEADER, masterEpoch: 0 },
        { syncStateSet: [1, 2], syncStateSetEpoch: 1 },
        2000,
      ],
      [
        'of an epoch ahead of ours',
        { ...HEADER, masterEpoch: 9 },
        { syncStateSet: [1, 2], syncStateSetEpoch: 1 },
        2000,
      ],
      ['that goes on from another one', HEADER, { syncStateSet: [1, 2], syncStateSetEpoch: 7 }, 2001],
      ['with a broker that nobody knows', HEADER, { syncStateSet: [1, 9], syncStateSetEpoch: 1 }, 2003],
      ['without its master', HEADER, { syncStateSet: [2], syncStateSetEpoch: 1 }, 2013],
    ];
    for (const [what, header, body, code] of wrong) {
      it(`is not ${what}`, async (t) => {
        const { a, node } = await opened(t);
        assert.equal((await a.alterSyncStateSet(header, body)).code, code);
        assert.equal(node.state().brokerSets.get(groupName('broker-a'))?.syncStateSetEpoch, 1);
      });
    }

    const refusals: readonly (readonly [refusal: RefusalCode, code: number])[] = [
      ['brokerNotAlive', RESPONSE.controllerBrokerNotAlive],
      ['lastRemoteMember', RESPONSE.controllerAlterSyncStateSetFailed],
      ['overloaded', RESPONSE.systemBusy],
    ];
    for (const [refusal, code] of refusals) {
      it(`is refused for ${refusal} with ${code}`, async (t) => {
        const { a, node } = await opened(t);
        node.answer = () => refused(refusal, refusal);
        const answered = await a.alterSyncStateSet(HEADER, { syncStateSet: [1, 2], syncStateSetEpoch: 1 });
        assert.equal(answered.code, code);
      });
    }

    it('is refused where the request cannot be read', async (t) => {
      const { a } = await opened(t);
      const fields = { brokerName: 'broker-a', ...HEADER };
      for (const body of ['', '{', '[1,2]', '{"syncStateSet":["a"]}', '{"syncStateSet":[1.5]}']) {
        const { code } = await a.client.ask(REQUEST.controllerAlterSyncStateSet, {
          fields,
          body: Buffer.from(body),
        });
        assert.equal(code, RESPONSE.systemError, body);
      }
      const body = { syncStateSet: [1], syncStateSetEpoch: 1 };
      const unknown = await a.client.ask(REQUEST.controllerAlterSyncStateSet, {
        fields: { ...HEADER, brokerName: 'broker-z' },
        body,
      });
      assert.equal(unknown.code, RESPONSE.controllerAlterSyncStateSetFailed);
      const half = await a.client.ask(REQUEST.controllerAlterSyncStateSet, {
        fields: { brokerName: 'broker-a' },
        body,
      });
      assert.equal(half.code, RESPONSE.controllerInvalidRequest);
    });
  });
});
