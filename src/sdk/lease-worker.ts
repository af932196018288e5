/**
 * The worker thread that renews leases while the application's event loop is blocked. It connects only then. It loads
 * its Redis client in advance, because a busy process may have too little processor time to do that within a lease.
 */
import { parentPort } from 'node:worker_threads';
import { RENEW } from '../core/streams/ownership-scripts.ts';
import type { StandbyMessage } from './lease-standby.ts';
import { pause } from './limits.ts';
import type { StandbyPlan } from './ports.ts';
import { type ClientConnection, openConnection } from './redis-connection.ts';

/** True if all queues are still the member's, and the slaves have the renewal. */
async function renew(
  { redis }: ClientConnection,
  { keys, values, waitCount, waitMs }: StandbyPlan,
): Promise<boolean> {
  const answers = await redis.call('EVAL', [RENEW, keys.length, ...keys, ...values]);
  const slaves = waitCount === 0 ? 0 : await redis.wait(waitCount, waitMs);
  return slaves >= waitCount && Array.isArray(answers) && answers.every((answer) => answer === 1);
}

async function standBy({ plan, password, tls, renewedAt }: StandbyMessage, over: AbortSignal): Promise<void> {
  if (plan === null) return;
  const untilMs = performance.now() + plan.forMs;
  let connection: ClientConnection | undefined;
  over.addEventListener('abort', () => connection?.close());
  await pause(plan.afterMs, over);
  while (!over.aborted && performance.now() < untilMs) {
    if (connection?.isOpen() !== true) {
      const opened = await openConnection({ ...plan.target, password, tls });
      connection = opened.kind === 'opened' ? opened.connection : undefined;
    }
    const sentAt = process.hrtime.bigint();
    if (connection !== undefined && !over.aborted && (await renew(connection, plan).catch(() => false)))
      Atomics.store(renewedAt, 0, sentAt);
    await pause(plan.everyMs, over);
  }
  connection?.close();
}

/** Cancels the running renewal plans. There is one for each master that a consumer of this process is connected to. */
const plans = new Map<number, AbortController>();

parentPort?.on('message', (message: StandbyMessage) => {
  plans.get(message.id)?.abort();
  const over = new AbortController();
  if (message.plan === null) plans.delete(message.id);
  else plans.set(message.id, over);
  void standBy(message, over.signal);
});
