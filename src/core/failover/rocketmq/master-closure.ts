/**
 * Closes a running master for sends before a planned election, and reopens it afterwards. A master newer than 5.3.3 answers
 * SEND_OK to the sends that are in flight when it steps down, although no slave has them. A closed master has none in flight.
 *
 * Invariant: a closure expires at the broker after `LIMITS.masterClosedMs`, so no failure of a node leaves a master closed.
 * A move counts as lossless only if the old master says, after it has stepped down, that it is still closed.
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
import type { Closure, SetContext, SetRun } from './set-context.ts';

type PlannedSearch = NewSearch & { readonly wanted: number };

/**
 * Returns the master if it has to be closed for sends before a planned election: its RocketMQ version does not step
 * down safely, and the nodes can send it requests. Returns null otherwise.
 */
function masterToClose(sets: SetContext, set: BrokerSet, run: SetRun, now: Instant): Broker | null {
  const master = masterBrokerOf(set);
  if (master === null || stepsDownSafely(sets.context.state(), master)) return null;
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

/**
 * Closes the master for sends, and then begins the election that a drill or an operator has asked for. If the master
 * cannot be closed, the election begins anyway.
 */
export function beginPlannedSearch(
  sets: SetContext,
  set: BrokerSet,
  search: PlannedSearch,
  now: Instant,
  judgeAgain: JudgeAgain,
): void {
  const run = sets.run(set, now);
  const master = search.unsafe ? null : masterToClose(sets, set, run, now);
  if (master === null) {
    beginSearch(sets, set, run, search, now, judgeAgain);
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
  const ask = { kind: 'closeMaster', slaveAddress: set.brokers.get(search.wanted)?.address ?? '' } as const;
  const question = { address: master.address, ask, timeoutMs: LIMITS.masterClosedMs };
  if (run.closure === null && sets.asks.ask(question, null, now, onAnswer)) run.closure = closure;
  else abandonMove(sets, set, run, 'busy', 'an earlier move is still ending; try again in a few seconds');
}

/** Reopens a closed master once it has stepped down, or once its move has ended without an election. */
export function reopenMaster(sets: SetContext, set: BrokerSet, run: SetRun, now: Instant): void {
  const { closure } = run;
  if (closure === null || closure.phase === 'closing' || closure.phase === 'reopening') return;
  const { master, successor } = closure;
  const isDeposed = set.masterEpoch !== closure.masterEpoch;
  const hasSteppedDown = isDeposed && run.tellings.get(master.id)?.done === true;
  const isMoving = isDeposed ? !hasSteppedDown : run.search !== null || sets.awaitsProposal(run, now);
  if (isMoving && now.monotonicMs - closure.sinceMs < LIMITS.masterClosedMs) return;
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
