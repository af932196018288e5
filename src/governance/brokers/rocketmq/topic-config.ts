/** The configuration that a topic should have at a master, given its declaration and what the master holds. */
import { type Result, refused } from '../../../core/primitives/refusal.ts';
import { type DeclaredTopic, PERMISSION_BITS } from '../../../core/state/rocketmq/broker-set-state.ts';
import type { ListedTopicConfig } from '../../../rocketmq/wire/messages/admin.ts';
import type { HostedTopic } from '../../topics/sdk-topics.ts';

/**
 * The proxy refuses a message whose type differs from its topic's. A topic of type MIXED accepts plain, ordered and
 * delayed messages.
 */
const MIXED_TYPE = { 'message.type': 'MIXED' } as const;

export const PLAIN_TOPIC = { topicSysFlag: 0, topicFilterType: 'SINGLE_TAG', order: false } as const;

/**
 * The configuration to send; null if the master already has the topic as declared. Read queues are never
 * lowered here, because they may hold messages: only a queue change does that.
 */
export function declaredChange(
  declared: DeclaredTopic,
  held: ListedTopicConfig | undefined,
): ListedTopicConfig | null {
  const { readQueues = 0, writeQueues = 0 } = declared.queues[0] ?? {};
  const wanted = Object.entries(declared.attributes).map(
    ([name, value]) => [name.replace(/^\+/, ''), value] as const,
  );
  // RocketMQ 4 has no topic attributes. They are not compared there, or the topic would be updated in every round.
  const added = wanted.filter(
    ([name, value]) => held === undefined || (held.attributes && held.attributes[name] !== value),
  );
  const config = {
    ...(held ?? PLAIN_TOPIC),
    readQueueNums: Math.max(readQueues, held?.readQueueNums ?? 0),
    writeQueueNums: writeQueues,
    perm: ((held?.perm ?? 0) & ~PERMISSION_BITS.readWrite) | PERMISSION_BITS[declared.permission],
    order: declared.order || held?.order === true,
    attributes: Object.fromEntries(added),
  };
  const isSame = (['readQueueNums', 'writeQueueNums', 'perm', 'order'] as const).every(
    (field) => held?.[field] === config[field],
  );
  return isSame && added.length === 0 ? null : config;
}

/**
 * Adds the type MIXED to a topic that has no message type. Without a type, a proxy accepts only plain messages, and
 * refuses the SDK's ordered and delayed ones.
 */
export function withMixedType(declared: DeclaredTopic, held: ListedTopicConfig | undefined): DeclaredTopic {
  const names = Object.keys({ ...held?.attributes, ...declared.attributes });
  return names.some((name) => /^\+?message\.type$/.test(name))
    ? declared
    : { ...declared, attributes: { ...declared.attributes, ...MIXED_TYPE } };
}

export const permissionOf = (isWritable: boolean): number =>
  isWritable ? PERMISSION_BITS.readWrite : PERMISSION_BITS.read;

/** The same as `declaredChange`, for a topic of an external cluster. A topic that exists keeps its number of queues. */
export function hostedChange(
  { queues, isWritable }: HostedTopic,
  held: ListedTopicConfig | undefined,
): ListedTopicConfig | null {
  if (held === undefined) {
    const perm = permissionOf(isWritable ?? true);
    return { ...PLAIN_TOPIC, readQueueNums: queues, writeQueueNums: queues, perm, attributes: MIXED_TYPE };
  }
  const perm = isWritable === null ? held.perm : permissionOf(isWritable);
  const isMixed = held.attributes?.['message.type'] === MIXED_TYPE['message.type'];
  // The broker keeps the attributes that a request omits, and refuses some, such as `queue.type`, even if unchanged.
  return isMixed && perm === held.perm ? null : { ...held, perm, attributes: isMixed ? null : MIXED_TYPE };
}

export const refuseAbsent = (topic: string): Result<never> =>
  refused('unknownTopic', `The master has no topic ${topic} yet.`);
