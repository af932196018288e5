/** The phases of a move to or from an external cluster, on any two kinds of broker. README.md says why keys stay in order. */
import { isDeepStrictEqual } from 'node:util';
import { clusterName, topicName } from '../../../core/primitives/identifiers.ts';
import type { Result } from '../../../core/primitives/refusal.ts';
import { accepted, refused } from '../../../core/primitives/refusal.ts';
import type { QueueChange } from '../../../core/state/state.ts';
import type { NextTopicChangePhase } from '../../../core/state/tier/topic-changes.ts';
import type { QueueChangeView } from '../../../core/state/topic-view.ts';
import type { BrokerOf } from '../../brokers/kinds.ts';
import type { ChangeRound, Procedure } from '../../brokers/port.ts';
import { EXTERNAL_LIMITS } from '../../brokers/port.ts';
import type { EndOffsets, Side } from '../../topics/sides.ts';
import type { FeaturePorts } from '../feature.ts';
import type { ProvisionTask } from '../node-side/provisioning.ts';
import { provisionSides } from '../provisioning.ts';

type Ports = Pick<FeaturePorts, 'node' | 'brokers' | 'withBrokers'>;

type Progress = {
  readonly next?: NextTopicChangePhase;
  /** The consumer groups that have finished the old side. */
  readonly passed?: readonly string[];
  readonly waitsFor?: readonly string[];
  readonly pauseMs?: number;
};

/** The inputs of one round of a move. */
type Move = {
  readonly task: ProvisionTask;
  readonly change: QueueChange;
  readonly from: Side;
  readonly to: Side;
  readonly brokerOf: BrokerOf;
  readonly phaseAgeMs: number;
};

/**
 * The key in `#finishedMs` for the old side as a whole. It cannot clash with a consumer group, whose name is never
 * empty.
 */
const WHOLE_SIDE = '';

/**
 * Advances to the phase `sealing` only if nothing prevents closing the old side, because the SDK's producers are
 * blocked during that phase.
 */
async function sealWhenAllowed({ from, brokerOf }: Move): Promise<Result<Progress>> {
  const plan = await brokerOf(from.kind).planClosing?.(from, 'move');
  if (plan?.ok === false) return plan;
  const obstacle = plan?.value.obstacle ?? null;
  return accepted(
    obstacle === null ? { next: 'sealing' } : { waitsFor: [obstacle], pauseMs: EXTERNAL_LIMITS.closeAgainMs },
  );
}

/** One phase of one move. */
class MovePhase {
  readonly #ports: Ports;
  /** Since when each consumer group has had no unfinished messages on the old side. */
  readonly #finishedMs = new Map<string, number>();
  /** The old side's end offsets when this leader reopened it after an abort. The SDK's messages all lie before them. */
  #endsAtAbort: EndOffsets | undefined;
  /** The phase's age from which the old side can get no further write. */
  #writesOverMs: number | undefined;
  /** Whether the topic's writes were stopped when the new side was last opened. */
  #wasStopped: boolean | null = null;

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  async round({ key, sinceIndex }: QueueChangeView, phaseAgeMs: number): Promise<Result<ChangeRound>> {
    const { node, brokers, withBrokers } = this.#ports;
    const task = await node.provisionTask(key, []);
    if (!task.ok) return task;
    const [from, to] = task.value.sides;
    const change = from?.change;
    if (from === undefined || to === undefined || change?.sinceIndex !== sinceIndex)
      return refused('stale', 'The move has left this phase.');
    const stepped = await withBrokers((brokerOf) =>
      this.#step({ task: task.value, change, from, to, brokerOf, phaseAgeMs }),
    );
    if (!stepped.ok)
      return accepted({
        next: null,
        waitsFor: [stepped.refusal.message],
        pauseMs: EXTERNAL_LIMITS.retryEveryMs,
      });
    const {
      next,
      passed = change.passed ?? [],
      waitsFor = [],
      pauseMs = next ? 0 : EXTERNAL_LIMITS.moveRoundMs,
    } = stepped.value;
    const named = { cluster: clusterName(from.cluster), name: topicName(from.topic), sinceIndex };
    if (next !== undefined)
      return accepted({
        next: { type: 'queueChange.advance', ...named, to: next, wallMs: brokers.clock.now().wallMs },
        waitsFor,
        pauseMs,
      });
    // Commit which consumer groups have finished the old side. The route then lets these groups read the new side.
    const noted = isDeepStrictEqual(passed, change.passed ?? [])
      ? null
      : await node.propose({ type: 'queueChange.note', ...named, passed, waitsFor: [] });
    return noted?.ok === false ? noted : accepted({ next: null, waitsFor, pauseMs });
  }

  async #step(move: Move): Promise<Result<Progress>> {
    const { task, change, from, to, brokerOf } = move;
    const open = (...sides: Side[]) => provisionSides(this.#ports.node, brokerOf, { ...task, sides });
    const setOldSide = (isWritable: boolean) => brokerOf(from.kind).setWritable(from, isWritable);
    if (change.phase === 'preparing') {
      // Provision the old side too, which proves that its brokers answer. Otherwise producers would be blocked for a
      // closing that cannot succeed.
      const opened = await (change.isUnsafe ? open(to) : open(to, from));
      if (!opened.ok) return opened;
      return change.isUnsafe ? accepted({ next: 'draining' }) : sealWhenAllowed(move);
    }
    if (change.phase === 'sealing') {
      const closed = change.isUnsafe ? accepted(null) : await setOldSide(false);
      if (closed.ok) return accepted({ next: 'draining' });
      // Closing has failed. Each attempt blocks the producers, so pause before the next one. Reopen the old side for
      // that time, because it may be partly closed.
      await setOldSide(task.isWritable === true);
      const waitsFor = [`the old brokers have not closed the topic: ${closed.refusal.message}`];
      return accepted({ next: 'preparing', waitsFor, pauseMs: EXTERNAL_LIMITS.closeAgainMs });
    }
    const isAborted = change.abort === 'requested';
    // An aborted move of an unordered topic turns back at once, because the old side need not be drained before it is
    // reopened.
    if (isAborted && !from.isOrdered) return accepted({ next: 'reversed' });
    // Close the old side in every round, because an unsafe move has skipped the closing. After an abort, reopen it
    // instead.
    const set = await setOldSide(isAborted && task.isWritable === true);
    if (task.whenReady.length > 0 || this.#wasStopped !== !task.isWritable) {
      const opened = await open(to);
      if (!opened.ok) return opened;
      this.#wasStopped = !task.isWritable;
    }
    return set.ok ? this.#drain(move) : set;
  }

  async #drain({ change, from, brokerOf, phaseAgeMs: askedMs }: Move): Promise<Result<Progress>> {
    const broker = brokerOf(from.kind);
    const areWritesOver = askedMs >= (this.#writesOverMs ?? Number.POSITIVE_INFINITY);
    const remainder = await broker.remainder(from, this.#endsAtAbort, areWritesOver);
    if (!remainder.ok) return remainder;
    const { unfinished, obstacles, ends, settleMs, closeDelayMs } = remainder.value;
    this.#writesOverMs ??= askedMs + closeDelayMs;
    const isAborted = change.abort === 'requested';
    if (isAborted) this.#endsAtAbort ??= ends;
    const finishedMs = this.#finishedMs;
    const hasSettled = (name: string, isFinished: boolean, forMs = settleMs): boolean => {
      if (!isFinished) finishedMs.delete(name);
      else if (!finishedMs.has(name)) finishedMs.set(name, askedMs);
      return askedMs - (finishedMs.get(name) ?? Number.POSITIVE_INFINITY) >= forMs;
    };
    const passed = from.readers.filter(
      (name) => hasSettled(name, !unfinished.includes(name)) || change.passed?.includes(name),
    );
    // Wait for late writes, which nobody would read once the old side has left the route. After an abort this wait is
    // not needed, because the old side stays in the route.
    const emptyMs = Math.max(settleMs, isAborted ? 0 : closeDelayMs);
    if (!hasSettled(WHOLE_SIDE, obstacles.length === 0, emptyMs)) {
      const quiet = `the old queues have to stay empty for ${emptyMs / 1_000} s, because a message may still arrive there`;
      return accepted({ passed, waitsFor: obstacles.length > 0 ? obstacles : [quiet] });
    }
    // After an abort the topic returns to the old side, which therefore keeps its handled messages.
    if (isAborted) return accepted({ next: 'reversed' });
    const released = await broker.release?.(from);
    return released?.ok === false ? released : accepted({ next: 'finished' });
  }
}

export const moveProcedure = (ports: Ports): Procedure => ({
  beginPhase(change) {
    const phase = new MovePhase(ports);
    return (phaseAgeMs) => phase.round(change, phaseAgeMs);
  },
});
