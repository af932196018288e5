/** The empty state, and its position in the log. Entries are applied in log order, each exactly once. */
import { assert } from '../primitives/assert.ts';
import { term } from '../primitives/identifiers.ts';
import type { Result } from '../primitives/refusal.ts';
import type { Command } from './command.ts';
import { type BrokerGroup, type MutableMetadata, STATE_FIELDS } from './state.ts';

/** The position of an entry in the Raft log. */
export type LogPlace = { readonly index: number; readonly term: number };

/** The state before the first command. */
export const createMetadata = (): MutableMetadata =>
  Object.fromEntries(
    Object.entries(STATE_FIELDS).map(([name, field]) => [name, field.empty()]),
  ) as MutableMetadata;

/** Advances the applied index and term. `StateBudget.apply` then applies the entry's command, if it has one. */
export function markApplied(store: MutableMetadata, at: LogPlace): void {
  assert(at.index > store.appliedIndex, `entry ${at.index} is applied after entry ${store.appliedIndex}`);
  assert(
    at.term >= store.appliedTerm,
    `entry ${at.index} of term ${at.term} is applied after term ${store.appliedTerm}`,
  );
  store.appliedIndex = at.index;
  store.appliedTerm = term(at.term);
}

/** The result of applying a command. `removed` is the former value of the group that it removed, if any. */
export type AppliedCommand = {
  readonly command: Command;
  readonly result: Result<null>;
  readonly removed: BrokerGroup | null;
};
