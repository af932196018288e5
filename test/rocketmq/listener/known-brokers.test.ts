import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { BrokerHeard } from '../../../src/core/failover/rocketmq/evidence.ts';
import { clusterName, groupName } from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { KnownBrokers } from '../../../src/rocketmq/listener/known-brokers.ts';

const identity = (nth: number) => ({
  cluster: clusterName('C'),
  name: groupName('broker-a'),
  address: `10.1.0.${nth}:10911`,
});

function knownAt() {
  const heard: BrokerHeard[] = [];
  const at = { nowMs: 0 };
  const clock = { now: () => ({ monotonicMs: at.nowMs, wallMs: at.nowMs }) };
  const knownBrokers = new KnownBrokers(
    { brokerHeard: (one) => one.what !== 'pulse' && heard.push(one) },
    clock,
  );
  const heartbeat = (nth: number, channel: number, timeoutMs = 10_000): void =>
    knownBrokers.heard({
      ...identity(nth),
      what: 'heartbeat',
      channel,
      brokerId: nth,
      epoch: 1,
      maxOffset: 100n,
      confirmOffset: 90n,
      timeoutMs,
      priority: 0,
      zone: null,
      plugIn: {},
    });
  return { knownBrokers, heard, at, heartbeat };
}

describe('KnownBrokers', () => {
  it('takes registrations that follow each other closely on one connection for one sign', () => {
    const { knownBrokers, heard, at } = knownAt();
    const isSign = (nowMs: number, channel: number): boolean => {
      at.nowMs = nowMs;
      knownBrokers.registered({ ...identity(1), what: 'registered', channel, brokerId: 0 });
      return heard.splice(0).length === 1;
    };
    assert.deepEqual([isSign(0, 7), isSign(30, 7), isSign(30, 8), isSign(60, 7)], [true, false, true, true]);
  });

  it('tells of the end of a connection once for every broker that spoke on it, and of no other', () => {
    const { knownBrokers, heard, heartbeat } = knownAt();
    heartbeat(1, 7);
    heartbeat(1, 7);
    knownBrokers.heard({ ...identity(2), what: 'registered', channel: 7, brokerId: 0 });
    heartbeat(3, 8);
    heard.length = 0;
    knownBrokers.closed(7);
    assert.deepEqual(heard, [
      { ...identity(1), what: 'closed', channel: 7 },
      { ...identity(2), what: 'closed', channel: 7 },
    ]);
    knownBrokers.closed(7);
    assert.equal(heard.length, 2);
    assert.equal(knownBrokers.isOfBroker(7), false);
    assert.equal(knownBrokers.isOfBroker(8), true);
  });

  it('takes a broker for alive as long as its own timeout says, and its connection stands', () => {
    const { knownBrokers, at, heartbeat } = knownAt();
    heartbeat(1, 7, 3_000);
    at.nowMs = 3_000;
    assert.equal(knownBrokers.isAlive(identity(1)), true);
    at.nowMs = 3_001;
    assert.equal(knownBrokers.isAlive(identity(1)), false);
    heartbeat(1, 7);
    knownBrokers.closed(7);
    assert.equal(knownBrokers.isAlive(identity(1)), false);
  });

  it('does not bury a broker that has come back over another connection', () => {
    const { knownBrokers, heartbeat } = knownAt();
    heartbeat(1, 7);
    heartbeat(1, 8);
    assert.deepEqual(knownBrokers.closed(7), [], 'so no route lookup is delayed for it');
    assert.equal(knownBrokers.isAlive(identity(1)), true);
  });

  it('remembers only so many brokers of one connection, and still hands on what they say', () => {
    const { knownBrokers, heard, heartbeat } = knownAt();
    const many = LIMITS.rocketmqBrokersPerConnection + 10;
    for (let nth = 1; nth <= many; nth += 1) heartbeat(nth, 7);
    assert.equal(heard.length, many);
    knownBrokers.closed(7);
    assert.equal(heard.length, many + LIMITS.rocketmqBrokersPerConnection);
  });
});
