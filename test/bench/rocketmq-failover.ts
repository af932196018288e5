/**
 * How long a RocketMQ set takes no writes from idc-b when its master in idc-a is lost, stopped or moved. A loss is timed until the
 * route names a master that takes a write. A stop and a move are timed at a producer with default settings. The tiers run one
 * after the other, because the idle JVMs of one would slow the other down.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { must } from '../../src/core/primitives/assert.ts';
import { ADVISED_BROKER, type Broker } from '../interop/rocketmq/broker.ts';
import {
  CLIENT_IDC,
  type GroundPlan,
  type RocketmqGround,
  type SetPlan,
  SITES,
} from '../interop/rocketmq/ground.ts';
import { SET_OF_THREE } from '../interop/rocketmq/lost-idc/ground.ts';
import { pollux } from '../interop/rocketmq/near/ground.ts';
import { prepareGround } from '../interop/rocketmq/prepare.ts';
import { copiedTopics, createTopics, topicOf } from '../interop/rocketmq/topics.ts';
import { acknowledged, type Flow, longestGapMs } from '../interop/rocketmq/traffic.ts';
import { eventually, lookEvery } from '../support/eventually.ts';
import type { Benchmark, Outcome, Progress, Selection, Size } from './benchmark.ts';
import { closing } from './closing.ts';
import { describeRound, type Gap, type GapRound, outcomeOfGaps } from './distance/gaps.ts';
import { applyLayout, DISTANCE_NEEDS } from './distance/layouts.ts';
import { leaderAmong, leaderSiteOfRound, placeLeader } from './distance/leader.ts';
import { controllersOf, describeStock, needJars, tierStarters } from './distance/rocketmq-tiers.ts';
import { holdsWithin } from './distance/within.ts';

const GOALS = {
  killed: { medianMs: 150 },
  silent: { ratio: 0.2 },
  idc: { ratio: 0.12 },
  stopped: { medianMs: 300 },
  planned: { medianMs: 300 },
} as const;
/** Only the brokers under our nodes also get the store plug-in, which stock controllers do not serve. */
const SET: SetPlan = { ...SET_OF_THREE, settings: ADVISED_BROKER };
const PAIR: SetPlan = { ...SET, idcs: ['idc-a', 'idc-b'] };
const SIZES = {
  full: { rounds: 4, pollMs: 30_000, sendIntervalMs: 10, set: SET, stockSites: SITES, placesLeader: true },
  tiny: {
    rounds: 1,
    pollMs: 1_000,
    sendIntervalMs: 100,
    set: PAIR,
    stockSites: ['witness'],
    placesLeader: false,
  },
} as const satisfies Record<Size, unknown>;
const TOPIC = topicOf(SET.name);
/** So many acknowledged sends show that the producer is at work. */
const ENOUGH_SENDS = 20;
const RESUME_WITHIN_MS = 60_000;
/** Under stock controllers, a former master often does not rejoin by itself, and is restarted after this time. */
const STOCK_REJOINS_WITHIN_MS = 12_000;
const LOOK_EVERY_MS = 500;

type Strike = (ground: RocketmqGround, master: Broker) => Promise<unknown>;

/** `mqadmin electMaster` is the planned move that both tiers offer. */
async function moveToOtherIdc(ground: RocketmqGround): Promise<void> {
  const successor = must(
    ground.brokers.find(({ place }) => place.idc === 'idc-b'),
    'the set has a broker in idc-b',
  );
  const printed = await ground.electMaster(successor);
  await eventually(
    `${successor.name} is the master (mqadmin printed: ${printed})`,
    async () => (await ground.master(SET.name)) === successor,
  );
}

const FAULTS: Readonly<Record<string, Strike>> = {
  killed: (_, master) => master.kill(),
  silent: ({ sites }, master) => sites.cut(master.host.name, SITES),
  idc: ({ sites }) => sites.cut('idc-a', ['idc-b', 'witness']),
  stopped: (_, master) => master.stop(),
  planned: moveToOtherIdc,
};
const MAINTENANCE: readonly string[] = ['stopped', 'planned'];

/** Whether the set has all its members again. Under stock controllers it may not, even after restarts of its brokers. */
async function becomesWhole(ground: RocketmqGround): Promise<boolean> {
  try {
    await ground.settle(STOCK_REJOINS_WITHIN_MS);
    return true;
  } catch (error) {
    if (ground.tier.kind === 'stock') return false;
    throw error;
  }
}

type Measured = { readonly gap: Gap; readonly isWholeAgain: boolean };

/** Starts the producer that times this fault, and returns what stops it. */
async function startProducer(
  ground: RocketmqGround,
  { agent, name }: Flow,
  fault: string,
  size: Size,
): Promise<() => Promise<unknown>> {
  const { sendIntervalMs } = SIZES[size];
  if (MAINTENANCE.includes(fault)) {
    await agent.ask('produce', name, TOPIC, sendIntervalMs);
    return () => agent.ask('halt', name);
  }
  const { nodes } = ground.tier;
  const nearest = must(nodes.find(({ site }) => site === CLIENT_IDC) ?? nodes[0], 'the tier has a node');
  await agent.ask('chase', name, TOPIC, sendIntervalMs, nearest.nameServer);
  return () => agent.ask('endChase', name);
}

/** A planned move also ends the cool-down that the last round's failover has begun. */
async function restoreFirstMaster(ground: RocketmqGround): Promise<void> {
  const first = must(ground.brokers[0], 'the set has brokers');
  await eventually(`${first.name} is the master again`, async () => {
    if ((await ground.master(SET.name)) === first) return true;
    await ground.electMaster(first);
    return false;
  });
  await ground.settle(STOCK_REJOINS_WITHIN_MS);
}

async function measureGap(
  ground: RocketmqGround,
  fault: string,
  name: string,
  size: Size,
): Promise<Measured> {
  const flow: Flow = { name, topic: TOPIC, agent: ground.agents[CLIENT_IDC] };
  const sendsSince = (fromMs: number) => () =>
    acknowledged(flow).filter(({ atMs, tookMs }) => atMs - tookMs >= fromMs).length >= ENOUGH_SENDS;
  const halt = await startProducer(ground, flow, fault, size);
  const startedMs = Date.now();
  await eventually('the producer sends', sendsSince(0));
  const master = await ground.master(SET.name);
  if (master.place.idc !== 'idc-a') throw new Error('the master has left idc-a before the fault');
  const leader = await leaderAmong(controllersOf(ground.tier));
  // The JVMs compile their code meanwhile. Without the random part, every fault would meet the same phase of the heartbeats.
  await pause(3_000 + Math.random() * 1_000);
  const struckAtMs = Date.now();
  await must(FAULTS[fault], 'a known fault')(ground, master);
  const isMaintenance = MAINTENANCE.includes(fault);
  // The round includes the producer's next poll. That is nearly a whole period away, which is the worst case.
  const overMs = isMaintenance ? Math.max(Date.now(), startedMs + SIZES[size].pollMs + 1_000) : Date.now();
  const hasResumed = await holdsWithin(RESUME_WITHIN_MS, sendsSince(overMs));
  const gapMs = longestGapMs(flow, struckAtMs, Date.now());
  await halt();
  await ground.repair();
  const isWholeAgain = await becomesWhole(ground);
  const kept = (await flow.agent.read(TOPIC)).get(name) ?? new Set();
  const sent = acknowledged(flow);
  const lost = sent.filter(({ n }) => !kept.has(n)).length;
  const failed = flow.agent
    .sentBy(name)
    .filter(({ atMs, status }) => atMs >= struckAtMs && status !== 'SEND_OK').length;
  return {
    gap: {
      leaderSite: leader.site,
      gapMs,
      hasResumed,
      acknowledged: sent.length,
      lost,
      ...(isMaintenance && { failed }),
    },
    isWholeAgain,
  };
}

async function measure(size: Size, progress: Progress, selection: Selection): Promise<Outcome> {
  lookEvery(LOOK_EVERY_MS);
  const { set, stockSites, placesLeader, pollMs } = SIZES[size];
  const jars = await needJars(progress);
  // A set that blocks takes no writes while an IDC is cut off.
  const faults = selection.parts.filter((fault) => !selection.block || fault !== 'idc');
  const planner = (): GroundPlan => ({
    sets: [{ ...set, idleTopics: selection.topics ?? 0 }],
    client: { properties: { 'agent.pollMs': pollMs } },
  });
  const rounds = Array.from({ length: selection.rounds ?? SIZES[size].rounds }, (_, nth) => nth + 1);
  const results: GapRound[] = [];
  for (const [system, startTier] of tierStarters(jars, size, selection, { sites: stockSites })) {
    const trials = rounds.flatMap((round) => faults.map((fault) => ({ round, fault })));
    while (trials.length > 0)
      await closing(async (defer) => {
        const ground = await prepareGround(jars, startTier, progress, { planner });
        defer(ground.close);
        await createTopics(ground);
        await copiedTopics(ground);
        if (selection.block && system === 'pollux')
          await pollux(ground, 'broker-set', 'set', SET.name, '--on-shortage', 'block');
        await applyLayout(ground.sites, selection.layout, defer);
        for (let trial = trials.shift(); trial !== undefined; trial = trials.shift()) {
          const { round, fault } = trial;
          if (placesLeader)
            await placeLeader(ground.sites, controllersOf(ground.tier), leaderSiteOfRound(round));
          await restoreFirstMaster(ground);
          const { gap, isWholeAgain } = await measureGap(ground, fault, `${fault}-${round}`, size);
          results.push({ fault, system, ...gap });
          progress(`round ${round}, ${describeRound({ fault, system, ...gap })}`);
          if (isWholeAgain) continue;
          progress('the set has not got its members back, so the next fault meets new servers');
          return;
        }
      });
  }
  return outcomeOfGaps(results, GOALS, describeStock(selection.controller));
}

export const rocketmqFailover: Benchmark = {
  summary:
    'a RocketMQ master is killed, falls silent, is lost with its IDC, is stopped, or is moved, against stock controllers',
  needs: ['javac', 'mvn', ...DISTANCE_NEEDS],
  parts: Object.keys(FAULTS),
  options: ['layout', 'rounds', 'topics', 'alone', 'block', 'controller'],
  measure,
};
