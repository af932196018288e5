/** The set, the topics and the consumer groups of the profile. `SoakProducers.java` says what each topic gets. */
import { IDCS } from '../../../support/ground.ts';
import type { Settings } from '../../rocketmq/ground.ts';
import type { ConsumerGroup } from './ledger.ts';

export const SET = 'set-a';
export const LOG_FILE_BYTES = 1_048_576;

/** This topic is resized, and new groups begin on it. */
export const MAIN_TOPIC = 'orders';
/** This topic is deleted and created again. */
export const SCRATCH_TOPIC = 'scratch';
/** The number of each topic's read queues between two episodes. */
export const TOPIC_QUEUES = { [MAIN_TOPIC]: 4, steps: 2, files: 1, [SCRATCH_TOPIC]: 2 } as const;

export const SCRATCH_GROUP: ConsumerGroup = {
  name: 'scratch',
  topic: SCRATCH_TOPIC,
  style: 'push',
  start: 'first',
  idcs: ['idc-b'],
};

/** A group with one member carries its offsets from a cut-off master to the next. In a group with two, the other member takes over. */
export const STANDING_GROUPS: readonly ConsumerGroup[] = [
  { name: 'push-a', topic: MAIN_TOPIC, style: 'push', start: 'first', idcs: ['idc-a'] },
  { name: 'push-b', topic: MAIN_TOPIC, style: 'push', start: 'first', idcs: ['idc-b'] },
  { name: 'pop', topic: MAIN_TOPIC, style: 'pop', start: 'first', idcs: IDCS },
  { name: 'pull', topic: MAIN_TOPIC, style: 'pull', start: 'first', idcs: ['idc-a'] },
  { name: 'orderly', topic: 'steps', style: 'orderly', start: 'first', idcs: IDCS },
  { name: 'files', topic: 'files', style: 'push', start: 'first', idcs: IDCS },
  SCRATCH_GROUP,
];

/** Its one member is a client of RocketMQ 4.9 with default settings, which crashes and is replaced in either IDC. */
export const OLD_CLIENT_GROUP: ConsumerGroup = {
  name: 'old-client',
  topic: MAIN_TOPIC,
  style: 'push',
  start: 'last',
  idcs: IDCS,
};

export const oldClientHostIn = (idc: string): string => `old-client-${idc}`;

const EVERY_HOUR = Array.from({ length: 24 }, (_, hour) => hour).join(';');

/** These come on top of the advised settings. They shorten RocketMQ's own waits, and make its files small. */
export const BROKER_SETTINGS: Settings = {
  mappedFileSizeCommitLog: LOG_FILE_BYTES,
  mappedFileSizeConsumeQueue: 10_000,
  maxMessageSize: 1_000_000,
  maxIndexNum: 200_000,
  // The run lets a file expire by dating it back.
  fileReservedTime: 1,
  deleteWhen: EVERY_HOUR,
  cleanResourceInterval: 1_000,
  deleteFileBatchMax: 100,
  deleteCommitLogFilesInterval: 0,
  // By default a broker with a full disk deletes unread messages, which no replication can prevent.
  cleanFileForciblyEnable: false,
  // Levels 1 and 2 are for delayed messages, and the others for retries.
  messageDelayLevel: '1s 4s 1s 2s',
  timerWheelEnable: true,
  timerFlushIntervalMs: 5_000,
  defaultMessageRequestMode: 'POP',
  reviveQueueNum: 2,
  transactionCheckInterval: 2_000,
  transactionTimeOut: 1_000,
  // With so short an interval, the default of 15 checks would discard a transaction while its producer is cut off.
  transactionCheckMax: 1_000,
};

/** By default, a cut-off orderly consumer keeps its queues for a minute. */
export const BROKER_PROPERTIES: Settings = { 'rocketmq.broker.rebalance.lockMaxLiveTime': 12_000 };

export const CLIENT_PROPERTIES: Settings = {
  'agent.heartbeatMs': 2_000,
  'rocketmq.client.rebalance.waitInterval': 2_000,
  'rocketmq.client.rebalance.lockInterval': 3_000,
  'rocketmq.client.rebalance.lockMaxLiveTime': 8_000,
};
