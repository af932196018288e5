/** A report as the tier would give it, for the renderers and the command line. */
import type { DrillReport, ReportGroup, ReportStep } from '../../src/contract/drill-reports.ts';

export const BEGAN_WALL_MS = Date.UTC(2030, 0, 2, 2, 0, 0);

const STEP_TIMES = [
  ['evacuation', 'idc-a', 4_000, 0, 3_600],
  ['hold', 'idc-a', 10_000, 3_600, 13_600],
  ['return', 'idc-a', 6_000, 13_600, 20_100],
  ['evacuation', 'idc-b', 400, 20_100, 20_350],
  ['hold', 'idc-b', 10_000, 20_350, 30_350],
  ['return', 'idc-b', 2_400, 30_350, 32_500],
] as const;

const steps = STEP_TIMES.map(([kind, idc, predictedMs, fromMs, toMs], index): ReportStep => {
  const groups = kind === 'hold' ? 0 : idc === 'idc-a' ? 2 : 1;
  return {
    kind,
    idc,
    state: 'completed',
    drillId: kind === 'hold' ? null : `drill-${index}`,
    predictedMs,
    startedWallMs: BEGAN_WALL_MS + fromMs,
    endedWallMs: BEGAN_WALL_MS + toMs,
    tookMs: toMs - fromMs,
    pausedMs: 0,
    groups,
    moved: groups,
  };
});

export function sampleGroup(
  group: string,
  gapsMs: readonly (number | null)[],
  changes: Partial<ReportGroup> = {},
): ReportGroup {
  const isSet = changes.kind === 'rocketmq';
  const [first, other] = isSet ? ['1', '3'] : [`${group}-1`, `${group}-3`];
  const site = group.endsWith('-b') ? 'idc-b' : 'idc-a';
  const move = (step: number, from: string, to: string): ReportGroup['moves'][number] => {
    const startedWallMs = (steps[step]?.startedWallMs ?? 0) + (isSet ? 200 : 10);
    const heldMs = isSet ? 2_900 : 31;
    const times = { startedWallMs, endedWallMs: startedWallMs + heldMs, heldMs };
    return { step, state: 'moved', from, to, recordId: `record-${step}`, detail: '', ...times };
  };
  const out = site === 'idc-a' ? 0 : 3;
  return {
    cluster: 'default',
    group,
    kind: 'redis',
    began: { replica: first, site },
    ended: { replica: first, site },
    predictedGapMs: isSet ? 3_000 : 60,
    gaps: gapsMs.map((longestMs, at) => ({
      idc: at === 0 ? 'idc-a' : 'idc-b',
      longestMs,
      source: longestMs === null ? null : isSet ? 'tier' : 'producers',
    })),
    lostBytes: '0',
    lossDetail: 'every move was planned',
    moves: [move(out, first, other), move(out + 2, other, first)],
    ...changes,
  };
}

export const SAMPLE_TERMS: NonNullable<DrillReport['terms']> = {
  idcs: ['idc-a', 'idc-b'],
  holdMs: 10_000,
  parallel: 1,
  resyncs: 1,
  healthyMs: 2_000,
  guards: { stallMs: 5_000, lagBytes: 16 * 1024 * 1024, resumeAfterMs: 10_000, giveUpAfterMs: 600_000 },
};

export const sampleReport = (changes: Partial<DrillReport> = {}): DrillReport => ({
  id: 'rotation-1',
  kind: 'rotation',
  by: 'anna',
  schedule: null,
  state: 'completed',
  headline: 'Every master left its IDC and came back. Nothing acknowledged was lost.',
  startedWallMs: BEGAN_WALL_MS,
  endedWallMs: BEGAN_WALL_MS + 32_500,
  windowClosesWallMs: null,
  step: null,
  steps,
  pause: null,
  abort: null,
  totals: {
    groups: 3,
    away: 0,
    predictedMs: 32_800,
    tookMs: 32_500,
    longestGapMs: 141,
    longestBrokerSetGapMs: 2_900,
    lostBytes: '0',
  },
  terms: SAMPLE_TERMS,
  idcs: ['idc-a', 'idc-b'],
  pauses: [],
  groups: [
    sampleGroup('broker-a', [2_900, 2_900], { kind: 'rocketmq' }),
    sampleGroup('orders-a', [48, 141]),
    sampleGroup('orders-b', [null, 39]),
  ],
  leftOff: 0,
  ...changes,
});

/** Aborted after a pause, with a loss and a master that did not move. `text` stands wherever a user chooses words. */
export function troubledReport(text: string): DrillReport {
  const whole = sampleReport();
  const pause = { cause: 'failure', detail: text, by: text, step: 1, endedBy: text } as const;
  const { moves, ...stuck } = sampleGroup(text, [null, null]);
  return sampleReport({
    id: text,
    by: text,
    state: 'aborted',
    headline: text,
    idcs: [text, 'idc-b'],
    abort: { by: text, reason: text, wallMs: BEGAN_WALL_MS + 12_000 },
    steps: whole.steps.map((step, index) => {
      if (index < 3)
        return index === 1 ? { ...step, idc: text, state: 'aborted', tookMs: 4_000, pausedMs: 6_000 } : step;
      return { ...step, state: 'skipped', startedWallMs: null, endedWallMs: null, tookMs: null, moved: 0 };
    }),
    pauses: [{ ...pause, sinceWallMs: BEGAN_WALL_MS + 6_000, endedWallMs: BEGAN_WALL_MS + 12_000 }],
    totals: { ...whole.totals, lostBytes: '2048', longestBrokerSetGapMs: null, longestGapMs: 900, away: 1 },
    groups: [
      sampleGroup(text, [900, 850], {
        lostBytes: '2048',
        lossDetail: text,
        ended: { replica: text, site: 'idc-b' },
      }),
      {
        ...stuck,
        moves: moves.slice(0, 1).map((move) => ({ ...move, state: 'failed', to: null, detail: text })),
      },
    ],
    leftOff: 1,
  });
}
