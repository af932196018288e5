/** `pollux consumer-group rewind` and `skip`: move a group's position in its queues to a time. */

import { Command } from 'commander';
import type { AnswerOf } from '../../contract/endpoints.ts';
import { commandFor } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { sum } from '../../core/primitives/lists.ts';
import { readMoment } from '../moment-values.ts';
import { done } from '../outcome.ts';
import type { Subcommand } from '../register.ts';
import { lineList, type Paint, table } from '../terminal.ts';
import { timeText } from '../words.ts';

type Queues = AnswerOf<'consumerGroupRewind'>['queues'];

const DIRECTIONS = {
  rewind: {
    verb: 'consumer-group rewind',
    endpoint: 'consumerGroupRewind',
    description:
      "move a consumer group's position back to a time, so that messages are delivered again; a rewind never skips a message",
    column: 'DELIVERED AGAIN',
    planned: 'would be delivered again',
    done: 'to be delivered again',
    nothing: 'has read no stored message since',
  },
  skip: {
    verb: 'consumer-group skip',
    endpoint: 'consumerGroupSkip',
    description:
      "move a consumer group's position forward to a time, so that older messages are not delivered; a skip never repeats a message",
    column: 'SKIPPED',
    planned: 'would be skipped',
    done: 'skipped',
    nothing: 'has no unacknowledged message before',
  },
} as const;

const TIME_HELP = `
A time is 'earliest', 'now', a duration ago (2h, "90 min ago"), a time of day (14:30, "yesterday 9pm"),
a date with or without a time (2027-03-01T14:30:00Z, "1 Mar 2027 14:30 Europe/Berlin"), or Unix time.
A time without a zone is in this machine's time zone.`;

function queueTable(paint: Paint, column: string, queues: Queues): string {
  const hasRemoved = queues.some(({ isStartRemoved }) => isStartRemoved);
  const rows = queues.map(({ topic, group, queue, messages, isLowerBound, isStartRemoved, oldestWallMs }) => {
    const removed = oldestWallMs === null ? 'all messages' : `messages before ${timeText(oldestWallMs)}`;
    const row = [topic, group, String(queue), `${isLowerBound ? 'at least ' : ''}${messages}`];
    return hasRemoved ? [...row, isStartRemoved ? removed : ''] : row;
  });
  const headings = ['TOPIC', 'BROKERS', 'QUEUE', column, ...(hasRemoved ? ['REMOVED BY RETENTION'] : [])];
  return rows.length === 0 ? '' : `${table(paint, headings, rows)}\n\n`;
}

const commandOf =
  (direction: keyof typeof DIRECTIONS): Subcommand =>
  (register) =>
    register(
      new Command(direction)
        .description(DIRECTIONS[direction].description)
        .argument('<consumer-group>')
        .requiredOption(
          '--to <time>',
          'the group continues with the first message at or after this time',
          (text) => readMoment(text),
        )
        .option(
          '--topic <topic>',
          'move the position only in this topic, repeatable (default: all topics that the group reads)',
          (text, earlier: string[] = []) => [...earlier, ...text.split(/\s*,\s*/)],
        )
        .option('--plan', 'only count the affected messages of each queue; change nothing')
        .addHelpText('after', TIME_HELP),
      async ({ ask, cluster, paint }, { positionals: [name], options }) => {
        const words = DIRECTIONS[direction];
        const { to, topic: topics, plan = false } = options;
        const answer = await ask(`reading the queues of ${name}`, words.endpoint, {
          parameters: { consumerGroup: name },
          query: { cluster },
          body: { to, topics, plan },
        });
        const { queues, notes, toWallMs } = answer;
        const time = toWallMs === null ? String(to) : new Date(toWallMs).toISOString();
        const total = sum(queues.map(({ messages }) => messages));
        const count = `${queues.some(({ isLowerBound }) => isLowerBound) ? 'at least ' : ''}${counted(total, 'message')}`;
        const command = commandFor({ cluster, name }, words.verb, {
          to: time,
          topic: topics ?? [],
        });
        const summary =
          total === 0
            ? `nothing to ${direction}: ${cluster}/${name} ${words.nothing} ${time}`
            : plan
              ? `${count} ${words.planned}; nothing was changed, and '${command}' does it`
              : `consumer group ${cluster}/${name} is moved to ${time}: ${count} ${words.done}`;
        return done(answer, queueTable(paint, words.column, queues) + lineList([...notes, summary]));
      },
    );

export const rewind = commandOf('rewind');
export const skip = commandOf('skip');
