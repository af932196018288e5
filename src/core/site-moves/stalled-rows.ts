/** Raises `procedureStalled` about the groups and broker sets that an evacuation or a return keeps waiting for. */

import { type Alert, type AlertFinding, isNamed } from '../alerts/board.ts';
import { aboutBrokerSet, aboutGroup } from '../alerts/subject.ts';
import type { Context } from '../leader/context.ts';
import { commandFor, commandLine } from '../primitives/command-line.ts';
import type { Instant } from '../primitives/instant.ts';
import { findGroup } from '../state/queries.ts';
import { runningRotation, whyHeld } from '../state/rotations/report-queries.ts';
import { runningDrill } from '../state/site-moves/drill-queries.ts';
import type { Drill, DrillMove } from '../state/site-moves/drill-state.ts';
import type { MetadataState } from '../state/state.ts';

/**
 * A move counts as stalled after this time, which exceeds the sum of the timeouts of one attempt. A broker set gets
 * longer, because its move also waits for producers to fetch new routes, and for its brokers.
 */
const STALLED_AFTER_MS = { group: 30_000, brokerSet: 60_000 } as const;
const CHECK_EVERY_MS = 1_000;

const isAboutRow = (alert: Alert): boolean =>
  isNamed(alert, 'procedureStalled') &&
  (alert.subject.kind === 'group' || alert.subject.kind === 'brokerSet');

export class StalledRows {
  readonly #context: Context;
  #checkedMs = Number.NEGATIVE_INFINITY;
  /**
   * How many of the running drill's moves are in each state, and since when these counts are unchanged. Followers track
   * the counts too, because they may become the leader.
   */
  #progress = '';
  #progressMs = 0;
  /** Whether alerts of this class may still be raised. The flag saves a scan of all alerts while no drill runs. */
  #mayHaveAlerts = false;

  constructor(context: Context) {
    this.#context = context;
  }

  leadershipChanged(): void {
    this.#mayHaveAlerts = true;
  }

  tick(now: Instant): void {
    if (now.monotonicMs - this.#checkedMs < CHECK_EVERY_MS) return;
    this.#checkedMs = now.monotonicMs;
    const { alerts } = this.#context;
    const drill = this.#activeDrill(now);
    const progress = drill === null ? '' : JSON.stringify([drill.id, drill.counts]);
    const hasProgressed = drill === null || progress !== this.#progress;
    if (hasProgressed) this.#progressMs = now.monotonicMs;
    this.#progress = progress;
    if (!this.#context.leads(now)) return;
    if (!hasProgressed) alerts.setAll(isAboutRow, this.#findings(drill, now), now);
    else if (this.#mayHaveAlerts) alerts.clearWhere(isAboutRow);
    this.#mayHaveAlerts = !hasProgressed;
  }

  /**
   * Returns the running drill. Returns null if the drill only waits because its rotation is paused, since
   * `stalled-rotation.ts` reports that.
   */
  #activeDrill({ wallMs }: Instant): Drill | null {
    const state = this.#context.state();
    const drill = runningDrill(state);
    const rotation = runningRotation(state);
    const isHeld = rotation !== null && whyHeld(rotation, wallMs) !== null;
    return isHeld && drill?.counts.moving === 0 ? null : drill;
  }

  #findings(drill: Drill, now: Instant): AlertFinding[] {
    const state = this.#context.state();
    const { clientPollMs = 0 } = this.#context.options;
    const rows = [...state.drillMoves.values()];
    const moving = rows.filter((row) => row.state === 'moving');
    // Of the moves that have not begun, only the first records what it waits for.
    const awaited = moving.length > 0 ? moving : rows.filter((row) => row.state === 'waiting').slice(0, 1);
    const waitedMs = now.monotonicMs - this.#progressMs - (moving.length > 0 ? 0 : drill.healthyMs);
    return awaited
      .filter(
        (row) =>
          waitedMs >= (row.isBrokerSet ? STALLED_AFTER_MS.brokerSet + clientPollMs : STALLED_AFTER_MS.group),
      )
      .map((row) => ({
        name: 'procedureStalled',
        subject: row.isBrokerSet ? aboutBrokerSet(row.group) : aboutGroup(row.group),
        message: `The ${drill.kind} of ${drill.idc} waits for ${row.group}: ${row.detail || 'its move has not begun'}. ${wayOut(state, drill, row)}`,
      }));
  }
}

function wayOut(state: MetadataState, { kind, idc }: Drill, row: DrillMove): string {
  const group = row.isBrokerSet ? null : findGroup(state, row.group);
  // Aborting the drill cannot end the move of a fenced group, because the group needs a master first.
  if (row.state === 'moving' && group !== null && group.phase.kind !== 'active') {
    const force = commandFor(group, 'group failover', { unsafe: true, reason: 'why the loss is accepted' });
    return `The ${kind} goes on once the group has a master, so follow the group's critical alert. The last resort is: ${force}`;
  }
  // An aborted rotation still moves the masters back. So if that return is stalled, only an abort with `--stay` ends
  // it.
  const abort =
    runningRotation(state) === null
      ? commandLine(kind === 'evacuation' ? 'idc evacuate' : 'idc return', [idc], { abort: true })
      : commandLine('drill abort', [], { stay: kind === 'return' });
  return `Repair the cause, or end the ${kind} with: ${abort}`;
}
