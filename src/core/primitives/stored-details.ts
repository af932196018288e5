/**
 * Some facts of a history record are stored only inside its `detail` text, because the stored form has no field for
 * them. Only this module writes and parses those texts. The parts that the comments below prescribe must never change:
 * records of earlier releases contain them, and during an upgrade nodes of those releases parse our records. The rest
 * of each text may be reworded.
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

/** The step of a failover's record in which the old master has returned, and was fenced. */
export const OLD_MASTER_FENCED = 'oldMasterFenced';

/** The step of a failover's record in which a node has saved the old master's unreplicated writes. */
export const TAIL_KEPT = 'tailKept';

const TAIL_NOT_KEPT = 'tailNotKept';

/** Whose unreplicated writes could not be saved, and why. */
export type TailFailure = { readonly replica: string; readonly why: string };

/** The step of a failover's record that reports a {@link TailFailure}. The words between its parts never change. */
export const tailFailureStep = ({ replica, why }: TailFailure, cut: bigint) => ({
  step: TAIL_NOT_KEPT,
  detail: `the unreplicated writes of ${replica} beyond offset ${cut} were not saved: ${why}; it was fenced all the same`,
});

export function tailFailureIn(
  steps: readonly { readonly step: string; readonly detail: string }[],
): TailFailure | null {
  const detail = steps.find(({ step }) => step === TAIL_NOT_KEPT)?.detail;
  if (detail === undefined) return null;
  // Earlier releases wrote "was not kept", and a long detail is cut off at its end.
  const replica = / of (\S+) /.exec(detail)?.[1] ?? 'an old master';
  const why = / not (?:saved|kept): (.*?)(?:; it was fenced all the same)?$/.exec(detail)?.[1] ?? detail;
  return { replica, why };
}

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

/** The step of an election's record which says that the elected broker lacked acknowledged messages. */
export const MESSAGES_LOST = 'messagesLost';

/** The step of an election's record which says that its master acknowledged messages that consumers could not read. */
export const MESSAGES_UNREADABLE = 'messagesUnreadable';

/** The step that contradicts any other statement of the record about its loss. */
export const lossStepOf = <Step extends { readonly step: string }>(
  steps: readonly Step[],
): Step | undefined => steps.find(({ step }) => step === MESSAGES_LOST || step === MESSAGES_UNREADABLE);

/** The step of an election's record from which the set takes writes again. The time of a failover ends there. */
export const TAKES_WRITES = 'takesWrites';

/** The `detail` of a rewind or skip in the history of changes. It must begin with `CLUSTER/CONSUMER-GROUP`. */
export const repositionDetail = (cluster: string, consumerGroup: string, text: string): string =>
  `${cluster}/${consumerGroup}: ${text}`;

/** The consumer group that a {@link repositionDetail} names, or null if that group is in another cluster. */
export function repositionedGroup(detail: string, cluster: string): string | null {
  const [, named, consumerGroup = null] = /^([^/]+)\/(\S+?):?(?:\s|$)/.exec(detail) ?? [];
  return named === cluster ? consumerGroup : null;
}

const NOT_MEASURED = '; not measured, because ';
/** A stored `detail` is cut off at its end. The first part is shortened instead, so that the reason remains. */
const ARRIVAL_CHARACTERS = 300;

/** The `detail` of a drill's move that probe writes have failed to measure. The words between its parts never change. */
export const unmeasuredMoveDetail = (detail: string, reason: string): string =>
  `${detail.slice(0, ARRIVAL_CHARACTERS)}${NOT_MEASURED}${reason}`;

/** The reason in an {@link unmeasuredMoveDetail}, or null for any other `detail`. */
export const whyMoveIsUnmeasured = (detail: string): string | null => detail.split(NOT_MEASURED)[1] ?? null;
