/** `pollux application export`: writes the file of an application, with topics and consumer groups that it is to adopt. */

import { applicationText } from '../../contract/application-text.ts';
import type { ApplicationDeclaration } from '../../contract/applications.ts';
import { type ServiceClass, WITHHELD } from '../../core/primitives/applications.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { isRefusedWith } from '../ask.ts';
import { done, EXIT, failureOutcome, type Outcome } from '../outcome.ts';
import type { Invocation } from '../register.ts';
import { lineList } from '../terminal.ts';

export type ExportOptions = {
  readonly topic?: readonly string[];
  readonly consumerGroup?: readonly string[];
  readonly unowned?: boolean;
  readonly owner?: string;
  readonly contact?: string;
  readonly class?: ServiceClass;
};

const refusal = (code: string, message: string, next: string): Outcome => ({
  exit: EXIT.refused,
  json: { error: { code, message } },
  text: lineList([`pollux: ${message}`, `  next: ${next}`]),
});

async function withUnowned(
  { ask, cluster, progress }: Invocation,
  application: ApplicationDeclaration,
  options: ExportOptions,
): Promise<ApplicationDeclaration | Outcome> {
  const { topics, consumerGroups, problems, leftOff } = await ask('asking the brokers', 'unownedList', {
    query: { cluster },
  });
  for (const problem of problems) progress.note(`pollux: the file may be incomplete: ${problem}`);
  if (leftOff > 0)
    progress.note(`pollux: the file may be incomplete: the node left ${leftOff} names off its list`);
  const lists = [
    ['unknownTopic', 'topic', options.topic, topics],
    ['unknownConsumerGroup', 'consumer group', options.consumerGroup, consumerGroups],
  ] as const;
  for (const [code, noun, names, rows] of lists) {
    const missing = names?.find((name) => !rows.some(({ declaration }) => declaration.name === name));
    const next = `'${commandLine('application unowned', [], { cluster })}' lists those that there are`;
    if (missing !== undefined)
      return refusal(code, `cluster ${cluster} has no ${noun} ${missing} without an application`, next);
  }
  const chosen = <One extends { name: string }>(
    rows: readonly { declaration: One }[],
    names?: readonly string[],
  ): One[] =>
    rows.map(({ declaration }) => declaration).filter(({ name }) => options.unowned || names?.includes(name));
  return {
    ...application,
    topics: [...application.topics, ...chosen(topics, options.topic)],
    consumerGroups: [...application.consumerGroups, ...chosen(consumerGroups, options.consumerGroup)],
  };
}

export async function exportFile(
  invocation: Invocation,
  name: string,
  options: ExportOptions,
): Promise<Outcome> {
  const { client, cluster, progress } = invocation;
  const adopts = Boolean(options.unowned || options.topic || options.consumerGroup);
  const request = { parameters: { application: name }, query: { cluster } };
  const held = await progress.during(`asking for ${name}`, client.call('applicationGet', request));
  const isNew = !held.ok && isRefusedWith(held.failure, 'unknownApplication');
  if (!held.ok && !(isNew && adopts)) return failureOutcome(held.failure);
  const before: ApplicationDeclaration = held.ok
    ? held.value.declaration
    : { name, owner: '', contact: '', businessLine: '', class: 'S3', topics: [], consumerGroups: [] };
  if (before.webhook?.endsWith(WITHHELD))
    return refusal(
      'unauthorized',
      `${name} has a webhook, whose URL only its owner or an operator may read; a file without it would remove the webhook`,
      'give such a token by --token-file FILE, POLLUX_TOKEN_FILE or POLLUX_TOKEN',
    );
  const { owner = before.owner, contact = before.contact, class: serviceClass = before.class } = options;
  const head = { ...before, owner, contact, class: serviceClass };
  const declaration = adopts ? await withUnowned(invocation, head, options) : head;
  if ('exit' in declaration) return declaration;
  if (owner === '' || contact === '')
    progress.note('pollux: fill in owner and contact before you apply the file');
  const text = applicationText(declaration, cluster);
  return done({ cluster, declaration, text }, text);
}
