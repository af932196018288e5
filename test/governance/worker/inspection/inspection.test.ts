/** Which broker sets get probe messages, and which alerts follow. No set has a declared topic. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Alert, type AlertFinding, alertId } from '../../../../src/core/alerts/board.ts';
import type { AlertName } from '../../../../src/core/alerts/catalogue.ts';
import { aboutBrokerSet } from '../../../../src/core/alerts/subject.ts';
import { groupKey } from '../../../../src/core/primitives/identifiers.ts';
import { accepted } from '../../../../src/core/primitives/refusal.ts';
import { probeTopicOf } from '../../../../src/governance/brokers/rocketmq/probe.ts';
import { catalogOf } from '../../../../src/governance/brokers/streams/catalog.ts';
import { targetKey } from '../../../../src/governance/topics/inspection/probes.ts';
import { NO_SEND_OK } from '../../../../src/governance/topics/inspection/refused-writes.ts';
import type { FeaturePorts } from '../../../../src/governance/worker/feature.ts';
import { Inspection } from '../../../../src/governance/worker/inspection/inspection.ts';
import { inspectionCalls } from '../../../../src/governance/worker/node-side/inspection.ts';
import type { NodeSide } from '../../../../src/governance/worker/node-side/ports.ts';
import { SharedResults } from '../../../../src/governance/worker/shared-results.ts';
import { probeSettingsOf, probesSection } from '../../../../src/main/governance-settings/probes.ts';
import { inSlices } from '../../../../src/platform/turns.ts';
import { alike, BROKER_A, CLUSTER, registration } from '../../../core/state/broker-set-fixture.ts';
import { fakeNode, must } from '../../../http/fake-node.ts';

const HANGS = `The master of ${BROKER_A} ${NO_SEND_OK} within 3 s.`;
const DENIED = 'The broker at a:1 refuses request 310: the broker asks for an account.';
const SET = aboutBrokerSet(groupKey(CLUSTER, BROKER_A));
const READ_ONLY = 4;
const READ_AND_WRITE = 6;

/** A leader, and one broker set with fixed roles whose master answers each probe with `world.error`. */
function tier(error: string | null, { section = {}, permission = READ_AND_WRITE } = {}) {
  const node = fakeNode();
  must(node.apply(registration(0, { topics: [alike([BROKER_A, 'orders'], { permission })], topicCount: 2 })));
  const self = node.status().node;
  const world = { error, nowMs: 0, probes: 0, raised: [] as readonly AlertFinding[], others: [] as Alert[] };
  const figures = () => ({
    ofGroup: () => [],
    ofBrokerSet: () => [{ health: { state: 'up', role: 'master' } }],
  });
  const calls = inspectionCalls({
    nodeApi: { state: () => node.state(), alerts: () => world.others, figures },
    catalog: catalogOf(() => node.state()),
    nodesFor: () => [...node.state().members.keys()],
    current: async () => accepted(null),
    inSlices,
  } as unknown as NodeSide);
  const probes = probeSettingsOf(probesSection.parse(section));
  const round = async () => {
    const targets = await calls.probeTargets(probes.probesAllSets);
    const sets = (targets.ok ? targets.value : []).filter(({ kind }) => kind === 'rocketmq');
    const found = sets.map((target) => {
      const tookMs = world.error === null ? 1 : null;
      return { target: targetKey(target), tookMs, error: world.error, isDryRun: false, usage: null };
    });
    world.probes += found.length;
    return {
      finding: accepted({ kind: 'probes' as const, wallMs: world.nowMs, probes: found }),
      restMs: 0,
      ageMs: 0,
    };
  };
  const peers = { run: round, share: () => undefined };
  const ports = {
    node: {
      ...calls,
      raisedIds: async (names: readonly AlertName[]) => {
        const named = [...world.raised, ...world.others].filter(({ name }) =>
          names.some((one) => one === name),
        );
        return new Set(named.map(({ name, subject }) => alertId(name, subject)));
      },
      setAlerts: async (_names: unknown, alerts: readonly AlertFinding[]) => {
        world.raised = alerts;
      },
    },
    results: new SharedResults({ self, run: round, peers, nowMs: () => world.nowMs }),
    brokers: { probes, clock: { now: () => ({ monotonicMs: world.nowMs }) } },
  } as unknown as FeaturePorts;
  const inspection = new Inspection(ports, { masterRates: () => [] }, { answering: () => 0 });
  const alertsAfter = async (seconds: number): Promise<string[]> => {
    for (let second = 0; second < seconds; second += 1) {
      world.nowMs += 1_000;
      await inspection.tick(true);
      await new Promise(setImmediate);
    }
    return world.raised.map(({ name }) => name);
  };
  const raise = (name: AlertName, subject: Alert['subject']): void => {
    world.others.push({ name, subject } as Alert);
  };
  const lockNodesOut = (): void => {
    for (const name of node.state().members.keys())
      raise('brokerAccessRefused', { kind: 'node', node: name });
  };
  return { node, world, alertsAfter, raise, lockNodesOut };
}

test('with default settings, a hung store pages until it acknowledges messages again', async () => {
  const { world, alertsAfter } = tier(HANGS);
  assert.deepEqual(await alertsAfter(20), ['masterRefuses']);
  world.error = null;
  assert.deepEqual(await alertsAfter(10), []);
});

test('with `brokerSets: declared`, the set gets no probe message', async () => {
  const { world, alertsAfter } = tier(HANGS, { section: { brokerSets: 'declared' } });
  assert.deepEqual([await alertsAfter(60), world.probes], [[], 0]);
});

test('a set whose write permission is wiped gets no probe message, and its page ends', async () => {
  const { node, world, alertsAfter } = tier(HANGS);
  assert.deepEqual(await alertsAfter(20), ['masterRefuses']);
  must(node.apply({ type: 'naming.setWritePermission', name: BROKER_A, permission: 'wiped' }));
  world.probes = 0;
  assert.deepEqual([await alertsAfter(4), await alertsAfter(60), world.probes], [[], [], 0]);
  must(node.apply({ type: 'naming.setWritePermission', name: BROKER_A, permission: 'added' }));
  assert.deepEqual(await alertsAfter(20), ['masterRefuses']);
});

test('a read-only master gets no probe message, which it would store although no producer writes to it', async () => {
  const { world, alertsAfter } = tier(null, { permission: READ_ONLY });
  assert.deepEqual([await alertsAfter(20), world.probes], [[], 0]);
});

test('a master that denies the nodes raises a warning, unless another warning says so', async () => {
  assert.deepEqual(await tier(DENIED).alertsAfter(60), ['probeFails']);
  const unsampled = tier(DENIED);
  unsampled.raise('brokerSetNotSampled', SET);
  assert.deepEqual(await unsampled.alertsAfter(60), []);
  const lockedOut = tier(DENIED);
  lockedOut.lockNodesOut();
  assert.deepEqual(await lockedOut.alertsAfter(60), []);
});

test('a hung store pages although it cannot be sampled, and although other brokers lock the nodes out', async () => {
  const { alertsAfter, raise, lockNodesOut } = tier(HANGS);
  raise('brokerSetNotSampled', SET);
  lockNodesOut();
  assert.deepEqual(await alertsAfter(20), ['masterRefuses']);
});

test("a set whose name is not valid for a topic is probed in another of the broker's own topics", () => {
  assert.deepEqual(['broker_a-1', 'idc-a@orders', 'orders.1'].map(probeTopicOf), [
    'broker_a-1',
    'BenchmarkTest',
    'BenchmarkTest',
  ]);
});
