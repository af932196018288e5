/**
 * How a record of the history says that its predicted loss is an estimate. A prediction of 0 bytes looks the same with and
 * without a proof, and the console must not call an estimate lossless. The words are stored, so they never change.
 */
export const PROOF_NOTES = {
  /** In the detail of the first step. */
  unsafe: 'unsafe by operator',
  /** At the end of the detail of the chosen candidate. */
  async: 'the policy async gives no proof',
} as const;
