/**
 * The actions to run when each signal is aborted. Thousands of sends may share an application's signal, so they share
 * one listener, or Node would warn of a leak.
 */

const actionsOf = new WeakMap<AbortSignal, Set<() => void>>();

/** Runs `action` when the signal is aborted, or at once if it already is. The returned function cancels that. */
export function onAbort(signal: AbortSignal, action: () => void): () => void {
  const actions = actionsOf.get(signal) ?? new Set();
  if (!actionsOf.has(signal)) {
    actionsOf.set(signal, actions);
    signal.addEventListener('abort', runActions, { once: true });
  }
  if (signal.aborted) action();
  else actions.add(action);
  return () => {
    if (!actions.delete(action) || actions.size > 0) return;
    actionsOf.delete(signal);
    signal.removeEventListener('abort', runActions);
  };
}

function runActions(this: AbortSignal): void {
  for (const action of actionsOf.get(this) ?? []) action();
}

/** What `work` resolves to, or null as soon as one of the signals is aborted. */
export async function unlessAborted<Value>(
  work: Promise<Value>,
  signals: readonly (AbortSignal | undefined)[],
): Promise<Value | null> {
  const cancels: (() => void)[] = [];
  try {
    return await new Promise((resolve, reject) => {
      for (const signal of signals)
        if (signal !== undefined) cancels.push(onAbort(signal, () => resolve(null)));
      work.then(resolve, reject);
    });
  } finally {
    for (const cancel of cancels) cancel();
  }
}
