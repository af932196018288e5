/**
 * Runs commands through the real state machine on a copy of the state, so that a plan refuses whatever the
 * tier would refuse. The caller checks the names at the brokers, with `checkBrokerNames`.
 */
import type { Result } from '../../core/primitives/refusal.ts';
import { type ShareBytes, StateBudget } from '../../core/state/budget.ts';
import { type Command, checkLevel } from '../../core/state/command.ts';
import { checkCommand } from '../../core/state/command-codec.ts';
import { FIELD_NAMES, type MetadataState, type MutableMetadata } from '../../core/state/state.ts';

/**
 * The state that a plan starts from. `usedBytes` is how much of the byte budget that state uses, if this is
 * known.
 */
export type PlanBaseline = { readonly state: MetadataState; readonly usedBytes: ShareBytes | undefined };

/**
 * Returns a copy of the state in which each map is copied on its first access. The maps' values are
 * immutable, so shallow copies are enough.
 */
function lazyCopyOf(state: MetadataState): MutableMetadata {
  const copied = new Map<string, unknown>();
  const fields = FIELD_NAMES.map((field): [string, PropertyDescriptor] => [
    field,
    {
      enumerable: true,
      get: () => {
        const value: unknown = state[field];
        if (!copied.has(field)) copied.set(field, value instanceof Map ? new Map(value) : value);
        return copied.get(field);
      },
      set: (value: unknown) => copied.set(field, value),
    },
  ]);
  return Object.create(Object.prototype, Object.fromEntries(fields));
}

/**
 * A dry run of commands. Use it within one turn of the event loop, because it copies the node's state lazily,
 * and that state may change between turns.
 */
export class DryRun {
  readonly #store: MutableMetadata;
  readonly #budget: StateBudget;

  constructor({ state, usedBytes }: PlanBaseline) {
    this.#store = lazyCopyOf(state);
    this.#budget = StateBudget.forTrial(this.#store, usedBytes);
  }

  run(command: Command): Result<null> {
    const level = checkLevel(command, this.#store.featureLevel);
    if (!level.ok) return level;
    const shape = checkCommand(command);
    return shape.ok ? this.#budget.applyWithinBudget(command) : shape;
  }

  /**
   * Returns the state after the commands. Every map is copied now, so the result stays valid when the node's
   * state changes.
   */
  result(): PlanBaseline {
    return { state: { ...this.#store }, usedBytes: this.#budget.used() };
  }
}
