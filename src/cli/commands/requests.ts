/**
 * `pollux application requests`: lists, approves and declines requests. A request is a stored `pollux apply`
 * that waits for the consent of a topic's owner or of an operator.
 */
import { Command } from 'commander';
import { hasUnknownOutcome } from '../../contract/change-outcome.ts';
import type { AnswerOf } from '../../contract/endpoints.ts';
import type { RequestAnswer } from '../../contract/grants.ts';
import { consentLines } from '../applications/grant-text.ts';
import { planText } from '../applications/plan-text.ts';
import { stateAfter } from '../apply-outcome.ts';
import { done, EXIT, failureOutcome, type Outcome } from '../outcome.ts';
import { addDefaultSubcommand, type Subcommand } from '../register.ts';
import { lineList, type Paint, table } from '../terminal.ts';
import { timeText } from '../words.ts';

const requestText = (
  paint: Paint,
  { id, cluster, application, by, reason, state, expiresWallMs, consents, changes }: RequestAnswer,
): string =>
  [
    planText(paint, `request ${id} of ${cluster}/${application}`, changes),
    lineList([
      ...consentLines(paint, consents),
      `  ${by}: ${reason}`,
      ...(state === 'open' ? [`  open until ${timeText(expiresWallMs)}`] : []),
    ]),
  ].join('\n');

const list: Subcommand = (register) =>
  register(
    new Command('list').description(
      'list the open requests with their plans, and the requests that have ended',
    ),
    async ({ ask, paint }) => {
      const answer = await ask('asking for the requests', 'requestList', {});
      const open = answer.requests.filter(({ state }) => state === 'open');
      const rows = answer.requests
        .filter(({ state }) => state !== 'open')
        .map(({ id, cluster, application, state, decision }) => [
          id,
          `${cluster}/${application}`,
          state,
          decision?.by ?? '',
          decision?.reason ?? '',
        ]);
      const paragraphs = [
        ...open.map((request) => requestText(paint, request)),
        ...(rows.length === 0
          ? []
          : [table(paint, ['REQUEST', 'APPLICATION', 'STATE', 'BY', 'REASON'], rows)]),
        open.length === 0
          ? 'no request is open'
          : "'pollux application requests approve ID --reason TEXT' applies one, and 'decline' ends it",
      ];
      return done(answer, paragraphs.join('\n\n'));
    },
  );

const CHECK_THE_REQUEST =
  "'pollux application requests' shows whether the request is decided; repeat the command if it is still open";

function approvalOutcome(paint: Paint, answer: AnswerOf<'requestDecide'>): Outcome {
  const shown = requestText(paint, answer);
  if (answer.state === 'open')
    return done(answer, `${shown}\n\nyour part is approved; nothing changes until the others approve too`);
  if (answer.state !== 'approved' || answer.changes.some(hasUnknownOutcome)) {
    const text = `pollux: the request is ${answer.state}, but this release of the command cannot tell whether it was applied`;
    return { exit: EXIT.outcomeUnknown, json: answer, shown, text };
  }
  const broken = answer.changes.filter((change) => change.refusal !== undefined);
  const refusal = broken[0]?.refusal;
  if (refusal === undefined) return done(answer, `${shown}\n\napproved and applied`);
  const lines = broken.every(({ isStored }) => isStored)
    ? [`pollux: the request is approved. ${refusal.message}`]
    : [
        `pollux: the request is approved, but its apply may be incomplete: ${refusal.message}`,
        `${answer.by} continues it with 'pollux apply'`,
      ];
  return { exit: EXIT.outcomeUnknown, json: answer, shown, text: lineList(lines) };
}

const decide =
  (decision: 'approve' | 'decline', description: string): Subcommand =>
  (register) =>
    register(
      new Command(decision)
        .description(description)
        .argument('<id>', "the id of the request, as 'requests list' shows it")
        .requiredOption(
          '--reason <text>',
          'the reason for your decision, which the requester sees and the history keeps',
        ),
      async ({ client, paint, progress }, { positionals: [id], options: { reason } }) => {
        const call = { parameters: { id }, body: { decision, reason } };
        const answer = await progress.during(`deciding ${id}`, client.call('requestDecide', call));
        if (!answer.ok) {
          const { failure } = answer;
          // Here `busy` means that the request changed concurrently. The default advice for that code is
          // about broker groups, so replace it.
          const isOvertaken = failure.kind === 'refused' && failure.refusal.code === 'busy';
          const mayBeOpen = isOvertaken || stateAfter(failure) === 'unknown';
          return failureOutcome(failure, mayBeOpen ? { next: CHECK_THE_REQUEST } : {});
        }
        return answer.value.state === 'declined'
          ? done(answer.value, `request ${answer.value.id} is declined`)
          : approvalOutcome(paint, answer.value);
      },
    );

export const requests: Subcommand = (register) => {
  const command = new Command('requests').description(
    "list, approve or decline requests, which are changes to applications that wait for the consent of a topic's owner or an operator",
  );
  addDefaultSubcommand(command, list(register));
  return command
    .addCommand(
      decide(
        'approve',
        'approve a request; once it has all the approvals that it needs, the plan that it shows is applied',
      )(register),
    )
    .addCommand(
      decide(
        'decline',
        'decline a request that you are asked to approve, or withdraw a request of your own',
      )(register),
    );
};
