/** Registers a function that closes something which the work has started. */
export type Defer = (close: () => unknown) => void;

/** Runs the work, and then its deferred functions in reverse order, also after an error. Node 20 has no `AsyncDisposableStack`. */
export async function closing<Result>(work: (defer: Defer) => Promise<Result>): Promise<Result> {
  const deferred: (() => unknown)[] = [];
  try {
    return await work((close) => deferred.push(close));
  } finally {
    for (const close of deferred.toReversed()) await close();
  }
}
