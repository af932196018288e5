/** The vocabulary of the weekly report. */
import { openTable } from './unknown-values.ts';

/** The longest period that a report covers. */
export const WEEK_MS = 7 * 86_400_000;

/** The worst first. */
export const FINDING_KINDS = [
  'barredClient',
  'slowSending',
  'slowHandling',
  'unreadTopic',
  'largeMessages',
  'oldClient',
  'unusedTopic',
] as const;
export type FindingKind = (typeof FINDING_KINDS)[number];

export const FINDING_TITLES: Readonly<Record<FindingKind, string>> = openTable(
  {
    barredClient: 'barred client',
    slowSending: 'slow sending',
    slowHandling: 'slow handling',
    unreadTopic: 'nobody reads',
    largeMessages: 'large messages',
    oldClient: 'old client',
    unusedTopic: 'nobody writes',
  },
  String,
);
