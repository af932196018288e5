/**
 * How long a RocketMQ producer in idc-b is stalled when its master in idc-a is killed, falls silent, is moved, or is cut off
 * with its IDC. Under both tiers, brokers and producer have the settings of `docs/concepts/two-datacentres.md`. The tiers run one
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
import { ADVISED_CLIENT, ADVISED_POLL_MS, SET_OF_THREE } from '../interop/rocketmq/lost-idc/ground.ts';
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
  killed: { longestMs: 1_500 },
  silent: { longestMs: 7_000 },
  idc: { longestMs: 7_000 },
} as const;
/** Only the brokers under our nodes also get the store plug-in, which stock controllers do not serve. */
const SET: SetPlan = { ...SET_OF_THREE, settings: ADVISED_BROKER };
const PAIR: SetPlan = { ...SET, idcs: ['idc-a', 'idc-b'] };
const SIZES = {
  full: { rounds: 4, sendIntervalMs: 10, set: SET, stockSites: SITES, placesLeader: true },
  tiny: { rounds: 1, sendIntervalMs: 100, set: PAIR, stockSites: ['witness'], placesLeader: false },
} as const satisfies Record<Size, unknown>;
const TOPIC = topicOf(SET.name);
/** So many acknowledged sends show that the producer is at work. */
const ENOUGH_SENDS = 20;
const RESUME_WITHIN_MS = 60_000;
/** An old master acknowledges sends until it learns of the election, at the latest with its poll of each second. */
const DEMOTION_MS = 2_000;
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
  await pause(DEMOTION_MS);
}

const FAULTS: Readonly<Record<string, Strike>> = {
  killed: (_, master) => master.kill(),
  silent: ({ sites }, master) => sites.cut(master.host.name, SITES),
  planned: moveToOtherIdc,
  idc: ({ sites }) => sites.cut('idc-a', ['idc-b', 'witness']),
};

/** Whether the set has all its members again. Under stock controllers it may not, even after restarts of its brokers. */
async function becomesWhole(ground: RocketmqGround): Promise<boolean> {
  try {
    await ground.settle();
    return true;
  } catch (error) {
    if (ground.tier.kind === 'stock') return false;
    throw error;
  }
}

type Measured = { readonly gap: Gap; readonly isWholeAgain: boolean };

async function measureGap(
  ground: RocketmqGround,
  strike: Strike,
  name: string,
  size: Size,
): Promise<Measured> {
  const agent = ground.agents[CLIENT_IDC];
  const flow: Flow = { name, topic: TOPIC, agent };
  const sendsSince = (fromMs: number) => () =>
    acknowledged(flow).filter(({ atMs }) => atMs >= fromMs).length >= ENOUGH_SENDS;
  await agent.ask('produce', name, TOPIC, SIZES[size].sendIntervalMs);
  await eventually('the producer sends', sendsSince(0));
  const master = await ground.master(SET.name);
  if (master.place.idc !== 'idc-a') throw new Error('the master has left idc-a before the fault');
  const leader = await leaderAmong(controllersOf(ground.tier));
  // The producer has just started, so without this pause every fault would meet the same phase of its route poll.
  await pause(Math.random() * ADVISED_POLL_MS);
  const struckAtMs = Date.now();
  await strike(ground, master);
  const hasResumed = await holdsWithin(RESUME_WITHIN_MS, sendsSince(Date.now()));
  const gapMs = longestGapMs(flow, struckAtMs, Date.now());
  await agent.ask('halt', name);
  await ground.repair();
  const isWholeAgain = await becomesWhole(ground);
  const kept = (await agent.read(TOPIC)).get(name) ?? new Set();
  const sent = acknowledged(flow);
  const lost = sent.filter(({ n }) => !kept.has(n)).length;
  return {
    gap: { leaderSite: leader.site, gapMs, hasResumed, acknowledged: sent.length, lost },
    isWholeAgain,
  };
}

async function measure(size: Size, progress: Progress, selection: Selection): Promise<Outcome> {
  lookEvery(LOOK_EVERY_MS);
  const { set, stockSites, placesLeader } = SIZES[size];
  const jars = await needJars(progress);
  const faults = Object.entries(FAULTS).filter(([fault]) => selection.parts.includes(fault));
  const planner = (): GroundPlan => ({
    sets: [{ ...set, idleTopics: selection.topics ?? 0 }],
    client: { properties: ADVISED_CLIENT },
    configuration: { rocketmq: { clientPollMs: ADVISED_POLL_MS } },
  });
  const rounds = Array.from({ length: selection.rounds ?? SIZES[size].rounds }, (_, nth) => nth + 1);
  const results: GapRound[] = [];
  for (const [system, startTier] of tierStarters(jars, size, selection, { sites: stockSites })) {
    const trials = rounds.flatMap((round) => faults.map(([fault, strike]) => ({ round, fault, strike })));
    while (trials.length > 0)
      await closing(async (defer) => {
        const ground = await prepareGround(jars, startTier, progress, { planner });
        defer(ground.close);
        await createTopics(ground);
        await copiedTopics(ground);
        await applyLayout(ground.sites, selection.layout, defer);
        for (let trial = trials.shift(); trial !== undefined; trial = trials.shift()) {
          const { round, fault, strike } = trial;
          if (placesLeader)
            await placeLeader(ground.sites, controllersOf(ground.tier), leaderSiteOfRound(round));
          await ground.begin();
          const { gap, isWholeAgain } = await measureGap(ground, strike, `${fault}-${round}`, size);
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
    'a RocketMQ master is killed, falls silent, is moved, or is lost with its IDC, against stock controllers',
  needs: ['javac', 'mvn', ...DISTANCE_NEEDS],
  parts: Object.keys(FAULTS),
  options: ['layout', 'rounds', 'topics', 'alone', 'controller'],
  measure,
};
