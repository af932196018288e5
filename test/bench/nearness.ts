/**
 * What nearness buys on RocketMQ: the time from a send to its handler, and the bytes that cross between the IDCs. Each IDC has
 * a master, a slave of the other master, a producer and a consumer. The routings take turns on the same brokers, each with a
 * topic of its own. A topic without a rule has the route that a stock name server would give.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { Membership } from '../interop/rocketmq/agent.ts';
import { REPLICATION_PORT } from '../interop/rocketmq/broker.ts';
import type { GroundPlan, RocketmqGround } from '../interop/rocketmq/ground.ts';
import { addTopic, nearGround } from '../interop/rocketmq/near/ground.ts';
import { prepareGround } from '../interop/rocketmq/prepare.ts';
import { acknowledged } from '../interop/rocketmq/traffic.ts';
import { eventually, lookEvery } from '../support/eventually.ts';
import { IDCS } from '../support/ground.ts';
import type { Sites } from '../support/sites.ts';
import type { Benchmark, Outcome, Progress, Selection, Size } from './benchmark.ts';
import { closing, type Defer } from './closing.ts';
import { applyLayout, DISTANCE_NEEDS } from './distance/layouts.ts';
import { countLinkBytes } from './distance/link-bytes.ts';
import { needJars, polluxStarter } from './distance/rocketmq-tiers.ts';
import { mean, median, percentile, sum } from './samples.ts';
import { tableOf } from './table.ts';

const BODY_BYTES = 1_024;
const SEND_INTERVAL_MS = 20;
const LOOK_EVERY_MS = 250;
const SIZES = {
  full: { rounds: 3, seconds: 15 },
  tiny: { rounds: 1, seconds: 2 },
} as const satisfies Record<Size, unknown>;

/** `name` is also the name of the routing's topic, consumer group and consumers. */
type Routing = {
  readonly name: string;
  readonly rule: 'none' | 'prefer';
  readonly allocation: Membership['allocation'];
};

/** AVG_BY_CIRCLE gives each consumer half of each set's queues, which is the mean over all orders of client ids. */
const STOCK: Routing = { name: 'stock', rule: 'none', allocation: 'circle' };
const NEAR: Routing = { name: 'prefer-and-library', rule: 'prefer', allocation: 'library' };
const ROUTINGS: readonly Routing[] = [
  STOCK,
  // The client ids sort like the sets here, so the default strategy happens to give each consumer the near queues.
  { name: 'stock-near-readers', rule: 'none', allocation: 'stock' },
  { name: 'prefer', rule: 'prefer', allocation: 'circle' },
  NEAR,
];

type Delivery = { readonly afterMs: number; readonly isSentFar: boolean; readonly isReadFar: boolean };
type Crossed = { readonly bytes: number; readonly replicationBytes: number; readonly elapsedMs: number };
type Round = Crossed & { readonly routing: Routing; readonly deliveries: readonly Delivery[] };

async function planner(_directory: string, sites: Sites): Promise<GroundPlan> {
  const plan = await nearGround(sites, { pollMs: 1_000 });
  const properties = { ...plan.client?.properties, 'agent.paddingBytes': BODY_BYTES };
  return { ...plan, client: { ...plan.client, properties } };
}

/** Sends from both IDCs for a while, and waits until every acknowledged message has reached a handler. */
async function deliver(
  { agents, sets }: RocketmqGround,
  topic: string,
  round: number,
  durationMs: number,
): Promise<Delivery[]> {
  const flows = IDCS.map((idc) => ({ idc, name: `${topic}-${idc}-${round}`, topic, agent: agents[idc] }));
  await Promise.all(flows.map(({ agent, name }) => agent.ask('produce', name, topic, SEND_INTERVAL_MS)));
  await eventually(`both producers send to ${topic}`, () =>
    flows.every((flow) => acknowledged(flow).length > 0),
  );
  await pause(durationMs);
  await Promise.all(flows.map(({ agent, name }) => agent.ask('halt', name)));
  return eventually(`all messages of ${topic} are handled`, () => {
    const handled = new Map(
      IDCS.flatMap((idc) =>
        agents[idc].gotBy(topic).map(({ of, n, afterMs }) => [`${of} ${n}`, { idc, afterMs }] as const),
      ),
    );
    const deliveries: Delivery[] = [];
    for (const flow of flows)
      for (const { n, set } of acknowledged(flow)) {
        const handler = handled.get(`${flow.name} ${n}`);
        if (handler === undefined) return null;
        const masterIdc = sets.find(({ name }) => name === set)?.idcs[0];
        deliveries.push({
          afterMs: handler.afterMs,
          isSentFar: flow.idc !== masterIdc,
          isReadFar: handler.idc !== masterIdc,
        });
      }
    return deliveries;
  });
}

async function measureRounds(size: Size, progress: Progress, selection: Selection, defer: Defer) {
  const durationMs = 1_000 * (selection.seconds ?? SIZES[size].seconds);
  const ground = await prepareGround(await needJars(progress), polluxStarter(size), progress, { planner });
  defer(ground.close);
  await ground.begin();
  for (const { name, rule, allocation } of ROUTINGS) {
    await addTopic(ground, name, rule);
    for (const idc of IDCS)
      await ground.agents[idc].join(name, { group: name, topic: name, style: 'together', allocation });
  }
  await applyLayout(ground.sites, selection.layout, defer);
  const readAll = await countLinkBytes(ground.sites, 'everything');
  const readReplication = await countLinkBytes(ground.sites, 'replication', REPLICATION_PORT);
  const startCounting = async (): Promise<() => Promise<Crossed>> => {
    const before = { all: await readAll(), replication: await readReplication(), atMs: performance.now() };
    return async () => ({
      bytes: (await readAll()) - before.all,
      replicationBytes: (await readReplication()) - before.replication,
      elapsedMs: performance.now() - before.atMs,
    });
  };
  progress('the JVMs warm up, and the consumers divide the queues');
  for (const { name } of ROUTINGS) await deliver(ground, name, 0, durationMs);
  const rounds: Round[] = [];
  for (let round = 1; round <= (selection.rounds ?? SIZES[size].rounds); round += 1)
    for (const routing of round % 2 === 1 ? ROUTINGS : ROUTINGS.toReversed()) {
      await ground.begin();
      const crossed = await startCounting();
      const deliveries = await deliver(ground, routing.name, round, durationMs);
      rounds.push({ routing, deliveries, ...(await crossed()) });
      progress(`round ${round}, ${routing.name}: ${deliveries.length} messages were handled`);
    }
  const crossedWhileIdle = await startCounting();
  await pause(2 * durationMs);
  return { rounds, idle: await crossedWhileIdle() };
}

function rowOf(all: readonly Round[], idle: Crossed, routing: Routing) {
  const rounds = all.filter((round) => round.routing === routing);
  const deliveries = rounds.flatMap((round) => round.deliveries);
  const timesMs = deliveries.map(({ afterMs }) => afterMs);
  const perMessage = (counter: 'bytes' | 'replicationBytes'): number =>
    sum(rounds.map((round) => round[counter] - (idle[counter] * round.elapsedMs) / idle.elapsedMs)) /
    deliveries.length;
  return {
    routing: routing.name,
    messages: deliveries.length,
    sentFar: mean(deliveries.map(({ isSentFar }) => Number(isSentFar))),
    readFar: mean(deliveries.map(({ isReadFar }) => Number(isReadFar))),
    meanMs: mean(timesMs),
    medianMs: median(timesMs),
    p99Ms: percentile(timesMs, 0.99),
    bytesPerMessage: perMessage('bytes'),
    ofWhichReplication: perMessage('replicationBytes'),
  };
}

async function measure(size: Size, progress: Progress, selection: Selection): Promise<Outcome> {
  lookEvery(LOOK_EVERY_MS);
  const { rounds, idle } = await closing((defer) => measureRounds(size, progress, selection, defer));
  const rows = ROUTINGS.map((routing) => rowOf(rounds, idle, routing));
  const near = rowOf(rounds, idle, NEAR);
  const stock = rowOf(rounds, idle, STOCK);
  const idleBytesPerSecond = Math.round((1_000 * idle.bytes) / idle.elapsedMs);
  return {
    figure: near.meanMs,
    peer: stock.meanMs,
    ratio: near.meanMs / stock.meanMs,
    unit: 'ms',
    met:
      near.sentFar === 0 &&
      near.readFar === 0 &&
      near.meanMs < stock.meanMs &&
      near.bytesPerMessage < stock.bytesPerMessage,
    goal: 'with the rule and the library no message is sent or read far, and both time and bytes are below those of stock routing',
    comparedWith: 'stock routing on the same brokers',
    details: { rows, idleBytesPerSecond },
    table: `${tableOf(rows)}\nWithout messages, ${idleBytesPerSecond} bytes a second cross between the IDCs. The table leaves those out.`,
  };
}

export const nearness: Benchmark = {
  summary:
    'the time from a RocketMQ send to its handler, and the bytes between the IDCs, against stock routing',
  needs: ['javac', 'mvn', ...DISTANCE_NEEDS],
  options: ['layout', 'rounds', 'seconds'],
  measure,
};
