/**
 * Makes a master with `handsOver` hold its clients' sends in memory for a planned election. The hold begins only once a successor
 * is chosen, because on a busy host the probes alone can take most of a client's timeout.
 *
 * Invariant: a hold expires at the broker, so no failure of a node leaves a master without sends.
 */

import type { Instant } from '../../primitives/instant.ts';
import type { Broker, BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import type { OnAnswer } from './broker-asks.ts';
import type { Closure, SetContext, SetRun } from './set-context.ts';

/** The plug-in holds sends for no longer, because a client gives a send 3 s by default. */
export const HOLD_MS = 2_000;
/** A master answers a hold within half a second, even if its slaves lag. */
const HOLD_ANSWER_MS = 1_000;

/** Asks through the node that has last reached the master. */
function askToHold(
  sets: SetContext,
  run: SetRun,
  master: Broker,
  forMs: number,
  now: Instant,
  onAnswer: OnAnswer,
): boolean {
  const question = {
    address: master.address,
    ask: { kind: 'holdSends', forMs },
    timeoutMs: HOLD_ANSWER_MS,
  } as const;
  return sets.asks.ask(question, run.access.get(master.id)?.answered?.via ?? null, now, onAnswer);
}

/** `then` learns whether the slaves have confirmed all sends that the master took before the hold. */
export function beginHold(
  sets: SetContext,
  { masterEpoch }: BrokerSet,
  run: SetRun,
  master: Broker,
  now: Instant,
  then: (isDrained: boolean, now: Instant) => void,
): void {
  const closure: Closure = {
    master,
    masterEpoch,
    successor: null,
    sinceMs: now.monotonicMs,
    phase: 'closing',
    isCancelled: false,
  };
  const isAsked = askToHold(sets, run, master, HOLD_MS, now, (answer, at) => {
    closure.phase = answer.kind === 'acknowledged' ? 'drained' : 'notDrained';
    then(closure.phase === 'drained', at);
  });
  if (isAsked) run.closure = closure;
  else then(false, now);
}

/** Ends the hold of a move that has elected nobody. Any other has ended with its master's epoch. */
export function endHold(sets: SetContext, set: BrokerSet, run: SetRun, closure: Closure, now: Instant): void {
  // The next move must not begin before the answer, because this request would end its hold.
  const isAsked =
    set.masterEpoch === closure.masterEpoch &&
    askToHold(sets, run, closure.master, 0, now, () => {
      if (run.closure === closure) run.closure = null;
    });
  if (isAsked) closure.phase = 'reopening';
  else run.closure = null;
}
