/** Timers outlive a failover although each broker has a timer wheel of its own. The rows judge at a stock consumer's handler. */
import { long } from '../../../support/long.ts';
import type { GroundPlanner } from '../ground.ts';
import { testRows } from '../row-tests.ts';
import { rowsOn, setPlan } from './losses/stage.ts';
import { TIMER_SETTINGS, timerRows } from './losses/timers.ts';

const newestPair: GroundPlanner = () => setPlan(() => TIMER_SETTINGS);
const oldestPair: GroundPlanner = () => setPlan(() => TIMER_SETTINGS, { version: 'older' });

testRows([...rowsOn(newestPair, timerRows('newest')), ...rowsOn(oldestPair, timerRows('oldest'))], () =>
  long('rocketmq'),
);
