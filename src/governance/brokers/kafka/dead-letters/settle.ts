/** Resends or drops dead letters. It sends first and records afterwards, so a failure may repeat a message but loses none. */

import { accepted, type Result, refused } from '../../../../core/primitives/refusal.ts';
import type { Command } from '../../../../core/state/command.ts';
import { withSettled } from '../../../../core/state/settled-offsets.ts';
import type { SettleAction } from '../../../topics/messages/dead-letters.ts';
import type { Counted } from '../../../topics/messages/views.ts';
import { refuseUnknownLetter, settleByPlace } from '../../dead-letters.ts';
import type { HostNode } from '../../host.ts';
import { EXTERNAL_LIMITS, type Subscription } from '../../port.ts';
import type { At, AtPlace } from '../access.ts';
import type { Original } from '../client/letters.ts';
import { bytesOf } from '../client/records.ts';
import { type LetterLog, offsetOf, openLetterLog, refuseUndeclared } from './letter-log.ts';
import { checkResendable, readOriginal, refuseFailedWrite, writeCopies } from './resend.ts';

type Order = {
  readonly node: Pick<HostNode, 'propose'>;
  readonly of: Subscription;
  readonly action: SettleAction;
  readonly ids: readonly string[];
};

/** The part of a request that concerns one Kafka cluster. Its `ids` are sorted by offset. */
type Settling = Order & { readonly here: AtPlace; readonly log: LetterLog };

/**
 * Returns the message of a dead letter. To resend a truncated letter, the whole message is read from the original
 * topic.
 */
async function messageOf({ of, action, here, log }: Settling, id: string): Promise<Result<Original>> {
  const letter = await log.find(id);
  if (letter === undefined) return refuseUnknownLetter(of, id);
  if (letter.cutFromBytes === null || action === 'drop') return accepted(letter.original);
  const { queue, offset, bornWallMs } = letter.original;
  const whole = offset === null ? null : await readOriginal(here, queue, offset);
  // Compare the timestamps, because a topic that was deleted and created again has another record at that offset.
  return whole?.bornWallMs === bornWallMs
    ? accepted(whole)
    : refused(
        'unknownRecord',
        `Dead letter ${id} has only the beginning of its message, and topic ${of.topic} no longer has the whole. It can only be dropped.`,
      );
}

/** The command that records these letters as settled, or the refusal that it would get for lack of room. */
function settlingCommandOf(
  { of: { consumerGroup }, here, log }: Settling,
  ids: readonly string[],
): Result<Command> {
  const { topicId, oldest, settled } = log;
  const { key } = here.external;
  const added = { offsets: ids.map(offsetOf), oldest };
  const united = withSettled(settled, added);
  if (!united.ok) return united;
  return accepted({ type: 'externalCluster.addSettled', key, consumerGroup, topicId, ...added });
}

async function noteSettled(settling: Settling, ids: readonly string[]): Promise<Result<unknown>> {
  const command = settlingCommandOf(settling, ids);
  return command.ok ? settling.node.propose(command.value) : command;
}

/**
 * Reads the dead letters a second time, batch by batch. They are not kept from the first reading, because the letters
 * of one request can take hundreds of megabytes.
 */
async function* batchesOf(settling: Settling): AsyncGenerator<Original[]> {
  let batch: Original[] = [];
  let bytes = 0;
  for (const id of settling.ids) {
    const message = await messageOf(settling, id);
    if (!message.ok) throw new Error(message.refusal.message);
    const ownBytes = bytesOf(message.value.record);
    if (batch.length > 0 && bytes + ownBytes > EXTERNAL_LIMITS.kafkaBatchBytes / 2) {
      yield batch;
      batch = [];
      bytes = 0;
    }
    batch.push(message.value);
    bytes += ownBytes;
  }
  yield batch;
}

async function resend(settling: Settling): Promise<Result<unknown>> {
  const { of, here, ids } = settling;
  const resendable = await checkResendable(here, of.consumerGroup);
  if (!resendable.ok) return resendable;
  let count = 0;
  try {
    for await (const batch of batchesOf(settling)) {
      await writeCopies(here, of.consumerGroup, batch);
      count += batch.length;
    }
  } catch (error) {
    if (count > 0) await noteSettled(settling, ids.slice(0, count));
    return refuseFailedWrite(error, count);
  }
  const noted = await noteSettled(settling, ids);
  return noted.ok
    ? noted
    : refused(
        'timedOut',
        `${noted.refusal.message} The letters were resent, but may still be listed. Drop those, or they would be sent twice.`,
      );
}

/**
 * Resends or drops the dead letters at one cluster. It first checks that all of them exist, so an unknown id changes
 * nothing.
 */
async function settleAt(here: AtPlace, order: Order): Promise<Result<unknown>> {
  const { consumerGroup, topic } = order.of;
  if (!here.facts.declaredGroups.includes(consumerGroup)) return refuseUndeclared(consumerGroup, topic);
  const ids = order.ids.toSorted((one, other) => offsetOf(one) - offsetOf(other));
  const settling = { ...order, ids, here, log: await openLetterLog(here, consumerGroup) };
  for (const id of ids) {
    const found = await messageOf(settling, id);
    if (!found.ok) return found;
  }
  const command = settlingCommandOf(settling, ids);
  if (!command.ok) return command;
  return order.action === 'resend' ? resend(settling) : noteSettled(settling, ids);
}

export function settleLetters(at: At, order: Order): Promise<Result<Counted>> {
  return settleByPlace(order.ids, async (ids, cluster) => {
    const place = order.of.places.find(({ group }) => group === cluster);
    if (place === undefined) return refuseUnknownLetter(order.of, ids[0] ?? '');
    return at(place, (here) => settleAt(here, { ...order, ids }));
  });
}
