/**
 * Applies committed commands, in log order, each exactly once. Every node comes to the same state and the same
 * answer, since time, ids and randomness are in the command.
 */
import { assert } from '../primitives/assert.ts';
import { term } from '../primitives/identifiers.ts';
import type { Result } from '../primitives/refusal.ts';
import { applyRule, type Command } from './command.ts';
import { type BrokerGroup, type MutableMetadata, STATE_FIELDS } from './state.ts';

/** The position of an entry in the Raft log. */
type LogPlace = { readonly index: number; readonly term: number };

/**
 * Applies one committed command to the store in place, because a store of 100,000 topics cannot be copied for
 * each command. A refusal changes nothing but the applied index and term. Values inside the maps are
 * replaced, never mutated, so a reader may keep one. This does not check the byte budget: a node applies its
 * commands through `budget.ts`.
 */
type ApplyCommand = (store: MutableMetadata, command: Command, at: LogPlace) => Result<null>;

/** The state before the first command. */
export const createMetadata = (): MutableMetadata =>
  Object.fromEntries(
    Object.entries(STATE_FIELDS).map(([name, field]) => [name, field.empty()]),
  ) as MutableMetadata;

/** For a log entry without a command: advances only the applied index and term. */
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

export const applyCommand: ApplyCommand = (store, command, at) => {
  markApplied(store, at);
  return applyRule(store, command);
};
