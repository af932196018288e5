/** Throttles log lines that outsiders can cause many times a second, such as a client that is refused again and again. */
import type { ClockPort } from '../core/node/ports.ts';

/** The limit for all keys together, so that a client with many addresses or names cannot fill the log either. */
export const LINES_PER_INTERVAL = 32;

/**
 * Returns a function that says whether a line may be logged: only if none with this `key` was logged within the last
 * `intervalMs`, and fewer than `LINES_PER_INTERVAL` in all.
 */
export function createLogThrottle(intervalMs: number): (key: string, nowMs: number) => boolean {
  /** When each key was last logged, oldest first. */
  const loggedAtMs = new Map<string, number>();
  return (key, nowMs) => {
    for (const [old, atMs] of loggedAtMs) {
      if (nowMs - atMs < intervalMs) break;
      loggedAtMs.delete(old);
    }
    if (loggedAtMs.has(key) || loggedAtMs.size >= LINES_PER_INTERVAL) return false;
    loggedAtMs.set(key, nowMs);
    return true;
  };
}

const REPEATED_BUG_MS = 10_000;

type BugLogPorts = {
  readonly logger: { error(fields: object, message: string): void };
  readonly clock: ClockPort;
};

/**
 * Logs unexpected errors in request handlers. A client can repeat its request at will, so each error is logged once per
 * interval.
 */
export function bugLog(
  { logger, clock }: BugLogPorts,
  message: string,
): (error: Error, request: object) => void {
  const mayLog = createLogThrottle(REPEATED_BUG_MS);
  return (error, request) => {
    if (mayLog(error.message, clock.now().monotonicMs)) logger.error({ err: error, ...request }, message);
  };
}
