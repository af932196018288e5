/**
 * Does a master look dead from one observer? Suspicion costs nothing but a question to the other nodes; still, it
 * abstains rather than accuse when this node's own clock or event loop is the likelier culprit.
 */
import type { Incarnation, ReplicaId } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import type { BusyTimeout } from '../state/groups/settings.ts';
import { CONFIRMATION_PROBE_MS, isHostGone, type ReplicaEvidence, type ServerReport } from './evidence.ts';

/*
 * What slaves testify of their master. A link that says `up` proves nothing: with the master stopped it stays up until
 * the replication timeout. Bytes received after the master last answered this observer do.
 */

/** A master that lives sends its slaves at least a ping in this time; preflight sees to that setting. */
const PING_PERIOD_MS = 1_000;
/** For scheduling, and for the time that a ping and a probe travel. */
const PING_SLACK_MS = 100;

/**
 * The time within which a live master on an idle stream shows itself through its slaves: a ping is due, and it takes
 * two probes of a slave to tell that it came after a given moment.
 */
export const pingShowsMs = (probeIntervalMs: number): number =>
  PING_PERIOD_MS + 2 * probeIntervalMs + PING_SLACK_MS;

/** Two pings in a row that were late leave a slave less behind than this. */
const SILENT_LINK_SECONDS = 3;

/**
 * How long a slave's link has certainly brought nothing, although it says `up`: a network that drops packets leaves it
 * up for a minute. Zero while its master may just have had nothing to say. Servers count whole seconds of their clock, so
 * one less is certain.
 */
export function silentLinkForMs({ follows }: ServerReport): number {
  if (follows === null || !follows.linkUp || follows.lastReceivedSecondsAgo < SILENT_LINK_SECONDS) return 0;
  return (follows.lastReceivedSecondsAgo - 1) * 1_000;
}

/** Whether a slave gets the stream of its upstream. A link that brings nothing is down, whatever it says. */
export const isReceiving = (report: ServerReport): boolean =>
  report.follows?.linkUp === true &&
  !report.follows.syncing &&
  !report.loading &&
  silentLinkForMs(report) === 0;

type FollowerEvidence = { readonly replica: ReplicaId; readonly evidence: ReplicaEvidence | null };

/** What the window of a receipt follows from. */
type Pace = { readonly detectionMs: number; readonly probeIntervalMs: number };

/** How long a slave's newest receipt speaks for its master, in milliseconds. */
export const receiptWindowMs = ({ detectionMs, probeIntervalMs }: Pace): number =>
  Math.max(detectionMs, pingShowsMs(probeIntervalMs));

/**
 * The slave that gives the newest proof of receipt from `masterAddress` later than `sinceMs`, within the window
 * before `nowMs`; null when none does. A slave that meanwhile says its link is down takes its word back.
 */
export function stillReceiving(
  followers: readonly FollowerEvidence[],
  masterAddress: string,
  sinceMs: number,
  nowMs: number,
  pace: Pace,
): { readonly replica: ReplicaId; readonly afterMs: number } | null {
  const earliestMs = Math.max(sinceMs, nowMs - receiptWindowMs(pace));
  let best: { readonly replica: ReplicaId; readonly afterMs: number } | null = null;
  for (const { replica, evidence } of followers) {
    const receipt = evidence?.receipt ?? null;
    const follows = evidence?.answered?.report.follows ?? null;
    if (receipt === null || receipt.fromAddress !== masterAddress || receipt.afterMs <= earliestMs) continue;
    if (follows === null || !follows.linkUp || follows.address !== masterAddress) continue;
    if (best === null || receipt.afterMs > best.afterMs) best = { replica, afterMs: receipt.afterMs };
  }
  return best;
}

/** Slaves' replication links to `masterAddress`, by answers later than `sinceMs` only. */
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
    // The answer speaks of a moment no earlier than its request was sent.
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
  /** Something speaks for the master: nothing may be done. `alert` once that is worth an operator's look. */
  | { readonly kind: 'held'; readonly alert: boolean; readonly detail: string }
  /** `alert` once that has lasted: nobody but an operator may know better. */
  | { readonly kind: 'abstain'; readonly alert: boolean; readonly detail: string };

export type ObserverInput = {
  /** This observer's evidence of the master; null when it never observed it. */
  readonly master: ReplicaEvidence | null;
  /** The process that reigns by the committed state. */
  readonly incarnation: Incarnation;
  /** Address that the slaves were told to follow. */
  readonly masterAddress: string;
  /** The group's other replicas. */
  readonly followers: readonly FollowerEvidence[];
  readonly detectionMs: number;
  /** Only a current Redis master has it. Any other server is judged by `detectionMs` alone. */
  readonly timeLimit?: BusyTimeout;
  /** How often every replica is probed here. */
  readonly probeIntervalMs: number;
  readonly now: Instant;
  /** Monotonic moment since which this observer watches the group without a gap. */
  readonly watchingSinceMs: number;
  /** Monotonic end of the last stall of the event loop or jump of the clock; null when there was none. */
  readonly stalledUntilMs: number | null;
};

/** What both a suspicion and a probe result rest on. */
export type Evidenced = Omit<ObserverInput, 'watchingSinceMs'>;

/** A tier that starts, and its servers, are given this time to find each other. */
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

/**
 * The fast path needs all three: the established connection died, a new one was refused since, and by answers given
 * since at least one slave's link is down and none is up. Each alone has an innocent cause (a closed idle
 * connection, a full client table or a changed bind address, one slave's network).
 */
function judgeFast(input: ObserverInput, master: ReplicaEvidence): Suspicion | null {
  const diedMs = master.disconnectedAtMs;
  if (master.link !== 'down' || diedMs === null || (master.heardAtMs ?? -Infinity) > diedMs) return null;
  if (master.refusedAtMs === null || master.refusedAtMs < diedMs) return null;
  const links = linksSince(input.followers, input.masterAddress, diedMs);
  if (links.down.length === 0 || links.up.length > 0) return null;
  return {
    kind: 'suspect',
    path: 'fast',
    detail: `its connection died, a new one was refused, link down at ${links.down.join(', ')}`,
  };
}

/** The master's host is there, and the group's patience lasts. */
export function isBusy({ master, timeLimit, followers, masterAddress, now }: Evidenced): boolean {
  if (timeLimit === undefined || master?.host !== 'there' || master.heardAtMs === null) return false;
  if (now.monotonicMs - master.heardAtMs >= timeLimit.busyMs) return false;
  // A proxy accepts connections for a dead server too. That one has ended connections, also those of its slaves.
  const endedMs = Math.max(master.refusedAtMs ?? -Infinity, master.disconnectedAtMs ?? -Infinity);
  return endedMs < master.heardAtMs || linksSince(followers, masterAddress, master.heardAtMs).up.length > 0;
}

/** Writes flow when so many samples in a row show a higher offset. Sparser writes may pause by chance. */
const FLOWING_RISES = 8;
/** Slaves have stopped receiving once their offsets stand still for this long, and over three probes. */
const STOPPED_MS = 150;
/** The time that the last bytes of a lost host are under way. */
const LAST_BYTES_MS = 50;

/** A master that missed its next probe was lost by then. What happens later tells of the time without it. */
export const lostByMs = ({ master, probeIntervalMs }: Evidenced): number =>
  (master?.heardAtMs ?? 0) + probeIntervalMs + LAST_BYTES_MS;

/**
 * The master's host answers nothing, and its steady stream of writes ended at that same moment at every slave in sight.
 * A firewall that shuts out only the nodes does not end the stream.
 */
export function isGone(input: Evidenced): boolean {
  const { master, followers, masterAddress } = input;
  if (input.timeLimit?.hurriesWhenGone !== true || !isHostGone(master)) return false;
  if ((master?.flow?.rises ?? 0) < FLOWING_RISES) return false;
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

/** When the patience with a master that answers and cannot serve is over; never for one that serves. */
export function busyTimeoutEndsMs({ master, timeLimit }: Evidenced): number {
  if (timeLimit === undefined || master === null || master.unable === null) return Infinity;
  const { cause, sinceMs } = master.unable;
  // A script runs in silence for some seconds before the server begins to answer BUSY.
  const beganMs = cause === 'script' ? (master.answered?.atMs ?? sinceMs) : sinceMs;
  return Math.max(sinceMs, beganMs + timeLimit.unableMs);
}

/** The leader gets this long to end a script, before the master is given up. */
const END_SCRIPT_MS = 1_000;

/** A master that answers, and that only a failover can replace. One whose disk fails is moved without a verdict. */
export function judgeInability(input: Evidenced): Extract<Suspicion, { kind: 'suspect' }> | null {
  const path = input.master?.unable?.cause;
  if ((input.master?.answered?.report.incarnation ?? input.incarnation) !== input.incarnation) return null;
  const overMs = input.now.monotonicMs - busyTimeoutEndsMs(input);
  if (path === 'script' && overMs >= END_SCRIPT_MS)
    return { kind: 'suspect', path, detail: 'it runs a script that does not end' };
  if (path !== 'readOnly' || overMs < 0) return null;
  // A resync holds the failover back, but does not renew the patience: a refused one shows for a moment, again and again.
  if (input.master?.answered?.report.follows?.syncing === true) return null;
  // Somebody may have made another server the master on purpose. A failover would discard what that one has taken.
  const hasRival = input.followers.some(({ evidence }) => evidence?.answered?.report.role !== 'slave');
  return hasRival ? null : { kind: 'suspect', path, detail: CONTROLLED };
}

const CONTROLLED = 'it answers, but as a slave: somebody else has controlled it';

/** The links of a master that stood still look silent until its next ping. They must not cost the slaves their place. */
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
  const silentMs = now.monotonicMs - heardAtMs;
  if (silentMs < input.detectionMs) return { kind: 'alive' };
  const heard = `nothing heard for ${Math.round(silentMs)} ms`;
  // The others are asked so early that their answers are due when slaves that hear the master must have shown it.
  const aheadMs = Math.max(0, CONFIRMATION_PROBE_MS - probeIntervalMs);
  const receiving = stillReceiving(followers, masterAddress, heardAtMs, now.monotonicMs, input);
  if (receiving !== null) {
    // A slave's last bytes from just after the last answer only mean that its next ping is waited for.
    const alert = receiving.afterMs - heardAtMs >= input.detectionMs;
    const isOver = now.monotonicMs - receiving.afterMs >= receiptWindowMs(input) - aheadMs;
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
 * Judges a master of an active epoch by the evidence of one observer. `epochSinceMs`: when this observer saw the epoch begin; an
 * answer that was asked for before may show the master as the slave that it was.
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
