/** Each row provokes one way in which RocketMQ loses messages around its replication, and judges at a stock consumer's handler. */
import { long } from '../../../support/long.ts';
import { named } from '../../../support/named.ts';
import type { GroundPlanner } from '../ground.ts';
import { resolveBroker } from '../jars.ts';
import { testRows } from '../row-tests.ts';
import { SHARED_CHECKPOINT_KEY } from './losses/checkpoint-keys.ts';
import { DAMAGED_MASTER, FAULTY_SLAVE, ON_THREE_BROKERS, RETURNING_SLAVE } from './losses/comparisons.ts';
import { EPOCH_FILES, LOST_EPOCHS } from './losses/epoch-files.ts';
import { FULL_DISKS, TIMERS_ON_FULL_DISK } from './losses/full-disk.ts';
import { OLD_CONSUMER } from './losses/old-consumer.ts';
import { OTHER_LIBRARIES } from './losses/other-libraries.ts';
import { POSITIONS, PROMPT_EXPIRY, UNCONFIRMED_GROUP } from './losses/positions.ts';
import {
  BLOCKED_SUCCESSOR,
  DELAYS_AT_STOP,
  FAILED_REDELIVERY,
  OVERDUE_TIMER,
  RE_ELECTED_MASTER,
  REVIVE_SCAN_MS,
  SPREAD_DELAYS_S,
  STORED_DURING_POP,
  UNCONFIRMED_RETRIES,
} from './losses/redeliveries.ts';
import { refusedRedeliveries } from './losses/refused-writes.ts';
import {
  CONFIRMED_INSIDE_RECORD,
  LOCKED_STORE,
  LONG_RETRY_TOPICS,
  queuesBehind,
  TAIL_AT_ORDERLY_STOP,
  TAIL_OF_STOPPED_SLAVE,
} from './losses/restarts.ts';
import { QUICK_REDELIVERY, rowsOn, setPlan } from './losses/stage.ts';
import {
  OFFSET_OF_DELETED_TOPIC,
  PROMOTED_IN_PADDING,
  RECREATED_TOPIC,
  REPLACED_IN_PADDING,
  REPLACED_WITH_HOLE,
  RESET_OF_DELETED_TOPIC,
  TRUNCATED_TAIL,
  UNCOPIED_TOPICS,
} from './losses/stale-files.ts';

const HOUR_MS = 3_600_000;
/** The last release that can miss an epoch, and that skips a delayed message which its store refuses. */
const RELEASE_WITH_OLD_FAULTS = '5.3.1';

const redeliveringPair: GroundPlanner = () => setPlan(() => QUICK_REDELIVERY);
const quietPair: GroundPlanner = () => setPlan(() => ({}));
const pairOnRocksDb: GroundPlanner = () => setPlan(() => ({ storeType: 'defaultRocksDB' }));
const quietThree: GroundPlanner = () => setPlan(() => ({}), { idcs: ['idc-a', 'idc-a', 'idc-b'] });
const oldestPair: GroundPlanner = () =>
  setPlan(() => ({ ...QUICK_REDELIVERY, useServerSideResetOffset: true }), { version: 'older' });

/**
 * A POP consumer leaves timers that fall due a minute later. If one falls due while replication is stalled, the master redelivers
 * nothing until the stall ends. So rows that need a redelivery during a stall do not follow other rows.
 */
const pairWithoutEarlierTimers: GroundPlanner = () => setPlan(() => QUICK_REDELIVERY);

/** The brokers write their queues to files and to RocksDB, as during a migration. They read the files. */
const pairWithDoubleWrites: GroundPlanner = () =>
  setPlan(() => ({
    rocksdbCQDoubleWriteEnable: true,
    useSeparateStorePathForRocksdbCQ: true,
    // 5.5 does not start with double writes unless this is set.
    combineCQUseRocksdbForLmq: true,
  }));

/** The second broker neither redelivers nor checks, which makes "elected again at once" independent of the machine's speed. */
const pairWithIdleSuccessor: GroundPlanner = () =>
  setPlan((position) => ({
    ...QUICK_REDELIVERY,
    ...PROMPT_EXPIRY,
    timerFlushIntervalMs: 2_000,
    ...(position === 1 && { reviveScanTime: REVIVE_SCAN_MS.never, transactionCheckInterval: HOUR_MS }),
  }));

const pairWithOldFaults: GroundPlanner = async () => {
  const release = await resolveBroker(RELEASE_WITH_OLD_FAULTS);
  const messageDelayLevel = SPREAD_DELAYS_S.map((seconds) => `${seconds}s`).join(' ');
  return setPlan(() => ({ haHousekeepingInterval: 4_000, messageDelayLevel }), {
    version: 'newest',
    release,
  });
};

/** Continuous integration runs these rows, one for each mechanism of loss. The others are long. */
const ALWAYS_RUN = [
  BLOCKED_SUCCESSOR,
  UNCONFIRMED_RETRIES,
  RECREATED_TOPIC,
  UNCOPIED_TOPICS,
  TRUNCATED_TAIL,
  TAIL_AT_ORDERLY_STOP,
  PROMOTED_IN_PADDING,
  STORED_DURING_POP,
  SHARED_CHECKPOINT_KEY,
  UNCONFIRMED_GROUP,
  OTHER_LIBRARIES,
  LOST_EPOCHS,
  ...named(FAULTY_SLAVE, ['slave-with-changed-byte']),
].map(({ name }) => name);

testRows(
  [
    ...rowsOn(redeliveringPair, [
      BLOCKED_SUCCESSOR,
      UNCONFIRMED_RETRIES,
      RECREATED_TOPIC,
      OFFSET_OF_DELETED_TOPIC,
      UNCOPIED_TOPICS,
      SHARED_CHECKPOINT_KEY,
      refusedRedeliveries('newest'),
    ]),
    ...rowsOn(pairWithoutEarlierTimers, LONG_RETRY_TOPICS),
    ...rowsOn(quietPair, [
      TRUNCATED_TAIL,
      TAIL_AT_ORDERLY_STOP,
      ...queuesBehind('files'),
      LOCKED_STORE,
      ...CONFIRMED_INSIDE_RECORD,
      UNCONFIRMED_GROUP,
      OTHER_LIBRARIES,
      OLD_CONSUMER,
      LOST_EPOCHS,
      ...FAULTY_SLAVE,
      RETURNING_SLAVE,
      REPLACED_WITH_HOLE,
      DAMAGED_MASTER,
    ]),
    ...rowsOn(pairOnRocksDb, queuesBehind('rocksdb')),
    ...rowsOn(pairWithDoubleWrites, queuesBehind('both')),
    ...rowsOn(quietThree, [REPLACED_IN_PADDING, ...ON_THREE_BROKERS, TAIL_OF_STOPPED_SLAVE]),
    ...rowsOn(oldestPair, [
      PROMOTED_IN_PADDING,
      STORED_DURING_POP,
      FAILED_REDELIVERY,
      RESET_OF_DELETED_TOPIC,
      refusedRedeliveries('oldest'),
    ]),
    ...rowsOn(pairWithIdleSuccessor, [
      OVERDUE_TIMER,
      ...RE_ELECTED_MASTER,
      ...POSITIONS,
      TIMERS_ON_FULL_DISK,
    ]),
    ...rowsOn(pairWithOldFaults, [...EPOCH_FILES, DELAYS_AT_STOP, ...FULL_DISKS]),
  ],
  ({ name }) => (ALWAYS_RUN.includes(name) ? {} : long('rocketmq')),
);
