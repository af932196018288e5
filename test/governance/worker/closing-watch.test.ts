/** The watch on a real state and fake brokers. `interop/topics` undoes closings at real brokers of each kind. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import type { AlertFinding } from '../../../src/core/alerts/board.ts';
import { clusterName, groupKey, groupName, topicName } from '../../../src/core/primitives/identifiers.ts';
import { accepted, refused } from '../../../src/core/primitives/refusal.ts';
import { ownershipOf } from '../../../src/core/state/applications/ownership.ts';
import type { Command } from '../../../src/core/state/command.ts';
import type { TopicBroker } from '../../../src/governance/brokers/port.ts';
import { placeholderTopic } from '../../../src/governance/brokers/streams/undeclared.ts';
import type { ClosingCheck, WritableOutcome } from '../../../src/governance/topics/closings.ts';
import { sideOf } from '../../../src/governance/topics/sides.ts';
import { CLOSING_LIMITS, ClosingWatch } from '../../../src/governance/worker/closing-watch.ts';
import type { FeaturePorts } from '../../../src/governance/worker/feature.ts';
import type { NodeSide } from '../../../src/governance/worker/node-side/ports.ts';
import { writeStopCalls } from '../../../src/governance/worker/node-side/write-stops.ts';
import { inSlices } from '../../../src/platform/turns.ts';
import { AUTHOR, CLUSTER, IDC_A } from '../../core/state/broker-set-fixture.ts';
import { bootstrap, Ledger } from '../../core/state/ledger.ts';

const NAMED = { cluster: CLUSTER, name: topicName('clicks') };

const queuesOn = (name: string, cluster = CLUSTER) => [
  { group: groupKey(cluster, groupName(name)), readQueues: 1, writeQueues: 1 },
];

const declareKafka = (name: string, cluster = CLUSTER): Command => ({
  type: 'externalCluster.set',
  external: {
    key: groupKey(cluster, groupName(name)),
    kind: 'kafka',
    addresses: [{ idc: IDC_A, address: `${name}:9092` }],
  },
  ...AUTHOR,
});

const declareTopic = (cluster = CLUSTER): Command => ({
  type: 'topic.add',
  topic: { ...placeholderTopic(cluster, NAMED.name), queues: queuesOn('old', cluster) },
});

/** A tier whose topic is on the cluster `old`. `atOld` is the topic's condition there. */
class World {
  atOld: ClosingCheck['found'] | 'silent' = 'open';
  opening: WritableOutcome = {};
  answered: Promise<unknown> = Promise.resolve();
  readonly ledger: Ledger;
  readonly #watch: ClosingWatch;
  #alerts: readonly AlertFinding[] = [];
  #nowMs = 0;

  constructor() {
    this.ledger = new Ledger().accept(bootstrap, declareKafka('old'), declareKafka('new'), declareTopic());
    const nodeApi = { state: () => this.ledger.store };
    this.#watch = new ClosingWatch({
      node: {
        ...writeStopCalls({ nodeApi, inSlices, current: async () => accepted(null) } as unknown as NodeSide),
        propose: async (command: Command) => accepted(this.ledger.accept(command)),
        setAlerts: async (_: unknown, alerts: readonly AlertFinding[]) => {
          this.#alerts = alerts;
        },
      },
      mirror: nodeApi,
      applications: () => ownershipOf([]),
      brokers: { clock: { now: () => ({ monotonicMs: this.#nowMs, wallMs: this.#nowMs }) } },
      withBrokers: (request: (brokerOf: () => unknown) => unknown) => request(() => this.#broker),
      onBug: assert.ifError,
    } as unknown as FeaturePorts);
  }

  readonly #broker: Pick<TopicBroker, 'keepClosed' | 'setWritable'> = {
    keepClosed: async () => {
      await this.answered;
      const found = this.atOld;
      if (found === 'silent') return refused('brokerUnreachable', 'No answer.');
      if (found === 'open') this.atOld = 'closed';
      return accepted({ found });
    },
    setWritable: async (_side, isWritable) => {
      const wasOpen = this.atOld === 'open';
      this.atOld = isWritable ? 'open' : 'closed';
      return accepted(isWritable ? this.opening : { wasOpen });
    },
  };

  get topic() {
    return this.ledger.store.topics.get(`${CLUSTER}/clicks`) ?? assert.fail('the topic is gone');
  }

  /** Returns the condition of the topic on `old`, and the alerts. */
  async after(durationMs: number = CLOSING_LIMITS.checkEveryMs.left): Promise<string> {
    this.#nowMs += durationMs;
    await this.#watch.tick(true);
    await turn();
    await this.#watch.tick(true);
    return [this.atOld, ...this.#alerts.map(({ name, message }) => `${name}: ${message}`)].join(' ');
  }

  /** Closes or opens the topic on `old`, as provisioning and moves do. */
  setWritable(isWritable: boolean) {
    const side = sideOf(this.ledger.store, this.topic, queuesOn('old'), []);
    return this.#watch.withBrokers((brokerOf) => brokerOf(side.kind).setWritable(side, isWritable));
  }

  stopUntil(untilWallMs: number | null): this {
    this.ledger.accept({ type: 'topic.stopWrites', ...NAMED, untilWallMs, isExpiry: false, ...AUTHOR });
    return this;
  }

  move(target: string, phase?: 'draining' | 'finished'): this {
    this.ledger.accept({ type: 'queueChange.begin', ...NAMED, to: queuesOn(target), ...AUTHOR });
    const sinceIndex = this.topic.change?.sinceIndex ?? 0;
    if (phase !== undefined)
      this.ledger.accept({ type: 'queueChange.advance', ...NAMED, sinceIndex, to: phase, wallMs: 0 });
    return this;
  }
}

test('a stop that somebody undoes is restored, and alerted until it ends', async () => {
  const world = new World().stopUntil(1);
  assert.equal(await world.after(), 'closed');
  world.atOld = 'open';
  assert.match(await world.after(), /^closed topicNotClosed: .*writes are stopped.*reopened/);
  assert.match(await world.after(), /topicNotClosed/);
  await world.stopUntil(null).setWritable(true);
  assert.equal(await world.after(), 'open');
});

test('a closing that cannot be confirmed is alerted once that lasts', async () => {
  const world = new World().stopUntil(1);
  world.atOld = 'silent';
  assert.equal(await world.after(), 'silent');
  assert.match(await world.after(CLOSING_LIMITS.failingMs.stop), /cannot confirm.*No answer/);
});

test('a check that is under way does not undo the end of a stop', async () => {
  const world = new World().stopUntil(1);
  let answer = (): void => undefined;
  world.answered = new Promise<void>((resolve) => {
    answer = resolve;
  });
  await world.after();
  const opening = world.stopUntil(null).setWritable(true);
  await turn();
  answer();
  await opening;
  assert.equal(await world.after(), 'open');
});

test('a running move that finds its old side reopened raises the alert', async () => {
  const world = new World().move('new', 'draining');
  await world.after();
  await world.setWritable(false);
  assert.equal(await world.after(), 'closed');
  world.atOld = 'open';
  await world.setWritable(false);
  assert.match(await world.after(), /topicNotClosed: .*moving away/);
});

test('after a move, even a new leader alerts to a reopening, and watches until the old topic is deleted', async () => {
  const world = new World().move('new', 'finished');
  assert.match(await world.after(), /^closed topicNotClosed: .* on old, because it has moved away/);
  assert.equal(await world.after(CLOSING_LIMITS.reopenedAlertMs + 1), 'closed');
  world.atOld = 'deleted';
  await world.after();
  assert.equal(world.topic.leftClusters, undefined);
});

test('a move back leaves the topic open, and its abort closes the topic without an alert', async () => {
  const world = new World().move('new', 'finished').move('old');
  assert.equal(await world.after(), 'open');
  world.ledger.accept({ type: 'queueChange.abort', ...NAMED, ...AUTHOR });
  assert.equal(await world.after(), 'closed');
  assert.deepEqual(world.topic.leftClusters, [{ external: `${CLUSTER}/old`, isClosed: true }]);
  assert.deepEqual(world.move('old', 'finished').topic.leftClusters, [
    { external: `${CLUSTER}/new`, isClosed: true },
  ]);
});

test('an old topic that another declaration uses is left open', async () => {
  const world = new World().move('new', 'finished');
  world.ledger.accept(declareKafka('old', clusterName('other')), declareTopic(clusterName('other')));
  assert.deepEqual([await world.after(), world.topic.leftClusters], ['open', undefined]);
});

test("a topic that somebody else's setting keeps closed is alerted until it opens", async () => {
  const world = new World();
  world.opening = { stillClosed: 'An ACL denies writes.' };
  await world.setWritable(true);
  assert.match(await world.after(), /topicNotOpen: An ACL/);
  world.opening = {};
  await world.setWritable(true);
  assert.equal(await world.after(), 'open');
});
