/** Writes a batch to the partition that Java's producer would choose, and reads the ends of the partitions. */
import { accepted, type Result, refused } from '../../../core/primitives/refusal.ts';
import { EXTERNAL_LIMITS } from '../port.ts';
import {
  type Batch,
  type BatchStored,
  type QueueTail,
  refuseUnconfirmed,
  type TailOrder,
  tailByOffsets,
} from '../send-and-tail.ts';
import type { AtPlace } from './access.ts';
import { causeOf } from './client/library.ts';
import { hashOfKey, produce } from './client/partitions.ts';
import { recordOf } from './client/records.ts';
import { lifeOf } from './search.ts';
import { openLog, readOrSkip } from './topic-log.ts';

export async function send(
  { client, place }: AtPlace,
  { messages, key, properties, turn }: Batch,
): Promise<Result<BatchStored>> {
  const partitions = await client.partitionsOf(place.topic);
  const queue = (key === undefined ? turn : hashOfKey(client.library, key)) % partitions.length;
  const chosen = partitions[queue];
  if (!chosen?.leader)
    return refused('noWritableGroup', `Partition ${queue} of topic ${place.topic} has no leader.`);
  const records = messages.map(({ id, body }) =>
    recordOf({ id, key: key ?? null, body: Buffer.from(body), properties }),
  );
  const [written] = await produce(client, [{ ...chosen, records }], {
    timeout: EXTERNAL_LIMITS.requestTimeoutMs,
  });
  return typeof written === 'number'
    ? accepted({ group: place.group, queue })
    : refuseUnconfirmed(causeOf(written));
}

export async function tail(at: AtPlace, order: TailOrder): Promise<Result<QueueTail[]>> {
  const log = await openLog(at.client, at.place.topic);
  const oldests = await log.offsetsAt('earliest');
  const extents = (await log.offsetsAt('now')).map((end, queue) => ({ oldest: oldests[queue] ?? 0, end }));
  return tailByOffsets(order, extents, async (queue, from, until) => {
    const { records, next, skipped } = await readOrSkip(log, queue, from, EXTERNAL_LIMITS.kafkaFetchBytes);
    const messages = records.slice(0, until - from).map((record) => {
      const { id, content } = lifeOf(at, queue, record);
      return { id, wallMs: record.wallMs, ...content };
    });
    return accepted({ messages, next: String(records[messages.length]?.offset ?? next), skipped });
  });
}
