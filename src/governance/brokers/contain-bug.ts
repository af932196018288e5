/** Keeps an exception in the work on one topic, master or host from stopping the work on all others. */
import { messageOf } from '../../core/primitives/error-message.ts';
import { type Result, refused } from '../../core/primitives/refusal.ts';

/** Writes an exception to the node's log, with its stack. */
export type BugReporter = (error: unknown) => void;

/** Turns an exception into a refusal, so that the caller's usual retry and alert apply to the exception too. */
export async function containBug<Value>(
  work: Promise<Result<Value>>,
  onBug: BugReporter,
): Promise<Result<Value>> {
  try {
    return await work;
  } catch (error) {
    onBug(error);
    return refused(
      'internalError',
      `pollux met a bug (${messageOf(error)}); the leader's log has its stack.`,
    );
  }
}
