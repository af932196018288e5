/** The rules of a service at a command port whose process changes. */
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { SERVICE_LIMITS } from '../../../src/core/applications/services/limits.ts';
import { RuleHistory } from '../../../src/core/applications/services/rule-history.ts';
import { applicationSchema } from '../../../src/core/state/applications/application.ts';
import { ownershipOf } from '../../../src/core/state/applications/ownership.ts';
import { RulePusher } from '../../../src/worker/services/rule-pusher.ts';

type Rule = { readonly resource: string; readonly count: number };

async function openCommandPort(t: TestContext) {
  const program: { flow: Rule[] } = { flow: [] };
  const server = createServer(async (request, response) => {
    const form = new URLSearchParams(await text(request));
    if (form.get('type') === 'flow') program.flow = JSON.parse(decodeURIComponent(form.get('data') ?? ''));
    const rules = request.url === '/getRules?type=flow' ? program.flow : [];
    response.end(JSON.stringify(request.url === '/basicInfo' ? { machine: 'shared' } : rules));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  return { program, address: `127.0.0.1:${(server.address() as AddressInfo).port}` };
}

const checkoutWith = (perSecond: number) =>
  applicationSchema.parse({
    cluster: 'default',
    name: 'checkout',
    owner: '',
    contact: '',
    businessLine: '',
    class: 'S1',
    bounds: {},
    topics: [],
    consumerGroups: [],
    service: { flowRules: { pay: { perSecond } } },
    appliedWallMs: 0,
  });

async function open(t: TestContext) {
  const { program, address } = await openCommandPort(t);
  const host = { address, application: 'default/checkout', hostname: 'shared' };
  const log = new EventEmitter();
  const tier = { all: [checkoutWith(20)], monotonicMs: 0 };
  const ports = {
    node: {
      serviceHosts: async () => [host],
      log: async (_level: string, { event }: { event: string }) => log.emit('line', event),
    },
    brokers: { clock: { now: () => tier }, isServiceAddress: () => true },
    applications: () => ({ all: tier.all, ...ownershipOf([]) }),
    onBug: (error: unknown) => log.emit('error', error),
  };
  const pusher = new RulePusher(ports as never, new RuleHistory());
  const outcomeOf = async (action: () => unknown): Promise<string> => {
    tier.monotonicMs += SERVICE_LIMITS.checkEveryMs;
    const [[event]] = await Promise.all([once(log, 'line'), action()]);
    return `${event}: ${program.flow.map(({ resource, count }) => `${resource}=${count}`)}`;
  };
  return {
    program,
    tier,
    afterHeartbeat: () => outcomeOf(() => pusher.views.serviceHeartbeat(host)),
    afterCheck: () => outcomeOf(() => pusher.tick(true)),
  };
}

test('a host gets its rules with its heartbeat, and a change without one', async (t) => {
  const { program, tier, afterHeartbeat, afterCheck } = await open(t);
  program.flow = [{ resource: 'from-its-code', count: 1 }];
  assert.equal(await afterHeartbeat(), 'service.rulesSent: pay=20');
  tier.all = [checkoutWith(50)];
  assert.equal(await afterCheck(), 'service.rulesSent: pay=50');
});

test("another program at a host's address keeps its rules, also if it has none", async (t) => {
  for (const [flow, kept] of [
    [[{ resource: 'database', count: 10 }], 'database=10'],
    [[], ''],
  ] as const) {
    const { program, afterHeartbeat, afterCheck } = await open(t);
    await afterHeartbeat();
    program.flow = [...flow];
    assert.equal(await afterCheck(), `service.hostFailed: ${kept}`);
  }
});
