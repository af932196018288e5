/** The kinds of finding in the weekly report, the worst first. */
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

export const FINDING_TITLES: Readonly<Record<FindingKind, string>> = {
  barredClient: 'barred client',
  slowSending: 'slow sending',
  slowHandling: 'slow handling',
  unreadTopic: 'nobody reads',
  largeMessages: 'large messages',
  oldClient: 'old client',
  unusedTopic: 'nobody writes',
};
