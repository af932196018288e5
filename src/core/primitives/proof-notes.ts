/**
 * Phrases that mark a history record's predicted loss as an estimate. A prediction of 0 bytes looks the same
 * whether or not it is proven, and the console must not call an estimate lossless. The phrases are stored, so they
 * never change.
 */
export const PROOF_NOTES = {
  /** Appears in the `detail` of the record's first step, if an operator accepted a loss. */
  unsafe: 'unsafe by operator',
  /** Ends the `detail` of the chosen candidate, if the group replicates asynchronously. */
  async: 'the policy async gives no proof',
} as const;
