/** What a starting broker makes of the end of its log: of unconfirmed messages, and of those that its consume queues lack. */
import { must } from '../../../../../src/core/primitives/assert.ts';
import { eventually } from '../../../../support/eventually.ts';
import { REPLICATION_PORT } from '../../broker.ts';
import { holdRedelivery } from './redeliveries.ts';
import {
  awaitQueueEnd,
  type Batch,
  bodyText,
  extentOf,
  reportOf,
  send,
  sendUnconfirmed,
} from './requests.ts';
import { LOG_FILE_BYTES, type Stage, type StagedRow } from './stage.ts';
import {
  copyQueues,
  lockStore,
  logContains,
  offsetInLog,
  storeConfirmOffset,
  storedConfirmOffset,
} from './store-files.ts';

/** The group has the topic's name, so the name of their retry topic has 128 characters. RocketMQ alone cannot start with 128. */
const LONG_TOPIC_CHARACTERS = 60;
/** A record without a transaction has zeros this many bytes before its body. RocketMQ fails if it reads zeros as a record's size. */
const ZEROS_BEFORE_BODY = 12;

type Batches = { readonly fetched: Batch; readonly unconfirmed: Batch };

/** Gives the first master some unconfirmed messages, and behind them the unconfirmed redelivery of a batch. */
async function storeLongRetry(stage: Stage, name: string): Promise<Batches> {
  const { first } = stage;
  const topic = name.padEnd(LONG_TOPIC_CHARACTERS, '-');
  const fetched = { topic, name: 'fetched', count: 3 };
  const unconfirmed = { topic, name: 'unconfirmed', count: 3 };
  await stage.createTopic(topic);
  await stage.onShortage('block');
  const releaseRedelivery = await holdRedelivery(first, fetched);
  await stage.stallReplication();
  await sendUnconfirmed(first, unconfirmed);
  await releaseRedelivery();
  await eventually('the master has stored a redelivery', () => logContains(first, `%RETRY%${topic}`));
  return { fetched, unconfirmed };
}

/** Only the first master is stopped in order. */
async function stopBoth({ first, second }: Stage): Promise<void> {
  await second.kill();
  await first.stop();
}

/** The slave starts later, so that the first master is elected again. */
async function startBoth(stage: Stage): Promise<void> {
  await stage.first.start();
  await stage.awaitElected(stage.first);
  await stage.repair();
}

/** From 5.3.2 on, a broker that was stopped in order adds its unconfirmed messages to the queues as it starts, except for the first. */
async function tailAtOrderlyStop(stage: Stage): Promise<void> {
  const { first, second } = stage;
  const topic = 'tail-at-orderly-stop';
  const earlier = { topic, name: 'earlier', count: 3 };
  const unconfirmed = { topic, name: 'unconfirmed', count: 3 };
  const later = { topic, name: 'later', count: 3 };
  await stage.createTopic(topic);
  await stage.onShortage('block');
  await send(first, earlier);
  await stage.stallReplication();
  await sendUnconfirmed(first, unconfirmed);
  await stopBoth(stage);
  await startBoth(stage);
  await stage.awaitWrites(first);
  await send(first, later);
  await stage.elect(second);
  const handler = await stage.startHandler({ topic });
  await handler.awaitEach([earlier, unconfirmed, later]);
  handler.expectEach([earlier, later], 'messages with SEND_OK');
  handler.expectAll(unconfirmed, 'messages that the restarted master has kept in its log');
}

/** A slave has unconfirmed messages too, here because the master waits for its other slave. */
async function tailAtOrderlyStopOfSlave(stage: Stage): Promise<void> {
  const { first, second, ground } = stage;
  const third = must(
    ground.brokers.find((broker) => broker !== first && broker !== second),
    'the set has three brokers',
  );
  const topic = 'tail-of-stopped-slave';
  const earlier = { topic, name: 'earlier', count: 3 };
  const unconfirmed = { topic, name: 'unconfirmed', count: 3 };
  const later = { topic, name: 'later', count: 3 };
  await stage.createTopic(topic);
  await stage.onShortage('block');
  await send(first, earlier);
  await ground.sites.cut(first.name, third.name, { port: REPLICATION_PORT });
  await sendUnconfirmed(first, unconfirmed);
  const { logEnd } = await reportOf(first);
  await eventually(
    'the slave has the unconfirmed messages',
    async () => (await reportOf(second)).logEnd >= logEnd,
  );
  await second.stop();
  await stage.repair();
  await stage.awaitWrites(first);
  await send(first, later);
  await stage.elect(second);
  const handler = await stage.startHandler({ topic });
  await handler.awaitEach([earlier, unconfirmed, later]);
  handler.expectEach([earlier, later], 'messages with SEND_OK');
  handler.expectAll(unconfirmed, 'messages that the master has confirmed late');
}

/**
 * The same fault skips a confirmed message if the queues are behind the log at the stop, as RocksDB's are when their writer lags.
 * An older copy of the queues stands in for that lag.
 */
async function queuesBehindAtOrderlyStop(stage: Stage, missingEntries: number): Promise<void> {
  const { first } = stage;
  const topic = `queues-behind-by-${missingEntries}`;
  const queued = { topic, name: 'queued', count: 3 };
  const unqueued = { topic, name: 'unqueued', count: missingEntries };
  await stage.createTopic(topic);
  await send(first, queued);
  await eventually(
    "the master's queue has the first messages",
    async () => (await extentOf(first, topic)).maxOffset === queued.count,
  );
  await stopBoth(stage);
  const restoreQueues = copyQueues(first);
  await startBoth(stage);
  // These have to be the first messages since the copy, because RocketMQ skips only the first one.
  await send(first, unqueued);
  await stopBoth(stage);
  restoreQueues();
  await startBoth(stage);
  await stage.awaitWrites(first);
  const handler = await stage.startHandler({ topic });
  await handler.readToEnd(first);
  await handler.awaitEach([queued, unqueued]);
  handler.expectEach([queued, unqueued], 'messages with SEND_OK');
}

/** With the confirm offset 0, the next start would parse and dispatch the whole log. */
async function startOnLockedStore(stage: Stage): Promise<void> {
  const { first, findings } = stage;
  const batch = { topic: 'locked-store', name: 'acknowledged', count: 3 };
  await stage.createTopic(batch.topic);
  await send(first, batch);
  await stopBoth(stage);
  const before = storedConfirmOffset(first);
  const unlock = await lockStore(first);
  const outcome = await first
    .start()
    .then(() => 'it has started', String)
    .finally(unlock);
  findings.expect(outcome.includes('Lock failed'), `the lock has not stopped the broker: ${outcome}`);
  const after = storedConfirmOffset(first);
  findings.expect(
    before > 0 && after === before,
    `the failed start has changed the confirm offset from ${before} to ${after}`,
  );
  await startBoth(stage);
  const handler = await stage.startHandler({ topic: batch.topic });
  await handler.awaitAll(batch);
  handler.expectAll(batch, 'messages with SEND_OK');
}

/**
 * Replication copies bytes, and not records, so a confirm offset can lie anywhere in the log. The row stores such an offset, which
 * a broker leaves by chance if it ends during a burst of sends.
 */
async function confirmedInsideRecord(stage: Stage, record: 'message' | 'padding'): Promise<void> {
  const { second } = stage;
  const topic = `confirmed-inside-${record}`;
  // A file of the log takes one such message, and padding fills the rest of it.
  const earlier = { topic, name: `before-${record}`, count: 3, bodyBytes: LOG_FILE_BYTES / 2 };
  const later = { topic, name: 'later', count: 3 };
  await stage.createTopic(topic);
  await send(stage.first, earlier);
  await awaitQueueEnd(second, topic, earlier.count);
  await second.stop();
  const body = offsetInLog(second, bodyText(earlier.name, 1));
  const offsets = { message: body - ZEROS_BEFORE_BODY, padding: body + (LOG_FILE_BYTES * 3) / 4 };
  storeConfirmOffset(second, offsets[record]);
  await stage.repair();
  await stage.elect(second);
  await stage.awaitWrites(second);
  await send(second, later);
  const handler = await stage.startHandler({ topic });
  await handler.awaitEach([earlier, later]);
  handler.expectEach([earlier, later], 'messages with SEND_OK');
}

async function replacedWithLongTopic(stage: Stage): Promise<void> {
  const { first, second } = stage;
  const { fetched, unconfirmed } = await storeLongRetry(stage, 'long-name-replaced');
  // Replication stays stalled. Otherwise the killed master's socket could still deliver the tail to its successor.
  await first.kill();
  await stage.awaitElected(second);
  await stage.onShortage('degrade');
  await stage.awaitWrites(second);
  await first.start();
  // The broker's timer store follows the queues, and would not go back after their truncation.
  const { maxOffset } = await extentOf(first, fetched.topic);
  stage.findings.expect(
    maxOffset === fetched.count,
    'the replaced master has unconfirmed messages in its queue',
  );
  await stage.repair();
  await stage.elect(first);
  const handler = await stage.startHandler({ topic: fetched.topic, style: 'pop' });
  await handler.awaitAll(fetched);
  handler.expectAll(fetched, 'messages whose retry topic has a very long name');
  handler.expectNone(unconfirmed, 'messages that the replaced master had to truncate');
}

async function restartedWithLongTopic(stage: Stage): Promise<void> {
  const { fetched, unconfirmed } = await storeLongRetry(stage, 'long-name-restarted');
  await stopBoth(stage);
  await startBoth(stage);
  const handler = await stage.startHandler({ topic: fetched.topic, style: 'pop' });
  await handler.awaitEach([fetched, unconfirmed]);
  handler.expectAll(fetched, 'messages whose retry topic has a very long name');
  handler.expectAll(unconfirmed, 'messages that the restarted master has kept in its log');
}

export const TAIL_AT_ORDERLY_STOP: StagedRow = {
  name: 'tail-at-orderly-stop',
  what: 'a master that is stopped in order with unconfirmed messages skips no message, and neither does its successor',
  run: tailAtOrderlyStop,
};

export const TAIL_OF_STOPPED_SLAVE: StagedRow = {
  name: 'tail-of-stopped-slave',
  what: 'a slave that is stopped in order with unconfirmed messages skips no message once it is the master',
  run: tailAtOrderlyStopOfSlave,
};

export const LOCKED_STORE: StagedRow = {
  name: 'start-on-locked-store',
  what: 'a broker that fails to start because its store is locked keeps its confirm offset, and starts at the next attempt',
  run: startOnLockedStore,
};

export const CONFIRMED_INSIDE_RECORD: readonly StagedRow[] = [
  {
    name: 'confirm-offset-in-padding',
    what: 'a slave whose stored confirm offset lies in the padding of a file starts, and can be elected',
    run: (stage) => confirmedInsideRecord(stage, 'padding'),
  },
  {
    name: 'confirm-offset-in-message',
    what: 'a slave whose stored confirm offset lies inside a message starts, and can be elected',
    run: (stage) => confirmedInsideRecord(stage, 'message'),
  },
];

export const queuesBehind = (store: 'files' | 'rocksdb' | 'both'): readonly StagedRow[] => [
  {
    name: `queues-behind-by-one-in-${store}`,
    what: 'a master that is stopped in order while its queues lack the last acknowledged message adds that message when it starts',
    run: (stage) => queuesBehindAtOrderlyStop(stage, 1),
  },
  {
    name: `queues-behind-by-three-in-${store}`,
    what: 'a master that is stopped in order while its queues lack several acknowledged messages skips none of them when it starts',
    run: (stage) => queuesBehindAtOrderlyStop(stage, 3),
  },
];

export const LONG_RETRY_TOPICS: readonly StagedRow[] = [
  {
    name: 'long-retry-topic-of-replaced-master',
    what: 'a killed master with an unconfirmed message of a very long topic starts, truncates its tail, and can be elected again',
    run: replacedWithLongTopic,
  },
  {
    name: 'long-retry-topic-of-restarted-master',
    what: 'a master that is stopped in order with an unconfirmed message of a very long topic starts, and skips no message',
    run: restartedWithLongTopic,
  },
];
