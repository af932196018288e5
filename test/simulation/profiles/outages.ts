/**
 * Runs whose faults last until the tier has to tell its operator, which those of the failover profile seldom do.
 * `oracles/alerts.ts` judges what it says. Where a procedure is stalled, the operator takes the way out that its alert
 * names, while the fault is still there.
 */

import { z } from 'zod';
import type { Alert } from '../../../src/core/alerts/board.ts';
import { must } from '../../../src/core/primitives/assert.ts';
import { siteName } from '../../../src/core/primitives/identifiers.ts';
import type { PlannedStrike } from '../brokers/broker-plan.ts';
import { orderByHand } from '../brokers/by-hand.ts';
import { drillCommand } from '../brokers/drill-command.ts';
import { PAGED_WITHIN_MS } from '../oracles/alerts.ts';
import { Pager } from '../world/pager.ts';
import { streamsOf } from '../world/streams.ts';
import { demand } from '../world/violation.ts';
import { Dice } from './dice.ts';
import { Life } from './failover.ts';
import { drawFailoverPlan } from './failover-plan.ts';
import { failoverPlanSchema } from './failover-plan-schema.ts';
import {
  anyFault,
  faultBesideMaster,
  faultsTogether,
  greyFault,
  handOvers,
  IDCS,
  lasting,
  narrowLine,
} from './lasting-faults.ts';
import type { LifeReport, OnNote, Profile } from './profile.ts';

const FAULTS_MS = PAGED_WITHIN_MS + 6_000;
/** A second fault begins at one of these times after the first: before its page, around it, and long after it. */
const SECOND_FAULT_MS = [7_000, 12_000, 25_000] as const;
const STALLED_RETURN_MS = 38_000;
const WAY_OUT_WORKS_MS = 15_000;
/** A group that may degrade has dropped its lagging slaves this long after its line became narrow. */
const DEGRADED_WITHIN_MS = 22_000;
/** This allows for a change of leader in the middle of the failover. */
const REPLACED_WITHIN_MS = 4_000;
const LARGE_VALUE = { text: 'x'.repeat(500), count: 6, everyMs: [3_000, 5_000, 7_000] } as const;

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

const pagerOf = ({ alerts }: Life): Pager => must(alerts.pager, 'the operators have a pager');

function cutOffIdc(life: Life, dice: Dice): string {
  const idc = siteName(dice.pick(IDCS));
  life.world.perform({ kind: 'cut', from: [idc], to: ['others'], bothWays: true, forMs: life.plan.faultsMs });
  pagerOf(life).sitesWithoutWay.add(idc);
  return idc;
}

async function loseIdc(life: Life, dice: Dice): Promise<void> {
  const idc = cutOffIdc(life, dice);
  life.alerts.lostIdc = idc;
  await life.world.run(FAULTS_MS - 4_000);
  life.alerts.lostIdc = null;
  const pages = [...pagerOf(life).open.keys()].join();
  demand(pages === `idcLost/idc/${idc}`, 'the pager has one page about a lost IDC', () => pages || 'none');
}

/** Both IDCs still reach the witness. However many groups the cut blocks, the pager gets one page. */
async function cutLine(life: Life): Promise<void> {
  const { world } = life;
  const [from, to] = IDCS;
  world.perform({
    kind: 'cut',
    from: [siteName(from)],
    to: [siteName(to)],
    bothWays: true,
    forMs: FAULTS_MS,
  });
  await world.run(FAULTS_MS - 4_000);
  const pages = [...pagerOf(life).everOpened].join();
  demand(
    pages === `idcsPartitioned/idc/${from}`,
    'the pager has one page about a cut line',
    () => pages || 'none',
  );
  world.count('cutLinesPaged');
}

function faultAfterLostIdc(life: Life, dice: Dice): Promise<void> {
  cutOffIdc(life, dice);
  return life.liveThroughFaults();
}

async function loseMajority(life: Life, dice: Dice): Promise<void> {
  const { world } = life;
  const { open, sitesWithoutWay } = pagerOf(life);
  sitesWithoutWay.clear();
  const last = must(world.nodes[dice.random.integer(0, world.nodes.length)], 'a node');
  for (const { name } of world.nodes.filter((node) => node !== last))
    world.perform({ kind: 'crash', node: name, when: 'now', keptBatches: 0, downMs: FAULTS_MS });
  const isPaged = await world.runUntil(
    () => [...open.values()].some(({ name }) => name === 'noMajority'),
    PAGED_WITHIN_MS,
  );
  demand(isPaged, 'the last node pages without a majority', () => [...open.keys()].join() || 'no page');
  // The page has to be resolved at the end, also by a process that has not sent it.
  if (dice.chance(0.5))
    world.perform({ kind: 'crash', node: last.name, when: 'now', keptBatches: 0, downMs: 1_000 });
}

/** A group that may degrade goes on without the slaves behind a narrow line, and keeps them out while it lasts. */
async function outlastNarrowLine(life: Life): Promise<void> {
  const { key } = groupOf(life);
  const versionNow = () => committedOf(life).syncSets.at(-1)?.version;
  life.strikes.schedule(life.plan.faults);
  await life.world.run(DEGRADED_WITHIN_MS);
  const version = versionNow();
  const acknowledged = life.producers.acknowledged.get(key);
  await life.world.run(FAULTS_MS - DEGRADED_WITHIN_MS - 1_000);
  const describe = (): string => life.describe(groupOf(life));
  demand(versionNow() === version, 'a lagging slave does not flap', describe);
  if (committedOf(life).onShortage === 'block') return;
  demand(life.producers.acknowledged.get(key) !== acknowledged, 'a group degrades to go on', describe);
}

/** Whether a slave beside the master is in sync, so that it holds more than the slaves behind the narrow line. */
function hasSlaveBesideMaster(life: Life): boolean {
  const { master, replicas, syncSets } = committedOf(life);
  const siteOf = (id: string | null) => replicas.find((replica) => replica.id === id)?.site;
  return syncSets.at(-1)?.members.some(({ replica }) => siteOf(replica) === siteOf(master)) === true;
}

/** The slaves behind a narrow line go on receiving from a killed master. That must not delay the failover. */
async function masterDiesBehindNarrowLine(life: Life): Promise<void> {
  const { faults, faultsMs } = life.plan;
  const kill = faults.find(({ strike }) => 'brokers' in strike && strike.brokers.kind === 'killServer');
  const killedMs = kill?.atMs ?? faultsMs;
  const endMs = life.world.nowMs + faultsMs;
  life.strikes.schedule(faults);
  await life.world.run(killedMs);
  const { epoch } = committedOf(life);
  if (kill !== undefined && hasSlaveBesideMaster(life)) {
    const isReplaced = await life.world.runUntil(() => committedOf(life).epoch > epoch, REPLACED_WITHIN_MS);
    demand(isReplaced, 'a dead master with a complete slave beside it is replaced', () =>
      life.describe(groupOf(life)),
    );
    life.world.count('replacedBehindNarrowLine');
  }
  await life.world.run(Math.max(0, endMs - life.world.nowMs));
}

const liveThroughFaults = (life: Life): Promise<void> => life.liveThroughFaults();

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

/**
 * The master's memory is nearly full: it refuses one client's large values, and accepts the applications' small ones.
 * In half of the runs it then fills up, and refuses those too.
 */
async function fillMaster(life: Life, dice: Dice): Promise<void> {
  const { world, tier } = life;
  const { byReplica } = groupOf(life);
  const master = must(byReplica.get(must(committedOf(life).master, 'a master')), 'a server of the group');
  const everyMs = dice.pick(LARGE_VALUE.everyMs);
  master.roomBytes = LARGE_VALUE.text.length - 1;
  for (let refusals = 0; refusals < LARGE_VALUE.count; refusals += 1) {
    orderByHand(tier, master, ['SET', 'large', LARGE_VALUE.text]);
    await world.run(everyMs);
    demand(pagerOf(life).open.size === 0, 'a few refusals page nobody', () => life.describe(groupOf(life)));
  }
  const isWarned = alertsOf(life).some(({ name }) => name === 'someRequestsRefused');
  demand(isWarned, 'refusals that keep coming raise a warning', () => life.describe(groupOf(life)));
  world.count('tricklesAlerted');
  if (dice.chance(0.5)) {
    master.roomBytes = 0;
    await world.run(FAULTS_MS - 4_000);
  }
  master.roomBytes = Number.POSITIVE_INFINITY;
}

const EPISODES = {
  lastingFaults: liveThroughFaults,
  greyFault: liveThroughFaults,
  secondFault: liveThroughFaults,
  masterDiesBehindNarrowLine,
  outlastNarrowLine,
  faultAfterLostIdc,
  loseMajority,
  loseIdc,
  stallMove,
  stallReturn,
  disableServers,
  fillMaster,
  cutLine,
} satisfies Record<string, (life: Life, dice: Dice) => Promise<void>>;

type Episode = keyof typeof EPISODES;

const NAMES = Object.keys(EPISODES) as Episode[];
const MORE_OFTEN = ['lastingFaults', 'lastingFaults', 'greyFault', 'secondFault'] as const;
/** Only these episodes meet some of the quotas, which have to hold in any sample of a hundred runs. */
const FOR_QUOTAS = ['faultAfterLostIdc', 'loseIdc', 'loseIdc', 'masterDiesBehindNarrowLine'] as const;
/** Consecutive seeds run these episodes in turn. */
const TURNS: readonly Episode[] = [...NAMES, ...MORE_OFTEN, ...MORE_OFTEN, ...FOR_QUOTAS];
const planSchema = failoverPlanSchema.extend({ episode: z.enum(NAMES) });
type Plan = z.infer<typeof planSchema>;

function drawFaults(episode: Episode, dice: Dice): { faultsMs: number; faults: PlannedStrike[] } {
  const secondMs = dice.pick(SECOND_FAULT_MS);
  const faultsMs = FAULTS_MS + (episode === 'secondFault' || episode === 'faultAfterLostIdc' ? secondMs : 0);
  const killMaster = () => [
    { brokers: { kind: 'killServer', victim: 'master', downMs: FAULTS_MS } as const },
  ];
  const draws: Partial<Record<Episode, () => PlannedStrike[]>> = {
    lastingFaults: () => faultsTogether(dice, faultsMs),
    greyFault: () => lasting(dice, greyFault, 0, faultsMs),
    outlastNarrowLine: () => lasting(dice, narrowLine, 0, faultsMs),
    masterDiesBehindNarrowLine: () => [
      ...lasting(dice, narrowLine, 0, faultsMs),
      ...lasting(dice, killMaster, secondMs, faultsMs),
    ],
    secondFault: () => [
      ...lasting(dice, anyFault, 0, faultsMs),
      ...lasting(dice, anyFault, secondMs, faultsMs),
    ],
    faultAfterLostIdc: () => lasting(dice, faultBesideMaster, secondMs, faultsMs),
  };
  const faults = draws[episode]?.();
  return { faultsMs, faults: faults === undefined ? [] : [...faults, ...handOvers(dice, faultsMs)] };
}

const impairsLine = ({ strike }: PlannedStrike): boolean =>
  'brokers' in strike &&
  (strike.brokers.kind === 'narrowLine' || strike.brokers.kind === 'largePacketsVanish');

function drawPlan(seed: number): Plan {
  const base = drawFailoverPlan(seed);
  const episode = must(TURNS[seed % TURNS.length], 'every turn has an episode');
  const { groups } = base.brokers;
  return planSchema.parse({
    ...base,
    episode,
    brokers: {
      ...base.brokers,
      groups: episode === 'loseIdc' || episode === 'cutLine' ? groups : groups.slice(0, 1),
      lateShare: 0,
      producers: 0,
      naiveWriters: 0,
      thinkMs: 1_000,
    },
    quietMs: base.quietMs ?? 2_000,
    ...drawFaults(episode, new Dice(streamsOf(seed)('outages'))),
  });
}

async function live(plan: Plan, onNote?: OnNote): Promise<LifeReport> {
  const life = new Life(plan, onNote);
  const dice = new Dice(streamsOf(plan.seed)('episode'));
  life.producers.startApplications();
  await life.adoptAll();
  const pager = new Pager(life.world);
  life.alerts.pager = pager;
  for (const idc of IDCS) if (dice.chance(0.3)) pager.sitesWithoutWay.add(idc);
  if (plan.faults.some(impairsLine)) life.producers.startImport(groupOf(life));
  life.world.note(`episode ${plan.episode}, no way to the pager from [${[...pager.sitesWithoutWay]}]`);
  await EPISODES[plan.episode](life, dice);
  pager.sitesWithoutWay.clear();
  life.world.heal();
  life.strikes.end();
  await life.becomeWhole();
  return life.end();
}

const prepared = (plan: Plan) => ({ plan, live: (onNote?: OnNote) => live(plan, onNote) });

export const outages: Profile = {
  name: 'outages',
  mustHappen: {
    outagesAlerted: 0.15,
    outagesPaged: 0.1,
    pagesOfOthers: 0.05,
    stallsAlerted: 0.01,
    lostIdcsPaged: 0.03,
    cutLinesPaged: 0.02,
    tricklesAlerted: 0.02,
    waysOutTaken: 0.02,
    replacedBehindNarrowLine: 0.01,
    narrowLine: 0.1,
    largePacketsVanish: 0.02,
    slowServerDisk: 0.02,
    refuseFresh: 0.02,
  },
  prepare: (seed) => prepared(drawPlan(seed)),
  resume: (written) => prepared(planSchema.parse(written)),
};
