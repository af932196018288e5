/** On each kind of broker, a team's topic that stock clients have written and read. Another team has no grant for it. */
import { must } from '../../../../src/core/primitives/assert.ts';
import { AdminClient } from '../../../../src/sdk/admin-client.ts';
import { headOf, tokenOf } from '../../../real/teams.ts';
import { eventually, lookEvery, WAIT_LIMIT_MS } from '../../../support/eventually.ts';
import { operate, taken } from '../../../support/ground.ts';
import { ELECTION, repeatOn } from '../../../support/repeat-on.ts';
import { startTier, type Tier } from '../../../support/tier.ts';
import { APPLY_TIMED_OUT } from '../../conditions.ts';
import { fetchedJars } from '../../java-suite.ts';
import { progress } from '../../progress.ts';
import type { GroundPlan } from '../../rocketmq/ground.ts';
import { rocketmqTierOf } from '../../rocketmq/pollux-tier.ts';
import { prepareGround, type TierStarter } from '../../rocketmq/prepare.ts';
import { startKafkaGround } from '../ground.ts';
import type { Stock } from '../stock.ts';

/** An order number that occurs only in one message's body. It is too long to be part of an id or a time by chance. */
export const ORDER = '471108154711';
const LOOK_EVERY_MS = 1_000;

export type Viewer = 'owner' | 'spy' | 'operator';

export async function startOneKafkaBroker() {
  await fetchedJars();
  const settings = { 'transaction.state.log.replication.factor': 1, 'transaction.state.log.min.isr': 1 };
  return startKafkaGround(progress, { idcs: ['idc-a'], settings });
}

const ONE_SET: GroundPlan = {
  sets: [{ name: 'set-b', version: 'newest', idcs: ['idc-b', 'idc-a'], fixedRoles: true }],
};

export async function startOneBrokerSet() {
  lookEvery(LOOK_EVERY_MS);
  const start: TierStarter = async (sites, directory) =>
    rocketmqTierOf(await startTier({ machineFor: (site, name) => sites.host(site, name) }), directory);
  return prepareGround(await fetchedJars(), start, progress, { planner: () => ONE_SET });
}

/**
 * Sets up a topic with four messages. A stock consumer group with the topic's name has read the first three. The fourth
 * contains `ORDER`, and is unread.
 */
export async function prepareStage(tier: Tier, stock: Stock) {
  lookEvery(LOOK_EVERY_MS);
  const { kind, cluster } = stock;
  const topic = `paid-${kind}`;
  const sdkGroup = `${topic}-sdk`;
  const tokenFor = (viewer: Viewer): string =>
    viewer === 'operator' ? tier.token : tokenOf(`${viewer}-${kind}`);
  const clientOf = (viewer: Viewer) =>
    new AdminClient({ nodes: tier.urls, token: tokenFor(viewer), timeoutMs: WAIT_LIMIT_MS });
  const admin = clientOf('operator');
  taken(await admin.call('grantPolicySet', { body: { isEnforced: true, force: true } }), 'enforcing grants');
  const owned = {
    topics: [{ name: topic, queues: { [must(stock.places.at(-1), 'it has a place')]: 1 } }],
    consumerGroups: [topic, sdkGroup].map((name) => ({ name, topics: [topic] })),
  };
  for (const viewer of ['owner', 'spy'] as const) {
    const name = `${viewer}-${kind}`;
    const application = { ...headOf(name), ...(viewer === 'owner' && owned) };
    await repeatOn([APPLY_TIMED_OUT, ELECTION], async () =>
      taken(await admin.call('applicationApply', { query: { cluster }, body: { application } }), 'the apply'),
    );
    taken(
      await admin.call('tokenAdd', {
        body: { name, token: tokenFor(viewer), role: 'owner', scope: [`${cluster}/${name}`] },
      }),
      name,
    );
  }
  const backlogIs = (count: number) =>
    eventually(`the stock group has a backlog of ${count}`, async () => {
      const flow = await admin.call('flowGet', { query: { cluster, topic, consumerGroup: topic } });
      return taken(flow, 'the flow').backlog === count;
    });
  await backlogIs(0);
  const first = await stock.write(topic, 3);
  await stock.read(topic, 3);
  const order = await stock.writeBytes(topic, Buffer.from(`order ${ORDER}`));
  await backlogIs(1);
  progress(`stock clients have written and read ${topic}`);
  const run = (line: string) => operate({ tier }, `${line} --cluster ${cluster}`);
  /** The brokers' answers to the stock producer's writes. On Redis, these are the entry ids. */
  const receipts = [first, order].flat();
  return { tier, stock, receipts, topic, sdkGroup, tokenFor, clientOf, run, close: async () => undefined };
}
export type Stage = Awaited<ReturnType<typeof prepareStage>>;
