/** Reads one topic at one Redis master for a search: its entries, and what its consumer groups have done with one. */
import { z } from 'zod';
import { type DeliveryStatus, SEARCH_LIMITS } from '../../../../core/primitives/message-life.ts';
import { accepted, type Result } from '../../../../core/primitives/refusal.ts';
import { SETTLED_LETTERS_KEPT } from '../../../../core/streams/dead-letters.ts';
import { delayedKeys } from '../../../../core/streams/delayed.ts';
import {
  DEAD_LETTER_FIELDS,
  deadLettersKey,
  failureField,
  ONLY_FOR_FIELD,
  ownerKey,
  queueOfKey,
  settledLettersKey,
  streamKey,
} from '../../../../core/streams/keys.ts';
import { OWNER_CONSUMER } from '../../../../core/streams/ownership-scripts.ts';
import { SCAN_DELAYED_SCRIPT, SCAN_SCRIPT, TAIL_SCRIPT } from '../../../../core/streams/search-scripts.ts';
import type { RedisCommand } from '../../../../redis/connections.ts';
import { delivery, deliveryOnStreams, type StreamEvidence } from '../../../topics/messages/fates.ts';
import { type Wanted, wantedOf } from '../../../topics/messages/steps.ts';
import type { PlaceFacts, StreamsTask } from '../../host.ts';
import type { SearchPace } from '../../search-pace.ts';
import { consumerGroupsOn, type FoundStream, findStreams } from '../catalog.ts';
import { allOf, integerReply, script, textReply, wallMsOf } from '../master-session.ts';
import type { OpenMaster } from '../sample.ts';
import {
  countOf,
  idOfDelayed,
  type ParsedStreamEntry,
  partsOfDelayed,
  textOf,
  wantedEntry,
} from './entries.ts';
import { askMetered } from './metering.ts';

const scanReply = z.tuple([
  integerReply,
  z.string(),
  z.array(z.tuple([integerReply, z.string(), integerReply, z.array(z.string())])),
]);
const tailReply = z.array(z.tuple([z.string(), integerReply, z.array(z.string())]));
const pendingReply = z.array(z.tuple([z.string(), textReply, integerReply, integerReply]));
const textsReply = z.array(textReply.nullable());
const membersReply = z.tuple([z.string(), z.array(z.string())]);

/** A connection to a master on which searches are rate-limited. */
export type PacedMaster = OpenMaster & { readonly pace: SearchPace };

type Scan = {
  readonly from: string;
  readonly until: string;
  readonly after: string;
  readonly wanted: Wanted;
  readonly limit: number;
};

/**
 * The result of one scan over several keys. An entry's `queue` is the index of its key in that list. `finished` keys
 * were read completely, and the next key continues after the id `last`.
 */
type Scanned = { readonly finished: number; readonly last: string; readonly entries: ParsedStreamEntry[] };

/** `score` is the due time, in microseconds of the master's clock. */
export type DelayedEntry = ParsedStreamEntry & { readonly score: string };

/**
 * A scan of delayed messages. It skips the first `seen` members that have the score `from`, because the previous scan
 * has read them.
 */
type DelayedScan = Omit<Scan, 'after'> & { readonly seen: string };

const needlesOf = (wanted: Wanted): string[] => [
  wanted?.text ?? '',
  wanted?.byContent ? wanted.text : '',
  wanted?.traceId ? `-${wanted.traceId}-` : '',
  wanted?.inBodies ? wanted.text : '',
];

export class StreamReader {
  readonly #master: PacedMaster;
  readonly #of: StreamsTask['topics'][number];
  readonly #facts: PlaceFacts;
  #streams: Promise<Result<FoundStream[]>> | null = null;

  constructor(master: PacedMaster, of: StreamsTask['topics'][number], facts: PlaceFacts) {
    this.#master = master;
    this.#of = of;
    this.#facts = facts;
  }

  async scan(keys: readonly string[], { from, until, after, wanted, limit }: Scan): Promise<Result<Scanned>> {
    const values = [from, until, after === '' ? from : `(${after}`, ...needlesOf(wanted), String(limit)];
    const answer = await this.#paced(script(SCAN_SCRIPT, keys, values), scanReply);
    if (!answer.ok) return answer;
    const [finished, last, rows] = answer.value;
    return accepted({
      finished,
      last,
      entries: rows.map(([queue, entryId, bodyBytes, fields]) => ({ queue, entryId, bodyBytes, fields })),
    });
  }

  async tail(queue: number, after: string, count: number): Promise<Result<ParsedStreamEntry[]>> {
    const { cluster, name } = this.#of.topic;
    const rows = await this.#paced(
      script(TAIL_SCRIPT, [streamKey(cluster, name, queue)], [after, String(count)]),
      tailReply,
    );
    return rows.ok
      ? accepted(rows.value.map(([entryId, bodyBytes, fields]) => ({ queue, entryId, bodyBytes, fields })))
      : rows;
  }

  /** The entry with this id, if the queue still has it. */
  async entryAt(queue: number, entryId: string): Promise<Result<ParsedStreamEntry | null>> {
    const { cluster, name } = this.#of.topic;
    const found = await this.scan([streamKey(cluster, name, queue)], {
      from: entryId,
      until: entryId,
      after: '',
      wanted: null,
      limit: 1,
    });
    return found.ok ? accepted(found.value.entries.map((entry) => ({ ...entry, queue }))[0] ?? null) : found;
  }

  async consumerGroups(): Promise<Result<string[]>> {
    const streams = await this.#foundStreams();
    return streams.ok
      ? accepted([...new Set([...this.#of.declaredGroups, ...consumerGroupsOn(streams.value)])].sort())
      : streams;
  }

  /** The wanted dead letters of a consumer group, from a time on. Their number is bounded when they are written. */
  async deadLetters(
    consumerGroup: string,
    wanted: Wanted,
    from: string,
  ): Promise<Result<ParsedStreamEntry[]>> {
    const { cluster, name } = this.#of.topic;
    const letters: ParsedStreamEntry[] = [];
    for (let after = ''; ; ) {
      const limit = SEARCH_LIMITS.messagesPerAnswer - letters.length;
      const page = await this.scan([deadLettersKey(cluster, name, consumerGroup)], {
        from,
        until: '+',
        after,
        wanted,
        limit,
      });
      if (!page.ok) return page;
      letters.push(...page.value.entries);
      after = page.value.last;
      if (after === '' || page.value.entries.length >= limit) return accepted(letters);
    }
  }

  /** One slice of the delayed messages, the earliest first. `next` is null at the end. */
  async scanDelayed({
    from,
    until,
    seen,
    wanted,
    limit,
  }: DelayedScan): Promise<Result<{ entries: DelayedEntry[]; next: { seen: number; from: string } | null }>> {
    const { cluster, name } = this.#of.topic;
    const prefix = streamKey(cluster, name, 0).slice(0, -1);
    const values = [from, until, seen, ...needlesOf(wanted), String(limit), prefix];
    const answer = await this.#paced(script(SCAN_DELAYED_SCRIPT, delayedKeys(cluster), values), scanReply);
    if (!answer.ok) return answer;
    const [count, last, rows] = answer.value;
    return accepted({
      entries: rows.map(([queue, score, bodyBytes, fields]) => ({
        queue,
        entryId: '',
        score,
        bodyBytes,
        fields,
      })),
      next: last === '' ? null : { seen: count, from: last },
    });
  }

  /**
   * The wanted delayed messages, in no order. Every search for a text calls this, so it filters with the pattern of
   * ZSCAN instead of a script.
   */
  async delayed(wanted: NonNullable<Wanted>): Promise<Result<DelayedEntry[]>> {
    const { cluster, name } = this.#of.topic;
    // The pattern is matched against the body too. For a caller who may not read bodies, match only the encoded id
    // field, so that the search's duration reveals nothing about a body.
    const part = wanted.byContent ? (wanted.traceId ?? wanted.text) : idOfDelayed(wanted.text);
    const pattern = `*{${name}}*${part.replaceAll(/[\\*?[\]]/g, '\\$&')}*`;
    const entries: DelayedEntry[] = [];
    for (let cursor = '0'; ; ) {
      const page = await this.#paced(
        [
          'ZSCAN',
          delayedKeys(cluster)[0],
          cursor,
          'MATCH',
          pattern,
          'COUNT',
          String(SEARCH_LIMITS.perScript.entries),
        ],
        membersReply,
      );
      if (!page.ok) return page;
      const [, pairs] = page.value;
      for (let at = 0; at < pairs.length; at += 2) {
        const [key = '', ...fields] = partsOfDelayed(pairs[at] ?? '');
        const place = queueOfKey(key);
        const entry = place?.topic === name ? wantedEntry(wanted, place.queue, '', fields) : null;
        if (entry !== null) entries.push({ ...entry, score: Number(pairs[at + 1]).toFixed(0) });
      }
      cursor = page.value[0];
      if (cursor === '0' || entries.length >= SEARCH_LIMITS.messagesPerAnswer)
        return accepted(entries.slice(0, SEARCH_LIMITS.messagesPerAnswer));
    }
  }

  async deliveries(entry: ParsedStreamEntry): Promise<Result<DeliveryStatus[]>> {
    const all = await this.consumerGroups();
    const streams = await this.#foundStreams();
    if (!all.ok) return all;
    if (!streams.ok) return streams;
    const onlyFor = textOf(entry, ONLY_FOR_FIELD);
    const positions = streams.value.find(({ queue }) => queue === entry.queue)?.consumerGroups ?? [];
    const names = all.value
      .filter((name) => (onlyFor ?? name) === name)
      .slice(0, SEARCH_LIMITS.consumerGroups);
    const deliveries: DeliveryStatus[] = [];
    for (const name of names) {
      const lastDeliveredId = positions.find((one) => one.name === name)?.lastDeliveredId;
      const evidence =
        lastDeliveredId === undefined ? null : await this.#evidence(entry, name, lastDeliveredId);
      if (evidence?.ok === false) return evidence;
      deliveries.push(
        evidence === null
          ? delivery(name, 'waiting', { note: 'The group has never read this queue.' })
          : deliveryOnStreams(evidence.value),
      );
    }
    return accepted(deliveries);
  }

  /**
   * Collects what Redis knows about a message's delivery to one group. It reads the pending entries, the dead letters
   * and the settled letters in the order in which a message passes through them, so a message that moves meanwhile is
   * not missed.
   */
  async #evidence(
    entry: ParsedStreamEntry,
    consumerGroup: string,
    lastDeliveredId: string,
  ): Promise<Result<StreamEvidence>> {
    const { session, time } = this.#master;
    const { cluster, name } = this.#of.topic;
    const { entryId, queue } = entry;
    const stream = streamKey(cluster, name, queue);
    const id = textOf(entry, 'id') ?? '';
    const pending = await session.ask(
      ['XPENDING', stream, consumerGroup, entryId, entryId, '1'],
      pendingReply,
    );
    if (!pending.ok) return pending;
    const letters = await this.deadLetters(consumerGroup, wantedOf(id, false), String(wallMsOf(entryId)));
    if (!letters.ok) return letters;
    const settledKey = settledLettersKey(cluster, name, consumerGroup);
    const texts = await allOf([
      session.ask(
        ['HMGET', ownerKey(stream, consumerGroup), 'member', 'start', failureField(entryId)],
        textsReply,
      ),
      session.ask(['ZMSCORE', settledKey, `resend ${id}`, `drop ${id}`], textsReply),
      session.ask(
        ['ZRANGE', settledKey, `-${SETTLED_LETTERS_KEPT}`, `-${SETTLED_LETTERS_KEPT}`, 'WITHSCORES'],
        textsReply,
      ),
    ]);
    if (!texts.ok) return texts;
    const [
      [owner = null, startId = null, lastFailure = null] = [],
      [resentMs, droppedMs] = [],
      [, oldestMs] = [],
    ] = texts.value;
    const isSince = (wallMs: unknown): boolean => Number(wallMs ?? 0) > wallMsOf(entryId);
    const letter = letters.value.find(
      (one) =>
        textOf(one, DEAD_LETTER_FIELDS.entryId) === entryId &&
        countOf(one, DEAD_LETTER_FIELDS.queue) === queue,
    );
    const [held] = pending.value;
    return accepted({
      consumerGroup,
      entryId,
      lastDeliveredId,
      owner,
      startId,
      lastFailure,
      pending:
        held === undefined
          ? null
          : { consumer: held[1], isOfOwner: held[1] === OWNER_CONSUMER, deliveries: held[3] },
      deadLetter: letter === undefined ? null : failureOf(letter),
      settled: isSince(resentMs)
        ? 'resend'
        : isSince(droppedMs)
          ? 'drop'
          : isSince(oldestMs)
            ? 'forgotten'
            : null,
      wasSkippedSince: isSince(
        (this.#facts.skippedWallMs.get(consumerGroup) ?? Number.NEGATIVE_INFINITY) + time.offsetMs,
      ),
    });
  }

  /** Returns the topic's Streams with their consumer groups' positions, which are read only once for each request. */
  #foundStreams(): Promise<Result<FoundStream[]>> {
    this.#streams ??= findStreams(this.#master.session, this.#of.topic);
    return this.#streams;
  }

  #paced<Value>(command: RedisCommand, reply: z.ZodType<Value>): Promise<Result<Value>> {
    const { session, pace } = this.#master;
    return pace.runMetered(session.group.key, () => askMetered(session, pace, command, reply));
  }
}

export const failureOf = (
  letter: ParsedStreamEntry,
): Pick<DeliveryStatus, 'member' | 'failures' | 'reason'> => ({
  member: textOf(letter, DEAD_LETTER_FIELDS.member),
  failures: countOf(letter, DEAD_LETTER_FIELDS.attempts),
  reason: textOf(letter, DEAD_LETTER_FIELDS.reason),
});
