/**
 * At the leader, keeps each topic of an external cluster as it is declared, and takes a topic that moves to or from one
 * through its phases. Every step is idempotent, so a new leader repeats it. README.md says why keys stay in order.
 */
import { isDeepStrictEqual } from 'node:util';
import pLimit from 'p-limit';
import { EXTERNAL_LIMITS } from '../../brokers/port.ts';
import { must } from '../../core/primitives/assert.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { QueueChange } from '../../core/state/state.ts';
import { isRocketmqName } from '../../core/state/tier/external-clusters.ts';
import type { NextPhase } from '../../core/state/tier/topic-changes.ts';
import type { Feature, FeaturePorts } from '../feature.ts';
import type { HostedTask } from '../node-side/external.ts';
import { type EndOffsets, type Side, sideOf } from './sides.ts';

type Run = {
  fingerprint: string;
  dueMs: number;
  isBusy: boolean;
  problem: string | null;
  /** Why the old side could not be closed. Each attempt stops the producers, so the next one waits. */
  unclosed: { readonly why: string; readonly untilMs: number } | null;
  /** In the phase with this index: since when each consumer group has had nothing left at the old side. */
  sinceIndex: number;
  readonly finishedMs: Map<string, number>;
  /** The old side's end offsets when this leader reopened it after an abort. The SDK's messages all lie before them. */
  endsAtAbort: EndOffsets | undefined;
};

/** Stands in `finishedMs` for the old side as a whole. No consumer group has this name. */
const WHOLE_SIDE = '';

type Progress = {
  readonly next?: NextPhase;
  readonly passed?: readonly string[];
  readonly waitsFor?: readonly string[];
};

export class HostedTopics implements Feature {
  readonly #ports: FeaturePorts;
  readonly #inTurn = pLimit(EXTERNAL_LIMITS.topicsAtOnce);
  #runs = new Map<string, Run>();

  constructor(ports: FeaturePorts) {
    this.#ports = ports;
  }

  async tick(isLeader: boolean): Promise<void> {
    const topics = isLeader ? await this.#ports.node.hostedTopics() : [];
    const before = this.#runs;
    this.#runs = new Map();
    for (const { key, fingerprint } of topics) {
      const run = before.get(key) ?? {
        fingerprint: '',
        dueMs: 0,
        isBusy: false,
        problem: null,
        unclosed: null,
        sinceIndex: -1,
        finishedMs: new Map(),
        endsAtAbort: undefined,
      };
      this.#runs.set(key, run);
      if (run.isBusy || (run.fingerprint === fingerprint && this.#nowMs() < run.dueMs)) continue;
      Object.assign(run, { fingerprint, isBusy: true });
      void this.#inTurn(() => this.#work(key, run)).finally(() => {
        run.isBusy = false;
      });
    }
  }

  /** Why topics could not be made as they are declared, by `cluster/topic`. Empty unless this node leads. */
  problems(): ReadonlyMap<string, string> {
    return new Map(
      [...this.#runs].flatMap(([key, { problem }]) => (problem === null ? [] : [[key, problem]])),
    );
  }

  async #work(key: string, run: Run): Promise<void> {
    const task = await this.#ports.node.hostedTask(key);
    if (!task.ok) return;
    const { change, queues } = task.value.topic;
    if (change !== undefined) {
      Object.assign(run, { dueMs: 0, problem: null });
      await this.#move(task.value, change, run);
      return;
    }
    const opened = await this.#open(task.value, [sideOf(this.#ports, task.value, queues)]);
    run.problem = opened.ok ? null : opened.refusal.message;
    run.dueMs = this.#nowMs() + (opened.ok ? EXTERNAL_LIMITS.provisionEveryMs : EXTERNAL_LIMITS.retryEveryMs);
  }

  /** Opens the sides, and only then tells the declared consumer groups that they may read. */
  async #open({ topic, declared, externals }: HostedTask, sides: readonly Side[]): Promise<Result<unknown>> {
    const unfit = externals.some(({ kind }) => kind === 'rocketmq')
      ? declared.find((name) => !isRocketmqName(name))
      : undefined;
    if (unfit !== undefined)
      return refused('invalidRequest', `RocketMQ allows no dot in the name of consumer group ${unfit}.`);
    for (const side of sides) {
      const opened = await side.open();
      if (!opened.ok) return opened;
    }
    const readers = declared.map((name) => ({
      name,
      hasMoved:
        topic.change !== undefined || topic.readers?.find((one) => one.name === name)?.hasMoved === true,
    }));
    return isDeepStrictEqual(readers, topic.readers ?? [])
      ? accepted(null)
      : this.#ports.node.propose({
          type: 'topic.setReaders',
          cluster: topic.cluster,
          name: topic.name,
          readers,
        });
  }

  async #move(task: HostedTask, change: QueueChange, run: Run): Promise<void> {
    const { node, brokers } = this.#ports;
    const { sinceIndex } = change;
    if (run.sinceIndex !== sinceIndex) {
      run.finishedMs.clear();
      run.endsAtAbort = undefined;
    }
    run.sinceIndex = sinceIndex;
    const stepped = await this.#step(task, change, run);
    const {
      next,
      passed = change.passed ?? [],
      waitsFor = [],
    }: Progress = stepped.ok ? stepped.value : { waitsFor: [stepped.refusal.message] };
    const named = { cluster: task.topic.cluster, name: task.topic.name, sinceIndex };
    if (next !== undefined)
      await node.propose({
        type: 'queueChange.advance',
        ...named,
        to: next,
        wallMs: brokers.clock.now().wallMs,
      });
    else if (!isDeepStrictEqual([passed, waitsFor], [change.passed ?? [], change.waitsFor ?? []]))
      await node.propose({ type: 'queueChange.note', ...named, passed, waitsFor });
    if (!stepped.ok) run.dueMs = this.#nowMs() + EXTERNAL_LIMITS.retryEveryMs;
  }

  async #step(task: HostedTask, change: QueueChange, run: Run): Promise<Result<Progress>> {
    const [from, to] = [sideOf(this.#ports, task, change.from), sideOf(this.#ports, task, change.to)];
    if (change.phase === 'preparing') {
      // The old side is asked too, so that producers are not stopped for a side that does not answer.
      const opened = await this.#open(task, change.isUnsafe ? [to] : [to, from]);
      if (!opened.ok) return opened;
      if (change.isUnsafe) return accepted({ next: 'draining' });
      const isTooSoon = run.unclosed !== null && this.#nowMs() < run.unclosed.untilMs;
      return accepted(
        isTooSoon
          ? { waitsFor: [`the old brokers have not closed the topic: ${run.unclosed?.why}`] }
          : { next: 'sealing' },
      );
    }
    if (change.phase === 'sealing') {
      const closed = change.isUnsafe ? accepted(null) : await from.close();
      run.unclosed = closed.ok
        ? null
        : { why: closed.refusal.message, untilMs: this.#nowMs() + EXTERNAL_LIMITS.closeAgainMs };
      return accepted({ next: closed.ok ? 'draining' : 'preparing' });
    }
    const isAborted = change.abort === 'requested';
    // Without an order to keep, the old side need not be read before the move turns back and opens it.
    if (isAborted && !task.topic.order) return accepted({ next: 'reversed' });
    // Closed again in each round, because an unsafe move has not closed it yet.
    const set = await (isAborted ? from.reopen() : from.close());
    const isKnown = isDeepStrictEqual(task.declared, task.topic.readers?.map(({ name }) => name) ?? []);
    const opened = isKnown ? accepted(null) : await this.#open(task, [to]);
    if (!opened.ok) return opened;
    return set.ok ? this.#drain(task, from, run) : set;
  }

  async #drain({ topic, declared }: HostedTask, from: Side, run: Run): Promise<Result<Progress>> {
    const { finishedMs } = run;
    const change = must(topic.change, 'the topic moves');
    const askedMs = this.#nowMs();
    const rest = await from.rest(run.endsAtAbort);
    if (!rest.ok) return rest;
    const { unfinished, obstacles, ends } = rest.value;
    if (change.abort === 'requested') run.endsAtAbort ??= ends;
    const hasSettled = (name: string, isFinished: boolean, forMs = from.settleMs): boolean => {
      if (!isFinished) finishedMs.delete(name);
      else if (!finishedMs.has(name)) finishedMs.set(name, askedMs);
      return askedMs - (finishedMs.get(name) ?? Number.POSITIVE_INFINITY) >= forMs;
    };
    const passed = declared.filter(
      (name) => hasSettled(name, !unfinished.includes(name)) || change.passed?.includes(name),
    );
    // A late write must not be left behind on a side that has left the route. After an abort, that side stays.
    const emptyMs = Math.max(from.settleMs, change.abort === 'requested' ? 0 : from.closeDelayMs);
    if (!hasSettled(WHOLE_SIDE, obstacles.length === 0, emptyMs))
      return accepted({
        passed,
        waitsFor:
          obstacles.length > 0
            ? obstacles
            : [
                `the old queues have to stay empty for ${emptyMs / 1_000} s, because a message may still arrive there`,
              ],
      });
    const cleared = await from.clear();
    return cleared.ok ? accepted({ next: change.abort === 'requested' ? 'reversed' : 'finished' }) : cleared;
  }

  #nowMs(): number {
    return this.#ports.brokers.clock.now().monotonicMs;
  }
}
