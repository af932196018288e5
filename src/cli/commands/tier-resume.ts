/** `pollux tier resume`: takes back the stop of a tier whose successor no longer runs. */
import type { AnswerOf } from '../../contract/endpoints.ts';
import { firstNames } from '../../core/primitives/lists.ts';
import { isRefusedWith } from '../ask.ts';
import { done, failureOutcome } from '../outcome.ts';
import type { Complete } from '../register.ts';
import { lineList, type Paint, section } from '../terminal.ts';

const SERVERS_NAMED = 5;

function checkedLines({ askedServers, silentServers }: AnswerOf<'tierResume'>): string[] {
  const answered = askedServers - silentServers.length;
  const silent = firstNames(silentServers, SERVERS_NAMED);
  return [
    answered > 0
      ? `No other tier probes the Redis servers that answer (${answered} of ${askedServers}).`
      : 'No Redis server has confirmed that the other tier is gone.',
    ...(silentServers.length > 0
      ? [`The other tier may still manage those that could not be asked: ${silent}.`]
      : []),
  ];
}

function resumeText(paint: Paint, successor: string, answer: AnswerOf<'tierResume'>): string {
  const { resumed } = answer;
  const head = resumed
    ? 'The tier manages its brokers again.'
    : 'Plan: the tier manages its brokers again. Nothing was changed.';
  const effects = [
    `Whatever was changed in tier ${successor} is missing: groups, topics, settings and tokens.`,
    'A Redis group of which that tier has taken a server has no master until you take the server back.',
    'If that tier still runs behind a cut line, groups get two masters, and the writes to one of them will be lost.',
    'The tier stops again if it meets a running node of that tier.',
  ];
  const next = resumed
    ? 'Follow `pollux alerts`, which names the servers and brokers that the other tier has taken.'
    : `Make sure that no node of tier ${successor} starts again, then repeat this command with --unsafe.`;
  return [
    `${lineList([head])}\n`,
    section(paint, 'WHAT WAS CHECKED', lineList(checkedLines(answer))),
    section(paint, 'WHAT HAPPENS', lineList(effects)),
    section(paint, 'NEXT', lineList([next])),
  ].join('');
}

export const tierResume: Complete = (command, register) => {
  register(
    command
      .argument('<successor>', 'the id of the tier that the alert tierReplaced names')
      .option(
        '--unsafe',
        'resume the tier, and accept the loss of the changes that were made in the successor; without this option, the command only shows the plan',
      ),
    async ({ client, paint, progress }, { positionals: [successor], options: { unsafe = false } }) => {
      const asked = client.call('tierResume', { body: { successor, unsafe } });
      const answer = await progress.during('looking for the successor', asked);
      if (answer.ok) return done(answer.value, resumeText(paint, successor, answer.value));
      return failureOutcome(
        answer.failure,
        isRefusedWith(answer.failure, 'preflightFailed') ? { next: null } : {},
      );
    },
  );
};
