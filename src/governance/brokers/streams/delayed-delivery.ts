/** Moves the delayed messages of one master into their queues. */
import { z } from 'zod';
import { accepted, type Result, refused } from '../../../core/primitives/refusal.ts';
import {
  COUNT_DUE_SCRIPT,
  DELAYED_LIMITS,
  delayedKeys,
  MOVE_DUE_SCRIPT,
  RESCHEDULE_SCRIPT,
} from '../../../core/streams/delayed.ts';
import { STREAM_LIMITS } from './limits.ts';
import { allOf, integerReply, type MasterSession, script, textReply } from './master-session.ts';

const movedReply = z.tuple([integerReply, integerReply, textReply]);

export async function hasDelayedMessages(session: MasterSession): Promise<Result<boolean>> {
  const [waiting, setAside] = delayedKeys(session.group.cluster);
  const exists = await session.ask(['EXISTS', waiting, setAside], integerReply);
  return exists.ok ? accepted(exists.value > 0) : exists;
}

/**
 * Moves the due messages, and returns whether the remaining ones are due, still waiting, or none. While nothing is
 * due it only reads. `nodesMs` gives the nodes' time.
 */
export async function moveDueMessages(
  session: MasterSession,
  nodesMs: () => number,
): Promise<Result<'none' | 'waiting' | 'due'>> {
  const exists = await hasDelayedMessages(session);
  if (!exists.ok) return exists;
  if (!exists.value) return accepted('none');
  const run = <Value>(source: string, reply: z.ZodType<Value>): Promise<Result<Value>> =>
    session.ask(script(source, delayedKeys(session.group.cluster), [String(nodesMs())]), reply);
  // The scripts are pipelined, because the master may be in the other IDC.
  const runFor = <Value>(messages: number, source: string, reply: z.ZodType<Value>) => {
    const length = Math.min(Math.ceil(messages / DELAYED_LIMITS.messagesPerMove), STREAM_LIMITS.movesAtOnce);
    return allOf(Array.from({ length }, () => run(source, reply)));
  };
  const counts = await run(COUNT_DUE_SCRIPT, z.tuple([integerReply, integerReply]));
  if (!counts.ok) return counts;
  const [due, setAside] = counts.value;
  const rescheduled = await runFor(setAside, RESCHEDULE_SCRIPT, integerReply);
  if (!rescheduled.ok) return rescheduled;
  const moves = await runFor(due, MOVE_DUE_SCRIPT, movedReply);
  if (!moves.ok) return moves;
  const error = moves.value.find(([, , text]) => text !== '')?.[2];
  if (error !== undefined) return refused('brokerRefused', `A queue refuses them: ${error}`);
  return accepted(setAside > 0 || (moves.value.at(-1)?.[1] ?? 0) > 0 ? 'due' : 'waiting');
}
