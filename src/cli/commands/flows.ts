/** `pollux flows`: how far consumer groups are behind, and why. */

import { type Command, Option } from 'commander';
import type { AnswerOf } from '../../contract/endpoints.ts';
import type { FlowAnswer, FlowDetailAnswer, TopicRateAnswer } from '../../contract/flows.ts';
import {
  type Cause,
  causeWords,
  isFault,
  isOldSample,
  rateText,
  retriesText,
} from '../../core/primitives/backlog-causes.ts';
import { commandLine, DEFAULT_CLUSTER } from '../../core/primitives/command-line.ts';
import { counted, durationText } from '../../core/primitives/figure-text.ts';
import { sizeText } from '../../core/primitives/size-text.ts';
import { memberTable, offsetTable } from '../../reports/details.ts';
import { orFail } from '../ask.ts';
import { withDetails } from '../details.ts';
import { failingSendsText } from '../failing-sends.ts';
import { readCount } from '../option-values.ts';
import { done, EXIT, failed, type Outcome } from '../outcome.ts';
import type { Complete, Invocation, OptionsOf } from '../register.ts';
import { facts, lineList, type Paint, section, table } from '../terminal.ts';

const flowsCommand = (command: Command) =>
  command
    .argument('[topic]', 'show only this topic')
    .option(
      '--consumer-group <name>',
      'show only this consumer group; if you also name a topic, show each queue and the last hour of the backlog',
    )
    .option(
      '--details',
      "with a topic and a consumer group: also ask the brokers for the offsets, and the members' subscriptions and versions",
    )
    .option('--application <name>', 'show only the rows that belong to this application')
    .option('--owner <team>', 'show only the rows that belong to this team')
    .option('--business-line <name>', 'show only the rows that belong to this business line')
    .option('--limit <count>', 'the maximum number of rows to show', readCount(1))
    .addOption(
      new Option(
        '--rates',
        "instead of backlogs, show each topic's write rate, and each queue's share of the writes",
      ).conflicts('consumerGroup'),
    );

type Options = OptionsOf<typeof flowsCommand>;

type Figures = Omit<FlowDetailAnswer['idcs'][number], 'idc' | 'queues'> & Pick<FlowAnswer, 'lacksGrant'>;

const SPARK = { bars: '▁▂▃▄▅▆▇█', columns: 60 } as const;

function painted(paint: Paint, cause: Cause, text = causeWords({ cause })): string {
  if (isFault(cause)) return paint.bad(text);
  return cause === 'none' ? paint.good(text) : paint.warning(text);
}

const timeText = (durationMs: number | null): string =>
  durationMs === null ? '-' : durationText(durationMs);

const FIGURE_HEADINGS = ['BACKLOG', 'OLDEST', 'WRITTEN', 'CONSUMED', 'DONE IN', 'CAUSE'];

const figureCells = (paint: Paint, figures: Figures): string[] => [
  String(figures.backlog),
  timeText(figures.oldestAgeMs),
  rateText(figures.writtenPerSecond),
  rateText(figures.consumedPerSecond),
  timeText(figures.timeToZeroMs),
  painted(paint, figures.cause, causeWords(figures)),
];

/** The column of clusters appears only if a row is outside the default cluster, and that of ages only if a row is old. */
function sampledTable<Row extends { readonly cluster: string; readonly sampledMsAgo: number }>(
  paint: Paint,
  headings: readonly string[],
  rows: readonly Row[],
  cellsOf: (row: Row) => string[],
): string {
  const hasClusters = rows.some(({ cluster }) => cluster !== DEFAULT_CLUSTER);
  const hasAges = rows.some(isOldSample);
  const ageOf = (row: Row): string =>
    isOldSample(row) ? paint.warning(`${durationText(row.sampledMsAgo)} ago`) : '';
  return table(
    paint,
    [...(hasClusters ? ['CLUSTER'] : []), ...headings, ...(hasAges ? ['SAMPLED'] : [])],
    rows.map((row) => [
      ...(hasClusters ? [row.cluster] : []),
      ...cellsOf(row),
      ...(hasAges ? [ageOf(row)] : []),
    ]),
  );
}

function listText(paint: Paint, rows: readonly FlowAnswer[]): string {
  const shown = sampledTable(paint, ['TOPIC', 'CONSUMER GROUP', 'OWNER', ...FIGURE_HEADINGS], rows, (row) => [
    row.topic,
    row.consumerGroup,
    row.owner ?? '',
    ...figureCells(isOldSample(row) ? { ...paint, good: paint.warning } : paint, row),
  ]);
  const worst = rows.find(({ cause, lostIdc }) => isFault(cause) || lostIdc !== undefined);
  if (worst === undefined) return shown;
  const { cluster, topic, consumerGroup, causeText } = worst;
  const command = commandLine('flows', [topic], { 'consumer-group': consumerGroup, cluster });
  return `${shown}\n\n${lineList([`${consumerGroup} in ${topic}: ${causeText}`, `see its queues with: ${command}`])}`;
}

/** One bar for the largest value in each slice of a history, or a space where none is known. */
function sparkline<Point>(
  points: readonly Point[],
  heightOf: (point: Point) => number | null,
  colour = (bar: string, _point: Point) => bar,
): { readonly bars: string; readonly most: number } {
  const perBar = Math.ceil(points.length / SPARK.columns);
  const most = Math.max(0, ...points.map((point) => heightOf(point) ?? 0));
  let bars = '';
  for (let first = 0; first < points.length; first += perBar) {
    const largest = points
      .slice(first, first + perBar)
      .reduce((one, other) => ((heightOf(other) ?? -1) > (heightOf(one) ?? -1) ? other : one));
    const height = heightOf(largest);
    bars +=
      height === null
        ? ' '
        : colour(SPARK.bars.charAt(Math.round((height / (most || 1)) * (SPARK.bars.length - 1))), largest);
  }
  return { bars, most };
}

function historyText(paint: Paint, history: FlowDetailAnswer['history']): string {
  const { bars, most } = sparkline(
    history,
    ({ backlog }) => backlog,
    (bar, { cause }) => painted(paint, cause, bar),
  );
  const [oldest] = history;
  return oldest === undefined ? '-' : `${bars}  last ${durationText(oldest.agoMs)}, at most ${most}`;
}

function writesText(history: NonNullable<TopicRateAnswer['history']>): string {
  const { bars, most } = sparkline(history, ({ writtenPerSecond }) => writtenPerSecond);
  const [oldest] = history;
  return oldest === undefined ? '' : `${bars}  last ${durationText(oldest.agoMs)}, at most ${rateText(most)}`;
}

const readersText = (readers: FlowDetailAnswer['members']): string =>
  readers === null
    ? 'unknown'
    : readers.map(({ member, idc }) => (idc === null ? member : `${member} (${idc})`)).join(', ') || 'none';

function detailText(paint: Paint, flow: FlowDetailAnswer): string {
  const oldest = flow.oldestAgeMs === null ? '' : `, the oldest ${durationText(flow.oldestAgeMs)} old`;
  const head = facts([
    ['topic', flow.topic],
    ['consumer group', flow.consumerGroup],
    [
      'owner',
      flow.owner === null ? 'no application owns it' : `${flow.owner} (application ${flow.application})`,
    ],
    ['backlog', `${counted(flow.backlog, 'message')}${oldest}`],
    ['speed', `${rateText(flow.writtenPerSecond)} written, ${rateText(flow.consumedPerSecond)} consumed`],
    ['cause', painted(paint, flow.cause, flow.causeText)],
    ['members', readersText(flow.members)],
    ['retries', flow.retries === undefined ? 'not reported' : retriesText(flow.retries)],
    ['dead letters', String(flow.deadLetters)],
    ['history', historyText(paint, flow.history)],
    ['sampled', `${durationText(flow.sampledMsAgo)} ago`],
  ]);
  const idcs = table(
    paint,
    ['IDC', 'QUEUES', ...FIGURE_HEADINGS],
    flow.idcs.map((one) => [one.idc ?? '', String(one.queues), ...figureCells(paint, one)]),
  );
  const queues = table(
    paint,
    ['BROKERS', 'QUEUE', 'IDC', ...FIGURE_HEADINGS, 'READERS'],
    flow.queues.map((one) => [
      one.group,
      String(one.queue),
      one.idc ?? '',
      ...figureCells(paint, one),
      readersText(one.readers),
    ]),
  );
  return `${head}\n${section(paint, 'IDCS', idcs)}${section(paint, 'QUEUES', queues)}`.trimEnd();
}

const shareText = (share: number | null): string => (share === null ? '' : `${Math.round(share * 100)} %`);

function ratesText(paint: Paint, topics: readonly TopicRateAnswer[]): string {
  const shown = sampledTable(
    paint,
    ['TOPIC', 'OWNER', 'WRITTEN', 'MEAN SIZE', 'QUEUES', 'LARGEST SHARE', 'HOT KEY'],
    topics,
    ({ topic, owner, writtenPerSecond, meanBytes, queues, hotKey }) => [
      topic,
      owner ?? '',
      rateText(writtenPerSecond),
      meanBytes === null ? '' : sizeText(Math.round(meanBytes)),
      String(queues.length),
      shareText(Math.max(0, ...queues.map(({ share }) => share ?? 0)) || null),
      hotKey?.key ?? '',
    ],
  );
  const [only] = topics;
  if (only === undefined || topics.length > 1) return shown;
  const queues = only.queues.map(({ group, queue, idc, writtenPerSecond, share }) => [
    group,
    String(queue),
    idc ?? '',
    rateText(writtenPerSecond),
    shareText(share),
  ]);
  const headings = ['BROKERS', 'QUEUE', 'IDC', 'WRITTEN', 'SHARE'];
  const history = section(paint, 'WRITES', writesText(only.history ?? []));
  return `${shown}\n${history}${section(paint, 'QUEUES', table(paint, headings, queues))}`.trimEnd();
}

/** If some masters have no current sample, the rows are printed, but the exit code reports a failure. */
function listOutcome(answer: Pick<AnswerOf<'flowList'>, 'leftOff' | 'problems'>, rows: string): Outcome {
  const { leftOff, problems } = answer;
  const shown =
    leftOff === 0 ? rows : `${rows}\n${counted(leftOff, 'more row')} left off; use --limit or a filter`;
  if (problems.length === 0) return done(answer, shown);
  const lines = problems.map(({ group, message }) => `  ${group}: ${message}`);
  const text = lineList(['pollux: the figures of some broker groups are missing or outdated', ...lines]);
  return { exit: EXIT.refused, json: answer, shown, text };
}

/**
 * Lists the command's cluster. If nobody has named one, and the default cluster has no rows, it lists all clusters,
 * because RocketMQ's brokers name their own, usually DefaultCluster.
 */
async function fromSomeCluster<Answer>(
  { cluster, isClusterNamed }: Invocation,
  list: (scope: { readonly cluster?: string }) => Promise<Answer>,
  rowsOf: (answer: Answer) => readonly unknown[],
): Promise<Answer> {
  const own = await list({ cluster });
  if (isClusterNamed || rowsOf(own).length > 0) return own;
  const all = await list({});
  return rowsOf(all).length > 0 ? all : own;
}

async function show(invocation: Invocation, topic: string | undefined, options: Options): Promise<Outcome> {
  const { client, cluster, paint } = invocation;
  const { consumerGroup, rates, application, owner, businessLine } = options;
  const named = invocation.isClusterNamed ? cluster : undefined;
  const query = { topic, application, owner, businessLine, limit: options.limit?.toString() };
  const ofCluster = named === undefined ? '' : ` of the cluster '${named}'`;
  const nothing = (what: string): string =>
    `no sample${ofCluster} shows such a ${what}; a new one appears within half a minute`;
  if (options.details && (topic === undefined || consumerGroup === undefined))
    return failed('usage', '--details needs a topic and --consumer-group');
  if (rates) {
    const answer = await fromSomeCluster(
      invocation,
      async (scope) => orFail(await client.call('topicRateList', { query: { ...scope, ...query } })),
      ({ topics }) => topics,
    );
    const { topics } = answer;
    return listOutcome(answer, topics.length === 0 ? nothing('topic') : ratesText(paint, topics));
  }
  if (topic !== undefined && consumerGroup !== undefined) {
    const answer = orFail(
      await client.call('flowGet', {
        query: { cluster, topic, consumerGroup, details: options.details && 'true' },
      }),
    );
    const text = detailText(paint, answer);
    const { details } = answer;
    return details === undefined
      ? done(answer, text)
      : withDetails(paint, { json: answer, text }, details, [
          offsetTable(answer, details),
          memberTable(details),
        ]);
  }
  const answer = await fromSomeCluster(
    invocation,
    async (scope) => orFail(await client.call('flowList', { query: { ...scope, ...query, consumerGroup } })),
    ({ flows: found }) => found,
  );
  const rows = answer.flows;
  const isShown = (itsCluster: string, name: string): boolean =>
    (name === topic && itsCluster === (named ?? itsCluster)) ||
    rows.some((row) => row.cluster === itsCluster && row.topic === name);
  const failing = await failingSendsText(invocation, isShown);
  return listOutcome(
    answer,
    failing + (rows.length === 0 ? nothing('consumer group') : listText(paint, rows)),
  );
}

export const flows: Complete = (command, register) =>
  register(flowsCommand(command), (invocation, { positionals: [topic], options }) =>
    show(invocation, topic, options),
  );
