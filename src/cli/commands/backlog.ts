/** `pollux topic retention`: the messages that topics hold, and which consumer groups have not acknowledged them. */

import { Command } from 'commander';
import type { AnswerOf, QueryInputOf } from '../../contract/endpoints.ts';
import type { BacklogAnswer } from '../../contract/streams.ts';
import { counted, durationText, runsText } from '../../core/primitives/figure-text.ts';
import { sum } from '../../core/primitives/lists.ts';
import { sizeText } from '../../core/primitives/size-text.ts';
import type { AdminAnswer } from '../../sdk/admin-client.ts';
import { orFail } from '../ask.ts';
import { done, EXIT, type Outcome } from '../outcome.ts';
import { addDefaultSubcommand, type Complete, type Invocation, type Subcommand } from '../register.ts';
import { lineList, NO_PROGRESS, type Paint, section, table } from '../terminal.ts';

type Backlogs = Omit<AnswerOf<'backlogList'>, 'next'>;

/** Fetches all pages of the backlog list. */
export async function askForBacklogs(
  { client, cluster, progress }: Pick<Invocation, 'client' | 'cluster' | 'progress'>,
  filter: Pick<QueryInputOf<'backlogList'>, 'topic' | 'consumerGroup'>,
): Promise<AdminAnswer<Backlogs>> {
  const all: Backlogs = { backlogs: [], problems: [] };
  const from = async (after: string | undefined): Promise<AdminAnswer<Backlogs>> => {
    const page = await client.call('backlogList', { query: { cluster, ...filter, after } });
    if (!page.ok) return page;
    const { backlogs, problems, next } = page.value;
    all.backlogs.push(...backlogs);
    all.problems.push(
      ...problems.filter((one) => !all.problems.some(({ message }) => message === one.message)),
    );
    return next === null ? { ...page, value: all } : from(next);
  };
  return progress.during('counting messages', from(undefined));
}

/** If some broker groups could not be read, the partial answer is printed, but the exit code reports a failure. */
export function doneAsFarAsRead<Answer extends Pick<Backlogs, 'problems'>>(
  answer: Answer,
  text: string,
): Outcome {
  if (answer.problems.length === 0) return done(answer, text);
  const lines = answer.problems.map(({ code, message }) => `  ${code}: ${message}`);
  return {
    exit: EXIT.refused,
    json: answer,
    shown: text,
    text: lineList(['pollux: some broker groups could not be read', ...lines]),
  };
}

export const ownerText = (owner: string | null): string => owner ?? '(not declared)';

/** The age of the figures is printed only if a sample is at least this old. */
const OLD_SAMPLE_MS = 5_000;

function backlogText(paint: Paint, backlogs: readonly BacklogAnswer[]): string {
  const topics = table(
    paint,
    ['TOPIC', 'BROKERS', 'MESSAGES', 'SIZE', 'DROPPED UNREAD', 'HELD BACK BY'],
    backlogs.map(({ topic, group, heldQueues, messages, bytes, dropped, consumerGroups }) => [
      topic,
      group,
      String(messages),
      // Brokers that have queues of their own do not report a topic's size.
      bytes === 0 && (heldQueues !== undefined || messages > 0) ? '' : sizeText(bytes),
      dropped === 0 ? '0' : paint.bad(String(dropped)),
      consumerGroups.length === 0 && messages > 0
        ? paint.warning('(nobody reads it)')
        : consumerGroups
            .flatMap((one) => (one.holdsRetention ? paint.warning(one.consumerGroup) : []))
            .join(', '),
    ]),
  );
  const rows = backlogs.flatMap(({ topic, group, consumerGroups }) =>
    consumerGroups.map((one) => [
      topic,
      group,
      one.consumerGroup,
      `${one.isEstimate ? '~' : ''}${one.unread}`,
      String(one.pending),
      one.oldestAgeMs === null ? '' : durationText(one.oldestAgeMs),
      String(one.deadLetters),
      ownerText(one.owner),
    ]),
  );
  const headings = [
    'TOPIC',
    'BROKERS',
    'CONSUMER GROUP',
    'UNREAD',
    'PENDING',
    'OLDEST',
    'DEAD LETTERS',
    'OWNER',
  ];
  const ageMs = Math.max(...backlogs.map(({ sampledMsAgo = 0 }) => sampledMsAgo));
  const age = ageMs < OLD_SAMPLE_MS ? '' : `\nthe oldest figures were sampled ${durationText(ageMs)} ago`;
  const warnings = backlogs
    .flatMap(warningsOf)
    .map((text) => `\n${paint.warning('warning:')} ${text}`)
    .join('');
  if (rows.length === 0) return topics + warnings + age;
  return `${topics}\n${section(paint, 'CONSUMER GROUPS', table(paint, headings, rows))}${unreadQueuesText(paint, backlogs)}${warnings}${age}`;
}

/**
 * Holds a new declaration against what the brokers have under its name. It says nothing if they cannot be read, because the
 * leader compares them from now on, and raises an alert.
 */
export async function heldWarnings(
  invocation: Pick<Invocation, 'client' | 'cluster'>,
  topic: string,
  wanted: number,
): Promise<string[]> {
  const answer = await askForBacklogs({ ...invocation, progress: NO_PROGRESS }, { topic });
  const rows = answer.ok ? answer.value.backlogs : [];
  const held = sum(rows.map(({ heldQueues = 0 }) => heldQueues));
  const messages = sum(rows.map((row) => row.messages));
  return [
    // While the brokers are still creating the topic, they hold fewer.
    ...(held > wanted || (held > 0 && held < wanted && messages > 0)
      ? [
          `the brokers hold ${counted(held, 'queue')} of ${topic}, and ${wanted} are declared; pollux keeps what they hold`,
        ]
      : []),
    ...(messages > 0
      ? [
          `${topic} holds ${counted(messages, 'message')} from before this declaration; if it had other queues then, a key's new messages can overtake its old ones`,
        ]
      : []),
    ...rows.flatMap(warningsOf),
  ];
}

function warningsOf({ topic, group, undeclaredQueues = [], vanished = 0 }: BacklogAnswer): string[] {
  const undeclared = `${topic} has unread messages on ${group} in queues that are not declared (${runsText(undeclaredQueues)}); 'pollux status' shows the command that makes them readable again`;
  const deleted = `${counted(vanished, 'message')} of ${topic} vanished from ${group}, by FLUSHALL, DEL or eviction`;
  return [...(undeclaredQueues.length > 0 ? [undeclared] : []), ...(vanished > 0 ? [deleted] : [])];
}

/** Lists the RocketMQ queues that have unread messages, but that no member of the consumer group reads. */
function unreadQueuesText(paint: Paint, backlogs: readonly BacklogAnswer[]): string {
  const rows = backlogs.flatMap(({ topic, group, consumerGroups }) =>
    consumerGroups.flatMap(({ consumerGroup, queues = [] }) => {
      const numbers = queues.flatMap(({ queue, unread, readers }) =>
        unread > 0 && readers?.length === 0 ? queue : [],
      );
      return numbers.length === 0 ? [] : [[topic, group, consumerGroup, paint.warning(runsText(numbers))]];
    }),
  );
  return section(
    paint,
    'WITHOUT A READER',
    rows.length === 0 ? '' : table(paint, ['TOPIC', 'BROKERS', 'CONSUMER GROUP', 'QUEUES'], rows),
  );
}

const backlogList: Subcommand = (register) =>
  register(
    new Command('list')
      .description(
        'show how many messages each topic holds, and which consumer groups still need them (the default subcommand)',
      )
      .argument('[topic]', 'show only this topic')
      .option('--consumer-group <name>', 'show only this consumer group'),
    async (invocation, { positionals: [topic], options: { consumerGroup } }) => {
      const answer = orFail(await askForBacklogs(invocation, { topic, consumerGroup }));
      const { backlogs } = answer;
      const nothing = `found no queues ${consumerGroup === undefined ? 'on managed Redis groups or RocketMQ' : `that ${consumerGroup} reads`}${invocation.isClusterNamed ? ` in the cluster '${invocation.cluster}'` : ''}`;
      return doneAsFarAsRead(
        answer,
        backlogs.length === 0 ? nothing : backlogText(invocation.paint, backlogs),
      );
    },
  );

const backlogForget: Subcommand = (register) =>
  register(
    new Command('forget')
      .description(
        'remove an abandoned consumer group from a topic, so that messages kept only for it are trimmed',
      )
      .argument('<topic>')
      .argument('<consumer-group>'),
    async ({ ask, cluster }, { positionals: [topic, consumerGroup] }) => {
      const answer = await ask(`forgetting ${consumerGroup}`, 'backlogForget', {
        parameters: { topic, consumerGroup },
        query: { cluster },
      });
      return done(answer, `${consumerGroup} is forgotten on ${counted(answer.queues, 'queue')} of ${topic}`);
    },
  );

export const backlog: Complete = (command, register) => {
  addDefaultSubcommand(command, backlogList(register));
  command.addCommand(backlogForget(register));
};
