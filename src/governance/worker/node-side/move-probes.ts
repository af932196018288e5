/** While a drill runs, tells the worker which masters are moving, and reports its measurements to the leader. */
import { setTimeout as sleep } from 'node:timers/promises';
import { areMovesProbed, type MoveProbeResult } from '../../../core/leader/move-probes.ts';
import { keyParts } from '../../../core/primitives/identifiers.ts';
import { LIMITS } from '../../../core/primitives/limits.ts';
import { accepted } from '../../../core/primitives/refusal.ts';
import { movableSet, runningDrill } from '../../../core/state/site-moves/drill-queries.ts';
import { type Drill, type DrillMove, movableKey } from '../../../core/state/site-moves/drill-state.ts';
import type { MetadataState } from '../../../core/state/state.ts';
import type { MoveProbeTarget } from '../ports.ts';
import type { NodeSide } from './ports.ts';
import type { WorkerThread } from './worker-thread.ts';

/**
 * The pause between two probe messages. It is longer for a broker set, which stores every probe, and whose write gaps
 * last seconds instead of milliseconds.
 */
const PROBE_EVERY_MS = { group: 50, brokerSet: 200 } as const;
/**
 * With many concurrent moves, the pause between probes is this time multiplied by the number of moves. That limits a
 * node to about 250 probes a second.
 */
const PAUSE_MS_PER_MOVE = 4;
const POLL_EVERY_MS = 40;
/**
 * Measurements are sent to the leader this often. The first acknowledgement of an epoch is reported at once, because
 * the move waits for it.
 */
const REPORT_EVERY_MS = 250;
/**
 * A node that is cut off never learns of a move's end, so it stops probing after this time. A normal election of the
 * tier's leader takes less time.
 */
const STALE_LIMIT_MS = 30_000;

function targetOf(state: MetadataState, move: DrillMove, parallel: number): MoveProbeTarget {
  const leastMs = move.isBrokerSet ? PROBE_EVERY_MS.brokerSet : PROBE_EVERY_MS.group;
  const everyMs = Math.max(leastMs, PAUSE_MS_PER_MOVE * Math.min(parallel, state.drillMoves.size));
  const row = movableKey(move);
  const names = keyParts(move.group);
  if (move.isBrokerSet) {
    const epoch = movableSet(state, move.group)?.masterEpoch ?? move.epoch;
    return { row, epoch, holder: { kind: 'rocketmq', ...names }, everyMs };
  }
  const epoch = state.groups.get(move.group)?.epoch ?? move.epoch;
  return { row, epoch, holder: { kind: 'streams', ...names }, everyMs };
}

/**
 * Returns the masters to probe. A move that waits for its next attempt is still probed, so that its measured gap
 * includes the failed attempts.
 */
function targetsOf(state: MetadataState, parallel: number): MoveProbeTarget[] {
  const moves = [...state.drillMoves.values()];
  const moving = moves.filter((move) => move.state === 'moving');
  const retried = moves.filter((move) => move.state === 'waiting' && move.to !== null);
  return [...moving, ...retried]
    .slice(0, LIMITS.drillMovesAtOnce)
    .map((move) => targetOf(state, move, parallel));
}

export class MoveProbeReporter {
  readonly #side: Pick<NodeSide, 'nodeApi' | 'clock'>;
  readonly #worker: WorkerThread;
  readonly #unsubscribe: () => void;
  readonly #startedWallMs: number;
  #reported = { epochs: '', atMs: Number.NEGATIVE_INFINITY };
  #isRunning = false;
  #isClosed = false;

  constructor(side: Pick<NodeSide, 'nodeApi' | 'clock'>, worker: WorkerThread) {
    this.#side = side;
    this.#worker = worker;
    this.#startedWallMs = side.clock.now().wallMs;
    this.#unsubscribe = side.nodeApi.onApplied(() => {
      if (!this.#isRunning && this.#probedDrill() !== null) void this.#run();
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#unsubscribe();
  }

  #probedDrill(): Drill | null {
    const { nodeApi } = this.#side;
    const state = nodeApi.state();
    const drill = runningDrill(state);
    if (drill === null || this.#isClosed || !areMovesProbed(state)) return null;
    return state.sites.get(nodeApi.status().site)?.kind === 'idc' ? drill : null;
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    for (let drill = this.#probedDrill(); drill !== null; drill = this.#probedDrill())
      await this.#follow(drill);
    this.#isRunning = false;
  }

  async #follow({ id, startedWallMs, parallel }: Drill): Promise<void> {
    const { nodeApi, clock } = this.#side;
    const probe = (targets: readonly MoveProbeTarget[]) =>
      this.#worker.call(async (worker) => accepted(await worker.probeMoves(id, targets)));
    let currentMs = clock.now().monotonicMs;
    // A node that starts during a drill knows only once it has caught up which moves it has missed in part.
    let isCatchingUp = startedWallMs <= this.#startedWallMs;
    // The rows that were moving while this node could not probe. Later rows of the drill are measured as usual.
    const interrupted = new Set<string>();
    while (this.#probedDrill()?.id === id) {
      const { monotonicMs } = clock.now();
      const targets = targetsOf(nodeApi.state(), parallel);
      const isBlind = isCatchingUp || monotonicMs - currentMs > STALE_LIMIT_MS;
      if (nodeApi.isCurrent()) {
        currentMs = monotonicMs;
        isCatchingUp = false;
      }
      const probed = await probe(isBlind ? [] : targets.filter(({ row }) => !interrupted.has(row)));
      if (isBlind || !probed.ok) for (const { row } of targets) interrupted.add(row);
      const missed = targets
        .filter(({ row }) => interrupted.has(row))
        .map(({ row }): MoveProbeResult => ({ row, measurement: null, wasInterrupted: true }));
      this.#report(id, [...(probed.ok ? probed.value : []), ...missed]);
      await sleep(POLL_EVERY_MS, undefined, { ref: false });
    }
    await probe([]);
  }

  #report(drillId: string, results: readonly MoveProbeResult[]): void {
    if (results.length === 0 || this.#isClosed) return;
    const { nodeApi, clock } = this.#side;
    const atMs = clock.now().monotonicMs;
    const epochs = results.map(({ row, measurement }) => `${row} ${measurement?.lastEpoch}`).join();
    if (epochs === this.#reported.epochs && atMs - this.#reported.atMs < REPORT_EVERY_MS) return;
    this.#reported = { epochs, atMs };
    void nodeApi.submit({ type: 'moveProbes', node: nodeApi.status().node, drillId, results });
  }
}
