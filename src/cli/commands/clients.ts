/**
 * `pollux topic clients`: the producers and consumers that report to pollux's leader, and those that are connected to
 * RocketMQ's master brokers.
 */

import type { ClientListAnswer } from '../../contract/sessions.ts';
import { commandFor } from '../../core/primitives/command-line.ts';
import { counted, runsText } from '../../core/primitives/figure-text.ts';
import { sum } from '../../core/primitives/lists.ts';
import { BUCKETS, type QueueSet, queueCount } from '../../core/streams/session-messages.ts';
import { done } from '../outcome.ts';
import type { Complete } from '../register.ts';
import { lineList, type Paint, section, table } from '../terminal.ts';
import { countText } from '../words.ts';

type Client = ClientListAnswer['clients'][number];
type Consumer = Client & NonNullable<Client['consumer']>;

type Options = { readonly consumerGroup?: string; readonly queues?: boolean };

export const clients: Complete = (command, register) =>
  register(
    command
      .option('--consumer-group <name>', 'list only the members of this consumer group')
      .option('--queues', 'also show which queues each member reads'),
    async ({ ask, cluster, paint }, { options }) => {
      const query = { cluster, consumerGroup: options.consumerGroup };
      const answer = await ask('asking the leader', 'clientList', { query });
      return done(answer, clientsText(paint, answer, cluster, options));
    },
  );

const sortedByName = <Row>(rows: readonly Row[], keyOf: (row: Row) => string): Row[] => {
  const { compare } = new Intl.Collator('en', { numeric: true });
  return rows.toSorted((left, right) => compare(keyOf(left), keyOf(right)));
};

const MEASURE_HEADINGS = ['PER S', 'DONE', 'FAILED', 'RETRIED', 'P50', 'P99', 'SIZE P99'];

function clientsText(paint: Paint, list: ClientListAnswer, cluster: string, options: Options): string {
  const consumers = sortedByName(
    list.clients.flatMap((one): Consumer[] => (one.consumer === null ? [] : [{ ...one, ...one.consumer }])),
    ({ consumerGroup, idc, member }) => `${consumerGroup} ${idc} ${member}`,
  );
  const producers = sortedByName(
    list.clients.filter(({ consumer }) => consumer === null),
    ({ application, idc }) => `${application} ${idc}`,
  );
  const block = (title: string, headings: readonly string[], rows: readonly string[][]): string =>
    section(paint, title, rows.length === 0 ? '' : table(paint, headings, rows));
  const isOfStreams = ({ kind }: Client): boolean => kind === undefined;
  const head =
    options.consumerGroup === undefined
      ? `cluster ${cluster} has ${counted(producers.length, 'producer')} and ${counted(consumers.length, 'consumer')}`
      : `consumer group ${cluster}/${options.consumerGroup} has ${counted(consumers.length, 'member')}`;
  return [
    `${lineList([head])}\n`,
    block(
      'PRODUCERS',
      ['APPLICATION', 'IDC', 'VERSION', 'TOPICS', ...MEASURE_HEADINGS],
      producers.filter(isOfStreams).map((one) => [...clientCells(one), ...measureCells(one)]),
    ),
    block(
      'CONSUMERS',
      ['CONSUMER GROUP', 'MEMBER', 'APPLICATION', 'IDC', 'VERSION', 'TOPICS', 'STATE', 'QUEUES', 'RUNNING'],
      consumers.filter(isOfStreams).map((one) => consumerCells(paint, one)),
    ),
    block(
      'ROCKETMQ PRODUCERS',
      ['PRODUCER GROUP', 'CLIENT', 'IDC', 'VERSION'],
      producers.flatMap((one) =>
        isOfStreams(one)
          ? []
          : [[one.application, one.session, one.idc, one.version].map((cell) => cell ?? '')],
      ),
    ),
    block(
      'ROCKETMQ CONSUMERS',
      ['CONSUMER GROUP', 'MEMBER', 'IDC', 'VERSION', 'TOPICS', 'STATE', 'QUEUES', 'ALLOCATION'],
      consumers.flatMap((one) => (isOfStreams(one) ? [] : [rocketmqCells(paint, one)])),
    ),
    block(
      'HANDLERS',
      ['CONSUMER GROUP', 'MEMBER', ...MEASURE_HEADINGS, 'DEAD'],
      consumers.flatMap(handlerRows),
    ),
    block(
      'QUEUES',
      ['CONSUMER GROUP', 'MEMBER', 'TOPIC', 'BROKER GROUP', 'READS', 'SHOULD READ'],
      options.queues === true ? consumers.flatMap(queueRows) : [],
    ),
    section(paint, 'NOTES', lineList(notesOf(list))),
  ]
    .join('')
    .trimEnd();
}

const TOPICS_NAMED = 3;

function clientCells({ application, idc, version, topics }: Client): string[] {
  const more = topics.length > TOPICS_NAMED ? ` +${topics.length - TOPICS_NAMED}` : '';
  return [
    application ?? '',
    idc ?? '',
    version ?? 'no session',
    topics.slice(0, TOPICS_NAMED).join(',') + more,
  ];
}

function consumerCells(paint: Paint, one: Consumer): string[] {
  const held = queueCount(one.held);
  const assigned = queueCount(one.assigned);
  const state = stateOf(one);
  return [
    one.consumerGroup,
    one.member,
    ...clientCells(one),
    state === 'reading' ? paint.good(state) : paint.warning(state),
    held === assigned ? String(held) : `${held} -> ${assigned}`,
    countText(one.runningHandlers),
  ];
}

function rocketmqCells(paint: Paint, one: Consumer): string[] {
  const [group = '', member = '', , idc = '', version = '', topics = '', ...reading] = consumerCells(
    paint,
    one,
  );
  const isKnown = one.areQueuesKnown === true || one.isPaused;
  const allocation = one.allocationRule === 0 ? 'its own' : 'pollux';
  return [
    group,
    member,
    idc,
    version,
    topics,
    ...(isKnown ? reading.slice(0, 2) : ['connected', '?']),
    allocation,
  ];
}

const handlerRows = (one: Consumer): string[][] =>
  one.measures === null
    ? []
    : [[one.consumerGroup, one.member, ...measureCells(one), String(one.measures.deadLetters)]];

function stateOf({ session, problems, isPaused, isDrained, isActive, held, assigned }: Consumer): string {
  if (problems.some(({ code }) => code === 'unknownConsumerGroup')) return 'refused';
  if (isPaused) return isDrained ? 'paused' : 'pausing';
  if (!isActive) return session === null ? 'absent' : 'leaving';
  if (queueCount(held) > 0) return 'reading';
  return queueCount(assigned) > 0 ? 'waiting' : 'spare';
}

function measureCells({ measures, perSecond }: Client): string[] {
  if (measures === null) return MEASURE_HEADINGS.map(() => '');
  const duration = (bound: number): string => (bound < 1_000 ? `${bound} ms` : `${bound / 1_000} s`);
  const size = (bound: number): string => (bound < 1_024 ? `${bound} B` : `${bound / 1_024} KiB`);
  return [
    perSecond?.toFixed(perSecond < 10 ? 1 : 0) ?? '',
    ...[measures.succeeded, measures.failed, measures.retried].map(String),
    ...[0.5, 0.99].map((share) => quantileText(measures.durationMs, BUCKETS.durationMs.map(duration), share)),
    quantileText(measures.sizeBytes, BUCKETS.sizeBytes.map(size), 0.99),
  ];
}

/** Formats a quantile as the bound of its bucket, such as `<=5 ms`, because a histogram gives no exact value. */
function quantileText(counts: readonly number[], bounds: readonly string[], share: number): string {
  let missing = Math.ceil(share * sum(counts));
  if (missing === 0) return '';
  for (const [bucket, bound] of bounds.entries()) {
    missing -= counts[bucket] ?? 0;
    if (missing <= 0) return `<=${bound}`;
  }
  return `>${bounds.at(-1)}`;
}

function queueRows({ consumerGroup, member, held, assigned, areQueuesKnown }: Consumer): string[][] {
  const places = new Map([...assigned, ...held].map((set) => [`${set.topic}/${set.group}`, set]));
  return [...places.values()].map(({ topic, group }) => {
    const runs = (sets: readonly QueueSet[]): string =>
      runsText(sets.flatMap((set) => (set.topic === topic && set.group === group ? set.queues : [])));
    return [consumerGroup, member, topic, group, areQueuesKnown === false ? '?' : runs(held), runs(assigned)];
  });
}

function notesOf({
  isComplete,
  clients: all,
  leftOff,
  undeclared,
  problems: unsampled = [],
}: ClientListAnswer): string[] {
  const problems = all.flatMap((one) => one.problems).filter(({ code }) => code !== 'unknownConsumerGroup');
  return [
    ...(isComplete ? [] : ['The leader is new, so clients may be missing. Ask again in a few seconds.']),
    ...unsampled.map(({ message }) => `Clients of RocketMQ may be missing. ${message}`),
    ...(leftOff === 0
      ? []
      : [`${counted(leftOff, 'client')} did not fit into the answer; use --consumer-group.`]),
    ...undeclared.map(
      ({ cluster, consumerGroup: name }) =>
        `Consumer group ${name} is not declared; \`${commandFor({ cluster, name }, 'consumer-group add')}\` declares it.`,
    ),
    ...new Set(problems.map(({ code, message }) => `${code}: ${message}`)),
  ];
}
