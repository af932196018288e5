/**
 * Runs in which the nodes are short of processor time, or lose the IDC of many masters at once. Overload may slow the tier
 * down, but must cause no election, no failover and no change of a sync set. The failover profile's oracles look on as well.
 */
import { z } from 'zod';
import { must } from '../../../src/core/primitives/assert.ts';
import type { Oracle } from '../oracles/oracle.ts';
import type { SimulatedNode } from '../world/simulated-node.ts';
import { streamsOf } from '../world/streams.ts';
import { demand } from '../world/violation.ts';
import { Dice, whole } from './dice.ts';
import { Life } from './failover.ts';
import { drawFailoverPlan } from './failover-plan.ts';
import { failoverPlanSchema } from './failover-plan-schema.ts';
import type { LifeReport, OnNote, Profile } from './profile.ts';

const PROBE_INTERVAL_MS = 100;
const LOADED_FOR_MS = 8_000;
/**
 * The number of masters in the lost IDC. It exceeds the number of unreachable servers at which a node counts a site as
 * lost.
 */
const GROUPS_OF_LOST_IDC = 10;

type Stage = { readonly life: Life; readonly dice: Dice; readonly preVotes: { count: number } };

const committedOf = ({ tier, committed }: Life) =>
  tier.groups.map(({ key }) => must(committed.of(key), 'it is declared').now);

const standingOf = (life: Life): string =>
  committedOf(life)
    .map(
      ({ phase, epoch, syncSets }) => `${phase.kind}, epoch ${epoch}, sync set ${syncSets.at(-1)?.version}`,
    )
    .join('; ');

function load(
  { life, dice }: Stage,
  nodes: readonly SimulatedNode[],
  shortestMs: number,
  longestMs: number,
): void {
  for (const node of nodes) {
    const clientsMs = whole(dice.between(shortestMs, longestMs));
    life.world.note(`each turn of ${node.name} takes over ${clientsMs} ms`);
    life.world.count('nodesLoaded');
    node.setLoad({ callbackMs: dice.between(0.1, 1), clientsMs });
  }
}

/** Loads some nodes with turns of up to several election timeouts, and demands that nothing changes. */
const staysCalm = (choose: (leader: SimulatedNode, followers: SimulatedNode[]) => SimulatedNode[]) =>
  async function play(stage: Stage): Promise<void> {
    const { life, preVotes } = stage;
    const { world } = life;
    const leader = must(world.leader(), 'a leader');
    const before = standingOf(life);
    const { term } = leader.status();
    const { count } = preVotes;
    load(
      stage,
      choose(
        leader,
        world.nodes.filter((node) => node !== leader),
      ),
      200,
      2_500,
    );
    await world.run(LOADED_FOR_MS);
    for (const node of world.nodes) node.setLoad(null);
    await world.run(4_000);
    demand(
      preVotes.count === count && leader.leads && leader.status().term === term,
      'load causes no election',
      () => `${preVotes.count - count} pre-votes; term ${term} became ${leader.status().term}`,
    );
    demand(
      standingOf(life) === before,
      'load changes no group',
      () => `${before} became ${standingOf(life)}`,
    );
  };

async function demandNewEpochs(life: Life, fault: () => void, withinMs: number): Promise<void> {
  const before = committedOf(life).map(({ epoch }) => epoch);
  fault();
  const isDone = (): boolean => committedOf(life).every(({ epoch }, at) => epoch > (before[at] ?? 0));
  demand(
    await life.world.runUntil(isDone, withinMs),
    'a lost master is replaced in its time',
    () => `after ${withinMs} ms: ${standingOf(life)}`,
  );
}

const mastersOf = (life: Life) =>
  committedOf(life).map(({ master }, at) =>
    must(life.tier.groups[at]?.byReplica.get(master ?? ''), 'it has a master'),
  );

/** The masters' hosts answer nothing until `fault` has had its effect. */
async function withoutMasters(life: Life, fault: () => void, withinMs: number): Promise<void> {
  const masters = mastersOf(life);
  const lose = (): void => {
    for (const master of masters) master.stop();
    for (const master of masters) master.dropsConnects = true;
    fault();
  };
  await demandNewEpochs(life, lose, withinMs);
  for (const master of masters) master.dropsConnects = false;
  for (const master of masters) master.continue();
}

const EPISODES = {
  leader: staysCalm((leader) => [leader]),
  followers: staysCalm((_, followers) => followers),
  allNodes: staysCalm((leader, followers) => [leader, ...followers]),
  /** Every turn of the followers counts as a stall, and the leader needs the result of one of them. */
  masterLostUnderLoad: async (stage) => {
    const { world } = stage.life;
    load(
      stage,
      world.nodes.filter(({ leads }) => !leads),
      350,
      350,
    );
    await world.run(1_000);
    await withoutMasters(stage.life, () => undefined, 30_000);
    for (const node of world.nodes) node.setLoad(null);
  },
  lostIdc: async ({ life }) => {
    const node = must(
      life.world.nodes.find(({ site }) => site === 'idc-a'),
      'the IDC has a node',
    );
    await withoutMasters(life, () => node.crash(0), 4_000);
    node.start();
  },
} satisfies Record<string, (stage: Stage) => Promise<void>>;

const NAMES = Object.keys(EPISODES) as (keyof typeof EPISODES)[];
const planSchema = failoverPlanSchema.extend({ episode: z.enum(NAMES) });
type Plan = z.infer<typeof planSchema>;

function drawPlan(seed: number): Plan {
  const base = drawFailoverPlan(seed);
  const episode = must(NAMES[seed % NAMES.length], 'an episode');
  const groups = Array.from({ length: episode === 'lostIdc' ? GROUPS_OF_LOST_IDC : 1 }, (_, nth) => ({
    ...base.brokers.groups[0],
    name: `orders-${nth}`,
    servers: ['idc-a', 'idc-b', 'idc-b'].map((site, at) => ({ id: `orders-${nth}-${at + 1}`, site })),
    policy: 'cross-idc',
    onShortage: 'degrade',
    beginning: 'running',
    detectionMs: 1_000,
  }));
  const brokers = {
    lateShare: 0,
    witnessReaches: true,
    producers: 1,
    naiveWriters: 0,
    transferMs: 20,
    loadMs: 5,
  };
  return planSchema.parse({
    ...base,
    episode,
    timing: { ...base.timing, probeIntervalMs: PROBE_INTERVAL_MS, isWitnessLast: true },
    brokers: { ...base.brokers, ...brokers, groups, probeIntervalMs: PROBE_INTERVAL_MS },
    faults: [],
  });
}

async function live(plan: Plan, onNote?: OnNote): Promise<LifeReport> {
  const preVotes = { count: 0 };
  const countPreVotes: Oracle = {
    sent(_node, _to, message) {
      if (message.kind === 'raft' && message.message.type === 'preVote') preVotes.count += 1;
    },
  };
  const life = new Life(plan, onNote, [countPreVotes]);
  const dice = new Dice(streamsOf(plan.seed)('episode'));
  await life.adoptAll();
  await life.world.run(whole(dice.between(1_500, 2_500)));
  life.world.note(`episode ${plan.episode}`);
  await EPISODES[plan.episode]({ life, dice, preVotes });
  await life.becomeWhole();
  return life.end();
}

const prepared = (plan: Plan) => ({ plan, live: (onNote?: OnNote) => live(plan, onNote) });

export const overload: Profile = {
  name: 'overload',
  mustHappen: { acknowledged: 5, nodesLoaded: 1, sitesLost: 0.1 },
  prepare: (seed) => prepared(drawPlan(seed)),
  resume: (written) => prepared(planSchema.parse(written)),
};
