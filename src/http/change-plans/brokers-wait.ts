import { setTimeout as sleep } from 'node:timers/promises';

/**
 * How long a plan waits for the brokers' answer. The wait is short, because an operator may declare or move topics
 * while their brokers are down.
 */
export const BROKERS_WAIT_MS = 3_000;

/** Returns null if the brokers have not answered in time. */
export async function unlessLate<Answer>(answer: Promise<Answer>): Promise<Answer | null> {
  const answered = new AbortController();
  try {
    return await Promise.race([answer, sleep(BROKERS_WAIT_MS, null, { signal: answered.signal })]);
  } finally {
    answered.abort();
  }
}
