/**
 * Finds the first message that a consumer group has not read, for the age of its backlog. That costs the broker a whole batch,
 * often from disk or remote storage. The offset of a stopped or abandoned group stays for days, so the result is remembered.
 */
import { EXTERNAL_LIMITS } from '../port.ts';
import type { Partition } from './client/kafka-client.ts';
import { readOrSkip, type TopicLog } from './topic-log.ts';

const MEMORY_LIMITS = {
  entries: 20_000,
  /** The cache is cleared this often, because compaction may have removed a cached message. */
  keptMs: 600_000,
} as const;

/**
 * The offset and timestamp of the first unread message. If none was found, `wallMs` is null, and `offset` is where the
 * search stopped.
 */
export type FirstMessage = { readonly offset: number; readonly wallMs: number | null };
type Range = { readonly from: number; readonly end: number };

/** Fetches the first message in the range, skipping transaction markers and aborted records. */
async function fetchFirst(
  log: Pick<TopicLog, 'read'>,
  partition: number,
  { from, end }: Range,
): Promise<FirstMessage> {
  let offset = from;
  for (let fetches = 0; fetches < EXTERNAL_LIMITS.kafkaSkipFetches && offset < end; fetches += 1) {
    // The fetch fails if retention has removed the record by now. That is ignored, and only leaves the backlog's age
    // unknown.
    const read = await readOrSkip(
      log,
      partition,
      offset,
      fetches === 0 ? 1 : EXTERNAL_LIMITS.kafkaFetchBytes,
    ).catch(() => null);
    if (read === null || read.next === offset) break;
    if (read.skipped !== undefined) return { offset, wallMs: read.wallMs };
    const [record] = read.records;
    if (record !== undefined && record.offset < end) return { offset: record.offset, wallMs: record.wallMs };
    offset = read.next;
  }
  return { offset: Math.min(offset, end), wallMs: null };
}

export class FirstMessages {
  readonly #known = new Map<string, FirstMessage>();
  #clearedMs = performance.now();

  async find(
    log: Pick<TopicLog, 'read'>,
    { topicId, partition, leaderEpoch }: Pick<Partition, 'topicId' | 'partition' | 'leaderEpoch'>,
    { from, end }: Range,
  ): Promise<FirstMessage> {
    if (from >= end) return { offset: end, wallMs: null };
    if (
      this.#known.size >= MEMORY_LIMITS.entries ||
      performance.now() - this.#clearedMs > MEMORY_LIMITS.keptMs
    ) {
      this.#known.clear();
      this.#clearedMs = performance.now();
    }
    // The key includes the leader epoch, because after an unclean election another message can have the same offset.
    const key = `${topicId} ${partition} ${leaderEpoch} ${from}`;
    const known = this.#known.get(key);
    if (known !== undefined && known.wallMs !== null && known.offset < end) return known;
    const found = await fetchFirst(log, partition, { from: known?.offset ?? from, end });
    this.#known.set(key, found);
    return found;
  }
}
