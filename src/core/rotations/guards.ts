/**
 * The guards of a rotation, the drill that evacuates each IDC in turn: health checks on this leader's probe results,
 * whose findings pause the rotation. A pollux node that is down is no reason to pause: pollux is built to work without
 * one, and a drill may well stop it.
 */

import { isNamed } from '../alerts/board.ts';
import { isOutage } from '../alerts/outages.ts';
import { releasedGroup } from '../alerts/released.ts';
import { authorOf } from '../leader/brakes.ts';
import type { Context } from '../leader/context.ts';
import type { PlannedElections } from '../leader/planned-elections.ts';
import { commandLine } from '../primitives/command-line.ts';
import { durationText } from '../primitives/figure-text.ts';
import type { GroupKey, SiteName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { sizeText } from '../primitives/size-text.ts';
import type { ProbedGaps } from '../site-moves/probed-gaps.ts';
import { isLinkedTo } from '../site-moves/return-watch.ts';
import type { Command } from '../state/command.ts';
import { activeSyncSet } from '../state/queries.ts';
import { writeRefusalOf } from '../state/rocketmq/acknowledgements.ts';
import { wasNeverMastered } from '../state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet } from '../state/rocketmq/broker-set-state.ts';
import type { PauseCause, RotationTerms } from '../state/rotations/report-state.ts';
import { type Movable, movableKey } from '../state/site-moves/drill-state.ts';
import type { BrokerGroup, Replica } from '../state/state.ts';

/** How long a server's problem is tolerated. Slaves reconnect, and catch up after a burst, within this time. */
const PASSING_MS = 3_000;
const BLIP_MS = 1_000;
/** A one-off event, such as a failover, counts as a finding for this long. */
const REMEMBERED_MS = 1_000;

export type GuardFinding = {
  readonly cause: Exclude<PauseCause, 'operator'>;
  /** Identifies the finding from one evaluation to the next. */
  readonly subject: string;
  readonly detail: string;
  /** The finding pauses a rotation once it has lasted this long. */
  readonly patienceMs: number;
};

type Look = {
  readonly context: Context;
  readonly elections: PlannedElections;
  readonly probes: ProbedGaps;
  readonly limits: RotationTerms['guards'];
  /**
   * The IDC whose servers are ignored. An evacuated IDC may be switched off, and the return waits for each group's
   * servers by itself.
   */
  readonly excused: SiteName | null;
  readonly now: Instant;
};

const finding = (
  cause: GuardFinding['cause'],
  subject: string,
  detail: string,
  patienceMs = 0,
): GuardFinding => ({
  cause,
  subject: `${cause} ${subject}`,
  detail,
  patienceMs,
});

const stall = (group: GroupKey, forMs: number): GuardFinding =>
  finding('stall', group, `${group} acknowledged nothing for ${durationText(forMs)}`);

const isInMove = ({ context }: Look, movable: Movable): boolean =>
  context.state().drillMoves.get(movableKey(movable))?.state === 'moving';

function ofSlave({ context, limits, now }: Look, group: BrokerGroup, { id }: Replica): GuardFinding | null {
  const { key } = group;
  const isMember = activeSyncSet(group)?.members.some(({ replica }) => replica === id) === true;
  const isLinked = isLinkedTo(context, group, id, now);
  if (!isMember || !isLinked) {
    const what = isLinked ? 'is not in the sync set' : 'does not follow its master';
    return finding('failure', key, `${id} of ${key} ${what}`, PASSING_MS);
  }
  const seen = context.evidenceStore.of({ group: key, replica: id })?.answered ?? null;
  const lag =
    seen &&
    context.writeRates.lagOf(key, seen.report.lineage, { offset: seen.report.offset, atMs: seen.atMs });
  if (lag === null || lag.bytes <= limits.lagBytes) return null;
  return finding(
    'lag',
    key,
    `${id} of ${key} is ${sizeText(Number(lag.bytes))} behind its master`,
    PASSING_MS,
  );
}

function* ofGroup(look: Look, group: BrokerGroup): Generator<GuardFinding> {
  const { context, limits, excused, now } = look;
  const { key, phase, master } = group;
  if (group.watchOnly || master === null) return;
  if (phase.kind !== 'active') {
    const record = `(${commandLine('history show', [phase.recordId])})`;
    yield phase.reason === 'switchover'
      ? finding(
          'stall',
          `${key} ${phase.recordId}`,
          `${key} takes no writes in its move ${record}`,
          limits.stallMs,
        )
      : finding('failure', `${key} phase`, `${key} fails over ${record}`);
    return;
  }
  if (context.freshReport(group, master, now) === null)
    yield finding('failure', key, `master ${master} of ${key} does not answer`, PASSING_MS);
  if (isInMove(look, { group: key })) return;
  for (const replica of group.replicas) {
    const { id, site, drainedBy, joining, leaving } = replica;
    const counts = id !== master && site !== excused && (drainedBy ?? joining ?? leaving) === undefined;
    const found = counts ? ofSlave(look, group, replica) : null;
    if (found !== null) yield found;
  }
}

function* ofSet(look: Look, set: BrokerSet): Generator<GuardFinding> {
  const { elections, limits, excused, now } = look;
  const subject = `set ${set.name}`;
  if (wasNeverMastered(set)) return;
  if (set.master === null) yield finding('failure', `${subject} master`, `broker ${subject} has no master`);
  if (writeRefusalOf(set) !== null)
    yield finding(
      'stall',
      subject,
      `broker ${subject} takes no writes, because too few brokers are in sync`,
      limits.stallMs,
    );
  if (set.master === null || isInMove(look, { group: set.key, isBrokerSet: true })) return;
  const counts = ({ id, site, address }: Broker): boolean =>
    id === set.master || (address !== '' && (site === null || site !== excused));
  const why = elections.whyNotWell(set, counts, now);
  if (why !== null) yield finding('failure', subject, `in broker ${subject}, ${why}`, PASSING_MS);
  for (const broker of [...set.brokers.values()].filter(counts)) {
    const bytes = Number(elections.lagBytes(set, broker));
    if (bytes <= limits.lagBytes) continue;
    const detail = `broker ${broker.id} of ${subject} is ${sizeText(bytes)} behind its master`;
    yield finding('lag', subject, detail, PASSING_MS);
  }
}

function* ofProbes({ context, probes, limits, now }: Look): Generator<GuardFinding> {
  for (const move of context.state().drillMoves.values()) {
    const why = move.state === 'moving' ? probes.whyStalled(move, limits.stallMs, now) : null;
    if (why !== null) yield finding('stall', `${movableKey(move)} probes`, `${move.group} ${why}`);
  }
}

function* findingsOf(look: Look): Generator<GuardFinding> {
  const { groups, brokerSets, stops } = look.context.state();
  // No evacuation begins while an operator has paused automation, because the pause would block the return.
  for (const stop of stops.slice(0, 1))
    yield finding('stopped', '', `automatic action is stopped by ${authorOf(stop)}`);
  yield* ofProbes(look);
  for (const alert of look.context.alerts.list()) {
    const group = releasedGroup(alert.subject);
    const { message } = alert;
    if (isNamed(alert, 'errorsAfterMove')) yield finding('programErrors', group, `${group}: ${message}`);
    if (isOutage(alert)) yield finding('stall', alert.id, `${group}: ${message}`, look.limits.stallMs);
  }
  for (const group of groups.values()) yield* ofGroup(look, group);
  for (const set of brokerSets.values()) yield* ofSet(look, set);
}

export type GuardVerdict = {
  /** The first finding, however recent. */
  readonly first: GuardFinding | null;
  /** The first finding that has lasted long enough to pause a rotation. */
  readonly lasting: GuardFinding | null;
  /**
   * True if there are no findings, or only momentary ones such as a late answer. With many servers there are always
   * some of those, and the system must still count as healthy.
   */
  readonly isWell: boolean;
};

export class RotationGuards {
  readonly #context: Context;
  readonly #elections: PlannedElections;
  readonly #probes: ProbedGaps;
  /** When each finding of the last evaluation first appeared. */
  #sinceMs = new Map<string, number>();
  #event: { readonly finding: GuardFinding; readonly atMs: number } | null = null;

  constructor(context: Context, elections: PlannedElections, probes: ProbedGaps) {
    this.#context = context;
    this.#elections = elections;
    this.#probes = probes;
  }

  clear(): void {
    this.#sinceMs.clear();
    this.#event = null;
  }

  /** The current findings. Calling this changes nothing. */
  findings(limits: Look['limits'], excused: SiteName | null, now: Instant): Generator<GuardFinding> {
    return findingsOf({
      context: this.#context,
      elections: this.#elections,
      probes: this.#probes,
      limits,
      excused,
      now,
    });
  }

  look(limits: Look['limits'], excused: SiteName | null, now: Instant): GuardVerdict {
    const isRecent = this.#event !== null && now.monotonicMs - this.#event.atMs < REMEMBERED_MS;
    const found = [
      ...(this.#event && isRecent ? [this.#event.finding] : []),
      ...this.findings(limits, excused, now),
    ];
    const sinceMs = ({ subject }: GuardFinding): number => this.#sinceMs.get(subject) ?? now.monotonicMs;
    const lasting = found.find((one) => now.monotonicMs - sinceMs(one) >= one.patienceMs) ?? null;
    const isWell = lasting === null && found.every((one) => now.monotonicMs - sinceMs(one) < BLIP_MS);
    this.#sinceMs = new Map(found.map((one) => [one.subject, sinceMs(one)]));
    return { first: found[0] ?? null, lasting, isWell };
  }

  /**
   * Takes findings from applied commands, because a failover may begin and end between two evaluations. Returns true if
   * there is one.
   */
  applied(command: Command, { stallMs }: Look['limits'], now: Instant): boolean {
    const found = findingIn(command, stallMs);
    if (found !== null) this.#event = { finding: found, atMs: now.monotonicMs };
    return found !== null;
  }
}

function findingIn(command: Command, stallMs: number): GuardFinding | null {
  if (command.type === 'group.fence' && command.reason !== 'switchover')
    return finding(
      'failure',
      command.key,
      `${command.key} failed over (${commandLine('history show', [command.recordId])})`,
    );
  if (command.type === 'brokerSet.elect' && command.reason === 'masterLost') {
    const { name, recordId } = command;
    return finding(
      'failure',
      name,
      `broker set ${name} failed over (${commandLine('broker-set election', [recordId])})`,
    );
  }
  if (command.type !== 'drill.note') return null;
  // A broker set whose settings are unknown may take writes during most of its `heldMs`, so only its probes count.
  const heldMs = command.isBrokerSet ? 0 : (command.heldMs ?? 0);
  const gapMs = Math.max(heldMs, ...(command.gaps ?? []).map(({ longestMs }) => longestMs));
  return gapMs > stallMs ? stall(command.group, gapMs) : null;
}
