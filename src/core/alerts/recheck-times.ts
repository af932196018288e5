/** The values of `recheckMs` that several entries of the catalogue share. */

/** The time that a new leader needs to read the settings of all servers of a small tier. */
export const SERVER_CHECK_MS = 60_000;
/** The time for one scan of a master's Streams, plus the 30 s that a failure must last before it is reported. */
export const STREAMS_CHECK_MS = 60_000;
/** A new leader's governance worker has sampled every broker set within this time. */
export const SAMPLING_MS = 120_000;
/**
 * A recheck time that never ends, so a new leader keeps the alert until a rule clears it. It is for a condition that is
 * visible only at one moment, such as a server's start, because a new leader cannot detect such a condition again.
 */
export const UNTIL_CLEARED = Number.POSITIVE_INFINITY;

/** A new leader's worker reads the certificates of 16 servers a second, and a tier can have thousands. */
export const CERTIFICATES_CHECK_MS = 600_000;
