/**
 * IDC A is cut off for 30 s and comes back, with a producer and two consumers in each IDC. Everything in A keeps running,
 * and its consumers are behind when the cut comes. So they have reason to read on at a master that has been replaced.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { facts, paintFor, table } from '../../../src/cli/terminal.ts';
import { eventually } from '../../support/eventually.ts';
import {
  declareConsumerGroup,
  type Ground,
  IDCS,
  type Idc,
  isWhole,
  prepareGround,
  TWO_GROUPS,
  taken,
} from '../../support/ground.ts';
import { axis, plot } from '../../support/plot.ts';
import { createSites, type Sites } from '../../support/sites.ts';
import { CONSUMER_GROUP, monotonicMs } from '../client-messages.ts';
import { type Application, Applications } from './applications.ts';
import { generationChanges, neverHandled, readUnderTwoGenerations, repeats } from './judge.ts';
import { handlingsIn, type LogLine, latestOfEachQueue } from './log.ts';

const OUTAGE_MS = 30_000;
const STEADY_MS = 4_000;
const SENDS_PER_SECOND = 200;
const SLOW_HANDLER_MS = 500;
/** The slow consumers of A would need 10 s for this, which is longer than B needs to take over. */
const BACKLOG = 320;
const IN_A_ROW = 20;
const PLOT_ROWS = 3;
const PLOT_COLUMNS = 100;
const PHASES = ['before', 'during', 'returning', 'after'] as const;

type Progress = (line: string) => void;
type Phase = (typeof PHASES)[number];
/** When each phase began, and when the last one ended. */
type Times = Readonly<Record<Phase | 'end', number>>;
type Series = {
  readonly name: string;
  /** Messages a second in each phase, and in each column of the plot. */
  readonly phases: readonly number[];
  readonly columns: readonly number[];
};

export type Outage = {
  readonly acknowledged: number;
  readonly neverHandled: number;
  readonly readUnderTwoGenerations: number;
  readonly generationChanges: number;
  readonly repeats: number;
  /** Messages that were acknowledged in A before the cut, and handled in B after it. */
  readonly takenOver: number;
  readonly takenOverAfterMs: number;
  /** Counted from the start of the first phase. */
  readonly cutMs: number;
  readonly backMs: number;
  readonly columnMs: number;
  readonly traffic: readonly Series[];
  readonly wrong: readonly string[];
};

const membersOf = (idc: Idc): string[] => [`${idc}-1`, `${idc}-2`];
const homeGroupOf = (idc: string): string | undefined =>
  TWO_GROUPS.find(({ sites }) => sites[0] === idc)?.group;

/** Waits until every member reads, and the latest messages of each queue have stayed in its IDC. */
async function allAtHome(applications: Applications): Promise<void> {
  const fromMs = monotonicMs();
  await eventually('all write and read in their own IDC', () => {
    const log = applications.log(fromMs);
    const latest = latestOfEachQueue(log, IN_A_ROW);
    const ids = new Set(latest.map(({ id }) => id));
    const stray = log.find(({ id, idc, group }) => ids.has(id) && group !== homeGroupOf(idc));
    if (stray !== undefined) throw new Error(`${stray.idc} uses ${stray.group}`);
    return new Set(latest.map(({ member }) => member)).size === IDCS.flatMap(membersOf).length;
  });
}

async function bringMastersHome(ground: Ground): Promise<void> {
  for (const { group, sites } of TWO_GROUPS) {
    await eventually(`${group} is whole, with its master in ${sites[0]}`, async () => {
      const now = await ground.group(group);
      if (now.stale || !isWhole(now)) return false;
      if (now.master?.site === sites[0]) return true;
      const request = { parameters: { group }, body: { to: `${group}-1` } };
      taken(await ground.admin.call('switchover', request), `switchover ${group}`);
      return false;
    });
  }
}

async function liveThrough(
  ground: Ground,
  sites: Sites,
  applications: Applications,
  progress: Progress,
): Promise<Times> {
  const startIn = async (idc: Idc): Promise<Application> =>
    applications.start(
      { idc, members: membersOf(idc), sendsPerSecond: SENDS_PER_SECOND },
      await sites.host(idc, `applications-${idc}`),
    );
  const inA = await startIn('idc-a');
  const inB = await startIn('idc-b');
  await allAtHome(applications);
  progress('a producer and two consumers work in each IDC');
  const before = monotonicMs();
  await pause(STEADY_MS);
  await inA.instruct({ kind: 'handleIn', durationMs: SLOW_HANDLER_MS });
  await eventually('idc-a falls behind', () => neverHandled(applications.log()).length >= BACKLOG);

  const leader = await ground.tier.leader();
  const cut = await sites.cut('idc-a', ['idc-b', 'witness']);
  const during = monotonicMs();
  progress(`idc-a is cut off for ${OUTAGE_MS / 1_000} s; ${leader.name} was the leader`);
  const waiting = (): number => neverHandled(applications.log()).length;
  const ticker = setInterval(() => progress(`  ${waiting()} messages wait for a consumer`), STEADY_MS);
  await pause(OUTAGE_MS);
  clearInterval(ticker);
  await inA.instruct({ kind: 'handleIn', durationMs: 1 });
  const returning = monotonicMs();
  await cut.heal();
  progress('idc-a is back; once its servers are in sync, its master is moved home');
  await bringMastersHome(ground);
  progress('both groups are whole, and their masters are at home');
  await allAtHome(applications);

  progress('all write and read in their own IDC again');
  const after = monotonicMs();
  await pause(STEADY_MS);
  const end = monotonicMs();
  await Promise.all([inA, inB].map((application) => application.instruct({ kind: 'stopSending' })));
  // The verdict counts what never comes.
  await eventually('everything is handled', () => waiting() === 0).catch(() => undefined);
  return { before, during, returning, after, end };
}

function seriesOf(name: string, lines: readonly LogLine[], times: Times, columnMs: number): Series {
  const rate = (fromMs: number, toMs: number): number =>
    Math.round((lines.filter(({ atMs }) => atMs >= fromMs && atMs < toMs).length * 1_000) / (toMs - fromMs));
  return {
    name,
    phases: PHASES.map((phase, at) => rate(times[phase], times[PHASES[at + 1] ?? 'end'])),
    columns: Array.from({ length: Math.floor((times.end - times.before) / columnMs) }, (_, at) =>
      rate(times.before + at * columnMs, times.before + (at + 1) * columnMs),
    ),
  };
}

function judge(log: readonly LogLine[], times: Times): Outage {
  const acknowledged = log.filter(({ kind }) => kind === 'acknowledged');
  const done = handlingsIn(log).filter(({ isDone }) => isDone);
  const early = acknowledged.filter(({ atMs }) => atMs < times.during);
  const ofA = new Set(early.filter(({ idc }) => idc === 'idc-a').map(({ id }) => id));
  const takenOver = done.filter(({ id, idc, atMs }) => ofA.has(id) && idc === 'idc-b' && atMs > times.during);
  const waitedForA = neverHandled([...early, ...done.filter(({ atMs }) => atMs < times.returning)]);
  const missing = neverHandled(log);
  const overlaps = readUnderTwoGenerations(log);
  const isLateInOutage = ({ atMs }: LogLine): boolean =>
    atMs > times.during + OUTAGE_MS / 2 && atMs < times.returning;

  const wrong = [...overlaps];
  if (missing.length > 0)
    wrong.push(`acknowledged and never handled: ${missing[0]} and ${missing.length - 1} more`);
  if (waitedForA.length > 0)
    wrong.push(`${waitedForA.length} earlier messages were not handled during the outage`);
  if (!acknowledged.some(isLateInOutage))
    wrong.push('nothing was acknowledged in the second half of the outage');
  if (takenOver.length === 0 || generationChanges(log) === 0) wrong.push('idc-b took nothing over');
  const columnMs = Math.ceil((times.end - times.before) / PLOT_COLUMNS / 1_000) * 1_000;
  return {
    acknowledged: acknowledged.length,
    neverHandled: missing.length,
    readUnderTwoGenerations: overlaps.length,
    generationChanges: generationChanges(log),
    repeats: repeats(log),
    takenOver: takenOver.length,
    takenOverAfterMs: Math.round(Math.min(...takenOver.map(({ beganMs }) => beganMs)) - times.during),
    cutMs: Math.round(times.during - times.before),
    backMs: Math.round(times.returning - times.before),
    columnMs,
    traffic: IDCS.flatMap((idc) =>
      Object.entries({ acknowledged, handled: done }).map(([what, lines]) =>
        seriesOf(
          `${what} in ${idc}`,
          lines.filter((line) => line.idc === idc),
          times,
          columnMs,
        ),
      ),
    ),
    wrong,
  };
}

/** `patient` is for a machine on which other tests run. */
export async function runOutage(
  progress: Progress,
  timing: 'default' | 'patient' = 'default',
): Promise<Outage> {
  const sites = await createSites();
  try {
    const machineFor = sites.host;
    const ground = await prepareGround({
      layout: TWO_GROUPS,
      machineFor,
      tier: { machineFor, timing },
      progress,
    });
    const applications = new Applications(ground.tier);
    try {
      await declareConsumerGroup(ground.admin, CONSUMER_GROUP);
      const times = await liveThrough(ground, sites, applications, progress);
      return judge(applications.log(), times);
    } finally {
      applications.close();
      await ground.close();
    }
  } finally {
    await sites.close();
  }
}

export function describeOutage(outage: Outage): string {
  const { traffic, columnMs } = outage;
  const top = Math.max(...traffic.flatMap(({ columns }) => columns));
  return [
    `\nMessages a second; a column is ${columnMs / 1_000} s`,
    ...traffic.map(({ name, columns }) => `${name}\n${plot(columns, PLOT_ROWS, top)}`),
    axis(traffic[0]?.columns.length ?? 0, [
      [Math.floor(outage.cutMs / columnMs), 'idc-a is cut off'],
      [Math.floor(outage.backMs / columnMs), 'idc-a is back'],
    ]),
    '',
    table(
      paintFor(false),
      ['messages a second', ...PHASES],
      traffic.map(({ name, phases }) => [name, ...phases.map(String)]),
    ),
    '',
    facts([
      ['acknowledged', String(outage.acknowledged)],
      ['acknowledged and never handled', String(outage.neverHandled)],
      [
        'queues read under two generations at once',
        `${outage.readUnderTwoGenerations}, in ${outage.generationChanges} changes of generation`,
      ],
      [
        'left in idc-a and handled in idc-b',
        `${outage.takenOver}, from ${outage.takenOverAfterMs} ms after the cut`,
      ],
      ['handled again', String(outage.repeats)],
    ]),
    ...outage.wrong.map((sentence) => `WRONG: ${sentence}`),
  ].join('\n');
}
