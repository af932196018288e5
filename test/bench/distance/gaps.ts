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
};

export type GapRound = Gap & {
  readonly fault: string;
  readonly system: string;
  /** Set if the system is measured with more than one client. Goals concern only the rounds without it. */
  readonly otherClient?: string | undefined;
};

/** A limit for pollux's median gap as a share of the quickest peer's, or for its longest gap. */
export type GapGoal = { readonly ratio: number } | { readonly longestMs: number };

const labelOf = ({ system, otherClient }: GapRound): string =>
  otherClient === undefined ? system : `${system} with ${otherClient}`;

export function describeRound(round: GapRound): string {
  const { fault, leaderSite, gapMs, hasResumed, acknowledged, lost } = round;
  const leader = leaderSite === null ? '' : `, leader in ${leaderSite}`;
  const gap = `${hasResumed ? '' : 'still stalled after '}${Math.round(gapMs)} ms`;
  return `${fault}, ${labelOf(round)}${leader}: ${gap}, ${lost} of ${acknowledged} acknowledged writes lost`;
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
  };
}

const describeGoal = (goal: GapGoal): string =>
  'ratio' in goal ? `at most ${goal.ratio} of the peer's gap` : `at most ${goal.longestMs} ms in every round`;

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
    const { medianMs, longestMs, stalledRounds, lost } = rowOf(rounds, fault, 'pollux');
    const goal = goals[fault];
    if (stalledRounds > 0 || lost > 0) return false;
    if (goal === undefined) return true;
    return 'ratio' in goal ? medianMs / quickestPeerMs(fault) <= goal.ratio : longestMs <= goal.longestMs;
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
