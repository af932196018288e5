/**
 * Keeps sends away from a running master during a planned election, so that none is in flight when it steps down.
 *
 * A master with `handsOver` holds them (`send-hold.ts`), and then forwards them to its successor. Any other master is closed, and
 * refuses them: if it is newer than 5.3.3, it would answer SEND_OK to the sends in flight, although no slave has them.
 *
 * Invariant: a closure expires at the broker, so no failure of a node leaves a master without sends. A move with a
 * closure counts as lossless only if the old master says, after it has stepped down, that it is still closed.
 */

import type { RocketmqProbeAnswer } from '../../leader/rocketmq-port.ts';
import type { Instant } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { type Refusal, refused } from '../../primitives/refusal.ts';
import { masterBrokerOf, stepsDownSafely } from '../../state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import { knownObstacle } from './broker-access.ts';
import { noteSteppedDownClosed, recordOf } from './records.ts';
import { beginSearch, type JudgeAgain, type NewSearch } from './search-master.ts';
import { endHold, HOLD_MS } from './send-hold.ts';
import type { Closure, SetContext, SetRun } from './set-context.ts';

const EARLIER_MOVE = 'an earlier move is still ending; try again in a few seconds';

/** Returns the master if it has to hold or to refuse sends for a planned election, and the nodes can send it requests. */
function masterToClose(sets: SetContext, set: BrokerSet, run: SetRun, now: Instant): Broker | null {
  const master = masterBrokerOf(set);
  if (master === null || (!master.handsOver && stepsDownSafely(sets.context.state(), master))) return null;
  const isReachable =
    sets.isHeard(set, sets.refOf(set, master), now) && knownObstacle(run, master.id) === null;
  return isReachable ? master : null;
}

function abandonMove(
  sets: SetContext,
  set: BrokerSet,
  run: SetRun,
  code: Refusal['code'],
  why: string,
): void {
  run.abortedMove = why;
  sets.answerAll(run, refused(code, `No master was elected for broker set ${set.name}: ${why}.`));
}

function closureText(answer: RocketmqProbeAnswer): string {
  if (answer.kind === 'acknowledged') return 'the master was closed for sends';
  return `the master could not be closed for sends${answer.kind === 'refused' ? `: ${answer.error}` : ''}`;
}

/** Begins a planned election, for which the master's sends are stopped. If the sends cannot be stopped, the election goes on anyway. */
export function beginPlannedSearch(
  sets: SetContext,
  set: BrokerSet,
  search: NewSearch,
  now: Instant,
  judgeAgain: JudgeAgain,
): void {
  const run = sets.run(set, now);
  const master = search.unsafe ? null : masterToClose(sets, set, run, now);
  if (master === null) {
    beginSearch(sets, set, run, search, now, judgeAgain);
    return;
  }
  // A hold has ended with its master's epoch.
  if (run.closure?.master.handsOver && run.closure.masterEpoch !== set.masterEpoch) run.closure = null;
  if (run.closure !== null) {
    abandonMove(sets, set, run, 'busy', EARLIER_MOVE);
    return;
  }
  if (master.handsOver) {
    beginSearch(sets, set, run, { ...search, hold: 'due' }, now, judgeAgain);
    return;
  }
  const closure: Closure = {
    master,
    masterEpoch: set.masterEpoch,
    successor: search.wanted,
    sinceMs: now.monotonicMs,
    phase: 'closing',
    isCancelled: false,
  };
  const onAnswer = (answer: RocketmqProbeAnswer, at: Instant): void => {
    closure.phase = answer.kind === 'acknowledged' ? 'drained' : 'notDrained';
    const current = sets.setOf(set.name);
    if (current === null || closure.isCancelled) return;
    // A failover that has started in the meantime takes precedence.
    if (current.masterEpoch !== set.masterEpoch || run.search !== null || sets.awaitsProposal(run, at))
      return;
    const detail = `${search.detail}; ${closureText(answer)}`;
    if (answer.kind === 'answeredError') abandonMove(sets, current, run, 'notCaughtUp', answer.remark);
    else beginSearch(sets, current, run, { ...search, detail }, at, judgeAgain);
  };
  const ask = {
    kind: 'closeMaster',
    slaveAddress: set.brokers.get(search.wanted ?? 0)?.address ?? '',
  } as const;
  const question = { address: master.address, ask, timeoutMs: LIMITS.masterClosedMs };
  if (sets.asks.ask(question, null, now, onAnswer)) run.closure = closure;
  else abandonMove(sets, set, run, 'busy', EARLIER_MOVE);
}

/** Ends the closure or the hold of a master once it has stepped down, or once its move has ended without an election. */
export function reopenMaster(sets: SetContext, set: BrokerSet, run: SetRun, now: Instant): void {
  const { closure } = run;
  if (closure === null || closure.phase === 'closing' || closure.phase === 'reopening') return;
  const { master, successor } = closure;
  const isDeposed = set.masterEpoch !== closure.masterEpoch;
  const hasSteppedDown = isDeposed && run.tellings.get(master.id)?.done === true;
  const isMoving = isDeposed ? !hasSteppedDown : run.search !== null || sets.awaitsProposal(run, now);
  if (isMoving && now.monotonicMs - closure.sinceMs < (master.handsOver ? HOLD_MS : LIMITS.masterClosedMs))
    return;
  if (master.handsOver) {
    endHold(sets, set, run, closure, now);
    return;
  }
  const record = hasSteppedDown && closure.phase === 'drained' ? recordOf(sets, set) : null;
  const question = {
    address: master.address,
    ask: { kind: 'reopenMaster' },
    timeoutMs: LIMITS.masterClosedMs,
  } as const;
  const isAsked = sets.asks.ask(question, null, now, (answer, at) => {
    run.closure = null;
    if (answer.kind === 'acknowledged' && record?.from === master.id && record.to === successor)
      noteSteppedDownClosed(sets, record, at);
  });
  if (isAsked) closure.phase = 'reopening';
}
