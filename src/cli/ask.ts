/**
 * How a command makes its requests. Most failures simply end the command, so `ask` and `orFail` throw them, and
 * `outcomeOf` turns them into the command's outcome. A command that handles a failure itself uses `client.call`.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { AnswerOf } from '../contract/endpoints.ts';
import type {
  AdminAnswer,
  AdminClient,
  AdminEndpoint,
  AdminFailure,
  AdminRequest,
} from '../sdk/admin-client.ts';
import { failureOutcome, failureText, type Outcome } from './outcome.ts';
import type { ProgressDisplay } from './terminal.ts';

class RequestFailed extends Error {
  readonly failure: AdminFailure;

  constructor(failure: AdminFailure) {
    super(failureText(failure));
    this.failure = failure;
  }
}

/** Returns the value of an answer. A failure ends the command. */
export function orFail<Value>(answer: AdminAnswer<Value>): Value {
  if (!answer.ok) throw new RequestFailed(answer.failure);
  return answer.value;
}

/**
 * Sends a request, and returns the value of its answer. If the answer is slow, `doing` is shown as a progress
 * message. A failure ends the command.
 */
export type Ask = <Name extends AdminEndpoint>(
  doing: string,
  name: Name,
  request: AdminRequest<Name>,
) => Promise<AnswerOf<Name>>;

export const askThrough =
  (client: AdminClient, progress: ProgressDisplay): Ask =>
  async (doing, name, request) =>
    orFail(await progress.during(doing, client.call(name, request)));

/** Runs the body of a command. If a failed request ends it, that failure is the outcome. */
export async function outcomeOf(body: () => Promise<Outcome>): Promise<Outcome> {
  try {
    return await body();
  } catch (error) {
    if (error instanceof RequestFailed) return failureOutcome(error.failure);
    throw error;
  }
}

export const isRefusedWith = (failure: AdminFailure, ...codes: readonly string[]): boolean =>
  failure.kind === 'refused' && codes.includes(failure.refusal.code);

/**
 * Polls for a `for await` loop: yields the result of `look` at once, and then after each pause of `everyMs`. The loop
 * ends by itself when `forMs` has passed, so the code after it handles the timeout.
 */
export async function* follow<Seen>(
  look: () => Promise<Seen>,
  { everyMs, forMs }: { readonly everyMs: number; readonly forMs: number },
): AsyncGenerator<Seen, void> {
  const deadlineMs = performance.now() + forMs;
  for (;;) {
    yield await look();
    if (performance.now() >= deadlineMs) return;
    await pause(everyMs);
  }
}
