/** What pages may cost a node. The sizes of frames and answers are `PULSE_SIZES` of the contract. */
export const PULSE_LIMITS = {
  frameEveryMs: 1_000,
  readers: 64,
  /** Unread by one reader, beyond what the system holds. That is some twenty frames of an ordinary tier. */
  bytesPerReader: 1024 * 1024,
  /** Searches that run or wait. */
  searchesAtOnce: 16,
  /** Work for pages gives the loop a turn after a share of the time that its last turn took, within these bounds. */
  sliceMs: { shortest: 2, longest: 20, shareOfTurn: 0.5 },
  /** Groups that are judged anew in a second although nothing of them was committed. A larger tier takes longer. */
  groupsPerSecond: 1_000,
  /** The same for groups that were well and still look so. It renews their rates and what a failure would cost them. */
  calmGroupsPerSecond: 10,
  /** Calm groups get a quick look each second. In a tier with more than these they take turns, and get one every other second. */
  looksEachSecond: 500,
  /** Time of one frame for the layouts whose costs have to be forecast anew. The others wait for the next frame. */
  forecastMsPerFrame: 100,
  /** The cost of a failure is forecast anew after this long, although nothing seems to have changed. */
  forecastKeptMs: 20_000,
  recordsEveryMs: 100,
  /** Of each history in one such turn; the newest ones go. */
  recordsAtOnce: 10,
  /** A slave that is this far behind is in trouble. */
  lagOfTroubleMs: 2_000,
  /** An IDC has proven the mean rate of this many seconds. */
  provenOverSeconds: 60,
} as const;
