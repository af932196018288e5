/** The node's settings for probe messages. */
export type ProbeMessageSettings = {
  /** Null if probes are switched off. */
  readonly everyMs: number | null;
  readonly slowMs: number;
  /** Whether broker sets are probed even if none of their topics is declared or owned. */
  readonly probesAllSets: boolean;
};
