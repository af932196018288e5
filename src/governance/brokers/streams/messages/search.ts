/** Searches topics on Redis Streams, and resends or cancels a message. One instance serves one request, and keeps its connections. */

import {
  clusterName,
  type GroupKey,
  groupKey,
  groupName,
  nodeName,
} from '../../../../core/primitives/identifiers.ts';
import {
  type DeliveryStatus,
  type MessageLife,
  SEARCH_LIMITS,
} from '../../../../core/primitives/message-life.ts';
import { accepted, type Result, refused } from '../../../../core/primitives/refusal.ts';
import type { TopicPlace } from '../../../../core/state/topic-view.ts';
import { COPY_SCRIPT } from '../../../../core/streams/dead-letters.ts';
import { CANCEL_SCRIPT, delayedKeys } from '../../../../core/streams/delayed.ts';
import { DEAD_LETTER_FIELDS, ONLY_FOR_FIELD, streamKey } from '../../../../core/streams/keys.ts';
import { ORIGIN_FIELD, parseOrigin } from '../../../../core/streams/origin.ts';
import { delivery, fateAtMaster, fateInTail, type MessageFate } from '../../../topics/messages/fates.ts';
import type { Wanted } from '../../../topics/messages/steps.ts';
import type { CancelOrder, Counted, ResendOrder } from '../../../topics/messages/views.ts';
import type { BrokerHost, PlaceFacts, StreamsTask } from '../../host.ts';
import { placeKey } from '../../host.ts';
import type { SearchPace } from '../../search-pace.ts';
import { type Looked, NOTHING, type Searcher, type SearchLookup, shareOf } from '../../search-step.ts';
import { countPerQueue, type QueueTail, type TailOrder } from '../../send-and-tail.ts';
import { queueCountOn } from '../catalog.ts';
import { allOf, integerReply, script, wallMsOf } from '../master-session.ts';
import { openMaster } from '../sample.ts';
import { readRows } from '../sampling/queues.ts';
import { contentOf, countOf, type ParsedStreamEntry, textOf } from './entries.ts';
import { type DelayedEntry, failureOf, type PacedMaster, StreamReader } from './reader.ts';
import type { TailFinder } from './tails.ts';

type Opened = {
  readonly place: TopicPlace;
  readonly master: PacedMaster;
  readonly reader: StreamReader;
  readonly facts: PlaceFacts;
  readonly queues: number;
};

function lifeOf(
  { place, master: { session, time } }: Opened,
  entry: ParsedStreamEntry,
  fate: MessageFate | null,
  deliveries: DeliveryStatus[],
): MessageLife {
  const { group } = session;
  const onlyFor = textOf(entry, ONLY_FOR_FIELD);
  const origin = parseOrigin(textOf(entry, ORIGIN_FIELD) ?? '');
  // A resent copy carries the origin field of its original, so the epoch in that field does not say when the copy was
  // written.
  const epoch = onlyFor === null ? (origin?.epoch ?? null) : null;
  const atMaster = fateAtMaster(epoch, group.epoch, String(group.master));
  return {
    ...place,
    id: textOf(entry, 'id') ?? '',
    queue: entry.queue,
    position: fate === null ? entry.entryId : null,
    sentWallMs: countOf(entry, 'born'),
    storedWallMs: entry.entryId === '' ? null : Math.max(0, wallMsOf(entry.entryId) - time.offsetMs),
    application: origin?.application ?? null,
    host: origin?.host ?? null,
    epoch,
    broker: group.reigns.find((record) => record.epoch === epoch)?.master ?? null,
    ...(fate ??
      (onlyFor === null
        ? atMaster
        : {
            ...atMaster,
            fateText: `It is a copy that was sent again, only for ${onlyFor}. ${atMaster.fateText}`,
          })),
    deliveries,
    content: contentOf(entry),
  };
}

async function lookInQueues(
  opened: Opened,
  { step, wanted, at, limit }: SearchLookup,
): Promise<Result<Looked>> {
  const { place, master, reader, queues } = opened;
  const [first = '0', after = ''] = at?.split(' ') ?? [];
  const count = Math.max(0, Math.min(SEARCH_LIMITS.perScript.queues, queues - Number(first)));
  const keys = Array.from({ length: count }, (_, nth) =>
    streamKey(place.cluster, place.topic, Number(first) + nth),
  );
  const idAt = (wallMs: number): string => String(Math.max(0, Math.round(wallMs + master.time.offsetMs)));
  const scanned = await reader.scan(keys, {
    from: idAt(step.fromWallMs),
    until: idAt(step.untilWallMs),
    after,
    wanted,
    limit,
  });
  if (!scanned.ok) return scanned;
  const lives: MessageLife[] = [];
  for (const found of scanned.value.entries) {
    const entry = { ...found, queue: Number(first) + found.queue };
    const deliveries = await reader.deliveries(entry);
    if (!deliveries.ok) return deliveries;
    lives.push(lifeOf(opened, entry, null, deliveries.value));
  }
  const { finished, last } = scanned.value;
  const queue = Number(first) + finished;
  const share = shareOf(step, queue, queues, wallMsOf(last || '0') - master.time.offsetMs);
  return accepted({ lives, share, at: queue >= queues ? null : `${queue} ${last}` });
}

const LATEST_DATE_MS = 8.64e15;

function lifeOfDelayed(opened: Opened, entry: DelayedEntry): MessageLife {
  const byNodesMs = Math.floor(Number(entry.score) / 1_000 - opened.master.time.offsetMs);
  const dueWallMs = Math.min(LATEST_DATE_MS, Math.max(0, byNodesMs || 0));
  const fateText = `It is delayed, and joins its queue at about ${new Date(dueWallMs).toISOString()}.`;
  return {
    ...lifeOf(opened, entry, { fate: 'delayed', fateText }, []),
    delay: { dueWallMs, position: entry.score },
  };
}

async function lookAtDelayed(
  opened: Opened,
  { step, wanted, at, limit }: SearchLookup,
): Promise<Result<Looked>> {
  const { place, master, reader } = opened;
  const [waitingKey, setAsideKey] = delayedKeys(place.cluster);
  const scoreAt = (wallMs: number): string => ((wallMs + master.time.offsetMs) * 1_000).toFixed(0);
  const [seen = '0', from = scoreAt(step.fromWallMs)] = at?.split(' ') ?? [];
  const counts = await allOf([
    master.session.ask(['ZCARD', setAsideKey], integerReply),
    master.session.ask(['ZCOUNT', waitingKey, '-inf', from], integerReply),
    master.session.ask(['ZCARD', waitingKey], integerReply),
  ]);
  if (!counts.ok) return counts;
  const [setAside = 0, passed = 0, all = 0] = counts.value;
  if (setAside > 0)
    return refused(
      'busy',
      `The delayed messages of ${place.group} are being rescheduled after a jump of its clock. Try again shortly.`,
    );
  const scanned = await reader.scanDelayed({
    from,
    until: `(${scoreAt(step.untilWallMs + 1)}`,
    seen,
    wanted,
    limit,
  });
  if (!scanned.ok) return scanned;
  const { entries, next } = scanned.value;
  return accepted({
    lives: entries.map((entry) => lifeOfDelayed(opened, entry)),
    share: passed / Math.max(1, all),
    at: next && `${next.seen} ${next.from}`,
  });
}

const notesIfCut = ({ length }: readonly ParsedStreamEntry[], what: string): string[] =>
  length < SEARCH_LIMITS.messagesPerAnswer
    ? []
    : [`Only the first ${length} matches among ${what} were looked at.`];

/** Delayed messages that are not due, and dead letters whose entry has been trimmed from its queue. */
async function outsideQueues(opened: Opened, wanted: NonNullable<Wanted>): Promise<Result<Looked>> {
  const { reader, place } = opened;
  const delayed = await reader.delayed(wanted);
  const groups = await reader.consumerGroups();
  if (!delayed.ok) return delayed;
  if (!groups.ok) return groups;
  const where = `${place.topic} on ${place.group}`;
  const notes = notesIfCut(delayed.value, `the delayed messages of ${where}`);
  const lives = delayed.value.map((entry) => lifeOfDelayed(opened, entry));
  const removed = {
    fate: 'removed',
    fateText: 'Retention has removed it from its queue, so what other groups did is not known any more.',
  } as const;
  for (const name of groups.value.slice(0, SEARCH_LIMITS.consumerGroups)) {
    const letters = await reader.deadLetters(name, wanted, '-');
    if (!letters.ok) return letters;
    notes.push(...notesIfCut(letters.value, `the dead letters of ${name} in ${where}`));
    for (const letter of letters.value) {
      const queue = countOf(letter, DEAD_LETTER_FIELDS.queue) ?? 0;
      const entryId = textOf(letter, DEAD_LETTER_FIELDS.entryId) ?? '';
      const original = /^\d{1,15}-\d{1,15}$/.test(entryId) ? await reader.entryAt(queue, entryId) : null;
      if (original?.ok && original.value === null)
        lives.push(
          lifeOf(opened, { ...letter, queue, entryId }, removed, [delivery(name, 'dead', failureOf(letter))]),
        );
    }
  }
  return accepted({ lives, notes, at: null });
}

export class StreamSearch implements Searcher {
  readonly #ports: BrokerHost;
  readonly #pace: SearchPace;
  readonly #findInTail: TailFinder;
  readonly #masters = new Map<GroupKey, Result<PacedMaster>>();
  readonly #places = new Map<string, Result<Opened>>();

  constructor(ports: BrokerHost, pace: SearchPace, findInTail: TailFinder) {
    this.#ports = ports;
    this.#pace = pace;
    this.#findInTail = findInTail;
  }

  async look(place: TopicPlace, look: SearchLookup): Promise<Result<Looked>> {
    const opened = await this.#open(place);
    if (!opened.ok) return opened;
    const { hasKeys } = opened.value.master.session;
    if (look.step.kind === 'delayed') return hasKeys ? lookAtDelayed(opened.value, look) : accepted(NOTHING);
    if (look.step.kind !== 'aside') return hasKeys ? lookInQueues(opened.value, look) : accepted(NOTHING);
    const outside =
      hasKeys && look.wanted !== null ? await outsideQueues(opened.value, look.wanted) : accepted(NOTHING);
    if (!outside.ok) return outside;
    const { lives, notes } = await this.#inTails(opened.value, look);
    return accepted({
      lives: [...outside.value.lives, ...lives],
      notes: [...(outside.value.notes ?? []), ...notes],
      at: null,
    });
  }

  async oldestLeft(place: TopicPlace): Promise<Result<(number | null)[]>> {
    const opened = await this.#open(place);
    if (!opened.ok) return opened;
    const { master, queues } = opened.value;
    const rows = await readRows(
      master.session,
      Array.from({ length: queues }, (_, queue) => streamKey(place.cluster, place.topic, queue)),
    );
    if (!rows.ok) return rows;
    const trimmed = [...rows.value.values()].flatMap((row) =>
      row !== true && row.written > row.length ? row : [],
    );
    return accepted(
      trimmed.map(({ first }) => (first === null ? null : wallMsOf(first) - master.time.offsetMs)),
    );
  }

  async tail(place: TopicPlace, order: TailOrder): Promise<Result<QueueTail[]>> {
    const opened = await this.#open(place);
    if (!opened.ok) return opened;
    const { reader, master, queues } = opened.value;
    const tails: QueueTail[] = [];
    for (let queue = 0; queue < queues && master.session.hasKeys; queue += 1) {
      const after = order.after === undefined ? '' : (order.after[queue] ?? '0');
      // Read at least one entry even if no old message is wanted, because the next request continues from the newest
      // entry's id.
      const entries = await reader.tail(queue, after, Math.max(1, countPerQueue(order, queues)));
      if (!entries.ok) return entries;
      const messages = entries.value
        .filter((entry) => textOf(entry, ONLY_FOR_FIELD) === null)
        .map((entry) => ({
          id: textOf(entry, 'id') ?? entry.entryId,
          wallMs: wallMsOf(entry.entryId) - master.time.offsetMs,
          ...contentOf(entry),
        }));
      tails.push({ messages, next: entries.value.at(-1)?.entryId ?? (after || '0') });
    }
    return accepted(tails);
  }

  /** Refuses a consumer group that would never fetch an entry that is meant for it. */
  async checkReader(place: TopicPlace, consumerGroup: string): Promise<Result<null>> {
    const opened = await this.#open(place);
    if (!opened.ok) return opened;
    const { reader, master } = opened.value;
    const groups = master.session.hasKeys ? await reader.consumerGroups() : accepted<string[]>([]);
    if (!groups.ok) return groups;
    return groups.value.includes(consumerGroup)
      ? accepted(null)
      : refused(
          'unknownConsumerGroup',
          `No consumer group ${consumerGroup} reads topic ${place.topic} on ${place.group}.`,
          { field: 'consumerGroup' },
        );
  }

  async resend(
    place: TopicPlace,
    { id, queue, position, consumerGroup }: ResendOrder,
  ): Promise<Result<{ count: number }>> {
    const opened = await this.#open(place);
    if (!opened.ok) return opened;
    const {
      reader,
      master: { session },
      queues,
    } = opened.value;
    const gone = refused(
      'unknownRecord',
      `Queue ${queue} of ${place.topic} on ${place.group} no longer has message ${id} at ${position}. Nothing was sent.`,
    );
    if (!session.hasKeys || queue >= queues) return gone;
    const entry = await reader.entryAt(queue, position);
    if (!entry.ok) return entry;
    if (entry.value === null || textOf(entry.value, 'id') !== id) return gone;
    const isReader = await this.checkReader(place, consumerGroup);
    if (!isReader.ok) return isReader;
    const key = streamKey(place.cluster, place.topic, queue);
    const copied = await session.ask(
      script(COPY_SCRIPT, [key, key], [entry.value.entryId, consumerGroup]),
      integerReply,
    );
    if (!copied.ok || copied.value === 0) return copied.ok ? gone : copied;
    return (await session.isConfirmed())
      ? accepted({ count: 1 })
      : refused(
          'timedOut',
          'The master has the copy, but too few slaves have confirmed it. A failover may undo it.',
        );
  }

  async cancel(place: TopicPlace, { id, queue, position }: CancelOrder): Promise<Result<Counted>> {
    const opened = await this.#open(place);
    if (!opened.ok) return opened;
    const { session } = opened.value.master;
    const values = [position, streamKey(place.cluster, place.topic, queue), id];
    const removed = session.hasKeys
      ? await session.ask(script(CANCEL_SCRIPT, delayedKeys(place.cluster), values), integerReply)
      : accepted(0);
    if (!removed.ok) return removed;
    if (removed.value === 0)
      return refused(
        'unknownRecord',
        `Message ${id} no longer waits at that place on ${place.group}, so nothing was cancelled. It may have joined its queue. Search for it again.`,
      );
    return (await session.isConfirmed())
      ? accepted({ count: removed.value })
      : refused(
          'timedOut',
          'The master has removed the message, but too few slaves have confirmed that. A failover may bring it back.',
        );
  }

  close(): void {
    for (const master of this.#masters.values()) if (master.ok) master.value.session.close();
  }

  async #inTails(
    opened: Opened,
    { step, wanted }: SearchLookup,
  ): Promise<{ lives: MessageLife[]; notes: string[] }> {
    const { cluster, topic, group } = opened.place;
    const lives: MessageLife[] = [];
    const notes: string[] = [];
    for (const tail of opened.facts.tails.filter(({ wallMs }) => wallMs >= step.fromWallMs)) {
      const entries = await this.#findInTail(nodeName(tail.node), {
        ...step,
        recordId: tail.recordId,
        cluster,
        topic,
        wanted,
      });
      const what = `the writes that ${group} cut off in its failover to epoch ${tail.epoch}`;
      if (entries === null)
        notes.push(`Nothing is known of ${what}: ${tail.node} does not answer, or no longer has them.`);
      notes.push(...notesIfCut(entries ?? [], what));
      lives.push(...(entries ?? []).map((entry) => lifeOf(opened, entry, fateInTail(tail), [])));
    }
    return { lives, notes };
  }

  async #open(place: TopicPlace): Promise<Result<Opened>> {
    const opened = this.#places.get(placeKey(place)) ?? (await this.#openAnew(place));
    this.#places.set(placeKey(place), opened);
    return opened;
  }

  async #openAnew(place: TopicPlace): Promise<Result<Opened>> {
    const { node } = this.#ports;
    const key = groupKey(clusterName(place.cluster), groupName(place.group));
    const [task, facts] = await Promise.all([node.streamsTask(key, [place.topic]), node.placeFacts(place)]);
    if (!task.ok) return task;
    const [of] = task.value.topics;
    if (of === undefined) return refused('stale', `Topic ${place.topic} has left ${place.group}.`);
    const master = this.#masters.get(key) ?? (await this.#connect(key, task.value));
    this.#masters.set(key, master);
    if (!master.ok) return master;
    return accepted({
      place,
      facts,
      master: master.value,
      reader: new StreamReader(master.value, of, facts),
      queues: queueCountOn(of.topic, key),
    });
  }

  async #connect(key: GroupKey, task: StreamsTask): Promise<Result<PacedMaster>> {
    const opened = await openMaster(this.#ports.brokers, key, task);
    return opened.ok ? accepted({ ...opened.value, pace: this.#pace }) : opened;
  }
}
