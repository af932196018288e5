/** A master hands its role over unnoticed, and only a master that is really lost is replaced. */
import { long } from '../../../support/long.ts';
import { testRows } from '../row-tests.ts';
import { FALSE_ALARMS } from './handover/false-alarms.ts';
import { FULL_LOAD } from './handover/full-load.ts';
import { SECURED_MAINTENANCE, STOPPED_MASTER } from './handover/maintenance.ts';

testRows([STOPPED_MASTER, SECURED_MAINTENANCE, FALSE_ALARMS, FULL_LOAD], (row) => {
  if (row === FULL_LOAD) return long('soak');
  return row === STOPPED_MASTER ? {} : long('rocketmq');
});
