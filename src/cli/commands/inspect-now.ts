/** `pollux inspect now`: the last probe from each IDC, and the load of each broker group that carries topics. */

import type { InspectionAnswer } from '../../contract/inspection.ts';
import { counted, durationText } from '../../core/primitives/figure-text.ts';
import { sizeText } from '../../core/primitives/size-text.ts';
import { openTable } from '../../core/primitives/unknown-values.ts';
import { done } from '../outcome.ts';
import type { AnyCommand, Complete } from '../register.ts';
import { oneLine, type Paint, table } from '../terminal.ts';

type Group = InspectionAnswer['groups'][number];
type Health = Omit<InspectionAnswer['clusters'][number], 'groups'>;

const percent = (share: number | null): string =>
  share === null ? '-' : `${Number((share * 100).toFixed(1))} %`;
const rounded = (rate: number): number => Number(rate.toFixed(Math.abs(rate) < 10 ? 1 : 0));

function rateText({ perSecond, provenPerSecond, changePerMinute }: Health['written']): string {
  if (perSecond === null) return '-';
  const change = rounded(changePerMinute ?? 0);
  const proven = provenPerSecond ? ` of ${rounded(provenPerSecond)}` : '';
  return `${rounded(perSecond)}${proven}${change === 0 ? '' : ` (${change > 0 ? '+' : ''}${change})`}`;
}

function probeText(paint: Paint, probe: Group['probes'][number] | undefined): string {
  if (probe === undefined) return paint.quiet('not probed');
  const { light, tookMs, isDryRun } = probe;
  const brushes = { ok: paint.good, slow: paint.warning, failed: paint.bad, unknown: paint.quiet };
  const brush = openTable(brushes, () => paint.warning)[light];
  return brush(tookMs === null ? light : `${light} ${durationText(tookMs)}${isDryRun ? ' (dry run)' : ''}`);
}

const LOAD_HEADINGS = ['BROKERS', 'WRITTEN/S', 'CONSUMED/S', 'ANSWER', 'SLOW', 'MEMORY', 'DISK'];

function loadCells({ brokers, written, consumed, answerMs, slowShare, memory, disk }: Health): string[] {
  const limit = memory?.limitBytes ? ` of ${sizeText(memory.limitBytes)}` : '';
  const usedBytes = disk?.usedBytes ?? null;
  return [
    `${brokers.present} of ${brokers.expected}`,
    rateText(written),
    rateText(consumed),
    answerMs === null ? '-' : `${durationText(answerMs.median)} to ${durationText(answerMs.worst)}`,
    percent(slowShare),
    memory === null ? '-' : `${sizeText(memory.usedBytes)}${limit}`,
    usedBytes === null ? percent(disk?.usedShare ?? null) : sizeText(usedBytes),
  ];
}

function inspectionText(paint: Paint, { probeEveryMs, clusters, groups, leftOff }: InspectionAnswer): string {
  const nameOf = ({ cluster, group }: Group): string => (clusters.length > 1 ? `${cluster}/${group}` : group);
  const idcs = [...new Set(groups.flatMap(({ probes }) => probes.map(({ idc }) => idc)))];
  const probeRows = groups.map((group) => [
    nameOf(group),
    group.idc ?? '-',
    ...idcs.map((idc) =>
      probeText(
        paint,
        group.probes.find((probe) => probe.idc === idc),
      ),
    ),
  ]);
  const errors = groups.flatMap((group) =>
    group.probes.flatMap(({ idc, light, error }) =>
      error === null ? [] : oneLine(light === 'failed' ? `${nameOf(group)}, from ${idc}: ${error}` : error),
    ),
  );
  const loadRows = [
    ...groups.map((group) => [nameOf(group), ...loadCells(group)]),
    ...clusters.flatMap((one) => (one.groups > 1 ? [[`all of ${one.cluster}`, ...loadCells(one)]] : [])),
  ];
  const legend = [
    'A rate "of N": N is the proven capacity, the highest rate that lasted a minute while all probes were ok.',
    'In brackets: its change in the last minute. ANSWER: the median and the worst probe of five minutes.',
  ];
  return [
    probeEveryMs === null
      ? 'probes are switched off (governance.probes.enabled)'
      : table(paint, ['GROUP', 'MASTER IN', ...idcs.map((idc) => `PROBE FROM ${idc}`)], probeRows),
    [...new Set(errors)].join('\n'),
    table(paint, ['GROUP', ...LOAD_HEADINGS], loadRows),
    leftOff > 0
      ? `${counted(leftOff, 'group is', 'groups are')} left out; narrow the list with --cluster`
      : '',
    legend.map((line) => paint.quiet(line)).join('\n'),
  ]
    .filter((part) => part !== '')
    .join('\n\n');
}

/** The inspection covers all clusters, unless the command line or the environment names one. */
export const namesCluster = (command: AnyCommand): boolean =>
  ['cli', 'env'].includes(command.getOptionValueSourceWithGlobals('cluster') ?? '');

export const inspectNow: Complete = (command, register) =>
  register(command, async ({ ask, cluster, paint }) => {
    const query = namesCluster(command) ? { cluster } : {};
    const answer = await ask('asking for the inspection', 'inspectionGet', { query });
    const none = `no broker group${'cluster' in query ? ` of cluster ${cluster}` : ''} carries topics, so there is nothing to inspect`;
    return done(answer, answer.groups.length === 0 ? none : inspectionText(paint, answer));
  });
