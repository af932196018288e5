/** Asks the brokers of a topic what closing it would mean for its producers. */

import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { EXTERNAL_LIMITS } from '../brokers/port.ts';
import type { ClosingPlan, ClosingPurpose, Side } from '../topics/sides.ts';
import type { FeaturePorts } from './feature.ts';
import type { ViewQuery } from './governance-port.ts';
import { isDoneWithin } from './shared-results.ts';

export async function closingPlan(
  { node, withBrokers }: Pick<FeaturePorts, 'node' | 'withBrokers'>,
  { key, groups, purpose }: ViewQuery<'closingPlan'>,
): Promise<Result<ClosingPlan>> {
  const task = await node.provisionTask(key, []);
  if (!task.ok) return task;
  const sides = task.value.sides.filter(({ queues }) =>
    queues.some(({ group }) => groups?.includes(group) ?? true),
  );
  return withBrokers(async (brokerOf) => {
    // During a move, a write stop closes each side by the same means as the move does, so it needs a move's plan.
    const purposeAt = ({ change }: Side): ClosingPurpose =>
      purpose === 'stop' && change !== undefined ? 'move' : purpose;
    const asking = Promise.all(
      sides.flatMap((side) => brokerOf(side.kind).planClosing?.(side, purposeAt(side)) ?? []),
    );
    if (!(await isDoneWithin(asking, EXTERNAL_LIMITS.requestTimeoutMs)))
      return refused('timedOut', 'The brokers have not answered in time.');
    const warnings: string[] = [];
    for (const plan of await asking) {
      if (!plan.ok || plan.value.obstacle !== null) return plan;
      warnings.push(...plan.value.warnings);
    }
    return accepted({ obstacle: null, warnings });
  });
}
