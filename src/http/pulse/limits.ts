/** Limits on the work that open consoles cause at a node. The sizes of frames are `PULSE_SIZES` in the contract. */
export const PULSE_LIMITS = {
  frameEveryMs: 1_000,
  readers: 64,
  /**
   * The most unsent bytes for one reader, beyond the kernel's buffer. That is some twenty frames of an ordinary
   * installation.
   */
  bytesPerReader: 1024 * 1024,
  /** The maximum number of searches that are running or waiting. */
  searchesAtOnce: 16,
  /**
   * The maximum number of unchanged groups whose health is evaluated again each second. With more groups, each is
   * evaluated less often.
   */
  groupsPerSecond: 1_000,
  /**
   * Like `groupsPerSecond`, but for calm groups: those that were healthy and still pass a quick check. Evaluating them
   * renews their rates and failure costs.
   */
  calmGroupsPerSecond: 10,
  /**
   * With up to this many groups, each healthy group gets a quick check every second. With more, it gets one every other
   * second.
   */
  looksEachSecond: 500,
  /** The time that one frame may spend on new forecasts. The remaining forecasts wait for the next frame. */
  forecastMsPerFrame: 100,
  /** The cost of a failure is forecast anew after this long, although nothing seems to have changed. */
  forecastKeptMs: 20_000,
  recordsEveryMs: 100,
  /**
   * The most records of each history (of groups, and of broker sets) that are sent in one interval. The newest are
   * chosen.
   */
  recordsAtOnce: 10,
  /** An IDC's proven capacity is its highest mean write rate over this many seconds. */
  provenOverSeconds: 60,
} as const;
