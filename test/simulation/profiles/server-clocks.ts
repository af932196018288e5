/**
 * Runs in which the clocks of a group's servers come apart while a client writes keys that expire. Then the master dies or is
 * moved, and later an operator sets the clocks right. All oracles of the failover profile look on as well.
 */
import { z } from 'zod';
import { must } from '../../../src/core/primitives/assert.ts';
import type { BrokerFault, PlannedStrike } from '../brokers/broker-plan.ts';
import type { TierGroup } from '../brokers/broker-tier.ts';
import { ModelClient } from '../redis/model-connections.ts';
import type { ModelServer } from '../redis/model-server.ts';
import { streamsOf } from '../world/streams.ts';
import { demand } from '../world/violation.ts';
import { Dice, whole } from './dice.ts';
import { Life } from './failover.ts';
import { drawFailoverPlan } from './failover-plan.ts';
import { failoverPlanSchema } from './failover-plan-schema.ts';
import type { LifeReport, OnNote, Profile } from './profile.ts';

const STEP_MS = 200;
/** The manual promises that a clock is judged within this time, and that no key expires earlier than by the second. */
const NOTICED_WITHIN_MS = 3_000;
const EARLY_AT_MOST_MS = 5_500;
const KEY_LIFE_MS = 12_000;
const FAULTS_MS = 6_000;

const planSchema = failoverPlanSchema.extend({
  /** How far the clock of each server ends up ahead, and in how many steps it gets there. One step is a jump. */
  aheadMs: z.array(z.number()),
  driftSteps: z.int().min(1),
});
type Plan = z.infer<typeof planSchema>;

function drawStrikes(dice: Dice): PlannedStrike[] {
  const at = (atMs: number, brokers: BrokerFault): PlannedStrike => ({
    atMs,
    after: null,
    strike: { brokers },
  });
  const kill = { kind: 'killServer', victim: 'master', downMs: FAULTS_MS } as const;
  const end = dice.pick<BrokerFault>([
    kill,
    kill,
    { kind: 'switchover', to: dice.pick(['member', null]) },
    { kind: 'failover', to: dice.pick(['member', null]), unsafe: false },
  ]);
  const crash = { kind: 'crash', node: 'leader', when: 'now', keptBatches: 0, downMs: 2_000 } as const;
  return [
    ...(dice.chance(0.5) ? [at(0, { kind: 'lagReplica', victim: 'member', forMs: 1_500 })] : []),
    at(600, end),
    ...(dice.chance(0.3) ? [{ atMs: 600, after: null, strike: { world: crash } }] : []),
  ];
}

function drawPlan(seed: number): Plan {
  const dice = new Dice(streamsOf(seed)('server clocks'));
  const base = drawFailoverPlan(seed);
  const group = must(base.brokers.groups[0], 'a plan has a group');
  return planSchema.parse({
    ...base,
    brokers: { ...base.brokers, groups: [group], lateShare: 0, witnessReaches: true },
    faultsMs: FAULTS_MS,
    faults: drawStrikes(dice),
    aheadMs: group.servers.map(() =>
      whole(dice.pick([0, 0, 4_000, 20_000, 3_600_000]) * dice.between(-0.5, 1)),
    ),
    driftSteps: dice.pick([1, 10]),
  });
}

function masterOf({ committed }: Life, { key, byReplica }: TierGroup): ModelServer | null {
  const now = committed.of(key)?.now;
  return now?.phase.kind === 'active' ? (byReplica.get(now.master ?? '') ?? null) : null;
}

/** Writes a key that all slaves acknowledge, and looks for it on every later master while it has to live. */
function keepKey(life: Life, group: TierGroup, first: ModelServer): void {
  const { world, tier } = life;
  const key = `expiring-${Math.round(world.nowMs)}`;
  const endsAtMs = world.nowMs + KEY_LIFE_MS;
  const look = (): void => {
    const leftMs = Math.round(endsAtMs - world.nowMs);
    if (leftMs < EARLY_AT_MOST_MS) return;
    const master = masterOf(life, group);
    if (master !== first && master?.process != null) {
      world.count('keysReadBack');
      const lost = () => `${key} has ${leftMs} ms left, and is gone on ${master.address}`;
      demand(master.process.read(key) !== null, 'no acknowledged key expires early', lost);
    }
    world.at(STEP_MS, look);
  };
  const slaves = group.servers.length - 1;
  const commands = [
    ['SET', key, 'kept', 'PX', String(KEY_LIFE_MS)],
    ['WAIT', String(slaves), String(STEP_MS)],
  ];
  const client = new ModelClient(tier.ground, first, first.place, 'clients', (refusal) => {
    if (refusal !== null) return;
    client.send(commands, 2 * STEP_MS, (answer) => {
      client.close();
      if (answer.ok && answer.value[0] === 'OK' && answer.value[1] === slaves) look();
    });
  });
}

async function live(plan: Plan, onNote?: OnNote): Promise<LifeReport> {
  const life = new Life(plan, onNote);
  const { world } = life;
  const group = must(life.tier.groups[0], 'a plan has a group');
  await life.adoptAll();
  const first = must(masterOf(life, group), 'an adopted group has a master');
  for (let step = 1; step <= plan.driftSteps; step += 1) {
    for (const [position, server] of group.servers.entries())
      server.clockAheadMs = ((plan.aheadMs[position] ?? 0) * step) / plan.driftSteps;
    await world.run(STEP_MS);
  }
  world.note(`the clocks of the servers are ahead by ${plan.aheadMs.join(', ')} ms`);
  for (let passedMs = 0; passedMs < NOTICED_WITHIN_MS; passedMs += STEP_MS) {
    keepKey(life, group, first);
    await world.run(STEP_MS);
  }
  await life.liveThroughFaults();
  const alerts = world.leader()?.loop().alerts() ?? [];
  if (alerts.some(({ code }) => code === 'unprovable')) world.count('heldForClocks');
  for (const server of group.servers) server.clockAheadMs = first.clockAheadMs;
  world.note('the operator synchronises the clocks');
  await life.becomeWhole();
  return life.end();
}

const prepared = (plan: Plan) => ({ plan, live: (onNote?: OnNote) => live(plan, onNote) });

export const serverClocks: Profile = {
  name: 'server-clocks',
  mustHappen: { keysReadBack: 50 },
  prepare: (seed) => prepared(drawPlan(seed)),
  resume: (written) => prepared(planSchema.parse(written)),
};
