/**
 * Decides whether a master appears dead to one observer. A suspicion only starts a confirmation round. Even so, the
 * observer abstains when its own clock or event loop is the more likely cause.
 */
import type { Incarnation, ReplicaId } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import type { BusyTimeout } from '../state/groups/settings.ts';
import {
  CONFIRMATION_PROBE_MS,
  isFlowing,
  isHostGone,
  type ReplicaEvidence,
  type ServerReport,
} from './evidence.ts';
import type { Elapsed } from './lateness.ts';

/*
 * Slaves as evidence for their master. A link that is `up` proves nothing, because it stays up until the replication
 * timeout when the master is stopped. Only data received after the master last answered this observer proves that it is
 * alive.
 */

/** A live master pings its slaves at least this often (`repl-ping-replica-period`). Preflight ensures that setting. */
const PING_PERIOD_MS = 1_000;
/** An allowance for scheduling, and for the time that a ping and a probe travel. */
const PING_SLACK_MS = 100;

/**
 * The time within which the slaves of a live but idle master must show that they received data from it. A ping is due,
 * and it takes two probes of a slave to prove that the ping came after a given moment.
 */
export const pingShowsMs = (probeIntervalMs: number): number =>
  PING_PERIOD_MS + 2 * probeIntervalMs + PING_SLACK_MS;

/**
 * A replication link that delivers nothing for this long counts as silent. Even two late pings in a row leave a shorter
 * gap.
 */
export const SILENT_LINK_SECONDS = 3;

/**
 * For how long a slave's link has certainly delivered nothing, although it is `up`. A network that drops packets leaves
 * a link up for a minute. Returns zero while the master may just be idle. Servers count whole seconds, so one second is
 * subtracted.
 */
export function silentLinkForMs({ follows }: ServerReport): number {
  if (follows === null || !follows.linkUp || follows.lastReceivedSecondsAgo < SILENT_LINK_SECONDS) return 0;
  return (follows.lastReceivedSecondsAgo - 1) * 1_000;
}

/** Whether a slave receives its upstream's stream. A silent link counts as down, even if the slave reports it as up. */
export const isReceiving = (report: ServerReport): boolean =>
  report.follows?.linkUp === true &&
  !report.follows.syncing &&
  !report.loading &&
  silentLinkForMs(report) === 0;

type FollowerEvidence = { readonly replica: ReplicaId; readonly evidence: ReplicaEvidence | null };

/** The detection time and the probe interval, from which `receiptWindowMs` is computed. */
type Pace = { readonly detectionMs: number; readonly probeIntervalMs: number };

/** An observer that may have been late. Without `elapsed`, it never was. */
export type Timed = { readonly elapsed?: Elapsed };

/** The time since that moment in which the observer could have noticed a sign of life. */
export const silenceSince = ({ elapsed, now }: Timed & { readonly now: Instant }, sinceMs: number): number =>
  elapsed?.(sinceMs, now.monotonicMs) ?? now.monotonicMs - sinceMs;

/** For how long data that a slave has received counts as proof that its master is alive. */
export const receiptWindowMs = ({ detectionMs, probeIntervalMs }: Pace): number =>
  Math.max(detectionMs, pingShowsMs(probeIntervalMs));

/**
 * The slave that most recently received data from `masterAddress`, later than `sinceMs` and within `receiptWindowMs`
 * before `nowMs`; null if there is none. A slave no longer counts once it reports its link as down.
 */
export function stillReceiving(
  followers: readonly FollowerEvidence[],
  masterAddress: string,
  sinceMs: number,
  nowMs: number,
  pace: Pace & Timed,
): { readonly replica: ReplicaId; readonly afterMs: number } | null {
  let best: { readonly replica: ReplicaId; readonly afterMs: number } | null = null;
  for (const { replica, evidence } of followers) {
    const receipt = evidence?.receipt ?? null;
    const follows = evidence?.answered?.report.follows ?? null;
    if (receipt === null || receipt.fromAddress !== masterAddress || receipt.afterMs <= sinceMs) continue;
    if ((pace.elapsed?.(receipt.afterMs, nowMs) ?? nowMs - receipt.afterMs) >= receiptWindowMs(pace))
      continue;
    if (follows === null || !follows.linkUp || follows.address !== masterAddress) continue;
    if (best === null || receipt.afterMs > best.afterMs) best = { replica, afterMs: receipt.afterMs };
  }
  return best;
}

/**
 * The slaves whose link to `masterAddress` is up, and those whose link is down. Only probes sent since `sinceMs` count.
 */
export function linksSince(
  followers: readonly FollowerEvidence[],
  masterAddress: string,
  sinceMs: number,
): { readonly up: readonly ReplicaId[]; readonly down: readonly ReplicaId[] } {
  const up: ReplicaId[] = [];
  const down: ReplicaId[] = [];
  for (const { replica, evidence } of followers) {
    const answered = evidence?.answered ?? null;
    const follows = answered?.report.follows ?? null;
    if (answered === null || follows === null || follows.address !== masterAddress) continue;
    // Assume that the answer describes the moment when the probe was sent.
    if (answered.atMs - answered.answerMs < sinceMs) continue;
    (follows.linkUp ? up : down).push(replica);
  }
  return { up, down };
}

export type Suspicion =
  | { readonly kind: 'alive' }
  | {
      readonly kind: 'suspect';
      readonly path: 'silence' | 'fast' | 'gone' | 'restarted' | 'loading' | 'script' | 'readOnly';
      readonly detail: string;
    }
  /** There is a sign that the master is alive, so no failover may start. `alert`: an operator should look into it. */
  | { readonly kind: 'held'; readonly alert: boolean; readonly detail: string }
  /** This observer cannot judge. `alert`: that has lasted so long that an operator should look into it. */
  | { readonly kind: 'abstain'; readonly alert: boolean; readonly detail: string };

export type ObserverInput = Timed & {
  /** This observer's evidence of the master; null when it never observed it. */
  readonly master: ReplicaEvidence | null;
  /** The master's run id, according to the committed state. */
  readonly incarnation: Incarnation;
  /** Address that the slaves were told to follow. */
  readonly masterAddress: string;
  /** The group's other replicas, except those that `outrun.ts` leaves out. */
  readonly followers: readonly FollowerEvidence[];
  readonly detectionMs: number;
  /**
   * How long a master may be unresponsive while its host is up. Set only for a current Redis master; any other server
   * is judged by `detectionMs` alone.
   */
  readonly timeLimit?: BusyTimeout;
  /** Whether another node saw a steady flow of writes at the master. It counts if this observer took no samples. */
  readonly othersSawFlow?: boolean;
  /** How often the group's servers are probed here. */
  readonly probeIntervalMs: number;
  readonly now: Instant;
  /** Since when this observer has been watching the group without a gap, in monotonic time. */
  readonly watchingSinceMs: number;
  /** Monotonic end of the last stall of the event loop or jump of the clock; null when there was none. */
  readonly stalledUntilMs: number | null;
};

/** The input that a suspicion and a probe result have in common. */
export type Evidenced = Omit<ObserverInput, 'watchingSinceMs'>;

/** After a node starts, it has this long to reach a master before an alert is raised. */
const NEVER_REACHED_MS = 5_000;

/** Why this observer must not judge at the moment, or null. */
export function reasonToAbstain(
  input: Pick<ObserverInput, 'detectionMs' | 'now' | 'stalledUntilMs'>,
): string | null {
  if (input.stalledUntilMs === null) return null;
  const sinceStallMs = input.now.monotonicMs - input.stalledUntilMs;
  return sinceStallMs < input.detectionMs
    ? `this node stalled or its clock jumped ${Math.max(0, Math.round(sinceStallMs))} ms ago`
    : null;
}

function judgeAnswer(input: ObserverInput, master: ReplicaEvidence): Suspicion | null {
  const answered = master.answered;
  if (answered === null) return null;
  const { report } = answered;
  if (report.incarnation !== input.incarnation) {
    return {
      kind: 'suspect',
      path: 'restarted',
      detail: `it answers as another process (${report.incarnation} instead of ${input.incarnation})`,
    };
  }
  if (report.loading) {
    return { kind: 'suspect', path: 'loading', detail: 'it answers that it is loading its data' };
  }
  return null;
}

/** When the established connection died, if a new one was then refused and nothing has answered since; else null. */
function closedAtMs(master: ReplicaEvidence): number | null {
  const diedMs = master.disconnectedAtMs;
  if (master.link !== 'down' || diedMs === null || (master.heardAtMs ?? -Infinity) > diedMs) return null;
  return master.refusedAtMs === null || master.refusedAtMs < diedMs ? null : diedMs;
}

/**
 * Suspects a crashed master without waiting for the detection time. That needs three signs: the established connection
 * died, a new one was then refused, and at least one slave has since reported its link down and none up. Each alone has
 * an innocent cause (a closed idle connection, a full client table or a changed bind address, one slave's network).
 */
function judgeFast(input: ObserverInput, master: ReplicaEvidence): Suspicion | null {
  const diedMs = closedAtMs(master);
  if (diedMs === null) return null;
  const links = linksSince(input.followers, input.masterAddress, diedMs);
  if (links.down.length === 0 || links.up.length > 0) return null;
  return {
    kind: 'suspect',
    path: 'fast',
    detail: `its connection died, a new one was refused, link down at ${links.down.join(', ')}`,
  };
}

/** Whether the silent master is probably just busy: its host responds, and the group's busy timeout has not passed. */
export function isBusy(input: Evidenced): boolean {
  const { master, timeLimit, followers, masterAddress } = input;
  if (timeLimit === undefined || master?.host !== 'there' || master.heardAtMs === null) return false;
  if (silenceSince(input, master.heardAtMs) >= timeLimit.busyMs) return false;
  // A proxy accepts connections even for a dead server. But a dead server has closed its connections, including its
  // slaves'.
  const endedMs = Math.max(master.refusedAtMs ?? -Infinity, master.disconnectedAtMs ?? -Infinity);
  return endedMs < master.heardAtMs || linksSince(followers, masterAddress, master.heardAtMs).up.length > 0;
}

/** Slaves have stopped receiving once their offsets are unchanged for this long, and over three probes. */
const STOPPED_MS = 150;
/** How long the last bytes from a lost host may still be in flight. */
const LAST_BYTES_MS = 50;

/**
 * The time by which a master that missed its next probe must have been lost. If a slave received data later, the master
 * is alive.
 */
export const lostByMs = ({ master, probeIntervalMs }: Evidenced): number =>
  (master?.heardAtMs ?? 0) + probeIntervalMs + LAST_BYTES_MS;

/**
 * Whether the master's host answers nothing, and its steady stream of writes ended at the same moment at every slave
 * that this node can probe. A firewall that blocks only the nodes would not end the stream.
 */
export function isGone(input: Evidenced): boolean {
  const { master, followers, masterAddress } = input;
  if (input.timeLimit?.hurriesWhenGone !== true || !isHostGone(master)) return false;
  const flow = master?.flow ?? null;
  if (!(flow === null ? input.othersSawFlow === true : isFlowing(flow))) return false;
  const lostMs = lostByMs(input);
  if (stillReceiving(followers, masterAddress, lostMs, lostMs, input) !== null) return false;
  const stallsMs = followers.flatMap(({ evidence }) => {
    if (evidence?.answered?.report.follows?.address !== masterAddress) return [];
    const { atMs, answerMs } = evidence.answered;
    return atMs > lostMs ? [atMs - answerMs - (evidence.offsetSinceMs ?? atMs)] : [];
  });
  const neededMs = Math.max(STOPPED_MS, 1.5 * input.probeIntervalMs);
  return stallsMs.length > 0 && Math.min(...stallsMs) >= neededMs;
}

export const GONE = 'its host accepts no connection, and the flow of writes to its slaves has stopped';

/** When the busy timeout ends for a master that answers but cannot take writes. Infinity for a healthy master. */
export function busyTimeoutEndsMs({ master, timeLimit }: Evidenced): number {
  if (timeLimit === undefined || master === null || master.unable === null) return Infinity;
  const { cause, sinceMs } = master.unable;
  // A script runs in silence for some seconds before the server begins to answer BUSY.
  const beganMs = cause === 'script' ? (master.reportAtMs ?? sinceMs) : sinceMs;
  return Math.max(sinceMs, beganMs + timeLimit.unableMs);
}

/** The leader has this long to kill a script before the master is suspected. */
const END_SCRIPT_MS = 1_000;

/**
 * Suspects a master that answers, but needs a failover to take writes again. A master with a failing disk is not
 * suspected here: it is replaced without being declared dead.
 */
export function judgeInability(input: Evidenced): Extract<Suspicion, { kind: 'suspect' }> | null {
  const path = input.master?.unable?.cause;
  if ((input.master?.answered?.report.incarnation ?? input.incarnation) !== input.incarnation) return null;
  const overMs = input.now.monotonicMs - busyTimeoutEndsMs(input);
  if (path === 'script' && overMs >= END_SCRIPT_MS)
    return { kind: 'suspect', path, detail: 'it runs a script that does not end' };
  if (path !== 'readOnly' || overMs < 0) return null;
  // A resync delays the failover, but does not restart the busy timeout, because a refused resync reappears briefly on each
  // retry.
  if (input.master?.answered?.report.follows?.syncing === true) return null;
  // An operator may have promoted another server on purpose. A failover would discard the writes that it has taken.
  const hasRival = input.followers.some(({ evidence }) => evidence?.answered?.report.role !== 'slave');
  return hasRival ? null : { kind: 'suspect', path, detail: CONTROLLED };
}

const CONTROLLED = 'it answers, but as a slave: somebody else has reconfigured it';

/**
 * Whether the master has just recovered from a stall, so that its slaves' links appear silent until its next ping. That
 * must not remove them from the sync set.
 */
function awaitsPing(
  { followers, probeIntervalMs, now }: ObserverInput,
  { resumedAtMs }: ReplicaEvidence,
): boolean {
  if (resumedAtMs === null || now.monotonicMs - resumedAtMs >= pingShowsMs(probeIntervalMs)) return false;
  return followers.some(
    ({ evidence }) => evidence?.answered != null && silentLinkForMs(evidence.answered.report) > 0,
  );
}

function judgeSilence(input: ObserverInput, heardAtMs: number): Suspicion {
  const { followers, masterAddress, probeIntervalMs, now } = input;
  const silentMs = silenceSince(input, heardAtMs);
  if (silentMs < input.detectionMs) return { kind: 'alive' };
  const heard = `nothing heard for ${Math.round(silentMs)} ms`;
  // Start the confirmation early, so that its probes end just when a live master's slaves must have received its next
  // ping.
  const aheadMs = Math.max(0, CONFIRMATION_PROBE_MS - probeIntervalMs);
  const receiving = stillReceiving(followers, masterAddress, heardAtMs, now.monotonicMs, input);
  if (receiving !== null) {
    // Data that a slave received just after the master's last answer raises no alert. It only means waiting for the
    // next ping.
    const alert = receiving.afterMs - heardAtMs >= input.detectionMs;
    const isOver = silenceSince(input, receiving.afterMs) >= receiptWindowMs(input) - aheadMs;
    if (alert || !isOver)
      return { kind: 'held', alert, detail: `${heard}, but ${receiving.replica} received from it since` };
  } else {
    const { up } = linksSince(followers, masterAddress, heardAtMs);
    if (up.length > 0 && silentMs < pingShowsMs(probeIntervalMs) - aheadMs)
      return { kind: 'held', alert: false, detail: `${heard}, and the next ping to ${up.join(', ')} is due` };
  }
  if (isBusy(input)) return { kind: 'held', alert: false, detail: `${heard}, but its host is there` };
  return { kind: 'suspect', path: 'silence', detail: heard };
}

/**
 * Judges the master of an active epoch by the evidence of one observer. `epochSinceMs` is when this observer saw the
 * epoch begin. The answer to an earlier probe may still show the master as a slave.
 */
export function suspect(input: ObserverInput, epochSinceMs: number): Suspicion {
  const stall = reasonToAbstain(input);
  if (stall !== null) return { kind: 'abstain', alert: false, detail: stall };
  const watchedMs = input.now.monotonicMs - input.watchingSinceMs;
  if (watchedMs < input.detectionMs) {
    return { kind: 'abstain', alert: false, detail: `watching for ${Math.round(watchedMs)} ms only` };
  }
  const master = input.master;
  if (master === null || master.heardAtMs === null) {
    const alert = watchedMs >= NEVER_REACHED_MS;
    return { kind: 'abstain', alert, detail: 'this node has never reached it since it was started' };
  }
  const decided = judgeAnswer(input, master) ?? judgeFast(input, master);
  if (decided !== null) return decided;
  const silence = judgeSilence(input, master.heardAtMs);
  if (silence.kind !== 'suspect' && isGone(input)) return { kind: 'suspect', path: 'gone', detail: GONE };
  if (silence.kind !== 'alive') return silence;
  const { answered } = master;
  if (answered?.report.role === 'slave' && answered.atMs - answered.answerMs >= epochSinceMs) {
    return judgeInability(input) ?? { kind: 'held', alert: true, detail: CONTROLLED };
  }
  if (master.unable?.cause === 'script')
    return judgeInability(input) ?? { kind: 'held', alert: false, detail: 'it runs a script' };
  if (awaitsPing(input, master)) return { kind: 'held', alert: false, detail: 'it was busy a moment ago' };
  return silence;
}
