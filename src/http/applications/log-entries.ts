/**
 * Packs the commands of an apply into Raft log entries. Nearly every apply fits into one entry, and is then
 * atomic.
 */
import { APPLICATION_LIMITS } from '../../core/primitives/applications.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import type { ApplyCommand } from '../../core/state/applications/transaction.ts';
import type { Command } from '../../core/state/command.ts';
import { jsonBytes } from '../../core/state/tagged-json.ts';
import type { ApplyStep } from './steps.ts';

/** One log entry. `steps` are the steps of the plan that its command carries out. */
export type LogEntry = { readonly command: Command; readonly steps: readonly ApplyStep[] };

/**
 * The bytes of each log entry that are reserved for the transaction's own fields, and for an approval with
 * its reason and its approvers.
 */
const RESERVED_BYTES = 32 * 1024;

/** Divides the steps into as few transactions as their limits allow. */
export function batchesOf(steps: readonly ApplyStep[]): ApplyStep[][] {
  const batches: ApplyStep[][] = [];
  let batch: ApplyStep[] = [];
  let bytes = RESERVED_BYTES;
  let removals = 0;
  for (const step of steps.filter(({ commands }) => commands.length > 0)) {
    const stepBytes = jsonBytes(step.commands);
    const isFull =
      bytes + stepBytes > LIMITS.commandBytes || removals === APPLICATION_LIMITS.removalsPerTransaction;
    if (isFull && batch.length > 0) {
      batches.push(batch);
      batch = [];
      bytes = RESERVED_BYTES;
      removals = 0;
    }
    batch.push(step);
    bytes += stepBytes;
    if (step.change.action === 'remove') removals += 1;
  }
  return batch.length > 0 ? [...batches, batch] : batches;
}

/**
 * Returns the log entries of an apply. If the apply follows from an approval, that `decision` goes into the
 * first entry.
 */
export function logEntriesOf(steps: readonly ApplyStep[], decision?: ApplyCommand): LogEntry[] {
  const decisions = decision === undefined ? [] : [decision];
  const batches = batchesOf(steps);
  if (batches.length === 0) return decisions.map((command) => ({ command, steps: [] }));
  return batches.map((batch, position) => {
    const commands = [...(position === 0 ? decisions : []), ...batch.flatMap((step) => step.commands)];
    return { command: { type: 'application.transaction', commands }, steps: batch };
  });
}
