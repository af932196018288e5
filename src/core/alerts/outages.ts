/** The critical alerts which say that a group or a broker set takes no writes. */
import { type Alert, isNamed } from './board.ts';
import type { AlertName } from './catalogue.ts';

const OUTAGES: readonly AlertName[] = [
  'unprovable',
  'masterless',
  'automaticStopped',
  'coolingDown',
  'wouldHave',
  'shortage',
  'tooFewInSync',
  'noRemoteMember',
  'masterBusy',
  'scriptRuns',
  'cannotPersist',
  'masterFull',
  'takesNoWrites',
];

export const isOutage = (alert: Pick<Alert, 'name'>): boolean => isNamed(alert, ...OUTAGES);
