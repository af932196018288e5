/**
 * Gives clients read-your-writes consistency on one node. The leader can confirm a forwarded change before this
 * follower has written and applied it, and the client's next read would then show the state before the change.
 *
 * A caller that must not go on without the applied change sets `untilApplied` instead, and gets a refusal on a timeout.
 */

/**
 * After this time a reply is sent anyway. The change is committed, so a follower whose disk hangs must not make it look
 * like a failure.
 */
export const LONGEST_HOLD_MS = 1_000;

type HeldReply = { readonly index: number; readonly sinceMs: number; readonly send: () => void };

export class HeldReplies {
  /** Each entry is an unanswered request, so the listeners' limits on requests in flight bound this set. */
  readonly #held = new Set<HeldReply>();

  hold(reply: HeldReply): void {
    this.#held.add(reply);
  }

  /** Sends the replies whose log entry is applied, and those that have waited for `LONGEST_HOLD_MS`. */
  sendDue(appliedIndex: number, nowMs: number): void {
    for (const reply of this.#held) {
      if (reply.index > appliedIndex && nowMs - reply.sinceMs < LONGEST_HOLD_MS) continue;
      this.#held.delete(reply);
      reply.send();
    }
  }

  sendAll(): void {
    for (const { send } of this.#held) send();
    this.#held.clear();
  }
}
