/**
 * One request of a search. The node keeps nothing between two requests: the cursor says how far the search has come. So
 * any node in an IDC can continue it, and a search that is not continued has stopped.
 */
import { z } from 'zod';
import { type BrokerKind, cannotText, KINDS, whyNot } from '../../../core/primitives/broker-kinds.ts';
import {
  BODIES_NOT_SEARCHED,
  completenessText,
  type MessageLife,
  SEARCH_LIMITS,
} from '../../../core/primitives/message-life.ts';
import { accepted, type Refusal, type Result, refused } from '../../../core/primitives/refusal.ts';
import { seesContents } from '../../../core/state/applications/grants.ts';
import type { TopicPlace } from '../../../core/state/topic-view.ts';
import { placeKey } from '../../brokers/host.ts';
import type { Searcher } from '../../brokers/search-step.ts';
import { type SearchStep, stepsOf, wantedOf } from '../../topics/messages/steps.ts';
import type { SearchedPlace, SearchPage, SearchQuery } from '../../topics/messages/views.ts';
import type { FeaturePorts } from '../feature.ts';

const cursorSchema = z.object({
  /** The time of the search's first request. Every later request computes the same steps from it. */
  nowMs: z.number().min(0).max(8.64e15),
  step: z.int().min(0),
  /** The first place that the step has not finished, and the position within it. */
  place: z.string(),
  at: z
    .string()
    .regex(/^\d{1,9} \d{0,20}(?:-\d{1,20})?$/)
    .nullable(),
  /** The message with the wanted id was found, so no queue is read any further, unless the caller wants every match. */
  isFound: z.boolean(),
});
type Cursor = z.output<typeof cursorSchema>;

function cursorOf(text: string | undefined, nowMs: number): Result<Cursor> {
  if (text === undefined) return accepted({ nowMs, step: 0, place: '', at: null, isFound: false });
  try {
    return accepted(cursorSchema.parse(JSON.parse(Buffer.from(text, 'base64url').toString())));
  } catch {
    return refused('invalidRequest', 'The cursor has to be the `next` of an earlier answer.', {
      field: 'cursor',
    });
  }
}

const weightOf = ({ kind, fromWallMs, untilWallMs }: SearchStep): number =>
  kind === 'aside' ? 1 : untilWallMs - fromWallMs + 1;

const hasRange = ({ fromWallMs, untilWallMs }: SearchQuery): boolean =>
  (fromWallMs ?? untilWallMs) !== undefined;

type Searchers = (kind: BrokerKind) => Searcher;

/**
 * Returns the note that says how far back a topic reaches, which is the time from which every queue still has all its
 * messages.
 */
function reachText({ topic, group }: TopicPlace, oldestLeft: readonly (number | null)[]): string {
  if (oldestLeft.length === 0) return `Retention has removed nothing of ${topic} on ${group}.`;
  const since = new Date(Math.max(...oldestLeft.map((wallMs) => wallMs ?? Number.NaN)));
  return Number.isNaN(since.getTime())
    ? `Retention has removed all earlier messages from some queues of ${topic} on ${group}.`
    : `${topic} on ${group} reaches back to ${since.toISOString()}. Retention has removed older messages.`;
}

class Search {
  readonly messages: MessageLife[] = [];
  readonly notes = new Set<string>();
  readonly problems = new Map<string, Refusal>();
  readonly #ports: FeaturePorts;
  readonly #query: SearchQuery;
  readonly #searchers: Searchers;

  constructor(ports: FeaturePorts, query: SearchQuery, searchers: Searchers) {
    this.#ports = ports;
    this.#query = query;
    this.#searchers = searchers;
  }

  /**
   * Advances the cursor until the request has used its time or found its maximum of messages. Returns the search's
   * progress from 0 to 1.
   */
  async run(cursor: Cursor, places: readonly SearchedPlace[]): Promise<number> {
    const { clock } = this.#ports.brokers;
    const untilMs = clock.now().monotonicMs + SEARCH_LIMITS.requestMs;
    const steps = stepsOf(this.#query, cursor.nowMs);
    const endsWithId = !hasRange(this.#query) && !this.#query.inBodies && !this.#query.delayed;
    const weightBefore = (count: number): number =>
      steps.slice(0, count).reduce((sum, step) => sum + weightOf(step), 0);
    for (let step = steps[cursor.step]; step !== undefined; step = steps[cursor.step]) {
      const position = places.findIndex((place) => placeKey(place) >= cursor.place);
      const place = places[position];
      if (place === undefined || (cursor.isFound && step.kind !== 'aside' && endsWithId)) {
        Object.assign(cursor, { step: cursor.step + 1, place: '', at: null });
        continue;
      }
      const share = await this.#look(place, step, cursor);
      if (this.messages.length < this.#query.limit && clock.now().monotonicMs < untilMs) continue;
      const done = weightBefore(cursor.step) + (weightOf(step) * (position + share)) / places.length;
      return Math.min(0.99, done / weightBefore(steps.length));
    }
    return 1;
  }

  /**
   * Adds notes about what was not searched. They are left out if the search was for an id and has found that message.
   */
  noteOmissions({ isFound }: Cursor, places: readonly SearchedPlace[]): void {
    const { text, inBodies, delayed, topic } = this.#query;
    if (text === undefined || (isFound && !inBodies)) return;
    if (places.some(({ showsContents }) => showsContents)) {
      if (!inBodies) this.notes.add(BODIES_NOT_SEARCHED);
      else if (!hasRange(this.#query) && !delayed)
        this.notes.add('The queues were searched for the last hour only. Name a range for earlier messages.');
    }
    // A search in one named topic needs no general note on retention, because `#noteReach` has said how far back the
    // topic reaches.
    if (topic === undefined && !delayed && this.messages.length === 0)
      for (const { kind } of places) this.notes.add(KINDS[kind].retentionText);
  }

  /** Continues the search step at one place, and returns the step's progress there, from 0 to 1. */
  async #look(
    { showsContents: mayRead, completeSinceWallMs, ...place }: SearchedPlace,
    step: SearchStep,
    cursor: Cursor,
  ): Promise<number> {
    const { text, inBodies, limit } = this.#query;
    if (!mayRead && text !== undefined)
      this.notes.add('In topics whose messages your token may not read, only ids were compared.');
    const at = placeKey(place) === cursor.place ? cursor.at : null;
    const looked = await this.#searchers(place.kind).look(place, {
      step,
      wanted: wantedOf(text, mayRead, inBodies),
      at,
      limit: limit - this.messages.length,
    });
    if (!looked.ok) this.problems.set(looked.refusal.message, looked.refusal);
    const { lives = [], notes = [], at: next = null, share = 1 } = looked.ok ? looked.value : {};
    for (const note of notes) this.notes.add(note);
    for (const life of lives) this.messages.push(mayRead ? life : this.#withoutContents(life));
    cursor.isFound ||= lives.some(({ id, fate }) => id === text && fate !== 'cutOff');
    // Say how far back the topic reaches only if the search names a topic. A search of all topics would get one note
    // for each topic.
    if (step.kind === 'aside' && looked.ok && !cursor.isFound && this.#query.topic !== undefined)
      await this.#noteReach(place, completeSinceWallMs);
    // Appending a space moves the cursor just past a finished place: the result sorts after this place's key, and
    // before the next key.
    Object.assign(cursor, { place: next === null ? `${placeKey(place)} ` : placeKey(place), at: next });
    return next === null ? 1 : share;
  }

  async #noteReach(place: TopicPlace, completeSinceWallMs: number | undefined): Promise<void> {
    const oldest = await this.#searchers(place.kind).oldestLeft(place);
    if (completeSinceWallMs !== undefined) {
      // The present queues show nothing of the removed ones, so their own reach counts only if it is shorter.
      const isShorter = (wallMs: number | null): boolean => wallMs === null || wallMs > completeSinceWallMs;
      this.notes.add(completenessText(place.topic, new Date(completeSinceWallMs).toISOString()));
      if (oldest.ok && !oldest.value.some(isShorter)) return;
    }
    this.notes.add(
      oldest.ok
        ? reachText(place, oldest.value)
        : `It is not known how far back ${place.topic} reaches. ${oldest.refusal.message}`,
    );
    if (oldest.ok && oldest.value.length > 0) this.notes.add(KINDS[place.kind].retentionText);
  }

  #ownsGroup(cluster: string, consumerGroup: string): boolean {
    const application =
      this.#ports.applications().ofConsumerGroup(cluster, consumerGroup)?.application ?? null;
    return seesContents({ kind: 'ofConsumerGroup', application }, this.#query.reader);
  }

  /**
   * Removes the contents for a caller who may not read the topic. The reason of a failed delivery may quote the
   * message, so it is removed too, unless the caller owns that consumer group. The producer is withheld as in a
   * topic's details, except on Streams, where it is a client of the SDK that every reader can list.
   */
  #withoutContents(life: MessageLife): MessageLife {
    const deliveries = life.deliveries.map((one) =>
      this.#ownsGroup(life.cluster, one.consumerGroup) ? one : { ...one, reason: null },
    );
    const producer = KINDS[life.kind].recordsProducers && { application: null, host: null };
    return { ...life, ...producer, deliveries, content: null };
  }
}

export async function search(
  ports: FeaturePorts,
  query: SearchQuery,
  searchers: Searchers,
): Promise<Result<SearchPage>> {
  if (query.inBodies || query.delayed) return searchPlaces(ports, query, searchers);
  const located = (await searchers('rocketmq').locate?.(query.text ?? '')) ?? accepted(null);
  if (!located.ok) return located;
  const { value: found } = located;
  if (found === null) return searchPlaces(ports, query, searchers);
  if ('absence' in found)
    return accepted({ messages: [], progress: 1, notes: [found.absence], problems: [], next: null });
  return searchPlaces(ports, { ...query, topic: query.topic ?? found.topic, text: found.id }, searchers);
}

/** Why the search does not cover the topics of this kind, or null if it does. */
const whyLeftOut = ({ delayed }: SearchQuery, kind: BrokerKind): string | null =>
  delayed && whyNot(kind, 'manageDelayed') !== null ? cannotText(kind, 'manageDelayed') : null;

async function searchPlaces(
  ports: FeaturePorts,
  query: SearchQuery,
  searchers: Searchers,
): Promise<Result<SearchPage>> {
  const cursor = cursorOf(query.cursor, Math.floor(ports.brokers.clock.now().wallMs));
  if (!cursor.ok) return cursor;
  const places = await ports.node.searchedPlaces(query);
  if (!places.ok) return places;
  const running = new Search(ports, query, searchers);
  const searched = places.value.filter(({ kind }) => whyLeftOut(query, kind) === null);
  const reasons = places.value.flatMap(({ kind }) => whyLeftOut(query, kind) ?? []);
  if (query.topic !== undefined && searched.length === 0 && reasons[0] !== undefined)
    return refused('invalidRequest', reasons[0], { field: 'topic' });
  for (const reason of reasons) running.notes.add(reason);
  const progress = await running.run(cursor.value, searched);
  // Add the notes to every page that has messages, and not only to the last page, because the caller may stop after any
  // of them.
  if (progress === 1 || running.messages.length > 0) running.noteOmissions(cursor.value, searched);
  return accepted({
    messages: running.messages,
    progress,
    notes: [...running.notes],
    problems: [...running.problems.values()],
    next: progress === 1 ? null : Buffer.from(JSON.stringify(cursor.value)).toString('base64url'),
  });
}
