import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AlertBoard } from '../../../src/core/alerts/board.ts';
import { aboutGroup, aboutIdc } from '../../../src/core/alerts/subject.ts';
import { FailingSendAlerts } from '../../../src/core/node/failing-sends.ts';
import { siteName } from '../../../src/core/primitives/identifiers.ts';
import { commandSchema } from '../../../src/core/state/command.ts';
import type { SessionReport } from '../../../src/core/streams/session-messages.ts';
import { keyOf } from '../../http/fake-node.ts';
import { AUTHOR, cluster, reportOf, World } from '../sessions/fixture.ts';

const ORDERS = { cluster, name: 'orders' };

/** A leader with the topic `orders`, which belongs to `shop`, and to which `billing` writes too. */
class Leader {
  readonly world = new World();
  readonly alerts = new AlertBoard(() => undefined);
  readonly watch = new FailingSendAlerts(
    { state: this.world.node.state, alerts: this.alerts, leads: () => true },
    this.world.registry,
  );
  #failed = 0;
  #sequence = 0;

  constructor() {
    this.#declare('shop', { topics: [{ name: 'orders', bounds: {} }] });
    this.#declare('billing', { writesTo: ['orders'] });
  }

  commit(command: object): void {
    this.world.apply(commandSchema.parse({ ...command, ...AUTHOR }));
  }

  /** One producer sends once a second. Its sends fail with `code`, or succeed if that is null. Returns who is alerted. */
  run(seconds: number, code: string | null, more: Partial<SessionReport> = {}): string {
    for (let second = 0; second < seconds; second += 1) {
      this.#failed = code === null ? 0 : this.#failed + 1;
      this.#sequence += 1;
      const failed = this.#failed;
      const failingSends =
        code === null
          ? []
          : [{ topic: 'orders', failed, succeeded: 0, forMs: (failed - 1) * 1_000, lastMsAgo: 0, code }];
      this.world.report(reportOf('one', { consumer: null, sequence: this.#sequence, failingSends, ...more }));
      this.world.run(1_000);
      this.watch.endTick(this.world.now);
    }
    return this.#raised()
      .map(({ subject }) => subject.application)
      .join();
  }

  message(): string {
    return this.#raised()[0]?.message ?? '';
  }

  #raised() {
    return this.alerts.list().filter(({ name }) => name === 'sendsFail');
  }

  #declare(name: string, more: object): void {
    const head = { cluster, name, owner: name, contact: name, businessLine: '', class: 'S1', bounds: {} };
    const application = { ...head, appliedWallMs: 1, topics: [], consumerGroups: [], ...more };
    this.commit({ type: 'application.set', application });
  }
}

test("sends that fail for a minute alert the topic's owner, until they succeed", () => {
  const leader = new Leader();
  assert.equal(leader.run(58, 'brokerFull', { application: 'script' }), '');
  assert.equal(leader.run(7, 'brokerFull', { application: 'script' }), 'default/shop');
  assert.match(leader.message(), /in 1 producer of script\. 6\d of 6\d sends have failed.*with brokerFull/);
  assert.equal(leader.run(3, null), '');
});

test('the alert names the package that a producer lacks after a move', () => {
  const leader = new Leader();
  const external = { key: 'default/events', kind: 'kafka', addresses: [{ idc: 'idc-a', address: 'a:1' }] };
  leader.commit({ type: 'externalCluster.set', external });
  const to = [{ group: 'default/events', readQueues: 1, writeQueues: 1 }];
  leader.commit({ type: 'queueChange.begin', ...ORDERS, to });
  leader.run(65, 'notRunning', { lacksPackages: ['kafka', 'rocketmq'] });
  assert.match(leader.message(), /cannot load the package @platformatic\/kafka/);
});

test("another application's producer alerts its own owner, and one without a grant nobody else", () => {
  assert.equal(
    new Leader().run(65, 'notPermitted', { application: 'billing', topics: [] }),
    'default/billing',
  );
  assert.equal(new Leader().run(65, 'notPermitted', { application: 'stranger', topics: [] }), '');
});

test("sends to topics that do not exist alert the producer's own application, within a limit", () => {
  const counts = { failed: 90, succeeded: 0, forMs: 90_000, lastMsAgo: 0, code: 'unknownTopic' };
  const failingSends = Array.from({ length: 60 }, (_, number) => ({ topic: `typo-${number}`, ...counts }));
  const leader = new Leader();
  const alerted = leader.run(65, null, { application: 'billing', failingSends });
  assert.deepEqual(alerted.split(','), Array(50).fill('default/billing'));
  assert.match(leader.message(), /topic typo-0 .* refused with unknownTopic/);
});

test("one application's flood of reports does not hide another's failing sends", () => {
  const counts = { failed: 90, succeeded: 0, forMs: 90_000, lastMsAgo: 0, code: 'unknownTopic' };
  const leader = new Leader();
  for (let session = 0; session < 40; session += 1) {
    const failingSends = Array.from({ length: 64 }, (_, number) => ({ topic: `typo-${number}`, ...counts }));
    leader.world.join(`flood-${session}`, { consumer: null, application: 'billing', failingSends });
  }
  leader.world.run(100);
  assert.match(leader.run(65, 'brokerFull'), /default\/shop/);
});

const EXPLANATIONS: Readonly<Record<string, (leader: Leader, isOn: boolean) => unknown>> = {
  'an outage of its master': ({ alerts, world }, isOn) =>
    alerts.set('takesNoWrites', aboutGroup(keyOf('orders-a')), isOn ? 'down' : null, world.now),
  'a cut line between the IDCs': ({ alerts, world }, isOn) =>
    alerts.set('idcsPartitioned', aboutIdc(siteName('idc-a')), isOn ? 'cut' : null, world.now),
  'a stop of the writes': (leader, isOn) =>
    leader.commit({
      type: 'topic.stopWrites',
      ...ORDERS,
      isExpiry: false,
      untilWallMs: isOn ? 3_600_000 : null,
    }),
};

for (const [name, turn] of Object.entries(EXPLANATIONS))
  test(`${name} explains failing sends, and its time does not count afterwards`, () => {
    const leader = new Leader();
    turn(leader, true);
    assert.equal(leader.run(90, 'noWritableGroup'), '');
    turn(leader, false);
    assert.equal(leader.run(55, 'noWritableGroup'), '');
    assert.equal(leader.run(10, 'noWritableGroup'), 'default/shop');
  });

test('a new leader keeps the alert, and does not count what it has not seen', () => {
  const leader = new Leader();
  leader.run(50, 'unknown');
  leader.watch.leadershipChanged();
  assert.equal(leader.run(50, 'unknown'), '');
  assert.equal(leader.run(15, 'unknown'), 'default/shop');
  leader.watch.leadershipChanged();
  assert.equal(leader.run(3, 'unknown'), 'default/shop');
});
