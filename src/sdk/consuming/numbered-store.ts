/** Gives each entry that a `QueueStore` fetches its position in the Stream, which an entry's id does not show. */
import { isLater } from '../../core/streams/entry-ids.ts';
import { queueOfKey } from '../../core/streams/keys.ts';
import type { MemberSettings } from './delivery.ts';
import { POSITION } from './positions.ts';
import type { FetchedEntry, QueueHold, ScriptStore, TakenEntries } from './queue-store.ts';

/** The offsets of one claim's pending entries, by their ids. The limit of pending entries bounds it. */
type Offsets = { readonly generation: number; readonly byId: Map<string, number> };

/** Returns the store itself unless the consumer wants positions. */
export function withPositions(store: ScriptStore, { onPassed }: MemberSettings, group: string): ScriptStore {
  if (onPassed === undefined) return store;
  const ofStreams = new Map<string, Offsets>();
  const offsetsOf = ({ stream, generation }: QueueHold): Map<string, number> => {
    const known = ofStreams.get(stream);
    if (known?.generation === generation) return known.byId;
    const byId = new Map<string, number>();
    ofStreams.set(stream, { generation, byId });
    return byId;
  };
  const withPosition = (hold: QueueHold, entry: FetchedEntry): FetchedEntry => {
    const offset = offsetsOf(hold).get(entry.entryId);
    const place = queueOfKey(hold.stream);
    if (offset === undefined || place === null || entry.message === 'malformed') return entry;
    const position = { group, queue: place.queue, offset };
    if (entry.message !== 'forAnotherGroup')
      return { ...entry, message: { ...entry.message, [POSITION]: position } };
    onPassed(place.topic, position, 1);
    return entry;
  };
  return {
    ...store,
    async pending(hold, afterId) {
      const pending = await store.pending(hold, afterId);
      const offsets = offsetsOf(hold);
      const unnumbered = pending.find(({ entryId }) => !offsets.has(entryId));
      if (unnumbered !== undefined) await countBackTo(store, hold, unnumbered.entryId, offsets);
      return pending;
    },
    async take(hold, take): Promise<TakenEntries> {
      const taken = await store.take(hold, { ...take, wantsOffset: true });
      const offsets = offsetsOf(hold);
      for (const entryId of take.acknowledged) offsets.delete(entryId);
      const { firstOffset = null, entries, rest } = taken;
      if (firstOffset !== null)
        for (const [index, entryId] of [...entries.map((entry) => entry.entryId), ...rest].entries())
          offsets.set(entryId, firstOffset + index);
      return { ...taken, entries: entries.map((entry) => withPosition(hold, entry)) };
    },
    release(hold) {
      ofStreams.delete(hold.stream);
      return store.release(hold);
    },
  };
}

/**
 * Numbers the entries that an earlier owner has fetched, by counting back from the group's position. If one of them was
 * deleted, the older ones get numbers that are too high, which leaves a break before them.
 */
async function countBackTo(
  store: ScriptStore,
  hold: QueueHold,
  oldestId: string,
  offsets: Map<string, number>,
): Promise<void> {
  let page = await store.readBack(hold, null);
  for (let { position } = page; position !== null && page.entryIds.length > 0; ) {
    for (const entryId of page.entryIds) {
      position -= 1;
      offsets.set(entryId, position);
      if (!isLater(entryId, oldestId)) return;
    }
    page = await store.readBack(hold, page.entryIds.at(-1) ?? null);
  }
}
