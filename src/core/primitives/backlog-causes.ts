/** Why a consumer group is behind, and the words for it. The command line, the console and alerts share them. */

/** The worst first. */
export const CAUSES = ['noReader', 'stuck', 'slow', 'unknown', 'paused', 'catchingUp', 'none'] as const;
export type Cause = (typeof CAUSES)[number];

export const CAUSE_WORDS: Readonly<Record<Cause, string>> = {
  noReader: 'nobody reads the queue',
  stuck: 'its reader is stuck',
  slow: 'slower than production',
  unknown: 'unknown',
  paused: 'paused',
  catchingUp: 'catching up',
  none: 'keeping up',
};

/** Released clients refuse a `cause` that they do not know, so a lost grant and a lost IDC are fields beside it. */
export type DetailedCause = {
  readonly cause: Cause;
  readonly lacksGrant?: boolean | undefined;
  readonly lostIdc?: string | undefined;
};

export function causeWords({ cause, lacksGrant, lostIdc }: DetailedCause): string {
  if (cause === 'noReader' && lacksGrant) return 'no grant to read the topic';
  if (lostIdc === undefined) return CAUSE_WORDS[cause];
  return `${cause === 'noReader' ? 'waiting' : 'possibly waiting'} for the lost IDC ${lostIdc}`;
}

/** Whether the backlog will stay until somebody acts. A pause is left out, because somebody asked for it. */
export const isFault = (cause: Cause): boolean =>
  cause === 'noReader' || cause === 'stuck' || cause === 'slow';

export const worstCause = (causes: readonly Cause[]): Cause =>
  CAUSES.find((cause) => causes.includes(cause)) ?? 'none';

/** A rate of messages, such as `0.4/s` or `120/s`. */
export const rateText = (perSecond: number | null): string =>
  perSecond === null ? '-' : `${Number(perSecond.toFixed(perSecond < 10 ? 1 : 0))}/s`;

/** Twice the longest usual period of sampling. Wherever an older figure is shown, its age is shown with it. */
const OLD_SAMPLE_MS = 20_000;

export const isOldSample = ({ sampledMsAgo }: { readonly sampledMsAgo: number }): boolean =>
  sampledMsAgo >= OLD_SAMPLE_MS;
