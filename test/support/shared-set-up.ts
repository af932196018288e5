/**
 * A set-up of processes that the tests of one suite share, and that starts on first use. A `before` hook would start
 * the processes even if all tests of the suite were skipped.
 */
import { after } from 'node:test';

export type SharedSetUp<SetUp> = {
  /**
   * Returns the set-up, and starts it on the first call. If the start fails, every later call fails with the same
   * error.
   */
  get(): Promise<SetUp>;
  /** Closes the set-up, so that the next test gets a new one. */
  discard(): Promise<void>;
};

/** Creates a shared set-up. Call this function inside `describe`, so that the set-up is closed after that suite. */
export function sharedSetUp<SetUp extends { close(): Promise<unknown> }>(
  start: () => Promise<SetUp>,
): SharedSetUp<SetUp> {
  let started: Promise<SetUp> | null = null;
  const discard = async (): Promise<void> => {
    // A failed start is ignored here, because the test that called `get` has already reported it.
    const setUp = await started?.catch(() => null);
    started = null;
    await setUp?.close();
  };
  after(discard);
  return {
    get: () => {
      started ??= start();
      return started;
    },
    discard,
  };
}
