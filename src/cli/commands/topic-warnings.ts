/** What `topic add` and `topic remove` say about messages that no consumer will get. */
import type { BacklogAnswer } from '../../contract/streams.ts';
import type { TopicDeclaration } from '../../contract/topics.ts';
import { commandFor } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import type { Invocation } from '../register.ts';
import { askForBacklogs } from './backlog.ts';

/** Empty unless producers write to more queues than consumers read. */
export function writeOnlyQueuesWarning(
  { cluster, paint }: Pick<Invocation, 'cluster' | 'paint'>,
  name: string,
  queues: TopicDeclaration['queues'],
): string {
  const uneven = queues.filter(({ readQueues, writeQueues }) => writeQueues > readQueues);
  if (uneven.length === 0) return '';
  const groups = uneven.map(({ group }) => group).join(', ');
  const fix = commandFor({ name, cluster }, 'topic set', {
    queues: uneven.map(({ group, writeQueues }) => `${group}=${writeQueues}`),
  });
  return `\n${paint.warning('warning:')} on ${groups}, producers write to more queues than consumers read, so messages stay unread. Have all queues read: ${fix}`;
}

function unreadText({ group, messages, consumerGroups }: BacklogAnswer): string[] {
  if (consumerGroups.length === 0 && messages > 0)
    return [`${counted(messages, 'unread message')} on ${group}`];
  return consumerGroups.flatMap(({ consumerGroup, unread, pending }) =>
    unread + pending === 0
      ? []
      : `${counted(unread + pending, 'unread message')} of ${consumerGroup} on ${group}`,
  );
}

/** Asks for the topic's backlog, so it has to run before the removal. Empty where everything is acknowledged. */
export async function removalWarning(invocation: Invocation, topic: string): Promise<string> {
  const answer = await askForBacklogs(invocation, { topic });
  const warning = `\n${invocation.paint.warning('warning:')}`;
  const unread = answer.ok ? answer.value.backlogs.flatMap(unreadText) : [];
  if (unread.length > 0)
    return `${warning} it leaves ${unread.join(', ')}. No consumer gets them until the topic is declared again with the same queues.`;
  return answer.ok && answer.value.problems.length === 0
    ? ''
    : `${warning} its backlog could not be read, so it may leave unread messages`;
}
