/**
 * A planted bug: a place of the production code, and what is put there instead. It stands for a mistake that somebody
 * could make; the simulation must notice it by what it does, within a bounded number of runs.
 */
export type Change = {
  /** Relative to the root of the repository. */
  readonly file: string;
  /** Must occur in the file exactly once. */
  readonly find: string;
  readonly replace: string;
};

export type Mutant = Change & {
  /** Kebab case, unique; says what the code does wrongly. */
  readonly name: string;
  /** Further changes, for a bug that the code prevents in several places. */
  readonly also?: readonly Change[];
  /** The name of one of `profiles/registry.ts`. */
  readonly profile: string;
  /** Runs within which it must be caught; {@link DEFAULT_SEEDS} where it is left out and there is no scenario. */
  readonly seeds?: number;
  /**
   * Name of the kept scenario that shows it. Where chance hardly ever leads there, `seeds` is left out, and the hunt
   * searches the seeds of that scenario.
   */
  readonly scenario?: string;
};

export const DEFAULT_SEEDS = 400;
