/**
 * Keeps sends away from a running master during a planned election, so that none is in flight when it steps down.
 *
 * A master with `handsOver` holds them in memory, and then forwards them to its successor. Any other master is closed, and
 * refuses them: if it is newer than 5.3.3, it would answer SEND_OK to the sends in flight, although no slave has them.
 *
 * Invariant: a hold and a closure expire at the broker, so no failure of a node leaves a master without sends. A move with a
 * closure counts as lossless only if the old master says, after it has stepped down, that it is still closed.
 */

import type { RocketmqProbeAnswer } from '../../leader/rocketmq-port.ts';
import type { Instant } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { type Refusal, refused } from '../../primitives/refusal.ts';
import { masterBrokerOf, stepsDownSafely } from '../../state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import { knownObstacle } from './broker-access.ts';
import type { OnAnswer } from './broker-asks.ts';
import { noteSteppedDownClosed, recordOf } from './records.ts';
import { beginSearch, type JudgeAgain, type NewSearch } from './search-master.ts';
import type { Closure, SetContext, SetRun } from './set-context.ts';

/** The plug-in holds sends for no longer, because a client gives a send 3 s by default. */
const HOLD_MS = 2_000;
/** A master answers a hold within half a second, even if its slaves lag. */
const HOLD_ANSWER_MS = 1_000;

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

function closureText({ handsOver }: Broker, answer: RocketmqProbeAnswer): string {
  if (handsOver)
    return answer.kind === 'acknowledged' ? 'the master held its sends' : 'sends in flight may have failed';
  if (answer.kind === 'acknowledged') return 'the master was closed for sends';
  return `the master could not be closed for sends${answer.kind === 'refused' ? `: ${answer.error}` : ''}`;
}

/** Asks the master to hold its sends, through the node that has last reached it. */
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

/** Stops the master's sends, and then begins a planned election. If they cannot be stopped, the election begins anyway. */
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
    const detail = `${search.detail}; ${closureText(master, answer)}`;
    if (answer.kind === 'answeredError' && !master.handsOver)
      abandonMove(sets, current, run, 'notCaughtUp', answer.remark);
    else beginSearch(sets, current, run, { ...search, detail }, at, judgeAgain);
  };
  const ask = {
    kind: 'closeMaster',
    slaveAddress: set.brokers.get(search.wanted ?? 0)?.address ?? '',
  } as const;
  const question = { address: master.address, ask, timeoutMs: LIMITS.masterClosedMs };
  const isAsked = (): boolean =>
    master.handsOver
      ? askToHold(sets, run, master, HOLD_MS, now, onAnswer)
      : sets.asks.ask(question, null, now, onAnswer);
  // A hold has ended with its master's epoch.
  const isEarlierMoveOver =
    run.closure === null || (run.closure.master.handsOver && run.closure.masterEpoch !== set.masterEpoch);
  if (isEarlierMoveOver && isAsked()) run.closure = closure;
  else abandonMove(sets, set, run, 'busy', 'an earlier move is still ending; try again in a few seconds');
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
    // The next move must not begin before the answer, because this request would end its hold.
    const isAsked =
      !isDeposed &&
      askToHold(sets, run, master, 0, now, () => {
        if (run.closure === closure) run.closure = null;
      });
    if (isAsked) closure.phase = 'reopening';
    else run.closure = null;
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
