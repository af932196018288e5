/** What the leader keeps of the counters that the hosts of services report. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { accepted } from '../../../../src/core/primitives/refusal.ts';
import type { ServiceHost } from '../../../../src/core/state/applications/service.ts';
import { SERVICE_LIMITS } from '../../../../src/governance/applications/services/limits.ts';
import { CallWatch } from '../../../../src/governance/worker/services/call-watch.ts';
import { openCommandPort } from '../../../support/command-port.ts';
import { checkoutWith } from '../../applications/services/fixture.ts';

type Busy = Awaited<ReturnType<typeof openCommandPort>>['busy'];

const { resourceCharacters, unruledPerHost, unruledPerService, resourcesMeasured } = SERVICE_LIMITS;

/** Reads each host twice, and returns the resources that `/metrics` would show of each service. */
async function measure(
  t: TestContext,
  services: Readonly<Record<string, readonly Busy[]>>,
  limit: number = resourcesMeasured,
) {
  const hosts: ServiceHost[] = [];
  for (const [name, answers] of Object.entries(services))
    for (const busy of answers) {
      const { port } = Object.assign(await openCommandPort(t), { busy });
      hosts.push({ address: `127.0.0.1:${port}`, application: `default/${name}`, hostname: 'shared' });
    }
  const paying = checkoutWith({ flowRules: { pay: { perSecond: 5 } } });
  const all = Object.keys(services).map((name) => ({ ...paying, name }));
  const now = { monotonicMs: 0, wallMs: 0 };
  const watch = new CallWatch({
    node: {
      serviceHosts: async () => hosts,
      raisedIds: async () => new Set(),
      setAlerts: async () => undefined,
    },
    brokers: { clock: { now: () => now }, isServiceAddress: () => true },
    applications: () => ({ all }),
    onBug: assert.ifError,
  } as never);
  await watch.tick(true);
  for (let round = 0; round < 2; round += 1) {
    for (const host of hosts) await watch.read(host, accepted(null));
    now.monotonicMs += SERVICE_LIMITS.judgeEveryMs;
    await watch.tick(true);
  }
  return watch.views.serviceMeasures({ limit }).map(({ resources }) => resources);
}

const many = (prefix: string, counts: Omit<Busy[number], 'resource'>): Busy =>
  Array.from({ length: 1_000 }, (_, number) => ({ resource: `${prefix}/${number}`, ...counts }));

test('a name of megabytes is abridged, and its calls still count', async (t) => {
  const busy = [{ resource: '/search?'.padEnd(3_000_000, 'x'), oneMinuteBlock: 7 }];
  const [[first] = []] = await measure(t, { checkout: [busy, busy] });
  assert.equal(first?.blocked, 14);
  assert.ok(first.resource.startsWith('/search?') && first.resource.length <= resourceCharacters);
});

test('resources without a rule are limited for each host and service, and displace none that has a rule', async (t) => {
  const flood = (prefix: string): Busy => [
    ...many(prefix, { oneMinuteBlock: 9 }),
    { resource: 'pay', oneMinutePass: 1 },
  ];
  const measured = await measure(t, { small: [flood('a')], large: ['a', 'b', 'c'].map(flood) });
  assert.deepEqual(
    measured.map((resources) => [resources.length, resources.at(-1)?.resource, resources.at(-1)?.passed]),
    [
      [unruledPerHost + 1, 'pay', 1],
      [unruledPerService + 1, 'pay', 3],
    ],
  );
});

test('the passed calls of a resource that another host blocks are kept', async (t) => {
  const blocking = [{ resource: 'rare', oneMinuteBlock: 1 }];
  const passing = [...many('a', { oneMinutePass: 500 }), { resource: 'rare', oneMinutePass: 99 }];
  const [[first] = []] = await measure(t, { checkout: [blocking, passing] });
  assert.deepEqual([first?.resource, first?.passed, first?.blocked], ['rare', 99, 1]);
});

test("one service's blocked resources leave room in the metrics for another's", async (t) => {
  const services = {
    noisy: [many('a', { oneMinuteBlock: 9 })],
    quiet: [[{ resource: 'pay', oneMinuteBlock: 1 }]],
  };
  const measured = await measure(t, services, 10);
  assert.deepEqual(
    measured.map((resources) => resources.length),
    [9, 1],
  );
});
