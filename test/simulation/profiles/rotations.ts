/**
 * Runs with a rotation, begun by an operator or by a schedule. Its leader is killed in some step, and an operator may pause or
 * abort it. All oracles of the failover profile look on. Half of the runs have the faults of that profile too. The others have
 * the times that ship, and no group may stand still for longer than promised.
 */
import { must } from '../../../src/core/primitives/assert.ts';
import { type GroupKey, groupName, siteName } from '../../../src/core/primitives/identifiers.ts';
import type { Command } from '../../../src/core/state/command.ts';
import type { RotationTerms, StoredDrillReport } from '../../../src/core/state/rotations/report-state.ts';
import type { MetadataState } from '../../../src/core/state/state.ts';
import { type OpenWindow, rotations as rotationOracle } from '../oracles/brokers/rotations.ts';
import type { Oracle } from '../oracles/oracle.ts';
import { WALL_ORIGIN_MS } from '../world/node-clock.ts';
import { demand } from '../world/violation.ts';
import { Life } from './failover.ts';
import type { LifeReport, OnNote, Profile } from './profile.ts';
import { drawRotationPlan, type Order, type RotationPlan, rotationPlanSchema } from './rotation-plan.ts';

const LONGEST_STALL_MS = 2_500;
const ENDS_WITHIN_MS = 150_000;
/** An operator lends a hand after this time without faults. */
const HELP_AFTER_MS = 15_000;
/** Slaves have caught up, and a new leader has looked at them. */
const SETTLE_MS = 1_500;

/** What clocks show when a run begins, at 22:13:20 UTC on 2023-11-14. Days count from 1970-01-01. */
const ZONES = [
  { timeZone: 'UTC', day: 19_675, minute: 22 * 60 + 13 },
  { timeZone: 'Asia/Kathmandu', day: 19_676, minute: 3 * 60 + 58 },
  { timeZone: 'America/St_Johns', day: 19_675, minute: 18 * 60 + 43 },
] as const;
const INTO_THE_MINUTE_MS = 20_000;

function windowOf({ schedule }: RotationPlan): OpenWindow | null {
  if (schedule === null) return null;
  const opensMs = schedule.minute * 60_000 - INTO_THE_MINUTE_MS;
  return { opensMs, closesMs: schedule.isQuiet ? opensMs : opensMs + 60_000 };
}

function termsOf({ terms: { idcs, resumeAfterMs, giveUpAfterMs, ...terms } }: RotationPlan): RotationTerms {
  const guards = { stallMs: 5_000, lagBytes: 1_000_000, resumeAfterMs, giveUpAfterMs };
  return { ...terms, idcs: idcs.map(siteName), resyncs: 1, guards };
}

function beginningOf(plan: RotationPlan, wallMs: number): Command {
  const said = { by: 'operator', wallMs };
  if (plan.schedule === null)
    return { type: 'rotation.begin', rotationId: 'r', terms: termsOf(plan), ...said };
  const { timeZone, day, minute } = must(ZONES[plan.schedule.zone], 'a zone of the list');
  const fromMinute = minute + plan.schedule.minute;
  const rule = {
    name: groupName('nightly'),
    timeZone,
    fromMinute,
    untilMinute: fromMinute + 1,
    everyDays: 1,
    weekdays: ['tue', 'wed'] as const,
    quietWeekdays: [],
    terms: termsOf(plan),
    quietDays: plan.schedule.isQuiet ? [{ first: day, last: day }] : [],
  };
  return { type: 'schedule.set', rule, ...said };
}

class Operator {
  readonly life: Life;
  readonly #plan: RotationPlan;
  #orders: readonly Order[];
  #state: MetadataState | null = null;
  /** As it was when the last command was decided. */
  #report: StoredDrillReport | undefined;
  #isMissed = false;
  readonly #given = new Set<Order['kind']>();

  constructor(plan: RotationPlan, onNote?: OnNote) {
    this.#plan = plan;
    this.#orders = plan.orders;
    const watcher: Oracle = { decided: (node) => this.#decided(node.loop().state()) };
    const oracle = rotationOracle(() => this.life.tier, windowOf(plan));
    this.life = new Life(plan, onNote, [watcher], { oracle });
  }

  get #wallMs(): number {
    return WALL_ORIGIN_MS + this.life.world.nowMs;
  }

  #decided(state: MetadataState): void {
    const report = state.reports.find(({ kind }) => kind === 'rotation');
    const line = (one?: StoredDrillReport) =>
      `${one?.outcome}: ${one?.steps.map((step) => step.state).join(' ')}; ${one?.pauses.filter(({ endedWallMs }) => endedWallMs === null).map(({ detail }) => `paused: ${detail}`)}${one?.abort?.reason ?? ''}`;
    if (line(report) !== line(this.#report)) this.life.world.note(`rotation ${line(report)}`);
    this.#state = state;
    this.#report = report;
    this.#isMissed = [...state.schedules.values()].some(({ progress }) => progress.last?.rotationId === null);
    const due = this.#orders.filter((order) => report !== undefined && hasCome(order, report, state));
    this.#orders = this.#orders.filter((order) => !due.includes(order));
    for (const order of due) this.life.world.at(order.delayMs, () => this.#carryOut(order));
  }

  /** Until it is taken, or the rotation is over. */
  #say(command: Command, done: () => void = () => undefined): void {
    this.life.insist({ type: 'propose', command }, done, ({ code }) => code === 'notRunning');
  }

  #carryOut({ kind, forMs }: Order): void {
    const { world } = this.life;
    const said = { rotationId: must(this.#report, 'orders follow its steps').id, by: 'operator' };
    this.#given.add(kind);
    world.count(`ordered ${kind}`);
    if (kind === 'killLeader') {
      world.perform({ kind: 'crash', node: 'leader', when: 'now', keptBatches: 0, downMs: forMs });
    } else if (kind === 'pause') {
      const resume = () =>
        this.#say({ type: 'rotation.resume', ...said, isAutomatic: false, wallMs: this.#wallMs });
      const pause = {
        type: 'rotation.pause',
        ...said,
        cause: 'operator',
        detail: 'by hand',
        wallMs: this.#wallMs,
      } as const;
      this.#say(pause, () => world.at(forMs, resume));
    } else {
      const stay = kind === 'abortAndStay';
      this.#say({
        type: 'rotation.abort',
        ...said,
        reason: '',
        stay,
        isAutomatic: false,
        wallMs: this.#wallMs,
      });
    }
  }

  begin(): void {
    this.#say(beginningOf(this.#plan, this.#wallMs));
  }

  /** A quiet day has no end that could be waited for. */
  isOver(): boolean {
    if (this.#report !== undefined) return this.#report.outcome !== 'running';
    const window = windowOf(this.#plan);
    return this.#plan.schedule?.isQuiet === true
      ? this.life.world.nowMs > Math.max(0, Number(window?.opensMs)) + 10_000
      : this.#isMissed;
  }

  describe(): string {
    return `${JSON.stringify(this.#report ?? [...(this.#state?.schedules.values() ?? [])])}; ${this.life.describeDrill()}`;
  }

  /** Without faults, only an abort or the end of a window keeps a rotation from completing, and only some aborts strand masters. */
  judgeCalm(masters: ReadonlyMap<GroupKey, string | null>): void {
    if (this.#plan.schedule?.isQuiet === true) return;
    const report = this.#report;
    demand(report !== undefined, 'a window in which all is well has its rotation', () => this.describe());
    const mayBeLate = this.#plan.schedule !== null && this.#given.has('pause');
    const mayAbort = mayBeLate || this.#given.has('abort') || this.#given.has('abortAndStay');
    demand(report?.outcome === 'completed' || mayAbort, 'a rotation goes on by itself', () =>
      this.describe(),
    );
    if (mayBeLate || this.#given.has('abortAndStay')) return;
    for (const [key, master] of masters)
      demand(this.#state?.groups.get(key)?.master === master, 'masters end where they began', () =>
        this.describe(),
      );
  }
}

function hasCome({ step, moment }: Order, { steps }: StoredDrillReport, state: MetadataState): boolean {
  if (steps[step]?.state !== 'running') return false;
  if (moment === 'moving') return [...state.drillMoves.values()].some((row) => row.state === 'moving');
  return moment === 'begun' || [...state.groups.values()].some(({ phase }) => phase.kind === moment);
}

function judgeGaps({ tier, records, world }: Life, sinceMs: number): void {
  for (const { key } of tier.groups) {
    const acknowledgedMs = [...records.of(key).values()]
      .map(({ atMs }) => atMs)
      .filter((atMs) => atMs > sinceMs);
    let lastMs = sinceMs;
    for (const atMs of [...acknowledgedMs, world.nowMs]) {
      const detail = () => `${key} acknowledged nothing from ${lastMs.toFixed(0)} to ${atMs.toFixed(0)} ms`;
      demand(atMs - lastMs <= LONGEST_STALL_MS, 'no group stands still for longer than 2.5 s', detail);
      if (atMs - lastMs > 1_000) world.count('gapsOverASecond');
      lastMs = atMs;
    }
  }
}

async function live(plan: RotationPlan, onNote?: OnNote): Promise<LifeReport> {
  const operator = new Operator(plan, onNote);
  const { life } = operator;
  const { world } = life;
  await life.adoptAll();
  await world.run(SETTLE_MS);
  const sinceMs = world.nowMs;
  const masters = new Map(
    life.tier.groups.map(({ key }) => [key, life.committed.of(key)?.now.master ?? null]),
  );
  operator.begin();
  if (!plan.isCalm) {
    await life.liveThroughFaults();
    if (!(await world.runUntil(() => operator.isOver(), HELP_AFTER_MS))) await life.becomeWhole();
  }
  const isOver = await world.runUntil(() => operator.isOver(), ENDS_WITHIN_MS);
  demand(isOver, 'a rotation ends, and a window is used or called missed', () => operator.describe());
  if (plan.isCalm) {
    operator.judgeCalm(masters);
    judgeGaps(life, sinceMs);
    world.heal();
  }
  await life.becomeWhole();
  // A schedule must not run again, whoever leads next.
  await world.run(plan.schedule === null ? 0 : SETTLE_MS);
  return life.end();
}

const prepared = (plan: RotationPlan) => ({ plan, live: (onNote?: OnNote) => live(plan, onNote) });

export const rotations: Profile = {
  name: 'rotations',
  mustHappen: {
    rotationsCompleted: 0.3,
    rotationsAborted: 0.1,
    movesOfRotations: 3,
    guardPauses: 0.1,
    crash: 0.5,
    'ordered pause': 0.1,
  },
  prepare: (seed) => prepared(drawRotationPlan(seed)),
  resume: (written) => prepared(rotationPlanSchema.parse(written)),
};
