/** A topic moves from Kafka to Streams. The procedure and the state's rules are the product's, and the brokers are fakes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accepted, refused } from '../../../../src/core/primitives/refusal.ts';
import type { Command } from '../../../../src/core/state/command.ts';
import { changeOfTopic } from '../../../../src/core/state/topic-view.ts';
import {
  type ChangeRound,
  EXTERNAL_LIMITS,
  type Procedure,
} from '../../../../src/governance/brokers/port.ts';
import { type EndOffsets, remainderOf, type Side } from '../../../../src/governance/topics/sides.ts';
import { moveProcedure } from '../../../../src/governance/worker/changes/move.ts';
import type { FeaturePorts } from '../../../../src/governance/worker/feature.ts';
import type { NodeSide } from '../../../../src/governance/worker/node-side/ports.ts';
import { provisioningCalls } from '../../../../src/governance/worker/node-side/provisioning.ts';
import { fakeNode, must } from '../../../http/fake-node.ts';

const KEY = 'default/clicks';
const OLD = 'default/kafka';
const NEW = 'default/orders-a';
const AUTHOR = { by: 'test', wallMs: 1 };
const NAMED = { cluster: 'default', name: 'clicks' };
/** More rounds than a move and its return take if nothing holds them up. */
const ENOUGH_ROUNDS = 10;

const queuesOn = (group: string) => [{ group, readQueues: 1, writeQueues: 1 }];

/** One side of the move, with one queue and two consumer groups. */
class FakeBroker {
  isWritable = false;
  isDown = false;
  isReleased = false;
  /** The broker closes the topic, and then fails to confirm it. */
  failsToClose = false;
  obstacle: string | null = null;
  written = 0;
  read = { audit: 0, billing: 0 };
  settleMs = 0;
  closeDelayMs = 0;
  areWritesOver = false;

  async provision() {
    return this.#answer(null);
  }

  async planClosing() {
    return this.#answer({ obstacle: this.obstacle, warnings: [] });
  }

  async setWritable(_side: Side, isWritable: boolean) {
    if (!this.isDown) this.isWritable = isWritable;
    return this.failsToClose && !isWritable ? refused('timedOut', 'One broker is silent.') : this.#answer({});
  }

  async remainder(side: Side, upTo?: EndOffsets, areWritesOver = false) {
    this.areWritesOver = areWritesOver;
    const { written, settleMs, closeDelayMs } = this;
    const positions = Object.entries(this.read).map(([consumerGroup, read]) => ({
      consumerGroup,
      backlog: written - read,
    }));
    return this.#answer({
      ...remainderOf(side, [{ queue: 0, written, positions }], upTo),
      settleMs,
      closeDelayMs,
    });
  }

  async release() {
    this.isReleased = true;
    return this.#answer(null);
  }

  #answer<Value>(value: Value) {
    return this.isDown ? refused('brokerUnreachable', 'The broker is down.') : accepted(value);
  }
}

/** A move under test, which begins with five unread messages on the old side. */
class Move {
  readonly from = Object.assign(new FakeBroker(), { isWritable: true, written: 5 });
  readonly to = new FakeBroker();
  readonly #node = fakeNode();
  #phase: { sinceIndex: number; ageMs: number; round: ReturnType<Procedure['beginPhase']> } | null = null;

  constructor({ order = true, isUnsafe = false } = {}) {
    const addresses = [{ idc: 'idc-a', address: '127.0.0.1:1' }];
    const orders = this.#node.store.topics.get('default/orders');
    this.commit({ type: 'externalCluster.set', external: { key: OLD, kind: 'kafka', addresses }, ...AUTHOR });
    this.commit({ type: 'topic.add', topic: { ...orders, ...NAMED, order, queues: queuesOn(OLD) } });
    this.commit({ type: 'queueChange.begin', ...NAMED, to: queuesOn(NEW), isUnsafe, ...AUTHOR });
  }

  get topic() {
    return this.#node.store.topics.get(KEY) ?? assert.fail('the topic is gone');
  }

  /** The phase, and where the route sends producers. */
  state(): string {
    const { change, queues } = this.topic;
    const written = queues.find(({ writeQueues }) => writeQueues > 0)?.group ?? 'nowhere';
    return `${change?.phase ?? 'ended'}, writes to ${written}`;
  }

  commit(command: object): void {
    must(this.#node.apply(command as Command));
  }

  abort(): void {
    this.commit({ type: 'queueChange.abort', ...NAMED, ...AUTHOR });
  }

  changeLeader(): void {
    this.#phase = null;
  }

  /** Returns the function that runs a round, as a leader gets it when it first sees the current phase. */
  beginPhase(): ReturnType<Procedure['beginPhase']> {
    const nodeSide = {
      nodeApi: this.#node,
      catalog: { declaredFor: () => Object.keys(this.from.read) },
      current: async () => accepted(null),
    };
    const brokerOf = (kind: Side['kind']) => (kind === 'kafka' ? this.from : this.to);
    const ports = {
      node: {
        ...provisioningCalls(nodeSide as unknown as NodeSide),
        propose: async (command: Command) => this.#node.apply(command),
      },
      brokers: { clock: { now: () => ({ wallMs: 1 }) } },
      withBrokers: (work: (of: typeof brokerOf) => unknown) => work(brokerOf),
    };
    const change = changeOfTopic(this.#node.store, this.topic) ?? assert.fail('the move has ended');
    return moveProcedure(ports as unknown as FeaturePorts).beginPhase(change);
  }

  /** Runs rounds as the driver does, and returns the last one. A round that only waits is followed by a pause of a second. */
  async run(rounds = ENOUGH_ROUNDS): Promise<ChangeRound> {
    const { sinceIndex } = this.topic.change ?? assert.fail('the move has ended');
    if (this.#phase?.sinceIndex !== sinceIndex)
      this.#phase = { sinceIndex, ageMs: 0, round: this.beginPhase() };
    const round = await this.#phase.round(this.#phase.ageMs);
    assert.ok(round.ok, JSON.stringify(round));
    this.#phase.ageMs += 1_000;
    if (round.value.next !== null) this.commit(round.value.next);
    return rounds === 1 || this.topic.change === undefined ? round.value : this.run(rounds - 1);
  }
}

test('the old side is closed before producers get the new one, and stays until every group has read it', async () => {
  const move = new Move();
  await move.run(1);
  assert.equal(move.state(), 'sealing, writes to nowhere');
  assert.equal(move.to.isWritable, true);
  await move.run(1);
  assert.equal(move.state(), `draining, writes to ${NEW}`);
  assert.equal(move.from.isWritable, false);

  move.from.read.billing = 5;
  assert.deepEqual((await move.run()).waitsFor, ['audit has not finished the old queues on kafka']);
  assert.deepEqual(move.topic.change?.passed, ['billing']);
  assert.equal(move.from.isReleased, false);
  move.from.read.audit = 5;
  await move.run();
  assert.deepEqual(move.topic.queues, queuesOn(NEW));
  assert.equal(move.from.isReleased, true);
});

for (const side of ['from', 'to'] as const)
  test(`producers are not stopped while the side that the topic moves ${side} is down`, async () => {
    const move = new Move();
    move[side].isDown = true;
    assert.deepEqual((await move.run(1)).waitsFor, ['The broker is down.']);
    assert.equal(move.state(), `preparing, writes to ${OLD}`);
  });

test('producers are not stopped while closing the old side would harm one of them', async () => {
  const move = new Move();
  move.from.obstacle = 'a transaction is open';
  assert.deepEqual((await move.run()).waitsFor, ['a transaction is open']);
  assert.equal(move.state(), `preparing, writes to ${OLD}`);
  assert.equal(move.from.isWritable, true);
});

test('an old side that closes only in part is opened again, and the next attempt waits', async () => {
  const move = new Move();
  move.from.failsToClose = true;
  const { waitsFor, pauseMs } = await move.run(2);
  assert.match(waitsFor.join(), /have not closed the topic: One broker is silent/);
  assert.equal(pauseMs, EXTERNAL_LIMITS.closeAgainMs);
  assert.equal(move.state(), `preparing, writes to ${OLD}`);
  assert.equal(move.from.isWritable, true);
});

test('a late write to the old side begins the wait for further ones anew', async () => {
  const move = new Move();
  move.from.written = 0;
  move.from.closeDelayMs = 35_000;
  assert.match((await move.run(30)).waitsFor.join(), /stay empty for 35 s/);
  move.from.written = 1;
  await move.run(1);
  move.from.read = { audit: 1, billing: 1 };
  await move.run(35);
  assert.equal(move.state(), `draining, writes to ${NEW}`);
  await move.run(1);
  assert.equal(move.state(), `ended, writes to ${NEW}`);
});

test('a group gets the new side only when no message can return to it, and keeps it under a new leader', async () => {
  const move = new Move();
  move.from.settleMs = 45_000;
  move.from.read.billing = 5;
  await move.run(45);
  assert.equal(move.topic.change?.passed?.length ?? 0, 0);
  await move.run();
  move.changeLeader();
  await move.run(1);
  assert.deepEqual(move.topic.change?.passed, ['billing']);
});

test('an unsafe move leaves a dead side at once, and closes and drains it when it is back', async () => {
  const move = new Move({ isUnsafe: true });
  move.from.isDown = true;
  await move.run();
  assert.equal(move.state(), `draining, writes to ${NEW}`);
  move.from.isDown = false;
  assert.match((await move.run()).waitsFor.join(), /has not finished the old queues/);
  assert.equal(move.from.isWritable, false);
});

test('an aborted move of an unordered topic returns at once, and strands nothing on the new side', async () => {
  const move = new Move({ order: false });
  await move.run();
  move.to.written = 2;
  move.abort();
  await move.run();
  assert.equal(move.state(), `draining, writes to ${OLD}`);
  assert.deepEqual([move.from.isWritable, move.to.isWritable], [true, false]);
  move.to.read = { audit: 2, billing: 2 };
  await move.run();
  assert.deepEqual(move.topic.queues, queuesOn(OLD));
  assert.equal(move.from.isReleased, false);
});

test('an aborted move of an ordered topic reopens the old side, and waits only for what was written there before', async () => {
  const move = new Move();
  await move.run();
  move.abort();
  await move.run();
  assert.equal(move.from.isWritable, true);
  assert.equal(move.state(), `draining, writes to ${NEW}`);
  move.from.written = 100;
  move.from.read = { audit: 5, billing: 5 };
  await move.run();
  assert.equal(move.state(), `ended, writes to ${OLD}`);
  assert.equal(move.from.isReleased, false);
});

test("a former leader's round of an earlier phase does not reopen the old side", async () => {
  const move = new Move();
  const lateRound = move.beginPhase();
  await move.run();
  assert.deepEqual(await lateRound(0), refused('stale', 'The move has left this phase.'));
  assert.equal(move.from.isWritable, false);
});

test('the old side is told when it can store no further write', async () => {
  const move = new Move();
  move.from.closeDelayMs = 5_000;
  await move.run(4);
  assert.equal(move.from.areWritesOver, false);
  await move.run();
  assert.equal(move.from.areWritesOver, true);
});
