/**
 * Sends a probe message to a RocketMQ master, and reads it back. It uses the topic that every broker makes under its
 * set's name, as `mqadmin sendMsgStatus` does. So nothing is created, and routes and registrations stay as they are.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Result, refused } from '../../../core/primitives/refusal.ts';
import type { AdminConnection } from '../../../rocketmq/client/admin-connection.ts';
import { ADMIN_REQUEST } from '../../../rocketmq/wire/codes.ts';
import { queueEntriesSchema } from '../../../rocketmq/wire/messages/admin.ts';
import { INSPECTION_LIMITS } from '../../topics/inspection/limits.ts';
import type { Attempt } from '../probe-attempt.ts';
import { sendRequest } from './send-request.ts';

const probeBody = (wallMs: number): Buffer => Buffer.from(`pollux probe ${wallMs}`);

/**
 * A broker refuses sends to its own topic if the set's name, such as `idc-a@orders`, is not valid for a topic. Every broker
 * has the topic `BenchmarkTest` too.
 */
export const probeTopicOf = (set: string): string => (/^[\w%|-]{1,127}$/.test(set) ? set : 'BenchmarkTest');

/** Succeeds only with SEND_OK, and returns the message's offset in its queue. */
export function sendProbe(master: AdminConnection, topic: string, wallMs: number): Promise<Result<number>> {
  const probe = { producerGroup: 'pollux-probe', topic, queue: 0, bornWallMs: wallMs, properties: new Map() };
  return master.readNumber('queueOffset', sendRequest({ ...probe, body: probeBody(wallMs) }));
}

/**
 * Sends a probe message, and reads it back by its position. A pull would leave a consumer group's offset at the master,
 * which in RocketMQ 5.5.0 keeps the slaves from copying any offsets.
 */
async function sendAndRead(master: AdminConnection, topic: string, wallMs: number, attempt: Attempt) {
  attempt.isSendUnanswered = true;
  const index = await sendProbe(master, topic, wallMs);
  attempt.isSendUnanswered = false;
  if (!index.ok) return index;
  const queue = { topic, queueId: 0 };
  // Wait until the broker has added the message to its consume queue, because consumers see it only then.
  while (!attempt.isOver) {
    const end = await master.readNumber('offset', { code: ADMIN_REQUEST.getMaxOffset, fields: queue });
    if (!end.ok) return end;
    if (end.value > index.value) break;
    await sleep(INSPECTION_LIMITS.pollMs + 2 * master.requests);
  }
  const entries = await master.read(queueEntriesSchema, {
    code: ADMIN_REQUEST.queryConsumeQueue,
    fields: { ...queue, index: index.value, count: 1 },
  });
  if (!entries.ok) return entries;
  const offset = entries.value.queueData[0]?.physicOffset ?? -1;
  const message = await master.ask({ code: ADMIN_REQUEST.viewMessage, fields: { topic, offset } });
  return !message.ok || message.value.includes(probeBody(wallMs))
    ? message
    : refused('brokerRefused', `The broker at ${master.address} returned another message than the probe.`);
}

export function probeBrokerSet(
  master: AdminConnection,
  set: string,
  wallMs: number,
  attempt: Attempt,
): Promise<Result<unknown>> {
  return attempt.timed(() => sendAndRead(master, probeTopicOf(set), Math.floor(wallMs), attempt));
}
