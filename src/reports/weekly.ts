/** What the weekly report says, in plain text and without a format. Times are UTC. */
import type { WeeklyReportAnswer } from '../contract/weekly-report.ts';
import { counted, durationText } from '../core/primitives/figure-text.ts';
import { FINDING_TITLES, type FindingKind, WEEK_MS } from '../core/primitives/finding-kinds.ts';
import { openTable } from '../core/primitives/unknown-values.ts';
import { type Cell, cell, columns, dateAndTime, type ReportContent, type ReportTable } from './content.ts';

const TONES: Readonly<Record<FindingKind, Cell['tone']>> = openTable(
  {
    barredClient: 'bad',
    slowSending: 'warning',
    slowHandling: 'warning',
    unreadTopic: 'warning',
    largeMessages: null,
    oldClient: null,
    unusedTopic: null,
  },
  () => 'warning',
);

const rateText = (perSecond: number | null): string =>
  perSecond === null ? '' : perSecond.toFixed(perSecond < 10 ? 1 : 0);

const ownerTable = ({ owner, contacts, findings }: WeeklyReportAnswer['owners'][number]): ReportTable => ({
  subject: 'findings',
  title:
    owner === null
      ? 'Without an owner'
      : `Owner ${owner}${contacts.length === 0 ? '' : ` (${contacts.join(', ')})`}`,
  columns: [
    ...columns('word', 'Finding', 'Cluster', 'Application', 'Subject', 'Last seen'),
    ...columns('sentence', 'Detail'),
  ],
  rows: findings.map(({ kind, cluster, application, subject, lastSeenWallMs, detail }) => [
    cell(FINDING_TITLES[kind], TONES[kind]),
    ...[cluster, application ?? '', subject, dateAndTime(lastSeenWallMs).slice(5, 16), detail].map((text) =>
      cell(text),
    ),
  ]),
  notes: [],
});

const clustersTable = ({ clusters }: WeeklyReportAnswer): ReportTable => ({
  subject: 'clusters',
  title: 'Clusters now',
  columns: [
    ...columns('word', 'Cluster'),
    ...columns('figure', 'Brokers', 'Written/s', 'Proven/s'),
    ...columns('sentence', 'Failed probes'),
  ],
  rows: clusters.map(
    ({ cluster, brokersPresent, brokersExpected, writtenPerSecond, provenPerSecond, failedProbes }) => [
      cell(cluster),
      cell(`${brokersPresent} of ${brokersExpected}`, brokersPresent < brokersExpected ? 'bad' : null),
      cell(rateText(writtenPerSecond)),
      cell(rateText(provenPerSecond)),
      failedProbes.length === 0 ? cell('none') : cell(failedProbes.join(', '), 'bad'),
    ],
  ),
  notes: [],
});

const periodText = ({ node, fromWallMs, toWallMs }: WeeklyReportAnswer): string =>
  toWallMs - fromWallMs >= WEEK_MS
    ? `It covers the last week, as node ${node} saw it.`
    : `It covers only the last ${durationText(toWallMs - fromWallMs)}, because node ${node} has not watched for longer.`;

export function weeklyContent(report: WeeklyReportAnswer): ReportContent {
  const { fromWallMs, toWallMs, owners, leftOut, clusters, notes } = report;
  const count = owners.reduce((sum, { findings }) => sum + findings.length, leftOut);
  const unwell = clusters.filter(
    (one) => one.failedProbes.length > 0 || one.brokersPresent < one.brokersExpected,
  );
  const parts = [
    ...(count === 0 ? [] : [counted(count, 'finding')]),
    ...(unwell.length === 0 ? [] : [`trouble in ${counted(unwell.length, 'cluster')}`]),
  ];
  return {
    title: 'Weekly inspection',
    state:
      parts.length === 0
        ? cell('nothing found', 'good')
        : cell(parts.join(', '), unwell.length > 0 ? 'bad' : 'warning'),
    headline: `${periodText(report)}${count === 0 ? '' : ' The owner of the worst finding comes first.'}`,
    figures: [],
    facts: [
      ['Period', `${dateAndTime(fromWallMs)} to ${dateAndTime(toWallMs)} UTC`],
      ...(leftOut === 0
        ? []
        : [['Left out', `${counted(leftOut, 'lesser finding')}; filter by owner to see them`] as const]),
      ...notes.map((note) => ['Note', note] as const),
    ],
    tables: [clustersTable(report), ...owners.map(ownerTable)].filter(({ rows }) => rows.length > 0),
  };
}
