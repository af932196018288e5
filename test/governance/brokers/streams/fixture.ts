/** Real servers as the masters of a fake node's two groups, with a monotonic clock that only the test moves. */

import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { Redis } from 'ioredis';
import type { StreamAlert } from '../../../../src/core/leader/session-requests.ts';
import type { ClockPort } from '../../../../src/core/node/ports.ts';
import { consumerGroupName, incarnation, replicaId } from '../../../../src/core/primitives/identifiers.ts';
import { accepted } from '../../../../src/core/primitives/refusal.ts';
import { ownershipOf } from '../../../../src/core/state/applications/ownership.ts';
import type { BrokerGroup, Topic } from '../../../../src/core/state/state.ts';
import type { BugReporter } from '../../../../src/governance/brokers/contain-bug.ts';
import { catalogOf } from '../../../../src/governance/brokers/streams/catalog.ts';
import { MAINTENANCE_TIMING } from '../../../../src/governance/brokers/streams/limits.ts';
import { streamMaintenance } from '../../../../src/governance/brokers/streams/maintenance.ts';
import type { MaintenancePorts } from '../../../../src/governance/brokers/streams/master-maintenance.ts';
import { streamRequests } from '../../../../src/governance/brokers/streams/requests.ts';
import { StateMirror } from '../../../../src/governance/worker/mirror.ts';
import { MirrorSource } from '../../../../src/governance/worker/node-side/mirror-source.ts';
import { systemTimers } from '../../../../src/platform/clock.ts';
import { derivePassword, KEEPER_USER, keeperRules } from '../../../../src/redis/access-rules.ts';
import { type OpenConnection, openConnection, type RedisCommand } from '../../../../src/redis/connections.ts';
import { type FakeNode, fakeNode, keyOf, must } from '../../../http/fake-node.ts';
import { ANSWER_TIMEOUT_MS, eventually } from '../../../support/eventually.ts';
import type { Machine } from '../../../support/machine.ts';
import { STEERING_SECRET, serverFor } from '../../../support/redis-group.ts';
import type { RedisServerOptions } from '../../../support/redis-server.ts';

export const queue = (number: number): string => `pollux:default:{orders}:${number}`;

/** Adds messages with the ids 1-0, 2-0 and so on, which are decades old. */
export const fill = (client: Redis, key: string, count: number, bytes = 10): Promise<unknown> =>
  client.eval(
    "for n = 1, ARGV[1] + 0 do redis.call('XADD', KEYS[1], n, 'id', n, 'born', 1, 'body', ARGV[2]) end",
    1,
    key,
    count,
    'x'.repeat(bytes),
  );

/** Makes a consumer group that has acknowledged everything up to this id. */
export const readUpTo = (client: Redis, key: string, group: string, id: number | '$'): Promise<unknown> =>
  client.xgroup('CREATE', key, group, id, 'MKSTREAM');

export function changeGroup(
  node: FakeNode,
  name: string,
  change: (group: BrokerGroup) => Partial<BrokerGroup>,
): void {
  const group = node.store.groups.get(keyOf(name));
  assert.ok(group);
  node.store.groups.set(group.key, { ...group, ...change(group) });
  node.store.appliedIndex += 1;
}

async function masterFor(t: TestContext, node: FakeNode, name: string, options: RedisServerOptions) {
  const server = await serverFor(t, options);
  const client = server.client();
  const scope = { group: keyOf(name), replica: replicaId(`${name}-1`), version: 2 } as const;
  await client.acl(
    'SETUSER',
    KEEPER_USER,
    ...keeperRules(derivePassword(STEERING_SECRET, scope, KEEPER_USER), 2),
  );
  const runId = incarnation(/run_id:(\w+)/.exec(await client.info('server'))?.[1] ?? '');
  changeGroup(node, name, ({ replicas, syncSets }) => ({
    replicas: replicas.slice(0, 1).map((one) => ({
      ...one,
      incarnation: runId,
      endpoints: { ...one.endpoints, client: server.address },
    })),
    syncSets: syncSets.map((set) => ({ ...set, rule: { kind: 'anyOf', k: 0 } })),
  }));
  return { server, client };
}

/** It also applies the longer timeouts of tests. */
const recording =
  (address: string, sent: RedisCommand[]): OpenConnection =>
  async (settings) => {
    const opened = await openConnection({ ...settings, timeoutMs: ANSWER_TIMEOUT_MS });
    if (!opened.ok) return opened;
    const call: typeof opened.value.call = (command) => {
      if (settings.address === address) sent.push(command);
      return opened.value.call(command, ANSWER_TIMEOUT_MS);
    };
    return { ok: true, value: { ...opened.value, call } };
  };

/** The worker's copy of the state as it is now. No scheduler refreshes this copy, so it lags behind later changes. */
async function laggingMirror(node: FakeNode, clock: ClockPort): Promise<StateMirror> {
  const source = new MirrorSource(node, clock);
  const mirror = new StateMirror({
    self: node.status().node,
    clock,
    pull: async (known) => source.next(known),
    submit: (request) => node.submit(request),
  });
  await mirror.refresh();
  return mirror;
}

export async function streamsFixture(t: TestContext, config: readonly string[] = [], machine?: Machine) {
  const node = fakeNode();
  const [a, b] = await Promise.all([
    masterFor(t, node, 'orders-a', { config, ...(machine && { machine }) }),
    masterFor(t, node, 'orders-b', {}),
  ]);
  let alerts: Readonly<Record<string, string>> = {};
  const everRaised = new Map<string, StreamAlert>();
  node.answer = (request) => {
    if (request.type === 'streamAlerts' && request.group === keyOf('orders-a')) {
      alerts = Object.fromEntries(request.alerts.map(({ name, message }) => [name, message]));
      for (const one of request.alerts) everRaised.set(one.message, one);
    }
    return accepted({ kind: 'current', index: 0 });
  };
  const sent: RedisCommand[] = [];
  const time = { nowMs: 0, perReadingMs: 0 };
  const now = () => {
    time.nowMs += time.perReadingMs;
    return { monotonicMs: time.nowMs, wallMs: Date.now() };
  };
  const settings = { steeringSecret: STEERING_SECRET, tls: null };
  const ports = { nodeApi: node, clock: { now }, openConnection: recording(a.server.address, sent) };
  const topic = (): Topic => node.store.topics.get('default/orders') ?? assert.fail('no topic');
  const roundsSoFar = (): number => sent.filter(([name]) => name === 'INFO').length;
  return {
    node,
    a: a.client,
    b: b.client,
    serverB: b.server,
    time,
    topic,
    /** Commands and alerts are those of orders-a. */
    sent,
    alerts: () => alerts,
    /** All alerts so far, including those that were cleared again. */
    everRaised: () => [...everRaised.values()],
    alert: (cause: string, text: RegExp) =>
      eventually(cause, () => assert.match(alerts[cause] ?? JSON.stringify(Object.keys(alerts)), text)),
    laggingMirror: () => laggingMirror(node, ports.clock),
    port: streamRequests(settings, ports),
    brokerPorts: { redis: settings, clock: ports.clock, openConnection: ports.openConnection },
    /**
     * Returns the function that ends this leader's term. By default the maintenance reads the node's own state, which
     * never lags.
     */
    start: (
      onBug: BugReporter = assert.ifError,
      nodeApi: MaintenancePorts['nodeApi'] = Object.assign(node, { refresh: async () => undefined }),
    ): (() => Promise<void>) => {
      const timing = { roundMs: 10, sweepMs: 0, delayedMs: 10 };
      const logger = { warn: () => undefined };
      const maintenance = streamMaintenance({
        ...ports,
        settings,
        timers: systemTimers,
        logger,
        catalog: catalogOf(() => nodeApi.state()),
        timing: { ...MAINTENANCE_TIMING, ...timing },
        applications: () => ownershipOf(node.state().applications.values()),
        onBug,
        nodeApi,
      });
      const ticking = setInterval(maintenance.tick, timing.roundMs);
      const close = async (): Promise<void> => {
        clearInterval(ticking);
        maintenance.close();
      };
      t.after(close);
      return close;
    },
    rounds: async (count = 4): Promise<void> => {
      const before = roundsSoFar();
      await eventually('further rounds', () => roundsSoFar() > before + count);
    },
    retain: (retention: Topic['retention']): void => {
      node.store.topics.set('default/orders', { ...topic(), retention });
      node.store.appliedIndex += 1;
    },
    declare: (name: string, owner: string): void => {
      const declared = { cluster: topic().cluster, name: consumerGroupName(name), topics: [topic().name] };
      must(node.apply({ type: 'consumerGroup.add', ...declared, owner, labels: {} }));
    },
  };
}
