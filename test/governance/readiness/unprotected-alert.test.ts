/** The alert about settings and topics that the plug-in cannot protect, from brokers at real sockets. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { TIERED_STORE } from '../../../src/core/broker-config/unprotected.ts';
import { clusterName, groupName } from '../../../src/core/primitives/identifiers.ts';
import type { BrokerAccessPorts } from '../../../src/governance/brokers/host.ts';
import { READINESS_LIMITS } from '../../../src/governance/readiness/compare-brokers.ts';
import { ReadinessWatch } from '../../../src/governance/readiness/readiness-watch.ts';
import { eventually } from '../../support/eventually.ts';
import { AdminBroker, PLAIN } from '../brokers/rocketmq/admin-broker.ts';

const PLUG_IN = 'messageStorePlugIn=pollux.rocketmq.LosslessPlugIn';
const COMPACTED = { ...PLAIN, attributes: { 'cleanup.policy': 'COMPACTION' } };

async function watchedPair(t: TestContext) {
  const master = await AdminBroker.start(t, 'set-a');
  const slave = await AdminBroker.start(t, 'set-a');
  const brokers = [master, slave].map(({ server: { address } }, index) => ({
    id: index + 1,
    address,
    isMember: true,
    isRegistered: true,
  }));
  const set = { cluster: clusterName('main'), name: groupName('set-a'), master: 1, revision: '1', brokers };
  /** The text of the alert after each call of `setAlerts`. */
  const told: string[] = [];
  let monotonicMs = 0;
  const access: Pick<BrokerAccessPorts, 'clock' | 'accessOfCluster' | 'mayDial'> = {
    clock: { now: () => ({ monotonicMs, wallMs: 0 }) },
    accessOfCluster: () => ({ account: null, tls: null, settings: { account: '', tls: '' } }),
    mayDial: () => true,
  };
  const watch = new ReadinessWatch({
    node: {
      setsToCompare: async () => [set],
      propose: async () => null,
      setAlerts: async (_, alerts) => told.push(alerts.map(({ message }) => message).join()),
    },
    brokers: access as BrokerAccessPorts,
    onBug: assert.ifError,
  });
  const awaitAlert = (text: RegExp): Promise<unknown> =>
    eventually(`the alert matches ${text}`, async () => {
      monotonicMs += READINESS_LIMITS.readEveryMs.routine;
      await watch.tick(true);
      return told.length > 0 && text.test(told.at(-1) ?? '');
    });
  return { master, slave, told, awaitAlert };
}

test('the settings of a slave and the topics of its set raise the alert, until both are gone', async (t) => {
  const { master, slave, told, awaitAlert } = await watchedPair(t);
  master.furtherSettings = `${PLUG_IN}\ntimerRocksDBEnable=false\n`;
  master.topics.set('prices', COMPACTED);
  slave.furtherSettings = `${PLUG_IN},${TIERED_STORE}\nenableBuildConsumeQueueConcurrently=true\n`;
  await awaitAlert(
    /on broker 2 .*: enableBuildConsumeQueueConcurrently, tiered storage\..*: prices \(cleanup\.policy=COMPACTION\)\./,
  );
  assert.ok(!told.includes(''), 'a new leader has cleared the alert before it had read the set');

  slave.furtherSettings = `${PLUG_IN}\n`;
  await awaitAlert(/^Broker set set-a has topics/);
  master.topics.delete('prices');
  await awaitAlert(/^$/);
});

test('brokers without the plug-in raise no such alert', async (t) => {
  const { master, told, awaitAlert } = await watchedPair(t);
  master.furtherSettings = 'enableLmq=true\n';
  master.topics.set('prices', COMPACTED);
  await awaitAlert(/^/);
  assert.deepEqual(told, ['']);
});
