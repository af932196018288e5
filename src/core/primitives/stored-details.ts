/**
 * The facts that history records hold only inside their `detail` text, because the stored form has no field for them.
 * Each is written and read here, and nowhere else. The marked parts never change: records of earlier releases have
 * them, and nodes of those releases read ours during an upgrade. The rest of each text is free.
 */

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

const ROLE_STEP = 'roleAcknowledged';

/** The step of an election's record in which a broker took its role. Its `detail` must begin with `broker ID`. */
export const roleStep = (broker: number, how: string) => ({
  step: ROLE_STEP,
  detail: `broker ${broker} ${how}`,
});

export const isRoleStepOf = (
  { step, detail }: { readonly step: string; readonly detail: string },
  broker: number,
): boolean => step === ROLE_STEP && /^broker (\d+)/.exec(detail)?.[1] === String(broker);

/** The step of an election's record which says that the old master had no send in flight when it stepped down. */
export const STEPPED_DOWN_CLOSED = 'steppedDownClosed';

/** The `detail` of a rewind or skip in the history of changes. It must begin with `CLUSTER/CONSUMER-GROUP`. */
export const repositionDetail = (cluster: string, consumerGroup: string, text: string): string =>
  `${cluster}/${consumerGroup}: ${text}`;

/** The consumer group that a {@link repositionDetail} names, or null if that group is in another cluster. */
export function repositionedGroup(detail: string, cluster: string): string | null {
  const [, named, consumerGroup = null] = /^([^/]+)\/(\S+?):?(?:\s|$)/.exec(detail) ?? [];
  return named === cluster ? consumerGroup : null;
}
