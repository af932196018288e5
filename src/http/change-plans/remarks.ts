/** What the plan of a change of queues says from the state alone. `topic move` and `apply` print the same. */
import { packageText } from '../../core/primitives/broker-kinds.ts';
import { keyParts } from '../../core/primitives/identifiers.ts';
import { groupsOf, haveSame, type QueueCounts, retiresQueues } from '../../core/primitives/queue-counts.ts';
import { isOrderedTopic, ruleOfTopic } from '../../core/state/rocketmq/topic-queries.ts';
import type { ExternalCluster, MetadataState, Topic } from '../../core/state/state.ts';
import { externalsOf } from '../../core/state/tier/external-clusters.ts';
import { isRecount, needsCut } from '../../core/state/tier/topic-changes.ts';

/** `closesOn` is the external cluster on which the change closes the topic. */
export type Remarks = { readonly notes: string[]; readonly warnings: string[]; readonly closesOn?: string };

type Layout = readonly QueueCounts[];

const where = (applies: boolean, text: string): string[] => (applies ? [text] : []);

export const externalOf = (state: MetadataState, queues: Topic['queues']): ExternalCluster | undefined =>
  externalsOf(state, queues).map((key) => state.externalClusters.get(key))[0];

/** The external cluster on which a move away from these queues closes the topic, and the warning about that. */
export function closingOf(state: MetadataState, { name }: Topic, from: Topic['queues']) {
  const source = externalOf(state, from);
  if (source === undefined) return null;
  const on = keyParts(source.key).group;
  const how = {
    kafka: `Kafka cluster ${on}`,
    rocketmq: `RocketMQ cluster ${on} (read-only)`,
  };
  const warning = `Topic ${name} will be closed on ${how[source.kind]}. Producers other than pollux's SDK and gateway will be refused there.`;
  return { on, warning };
}

/** Only a broker group that is new to the topic can be in an IDC that has no consumers yet. */
const strictWarnings = (near: string, from: Layout, to: Layout): string[] =>
  where(
    near === 'strict' && groupsOf(to).some((group) => !groupsOf(from).includes(group)),
    'The topic is `near: strict`: each IDC with queues needs consumers of its own.',
  );

function targetNote({ kind }: ExternalCluster, { order }: Topic): string {
  const ofDelays = {
    kafka: ' Kafka has no delayed messages, so those are refused from then on.',
    rocketmq: order ? ' Delayed messages with a key are refused from then on.' : '',
  };
  return `Clients that connect later need ${packageText(kind)}.${ofDelays[kind]}`;
}

function remarksOnStreams(topic: Topic, to: Topic['queues']): Remarks {
  const ofOrder = needsCut(topic, { from: topic.queues, to })
    ? 'Producers wait for a moment, and change over together. A consumer group reads the new queue of a key once it has finished the old one.'
    : 'Producers change over with their next route, within seconds. Consumers read old and new queues side by side.';
  const ofOldQueues = where(
    retiresQueues(topic.queues, to),
    'An old queue stays until every consumer group has read it. Its delayed messages move to another queue.',
  );
  return { notes: [ofOrder, ...ofOldQueues], warnings: strictWarnings(topic.near, topic.queues, to) };
}

/** For a topic on broker groups or on an external cluster. */
export function remarksOnChange(
  state: MetadataState,
  topic: Topic,
  to: Topic['queues'],
  isUnsafe: boolean,
): Remarks {
  if (isRecount(state, topic, to))
    return {
      notes: ['Only the declaration changes, to the number of queues that the brokers hold.'],
      warnings: [],
    };
  const target = externalOf(state, to);
  const closing = closingOf(state, topic, topic.change?.from ?? topic.queues);
  if (target === undefined && closing === null) return remarksOnStreams(topic, to);
  const ofOrder = topic.order
    ? 'Producers wait while the old brokers close the topic. A consumer group reads the new queues once it has finished the old ones.'
    : 'Producers wait while the old brokers close the topic. Consumers read old and new queues side by side.';
  return {
    ...(closing && { closesOn: closing.on }),
    notes: [
      isUnsafe
        ? 'Producers and consumers go to the new queues at once. What waits in the old ones is read when their brokers are back.'
        : ofOrder,
      'Only the SDK and the gateway follow the topic, and only for the consumer groups that are declared with it.',
      ...(target === undefined ? [] : [targetNote(target, topic)]),
      ...where(
        closing !== null,
        'Handled messages stay on the old brokers, where no search or rewind reaches them.',
      ),
    ],
    warnings: [
      ...(closing === null ? [] : [closing.warning]),
      ...where(isUnsafe && topic.order, 'The order of keys is given up.'),
    ],
  };
}

/** For one of RocketMQ's own topics. */
export function remarksOnRocketmq(state: MetadataState, name: string, from: Layout, to: Layout): Remarks {
  const leavesSets = groupsOf(from).some((set) => !groupsOf(to).includes(set));
  const movesKeys = !haveSame('writeQueues', from, to);
  return {
    notes: [
      'Consumers get new queues first. Producers then change over with their next poll of the routes.',
      ...where(
        movesKeys,
        "RocketMQ keeps order within each queue only. A key's message in its new queue can overtake one in its old queue.",
      ),
      ...where(
        retiresQueues(from, to),
        'An old queue is removed when every consumer group has read it, and no open transaction, timer or delayed message is left for it. pollux does not see broadcasting consumers.',
      ),
      ...where(
        leavesSets,
        "The topic leaves a broker set only when it has no unacknowledged POP messages, retries or dead letters there. The set then deletes the topic's messages and offsets, so no rewind reaches them afterwards.",
      ),
    ],
    warnings: [
      ...where(
        movesKeys && isOrderedTopic(state, name),
        'The topic is ordered. To keep the order of keys, stop its producers until the backlog is 0 and the change is over.',
      ),
      ...strictWarnings(ruleOfTopic(state, name), from, to),
    ],
  };
}
