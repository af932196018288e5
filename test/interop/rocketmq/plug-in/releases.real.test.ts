/** The plug-in on each release of RocketMQ, under every kind of message; and the brokers in which it refuses to run. */
import { z } from 'zod';
import { must } from '../../../../src/core/primitives/assert.ts';
import { sendProbe } from '../../../../src/governance/brokers/rocketmq/probe.ts';
import { eventually } from '../../../support/eventually.ts';
import { long } from '../../../support/long.ts';
import { type Broker, connectToBroker } from '../broker.ts';
import { CLIENT_IDC, type GroundPlan, type RocketmqGround, type SetPlan, type Settings } from '../ground.ts';
import { RELEASE_ON_TRIAL, resolveBroker } from '../jars.ts';
import { pollux } from '../near/ground.ts';
import type { Findings, Row } from '../row.ts';
import { testRows } from '../row-tests.ts';
import { everythingSigned } from '../rows/secured.ts';
import { AS_NEXT_MINOR, changedRelease, type Renaming } from './changed-release.ts';
import { createTopic } from './losses/requests.ts';

/** Every broker has a topic with the name of its set. */
const SET = 'set-a';
/** How many messages of each kind get SEND_OK between two faults. */
const MESSAGES_PER_STEP = { mixture: 20, flood: 40_000 } as const;
const COPIER_REPORT = /pollux: this slave .*consumer offsets.*/g;
const countsSchema = z.record(z.string(), z.int());

const FEATURES = {
  timerWheelEnable: true,
  defaultMessageRequestMode: 'POP',
  transactionCheckInterval: 2_000,
  transactionTimeOut: 1_000,
  // With so short an interval, the default of 15 checks would discard a transaction during one failover.
  transactionCheckMax: 1_000,
  // Each thread that stores messages keeps a buffer of this size, and the tests' brokers have little direct memory.
  maxMessageSize: 65_536,
  maxIndexNum: 200_000,
} as const;

const pairOf = (release: string, settings: Settings): SetPlan => ({
  name: SET,
  version: 'newest',
  release,
  idcs: ['idc-a', 'idc-b'],
  hasPlugIn: true,
  settings,
});

type Variant = 'plain' | 'acl' | 'rocksdb' | 'flood';

async function planOf(release: string, variant: Variant, directory: string): Promise<GroundPlan> {
  const signed = variant === 'acl' ? everythingSigned(directory) : undefined;
  const store = variant === 'rocksdb' ? { storeType: 'defaultRocksDB' } : {};
  return {
    sets: [pairOf(await resolveBroker(release), { ...FEATURES, ...store, ...signed?.broker })],
    configuration: signed?.nodes ?? {},
    client: { properties: { 'agent.heartbeatMs': 2_000, ...signed?.client } },
  };
}

/** The nodes store probe messages and resends with a request of their own, which the oldest releases parse in other ways. */
async function expectOwnSend(master: Broker, findings: Findings): Promise<void> {
  await createTopic(master, 'probed');
  const sent = await connectToBroker(master.address, (connection) =>
    sendProbe(connection, 'probed', Date.now()),
  );
  findings.expect(sent.ok, `the master refuses a probe message: ${sent.ok ? '' : sent.refusal.message}`);
}

async function mixedFaults(ground: RocketmqGround, findings: Findings, variant: Variant): Promise<void> {
  const traffic = variant === 'flood' ? 'flood' : 'mixture';
  const agent = ground.agents[CLIENT_IDC];
  const first = must(ground.brokers[0], 'the set has two brokers');
  const second = must(ground.brokers[1], 'the set has two brokers');
  const counts = async () => countsSchema.parse(await agent.ask('mixture', 'counts'));
  const sendsGoOn = async (when: string): Promise<void> => {
    const before = await counts();
    await eventually(`every kind of message gets SEND_OK ${when}`, async () =>
      Object.entries(await counts()).every(
        ([kind, count]) => count >= (before[kind] ?? 0) + MESSAGES_PER_STEP[traffic],
      ),
    );
    findings.progress(`${first.place.release} takes every kind of message ${when}`);
  };
  await agent.ask('mixture', 'start', SET, traffic);
  await sendsGoOn('at the start');
  if (variant === 'plain') await expectOwnSend(first, findings);

  // The clients still reach the old master, which thus gets a tail to truncate.
  await ground.sites.cut(
    first.name,
    [second, ...ground.tier.nodes].map(({ name }) => name),
  );
  await eventually('the slave is elected', async () => (await ground.master(SET)) === second);
  await sendsGoOn('while the old master is cut off');
  const healedMs = Date.now();
  await ground.sites.heal();
  await ground.whole();
  findings.figure('the old master rejoined after', Date.now() - healedMs, 'ms');
  const wholeMs = Date.now();
  await sendsGoOn('after the cut');
  if (traffic === 'flood')
    findings.figure(
      'messages a second',
      Math.round((1_000 * MESSAGES_PER_STEP.flood) / (Date.now() - wholeMs)),
    );

  await ground.whole();
  await eventually("the old master copies its successor's consumer offsets", () =>
    first.log().match(COPIER_REPORT)?.at(-1)?.includes(`copies consumer offsets from ${second.address}`),
  );
  await second.kill();
  await sendsGoOn('after a kill');
  await agent.ask('mixture', 'stop');
  let missing: string[] = [];
  await eventually('each group has handled every message with SEND_OK', async () => {
    missing = z.array(z.string()).parse(await agent.ask('mixture', 'missing'));
    return missing.length === 0;
  }).catch((error: unknown) => findings.wrong.push(String(error), ...missing));
  for (const [kind, count] of Object.entries(await counts())) findings.figure(kind, count);
}

const mixtureRow = (release: string, variant: Variant): Row => ({
  name: `plug-in-${release}-${variant}`,
  what: 'every message with SEND_OK reaches its handlers through two failovers',
  at: 'pollux',
  alone: true,
  ground: (directory) => planOf(release, variant, directory),
  run: (ground, findings) => mixedFaults(ground, findings, variant),
});

/** `resolve` returns the name of the broker's class path. */
const refusalRow = (
  name: string,
  resolve: () => Promise<string>,
  settings: Settings,
  message: string,
): Row => ({
  name: `plug-in-refuses-${name}`,
  what: 'the broker does not start, and says why',
  at: 'pollux',
  ground: async () => ({ sets: [pairOf(await resolve(), settings)], startsBrokers: true }),
  run: async ({ brokers }, findings) => {
    const outcome = await must(brokers[0], 'the set has a broker')
      .start()
      .then(() => 'it started', String);
    findings.expect(outcome.includes('ended with') && outcome.includes(message), outcome);
  },
});

const ACCEPTS_NEXT_MINOR = { polluxAcceptRelease: '5.6.0' };

/** Each of these members is first used long after the start. */
const CHANGED_MEMBERS: Readonly<Record<string, Renaming>> = {
  called: {
    artifact: 'rocketmq-broker',
    className: 'org.apache.rocketmq.broker.processor.AckMessageProcessor',
    from: 'getPopReviveServices',
    to: 'getPopReviveServicez',
  },
  overridden: {
    artifact: 'rocketmq-store',
    className: 'org.apache.rocketmq.store.ha.autoswitch.AutoSwitchHAService',
    from: 'maybeShrinkSyncStateSet',
    to: 'maybeShrinkSyncStateSez',
  },
  private: {
    artifact: 'rocketmq-broker',
    className: 'org.apache.rocketmq.broker.processor.PopReviveService',
    from: 'reviveOffset',
    to: 'reviveOffsez',
  },
};

const RENAMED_THREADS: Renaming = {
  artifact: 'rocketmq-broker',
  className: 'org.apache.rocketmq.broker.schedule.ScheduleMessageService',
  from: 'ScheduleMessageTimerThread_',
  to: 'ScheduleMessageDelayThread_',
};

const ACCEPTED_RELEASE: Row = {
  name: 'plug-in-accepts-release',
  what: 'a broker of an untested release runs if its file names that release, and the tier shows that',
  at: 'pollux',
  ground: async () => ({
    sets: [pairOf(await changedRelease('accepted', [AS_NEXT_MINOR]), ACCEPTS_NEXT_MINOR)],
  }),
  run: async (ground) => {
    await eventually('the set shows the notice', async () =>
      /releaseUntested.*RocketMQ\s+5\.6\.0\s+on\s+broker\s+1/s.test(
        await pollux(ground, 'broker-set', 'show', SET),
      ),
    );
  },
};

const variantsOf = (release: string): Row[] =>
  (['acl', 'rocksdb', 'flood'] as const).map((variant) => mixtureRow(release, variant));

const ALL_ROWS = [
  ...['5.4.0', '5.5.0', '5.5.1'].flatMap(variantsOf),
  ...['5.1.4', '5.2.0'].map((release) => mixtureRow(release, 'plain')),
  refusalRow('release', () => resolveBroker('5.1.1'), {}, 'does not fit RocketMQ 5.1.1'),
  refusalRow('faulty-release', () => resolveBroker('5.3.3'), {}, 'does not fit RocketMQ 5.3.3'),
  refusalRow(
    'setting',
    () => resolveBroker('5.5.0'),
    { allAckInSyncStateSet: false },
    'needs allAckInSyncStateSet=true',
  ),
  refusalRow(
    'untested-release',
    () => changedRelease('untested', [AS_NEXT_MINOR]),
    { polluxAcceptRelease: '5.6.1' },
    'set polluxAcceptRelease=5.6.0 in broker.conf',
  ),
  ...Object.entries(CHANGED_MEMBERS).map(([kind, member]) =>
    refusalRow(
      `${kind}-member`,
      () => changedRelease(kind, [AS_NEXT_MINOR, member]),
      ACCEPTS_NEXT_MINOR,
      member.from,
    ),
  ),
  refusalRow(
    'renamed-threads',
    () => changedRelease('renamed-threads', [RENAMED_THREADS]),
    {},
    `its threads ${RENAMED_THREADS.from} have another name`,
  ),
  ACCEPTED_RELEASE,
];

testRows(RELEASE_ON_TRIAL === undefined ? ALL_ROWS : variantsOf(RELEASE_ON_TRIAL), () => long('rocketmq'));
