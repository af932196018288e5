/**
 * A planted bug: a place of the production code, and what is put there instead. It stands for a mistake that somebody
 * could make; the simulation must notice it by what it does, within a bounded number of runs.
 */
export type Change = {
  /** Below the root of the repository. */
  readonly file: string;
  /** Stands in the file exactly once. */
  readonly find: string;
  readonly replace: string;
};

export type Mutant = Change & {
  /** Kebab case, unique; says what the code does wrongly. */
  readonly name: string;
  /** Where one mistake is held off in several places: the others. */
  readonly also?: readonly Change[];
  readonly profile: 'consensus' | 'failover' | 'server-clocks' | 'renamed-commands';
  /** Runs within which it must be caught; {@link DEFAULT_SEEDS} where it is left out and there is no scenario. */
  readonly seeds?: number;
  /**
   * Name of the kept scenario that shows it. Where chance hardly ever leads there, `seeds` is left out, and the scenario is
   * replayed instead of a hunt.
   */
  readonly scenario?: string;
};

export const DEFAULT_SEEDS = 400;
