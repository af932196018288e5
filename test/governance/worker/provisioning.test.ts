import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { GroupKey } from '../../../src/core/primitives/identifiers.ts';
import { accepted } from '../../../src/core/primitives/refusal.ts';
import type { TopicBroker } from '../../../src/governance/brokers/port.ts';
import type { Side } from '../../../src/governance/topics/sides.ts';
import type { FeaturePorts } from '../../../src/governance/worker/feature.ts';
import type { ProvisionTask } from '../../../src/governance/worker/node-side/provisioning.ts';
import { Provisioning, provisionSides } from '../../../src/governance/worker/provisioning.ts';
import { eventually } from '../../support/eventually.ts';

const SIDE: Side = {
  kind: 'rocketmq',
  cluster: 'default',
  topic: 'orders',
  places: [],
  queues: [],
  isOrdered: false,
  readers: [],
  change: undefined,
  closedAtIndex: 0,
};
const OPEN: ProvisionTask = { sides: [SIDE], isWritable: true, whenReady: [] };

/** Returns the values passed to `setWritable` if the task changes to `later` while the topic is being provisioned. */
async function toldAfter(later: ProvisionTask): Promise<boolean[]> {
  let task = OPEN;
  const told: boolean[] = [];
  const broker: Pick<TopicBroker, 'provision' | 'setWritable'> = {
    async provision() {
      task = later;
      return accepted(null);
    },
    async setWritable(_side, isWritable) {
      told.push(isWritable);
      return accepted({});
    },
  };
  const node = { provisionTask: async () => accepted(task) } as unknown as Parameters<
    typeof provisionSides
  >[0];
  await provisionSides(node, () => broker as TopicBroker, OPEN);
  return told;
}

test('a slow provisioning undoes neither a stop of writes nor a move that has begun meanwhile', async () => {
  assert.deepEqual(await toldAfter(OPEN), [true]);
  assert.deepEqual(await toldAfter({ ...OPEN, isWritable: false }), [false]);
  const change = { from: [], to: [], phase: 'sealing', sinceIndex: 7 } as const;
  assert.deepEqual(await toldAfter({ ...OPEN, sides: [{ ...SIDE, change }] }), []);
});

test("one topic's exception becomes that topic's problem, and is not repeated at once", async () => {
  const external = 'default/events' as GroupKey;
  const tried: string[] = [];
  const bugs: unknown[] = [];
  const ports = {
    node: {
      provisionPlan: async () =>
        ['default/broken', 'default/orders'].map((key) => ({
          key,
          external,
          fingerprint: '',
          joining: [],
        })),
      async provisionTask(key: string) {
        tried.push(key);
        if (key === 'default/broken') throw new TypeError('no such field');
        return accepted(OPEN);
      },
    },
    withBrokers: async () => accepted(null),
    brokers: { clock: { now: () => ({ monotonicMs: 0 }) } },
    onBug: (error: unknown) => bugs.push(error),
  } as unknown as FeaturePorts;
  const provisioning = new Provisioning(ports, { sdkReaders: () => [] });
  await provisioning.tick(true);
  await eventually('the problem is known', () => provisioning.problemsAt(external).length > 0);
  await provisioning.tick(true);
  await new Promise(setImmediate);
  assert.match(provisioning.problemsAt(external).join(), /^Topic broken is not as declared: .*no such field/);
  assert.deepEqual(tried, ['default/broken', 'default/orders']);
  assert.equal(bugs.length, 1);
});

test('a topic that its holders keep is provisioned again only after a change, or when they report a problem', async () => {
  let fingerprint = 'billing';
  let isKept = true;
  let provisionings = 0;
  let monotonicMs = 0;
  const broker: Pick<TopicBroker, 'provision' | 'isKept'> = {
    async provision() {
      provisionings += 1;
      return accepted(null);
    },
    isKept: async () => isKept,
  };
  const ports = {
    node: {
      provisionPlan: async () => [
        { key: 'default/orders', external: 'default/rocket', fingerprint, joining: [] },
      ],
      provisionTask: async () => accepted({ ...OPEN, isWritable: null }),
    },
    withBrokers: (request: (brokerOf: () => typeof broker) => unknown) => request(() => broker),
    brokers: { clock: { now: () => ({ monotonicMs }) } },
    onBug: assert.ifError,
  } as unknown as FeaturePorts;
  const provisioning = new Provisioning(ports, { sdkReaders: () => [] });
  const afterAMinute = async (): Promise<number> => {
    monotonicMs += 60_000;
    await provisioning.tick(true);
    await new Promise(setImmediate);
    return provisionings;
  };
  assert.equal(await afterAMinute(), 1);
  assert.equal(await afterAMinute(), 1);
  fingerprint = 'audit,billing';
  assert.equal(await afterAMinute(), 2);
  isKept = false;
  assert.equal(await afterAMinute(), 3);
});
