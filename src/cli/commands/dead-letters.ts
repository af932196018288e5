/** `pollux topic dead-letters`: messages that a consumer group gave up on after its last failed attempt. */

import { Command } from 'commander';
import type { DeadLetterAnswer } from '../../contract/streams.ts';
import { commandFor } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { DEAD_LETTERS_PER_REQUEST } from '../../core/streams/dead-letters.ts';
import type { AdminFailure } from '../../sdk/admin-client.ts';
import { orFail } from '../ask.ts';
import { bodySection } from '../message-body.ts';
import { readCount } from '../option-values.ts';
import { done, failed, failureOutcome, type Outcome } from '../outcome.ts';
import { type Invocation, type Subcommand, subcommands } from '../register.ts';
import { facts, section, table } from '../terminal.ts';
import { timeText } from '../words.ts';
import { askForBacklogs, doneAsFarAsRead, ownerText } from './backlog.ts';

const SHOWN = { reasonCharacters: 80 } as const;

type Subscription = { readonly topic: string; readonly consumerGroup: string };

async function overview(invocation: Invocation, topic: string | undefined): Promise<Outcome> {
  const answer = orFail(await askForBacklogs(invocation, { topic }));
  const counts = answer.backlogs.flatMap((backlog) =>
    backlog.consumerGroups
      .filter((one) => one.deadLetters > 0)
      .map(({ consumerGroup, owner, deadLetters: count }) => ({
        topic: backlog.topic,
        group: backlog.group,
        consumerGroup,
        owner,
        count,
      })),
  );
  const rows = table(
    invocation.paint,
    ['TOPIC', 'CONSUMER GROUP', 'BROKERS', 'DEAD LETTERS', 'OWNER'],
    counts.map((one) => [one.topic, one.consumerGroup, one.group, String(one.count), ownerText(one.owner)]),
  );
  return doneAsFarAsRead(
    { counts, problems: answer.problems },
    counts.length === 0
      ? 'found no dead letters'
      : `${rows}\n'pollux topic dead-letters list TOPIC CONSUMER-GROUP' lists them`,
  );
}

const rowOf = ({ id, deadWallMs, attempts, messageId, reason }: DeadLetterAnswer): readonly string[] => [
  id,
  timeText(deadWallMs),
  String(attempts),
  messageId,
  reason.length > SHOWN.reasonCharacters ? `${reason.slice(0, SHOWN.reasonCharacters)}...` : reason,
];

const list: Subcommand = (register) =>
  register(
    new Command('list')
      .description(
        "list a consumer group's dead letters, oldest first; without a group, count them for each group",
      )
      .argument('[topic]')
      .argument('[consumer-group]')
      .option(
        '--limit <count>',
        `the maximum number of dead letters to list, up to ${DEAD_LETTERS_PER_REQUEST}`,
        readCount(1),
        50,
      )
      .option('--after <id>', 'continue the list after the dead letter with this id'),
    async (invocation, { positionals: [topic, consumerGroup], options: { limit, after } }) => {
      if (topic === undefined || consumerGroup === undefined) return overview(invocation, topic);
      const { ask, cluster, paint } = invocation;
      const query = { cluster, limit: String(limit), after };
      const answer = await ask('reading dead letters', 'deadLetterList', {
        parameters: { topic, consumerGroup },
        query,
      });
      const { deadLetters: found, total, next } = answer;
      if (found.length === 0)
        return doneAsFarAsRead(answer, `found no ${total > 0 ? 'further ' : ''}dead letters`);
      const rows = table(paint, ['ID', 'PUT ASIDE', 'ATTEMPTS', 'MESSAGE', 'REASON'], found.map(rowOf));
      const more = commandFor({ name: topic, cluster }, 'topic dead-letters list', consumerGroup, {
        after: next ?? undefined,
      });
      return doneAsFarAsRead(
        answer,
        `${rows}\n${found.length} of ${total}${next === null ? '' : `; more: ${more}`}`,
      );
    },
  );

const ofSubscription = (name: string, description: string) =>
  new Command(name)
    .description(description)
    .argument('<topic>', 'the name of the topic')
    .argument('<consumer-group>', 'the name of the consumer group');

const show: Subcommand = (register) =>
  register(
    ofSubscription('show', 'show a dead letter with its failure reason and its body').argument(
      '<id>',
      "the id of the dead letter, as 'topic dead-letters list' shows it",
    ),
    async ({ ask, cluster, paint }, { positionals: [topic, consumerGroup, id] }) => {
      const letter = await ask(`reading ${id}`, 'deadLetterGet', {
        parameters: { topic, consumerGroup, id },
        query: { cluster },
      });
      const head = facts([
        ['dead letter', letter.id],
        [
          'put aside',
          `${timeText(letter.deadWallMs)} by ${letter.member}, after ${counted(letter.attempts, 'attempt')}`,
        ],
        ['reason', letter.reason],
        ['queue', String(letter.queue)],
        ['message', letter.messageId],
        ['key', letter.key ?? '-'],
        ['properties', letter.properties ?? '-'],
      ]);
      return done(
        letter,
        `${head}\n${section(paint, ...bodySection(Buffer.from(letter.bodyBase64, 'base64')))}`,
      );
    },
  );

const ACTIONS = {
  resend: { endpoint: 'deadLetterResend', doing: 'resending', did: 'resent' },
  drop: { endpoint: 'deadLetterDrop', doing: 'dropping', did: 'dropped' },
} as const;
type Action = (typeof ACTIONS)[keyof typeof ACTIONS];

const settledText = ({ did }: Action, count: number): string => `${did} ${counted(count, 'dead letter')}`;

/**
 * Resends or drops all dead letters, but only as many as existed at the start. Otherwise a resent message that fails
 * again would keep the loop running forever.
 */
async function settleAll(
  { client, cluster }: Invocation,
  action: Action,
  parameters: Subscription,
): Promise<Outcome> {
  let count = 0;
  let left = Infinity;
  let after: string | undefined;
  const stopped = (failure: AdminFailure): Outcome => ({
    ...failureOutcome(failure),
    ...(count === 0 ? {} : { shown: `${settledText(action, count)} before this:` }),
  });
  for (;;) {
    const query = { cluster, after, limit: String(Math.min(left, DEAD_LETTERS_PER_REQUEST)) };
    const page = await client.call('deadLetterList', { parameters, query });
    if (!page.ok) return stopped(page.failure);
    const { deadLetters: found, total, next, problems } = page.value;
    if (found.length > 0) {
      const body = { ids: found.map(({ id }) => id) };
      const answer = await client.call(action.endpoint, { parameters, query: { cluster }, body });
      if (!answer.ok) return stopped(answer.failure);
      count += answer.value.count;
    }
    left = Math.min(left, total) - found.length;
    // On RocketMQ and Kafka, `total` includes the letters of the group's other topics.
    const wasLastPage = next === null && problems.length === 0;
    // Go on after this page, so that the letters of other topics are not read again. But do not pass a broker that failed.
    const isAdvancing =
      next !== null && next !== after && problems.every(({ code }) => code === 'limitReached');
    if (isAdvancing) after = next;
    if (left <= 0 || (found.length === 0 && !isAdvancing) || wasLastPage)
      return doneAsFarAsRead({ count, problems }, settledText(action, count));
  }
}

const settling =
  (name: keyof typeof ACTIONS, description: string): Subcommand =>
  (register) =>
    register(
      ofSubscription(name, description)
        .argument('[id...]', "the ids of the dead letters, as 'topic dead-letters list' shows them")
        .option('--all', 'select all dead letters of this consumer group on this topic'),
      async (invocation, { positionals: [topic, consumerGroup, ids], options: { all = false } }) => {
        const hasIds = ids.length > 0;
        if (all === hasIds) return failed('usage', 'give either ids of dead letters or --all');
        const { ask, cluster, progress } = invocation;
        const action = ACTIONS[name];
        const parameters = { topic, consumerGroup };
        const doing = `${action.doing} dead letters`;
        if (all) return progress.during(doing, settleAll(invocation, action, parameters));
        const answer = await ask(doing, action.endpoint, { parameters, query: { cluster }, body: { ids } });
        return done(answer, settledText(action, answer.count));
      },
    );

export const deadLetters = subcommands(
  list,
  show,
  settling('resend', 'deliver dead letters again, to this consumer group only'),
  settling('drop', 'delete dead letters permanently'),
);
