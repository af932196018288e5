/** `pollux message`: finds messages and tells their lives, sends one again, and cancels a delayed one. */

import { Command, Option } from 'commander';
import type { AnswerOf, BodyInputOf } from '../../contract/endpoints.ts';
import { DEFAULT_CLUSTER } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { sortedBy } from '../../core/primitives/lists.ts';
import {
  BODIES_NOT_SEARCHED,
  type DeliveryStatus,
  type MessageLife,
  SEARCH_LIMITS,
} from '../../core/primitives/message-life.ts';
import { openTable } from '../../core/primitives/unknown-values.ts';
import {
  DELIVERY_WORDS,
  deliveryText,
  NO_DELAYED_TEXT,
  NOT_FOUND_TEXT,
  sentText,
  storedText,
} from '../../reports/message-life.ts';
import { bodySection } from '../message-body.ts';
import { readMoment, wallMsOfMoment } from '../moment-values.ts';
import { readCount } from '../option-values.ts';
import { done, EXIT, type Outcome } from '../outcome.ts';
import { type Invocation, type OptionsOf, type Subcommand, subcommands } from '../register.ts';
import { BODIES_HINT, LIMIT_NOTE, TOLD_IN_FULL } from '../search-words.ts';
import { facts, lineList, oneLine, type Paint, section, table } from '../terminal.ts';
import { timeText } from '../words.ts';
import { doneAsFarAsRead } from './backlog.ts';

type Found = Pick<AnswerOf<'messageSearch'>, 'messages' | 'notes' | 'problems'> & {
  readonly isComplete: boolean;
};

/** Kafka keeps only one time of a record, which is usually its producer's. */
const timeOf = (life: MessageLife): number | null =>
  life.delay?.dueWallMs ?? life.storedWallMs ?? life.sentWallMs;

/**
 * Continues the search until it is over or has `limit` messages. Ctrl-C stops it, because the nodes keep nothing.
 * `onEarlyHit` gets the messages that are found while the search has to go on. It does not get those of a full page,
 * which belong to a long list.
 */
async function searchAll(
  { ask, cluster, progress, interruption }: Invocation,
  body: BodyInputOf<'messageSearch'>,
  limit: number,
  onEarlyHit?: (life: MessageLife) => void,
): Promise<Found> {
  const query = cluster === DEFAULT_CLUSTER ? {} : { cluster };
  const pages: AnswerOf<'messageSearch'>[] = [];
  let count = 0;
  let toldMs = performance.now();
  interruption.say('the search has stopped; a narrower range or --limit gives its results sooner');
  do {
    const more = {
      cursor: pages.at(-1)?.next ?? undefined,
      limit: Math.min(limit - count, SEARCH_LIMITS.messagesPerAnswer),
    };
    const page = await ask('searching', 'messageSearch', { query, body: { ...body, ...more } });
    pages.push(page);
    count += page.messages.length;
    if (page.next !== null && page.messages.length < more.limit)
      for (const life of page.messages) onEarlyHit?.(life);
    if (performance.now() - toldMs < PROGRESS_EVERY_MS || page.next === null) continue;
    toldMs = performance.now();
    progress.note(`searching: ${Math.floor(100 * page.progress)}%, ${count} found; Ctrl-C stops`);
  } while (pages.at(-1)?.next !== null && count < limit);
  const problems = new Map(
    pages.flatMap((page) => page.problems.map((problem) => [problem.message, problem] as const)),
  );
  return {
    messages: sortedBy(
      pages.flatMap(({ messages }) => messages),
      (one) => timeOf(one) ?? 0,
    ),
    notes: [...new Set(pages.flatMap(({ notes }) => notes))],
    problems: [...problems.values()],
    isComplete: pages.at(-1)?.next === null,
  };
}

const PROGRESS_EVERY_MS = 1_500;
const BRUSHES = openTable(
  {
    waiting: 'warning',
    held: 'warning',
    retrying: 'warning',
    dead: 'bad',
    acknowledged: 'good',
    skipped: 'quiet',
    unknown: 'quiet',
  },
  () => 'warning',
);

const TRANSACTION_WORDS = openTable({ open: 'open transaction', rolledBack: 'rolled back' }, String);

const stateText = (paint: Paint, { state }: DeliveryStatus): string =>
  paint[BRUSHES[state]](DELIVERY_WORDS[state]);
const at = (wallMs: number | null): string => (wallMs === null ? '' : `${timeText(wallMs)} `);

function lifeText(paint: Paint, life: MessageLife): string {
  const { content, deliveries } = life;
  const head = facts([
    ['message', `${life.id} in topic ${life.topic}`],
    ['sent', at(life.sentWallMs) + sentText(life)],
    ['stored', at(life.storedWallMs) + storedText(life)],
    ['since then', life.fateText],
    ...(content === null
      ? [['contents', "only the topic's owner and operators may read them"] as const]
      : [['key', content.key ?? '-'] as const, ['properties', content.properties ?? '-'] as const]),
  ]);
  const rows = deliveries.map((one) => [
    one.consumerGroup,
    stateText(paint, one),
    at(one.consumedWallMs ?? null) + deliveryText(one),
  ]);
  return [
    `${head}\n`,
    rows.length === 0 ? '' : `\n${table(paint, ['CONSUMER GROUP', 'THE MESSAGE', 'DETAILS'], rows)}\n`,
    content === null
      ? ''
      : section(paint, ...bodySection(Buffer.from(content.bodyBase64, 'base64'), content.bodyBytes)),
  ].join('');
}

const rowOf = (paint: Paint, life: MessageLife): string[] => [
  at(timeOf(life)).trim() || '-',
  life.topic,
  life.id,
  life.content?.key ?? '-',
  life.deliveries.map((one) => `${one.consumerGroup}: ${stateText(paint, one)}`).join(', ') ||
    (life.transaction ? TRANSACTION_WORDS[life.transaction] : life.fate),
];

function listText(paint: Paint, messages: readonly MessageLife[]): string {
  const rows = messages.map((life) => rowOf(paint, life));
  return `${table(paint, [messages.every(({ delay }) => delay) ? 'DUE' : 'TIME', 'TOPIC', 'ID', 'KEY', 'STATE'], rows)}\n${counted(messages.length, 'message')}; 'pollux message find ID' tells the life of one`;
}

const notFound = ({ notes, problems }: Found, absence = NOT_FOUND_TEXT): Outcome => ({
  exit: EXIT.refused,
  json: { error: { code: 'unknownRecord', message: absence }, notes, problems },
  text: lineList([
    `pollux: ${problems.length > 0 ? 'The message was not found, but not every broker could be searched.' : absence}`,
    ...notes,
    ...problems.map(({ message }) => message),
  ]),
});

const findCommand = () =>
  new Command('find')
    .description(
      'find messages by id, key, trace id, time or text in the body, and show whether they were consumed',
    )
    .argument(
      '[text]',
      'a message id, a key or a trace id; if you omit it, all messages in the time range match',
    )
    .option(
      '--in-bodies',
      "also look for the text in the messages' bodies; this reads every message in the time range",
    )
    .option(
      '--delayed',
      'search only the delayed messages that are waiting on Redis Streams; --from and --until then refer to their due times',
    )
    .addOption(
      new Option(
        '--archive <location>',
        'search this archive instead of the brokers: a folder, or a URL such as s3://bucket/prefix',
      ).conflicts('delayed'),
    )
    .option('--topic <name>', 'search only this topic, which is quicker')
    .option(
      '--from <time>',
      "the start of the time range to search, such as '2h ago', 14:30 or earliest (default: an hour before its end, or earliest in an archive; a search by id needs no range)",
      (text) => readMoment(text),
    )
    .option('--until <time>', 'the end of the time range to search (default: now)', (text) =>
      readMoment(text),
    )
    .option('--limit <count>', 'stop after this many messages', readCount(1), 20);

async function findAtBrokers(
  invocation: Invocation,
  text: string | undefined,
  { inBodies, delayed, topic, from, until, limit }: OptionsOf<typeof findCommand>,
): Promise<Outcome> {
  const body = {
    text,
    delayed,
    inBodies,
    topic,
    fromWallMs: wallMsOfMoment(from),
    untilWallMs: wallMsOfMoment(until),
  };
  const { paint, progress } = invocation;
  const found = await searchAll(invocation, body, limit, (life) =>
    progress.note(`found: ${rowOf(paint, life).join('  ')}`),
  );
  const { messages, isComplete } = found;
  const notes = found.notes.map((note) => (note === BODIES_NOT_SEARCHED ? BODIES_HINT : note));
  if (messages.length === 0) return notFound({ ...found, notes }, delayed ? NO_DELAYED_TEXT : NOT_FOUND_TEXT);
  const told =
    messages.length > TOLD_IN_FULL
      ? listText(paint, messages)
      : messages.map((life) => lifeText(paint, life)).join('\n');
  const remarks = [...notes, ...(isComplete ? [] : [LIMIT_NOTE])];
  return doneAsFarAsRead(found, [told.trimEnd(), ...remarks.map(oneLine)].join('\n'));
}

const find: Subcommand = (register) =>
  register(findCommand(), async (invocation, { positionals: [text], options }) => {
    const { archive } = options;
    if (archive === undefined) return findAtBrokers(invocation, text?.trim(), options);
    const { findInArchive } = await import('../archive/find.ts');
    return findInArchive(invocation, text, { ...options, archive });
  });

const resend: Subcommand = (register) =>
  register(
    new Command('resend')
      .description('send one message again, to one consumer group only')
      .argument('<id>', 'the id of the message')
      .requiredOption('--topic <name>', "the message's topic")
      .requiredOption('--to <consumer-group>', 'the consumer group that receives the message again')
      .option(
        '--from <time>',
        "the time from which to search for the message, if the application chose the message's id itself",
        (text) => readMoment(text),
      ),
    async (invocation, { positionals: [id], options: { topic, to, from } }) => {
      const found = await searchAll(
        invocation,
        { text: id, topic, fromWallMs: wallMsOfMoment(from) },
        SEARCH_LIMITS.messagesPerAnswer,
      );
      const copies = found.messages.filter((life) => life.id === id);
      const life = copies.find(({ position }) => position !== null) ?? copies[0];
      if (life === undefined) return notFound(found);
      const { cluster, group, queue, position } = life;
      if (position === null) {
        const message = `The message is in no queue, so nothing was sent. ${life.fateText}`;
        return {
          exit: EXIT.refused,
          json: { error: { code: 'invalidRequest', message } },
          text: oneLine(`pollux: ${message}`),
        };
      }
      const request = {
        parameters: { topic, consumerGroup: to },
        query: { cluster },
        body: { id, group, queue, position },
      };
      invocation.interruption.say('the copy may have been sent');
      const answer = await invocation.ask('sending it again', 'messageResend', request);
      return done(answer, oneLine(`sent ${id} to ${to} again`));
    },
  );

const cancel: Subcommand = (register) =>
  register(
    new Command('cancel')
      .description('remove a delayed message on Streams before it is due')
      .argument('<id>', 'the id of the message')
      .requiredOption('--topic <name>', "the message's topic"),
    async (invocation, { positionals: [id], options: { topic } }) => {
      const found = await searchAll(invocation, { text: id, topic, delayed: true }, Number.POSITIVE_INFINITY);
      invocation.interruption.say('the message may have been cancelled');
      let count = 0;
      // A send that was repeated may wait more than once. A search also finds keys, and the topic's namesakes in other clusters.
      for (const life of found.messages) {
        const { cluster, group, queue, delay } = life;
        if (life.id !== id || cluster !== invocation.cluster || delay === undefined) continue;
        const request = {
          parameters: { topic },
          query: { cluster },
          body: { id, group, queue, position: delay.position },
        };
        count += (await invocation.ask('cancelling it', 'messageCancel', request)).count;
      }
      if (count === 0) {
        const absence = `No delayed message with the id ${id} waits in topic ${topic} of cluster ${invocation.cluster}, so nothing was cancelled.`;
        return notFound({ ...found, notes: [] }, absence);
      }
      const text = `cancelled ${counted(count, 'delayed message')} with the id ${id}`;
      return doneAsFarAsRead({ count, problems: found.problems }, oneLine(text));
    },
  );

export const message = subcommands(find, resend, cancel);
