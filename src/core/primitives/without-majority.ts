/**
 * The sentence that tells operators what to expect without a majority or a leader. Only a leader shrinks a sync
 * set, so `degrade` has no effect then, and the master's `min-replicas-to-write` keeps requiring the same number of
 * slaves.
 */
export const WITHOUT_MAJORITY =
  'Nothing fails over and nothing can be changed. A master that lacks a slave required by its policy acknowledges no writes, even with on-shortage degrade, and its time fence refuses all writes.';
