/**
 * The times on which paging rests. They follow from the few that "The promise" in `docs/concepts/watching.md` names, and
 * from how fast the nodes notice a change.
 */

export const PROMISED = {
  /** A group that has taken no writes for this time has an outage. */
  outageMs: 10_000,
  /** A critical alert names the outage within this further time. */
  alertedWithinMs: 10_000,
  /** The operators' webhook has the page within this further time. */
  pagedWithinMs: 10_000,
  /** The alert clears within this time after writes are taken again. */
  clearedWithinMs: 10_000,
  /** The operators' webhook gets a warning once it has lasted this long. */
  warningMs: 30_000,
} as const;

/** The interval at which the nodes check the IDCs, and look for calls to make. */
export const PAGING_TICK_MS = 1_000;
/** The time until a change shows in the alerts: one tick to measure it, and one to judge it. */
const NOTICED_MS = 2 * PAGING_TICK_MS;
/** A condition that has held for longer than {@link NOTICED_MS} is more than a late measurement. */
const CONFIRMED_MS = NOTICED_MS + PAGING_TICK_MS;

/** When the alert about a group's outage is raised and cleared. */
export const OUTAGE_TIMES = {
  /**
   * `takesNoWrites` is delayed by this time after a change of leader, and after another alert about the outage has
   * cleared. The new leader or the failover may be about to end the outage.
   */
  graceMs: NOTICED_MS,
  /** Refusals are an outage once the measurements show them for this time. It is longer than a planned move closes a master. */
  refusingMs: PROMISED.outageMs - NOTICED_MS,
  /**
   * How long a Redis master has to leave probe writes unanswered. This is only two probes in a row: each takes its whole
   * timeout, so a third would delay the alert beyond the promise.
   */
  holdingMs: (PROMISED.outageMs - NOTICED_MS) / 2,
  /** Late slaves count as missing once they have kept the master waiting this long. A burst drains sooner. */
  laggingMs: PROMISED.outageMs - 2 * NOTICED_MS,
  /** A running RocketMQ broker takes up to this long to register at name servers that were added to its `namesrvAddr`. */
  firstRegistrationMs: 180_000,
  /**
   * A broker set's outage is over when no obstacle to writes was seen for this time. One obstacle often follows another,
   * and the second shows only in the next heartbeats.
   */
  calmMs: CONFIRMED_MS,
  /**
   * A group that has seemed writable for less than this time still has the same outage. Such a break is usually a change
   * of cause, as when a failover ends and the new master lacks a slave.
   */
  longestBreakMs: PROMISED.clearedWithinMs / 2,
} as const;

/** Which of a master's refusals belong together. */
export const REFUSAL_TIMES = {
  /** A streak of refusals has ended when the master has accepted requests, and has refused none for this time. */
  streakEndsMs: PROMISED.clearedWithinMs - 2 * NOTICED_MS,
  /** Refusals within this time are one occasion, so that a burst is no trickle. */
  occasionMs: OUTAGE_TIMES.refusingMs / 2,
  /** A pause of this length may only mean that the refused client is rare. */
  rareClientMs: 60_000,
  /** Refusals that are further apart than this have nothing to do with each other. */
  unrelatedMs: 900_000,
} as const;

/** When the failure of an IDC, or of the line between the IDCs, is raised, and which alerts follow from it. */
export const IDC_TIMES = {
  /** The nodes of an IDC must have been silent for this time, so that a short break of its uplink pages nobody. */
  nodesSilentMs: CONFIRMED_MS,
  /** The line must have been cut for this time. The probes need the rest of an outage's time to show the cut. */
  lineCutMs: PROMISED.outageMs - CONFIRMED_MS,
  /** An alert that began more than this time before the failure's alert does not follow from the failure. */
  earliestMs: PROMISED.outageMs + PROMISED.alertedWithinMs + PROMISED.pagedWithinMs,
} as const;

/** The longest time for which the leader holds a critical alert back. */
const LONGEST_HOLD_MS = NOTICED_MS + PROMISED.alertedWithinMs;

/** How long the leader holds alerts back from the operators' webhook. */
export const PAGE_TIMES = {
  /** A page keeps its first text. So `idcLost` waits until the failovers have ended, or are known to be blocked. */
  idcLostMs: PROMISED.pagedWithinMs,
  /** The groups that a cut line stops are known when it is, so its page hardly waits. */
  cutLineMs: NOTICED_MS,
  /** A node that reaches the receiver again holds `idcLost` back for this time, in which it would meet a successor. */
  reconnectedMs: PROMISED.pagedWithinMs,
  /** An alert that a lost IDC could explain waits until the IDC's node would count as silent. */
  causeSuspectedMs: NOTICED_MS,
  /** If the IDC of a silent node is lost, `idcLost` is raised within this time. */
  idcJudgedMs: PROMISED.alertedWithinMs,
  /** If two nodes have lost each other because the line is cut, `idcsPartitioned` is raised within this time. */
  lineJudgedMs: LONGEST_HOLD_MS + CONFIRMED_MS,
  /** While an IDC or the line is being judged, an alert that its failure could explain waits for this time. */
  causeJudgedMs: LONGEST_HOLD_MS,
  /** Once a node has read a successor's mark on a server, it learns within this time whether that successor runs. */
  successorJudgedMs: NOTICED_MS + CONFIRMED_MS,
  /** After every election, even a planned one, the new master is the only broker in sync until its slave has joined. */
  slaveFollowsMs: LONGEST_HOLD_MS,
  /** A burst or one large value can keep a healthy master busy. With the time to raise `masterBusy`, this is an outage. */
  burstMs: PROMISED.outageMs - CONFIRMED_MS,
  /** The page of an alert that may flap stays open for this time after the alert. A lasting cause raises it again sooner. */
  flappingMs: PROMISED.outageMs + PROMISED.alertedWithinMs,
  /**
   * How long the consequences of a lost IDC or a cut line are still withheld once it is back. The time is short if it returned
   * before its own page was due, because the operators then know nothing of the outage.
   */
  recoveryMs: { paged: PROMISED.warningMs, unpaged: OUTAGE_TIMES.longestBreakMs },
} as const;

/** Both followers of a tier of three get their turn to call within the promised time. */
const TURN_MS = (PROMISED.pagedWithinMs - NOTICED_MS) / 2;

/** When a node calls the operators' webhook in the leader's place. */
export const STANDBY_TIMES = {
  /** The first follower makes a call that has waited for this time, the second after twice this time, and so on. */
  turnMs: TURN_MS,
  /** A call that raises no critical alert waits this much longer, so that a slow receiver does not get it twice. */
  notUrgentMs: 4 * TURN_MS,
  /** A node pages after this time without a majority. An election or a node's restart takes less. */
  withoutMajorityMs: PROMISED.outageMs,
  /** A node pages for a critical alert that the leader has not queued after this time. */
  unqueuedMs: LONGEST_HOLD_MS + CONFIRMED_MS,
  /** A stopping node of a replaced tier waits this long for the silence of a node that was stopped just before it. */
  othersStoppedMs: NOTICED_MS,
  /** A node that has just caught up cannot know why the leader withholds an alert, and trusts it for this time. */
  caughtUpMs: PAGE_TIMES.recoveryMs.paged,
} as const;
