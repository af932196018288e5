/** The entries of the catalogue that hold an application to its bounds. */
const ofApplication = {
  severity: 'warning',
  subjects: ['application'],
  page: 'guides/backlogs.md',
  recheckMs: 120_000,
} as const;

export const OWNER_ALERTS = {
  backlogTooLarge: { ...ofApplication, meaning: '', remedy: '' },
  backlogTooOld: { ...ofApplication, meaning: '', remedy: '' },
  productionStopped: { ...ofApplication, meaning: '', remedy: '' },
  consumptionStopped: { ...ofApplication, meaning: '', remedy: '' },
  productionSurge: { ...ofApplication, meaning: '', remedy: '' },
  consumerGone: { ...ofApplication, meaning: '', remedy: '' },
  queuesUnbalanced: { ...ofApplication, meaning: '', remedy: '' },
  deadLettersFound: { ...ofApplication, meaning: '', remedy: '' },
  delayedOverdue: { ...ofApplication, meaning: '', remedy: '' },
} as const;
