/** Formats consents and grants for the output of commands, and parses the value of `--remove-grant`. */
import { InvalidArgumentError } from 'commander';
import { grantsText } from '../../contract/application-text.ts';
import type { ApprovedGrant } from '../../contract/applications.ts';
import type { RequestAnswer, TopicGrantsAnswer } from '../../contract/grants.ts';
import { approverText, consentText, namedGrantText, TOPIC_USES } from '../../core/primitives/applications.ts';
import { optionsText } from '../../core/primitives/command-line.ts';
import { groupBy } from '../../core/primitives/lists.ts';
import type { Paint } from '../terminal.ts';

export const consentLines = (paint: Paint, consents: RequestAnswer['consents']): string[] =>
  consents.map((one) =>
    one.approvedBy === undefined
      ? paint.warning(`  ? ${consentText(one)}: needs ${approverText(one.approver)}`)
      : paint.good(`  ! ${consentText(one)}: approved by ${one.approvedBy}`),
  );

/**
 * Returns the YAML lines that each topic's owner has to put into its application's file to give these grants.
 */
export const fileLines = (grants: readonly TopicGrantsAnswer[]): string[] =>
  [...groupBy(grants, ({ owner }) => owner)].flatMap(([owner, topics]) => [
    '',
    `# in the file of ${owner}`,
    ...grantsText(topics).split('\n'),
  ]);

export const approvedGrantLines = (grants: readonly ApprovedGrant[]): string[] =>
  grants.map((grant) => {
    const use = consentText({ kind: grant.use, name: grant.topic });
    const option = optionsText({ 'remove-grant': namedGrantText(grant) });
    return `approved grant: ${grant.application} may ${use}; an apply with ${option} withdraws it`;
  });

/**
 * Lists the approved grants at the end of an exported file. They are written as YAML comments, because a
 * grant that the file declared would be withdrawn as soon as somebody deleted its line.
 */
export const approvedGrantComments = (grants: readonly ApprovedGrant[] = []): string =>
  grants.length === 0
    ? ''
    : `\n${approvedGrantLines(grants)
        .map((line) => `# ${line}\n`)
        .join('')}`;

export function readGrant(text: string): ApprovedGrant {
  const [topic, written, application, ...rest] = text.split(':');
  const use = TOPIC_USES.find((one) => one === written);
  if (!topic || use === undefined || !application || rest.length > 0)
    throw new InvalidArgumentError('expected TOPIC:read:APPLICATION or TOPIC:write:APPLICATION');
  return { topic, use, application };
}
