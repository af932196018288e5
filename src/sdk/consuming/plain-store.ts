/**
 * A `QueueStore` for a Redis user that may not run scripts. It uses only the plain commands of Streams, and
 * delivers every message at least once. Queue ownership (the generation, a fencing token) is not checked, and attempts
 * are counted in memory.
 */
import { CUT_FIELDS, cutKey, ONLY_FOR_FIELD } from '../../core/streams/keys.ts';
import type { BrokerReply, TimePort } from '../ports.ts';
import { decodeMessage } from '../stream-message.ts';
import { CONSUMER_LIMITS } from './limits.ts';
import type {
  Attempts,
  Claim,
  ClaimAnswer,
  Claimant,
  FetchedEntry,
  Pending,
  QueueHold,
  QueueStore,
  Renewal,
  Take,
  TakenEntries,
} from './queue-store.ts';
import { isRefusal, listOf, type TimedLink } from './waiting.ts';

const LAST_SEQUENCE = 2n ** 64n - 1n;

function idBefore(entryId: string): string {
  const [ms = 0n, sequence = 0n] = entryId.split('-').map(BigInt);
  return sequence > 0n ? `${ms}-${sequence - 1n}` : `${ms - 1n}-${LAST_SEQUENCE}`;
}

const idOf = (entry: BrokerReply | undefined): string => String(listOf(entry)[0] ?? '0');

function fieldOf(reply: BrokerReply, name: string): string | undefined {
  const words = listOf(reply).map(String);
  return words.find((_, at) => at % 2 === 1 && words[at - 1] === name);
}

export class PlainStore implements QueueStore {
  readonly #link: TimedLink;
  readonly #group: string;
  readonly #member: string;
  readonly #time: TimePort;
  /** The attempt counts of the pending entries of claimed queues, by Stream and entry id. */
  readonly #notes = new Map<string, Map<string, Attempts & { readonly atMs: number }>>();
  #maySeeCuts = true;

  constructor(link: TimedLink, { consumerGroup, member }: Claimant, time: TimePort) {
    this.#link = link;
    this.#group = consumerGroup;
    this.#member = member;
    this.#time = time;
  }

  claim(claims: readonly Claim[]): Promise<readonly ClaimAnswer[]> {
    return Promise.all(
      claims.map(async (claim): Promise<ClaimAnswer> => {
        this.#notes.set(claim.stream, new Map());
        const groupMadeAt = await this.#makeGroup(claim);
        return { was: 'own', generation: claim.lowestGeneration, groupMadeAt };
      }),
    );
  }

  async renew(renewals: readonly Renewal[]): Promise<readonly boolean[]> {
    try {
      for (const { stream, entryIds } of renewals)
        if (entryIds.length > 0)
          await this.#link.call(['XCLAIM', stream, this.#group, this.#member, 0, ...entryIds, 'JUSTID']);
    } catch (error) {
      if (!isRefusal(error, /^NOPERM/)) throw error;
    }
    return renewals.map(() => true);
  }

  async adopt({ stream }: QueueHold, idleMs: number): ReturnType<QueueStore['adopt']> {
    const found = { adopted: 0, trimmed: 0, others: 0 };
    let cursor = '0-0';
    do {
      const command = ['XAUTOCLAIM', stream, this.#group, this.#member, idleMs, cursor, 'JUSTID'];
      const [next, adopted, trimmed] = listOf(await this.#link.call(command));
      found.adopted += listOf(adopted).length;
      found.trimmed += listOf(trimmed).length;
      cursor = String(next);
    } while (cursor !== '0-0');
    return found;
  }

  async pending({ stream }: QueueHold, afterId: string): Promise<readonly Pending[]> {
    const entries = await this.#read(stream, CONSUMER_LIMITS.idsPerCall, afterId);
    const nowMs = this.#time.now().monotonicMs;
    return entries.map(idOf).map((entryId) => {
      const { attempts = 0, atMs = nowMs } = this.#notes.get(stream)?.get(entryId) ?? {};
      return { entryId, attempts, isOpen: false, idleMs: nowMs - atMs };
    });
  }

  async take({ stream }: QueueHold, { acknowledged, again, count, isOrdered }: Take): Promise<TakenEntries> {
    if (acknowledged.length > 0) await this.#link.call(['XACK', stream, this.#group, ...acknowledged]);
    for (const entryId of acknowledged) this.#notes.get(stream)?.delete(entryId);
    const readAgain = async (entryId: string): Promise<readonly BrokerReply[]> =>
      (await this.#read(stream, 1, idBefore(entryId))).filter((entry) => idOf(entry) === entryId);
    const isNew = again.length === 0 && count > 0;
    const allowed = isNew && isOrdered ? await this.#countBeforeCut(stream, count) : count;
    const found =
      isNew && allowed > 0
        ? await this.#read(stream, allowed, '>')
        : (await Promise.all(again.map(readAgain))).flat();
    const entries = found.map((entry) => this.#entryOf(entry));
    return {
      entries,
      rest: [],
      trimmed: 0,
      state: allowed < count ? 'blocked' : found.length < count ? 'drained' : 'more',
      newestId: null,
    };
  }

  async note({ stream }: QueueHold, notes: readonly Attempts[]): Promise<readonly string[]> {
    const atMs = this.#time.now().monotonicMs;
    for (const note of notes) this.#notes.get(stream)?.set(note.entryId, { ...note, atMs });
    return [];
  }

  async putAside(): Promise<'unable'> {
    return 'unable';
  }

  /** This user may lack the rights to look and to write the note, so the consumer group's absence is taken for the Stream's. */
  async noteDeletion(): Promise<boolean> {
    return true;
  }

  async release({ stream }: QueueHold): Promise<void> {
    this.#notes.delete(stream);
  }

  /**
   * How many of the next `count` entries may be read. After a change of an ordered topic's queues, a consumer group
   * must pause at a recorded entry id (the cut). If the Redis user may not read that id, all entries may be read.
   */
  async #countBeforeCut(stream: string, count: number): Promise<number> {
    if (!this.#maySeeCuts) return count;
    try {
      const fields = [CUT_FIELDS.id, CUT_FIELDS.passedPrefix + this.#group];
      const [cut, passed] = listOf(await this.#link.call(['HMGET', cutKey(stream), ...fields]));
      if (cut === null || passed !== null) return count;
      const groups = listOf(await this.#link.call(['XINFO', 'GROUPS', stream]));
      const own = groups.find((group) => fieldOf(group, 'name') === this.#group);
      if (own === undefined) return count;
      const after = `(${fieldOf(own, 'last-delivered-id')}`;
      return listOf(await this.#link.call(['XRANGE', stream, after, String(cut), 'COUNT', count])).length;
    } catch (error) {
      if (!isRefusal(error, /^NOPERM/)) throw error;
      this.#maySeeCuts = false;
      return count;
    }
  }

  async #makeGroup({ stream, start }: Claim): Promise<string | null> {
    const newestBefore = [
      'XREVRANGE',
      stream,
      start.kind === 'at' ? Math.max(0, start.ms - 1) : '+',
      '-',
      'COUNT',
      1,
    ];
    const fromId = start.kind === 'first' ? '0' : idOf(listOf(await this.#link.call(newestBefore))[0]);
    try {
      await this.#link.call(['XGROUP', 'CREATE', stream, this.#group, fromId, 'MKSTREAM']);
      return fromId;
    } catch (error) {
      if (isRefusal(error, /^BUSYGROUP/)) return null;
      throw error;
    }
  }

  async #read(stream: string, count: number, afterId: string): Promise<readonly BrokerReply[]> {
    const command = [
      'XREADGROUP',
      'GROUP',
      this.#group,
      this.#member,
      'COUNT',
      count,
      'STREAMS',
      stream,
      afterId,
    ];
    const [found] = listOf(await this.#link.call(command));
    return listOf(listOf(found)[1]);
  }

  #entryOf(entry: BrokerReply): FetchedEntry {
    const fields = listOf(listOf(entry)[1]).filter((field) => Buffer.isBuffer(field));
    const isForAnother = fields.some(
      (name, at) => at % 2 === 0 && String(name) === ONLY_FOR_FIELD && String(fields[at + 1]) !== this.#group,
    );
    return {
      entryId: idOf(entry),
      message: isForAnother ? 'forAnotherGroup' : (decodeMessage(fields) ?? 'malformed'),
      bytes: fields.reduce((sum, field) => sum + field.length, 0),
    };
  }
}
