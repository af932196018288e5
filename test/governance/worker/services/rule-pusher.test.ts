/** The rules of a service at a command port whose process changes. */
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { type TestContext, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Result } from '../../../../src/core/primitives/refusal.ts';
import { SERVICE_LIMITS } from '../../../../src/governance/applications/services/limits.ts';
import { RuleHistory } from '../../../../src/governance/applications/services/rule-history.ts';
import { RulePusher } from '../../../../src/governance/worker/services/rule-pusher.ts';
import { TrafficReader } from '../../../../src/governance/worker/services/traffic-reader.ts';
import { openCommandPort } from '../../../support/command-port.ts';
import { checkoutWith } from '../../applications/services/fixture.ts';

const OWN_RULE = { resource: 'database', count: 10, limitApp: 'default' };

const paying = (perSecond: number) => [checkoutWith({ flowRules: { pay: { perSecond } } })];

async function open(t: TestContext) {
  const program = await openCommandPort(t);
  const host = { address: `127.0.0.1:${program.port}`, application: 'default/checkout', hostname: 'shared' };
  const events = new EventEmitter();
  const tier = { all: paying(20), monotonicMs: 0, wallMs: 0 };
  const ports = {
    node: {
      serviceHosts: async () => [host],
      log: async (_level: string, { event }: { event: string }) => events.emit('logged', event),
      propose: async ({ type }: { type: string }) => events.emit('checked', type),
    },
    brokers: { clock: { now: () => tier }, isServiceAddress: () => true },
    applications: () => tier,
    onBug: (error: unknown) => events.emit('error', error),
  };
  const onChecked = async (_host: unknown, checked: Result<null>): Promise<void> =>
    void events.emit('checked', checked.ok ? 'right' : 'failed');
  const newPusher = () => new RulePusher(ports as never, new RuleHistory(() => tier.all), onChecked);
  let pusher = newPusher();
  const outcomeOf = async (event: string, action: () => unknown): Promise<string> => {
    tier.monotonicMs += SERVICE_LIMITS.checkEveryMs;
    const [[outcome]] = await Promise.all([once(events, event), action()]);
    // The pusher releases the host after it has reported.
    await nextTurn();
    return `${outcome}: ${program.flowText()}`;
  };
  return {
    program,
    tier,
    reader: new TrafficReader(ports as never, new RuleHistory(() => tier.all)),
    afterHeartbeat: () => outcomeOf('logged', () => pusher.views.serviceHeartbeat(host)),
    afterCheck: () => outcomeOf('checked', () => pusher.tick(true)),
    /** The new leader's worker has not run before. */
    elect(): void {
      pusher = newPusher();
    },
  };
}

test('a host gets its rules with its first heartbeat, and a change without one', async (t) => {
  const { program, tier, afterHeartbeat, afterCheck } = await open(t);
  program.flow = [OWN_RULE, { ...OWN_RULE, resource: 'pay' }];
  assert.equal(await afterHeartbeat(), 'service.rulesSent: database=10,pay=20');
  tier.all = paying(50);
  assert.equal(await afterCheck(), 'right: database=10,pay=50');
});

test("another program at a host's address keeps its rules, also if it has none", async (t) => {
  for (const [flow, kept] of [
    [[OWN_RULE], 'database=10'],
    [[], ''],
  ] as const) {
    const { program, tier, afterHeartbeat, afterCheck } = await open(t);
    await afterHeartbeat();
    program.flow = [...flow];
    assert.equal(await afterCheck(), `failed: ${kept}`);
    tier.all = [];
    assert.equal(await afterCheck(), `serviceHost.remove: ${kept}`);
  }
});

test('a rule that leaves the file, alone or with its section or application, leaves the host under a new leader', async (t) => {
  for (const [all, outcome] of [
    [[checkoutWith({})], 'right'],
    [[checkoutWith(undefined)], 'serviceHost.remove'],
    [[], 'serviceHost.remove'],
  ] as const) {
    const { program, tier, afterHeartbeat, afterCheck, elect } = await open(t);
    program.flow = [OWN_RULE];
    await afterHeartbeat();
    tier.all = [...all];
    elect();
    assert.equal(await afterCheck(), `${outcome}: database=10`);
  }
});

test("a host that keeps no ids loses its rules too, and keeps a rule that has since moved into the program's code", async (t) => {
  const { program, tier, afterHeartbeat, afterCheck } = await open(t);
  program.keepsIds = false;
  await afterHeartbeat();
  const sent = program.flow;
  tier.all = [checkoutWith({})];
  assert.equal(await afterCheck(), 'right: ');
  program.flow = sent;
  assert.equal(await afterCheck(), 'right: pay=20');
});

test('a rule is unused until a host has seen its resource', async (t) => {
  const { program, tier, reader, afterHeartbeat } = await open(t);
  const unused = async () =>
    (await reader.views.serviceTraffic({ application: 'default/checkout' })).unusedResources;
  await afterHeartbeat();
  assert.deepEqual(await unused(), ['pay']);
  program.seen = ['pay'];
  tier.monotonicMs += SERVICE_LIMITS.seenEveryMs;
  assert.deepEqual(await unused(), []);
});
