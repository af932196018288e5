/**
 * This node's copy of the replicated state. Only committed entries change it, in log order. A snapshot replaces the
 * whole store, so readers must call `state()` each time instead of keeping its result.
 */

import { finish, type Steps } from '../primitives/steps.ts';
import type { RaftEntry, RaftSnapshot } from '../raft/types.ts';
import { type AppliedCommand, createMetadata, markApplied } from '../state/apply.ts';
import { StateBudget } from '../state/budget.ts';
import { announcedBy } from '../state/command.ts';
import { decodeCommand } from '../state/command-codec.ts';
import { findGroup } from '../state/queries.ts';
import { readSnapshot } from '../state/snapshot.ts';
import type { MetadataState, MutableMetadata } from '../state/state.ts';

export type LoadedState = { readonly store: MutableMetadata; readonly budget: StateBudget };

/** Decodes a snapshot and measures its size. Without a snapshot, returns the empty state. */
export function* loadState(snapshot: RaftSnapshot | null): Steps<LoadedState> {
  const store = snapshot === null ? createMetadata() : yield* readSnapshot(snapshot.data);
  return { store, budget: yield* StateBudget.measure(store) };
}

export class AppliedState {
  #loaded: LoadedState;
  #routesRevision: number;

  /** Decodes the snapshot synchronously. That blocks nobody, because the node is still starting. */
  constructor(snapshot: RaftSnapshot | null) {
    this.#loaded = finish(loadState(snapshot));
    this.#routesRevision = this.#loaded.store.appliedIndex;
  }

  state(): MetadataState {
    return this.#loaded.store;
  }

  budget(): Omit<StateBudget, 'apply'> {
    return this.#loaded.budget;
  }

  /** Log index of the newest change that any route depends on. */
  routesRevision(): number {
    return this.#routesRevision;
  }

  restore(loaded: LoadedState): void {
    this.#loaded = loaded;
    this.#routesRevision = loaded.store.appliedIndex;
  }

  /**
   * Applies one entry, and returns its command and result, or null if it has no command. Throws on an unreadable one.
   */
  apply(entry: RaftEntry): AppliedCommand | null {
    const { store, budget } = this.#loaded;
    const command = entry.kind === 'empty' ? null : decodeCommand(entry.data, entry.index);
    markApplied(store, entry);
    if (command === null) return null;
    const named = command.type === 'group.remove' ? findGroup(store, command.key) : null;
    const result = budget.apply(command);
    if (result.ok && announcedBy(command.type) !== 'nothing') this.#routesRevision = entry.index;
    return { command, result, removed: result.ok ? named : null };
  }
}
