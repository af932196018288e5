/**
 * Runs whose faults last until the tier has to tell its operator, which those of the failover profile seldom do.
 * `oracles/alerts.ts` judges what it says. Where a procedure is stalled, the operator takes the way out that its alert
 * names, while the fault is still there.
 */
import { z } from 'zod';
import type { Alert } from '../../../src/core/alerts/board.ts';
import { must } from '../../../src/core/primitives/assert.ts';
import { siteName } from '../../../src/core/primitives/identifiers.ts';
import type { BrokerFault, PlannedStrike } from '../brokers/broker-plan.ts';
import { drillCommand } from '../brokers/drill-command.ts';
import { streamsOf } from '../world/streams.ts';
import { demand } from '../world/violation.ts';
import { Dice, whole } from './dice.ts';
import { Life } from './failover.ts';
import { drawFailoverPlan } from './failover-plan.ts';
import { failoverPlanSchema } from './failover-plan-schema.ts';
import type { LifeReport, OnNote, Profile } from './profile.ts';

const FAULTS_MS = 27_000;
const STALLED_RETURN_MS = 38_000;
const WAY_OUT_WORKS_MS = 15_000;
const IDCS = ['idc-a', 'idc-b'] as const;
const NODES = ['pollux-a', 'pollux-b', 'pollux-w'] as const;
const VICTIMS = ['master', 'master', 'nearMember', 'farMember', 'candidate'] as const;

const cut = (traffic: 'steering' | 'replication', from: string, to: string): BrokerFault => ({
  kind: 'cutBrokers',
  traffic,
  from,
  to,
  bothWays: true,
  forMs: FAULTS_MS,
});

type Draw = (dice: Dice) => readonly BrokerFault[];

const LASTING_FAULTS: readonly [Draw, ...Draw[]] = [
  (dice) => [{ kind: 'killServer', victim: dice.pick(VICTIMS), downMs: FAULTS_MS }],
  (dice) => [{ kind: 'stopServer', victim: dice.pick(VICTIMS), forMs: FAULTS_MS }],
  (dice) => [{ kind: 'lagReplica', victim: dice.pick(VICTIMS), forMs: FAULTS_MS - 3_000 }],
  () => [cut('replication', 'idc-a', 'idc-b')],
  (dice) => {
    const idc = dice.pick(IDCS);
    return NODES.filter(() => dice.chance(0.85)).map((node) => cut('steering', node, idc));
  },
  () => [{ kind: 'attachByHand', victim: 'master', to: 'member' }],
  (dice) => [
    dice.pick<BrokerFault>([
      { kind: 'forgetConnections' },
      { kind: 'giveAddressAway', victim: dice.pick(VICTIMS), forMs: FAULTS_MS - 3_000 },
      { kind: 'failoverByHand', victim: 'master', to: 'member', force: true, timeoutMs: FAULTS_MS - 3_000 },
    ]),
  ],
  (dice) => [
    { kind: 'stopAutomatic', where: dice.pick(['group', ...IDCS]), expires: false, forMs: FAULTS_MS },
  ],
  (dice) => [
    dice.chance(0.5) ? { kind: 'switchover', to: null } : { kind: 'evacuate', idc: 'idc-a', parallel: 1 },
  ],
];

function drawLastingFaults(dice: Dice): PlannedStrike[] {
  const strikes = Array.from({ length: dice.random.integer(2, 5) }).flatMap((): PlannedStrike[] => {
    const atMs = whole(dice.upTo(3_000));
    const faults = dice.pick(LASTING_FAULTS)(dice);
    const moment = dice.pick(['group.fence', 'group.promote', 'group.changeSyncSet'] as const);
    const after = faults.length === 1 && dice.chance(0.25) ? { moment, delayMs: whole(dice.upTo(20)) } : null;
    return faults.map((brokers) => ({ atMs, after, strike: { brokers } }));
  });
  // A change of leader must not delay the alert.
  for (let atMs = 7_000; atMs < FAULTS_MS && dice.chance(0.5); atMs += 7_000)
    strikes.push({ atMs, after: null, strike: { world: { kind: 'handOver', node: 'leader' } } });
  return strikes;
}

const groupOf = ({ tier }: Life) => must(tier.groups[0], 'a plan has a group');
const committedOf = (life: Life) => must(life.committed.of(groupOf(life).key), 'it is declared').now;
const drillOf = ({ world }: Life) => world.leader()?.loop().state().drills.at(-1);
const alertsOf = ({ world }: Life): readonly Alert[] => world.leader()?.loop().alerts() ?? [];

function demandAdvice(life: Life, command: string): void {
  const isAdvised = alertsOf(life).some(({ message }) => message.includes(command));
  demand(isAdvised, 'an alert names the way out', () => `${command}: ${life.describe(groupOf(life))}`);
}

async function demandEnd(life: Life, hasEnded: () => boolean): Promise<void> {
  const works = await life.world.runUntil(hasEnded, WAY_OUT_WORKS_MS);
  demand(works, 'the way out that an alert names works', () => life.describe(groupOf(life)));
  life.world.count('waysOutTaken');
}

function orderDrill(life: Life, order: Parameters<typeof drillCommand>[0]): void {
  life.insist({ type: 'propose', command: drillCommand(order, life.world.nowMs) }, () => undefined);
}

async function loseIdc(life: Life, dice: Dice): Promise<void> {
  const idc = siteName(dice.pick(IDCS));
  life.world.perform({ kind: 'cut', from: [idc], to: ['others'], bothWays: true, forMs: FAULTS_MS });
  life.alerts.lostIdc = idc;
  await life.world.run(FAULTS_MS - 4_000);
  life.alerts.lostIdc = null;
}

/** A planned move has fenced the group when all servers but one slave die. */
async function stallMove(life: Life): Promise<void> {
  const { key, servers } = groupOf(life);
  const isActive = (): boolean => committedOf(life).phase.kind === 'active';
  life.insist({ type: 'switchover', group: key, to: null, planOnly: false, by: 'operator' }, () => undefined);
  await life.world.runUntil(() => !isActive(), WAY_OUT_WORKS_MS);
  for (const server of servers.slice(0, -1)) server.kill();
  // Under some write policies the one remaining slave is provably complete, and the move then ends by itself.
  if (await life.world.runUntil(isActive, FAULTS_MS - 4_000)) return;
  demandAdvice(life, 'pollux group failover orders --unsafe');
  life.insist({ type: 'failover', group: key, to: null, unsafe: true, by: 'operator' }, () => undefined);
  await demandEnd(life, isActive);
}

/** The masters are to return to an IDC whose servers are still switched off. */
async function stallReturn(life: Life): Promise<void> {
  const idc = 'idc-a';
  const hasEnded = (): boolean => (drillOf(life)?.outcome ?? 'running') !== 'running';
  orderDrill(life, { kind: 'evacuate', idc, parallel: 1 });
  await life.world.runUntil(hasEnded, FAULTS_MS);
  for (const server of groupOf(life).servers) if (server.place === idc) server.kill();
  orderDrill(life, { kind: 'returnTo', idc, healthyMs: 1_000 });
  await life.world.run(STALLED_RETURN_MS);
  demandAdvice(life, `pollux idc return ${idc} --abort`);
  orderDrill(life, { kind: 'abortDrill', idc });
  await demandEnd(life, () => hasEnded() && alertsOf(life).every(({ name }) => name !== 'procedureStalled'));
}

/** No server can write to its disk, or the master runs a script that cannot be ended while automation is paused. */
async function disableServers(life: Life, dice: Dice): Promise<void> {
  const { key, servers } = groupOf(life);
  const trouble = dice.pick(['cannotSave', 'scriptThatWrote'] as const);
  if (trouble === 'scriptThatWrote')
    life.strikes.stopAutomatic(key, {
      kind: 'stopAutomatic',
      where: 'group',
      expires: true,
      forMs: FAULTS_MS,
    });
  for (const server of trouble === 'cannotSave' ? servers : servers.slice(0, 1)) server.trouble = trouble;
  await life.world.run(FAULTS_MS - 4_000);
  for (const server of servers) server.trouble = null;
}

const EPISODES = {
  lastingFaults: (life) => life.liveThroughFaults(),
  loseIdc,
  stallMove,
  stallReturn,
  disableServers,
} satisfies Record<string, (life: Life, dice: Dice) => Promise<void>>;

const NAMES = Object.keys(EPISODES) as (keyof typeof EPISODES)[];
/** Consecutive seeds run these episodes in turn. */
const TURNS = [...NAMES, 'loseIdc', ...Array.from({ length: 7 }, () => 'lastingFaults')];
const planSchema = failoverPlanSchema.extend({ episode: z.enum(NAMES) });
type Plan = z.infer<typeof planSchema>;

function drawPlan(seed: number): Plan {
  const base = drawFailoverPlan(seed);
  const episode = TURNS[seed % TURNS.length];
  const { groups } = base.brokers;
  return planSchema.parse({
    ...base,
    episode,
    brokers: {
      ...base.brokers,
      groups: episode === 'loseIdc' ? groups : groups.slice(0, 1),
      lateShare: 0,
      producers: 2,
      naiveWriters: 0,
      thinkMs: 600,
    },
    upgrade: 'first',
    quietMs: base.quietMs ?? 2_000,
    faultsMs: FAULTS_MS,
    faults: episode === 'lastingFaults' ? drawLastingFaults(new Dice(streamsOf(seed)('outages'))) : [],
  });
}

async function live(plan: Plan, onNote?: OnNote): Promise<LifeReport> {
  const life = new Life(plan, onNote);
  await life.adoptAll();
  life.world.note(`episode ${plan.episode}`);
  await EPISODES[plan.episode](life, new Dice(streamsOf(plan.seed)('episode')));
  life.world.heal();
  life.strikes.end();
  await life.becomeWhole();
  return life.end();
}

const prepared = (plan: Plan) => ({ plan, live: (onNote?: OnNote) => live(plan, onNote) });

export const outages: Profile = {
  name: 'outages',
  mustHappen: { outagesAlerted: 0.15, stallsAlerted: 0.01, lostIdcsPaged: 0.03, waysOutTaken: 0.02 },
  prepare: (seed) => prepared(drawPlan(seed)),
  resume: (written) => prepared(planSchema.parse(written)),
};
