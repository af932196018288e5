/**
 * Runs with the default times of a group, in which one thing happens to its master. Each episode says whether the master
 * has to stay, or how soon it has to be replaced. All oracles of the failover profile look on as well.
 */
import { z } from 'zod';
import { must } from '../../../src/core/primitives/assert.ts';
import { orderByHand } from '../brokers/by-hand.ts';
import type { ModelServer } from '../redis/model-server.ts';
import { streamsOf } from '../world/streams.ts';
import { demand } from '../world/violation.ts';
import { Dice, whole } from './dice.ts';
import { Life } from './failover.ts';
import { drawFailoverPlan } from './failover-plan.ts';
import { failoverPlanSchema } from './failover-plan-schema.ts';
import type { LifeReport, OnNote, Profile } from './profile.ts';

/** Longest pause of a producer. Steady writes show in every probe, and sparse ones in about every third. */
const THINK_MS = { steady: 50, sparse: 700 } as const;
const PROBE_INTERVAL_MS = 100;
const WAIT_LIMIT_MS = 5_000;

type Stage = { readonly life: Life; readonly master: ModelServer; readonly dice: Dice };
type Episode = { readonly writes?: keyof typeof THINK_MS; readonly play: (stage: Stage) => Promise<void> };

const committedOf = ({ tier, committed }: Life) =>
  must(committed.of(must(tier.groups[0], 'a plan has a group').key), 'it is declared').now;

const stays = (play: Episode['play']) => async (stage: Stage) => {
  const standing = (): string => {
    const { phase, epoch, syncSets } = committedOf(stage.life);
    const slaves = stage.master.process?.feeds.size;
    return `${phase.kind}, epoch ${epoch}, sync set ${syncSets.at(-1)?.version}, ${slaves} slaves`;
  };
  const before = standing();
  await play(stage);
  await stage.life.world.runUntil(() => standing() !== before, 1_500);
  demand(
    standing() === before,
    'a master that serves or is busy keeps its place and its slaves',
    () => `${before} became ${standing()}`,
  );
};

async function demandNewEpoch(life: Life, soonestMs: number, latestMs: number): Promise<void> {
  const { epoch } = committedOf(life);
  const startedMs = life.world.nowMs;
  const hasBegun = await life.world.runUntil(() => committedOf(life).epoch > epoch, latestMs);
  const tookMs = Math.round(life.world.nowMs - startedMs);
  demand(
    hasBegun && tookMs >= soonestMs,
    'a master that does not serve is replaced in its time',
    () => `${hasBegun ? 'a' : 'no'} new epoch after ${tookMs} ms; expected: ${soonestMs} to ${latestMs} ms`,
  );
}

const demandTimeout = (life: Life): Promise<void> =>
  demandNewEpoch(life, WAIT_LIMIT_MS - 200, WAIT_LIMIT_MS + 2_500);

async function stall({ life, master }: Stage, forMs: number): Promise<void> {
  master.stop();
  await life.world.run(forMs);
  master.dropsConnects = false;
  master.continue();
}

/** Cuts all nodes from the master's site, in one direction. Slaves and producers reach it. */
async function shutNodesOut({ life, master, dice }: Stage, forMs: number): Promise<void> {
  const isInbound = dice.chance(0.5);
  for (const { name } of life.world.nodes)
    life.tier.network.cut(isInbound ? name : master.place, isInbound ? master.place : name, 'steering');
  await life.world.run(forMs);
  life.tier.network.healAll();
}

const firewall = stays(async (stage) => {
  for (const longestMs of [1_100, 4_000]) {
    await shutNodesOut(stage, stage.dice.between(300, longestMs));
    await stage.life.world.run(1_200);
  }
});

function loseHost({ master }: Stage): void {
  master.stop();
  master.dropsConnects = true;
}

function lastSlaveOf(life: Life): ModelServer {
  const member = committedOf(life).syncSets.at(-1)?.members.at(-1);
  return must(life.tier.groups[0]?.byReplica.get(member?.replica ?? ''), 'it has a slave');
}

async function loseHostOfSlave({ life }: Stage): Promise<void> {
  const slave = lastSlaveOf(life);
  const members = () => committedOf(life).syncSets.at(-1)?.members.length;
  const before = members();
  slave.stop();
  slave.dropsConnects = true;
  const hasLeft = await life.world.runUntil(() => members() !== before, 650);
  demand(
    hasLeft || committedOf(life).onShortage === 'block',
    'no writer waits long for a slave whose host is gone',
    () => `${slave.address} is still a member`,
  );
  slave.dropsConnects = false;
  slave.continue();
}

const EPISODES = {
  stalls: {
    play: stays(async (stage) => {
      for (let turn = 0; turn < 3; turn += 1) {
        await stall(stage, stage.dice.between(700, 1_500));
        await stage.life.world.run(stage.dice.between(200, 1_200));
      }
    }),
  },
  busyUntilItsBacklogIsFull: {
    play: stays((stage) => {
      stage.life.world.at(300, () => {
        stage.master.dropsConnects = true;
      });
      return stall(stage, stage.dice.between(3_500, 4_500));
    }),
  },
  firewall: { writes: 'steady', play: firewall },
  firewallAndSparseWrites: { writes: 'sparse', play: firewall },
  firewallAndWritesThatEnd: {
    writes: 'steady',
    play: stays(async (stage) => {
      const { world, tier } = stage.life;
      world.at(450, () => {
        for (const site of ['idc-a', 'idc-b']) tier.network.cut(site, stage.master.place, 'clients');
      });
      await shutNodesOut(stage, 1_400);
    }),
  },
  flappingHost: {
    play: stays(async (stage) => {
      for (let turn = 0; turn < 4; turn += 1) {
        loseHost(stage);
        await stall(stage, stage.dice.between(50, 220));
        await stage.life.world.run(stage.dice.between(200, 1_200));
      }
    }),
  },
  hostLost: {
    writes: 'steady',
    play: (stage) => {
      loseHost(stage);
      // Under `async` the fenced group waits a second for the master, which alone may hold the last writes.
      return demandNewEpoch(stage.life, 250, committedOf(stage.life).policy === 'async' ? 1_550 : 550);
    },
  },
  frozen: {
    play: ({ life, master }) => {
      master.stop();
      return demandTimeout(life);
    },
  },
  diskFull: {
    play: ({ life, master }) => {
      master.trouble = 'cannotSave';
      return demandTimeout(life);
    },
  },
  script: {
    play: stays(async ({ life, master }) => {
      master.trouble = 'script';
      await life.world.run(WAIT_LIMIT_MS + 500);
    }),
  },
  scriptThatWrote: {
    play: ({ life, master }) => {
      master.trouble = 'scriptThatWrote';
      return demandTimeout(life);
    },
  },
  readOnly: {
    play: ({ life, master }) => {
      orderByHand(life.tier, master, ['REPLICAOF', '127.0.0.1', '1']);
      return demandTimeout(life);
    },
  },
  slaveHostLost: { writes: 'steady', play: loseHostOfSlave },
  slaveHiddenFromOneNode: {
    play: stays(async ({ life }) => {
      const leader = must(life.world.leader(), 'a leader');
      life.tier.network.cut(leader.name, lastSlaveOf(life).place, 'steering');
      await life.world.run(900);
      life.tier.network.healAll();
    }),
  },
  /** The faults of the failover profile, whose own groups have other times. */
  anyFaults: { writes: 'steady', play: ({ life }) => life.liveThroughFaults() },
} satisfies Record<string, Episode>;

const NAMES = Object.keys(EPISODES) as (keyof typeof EPISODES)[];
const planSchema = failoverPlanSchema.extend({ episode: z.enum(NAMES) });
type Plan = z.infer<typeof planSchema>;

function drawPlan(seed: number): Plan {
  const dice = new Dice(streamsOf(seed)('detection'));
  const base = drawFailoverPlan(seed);
  const episode = must(NAMES[seed % NAMES.length], 'an episode');
  const { writes = dice.pick(['steady', 'sparse'] as const) }: Episode = EPISODES[episode];
  const group = must(base.brokers.groups[0], 'a plan has a group');
  return planSchema.parse({
    ...base,
    episode,
    timing: { ...base.timing, probeIntervalMs: PROBE_INTERVAL_MS },
    brokers: {
      ...base.brokers,
      groups: [{ ...group, detectionMs: 1_000 }],
      probeIntervalMs: PROBE_INTERVAL_MS,
      lateShare: 0,
      witnessReaches: true,
      producers: 1,
      naiveWriters: 0,
      thinkMs: THINK_MS[writes],
    },
    faults: episode === 'anyFaults' ? base.faults : [],
  });
}

async function live(plan: Plan, onNote?: OnNote): Promise<LifeReport> {
  const life = new Life(plan, onNote);
  const { world, tier } = life;
  const dice = new Dice(streamsOf(plan.seed)('episode'));
  await life.adoptAll();
  await world.run(whole(dice.between(2_000, 2_500)));
  const master = must(tier.groups[0]?.byReplica.get(committedOf(life).master ?? ''), 'it has a master');
  world.note(`episode ${plan.episode} at ${master.address}`);
  await EPISODES[plan.episode].play({ life, master, dice });
  master.trouble = null;
  master.dropsConnects = false;
  master.continue();
  await life.becomeWhole();
  return life.end();
}

const prepared = (plan: Plan) => ({ plan, live: (onNote?: OnNote) => live(plan, onNote) });

export const detection: Profile = {
  name: 'detection',
  mustHappen: { acknowledged: 5, steady: 0.6 },
  prepare: (seed) => prepared(drawPlan(seed)),
  resume: (written) => prepared(planSchema.parse(written)),
};
