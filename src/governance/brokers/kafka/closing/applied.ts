import { setTimeout as sleep } from 'node:timers/promises';
import { EXTERNAL_LIMITS } from '../../port.ts';
import type { Partition, RequestTarget } from '../client/kafka-client.ts';

/**
 * Polls until the brokers have applied a change, because Kafka's controller acknowledges it before they do. `change`
 * describes the change in the error that is thrown after the last check.
 */
export async function untilApplied(change: string, isApplied: () => Promise<boolean>): Promise<void> {
  for (let checks = 1; !(await isApplied()); checks += 1) {
    if (checks === EXTERNAL_LIMITS.kafkaSettingChecks)
      throw new Error(`Not every broker has applied ${change} yet.`);
    await sleep(EXTERNAL_LIMITS.kafkaSettingMs);
  }
}

/**
 * Returns the leaders of these partitions. Checking a change at these brokers is enough: only leaders take writes, and
 * under KRaft a future leader learns of the change before it learns of its election.
 */
export function leadersOf(partitions: readonly Partition[]): RequestTarget[] {
  const addresses = new Set(partitions.flatMap(({ leader }) => leader ?? []));
  return [...addresses].map((address) => ({ address }));
}
