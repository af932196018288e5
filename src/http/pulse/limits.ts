/** Limits on the work that open consoles cause at a node. The sizes of frames are `PULSE_SIZES` in the contract. */
export const PULSE_LIMITS = {
  frameEveryMs: 1_000,
  readers: 64,
  /**
   * The most unsent bytes for one reader, beyond the kernel's buffer. That is some twenty frames of an ordinary tier.
   */
  bytesPerReader: 1024 * 1024,
  /** Searches that run or wait. */
  searchesAtOnce: 16,
  /** A time slice lasts `shareOfTurn` of the event loop's last turn, within these bounds. */
  sliceMs: { shortest: 2, longest: 20, shareOfTurn: 0.5 },
  /** The most groups that are evaluated again each second without a committed change. A larger tier takes longer. */
  groupsPerSecond: 1_000,
  /** The same for calm groups, which were healthy and still look so. This renews their rates and failure costs. */
  calmGroupsPerSecond: 10,
  /** Calm groups get a quick check each second. In a tier with more groups than this, every other second. */
  looksEachSecond: 500,
  /** The time that one frame may spend on new forecasts. The remaining layouts wait for the next frame. */
  forecastMsPerFrame: 100,
  /** The cost of a failure is forecast anew after this long, although nothing seems to have changed. */
  forecastKeptMs: 20_000,
  recordsEveryMs: 100,
  /** The most records of each history that are sent in one interval. The newest are chosen. */
  recordsAtOnce: 10,
  /** A slave that lags by this much is shown as a problem. */
  lagOfTroubleMs: 2_000,
  /** An IDC's proven capacity is its highest mean write rate over this many seconds. */
  provenOverSeconds: 60,
} as const;
