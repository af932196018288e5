/** The alerts about unread messages that a consumer group has lost. An application's file cannot turn these alerts off. */
import type { AlertFinding } from '../../../core/alerts/board.ts';
import { commandFor, commandLine } from '../../../core/primitives/command-line.ts';
import { counted } from '../../../core/primitives/figure-text.ts';
import { clusterName, groupKey, groupName } from '../../../core/primitives/identifiers.ts';
import { pushTo } from '../../../core/routing/allocate.ts';
import type { Reading } from '../readings.ts';
import { queuesText } from './causes.ts';
import type { Flow } from './join.ts';
import type { MessageLoss } from './master-track.ts';

export const LOSS_ALERTS = [
  'offsetBeyondEnd',
  'messagesDropped',
  'messagesVanished',
  'rewindUndone',
] as const;

function messageOf(name: MessageLoss['name'], flow: Flow, queues: Flow['queues']): string {
  const { cluster, topic, consumerGroup } = flow;
  const place = `${queuesText(queues)} of topic ${topic}`;
  const count = counted(
    queues.reduce((sum, { loss }) => sum + (loss?.messages ?? 0), 0),
    'message',
  );
  const group = { cluster, name: consumerGroup };
  const toOldest = { to: 'earliest', topic };
  const rewind = commandFor(group, 'consumer-group rewind', toOldest);
  const skip = commandFor(group, 'consumer-group skip', toOldest);
  switch (name) {
    case 'offsetBeyondEnd':
      return `Consumer group ${consumerGroup} had an offset beyond the end of ${place}, so its consumers skip new messages. The broker has lost the end of its log, or the offset comes from elsewhere. Stop the consumers, and rewind the group (--to also takes a time): ${rewind}`;
    case 'messagesDropped':
      return `The broker has removed up to ${count} from ${place} before consumer group ${consumerGroup} acknowledged them. ${queues.some(({ fault }) => fault !== undefined) ? `To go on with the oldest message that is left, stop the consumers and run: ${skip}` : `See: ${commandLine('flows', [topic], { cluster })}`}`;
    case 'messagesVanished':
      return `Topic ${topic} was deleted at the broker with ${count} that consumer group ${consumerGroup} had not acknowledged, and has been created again. pollux did not delete it. Find out who did, and have the producers send these messages again.`;
  }
}

export function lossAlerts(flow: Flow): AlertFinding[] {
  const { cluster, topic, consumerGroup } = flow;
  const alike = new Map<string, Flow['queues'][number][]>();
  for (const queue of flow.queues) if (queue.loss) pushTo(alike, `${queue.loss.name} ${queue.group}`, queue);
  return [...alike.values()].flatMap((queues) => {
    const [first] = queues;
    if (first?.loss === undefined) return [];
    const group = groupKey(clusterName(cluster), groupName(first.group));
    const subject = { kind: 'consumerGroup', group, topic, consumerGroup } as const;
    return { name: first.loss.name, subject, message: messageOf(first.loss.name, flow, queues) };
  });
}

/**
 * Returns the alerts about topics that were deleted with unread messages. They are made from the master's reading,
 * because a deleted topic may no longer have a flow.
 */
export const vanishedAlerts = ({
  cluster,
  group,
  vanished = [],
}: Pick<Reading, 'cluster' | 'group' | 'vanished'>): AlertFinding[] =>
  vanished.map(({ topic, consumerGroup, messages }) => ({
    name: 'messagesVanished',
    subject: {
      kind: 'consumerGroup',
      group: groupKey(clusterName(cluster), groupName(group)),
      topic,
      consumerGroup,
    },
    message: `Topic ${topic} was deleted or emptied on ${group} with ${counted(messages, 'message')} that consumer group ${consumerGroup} had not acknowledged at the last sample. Look for a forced removal in \`pollux history\`, or for \`mqadmin deleteTopic\`.`,
  }));

export const undoneRewindAlerts = ({
  cluster,
  group,
  undoneRewinds = [],
}: Pick<Reading, 'cluster' | 'group' | 'undoneRewinds'>): AlertFinding[] =>
  undoneRewinds.map(({ topic, consumerGroup, messages }) => ({
    name: 'rewindUndone',
    subject: {
      kind: 'consumerGroup',
      group: groupKey(clusterName(cluster), groupName(group)),
      topic,
      consumerGroup,
    },
    message: `Consumer group ${consumerGroup} was rewound in topic ${topic}, but the master of ${group} changed before its successor was known to have the new offsets. The group may not get up to ${counted(messages, 'message')} again. Repeat the rewind: ${commandFor({ cluster, name: consumerGroup }, 'consumer-group rewind', { to: 'TIME', topic })}`,
  }));
