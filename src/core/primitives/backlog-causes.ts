/** Why a consumer group is behind, and the words for it. The command line, the console and alerts share them. */
import { counted, durationText } from './figure-text.ts';
import { openTable } from './unknown-values.ts';

/** The worst first. */
export const CAUSES = ['noReader', 'stuck', 'slow', 'unknown', 'paused', 'catchingUp', 'none'] as const;
export type Cause = (typeof CAUSES)[number];

export const CAUSE_WORDS: Readonly<Record<Cause, string>> = openTable(
  {
    noReader: 'nobody reads the queue',
    stuck: 'its reader is stuck',
    slow: 'slower than production',
    unknown: 'unknown',
    paused: 'paused',
    catchingUp: 'catching up',
    none: 'keeping up',
  },
  String,
);

/** Clients before 0.5.0 refuse a `cause` that they do not know, so a lost grant, a lost IDC and retries are fields beside it. */
export type DetailedCause = {
  readonly cause: Cause;
  readonly lacksGrant?: boolean | undefined;
  readonly lostIdc?: string | undefined;
  readonly isRetrying?: boolean | undefined;
};

export function causeWords({ cause, lacksGrant, lostIdc, isRetrying }: DetailedCause): string {
  if (isRetrying) return 'retrying failed messages';
  if (cause === 'noReader' && lacksGrant) return 'no grant to read the topic';
  if (lostIdc === undefined) return CAUSE_WORDS[cause];
  return `${cause === 'noReader' ? 'waiting' : 'possibly waiting'} for the lost IDC ${lostIdc}`;
}

/** Whether the backlog will stay until somebody acts. A pause is left out, because somebody asked for it. */
export const isFault = (cause: Cause): boolean =>
  cause === 'noReader' || cause === 'stuck' || cause === 'slow';

/** A cause that a later release has added ranks as `unknown`. */
export function worstCause(causes: readonly Cause[]): Cause {
  const ranked = causes.map((cause) => (CAUSES.includes(cause) ? cause : 'unknown'));
  return CAUSES.find((cause) => ranked.includes(cause)) ?? 'none';
}

/** A rate of messages, such as `0.4/s` or `120/s`. */
export const rateText = (perSecond: number | null): string =>
  perSecond === null ? '-' : `${Number(perSecond.toFixed(perSecond < 10 ? 1 : 0))}/s`;

/** `contract/flows.ts` describes the fields. */
export type Retries = {
  readonly failedPerSecond: number | null;
  readonly failedShare: number | null;
  readonly due: number | null;
  readonly oldestAgeMs: number | null;
};

export const failedShareText = (share: number): string =>
  `${share > 0 && share < 0.01 ? 'under 1' : Math.round(100 * share)} % of attempts fail`;

/** For example `50 % of attempts fail, 4/s; 3 retries due, the oldest for 2.0 s`. */
export function retriesText({ failedPerSecond, failedShare, due, oldestAgeMs }: Retries): string {
  const parts: string[] = [];
  if (failedShare) parts.push(`${failedShareText(failedShare)}, ${rateText(failedPerSecond)}`);
  else parts.push(failedPerSecond === null ? 'failures not measured yet' : 'no attempt fails');
  const age = oldestAgeMs ? `, the oldest for ${durationText(oldestAgeMs)}` : '';
  if (due !== null) parts.push(`${counted(due, 'retry', 'retries')} due${age}`);
  return parts.join('; ');
}

/** Twice the longest usual period of sampling. Wherever an older figure is shown, its age is shown with it. */
const OLD_SAMPLE_MS = 20_000;

export const isOldSample = ({ sampledMsAgo }: { readonly sampledMsAgo: number }): boolean =>
  sampledMsAgo >= OLD_SAMPLE_MS;
