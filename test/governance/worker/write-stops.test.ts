import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { AlertFinding } from '../../../src/core/alerts/board.ts';
import { accepted, type Result, refused } from '../../../src/core/primitives/refusal.ts';
import type { Command } from '../../../src/core/state/command.ts';
import type { ClosingPlan } from '../../../src/governance/topics/sides.ts';
import type { FeaturePorts } from '../../../src/governance/worker/feature.ts';
import type { Flows } from '../../../src/governance/worker/flows.ts';
import { WriteStops } from '../../../src/governance/worker/write-stops.ts';

test('stopWritesFor leaves a topic open, and tells its owner why, until the brokers can close it safely', async () => {
  let plan: Result<ClosingPlan> = accepted({ obstacle: 'It is adopted.', warnings: [] });
  let nowMs = 0;
  let alerts = '';
  const proposed: string[] = [];
  const ports = {
    node: {
      writeStops: async () => [],
      stoppedAt: async () => ({ record: 'topic', sets: [] }),
      provisionTask: async () =>
        accepted({ sides: [{ kind: 'kafka', queues: [{ group: 'default/events' }] }] }),
      propose: async ({ type }: Command) => accepted(proposed.push(type)),
      setAlerts: async (_names: unknown, findings: AlertFinding[]) => {
        alerts = findings.map(({ name, message }) => `${name}: ${message}`).join();
      },
    },
    brokers: { clock: { now: () => ({ wallMs: nowMs, monotonicMs: nowMs }) } },
    withBrokers: (request: (brokerOf: unknown) => unknown) =>
      request(() => ({ planClosing: async () => plan })),
    applications: () => ({
      ofTopic: () => ({ application: { name: 'shop' }, limits: { perSecond: 10, stopWritesForMs: 60_000 } }),
    }),
  };
  const flows = { overLimit: () => [{ cluster: 'default', topic: 'clicks', perSecond: 100 }] };
  const stops = new WriteStops(ports as unknown as FeaturePorts, flows as unknown as Flows);
  const tickAfter = (delayMs: number): Promise<void> => {
    nowMs += delayMs;
    return stops.tick(true);
  };

  await tickAfter(0);
  plan = refused('brokerUnreachable', 'Kafka is down.');
  await tickAfter(1_000);
  assert.match(
    alerts,
    /^writesNotStopped: Topic clicks .* It is adopted\.$/,
    'not every tick asks the brokers',
  );
  await tickAfter(30_000);
  assert.match(alerts, /Kafka is down/);
  assert.deepEqual(proposed, []);

  plan = accepted({ obstacle: null, warnings: [] });
  await tickAfter(30_000);
  assert.deepEqual([proposed, alerts], [['topic.stopWrites'], '']);
});
