import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { BrokerAsk, RocketmqProbeAnswer } from '../../../../src/core/leader/rocketmq-port.ts';
import type { NodeName } from '../../../../src/core/primitives/identifiers.ts';
import type { Command } from '../../../../src/core/state/command.ts';
import { foundedTier } from '../../node/loop-harness.ts';
import { addressOf, BROKER_A, CLUSTER, registration } from '../../state/broker-set-fixture.ts';
import { REFUSED, SILENT } from './broker-signs.ts';
import { NODES } from './broker-tier.ts';

const ANSWERS: RocketmqProbeAnswer = { kind: 'answeredError', code: 1, remark: 'not in controller mode' };
/** Less than the half second in which nodes share their evidence anyway. */
const AT_ONCE_MS = 100;

describe('a broker that was given one address of the tier', () => {
  /** The tier is older than the broker's own time, as tiers in the field are. */
  function registered() {
    const broker = { answer: (_node: NodeName): RocketmqProbeAnswer => ANSWERS };
    const { tier, leader } = foundedTier({ askBroker: (_address, _ask, node) => broker.answer(node) });
    tier.run(31_000);
    const [follower = leader, other = leader] = NODES.filter((node) => node !== leader);
    const ref = { cluster: CLUSTER, name: BROKER_A, address: addressOf(1), channel: 1 };
    const heardAt = (node: NodeName) =>
      tier.input(node, { kind: 'broker', heard: { ...ref, what: 'registered', brokerId: 0 } });
    return {
      tier,
      leader,
      follower,
      other,
      broker,
      heardAt,
      registersAt: (node: NodeName) => {
        heardAt(node);
        tier.run(600);
        assert.ok(tier.ask(leader, { type: 'propose', command: registration(1, { timeoutMs: 30_000 }) }).ok);
      },
      closedAt: (node: NodeName) => tier.input(node, { kind: 'broker', heard: { ...ref, what: 'closed' } }),
      isGone: () =>
        !tier
          .loop(tier.leader() ?? leader)
          .state()
          .registrations.has(addressOf(1)),
    };
  }

  for (const hearers of [['leader'], ['follower'], ['follower', 'other']] as const)
    it(`leaves the routes at once when it dies, heard by ${hearers.join(' and ')}`, () => {
      const life = registered();
      for (const hearer of hearers) life.registersAt(life[hearer]);
      life.broker.answer = () => REFUSED;
      for (const hearer of hearers) life.closedAt(life[hearer]);
      assert.ok(life.tier.runUntil(life.isGone, AT_ONCE_MS));
    });

  it('leaves though only the node that heard it can reach its host', () => {
    const { tier, follower, broker, registersAt, closedAt, isGone } = registered();
    registersAt(follower);
    broker.answer = (node) => (node === follower ? REFUSED : SILENT);
    closedAt(follower);
    assert.ok(tier.runUntil(isGone, 1_000));
  });

  it('stays while any node gets an answer, or the node that heard it gets no refusal', () => {
    for (const [atHearer, elsewhere] of [
      [ANSWERS, REFUSED],
      [REFUSED, ANSWERS],
      [SILENT, REFUSED],
      [SILENT, SILENT],
    ] as const) {
      const { tier, follower, broker, registersAt, closedAt, isGone } = registered();
      registersAt(follower);
      broker.answer = (node) => (node === follower ? atHearer : elsewhere);
      closedAt(follower);
      assert.ok(!tier.runUntil(isGone, 10_000), `${atHearer.kind} there, ${elsewhere.kind} elsewhere`);
    }
  });

  for (const hearer of ['leader', 'follower'] as const)
    it(`stays when the ${hearer} that heard it dies, and is judged by the next node that hears it`, () => {
      const life = registered();
      life.registersAt(life[hearer]);
      life.broker.answer = () => REFUSED;
      life.tier.crash(life[hearer]);
      life.tier.run(10_000);
      assert.ok(!life.isGone());
      life.heardAt(life.other);
      life.closedAt(life.other);
      assert.ok(life.tier.runUntil(life.isGone, AT_ONCE_MS));
    });

  it('stays when it has moved to another node before its old connection ends', () => {
    const { tier, follower, other, broker, registersAt, heardAt, closedAt, isGone } = registered();
    registersAt(follower);
    tier.run(5_000);
    broker.answer = () => REFUSED;
    closedAt(follower);
    heardAt(other);
    assert.ok(!tier.runUntil(isGone, 10_000));
  });

  it('stays where a node has heard it on its old connection since that node last shared its evidence', () => {
    // At least one of the two moments is far from the next round of sharing.
    for (const quietMs of [10_000, 10_250]) {
      const { tier, leader, follower, other, broker, registersAt, heardAt, closedAt, isGone } = registered();
      for (const node of [follower, other]) heardAt(node);
      registersAt(leader);
      tier.run(quietMs);
      assert.equal(tier.leader(), leader);
      broker.answer = () => REFUSED;
      for (const node of [follower, other]) heardAt(node);
      closedAt(follower);
      assert.ok(!tier.runUntil(isGone, 3_000), `after ${quietMs} ms`);
    }
  });

  it('leaves after its own time when it is silent from the end of its connection on', () => {
    const { tier, follower, broker, registersAt, closedAt, isGone } = registered();
    registersAt(follower);
    broker.answer = () => SILENT;
    closedAt(follower);
    assert.ok(!tier.runUntil(isGone, 28_000));
    assert.ok(tier.runUntil(isGone, 5_000));
  });

  it('leaves when it dies between two connections', () => {
    const { tier, follower, broker, registersAt, closedAt, isGone } = registered();
    registersAt(follower);
    closedAt(follower);
    assert.ok(!tier.runUntil(isGone, 2_000));
    broker.answer = () => REFUSED;
    assert.ok(tier.runUntil(isGone, 3_000));
  });
});

describe('brokers whose slaves act as masters', () => {
  function noticesOf(enableActingMaster: boolean) {
    const notices: (readonly [string, BrokerAsk])[] = [];
    const { tier, leader } = foundedTier({
      askBroker: (address, ask) => {
        notices.push([address, ask]);
        return { kind: 'acknowledged' };
      },
    });
    const after = (command: Command) => {
      assert.ok(tier.ask(leader, { type: 'propose', command }).ok);
      tier.run(200);
      return notices.splice(0);
    };
    const registers = (number: number) =>
      after(registration(number, { brokerId: number - 1, enableActingMaster }));
    const leaves = (number: number) =>
      after({ type: 'registration.remove', name: BROKER_A, address: addressOf(number) });
    return { registers, leaves };
  }

  it('are told once by the leader when the smallest id changes', () => {
    const { registers, leaves } = noticesOf(true);
    assert.deepEqual([1, 2, 3, 4].flatMap(registers), []);
    assert.deepEqual(leaves(4), []);
    const toSlaves = (number: number, offlineAddress: string | null) =>
      [2, 3].map((slave) => [
        addressOf(slave),
        {
          kind: 'changeActingMaster',
          brokerName: BROKER_A,
          minBrokerId: number - 1,
          minBrokerAddress: addressOf(number),
          offlineAddress,
          haAddress: `10.0.0.${number}:10912`,
        },
      ]);
    assert.deepEqual(leaves(1), toSlaves(2, addressOf(1)));
    assert.deepEqual(registers(1), toSlaves(1, null));
  });

  it('are the only ones that are told', () => {
    const { registers, leaves } = noticesOf(false);
    assert.deepEqual([...[1, 2].flatMap(registers), ...leaves(1)], []);
  });
});
