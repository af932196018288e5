/** Applies commands to a test's store as a node does: through `StateBudget`, with its journal and its limits. */
import type { Result } from '../../../src/core/primitives/refusal.ts';
import { finish } from '../../../src/core/primitives/steps.ts';
import { type LogPlace, markApplied } from '../../../src/core/state/apply.ts';
import { StateBudget } from '../../../src/core/state/budget.ts';
import type { Command } from '../../../src/core/state/command.ts';
import type { MutableMetadata } from '../../../src/core/state/state.ts';

/** A store is measured at its first command. What a test writes into it directly after that is not counted. */
const budgets = new WeakMap<MutableMetadata, StateBudget>();

export function applyCommand(store: MutableMetadata, command: Command, at: LogPlace): Result<null> {
  const budget = budgets.get(store) ?? finish(StateBudget.measure(store));
  budgets.set(store, budget);
  markApplied(store, at);
  return budget.apply(command);
}
