/** Two sets of three brokers in controller mode: messages, mqadmin, faults and a drill. */
import { after, describe } from 'node:test';
import { long } from '../../support/long.ts';
import { named } from '../../support/named.ts';
import { sharedSetUp } from '../../support/shared-set-up.ts';
import { ENVIRONMENT } from '../environment.ts';
import { NEEDS_JAVA } from '../java-suite.ts';
import { progress } from '../progress.ts';
import { keepAnswers } from './answers.ts';
import type { RocketmqGround } from './ground.ts';
import type { Row } from './row.ts';
import { judgeRow, startGround, testRowsOn } from './row-tests.ts';
import { COUNT_ROW, FAULT_ROWS } from './rows/faults.ts';
import { MESSAGE_ROWS, TOPICS_ROW } from './rows/messages.ts';
import { MOVING_IN_ROWS } from './rows/moving-in.ts';
import { LOOKING_ROWS, MOVING_ROWS, printedLines } from './rows/mqadmin.ts';
import { NAMING_ROW } from './rows/naming.ts';
import { OUTAGE_ROWS } from './rows/outages.ts';
import { ROTATION_ROWS } from './rows/rotation.ts';
import { UNQUOTED_KEYS_ROW } from './rows/routes.ts';
import { hasTraffic } from './traffic.ts';

const harmless = [UNQUOTED_KEYS_ROW, ...MESSAGE_ROWS, NAMING_ROW, ...LOOKING_ROWS];
const faults = [...FAULT_ROWS, ...OUTAGE_ROWS];
const moves = [...ROTATION_ROWS, ...MOVING_ROWS, ...MOVING_IN_ROWS];

const essential = [
  ...MESSAGE_ROWS,
  ...LOOKING_ROWS,
  ...named(harmless, ['unquoted-keys']),
  ...named(faults, ['cut-off-master', 'kill-master']),
  ...named(moves, ['rotation', 'mqadmin electMaster']),
];
const optionsOf = (row: Row) => (essential.includes(row) ? {} : long('rocketmq'));

describe('on six brokers', NEEDS_JAVA, () => {
  let running: RocketmqGround | undefined;
  const ground = sharedSetUp(async () => {
    running = await startGround();
    await judgeRow(TOPICS_ROW, running, { diagnostic: progress });
    return running;
  });
  if (ENVIRONMENT.INTEROP_RECORD) after(() => keepAnswers(printedLines));

  testRowsOn(ground, harmless, optionsOf);

  describe('no message with SEND_OK is lost', () => {
    testRowsOn(ground, faults, optionsOf);
    // Lost messages are counted in an `after` hook, so that the count also runs when a single fault is selected by
    // name.
    after(async () => {
      if (running !== undefined && hasTraffic(running))
        await judgeRow(COUNT_ROW, running, { diagnostic: progress });
    });
  });

  testRowsOn(ground, moves, optionsOf);
});
