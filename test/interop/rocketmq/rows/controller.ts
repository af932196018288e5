/** Sets whose brokers the nodes cannot ask, with other periods than the defaults, and of a release with a known fault. */
import { brokerSetDetailSchema } from '../../../../src/contract/broker-sets.ts';
import { splitAddress } from '../../../../src/core/primitives/address.ts';
import { eventually } from '../../../support/eventually.ts';
import type { Tier } from '../../../support/tier.ts';
import { CLIENT_IDC, CLUSTER, type GroundPlan, type RocketmqGround, type SetName } from '../ground.ts';
import type { Findings, Row } from '../row.ts';
import { guardedGround } from './secured.ts';

const COUNT = 30;
const HEARTBEAT_MS = 5_000;
const UNREACHABLE = 'set-a';
const REFUSING = 'set-b';
const PAIR = { totalReplicas: 2, minInSyncReplicas: 1 };
const PROVIDERS = 'org.apache.rocketmq.auth.authentication.provider';
const AUTHENTICATION = {
  authenticationEnabled: true,
  authenticationProvider: `${PROVIDERS}.DefaultAuthenticationProvider`,
  authenticationMetadataProvider: `${PROVIDERS}.LocalAuthenticationMetadataProvider`,
  // What producers and readers send. Neither they nor the nodes have an account.
  authenticationWhitelist: '10,11,30,31,34,35,310',
};

const ground = (): GroundPlan => ({
  sets: [
    { name: UNREACHABLE, version: 'newest', idcs: ['idc-a', 'idc-b'], settings: PAIR },
    {
      name: REFUSING,
      version: 'middle',
      idcs: ['idc-a', 'idc-b'],
      settings: {
        ...PAIR,
        ...AUTHENTICATION,
        brokerHeartbeatInterval: HEARTBEAT_MS,
        controllerHeartBeatTimeoutMills: 10_000,
      },
    },
  ],
  startsBrokers: true,
});

/** The router of the run drops what the nodes send to the first set's port, from before its brokers start. */
async function startUnreachable(ground: RocketmqGround): Promise<void> {
  const nodes = ground.tier.nodes.map(({ name }) => name);
  const brokers = ground.brokers.filter(({ place }) => place.set === UNREACHABLE);
  for (const { name, address } of brokers)
    await ground.sites.cut(nodes, name, { port: Number(splitAddress(address).port) });
  await Promise.all(brokers.map((broker) => broker.start()));
  await ground.whole(UNREACHABLE);
}

async function begin(ground: RocketmqGround): Promise<void> {
  if (ground.brokers.some((broker) => broker.isRunning())) return;
  const refusing = ground.brokers.filter(({ place }) => place.set === REFUSING);
  await Promise.all([startUnreachable(ground), ...refusing.map((broker) => broker.start())]);
  await ground.whole();
}

const shown = async (tier: Tier, set: SetName) =>
  brokerSetDetailSchema.parse((await tier.call('GET', `/v1/broker-sets/${set}`)).body);

const alertOf = (tier: Tier, set: SetName, cause: string): Promise<string> =>
  eventually(
    `${set} has the alert ${cause}`,
    async () => (await shown(tier, set)).alerts.find((alert) => alert.cause === cause)?.message ?? false,
  );

/** Every broker has a topic with the name of its set. */
async function killMaster(
  ground: RocketmqGround,
  set: SetName,
  cause: string,
  findings: Findings,
): Promise<void> {
  const agent = ground.agents[CLIENT_IDC];
  if (ground.tier.pollux !== null) findings.progress(await alertOf(ground.tier.pollux, set, cause));
  const { taken, last } = await agent.send('before', set, { count: COUNT });
  findings.expect(taken === COUNT, `${taken} of ${COUNT} were taken, the last with ${last}`);
  const master = await ground.master(set);
  const killedMs = Date.now();
  await master.kill();
  await eventually(`${set} has another master`, async () => (await ground.master(set)) !== master);
  findings.figure('another master after', Date.now() - killedMs, 'ms');
  await eventually(
    `${set} takes messages`,
    async () => (await agent.send('after', set, { count: 1 })).taken === 1,
  );
  findings.figure('SEND_OK again after', Date.now() - killedMs, 'ms');
  const held = (await agent.read(set)).get('before')?.size ?? 0;
  findings.expect(held === taken, `${taken - held} with SEND_OK are gone`);
}

const ours = ({ tier }: RocketmqGround): Tier => {
  if (tier.pollux === null) throw new Error('this row is for our nodes');
  return tier.pollux;
};

async function measurePeriods(ground: RocketmqGround, findings: Findings): Promise<void> {
  await begin(ground);
  const { heartbeatMs, detectionMs } = await eventually('the periods are measured', async () => {
    const { periods } =
      (await shown(ours(ground), REFUSING)).brokers.find(({ role }) => role === 'master') ?? {};
    return periods?.heartbeatMs === HEARTBEAT_MS && periods.rolePollMs !== null && periods;
  });
  findings.figure('heartbeats every', heartbeatMs ?? 0, 'ms');
  findings.figure('detection', detectionMs, 'ms');
  findings.expect(detectionMs === 3 * HEARTBEAT_MS, 'detection is not that of three heartbeats');
}

async function tellFault(ground: RocketmqGround, findings: Findings): Promise<void> {
  await begin(ground);
  const told = await alertOf(ours(ground), REFUSING, 'knownFault');
  findings.expect(told.includes('RocketMQ 5.3.3'), `the alert names another release: ${told}`);
  const { alerts } = await shown(ours(ground), UNREACHABLE);
  findings.expect(
    !alerts.some(({ cause }) => cause === 'knownFault'),
    'the newest release has the alert too',
  );
}

async function cleanLivingSet(ground: RocketmqGround, findings: Findings): Promise<void> {
  await begin(ground);
  const before = await ground.state(UNREACHABLE);
  const { controller } = await ground.leading();
  const line = ['cleanBrokerMetadata', '-a', controller, '-c', CLUSTER, '-bn', UNREACHABLE, '-l'] as const;
  const printed = await ground.agents[CLIENT_IDC].mqadmin(...line);
  if (!printed.includes('success')) throw new Error(`mqadmin printed: ${printed}`);
  const cleanedMs = Date.now();
  await eventually(
    'the set is adopted',
    async () => (await shown(ours(ground), UNREACHABLE)).elections[0]?.reason === 'adoption',
  );
  await ground.whole();
  findings.figure('whole again after', Date.now() - cleanedMs, 'ms');
  const after = await ground.state(UNREACHABLE);
  findings.expect(after.master?.id === before.master?.id, 'the running master was replaced');
}

export const CONTROLLER_ROWS: readonly Row[] = [
  {
    ground,
    name: 'controller-periods',
    what: 'heartbeats every 5 s are measured, and three are waited for',
    at: 'pollux',
    run: measurePeriods,
  },
  {
    ground,
    name: 'controller-known-fault',
    what: 'an alert names the fault of 5.3.3',
    at: 'pollux',
    run: tellFault,
  },
  {
    ground,
    name: 'controller-clean-living',
    what: 'cleanBrokerMetadata -l forgets a running set, which comes back with its master',
    at: 'pollux',
    run: cleanLivingSet,
  },
  {
    ground: guardedGround,
    name: 'controller-unreachable',
    what: 'no node reaches the brokers, and the master is killed',
    run: async (on, findings) => {
      await startUnreachable(on);
      await killMaster(on, UNREACHABLE, 'brokerUnreachable', findings);
    },
  },
  {
    ground,
    name: 'controller-refused',
    what: 'the brokers refuse the nodes, which have no account, and the master is killed',
    run: async (on, findings) => {
      await begin(on);
      await killMaster(on, REFUSING, 'brokerRefuses', findings);
    },
  },
];
