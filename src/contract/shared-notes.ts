/** Lets a plan print a note once, although several of its topics have it. It loads no schema, so the console can use it. */
import { firstNames } from '../core/primitives/lists.ts';

const TOPICS_NAMED = 10;

type Noted = { readonly name: string; readonly notes: readonly string[] };

/** The notes that several topics have, each with the names of those topics as one text. */
export function sharedNotes(topics: readonly Noted[]): ReadonlyMap<string, string> {
  const namesByNote = new Map<string, string[]>();
  for (const { name, notes } of topics)
    for (const note of new Set(notes)) namesByNote.set(note, [...(namesByNote.get(note) ?? []), name]);
  const shared = [...namesByNote].filter(([, names]) => names.length > 1);
  return new Map(shared.map(([note, names]) => [note, firstNames(names, TOPICS_NAMED)]));
}

/** Takes the shared notes out of an application's changes, and groups them by the topics that have them. */
export function withoutSharedNotes<Change extends Noted & { readonly kind: string }>(
  all: readonly Change[],
): { readonly changes: Change[]; readonly notesByTopics: ReadonlyMap<string, readonly string[]> } {
  const shared = sharedNotes(all.filter(({ kind }) => kind === 'topic'));
  const notesByTopics = new Map<string, string[]>();
  for (const [note, topics] of shared)
    notesByTopics.set(topics, [...(notesByTopics.get(topics) ?? []), note]);
  const changes = all.map((change) =>
    change.kind === 'topic' ? { ...change, notes: change.notes.filter((note) => !shared.has(note)) } : change,
  );
  return { changes, notesByTopics };
}
