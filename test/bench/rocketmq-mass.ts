/**
 * The IDC with the masters of 50 RocketMQ sets is lost, and each of 5,000 topics has queues on every set. The time ends when the
 * brokers in the other IDC are masters, and both surviving name servers route writes to them. A client's own poll comes on top.
 */
import { z } from 'zod';
import { REQUEST, RESPONSE } from '../../src/rocketmq/wire/codes.ts';
import { eventually, lookEvery } from '../support/eventually.ts';
import type { Idc } from '../support/ground.ts';
import { bodyOf, type RemotingClient } from '../support/remoting-client.ts';
import type { Benchmark, Outcome, Progress, Selection, Size } from './benchmark.ts';
import { closing, type Defer } from './closing.ts';
import { DISTANCE_NEEDS } from './distance/layouts.ts';
import { leaderAmong, leaderSiteOfRound } from './distance/leader.ts';
import {
  connectTo,
  controllersOf,
  describeStock,
  needJars,
  tierStarters,
} from './distance/rocketmq-tiers.ts';
import { CLUSTER } from './distance/stand-in-broker.ts';
import { type Plan, prepareStandIns, type Stage } from './distance/stand-in-sets.ts';
import { holdsWithin } from './distance/within.ts';
import { STOCK_JVM_OPTIONS } from './name-servers.ts';
import { topicName } from './processes/rocketmq-registrations.ts';
import { median } from './samples.ts';
import { tableOf } from './table.ts';

const GOAL_RATIO = 0.5;
const SIZES = {
  full: { sets: 50, topics: 5_000, rounds: 4, restMs: 30_000, stock: { jvmOptions: STOCK_JVM_OPTIONS } },
  tiny: { sets: 3, topics: 10, rounds: 1, restMs: 3_000, stock: {} },
} as const satisfies Record<Size, unknown>;
/** Longer than the two minutes after which a stock server closes a silent broker's connection. */
const GIVE_UP_MS = 150_000;
const LOOK_EVERY_MS = 250;
const WRITE_PERMISSION = 2;

const routeSchema = z.object({
  brokerDatas: z.array(z.object({ brokerAddrs: z.record(z.string(), z.string()) })),
  queueDatas: z.array(z.object({ perm: z.int() })),
});

/** Tells whether the topic's route has every set as writable, and with its master at `host`. */
async function routesTo(
  nameServer: RemotingClient,
  topic: number,
  host: string,
  sets: number,
): Promise<boolean> {
  const fields = { topic: topicName(CLUSTER, topic), acceptStandardJsonOnly: true };
  const answer = await nameServer.ask(REQUEST.getRouteInfoByTopic, { fields });
  if (answer.code !== RESPONSE.success) return false;
  const { brokerDatas, queueDatas } = routeSchema.parse(bodyOf(answer));
  const masters = brokerDatas.filter(({ brokerAddrs }) => brokerAddrs['0']?.startsWith(`${host}:`));
  const writable = queueDatas.filter(({ perm }) => (perm & WRITE_PERMISSION) !== 0);
  return masters.length === sets && writable.length === sets;
}

async function loseIdc({ sites, tier, brokers, proxies }: Stage, { sets, topics }: Plan, defer: Defer) {
  const survivors = tier.nodes.filter(({ site }) => site !== 'idc-a');
  const nameServers = await Promise.all(survivors.map(({ nameServer }) => connectTo(nameServer)));
  for (const { close } of nameServers) defer(close);
  const isRoutedTo = async (idc: Idc, topic: number): Promise<boolean> =>
    (await Promise.all(nameServers.map((server) => routesTo(server, topic, brokers[idc].host, sets)))).every(
      Boolean,
    );
  await eventually('the routes name the masters in idc-a', () => isRoutedTo('idc-a', 0));
  const leader = await leaderAmong(controllersOf(tier));
  const proxyBeforeMs = proxies.processorMs();
  const lostAtMs = Date.now();
  await sites.cut('idc-a', ['idc-b', 'witness']);
  // The processes of a lost IDC must not take processor time from the survivors. The cut hides that their connections close.
  await Promise.all([
    brokers['idc-a'].process.end(),
    tier.nodes.find(({ site }) => site === 'idc-a')?.kill(),
  ]);
  const promotions = () => brokers['idc-b'].process.ask({ ask: 'masters' }, z.array(z.number()));
  // Asking for all topics would be a load of its own. So one topic is timed, and all are checked afterwards.
  const hasRecovered = await holdsWithin(
    GIVE_UP_MS,
    async () => (await isRoutedTo('idc-b', 0)) && (await promotions()).length === sets,
  );
  const routesMs = Date.now() - lostAtMs;
  const proxyMs = proxies.processorMs() - proxyBeforeMs;
  const promotedMs = (await promotions()).map((atMs) => atMs - lostAtMs);
  let wrongRoutes = 0;
  for (let topic = 0; topic < topics; topic += 1) if (!(await isRoutedTo('idc-b', topic))) wrongRoutes += 1;
  return {
    leaderSite: leader.site,
    result: hasRecovered ? 'recovered' : 'given up',
    firstMasterMs: promotedMs.length > 0 ? Math.min(...promotedMs) : Number.NaN,
    lastMasterMs: promotedMs.length === sets ? Math.max(...promotedMs) : Number.NaN,
    routesMs,
    wrongRoutes,
    proxyMs,
  };
}

async function measure(size: Size, progress: Progress, selection: Selection): Promise<Outcome> {
  lookEvery(LOOK_EVERY_MS);
  const { topics, restMs, stock } = SIZES[size];
  const sets = selection.groups ?? SIZES[size].sets;
  const starters = tierStarters(await needJars(progress), size, selection, stock);
  const rows = [];
  for (let round = 1; round <= (selection.rounds ?? SIZES[size].rounds); round += 1)
    for (const [system, startTier] of starters) {
      const plan = { sets, topics, restMs, layout: selection.layout, leaderSite: leaderSiteOfRound(round) };
      const loss = await closing(async (defer) => {
        const stage = await prepareStandIns(startTier, plan, defer);
        progress(`round ${round}, ${system}: ${sets} sets have registered ${topics} topics each`);
        return loseIdc(stage, plan, defer);
      });
      rows.push({ system, ...loss });
      progress(`round ${round}, ${system}: ${JSON.stringify(loss)}`);
    }
  const ours = rows.filter(({ system }) => system === 'pollux');
  const figure = median(ours.map(({ routesMs }) => routesMs));
  const peer = median(rows.filter(({ system }) => system === 'stock').map(({ routesMs }) => routesMs));
  return {
    figure,
    peer,
    ratio: figure / peer,
    unit: 'ms',
    met:
      figure / peer <= GOAL_RATIO &&
      ours.every(({ result, wrongRoutes }) => result === 'recovered' && wrongRoutes === 0),
    goal: `the routes of ${topics} topics on ${sets} sets are right within ${GOAL_RATIO} of the stock tier's time`,
    comparedWith: describeStock(selection.controller),
    details: { rows },
    table: tableOf(rows),
  };
}

export const rocketmqMass: Benchmark = {
  summary: '50 RocketMQ sets with 5,000 topics lose the IDC of their masters, against stock controllers',
  needs: ['javac', 'mvn', ...DISTANCE_NEEDS],
  options: ['layout', 'rounds', 'groups', 'alone', 'controller'],
  measure,
};
