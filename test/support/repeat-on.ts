/** Retries a test step that changes something, but only after a failure that the caller has listed as expected. */
import { setTimeout as sleep } from 'node:timers/promises';
import { countRepeat } from './repeats.ts';

const MOST_REPEATS = 60;
const PAUSE_MS = 1_000;

/**
 * An expected failure. `pattern` matches the text of the error, and the runner prints `because` with the number of
 * repeats.
 */
export type Condition = { readonly because: string; readonly pattern: RegExp };

/**
 * An election can happen without any fault. A witness that wins the first election hands the leadership over, and on a
 * busy machine a node can miss the default election timeout.
 */
export const ELECTION: Condition = {
  because: 'the tier was electing a leader',
  pattern: /\b(noLeader|notLeader)\b/,
};

export const GROUP_NOT_READY: Condition = {
  because: 'the leader had not yet seen a broker group settle after its last change',
  pattern: /"code":"(busy|notActive|notCaughtUp|unprovable|brokerUnreachable)"/,
};

export const YOUNG_LEADER: Condition = {
  because: 'a new leader had not yet heard from all clients',
  pattern: /\bnoLeader\b/,
};

export const BUSY_LEADER: Condition = {
  because: 'the leader was busy with another change, or a server answered its check too late',
  pattern: /("code":"|pollux: )(busy|brokerUnreachable)\b/,
};

export async function repeatOn<Value>(
  conditions: readonly Condition[],
  step: () => Promise<Value>,
): Promise<Value> {
  for (let repeats = 0; ; repeats += 1) {
    try {
      return await step();
    } catch (error) {
      const expected = conditions.find(({ pattern }) => pattern.test(String(error)));
      if (expected === undefined || repeats === MOST_REPEATS) throw error;
      countRepeat(expected.because);
      await sleep(PAUSE_MS);
    }
  }
}
