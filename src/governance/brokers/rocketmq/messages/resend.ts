/**
 * Delivers a stored message again to one consumer group, through a retry topic of that group. A push consumer reads
 * `%RETRY%GROUP`. A POP consumer, which every client of the gRPC proxy is, reads `%RETRY%GROUP_TOPIC` instead. A broker
 * accepts a message for either, whether or not anybody reads it, so the group's way of reading has to be known first.
 */
import { accepted, type Result, refused } from '../../../../core/primitives/refusal.ts';
import {
  DEAD_LETTER_PREFIX,
  popRetryTopics,
  RETRY_PREFIX,
} from '../../../../core/state/rocketmq/topic-queries.ts';
import { ADMIN_REQUEST } from '../../../../rocketmq/wire/codes.ts';
import { decodeStored, type StoredMessage, SYS_FLAGS } from '../../../../rocketmq/wire/messages/stored.ts';
import type { ResendOrder } from '../../../topics/messages/views.ts';
import { RESENT_PROPERTY } from '../own-property.ts';
import { readExtents, updateGroup, updateTopic } from '../requests.ts';
import { sendRequest } from '../send-request.ts';
import { idOf, readQueue } from '../stored-messages.ts';
import { type AtSet, readingOf } from './at-set.ts';

/** Properties that would make a broker delay the copy, or take it for a part of a transaction. */
const NOT_RESENT =
  /^(DELAY|REAL_TOPIC|REAL_QID|TRAN_MSG|PGROUP|TIMER_.*|__STARTDELIVERTIME|WAIT|RECONSUME_TIME|POP_CK|1ST_POP_TIME)$/;

const refuseGroup = (why: string): Result<never> =>
  refused('invalidRequest', `Nothing was sent. ${why}`, { field: 'consumerGroup' });

async function popRetryTopic(at: AtSet, consumerGroup: string): Promise<Result<string>> {
  const { broker, place } = at;
  const [config, tables] = await Promise.all([
    broker.ask({ code: ADMIN_REQUEST.getBrokerConfig }),
    at.tables(),
  ]);
  if (!config.ok) return config;
  if (!tables.ok) return tables;
  // The copy has to go to the V1 retry topic, because brokers refuse a send to the V2 name, which contains a plus sign.
  // So check that the brokers still read the V1 topic.
  const lines = new Set(config.value.toString().split('\n'));
  if (lines.has('enableRetryTopicV2=true') && lines.has('retrieveMessageFromPopRetryTopicV1=false'))
    return refuseGroup(
      `${consumerGroup} reads by POP, and would get the copy only if the brokers of ${place.group} had retrieveMessageFromPopRetryTopicV1=true.`,
    );
  const [topic] = popRetryTopics(consumerGroup, place.topic);
  // The broker treats everything after `%RETRY%` as the name of a consumer group, and refuses the send unless that
  // group exists.
  const name = topic.slice(RETRY_PREFIX.length);
  const { groups, offsets } = tables.value;
  const oneQueue = {
    readQueueNums: 1,
    writeQueueNums: 1,
    perm: 6,
    topicSysFlag: 0,
    topicFilterType: 'SINGLE_TAG',
    order: false,
  };
  const firstOffset = { topic, consumerGroup, queueId: 0, commitOffset: 0 };
  for (const request of [
    ...(groups.has(name) ? [] : [updateGroup(name, undefined)]),
    // Create the retry topic and commit offset 0, as the broker does before its own first retry. Without the offset,
    // the copy would not count in any backlog.
    ...(offsets.has(`${topic}@${consumerGroup}`)
      ? []
      : [updateTopic(topic, oneQueue), { code: ADMIN_REQUEST.updateConsumerOffset, fields: firstOffset }]),
  ]) {
    const made = await broker.ask(request);
    if (!made.ok) return made;
  }
  return accepted(topic);
}

/**
 * Returns the retry topic from which the group would receive a resent message. Refuses if the group reads no retry
 * topic, or if the broker does not show which one it reads.
 */
export async function retryTopicOf(at: AtSet, consumerGroup: string): Promise<Result<string>> {
  const { broker, place } = at;
  const reading = await readingOf(at, consumerGroup);
  if (!reading.ok) return reading;
  const pushTopic = RETRY_PREFIX + consumerGroup;
  switch (reading.value) {
    case 'push':
      return accepted(pushTopic);
    case 'pop':
      return popRetryTopic(at, consumerGroup);
    case 'orderlyPop':
      return refuseGroup(
        `${consumerGroup} reads in order by POP (consumeMessageOrderly), and RocketMQ gives such a group nothing from a retry topic. Send the message to the topic again, or rewind the group.`,
      );
    case 'pushOrPop':
      return refuseGroup(
        `${consumerGroup} has read as a push consumer, but may read by POP now. If it is a push consumer, start a member first. Otherwise delete ${pushTopic} with \`mqadmin deleteTopic\`.`,
      );
    case 'unknown': {
      // A push consumer's retry topic is created when the consumer starts, but also with any group's first dead letter.
      // So the topic proves a push consumer only if there is no dead-letter topic.
      const [retry, dead] = await Promise.all([
        readExtents(broker, pushTopic),
        readExtents(broker, DEAD_LETTER_PREFIX + consumerGroup),
      ]);
      if (!retry.ok) return retry;
      if (!dead.ok) return dead;
      if (retry.value.size > 0 && dead.value.size === 0) return accepted(pushTopic);
      const why = `${consumerGroup} reads no retry topic on ${place.group}, so nothing was sent. A push consumer in clustering mode reads one once it runs, and a POP consumer once the broker has retried a message of ${place.topic} for it.`;
      return refused('unknownConsumerGroup', why, { field: 'consumerGroup' });
    }
  }
}

/** Writes a copy of the message into `retryTopic`. Consumers receive it under the name of its original topic. */
export async function sendAgain(
  { broker, place }: AtSet,
  message: Pick<StoredMessage, 'properties' | 'sysFlag' | 'flag' | 'bornWallMs' | 'body'>,
  consumerGroup: string,
  retryTopic: string,
): Promise<Result<unknown>> {
  const kept = [...message.properties].filter(([name]) => !NOT_RESENT.test(name));
  const request = sendRequest({
    producerGroup: consumerGroup,
    topic: retryTopic,
    queue: 0,
    sysFlag: message.sysFlag & (SYS_FLAGS.compressed | SYS_FLAGS.compressionType),
    bornWallMs: message.bornWallMs,
    flag: message.flag,
    properties: new Map([...kept, ['RETRY_TOPIC', place.topic], [RESENT_PROPERTY, 'true']]),
    body: message.body,
  });
  const storeId = await broker.readText('msgId', /^[\dA-F]{32,56}$/, request);
  if (!storeId.ok) return storeId;
  // While a group holds locks on queues, RocketMQ 5 stores its retries as dead letters, and still answers with success.
  // So read the copy back to see where it went. The returned id ends with the copy's offset in the commit log.
  const fields = { topic: retryTopic, offset: Number.parseInt(storeId.value.slice(-16), 16) };
  const stored = await broker.ask({ code: ADMIN_REQUEST.viewMessage, fields });
  if (!stored.ok)
    return refused('timedOut', `A copy was stored, but not read back. ${stored.refusal.message}`);
  return decodeStored(stored.value)[0]?.topic === DEAD_LETTER_PREFIX + consumerGroup
    ? refused(
        'invalidRequest',
        `${consumerGroup} consumes in order, so the broker has stored the copy as a new dead letter, and no member gets it. Drop that letter. Send the message to the topic again, or rewind the group.`,
        { field: 'consumerGroup' },
      )
    : stored;
}

export async function resendAtSet(
  at: AtSet,
  { id, queue, position, consumerGroup }: ResendOrder,
): Promise<Result<{ count: number }>> {
  const { broker, place } = at;
  const found = await readQueue(broker, place.topic, queue, Number.parseInt(position, 10), 1);
  if (!found.ok) return found;
  const [message] = found.value;
  if (message === undefined || idOf(message) !== id)
    return refused(
      'unknownRecord',
      `Queue ${queue} of ${place.topic} on ${place.group} no longer has message ${id} at ${position}. Nothing was sent.`,
    );
  const retryTopic = await retryTopicOf(at, consumerGroup);
  const sent = retryTopic.ok ? await sendAgain(at, message, consumerGroup, retryTopic.value) : retryTopic;
  return sent.ok ? accepted({ count: 1 }) : sent;
}
