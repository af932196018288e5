/** Messages that reach their handler only if the broker stores them a second time: as a retry, a redelivery or a commit. */
import { eventually } from '../../../../support/eventually.ts';
import type { Cut } from '../../../../support/sites.ts';
import { BROKER_PORT, type Broker } from '../../broker.ts';
import { CLUSTER } from '../../ground.ts';
import type { Handler } from './handler.ts';
import {
  awaitOffset,
  awaitQueueEnd,
  type Batch,
  changeSetting,
  createTopic,
  delayProgress,
  popAllQueues,
  popAndDie,
  send,
  storeNamelessCheckpoint,
  timerProgressMs,
} from './requests.ts';
import { SET, SLAVE_TIMEOUT_MS, type Stage, type StagedRow } from './stage.ts';
import { countInLog, hasStoredOffset, readOffsetsFile, storedTimerProgressMs } from './store-files.ts';

/** Long enough for a failover before the first master redelivers anything. */
export const INVISIBLE_MS = 6_000;
const NEVER_VISIBLE_MS = 3_600_000;
/** RocketMQ discards a transaction after 15 checks, which begin 6 s after its send and follow each other every second here. */
const LONGEST_BLOCK_MS = 25_000;
const REVIVE = { topic: `rmq_sys_REVIVE_LOG_${CLUSTER}`, group: 'CID_RMQ_SYS_REVIVE_GROUP' } as const;
const HALF = { topic: 'RMQ_SYS_TRANS_HALF_TOPIC', group: 'CID_RMQ_SYS_TRANS' } as const;
/** With the first value, a broker's scan of POP checkpoints times out before it has read one. The second is the default. */
export const REVIVE_SCAN_MS = { never: -1, usual: 10_000 } as const;
/** A slave that may join without its master's consumer offsets does so well within this time. */
const JOIN_MS = 8_000;
const MANY_QUEUES = 1_024;

/** Returns once the slave knows that the batch was fetched, so that only a redelivery can bring it to a handler. */
async function loseWithPopConsumer(stage: Stage, batch: Batch): Promise<void> {
  await send(stage.first, batch);
  await popAndDie(stage.first, batch, INVISIBLE_MS);
  await awaitOffset(stage.second, batch.topic, batch.topic, batch.count);
}

/**
 * Fetches the batch, and returns once the timer of its checkpoint has fired at the master. The master redelivers the batch only
 * after the returned function was called.
 */
export async function holdRedelivery(master: Broker, batch: Batch): Promise<() => Promise<void>> {
  await changeSetting(master, 'reviveScanTime', REVIVE_SCAN_MS.never);
  await send(master, batch);
  await popAndDie(master, batch, INVISIBLE_MS);
  // The revive queue also gets records of earlier rows, so only the log shows this checkpoint: first as a timer, then as its delivery.
  await eventually("the checkpoint's timer has fired", () => countInLog(master, `"t":"${batch.topic}"`) >= 2);
  // Once this send is confirmed, so is the checkpoint.
  await send(master, { topic: SET, name: 'trial', count: 1 });
  return () => changeSetting(master, 'reviveScanTime', REVIVE_SCAN_MS.usual);
}

async function expectCommitted(stage: Stage, handler: Handler, open: Batch): Promise<void> {
  const commits = await stage.agent.ask('transactions', 'commits', open.name);
  handler.expectAll(open, `transactions, whose producer has answered ${commits} checks with a commit`);
}

async function blockedSuccessor(stage: Stage): Promise<void> {
  const fetched = { topic: 'blocked-pop', name: 'fetched', count: 20 };
  const open = { topic: 'blocked-transactions', name: 'open', count: 5 };
  await stage.createTopic(fetched.topic);
  await stage.createTopic(open.topic);
  await stage.onShortage('block');
  await stage.openTransactions(open);
  await loseWithPopConsumer(stage, fetched);
  await stage.first.kill();
  await stage.agent.ask('transactions', 'decide', open.name);
  await stage.awaitElected(stage.second);

  const popping = await stage.startHandler({ topic: fetched.topic, style: 'pop' });
  const pushed = await stage.startHandler({ topic: open.topic });
  // The messages need not arrive while the set blocks. But if they do, the block has no more to show.
  await Promise.all([popping.awaitAll(fetched, LONGEST_BLOCK_MS), pushed.awaitAll(open, LONGEST_BLOCK_MS)]);
  const isRefused = await send(stage.second, { topic: SET, name: 'refused', count: 1 }).then(
    () => false,
    () => true,
  );
  stage.findings.expect(isRefused, 'under block, a master without a slave has acknowledged a send');
  await stage.repair();
  await Promise.all([popping.awaitAll(fetched), pushed.awaitAll(open)]);
  popping.expectAll(fetched, 'messages whose redelivery to a POP consumer fell due while the set blocked');
  await expectCommitted(stage, pushed, open);
}

/** Starts a consumer, and returns once its handler holds the last failing delivery of each message. */
async function holdFailure(stage: Stage, batch: Batch, failures: number): Promise<Handler> {
  await stage.createTopic(batch.topic);
  await send(stage.first, batch);
  const handler = await stage.startHandler({ topic: batch.topic, failures });
  await handler.awaitHeld(batch.count);
  return handler;
}

async function unconfirmedRetries(stage: Stage): Promise<void> {
  const once = { topic: 'fails-once', name: 'once', count: 10 };
  const twice = { topic: 'fails-twice', name: 'twice', count: 10 };
  const [failsOnce, failsTwice] = await Promise.all([
    holdFailure(stage, once, 1),
    holdFailure(stage, twice, 2),
    stage.onShortage('block'),
  ]);
  // Otherwise the successor would deliver the first retries once more, which would hide the loss of the second ones.
  await eventually(
    'the slave knows that the first retries were delivered',
    async () => (await delayProgress(stage.second)) === (await delayProgress(stage.first)),
  );
  await stage.stallReplication();
  await failsOnce.release();
  await failsTwice.release();
  // A consumer commits these offsets once it has either handled the messages itself, or believes that their retries are safe.
  await awaitOffset(stage.first, once.topic, once.topic, once.count);
  await awaitOffset(stage.first, `%RETRY%${twice.topic}`, twice.topic, twice.count);
  await stage.failOver();
  await Promise.all([failsOnce.awaitAll(once), failsTwice.awaitAll(twice)]);
  failsOnce.expectAll(once, 'messages that failed for the first time while no slave could store their retry');
  failsTwice.expectAll(
    twice,
    'messages that failed for the second time while no slave could store their retry',
  );
}

/** A POP request notes its time, and then reads one queue after the other. With many queues, sends often fall in between. */
async function storedDuringPop(stage: Stage): Promise<void> {
  const fetched = { topic: 'stored-during-pop', name: 'fetched', count: 200 };
  await createTopic(stage.first, fetched.topic, MANY_QUEUES);
  let isSending = true;
  const sends = send(stage.first, fetched).finally(() => {
    isSending = false;
  });
  const pops = (async () => {
    while (isSending) await popAllQueues(stage.first, fetched, INVISIBLE_MS);
  })();
  await Promise.all([sends, pops]);
  const handler = await stage.startHandler({ topic: fetched.topic, style: 'pop' });
  await handler.awaitAll(fetched);
  handler.expectAll(
    fetched,
    'messages that a POP consumer fetched as they were stored, and did not acknowledge',
  );
}

/** The store refuses a redelivery only in a race, so the row stores the checkpoint that the broker would store then. */
async function failedRedelivery(stage: Stage): Promise<void> {
  const fetched = { topic: 'failed-redelivery', name: 'fetched', count: 1 };
  await stage.createTopic(fetched.topic);
  await send(stage.first, fetched);
  await popAndDie(stage.first, fetched, NEVER_VISIBLE_MS);
  await storeNamelessCheckpoint(stage.first, REVIVE.topic, fetched.topic);
  const handler = await stage.startHandler({ topic: fetched.topic, style: 'pop' });
  await handler.awaitAll(fetched);
  handler.expectAll(fetched, 'messages whose first redelivery to a POP consumer had failed');
}

/** The checkpoint of a fetch is a timer. A master without its slave does not take it up, because its log is unconfirmed. */
async function overdueTimer(stage: Stage): Promise<void> {
  const { first, second } = stage;
  const fetched = { topic: 'overdue-timer', name: 'fetched', count: 10 };
  await stage.createTopic(fetched.topic);
  await stage.onShortage('block');
  // Any change of a setting writes the master's role into its configuration file.
  await changeSetting(first, 'slaveTimeout', SLAVE_TIMEOUT_MS);
  await send(first, fetched);
  await awaitQueueEnd(first, fetched.topic, fetched.count);
  await second.kill();
  const dueMs = Date.now() + INVISIBLE_MS;
  await popAndDie(first, fetched, INVISIBLE_MS);
  await eventually(
    'the master has stored that it has passed the timer, and that the group has fetched the messages',
    () =>
      storedTimerProgressMs(first) > dueMs + SLAVE_TIMEOUT_MS &&
      hasStoredOffset(readOffsetsFile(first), fetched),
  );
  await first.kill();
  await first.start();
  await stage.awaitElected(first);
  await stage.repair();
  const handler = await stage.startHandler({ topic: fetched.topic, style: 'pop' });
  await handler.awaitAll(fetched);
  handler.expectAll(fetched, 'messages whose redelivery fell due before their master restarted');
}

/** Replaces the first master without a restart. */
async function replaceFirst(stage: Stage): Promise<Cut> {
  const isolation = await stage.isolateFirst();
  await stage.awaitElected(stage.second);
  await stage.onShortage('degrade');
  return isolation;
}

async function reElectedPop(stage: Stage): Promise<void> {
  const { first, second } = stage;
  // On a stalled master, each redelivery can wait for `slaveTimeout`.
  const fetched = { topic: 're-elected-pop', name: 'fetched', count: 3 };
  await stage.createTopic(fetched.topic);
  await stage.onShortage('block');
  await changeSetting(first, 'reviveScanTime', REVIVE_SCAN_MS.never);
  await loseWithPopConsumer(stage, fetched);
  // A timer delivers the fetch's checkpoint. If the successor delivered it once more, that copy would hide a loss.
  await awaitQueueEnd(second, REVIVE.topic, 1);
  const deliveredMs = Date.now();
  await eventually(
    'the slave knows that the timer has fired',
    async () => (await timerProgressMs(second)) > deliveredMs,
  );

  await stage.stallReplication();
  await changeSetting(first, 'reviveScanTime', REVIVE_SCAN_MS.usual);
  await awaitOffset(first, REVIVE.topic, REVIVE.group, 0);
  await replaceFirst(stage);
  await stage.repair();
  await stage.elect(first);
  const handler = await stage.startHandler({ topic: fetched.topic, style: 'pop' });
  await handler.awaitAll(fetched);
  handler.expectAll(
    fetched,
    'messages whose redelivery the re-elected master had stored, and then truncated',
  );
}

async function reElectedTransactions(stage: Stage): Promise<void> {
  const { first, second, ground } = stage;
  const open = { topic: 're-elected-transactions', name: 'undecided', count: 5 };
  await stage.createTopic(open.topic);
  await stage.onShortage('block');
  await stage.openTransactions(open);
  await awaitQueueEnd(second, HALF.topic, open.count);
  const stall = await stage.stallReplication();
  // A check stores the transaction again, and moves the offset beyond the first copy.
  await awaitOffset(first, HALF.topic, HALF.group, open.count);
  const isolation = await replaceFirst(stage);
  await stall.heal();

  // The old master gets its successor's log back, but not yet the consumer offsets.
  const offsetsCut = await ground.sites.cut(first.name, second.name, { port: BROKER_PORT });
  await isolation.heal();
  const isMember = async (): Promise<boolean> => (await ground.state(SET)).inSync.length === 2;
  const joinsWithoutOffsets = await eventually('it joins', isMember, JOIN_MS).catch(() => false);
  stage.findings.expect(
    !joinsWithoutOffsets,
    "the old master has joined without its successor's consumer offsets",
  );
  if (!joinsWithoutOffsets) await stage.repair();
  await stage.elect(first);
  await offsetsCut.heal();
  await stage.agent.ask('transactions', 'decide', open.name);
  const handler = await stage.startHandler({ topic: open.topic });
  await handler.awaitAll(open);
  await expectCommitted(stage, handler, open);
}

/** The brokers of `DELAYS_AT_STOP` need these levels. Together they last longer than a broker's orderly stop. */
export const SPREAD_DELAYS_S = Array.from({ length: 15 }, (_, level) => level + 1);

async function delaysAtStop(stage: Stage): Promise<void> {
  const topic = 'delays-at-stop';
  await stage.createTopic(topic);
  await stage.onShortage('block');
  // The messages of one second at every level fall due without a pause, also between the stops of the store and of the scheduler.
  const batches: Batch[] = [];
  for (const untilMs = Date.now() + 1_000; Date.now() < untilMs; ) {
    const round = SPREAD_DELAYS_S.map((delayLevel) => ({
      topic,
      name: `delayed-${batches.length + delayLevel}`,
      count: 1,
      delayLevel,
    }));
    await Promise.all(round.map((batch) => send(stage.first, batch)));
    batches.push(...round);
  }
  // A successor would deliver from its own, earlier progress, which would hide the loss.
  await stage.second.kill();
  await stage.first.stop();
  await stage.first.start();
  await stage.awaitElected(stage.first);
  await stage.repair();

  const handler = await stage.startHandler({ topic });
  await handler.awaitEach(batches);
  handler.expectEach(batches, 'delayed messages, some of which fell due while their master stopped');
}

export const DELAYS_AT_STOP: StagedRow = {
  name: 'delays-at-stop',
  what: 'a master that is stopped in order skips no delayed message',
  run: delaysAtStop,
};

export const BLOCKED_SUCCESSOR: StagedRow = {
  name: 'loss-under-block',
  what: 'a new master that refuses sends keeps POP redeliveries and committed transactions',
  run: blockedSuccessor,
};

export const UNCONFIRMED_RETRIES: StagedRow = {
  name: 'loss-of-retries',
  what: 'messages that fail for the first or the second time on a master without a slave are delivered again',
  run: unconfirmedRetries,
};

/** In these rows the second broker must neither redeliver nor check, as if the first were elected again at once. */
export const RE_ELECTED_MASTER: readonly StagedRow[] = [
  {
    name: 're-elected-pop',
    what: 'a master that is elected again without a restart repeats the POP redeliveries that it has truncated',
    run: reElectedPop,
  },
  {
    name: 're-elected-transactions',
    what: 'a master that is elected again without a restart checks the open transactions',
    run: reElectedTransactions,
  },
];

export const STORED_DURING_POP: StagedRow = {
  name: 'stored-during-pop',
  what: 'a message that was stored while the POP request that fetched it was being served is delivered again',
  run: storedDuringPop,
};

export const FAILED_REDELIVERY: StagedRow = {
  name: 'failed-redelivery',
  what: 'a redelivery to a POP consumer that has failed once is tried again',
  run: failedRedelivery,
};

export const OVERDUE_TIMER: StagedRow = {
  name: 'overdue-timer',
  what: 'a restarted master delivers a timer that had fallen due while its log was unconfirmed',
  run: overdueTimer,
};
