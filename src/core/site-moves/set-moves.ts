/**
 * Moves the masters of RocketMQ's broker sets in a drill, which has one row for each set and holds one planned election for it.
 *
 * If all brokers of the set hand over, the election comes first, and the row then waits until clients have fetched their routes.
 * Until then they need the old master. For any other set, routes send producers to the topic's other sets while the row is
 * `moving`, and the election waits until producers have fetched these routes.
 *
 * The new master begins alone in its sync state set, so the row stays `moving` until the other brokers have joined it. The
 * drill's `parallel` thus also limits how many sets are without a second copy.
 */

import { authorOf } from '../leader/brakes.ts';
import type { Context } from '../leader/context.ts';
import type { ElectionTarget, PlannedElections } from '../leader/planned-elections.ts';
import type { DrillPlanRow, PolicyOutlook } from '../leader/requests.ts';
import { must } from '../primitives/assert.ts';
import { epoch, type GroupKey, replicaId, type SiteName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import type { Result } from '../primitives/refusal.ts';
import { TAKES_WRITES } from '../primitives/stored-details.ts';
import type { Command } from '../state/command.ts';
import { widestStop } from '../state/queries.ts';
import { writeRefusalOf } from '../state/rocketmq/acknowledgements.ts';
import { allHandOver, masterBrokerOf } from '../state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet } from '../state/rocketmq/broker-set-state.ts';
import { predictWrites, withElected } from '../state/rocketmq/predictions.ts';
import { formerMasterOf, movableSet, standingOfSet } from '../state/site-moves/drill-queries.ts';
import { type Drill, type DrillMove, movableKey } from '../state/site-moves/drill-state.ts';
import type { MetadataState } from '../state/state.ts';
import { type DrillRows, requesterOf } from './drill-rows.ts';
import { hasTopicElsewhere } from './set-redirects.ts';

/** How long a row waits for the other brokers to follow the new master. They retry every five seconds. */
const SETTLE_MS = 30_000;
/** How long a row waits for the new master to take writes. An open transaction can keep the old master from joining for 60 s. */
const WRITABLE_WITHIN_MS = 90_000;

/** A set that has to wait for another set's move is checked again after this time. */
const TURN_MS = 1_000;

type Direction = Pick<Drill, 'kind' | 'idc'>;

export class SetMoves {
  readonly #context: Context;
  readonly #rows: DrillRows;
  readonly #elections: PlannedElections;
  /** Since when each returning set has been healthy in its home IDC. */
  readonly #wellSinceMs = new Map<GroupKey, number>();

  /**
   * For each moving set: when its producers will have switched to other sets, and for which attempt. A new leader waits
   * the full time again.
   */
  readonly #drains = new Map<GroupKey, { readonly attempt: number; readonly untilMs: number }>();

  constructor(context: Context, rows: DrillRows, elections: PlannedElections) {
    this.#context = context;
    this.#rows = rows;
    this.#elections = elections;
  }

  clear(): void {
    this.#wellSinceMs.clear();
    this.#drains.clear();
  }

  /**
   * Measures how long a move blocks writes: from the closure of the old master, or else from the election, until the new
   * master takes writes.
   */
  applied(command: Command, now: Instant): void {
    const state = this.#context.state();
    const set = setWhoseWritesChange(state, command);
    const move = set && state.drillMoves.get(movableKey({ group: set.key, isBrokerSet: true }));
    if (set === undefined || move?.state !== 'moving' || set.masterEpoch <= move.epoch) return;
    if (command.type === 'brokerSet.elect')
      this.#rows.of(move).heldSinceMs ??= this.#elections.closedSinceMs(set, now) ?? now.monotonicMs;
    else if (command.type === 'brokerSet.addStep' || hasEnoughSlaves(set)) this.#rows.endHold(move, now);
  }

  /** Advances a row by one step, but never begins its move. */
  look(drill: Drill, move: DrillMove, now: Instant): void {
    if (move.state !== 'waiting' && move.state !== 'moving') return;
    const set = movableSet(this.#context.state(), move.group);
    if (set === null)
      this.#rows.note(drill, move, { state: 'failed', detail: 'the broker set was removed' }, now);
    else if (this.#hasArrived(drill, move, set)) this.#arrived(drill, move, set, now);
    else if (move.state === 'moving') this.#carryOn(drill, move, set, now);
    else if (drill.kind === 'return') this.whyNotYet(set, drill.idc, drill.healthyMs, now);
  }

  /** Why the set cannot be moved to its home IDC now, or null. */
  whyNotYet(set: BrokerSet, idc: SiteName, healthyMs: number, now: Instant): string | null {
    const concerns = (site: SiteName): boolean => site === idc || site === masterBrokerOf(set)?.site;
    const stop = widestStop(this.#context.state(), set.key, concerns);
    const why = this.#elections.whyNotWell(set, ({ site, address }) => site === idc && address !== '', now);
    const sinceMs = this.#wellSinceMs.get(set.key) ?? now.monotonicMs;
    if (why === null) this.#wellSinceMs.set(set.key, sinceMs);
    else this.#wellSinceMs.delete(set.key);
    if (stop !== null) return `automatic action is stopped by ${authorOf(stop)}`;
    const wellMs = now.monotonicMs - sinceMs;
    return why ?? (wellMs >= healthyMs ? null : `well for ${Math.floor(wellMs)} of ${healthyMs} ms`);
  }

  /** Proposes the set's row as `moving`, with the target broker. If there is no target, records why in the row. */
  begin(drill: Drill, move: DrillMove, set: BrokerSet, now: Instant): void {
    if (this.#closesLastSet(set, now)) {
      this.#rows.of(move).notBeforeMs = now.monotonicMs + TURN_MS;
      return;
    }
    const former = this.#formerMaster(drill, move, set);
    const back = former && this.#elections.plan(set, { to: former.id, isFit: () => true }, now);
    const isAtHome = masterBrokerOf(set)?.site === drill.idc;
    const plan = back !== null && (back.ok || isAtHome) ? back : this.#plan(drill, set, now);
    const attempts = move.attempts + 1;
    if (plan.ok) {
      const from = replicaId(String(set.master));
      const to = replicaId(String(plan.value.to.id));
      const next = { from, to, attempts, epoch: epoch(set.masterEpoch), detail: plan.value.why };
      this.#rows.note(drill, move, { ...next, state: 'moving' }, now);
    } else if (plan.refusal.code === 'notPlaced') {
      // A retry would fail in the same way.
      this.#rows.note(drill, move, { state: 'failed', detail: plan.refusal.message }, now);
    } else this.#rows.noteFailure(drill, { ...move, attempts }, plan.refusal.message, now, move.attempts);
  }

  /** One row of the preview. It uses the same rules as the real run. */
  planRow(direction: Direction, set: BrokerSet, now: Instant): DrillPlanRow {
    const { master: from } = must(standingOfSet(set), 'a drill moves sets that have a master');
    const waitsFor = direction.kind === 'return' ? this.whyNotYet(set, direction.idc, 0, now) : null;
    const row = { group: set.key, isBrokerSet: true, from, waitsFor } as const;
    const plan = this.#plan(direction, set, now);
    if (!plan.ok) return { ...row, move: null, problem: plan.refusal };
    const { to, lagBytes, why } = plan.value;
    const members = [...set.brokers.values()].filter(
      (broker) => this.#elections.whyNotWell(set, ({ id }) => id === broker.id, now) === null,
    );
    const joined = members.map(({ id }) => id);
    const remaining = members.filter(({ site }) => site !== from.site).map(({ id }) => id);
    const elected = withElected(set, to);
    const outlooks = {
      after: outlookOf(elected, to, joined),
      withoutOldIdc: outlookOf({ ...elected, syncStateSet: joined }, to, remaining),
    };
    const place = { replica: replicaId(String(to.id)), site: to.site };
    return { ...row, move: { to: place, lagBytes, why, ...outlooks }, problem: null };
  }

  #plan({ kind, idc }: Direction, set: BrokerSet, now: Instant): Result<ElectionTarget> {
    const { idcStates } = this.#context.state();
    const isFit = (site: SiteName) =>
      kind === 'return' ? site === idc : site !== idc && !idcStates.has(site);
    return this.#elections.plan(set, { to: null, isFit }, now);
  }

  #formerMaster(drill: Drill, move: DrillMove, set: BrokerSet): Broker | null {
    const former = formerMasterOf(this.#context.state(), drill, move);
    return former && (set.brokers.get(Number(former.replica)) ?? null);
  }

  #hasArrived(drill: Drill, move: DrillMove, set: BrokerSet): boolean {
    const master = masterBrokerOf(set);
    if (master === null || (master.site === drill.idc) !== (drill.kind === 'return')) return false;
    const former = this.#formerMaster(drill, move, set);
    return former === null || former.id === master.id || move.to === String(master.id);
  }

  #carryOn(drill: Drill, move: DrillMove, set: BrokerSet, now: Instant): void {
    const progress = this.#rows.of(move);
    if (drill.abort !== null) this.#elections.cancel(set, now);
    // Wait for a running election, because its result decides whether there is a move to take back.
    if (this.#elections.isUnderWay(set, now)) {
      if (progress.begunAttempt === move.attempts)
        this.#rows.tell(
          drill,
          move,
          `waits until broker ${move.to} has copied topics, groups and offsets`,
          now,
        );
      return;
    }
    if (drill.abort !== null) {
      this.#rows.note(drill, move, { state: 'takenBack', detail: `aborted by ${drill.abort.by}` }, now);
    } else if (set.masterEpoch > move.epoch) {
      const master = set.master === null ? 'no master' : `broker ${set.master} as its master`;
      this.#rows.noteFailure(drill, move, `it has ${master} in epoch ${set.masterEpoch}`, now);
    } else if (progress.begunAttempt === move.attempts) {
      this.#rows.noteFailure(drill, move, this.#elections.failureOf(set, now) ?? 'nobody was elected', now);
    } else if (now.monotonicMs < this.#drainedAtMs(move, set, now)) {
      this.#rows.tell(drill, move, 'closed for writes; waits until producers have fetched their routes', now);
    } else if (!this.#rows.awaitsProbes(move, now)) {
      progress.begunAttempt = move.attempts;
      this.#elections.begin(set, Number(move.to), requesterOf(drill), now);
    }
  }

  /** Whether a topic of the set would have nowhere to be written, because all its other sets are being moved. */
  #closesLastSet(set: BrokerSet, now: Instant): boolean {
    const state = this.#context.state();
    const closed = [...state.drillMoves.values()]
      .filter((row) => row.isBrokerSet && (row.state === 'moving' || this.#rows.isNoted(row, now)))
      .flatMap(({ group }) => movableSet(state, group) ?? [])
      .flatMap((moving) => (allHandOver(moving) ? [] : moving.name));
    return (
      closed.length > 0 &&
      !allHandOver(set) &&
      hasTopicElsewhere(state, set.name, (others) => others.every((name) => closed.includes(name)))
    );
  }

  #drainedAtMs({ attempts }: DrillMove, set: BrokerSet, now: Instant): number {
    const known = this.#drains.get(set.key);
    if (known?.attempt === attempts) return known.untilMs;
    const waits = !allHandOver(set) && hasTopicElsewhere(this.#context.state(), set.name);
    const untilMs = now.monotonicMs + (waits ? this.#routesFetchedMs() : 0);
    this.#drains.set(set.key, { attempt: attempts, untilMs });
    return untilMs;
  }

  /** The time within which every client has fetched its routes. */
  #routesFetchedMs(): number {
    const { clientPollMs = 0 } = this.#context.options;
    return clientPollMs > 0 ? clientPollMs + LIMITS.rocketmqPollSlackMs : 0;
  }

  #arrived(drill: Drill, move: DrillMove, set: BrokerSet, now: Instant): void {
    const progress = this.#rows.of(move);
    progress.arrivedMs ??= now.monotonicMs;
    // The report needs the old master's answer to the reopening, which shows that the move lost nothing.
    if (this.#elections.closedSinceMs(set, now) !== null) return;
    const late = this.#elections.whyNotWell(set, ({ address }) => address !== '', now);
    const detail = `broker ${set.master} is the master in epoch ${set.masterEpoch}${late === null ? '' : `; ${late}`}`;
    // A set that was already at its destination before its move began is not waited for.
    if (late !== null && move.state === 'moving' && now.monotonicMs - progress.arrivedMs <= SETTLE_MS) {
      this.#rows.tell(drill, move, detail, now);
      return;
    }
    const isForwarding = allHandOver(set) && move.state === 'moving' && drill.abort === null;
    if (isForwarding && now.monotonicMs - progress.arrivedMs < this.#routesFetchedMs()) {
      this.#rows.tell(drill, move, `${detail}; waits until clients have fetched their routes`, now);
      return;
    }
    const refusal =
      writeRefusalOf(set) !== null ? 'takes no writes, because too few brokers are in sync' : null;
    // No slave has joined, and yet the master may take writes. So it is unknown for how long it took none.
    if (progress.heldSinceMs !== null && refusal === null) progress.heldMs = null;
    const to = replicaId(String(set.master));
    const arrival = { to, epoch: set.masterEpoch, detail, refusal, writableWithinMs: WRITABLE_WITHIN_MS };
    this.#rows.finish(drill, move, arrival, now);
  }
}

/** The set whose writes this command may stop or resume. */
function setWhoseWritesChange(state: MetadataState, command: Command): BrokerSet | undefined {
  if (command.type === 'brokerSet.elect' || command.type === 'brokerSet.alterSyncStateSet')
    return state.brokerSets.get(command.name);
  if (command.type !== 'brokerSet.addStep' || command.step !== TAKES_WRITES) return undefined;
  const record = state.brokerSetHistory.findLast(({ id }) => id === command.recordId);
  return record && state.brokerSets.get(record.name);
}

/** Whether slaves have joined the new master, and are enough for it to take writes. */
function hasEnoughSlaves(set: BrokerSet): boolean {
  const master = masterBrokerOf(set);
  if (master === null || set.syncStateSet.length < 2) return false;
  return predictWrites(set, master, set.syncStateSet).state !== 'blocked';
}

/** The prediction in the form of a plan. */
function outlookOf(set: BrokerSet, master: Broker, members: readonly number[]): PolicyOutlook {
  const { state, detail } = predictWrites(set, master, members);
  if (state === 'met' || state === 'degraded') return { state, waitCount: members.length - 1, detail };
  if (state === 'blocked') return { state, waitCount: null, detail: `writes stop, because ${detail}` };
  return { state: 'blocked', waitCount: null, detail: `writes may stop, because ${detail}`, isUnknown: true };
}
