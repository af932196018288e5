/**
 * A rotation begins nothing while it is paused, or outside its window, and a server that stays dead pauses it. An operator's
 * pause is an operator's to end. A hold lasts as long as was asked for. At the end no IDC is closed, and an outcome that calls
 * masters back is true. The window is known here as two moments of the world, not by the product's calendar.
 */
import type { StoredDrillReport } from '../../../../src/core/state/rotations/report-state.ts';
import type { MetadataState } from '../../../../src/core/state/state.ts';
import type { ModelServer } from '../../redis/model-server.ts';
import { WALL_ORIGIN_MS } from '../../world/node-clock.ts';
import { demand } from '../../world/violation.ts';
import type { BrokerOracle, Case } from './broker-oracle.ts';

/** By then a leader has noticed a dead server, and has lost its patience with it. */
const NOTICED_MS = 1_500;
const PAUSED_MS = 6_000;
/** Nodes agree on the time within this much. */
const CLOCKS_MS = 100;

export type OpenWindow = { readonly opensMs: number; readonly closesMs: number };

const isPaused = (report: StoredDrillReport | undefined): boolean =>
  report?.pauses.at(-1)?.endedWallMs === null;

class RotationJudge {
  readonly counts = { rotationsCompleted: 0, rotationsAborted: 0, guardPauses: 0, movesOfRotations: 0 };
  readonly #tier: Case['tier'];
  readonly #window: OpenWindow | null;
  readonly #deadSinceMs = new Map<ModelServer, number>();
  /** When each group was last seen in a move, and when the newest leader began. */
  readonly #movedMs = new Map<string, number>();
  #electedMs = 0;
  #before: StoredDrillReport | undefined;
  #moving = new Set<string>();
  #masters = new Map<string, string | null>();

  constructor(tier: Case['tier'], window: OpenWindow | null) {
    this.#tier = tier;
    this.#window = window;
  }

  get #nowMs(): number {
    return this.#tier().world.nowMs;
  }

  elected(): void {
    this.#electedMs = this.#nowMs;
  }

  serverRuns(server: ModelServer, isRunning: boolean): void {
    if (isRunning) this.#deadSinceMs.delete(server);
    else this.#deadSinceMs.set(server, this.#nowMs);
  }

  decided(state: MetadataState): void {
    const rotations = state.reports.filter(({ kind }) => kind === 'rotation');
    demand(rotations.length <= 1, 'a window has one rotation', () => rotations.map(({ id }) => id).join());
    const before = this.#before;
    const [report] = rotations;
    this.#before = report;
    if (report === undefined) return;
    if (before === undefined) {
      this.#masters = new Map([...state.groups].map(([key, { master }]) => [key, master]));
      this.#demandInWindow('the rotation', report.startedWallMs);
    } else this.#judgeSteps(before, report);
    this.#judgeMoves(state, before);
    this.#demandPause(report);
    if (before?.outcome === 'running' && report.outcome !== 'running') this.#judgeEnd(state, report);
  }

  #demandInWindow(what: string, wallMs: number): void {
    const { opensMs, closesMs } = this.#window ?? { opensMs: -Infinity, closesMs: Infinity };
    const atMs = wallMs - WALL_ORIGIN_MS;
    demand(
      opensMs <= atMs && atMs < closesMs && atMs <= this.#nowMs + CLOCKS_MS,
      'nothing begins outside a window',
      () => `${what} at ${atMs} ms; the window is from ${opensMs} to ${closesMs} ms`,
    );
  }

  #judgeSteps(before: StoredDrillReport, report: StoredDrillReport): void {
    for (const [index, step] of report.steps.entries()) {
      const { kind, state, startedWallMs, endedWallMs } = step;
      if (startedWallMs !== null && before.steps[index]?.startedWallMs === null) {
        demand(!isPaused(before), 'nothing begins while paused', () => `step ${index + 1}`);
        demand(before.abort === null || kind === 'return', 'only the way back follows an abort', () => kind);
        this.#demandInWindow(`step ${index + 1}`, startedWallMs);
        if (kind === 'evacuation') this.#demandNobodyDead(startedWallMs);
      }
      const heldMs = Number(endedWallMs) - Number(startedWallMs);
      const isShort =
        kind === 'hold' && state === 'completed' && heldMs < Number(report.terms?.holdMs) - CLOCKS_MS;
      demand(!isShort, 'a hold lasts as long as was asked for', () => `${heldMs} ms`);
    }
    const pause = before.pauses.at(-1);
    const hasClosed = this.#nowMs >= (this.#window?.closesMs ?? Infinity) - CLOCKS_MS;
    if (
      pause?.cause === 'operator' &&
      isPaused(before) &&
      !isPaused(report) &&
      report.outcome === 'running'
    ) {
      const by = report.pauses.at(-1)?.endedBy;
      demand(by === 'operator' || hasClosed, 'only an operator ends an operator’s pause', () => `${by} did`);
    }
    if (!isPaused(before) && isPaused(report) && report.pauses.at(-1)?.cause !== 'operator')
      this.counts.guardPauses += 1;
  }

  #judgeMoves(state: MetadataState, before: StoredDrillReport | undefined): void {
    const rows = [...state.drillMoves.values()].filter((row) => row.state === 'moving');
    for (const group of this.#moving) this.#movedMs.set(group, this.#nowMs);
    for (const { group, changedWallMs } of rows.filter((row) => !this.#moving.has(row.group))) {
      this.counts.movesOfRotations += 1;
      demand(!isPaused(before), 'nothing begins while paused', () => `the move of ${group}`);
      this.#demandInWindow(`the move of ${group}`, changedWallMs);
    }
    this.#moving = new Set(rows.map(({ group }) => group));
  }

  #demandNobodyDead(wallMs: number): void {
    for (const [{ address }, sinceMs] of this.#deadSinceMs) {
      const deadMs = Math.round(wallMs - WALL_ORIGIN_MS - sinceMs);
      demand(
        deadMs < NOTICED_MS,
        'no evacuation begins beside a failure',
        () => `${address}, dead for ${deadMs} ms`,
      );
    }
  }

  /** Servers of the IDC that is held or returned into are nobody's concern, nor are those of a group in its move. */
  #demandPause(report: StoredDrillReport): void {
    const step = report.steps.find(({ state }) => state === 'waiting' || state === 'running');
    if (step === undefined || report.abort !== null || isPaused(report)) return;
    const changes = [...report.steps, ...report.pauses].map(({ endedWallMs }) => endedWallMs ?? 0);
    const changedMs = Math.max(report.startedWallMs, ...changes) - WALL_ORIGIN_MS;
    for (const [server, sinceMs] of this.#deadSinceMs) {
      if (step.kind !== 'evacuation' && server.place === step.idc) continue;
      const movedMs = this.#movedMs.get(this.#tier().groupOf(server).key) ?? 0;
      const knownMs = this.#nowMs - Math.max(sinceMs, this.#electedMs, movedMs, changedMs);
      demand(
        knownMs < PAUSED_MS,
        'a failure pauses a rotation',
        () => `${server.address}, dead for ${knownMs} ms`,
      );
    }
  }

  #judgeEnd(state: MetadataState, report: StoredDrillReport): void {
    const groups = [...state.groups.values()];
    const drained = groups.flatMap(({ replicas }) =>
      replicas.filter(({ drainedBy }) => drainedBy !== undefined),
    );
    demand(
      state.idcStates.size === 0 && drained.length === 0,
      'no IDC stays closed',
      () => `closed: ${[...state.idcStates.keys()]}; drained: ${drained.map(({ id }) => id)}`,
    );
    if (report.outcome === 'aborted') this.counts.rotationsAborted += 1;
    if (report.outcome !== 'completed') return;
    this.counts.rotationsCompleted += 1;
    const away = groups.filter(({ key, master }) => this.#masters.get(key) !== master);
    demand(away.length === 0, 'masters end where they began', () => `${away.map(({ master }) => master)}`);
  }
}

export function rotations(tier: Case['tier'], window: OpenWindow | null): BrokerOracle {
  const judge = new RotationJudge(tier, window);
  return {
    node: {
      counts: judge.counts,
      elected: () => judge.elected(),
      decided: (node) => judge.decided(node.loop().state()),
    },
    server: {
      started: ({ host }) => judge.serverRuns(host, true),
      ended: ({ host }) => judge.serverRuns(host, false),
    },
  };
}
