/**
 * Tracks which nodes vote. A node uses the newest configuration in its log, committed or not, and falls back to the
 * previous one if that entry is truncated (thesis §4.1). A change adds or removes one voter, so that every majority of
 * the old voters shares a node with every majority of the new ones.
 */
import type { NodeName } from '../primitives/identifiers.ts';
import type { RaftConfiguration, RaftEntry, RaftOptions } from './types.ts';

type Logged = RaftConfiguration & { readonly index: number };

/** Whether the two configurations differ in at most one voter. */
export function isSingleChange(before: RaftConfiguration, after: RaftConfiguration): boolean {
  const missingIn = (voters: readonly NodeName[]) => (node: NodeName) => !voters.includes(node);
  const added = after.voters.filter(missingIn(before.voters));
  return added.length + before.voters.filter(missingIn(after.voters)).length <= 1;
}

export class Configurations {
  readonly #read: NonNullable<RaftOptions['configurationIn']>;
  /** The configuration before the oldest one in `#logged`. */
  #base: Logged;
  #isBaseProvisional: boolean;
  /** The configurations in the log, oldest first. Each snapshot drops those that it covers. */
  #logged: Logged[] = [];

  constructor({ voters, learners = [], isProvisional = false, configurationIn }: RaftOptions) {
    this.#read = configurationIn ?? (() => null);
    this.#base = { voters, learners, index: 0 };
    this.#isBaseProvisional = isProvisional;
  }

  get latest(): Logged {
    return this.#logged.at(-1) ?? this.#base;
  }

  /** The configuration that the entry would bring into force at the end of this log, if any. */
  in(entry: RaftEntry): RaftConfiguration | null {
    if (entry.kind === 'empty') return null;
    return this.#read(entry, this.#isBaseProvisional && this.#logged.length === 0);
  }

  appended(entry: RaftEntry): void {
    const configuration = this.in(entry);
    if (configuration !== null) this.#logged.push({ ...configuration, index: entry.index });
  }

  truncatedFrom(index: number): void {
    this.#logged = this.#logged.filter((logged) => logged.index < index);
  }

  /** A snapshot of this node's own covers the log up to `index`. */
  compacted(index: number): void {
    const covered = this.#logged.findLast((logged) => logged.index <= index);
    if (covered === undefined) return;
    this.#base = covered;
    this.#isBaseProvisional = false;
    this.#logged = this.#logged.filter((logged) => logged.index > index);
  }

  /** The leader's snapshot has replaced the whole log. Null: the snapshot precedes the first configuration. */
  restored(configuration: RaftConfiguration | null): void {
    this.#logged = [];
    if (configuration === null) return;
    this.#base = { ...configuration, index: 0 };
    this.#isBaseProvisional = false;
  }
}
