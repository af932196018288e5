/** The results of the benchmarks that time a writer's gap after a fault, and how they are judged. */
import type { Outcome } from '../benchmark.ts';
import { median, sum } from '../samples.ts';
import { tableOf } from '../table.ts';

export type Gap = {
  /** The site of the Raft leader before the fault. Sentinels have no standing leader. */
  readonly leaderSite: string | null;
  readonly gapMs: number;
  /** False if the writer was still stalled when the fault was repaired. The gap is then only a lower bound. */
  readonly hasResumed: boolean;
  readonly acknowledged: number;
  readonly lost: number;
  /** Counted only where no write may fail. */
  readonly failed?: number;
};

export type GapRound = Gap & {
  readonly fault: string;
  readonly system: string;
  /** Set if the system is measured with more than one client. Goals concern only the rounds without it. */
  readonly otherClient?: string | undefined;
};

/** A limit for pollux's median gap as a share of the quickest peer's, for that median itself, or for its longest gap. */
export type GapGoal =
  | { readonly ratio: number }
  | { readonly medianMs: number }
  | { readonly longestMs: number };

const labelOf = ({ system, otherClient }: GapRound): string =>
  otherClient === undefined ? system : `${system} with ${otherClient}`;

export function describeRound(round: GapRound): string {
  const { fault, leaderSite, gapMs, hasResumed, acknowledged, lost, failed } = round;
  const leader = leaderSite === null ? '' : `, leader in ${leaderSite}`;
  const gap = `${hasResumed ? '' : 'still stalled after '}${Math.round(gapMs)} ms`;
  return `${fault}, ${labelOf(round)}${leader}: ${gap}, ${lost} of ${acknowledged} acknowledged writes lost${failed === undefined ? '' : `, ${failed} failed`}`;
}

const medianGapMs = (rounds: readonly Gap[]): number => median(rounds.map(({ gapMs }) => gapMs));

function rowOf(all: readonly GapRound[], fault: string, system: string) {
  const rounds = all.filter((round) => round.fault === fault && labelOf(round) === system);
  return {
    fault,
    system,
    medianMs: medianGapMs(rounds),
    leaderInAMs: medianGapMs(rounds.filter(({ leaderSite }) => leaderSite === 'idc-a')),
    leaderInBMs: medianGapMs(rounds.filter(({ leaderSite }) => leaderSite === 'idc-b')),
    longestMs: Math.max(...rounds.map(({ gapMs }) => gapMs)),
    stalledRounds: rounds.filter(({ hasResumed }) => !hasResumed).length,
    acknowledged: sum(rounds.map(({ acknowledged }) => acknowledged)),
    lost: sum(rounds.map(({ lost }) => lost)),
    ...(all.some(({ failed }) => failed !== undefined) && {
      failed: sum(rounds.map(({ failed }) => failed ?? Number.NaN)),
    }),
  };
}

function describeGoal(goal: GapGoal): string {
  if ('ratio' in goal) return `at most ${goal.ratio} of the peer's gap`;
  return 'medianMs' in goal ? `at most ${goal.medianMs} ms` : `at most ${goal.longestMs} ms in every round`;
}

/** The headline figure is that of the first fault. A fault without a goal only has to end without a loss. */
export function outcomeOfGaps(
  rounds: readonly GapRound[],
  goals: Readonly<Record<string, GapGoal>>,
  comparedWith: string,
): Outcome {
  const faults = [...new Set(rounds.map(({ fault }) => fault))];
  const systems = [...new Set(rounds.map(labelOf))];
  const peerNames = new Set(rounds.filter(({ system }) => system !== 'pollux').map(labelOf));
  const wasMeasured = (fault: string, system: string): boolean =>
    rounds.some((round) => round.fault === fault && labelOf(round) === system);
  const rows = faults.flatMap((fault) =>
    systems.filter((system) => wasMeasured(fault, system)).map((system) => rowOf(rounds, fault, system)),
  );
  const quickestPeerMs = (fault: string): number => {
    const peers = rows.filter((row) => row.fault === fault && peerNames.has(row.system));
    return peers.length === 0 ? Number.NaN : Math.min(...peers.map(({ medianMs }) => medianMs));
  };
  const isMet = (fault: string): boolean => {
    const { medianMs, longestMs, stalledRounds, lost, failed = 0 } = rowOf(rounds, fault, 'pollux');
    const goal = goals[fault];
    if (stalledRounds > 0 || lost > 0 || failed > 0) return false;
    if (goal === undefined) return true;
    if ('ratio' in goal) return medianMs / quickestPeerMs(fault) <= goal.ratio;
    return 'medianMs' in goal ? medianMs <= goal.medianMs : longestMs <= goal.longestMs;
  };
  const [first = ''] = faults;
  const figure = rowOf(rounds, first, 'pollux').medianMs;
  const peer = quickestPeerMs(first);
  const goalTexts = Object.entries(goals)
    .filter(([fault]) => faults.includes(fault))
    .map(([fault, goal]) => `${fault}: ${describeGoal(goal)}`);
  return {
    figure,
    peer,
    ratio: figure / peer,
    unit: 'ms',
    met: faults.every(isMet),
    goal: [...goalTexts, 'the writer always resumes, and no acknowledged write is lost'].join('; '),
    comparedWith,
    details: { rows, rounds },
    table: tableOf(rows),
  };
}
