/** Turns the findings of one master's maintenance into alerts. */
import { aboutGroup } from '../../../core/alerts/subject.ts';
import type { StreamAlert } from '../../../core/leader/session-requests.ts';
import { commandFor } from '../../../core/primitives/command-line.ts';
import { takeFairly } from '../../../core/primitives/fair-limits.ts';
import { counted, runsText } from '../../../core/primitives/figure-text.ts';
import type { TopicName } from '../../../core/primitives/identifiers.ts';
import { groupBy, sum } from '../../../core/primitives/lists.ts';
import { sizeText } from '../../../core/primitives/size-text.ts';
import type { Ownership } from '../../../core/state/applications/ownership.ts';
import { findTopic } from '../../../core/state/queries.ts';
import type { BrokerGroup, Topic } from '../../../core/state/state.ts';
import type { TopicState } from '../../../core/state/topic-view.ts';
import type { InfoFields } from '../../../redis/info-report.ts';
import { partyOfAlert } from '../../topics/limited-alerts.ts';
import { ownerOf, queueCountOn } from './catalog.ts';
import { STREAM_LIMITS } from './limits.ts';
import { limitsOf, type RetentionHold, type RetentionResult } from './retention.ts';
import type { Stall } from './stalls.ts';
import type { UndeclaredQueues } from './undeclared.ts';

/** What the last round found for a topic that has Streams on this master. */
export type TopicFindings = Pick<RetentionResult, 'hold' | 'nearLimit'> & {
  readonly topic: Topic;
  readonly hasReaders: boolean;
  /** The topic's size on this master. It is measured only while memory is short, and is 0 otherwise. */
  readonly bytes: number;
  readonly deadLetters: readonly {
    readonly consumerGroup: string;
    readonly count: number;
    readonly bytes: number;
  }[];
};

export type ShortMemory = {
  readonly usedBytes: number;
  readonly limitBytes: number;
  /** The `maxmemory-policy`. Null without `maxmemory`: the limit is then the memory of the host. */
  readonly policy: string | null;
};

type Loss = { readonly topic: Topic; readonly messages: number };
export type VanishedLoss = Loss & { readonly isLowerBound: boolean };

type Findings = {
  readonly state: TopicState;
  readonly ownership: Ownership;
  readonly group: BrokerGroup;
  readonly topics: readonly TopicFindings[];
  /** All topics of this master, with Streams or without. */
  readonly declared: readonly Topic[];
  readonly undeclared: readonly UndeclaredQueues[];
  readonly dropped: readonly Loss[];
  readonly vanished: readonly VanishedLoss[];
  readonly memory: ShortMemory | null;
  readonly delayedBytes: number;
  readonly stalls: readonly Stall[];
  readonly heldMs: number;
  readonly failure: string | null;
};

/** The master's memory use and limit if the use is near the limit; otherwise null. */
export function shortMemoryOf(info: InfoFields): ShortMemory | null {
  const bytes = (name: string): number => Number(info.get(name) ?? 0);
  const usedBytes = bytes('used_memory') - bytes('mem_not_counted_for_evict');
  const limitBytes = bytes('maxmemory') || bytes('total_system_memory');
  const policy = bytes('maxmemory') > 0 ? (info.get('maxmemory_policy') ?? '') : null;
  return limitBytes > 0 && usedBytes >= STREAM_LIMITS.warningShare * limitBytes
    ? { usedBytes, limitBytes, policy }
    : null;
}

function named(state: TopicState, topic: Topic, consumerGroup: string): string {
  const owner = ownerOf(state, topic, consumerGroup);
  if (owner === null) return `${consumerGroup} (not declared)`;
  return `${consumerGroup} (${owner === '' ? 'no owner' : `owner: ${owner}`})`;
}

const holderText = (state: TopicState, topic: Topic, hold: RetentionHold | null): string =>
  hold === null || hold.consumerGroup === null
    ? 'No consumer group reads the topic.'
    : `Consumer group ${named(state, topic, hold.consumerGroup)} has not acknowledged the topic's oldest messages.`;

const heldText = (state: TopicState, topic: Topic, hold: RetentionHold): string =>
  `${holderText(state, topic, hold)} Start, resume or add consumers. Only if the group is abandoned, remove it from the topic: ${commandFor(topic, 'topic retention forget', hold.consumerGroup ?? 'CONSUMER-GROUP')}`;

function whyKept(state: TopicState, { topic, hold, hasReaders }: TopicFindings): string {
  if (!hasReaders)
    return `No consumer group reads it, so it is never trimmed. Start a consumer, or set a size limit, which drops unread messages: ${commandFor(topic, 'topic set', { 'max-bytes': 'SIZE' })}`;
  const { keepMs } = limitsOf(topic);
  if (hold !== null && hold.ageMs >= Math.min(keepMs, STREAM_LIMITS.laggingMs))
    return heldText(state, topic, hold);
  return `The topic keeps acknowledged messages for ${Math.round(keepMs / 1_000)} s. Shorten that time: ${commandFor(topic, 'topic set', { 'keep-acknowledged': 'TIME' })}`;
}

/** The alert's sentence about what takes the most memory: a topic, dead letters, delayed messages or other keys. */
function memoryReason({ state, topics, delayedBytes }: Findings, usedBytes: number): string {
  const users = [
    {
      bytes: delayedBytes,
      text: () => `Delayed messages take ${sizeText(delayedBytes)} until they are due.`,
    },
    ...topics.flatMap((one) => [
      {
        bytes: one.bytes,
        text: () => `Topic ${one.topic.name} takes ${sizeText(one.bytes)}. ${whyKept(state, one)}`,
      },
      ...one.deadLetters.map(({ consumerGroup, bytes }) => ({
        bytes,
        text: () =>
          `Dead letters of ${named(state, one.topic, consumerGroup)} take ${sizeText(bytes)}. List them: ${commandFor(one.topic, 'topic dead-letters list', consumerGroup)}`,
      })),
    ]),
  ];
  const knownBytes = sum(users.map(({ bytes }) => bytes));
  return knownBytes < STREAM_LIMITS.blamedShare * usedBytes
    ? `Declared topics take only ${sizeText(knownBytes)}; the rest is other keys, removed topics and buffers.`
    : users.reduce((largest, one) => (one.bytes > largest.bytes ? one : largest)).text();
}

function memoryText(findings: Findings): string | null {
  const { group, memory } = findings;
  if (memory === null) return null;
  const used = `${group.master} uses ${sizeText(memory.usedBytes)} of`;
  const setLimit = commandFor(group, 'group align', { set: 'maxmemory=BYTES' });
  const head =
    memory.policy === null
      ? `${used} its host's ${sizeText(memory.limitBytes)}, and has no limit (${setLimit} sets one).`
      : `${used} its maxmemory of ${sizeText(memory.limitBytes)}. Sends are refused near that limit (${setLimit} raises it).`;
  return `${head} ${memoryReason(findings, memory.usedBytes)}`;
}

/**
 * The alert text if the master is about to evict queues. Streams have no expiry, so the `volatile` policies leave
 * them alone.
 */
const evictionText = ({ group, memory }: Findings): string | null =>
  memory?.policy?.startsWith('allkeys') === true
    ? `${group.master} is near maxmemory, and its policy ${memory.policy} evicts whole queues with their unread messages. Make the master refuse writes instead: ${commandFor(group, 'group align', { set: 'maxmemory-policy=noeviction' })}`
    : null;

/**
 * Keeps up to `alertsPerName` alerts of one name. The applications that own their topics and consumer groups share that
 * limit. The last alert says how many were left out.
 */
function limited(all: readonly StreamAlert[], ownership: Ownership): StreamAlert[] {
  const alerts = takeFairly(all, STREAM_LIMITS.alertsPerName, (alert) => partyOfAlert(ownership, alert));
  const more = all.length - alerts.length;
  return alerts.map((alert) =>
    more > 0 && alert === alerts.at(-1)
      ? {
          ...alert,
          message: `${alert.message} ; ${more} more cases have no alert of their own. See all topics: pollux topic retention`,
        }
      : alert,
  );
}

function masterAlerts(findings: Findings): StreamAlert[] {
  const messages = [
    ['memoryNearLimit', memoryText(findings)],
    ['evictsQueues', evictionText(findings)],
    ['upkeepFails', findings.failure],
  ] as const;
  const subject = aboutGroup(findings.group.key);
  return messages.flatMap(([name, message]) => (message === null ? [] : { name, subject, message }));
}

/** Leaves out the queues that were declared after the scan last compared its findings with the state. */
function stillUndeclared({ state, group, undeclared }: Findings): UndeclaredQueues[] {
  return undeclared.flatMap((found) => {
    const topic = findTopic(state, group.cluster, found.topic);
    const declaredCount = topic === null ? 0 : queueCountOn(topic, group.key);
    const queues = found.queues.filter((queue) => queue >= declaredCount);
    return queues.length === 0 ? [] : { ...found, queues };
  });
}

/** Alerts for disagreements between the declared topics and the master's Streams. */
function mismatchAlerts(findings: Findings): StreamAlert[] {
  const { state, group, declared, vanished } = findings;
  const about = (topic: string) => ({ kind: 'topic', group: group.key, topic }) as const;
  const exists = (name: TopicName): boolean => findTopic(state, group.cluster, name) !== null;
  const declare = (name: TopicName, count: number): string => {
    const verb = exists(name) ? 'topic set' : 'topic add';
    return commandFor({ name, cluster: group.cluster }, verb, { queues: `${group.name}=${count}` });
  };
  const writeOnly = declared.flatMap(({ name, queues }) =>
    queues.flatMap((one) =>
      one.group === group.key && one.writeQueues > one.readQueues ? { name, ...one } : [],
    ),
  );
  return [
    ...stillUndeclared(findings).map(
      ({ topic, queues }): StreamAlert => ({
        name: 'undeclaredStreams',
        subject: about(topic),
        undeclaredTopic: exists(topic) ? undefined : topic,
        message: `${group.name} holds unread messages of topic ${topic} in queues that are not declared (${runsText(queues)}), so no consumer gets them. Declare those queues: ${declare(topic, Math.max(...queues) + 1)}`,
      }),
    ),
    ...writeOnly.map(
      ({ name, readQueues, writeQueues }): StreamAlert => ({
        name: 'writeOnlyQueues',
        subject: about(name),
        message: `Producers write to ${writeQueues} queues of topic ${name} on ${group.name}, and consumers read only ${readQueues}. Make consumers read all queues: ${declare(name, writeQueues)}`,
      }),
    ),
    ...vanished.map(
      ({ topic, messages, isLowerBound }): StreamAlert => ({
        name: 'messagesVanished',
        subject: about(topic.name),
        message: `Queues of topic ${topic.name} have vanished from ${group.name} with ${isLowerBound ? 'at least ' : ''}${counted(messages, 'message')}, unacknowledged ones among them. pollux did not delete them. Look for a FLUSHALL, FLUSHDB or DEL by another client, and for evicted_keys in the master's INFO.`,
      }),
    ),
  ];
}

function allAlerts(findings: Findings): StreamAlert[] {
  const { state, topics } = findings;
  const aboutTopic = ({ name }: Topic) =>
    ({ kind: 'topic', group: findings.group.key, topic: name }) as const;
  const aboutConsumerGroup = (topic: Topic, consumerGroup: string) =>
    ({ ...aboutTopic(topic), kind: 'consumerGroup', consumerGroup }) as const;
  const held = topics.flatMap(({ topic, hold }) =>
    hold?.consumerGroup && hold.ageMs >= limitsOf(topic).keepMs + findings.heldMs
      ? { topic, hold, consumerGroup: hold.consumerGroup }
      : [],
  );
  const most = STREAM_LIMITS.deadLettersForAlert;
  const piles = topics.flatMap(({ topic, deadLetters }) =>
    deadLetters
      .filter(({ count, bytes }) => count >= most.count || bytes >= most.bytes)
      .map((pile) => ({ topic, ...pile })),
  );
  return [
    ...masterAlerts(findings),
    ...mismatchAlerts(findings),
    ...held.map(
      ({ topic, hold, consumerGroup }): StreamAlert => ({
        name: 'retentionHeld',
        subject: aboutConsumerGroup(topic, consumerGroup),
        message: `Topic ${topic.name} cannot be trimmed. ${heldText(state, topic, hold)}`,
      }),
    ),
    ...topics
      .filter(({ nearLimit }) => nearLimit !== null)
      .map(
        ({ topic, hold, nearLimit }): StreamAlert => ({
          name: 'retentionNearLimit',
          subject: aboutTopic(topic),
          message: `Topic ${topic.name} is reaching its ${nearLimit} limit, beyond which unread messages are dropped. ${holderText(state, topic, hold)} Start, resume or add consumers, or raise the limit: ${commandFor(topic, 'topic set', nearLimit === 'age' ? { 'max-age': 'TIME' } : { 'max-bytes': 'SIZE' })}`,
        }),
      ),
    ...findings.dropped.map(
      ({ topic, messages: count }): StreamAlert => ({
        name: 'messagesDropped',
        subject: aboutTopic(topic),
        message: `The retention limit of topic ${topic.name} has dropped ${count} of its unacknowledged messages. See which consumer group lags: ${commandFor(topic, 'flows')}`,
      }),
    ),
    ...findings.stalls.map(
      ({ topic, consumerGroup, message }): StreamAlert => ({
        name: 'queueStalled',
        subject: aboutConsumerGroup(topic, consumerGroup),
        message,
      }),
    ),
    ...piles.map(
      ({ topic, consumerGroup, count }): StreamAlert => ({
        name: 'deadLettersPileUp',
        subject: aboutConsumerGroup(topic, consumerGroup),
        message: `Consumer group ${named(state, topic, consumerGroup)} has ${count} dead letters of topic ${topic.name}. Read their reasons, then resend or drop them: ${commandFor(topic, 'topic dead-letters list', consumerGroup)}`,
      }),
    ),
  ];
}

export const alertsOf = (findings: Findings): StreamAlert[] =>
  [...groupBy(allAlerts(findings), ({ name }) => name).values()].flatMap((alike) =>
    limited(alike, findings.ownership),
  );
