/** Measures what a command of a search costs its master. */
import { z } from 'zod';
import type { Result } from '../../../../core/primitives/refusal.ts';
import type { RedisCommand } from '../../../../redis/connections.ts';
import { parseInfo } from '../../../../redis/info-report.ts';
import type { Metered, SearchPace } from '../../search-pace.ts';
import { type MasterSession, textReply } from '../master-session.ts';

/**
 * The processor time of the whole process. Linux updates the figures of the main thread only at its scheduler's ticks,
 * which are further apart than a script is long.
 */
const processorMsReply = textReply
  .transform(parseInfo)
  .transform((info) => 1_000 * (Number(info.get('used_cpu_sys')) + Number(info.get('used_cpu_user'))))
  .pipe(z.number());

/**
 * Sends the command in one pipeline between two readings of the master's processor time. The command's duration would
 * also count the network and each wait for a processor, at the master and at this node, and the pace multiplies that
 * error. So the duration counts only if a reading is missing.
 */
export async function askMetered<Value>(
  session: Pick<MasterSession, 'ask'>,
  clock: Pick<SearchPace, 'nowMs'>,
  command: RedisCommand,
  reply: z.ZodType<Value>,
): Promise<Metered<Result<Value>>> {
  const startedMs = clock.nowMs();
  const [before, value, after] = await Promise.all([
    session.ask(['INFO', 'cpu'], processorMsReply),
    session.ask(command, reply),
    session.ask(['INFO', 'cpu'], processorMsReply),
  ]);
  return { value, costMs: before.ok && after.ok ? after.value - before.value : clock.nowMs() - startedMs };
}
