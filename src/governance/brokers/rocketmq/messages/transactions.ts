/**
 * Finds out what became of a transactional message that has not appeared in its topic. A broker keeps such a message in
 * the half topic, and stores it there again each time that it asks the producer. The end of a transaction is a record
 * in the op topic, with the offset of one of those copies.
 */
import { SEARCH_LIMITS } from '../../../../core/primitives/message-life.ts';
import { accepted, type Result } from '../../../../core/primitives/refusal.ts';
import { ADMIN_REQUEST } from '../../../../rocketmq/wire/codes.ts';
import type { StoredMessage } from '../../../../rocketmq/wire/messages/stored.ts';
import type { MessageFate } from '../../../topics/messages/fates.ts';
import { readIndex, readQueue, uniqueKeyOf } from '../stored-messages.ts';
import type { AtSet } from './at-set.ts';

export const HALF_TOPIC = 'RMQ_SYS_TRANS_HALF_TOPIC';
const OP_TOPIC = 'RMQ_SYS_TRANS_OP_HALF_TOPIC';
/**
 * The key of the offsets of the broker's transaction checker. Its offset moves past a half message once the transaction
 * has ended, or the message has been stored again.
 */
export const CHECKER = `${HALF_TOPIC}@CID_RMQ_SYS_TRANS`;

/** `fate` has no values for transactions, so each state uses the closest one, and `transaction` has the exact state. */
const FATES = {
  open: {
    fate: 'delayed',
    transaction: 'open',
    fateText: 'Its transaction is open. Consumers get it only after its producer has committed it.',
  },
  undetermined: {
    fate: 'delayed',
    transaction: 'open',
    fateText:
      "Its transaction is not committed. It is open, unless it was rolled back since the broker's last check.",
  },
  rolledBack: {
    fate: 'removed',
    transaction: 'rolledBack',
    fateText:
      'Its transaction was rolled back, or the broker gave it up after its last check. No consumer gets it.',
  },
} as const satisfies Record<string, MessageFate>;

async function copiesIn(
  { broker }: AtSet,
  topic: string,
  half: StoredMessage,
): Promise<Result<StoredMessage[]>> {
  const found = await readIndex(broker, topic, uniqueKeyOf(half));
  return found.ok ? accepted(found.value.filter((one) => uniqueKeyOf(one) === uniqueKeyOf(half))) : found;
}

async function fateUnlessCommitted(at: AtSet, half: StoredMessage): Promise<Result<MessageFate>> {
  // Read the checker's offset before the half messages. In the other order, a transaction check in between could add a
  // copy that is missed here.
  const tables = await at.tables();
  if (!tables.ok) return tables;
  const copies = await copiesIn(at, HALF_TOPIC, half);
  if (!copies.ok) return copies;
  const newest = copies.value.at(-1) ?? half;
  if ((tables.value.offsets.get(CHECKER)?.get(String(newest.queue)) ?? 0) > newest.queueOffset)
    return accepted(FATES.rolledBack);
  const queue = { topic: OP_TOPIC, queueId: newest.queue };
  const [start, end] = await Promise.all([
    at.broker.readNumber('offset', {
      code: ADMIN_REQUEST.searchOffset,
      fields: { ...queue, timestamp: newest.storedWallMs },
    }),
    at.broker.readNumber('offset', { code: ADMIN_REQUEST.getMaxOffset, fields: queue }),
  ]);
  if (!start.ok || !end.ok) return accepted(FATES.undetermined);
  const count = Math.min(end.value - start.value, SEARCH_LIMITS.transactionRecords);
  const records =
    count > 0 ? await readQueue(at.broker, OP_TOPIC, newest.queue, start.value, count) : accepted([]);
  if (!records.ok) return accepted(FATES.undetermined);
  const ended = new Set(records.value.flatMap(({ body }) => body.toString().split(',')));
  if ([half, ...copies.value].some(({ queueOffset }) => ended.has(String(queueOffset))))
    return accepted(FATES.rolledBack);
  return accepted(start.value + count < end.value ? FATES.undetermined : FATES.open);
}

/**
 * Returns the state of a transaction, or null if it is committed. The op topic does not distinguish a commit from a
 * rollback, so the last step looks for the message in its real topic.
 */
export async function transactionFate(at: AtSet, half: StoredMessage): Promise<Result<MessageFate | null>> {
  const fate = await fateUnlessCommitted(at, half);
  const committed = await copiesIn(at, at.place.topic, half);
  if (!committed.ok) return committed;
  return committed.value.length > 0 ? accepted(null) : fate;
}
