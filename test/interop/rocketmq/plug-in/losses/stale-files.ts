/** A slave has every offset of its master's log, but its files hide messages or hold others. */
import { must } from '../../../../../src/core/primitives/assert.ts';
import { eventually } from '../../../../support/eventually.ts';
import { BROKER_PORT, type Broker } from '../../broker.ts';
import { CLUSTER } from '../../ground.ts';
import {
  awaitOffset,
  awaitQueueEnd,
  bodyText,
  createTopic,
  deleteTopicUnconfirmed,
  hasTopic,
  reportOf,
  send,
  sendUnconfirmed,
} from './requests.ts';
import { LOG_FILE_BYTES, SET, type Stage, type StagedRow } from './stage.ts';
import {
  epochsOf,
  hasStoredOffset,
  keptFilesWith,
  leaveHole,
  readOffsetsFile,
  writeOffsetsFile,
} from './store-files.ts';

/** The slave needs 15 s for the padding over this line. */
const NARROW_KILOBITS = 500;

/** mqadmin tells only the master. */
async function deleteWithMqadmin({ agent, ground }: Stage, topic: string): Promise<void> {
  const printed = await agent.mqadmin('deleteTopic', '-n', ground.nameServers, '-c', CLUSTER, '-t', topic);
  if (!printed.includes('from NameServer success')) throw new Error(`mqadmin printed: ${printed}`);
}

async function recreatedTopic(stage: Stage): Promise<void> {
  const { first, second, ground } = stage;
  const topic = 'recreated';
  const deleted = { topic, name: 'deleted', count: 100 };
  const fresh = { topic, name: 'fresh', count: 50 };
  await stage.createTopic(topic);
  await send(first, deleted);
  await awaitQueueEnd(second, topic, deleted.count);
  await deleteWithMqadmin(stage, topic);
  await createTopic(first, topic);
  await send(first, fresh);
  await ground.whole();
  await stage.failOver();
  const handler = await stage.startHandler({ topic });
  await handler.readToEnd(second);
  handler.expectAll(fresh, 'messages of a topic that was deleted and created again before a failover');
  handler.expectNone(deleted, 'messages of the deleted topic');
}

/** A slave's file of offsets is older than its log, as when the slave has crashed right after it copied a deletion. */
async function offsetOfDeletedTopic(stage: Stage): Promise<void> {
  const { first, second, findings } = stage;
  const topic = 'offset-outlives';
  const deleted = { topic, name: 'deleted', count: 100 };
  const fresh = { topic, name: 'fresh', count: 50 };
  const hasOffset = (broker: Broker): boolean => readOffsetsFile(broker).includes(`"${topic}@${topic}"`);
  await stage.createTopic(topic);
  await send(first, deleted);
  const earlier = await stage.startHandler({ topic });
  let olderFile = '';
  await eventually('the slave has stored the offset', () => {
    olderFile = readOffsetsFile(second);
    return hasStoredOffset(olderFile, deleted);
  });
  await earlier.close();
  await deleteWithMqadmin(stage, topic);
  for (const broker of [first, second])
    findings.expect(
      !hasOffset(broker),
      `a crash of ${broker.name} would bring the deleted topic's offset back`,
    );

  await createTopic(first, topic);
  await send(first, fresh);
  await awaitQueueEnd(second, topic, fresh.count);
  await second.kill();
  writeOffsetsFile(second, olderFile);
  await stage.awaitMembers(1);
  // A master tells a slave of the removals in its own epoch only.
  await first.stop();
  await stage.repair();
  await stage.failOver();
  const handler = await stage.startHandler({ topic });
  await handler.readToEnd(second);
  handler.expectAll(fresh, "messages of a new topic, whose successor had kept the deleted topic's offset");
}

async function resetOfDeletedTopic(stage: Stage): Promise<void> {
  const { first, agent, ground } = stage;
  const topic = 'reset-outlives';
  const deleted = { topic, name: 'deleted', count: 20 };
  const fresh = { topic, name: 'fresh', count: 50 };
  await stage.createTopic(topic);
  await send(first, deleted);
  const earlier = await stage.startHandler({ topic });
  await awaitOffset(first, topic, topic, deleted.count);
  await earlier.close();
  const queue = ['-b', first.address, '-q', '0', '-o', String(deleted.count / 2)];
  const printed = await agent.mqadmin(
    'resetOffsetByTime',
    '-n',
    ground.nameServers,
    '-g',
    topic,
    '-t',
    topic,
    '-s',
    'now',
    ...queue,
  );
  if (printed.includes('Exception')) throw new Error(`mqadmin printed: ${printed}`);
  await deleteWithMqadmin(stage, topic);
  await createTopic(first, topic);
  await send(first, fresh);
  const handler = await stage.startHandler({ topic });
  await handler.readToEnd(first);
  handler.expectAll(fresh, 'messages of a new topic, whose group was rewound in the deleted one');
}

/** The cut stretches the second for which a slave has a new topic's messages, but not its settings. */
async function uncopiedTopics(stage: Stage): Promise<void> {
  const { first, second, ground, findings } = stage;
  const created = { topic: 'uncopied', name: 'in-new-topic', count: 20 };
  const resized = { topic: 'resized', name: 'in-new-queue', count: 20, queue: 2 };
  const deleted = { topic: 'short-lived', name: 'deleted', count: 20 };
  await stage.createTopic(resized.topic);
  await ground.sites.cut(first.name, second.name, { port: BROKER_PORT });
  for (const batch of [created, resized, deleted]) {
    await createTopic(first, batch.topic, batch === resized ? resized.queue + 1 : 1);
    await send(first, batch);
  }
  await deleteTopicUnconfirmed(first, deleted.topic);
  if (await hasTopic(second, created.topic)) throw new Error('the slave has copied the topic');

  await stage.failOver();
  findings.expect(
    !(await hasTopic(second, deleted.topic)),
    'the new master has created a deleted topic again',
  );
  for (const batch of [created, resized]) {
    const handler = await stage.startHandler({ topic: batch.topic });
    await handler.awaitAll(batch);
    handler.expectAll(batch, 'messages in a queue whose settings the successor had not copied');
  }
}

/** Nothing else may write in this row, because the successor's messages have to lie exactly where the failed sends lay. */
async function truncatedTail(stage: Stage): Promise<void> {
  const { first, second, ground } = stage;
  const topic = 'truncated';
  const failed = { topic, name: 'failed', count: 40 };
  const stored = { topic, name: 'stored', count: 100 };
  await stage.createTopic(topic);
  await send(first, { topic, name: 'early', count: 1 });
  await stage.isolateFirst();
  await sendUnconfirmed(first, failed);
  await stage.awaitElected(second);
  await stage.repair();
  await eventually(
    "the old master has truncated its log, and has its successor's epoch",
    () => epochsOf(first).at(-1) === epochsOf(second).at(-1),
  );
  const lastFailed = bodyText(failed.name, failed.count - 1);
  await eventually('the old master has kept its tail', () => keptFilesWith(first, lastFailed).length === 1);

  await first.stop();
  await stage.awaitMembers(1);
  await send(second, stored);
  await stage.repair();
  await stage.elect(first);
  await ground.whole();
  const handler = await stage.startHandler({ topic });
  await handler.readToEnd(first);
  handler.expectAll(stored, 'messages that were acknowledged while the replaced master restarted');
  handler.expectNone(failed, 'failed sends, which the replaced master had truncated before its restart');
}

async function promotedInPadding(stage: Stage): Promise<void> {
  const { first, second, ground, findings } = stage;
  const topic = 'padded';
  const early = { topic, name: 'early', count: 10, bodyBytes: 10_000 };
  const behindMark = { topic, name: 'behind-mark', count: 200, bodyBytes: 1_000 };
  await stage.createTopic(topic);
  await send(first, early);
  await stage.onShortage('block');
  const paddingStart = (await reportOf(second)).logEnd;
  await ground.sites.narrow(second.name, NARROW_KILOBITS);
  // This message does not fit into the rest of the file, so the master pads that rest.
  const large = { topic: SET, name: 'large', count: 1, bodyBytes: LOG_FILE_BYTES - paddingStart };
  await sendUnconfirmed(first, large);
  await eventually(
    'the slave copies the padding',
    async () => (await reportOf(second)).logEnd > paddingStart,
  );
  // Without the cut, the kernel would deliver the rest of the padding after the master's death.
  await stage.isolateFirst();
  await first.kill();
  const { logEnd } = await reportOf(second);
  findings.figure('copied padding', `${logEnd - paddingStart} of ${LOG_FILE_BYTES - paddingStart}`, 'bytes');
  if (logEnd >= LOG_FILE_BYTES) throw new Error('the slave has copied the whole padding');

  await stage.awaitElected(second);
  await ground.sites.heal();
  await stage.onShortage('degrade');
  await stage.awaitWrites(second);
  await send(second, behindMark);
  // The next file begins, in which even a broker with the fault shows messages again.
  await send(second, large);
  const handler = await stage.startHandler({ topic });
  await handler.readToEnd(second);
  handler.expectAll(early, 'messages from before the padding');
  handler.expectAll(behindMark, "messages of a master that was promoted inside a file's padding");
  await stage.repair();
}

/** This row comes first on its ground, where the second broker is in the master's IDC and the log is in its first file. */
async function replacedInPadding(stage: Stage): Promise<void> {
  const { first, second, ground } = stage;
  const remote = ground.brokers.find((broker) => broker !== first && broker !== second);
  const slow = must(remote, 'the set has three brokers');
  const topic = 'after-padding';
  const later = { topic, name: 'later', count: 20 };
  await stage.createTopic(topic);
  await send(first, { topic, name: 'early', count: 10, bodyBytes: 10_000 });
  await stage.onShortage('block');
  const paddingStart = (await reportOf(slow)).logEnd;
  await ground.sites.narrow(slow.name, NARROW_KILOBITS);
  // The master's confirm offset follows the slow slave into the padding before this message.
  await sendUnconfirmed(first, {
    topic: SET,
    name: 'large',
    count: 1,
    bodyBytes: LOG_FILE_BYTES - paddingStart,
  });
  await ground.sites.cut(first.name, [second.name, slow.name]);
  const { logEnd } = await reportOf(slow);
  if (logEnd <= paddingStart || logEnd >= LOG_FILE_BYTES)
    throw new Error('the slow slave is not in the padding');
  await sendUnconfirmed(first, { topic, name: 'truncated', count: 1 });
  await stage.isolateFirst();
  await stage.awaitElected(second);
  await stage.repair();

  await stage.elect(first);
  await ground.whole();
  await stage.awaitWrites(first);
  await send(first, later);
  const handler = await stage.startHandler({ topic });
  await handler.readToEnd(first);
  handler.expectAll(
    later,
    'messages of a master that has truncated its log behind a confirmed part of a padding',
  );
}

/** A slave that has copied its master's hole has the same log, and meets the same handshake. */
async function replacedWithHole(stage: Stage): Promise<void> {
  const { first, second } = stage;
  const unwritten = { topic: SET, name: 'unwritten', count: 1 };
  await stage.isolateFirst();
  await sendUnconfirmed(first, unwritten);
  leaveHole(first, bodyText(unwritten.name, 0), (await reportOf(first)).logEnd);
  await stage.awaitElected(second);
  await stage.repair();
  await stage.elect(first);
  await stage.awaitWrites(first);
}

export const OFFSET_OF_DELETED_TOPIC: StagedRow = {
  name: 'offset-of-deleted-topic',
  what: "a crash does not bring back a deleted topic's offsets, at which a group would skip the new topic's messages",
  run: offsetOfDeletedTopic,
};

export const RESET_OF_DELETED_TOPIC: StagedRow = {
  name: 'reset-of-deleted-topic',
  what: "a stopped group's rewind does not apply to a new topic with the same name",
  run: resetOfDeletedTopic,
};

export const RECREATED_TOPIC: StagedRow = {
  name: 'loss-in-recreated-topic',
  what: 'a successor delivers the new messages of a topic that was deleted and created again, and no deleted one',
  run: recreatedTopic,
};

export const UNCOPIED_TOPICS: StagedRow = {
  name: 'loss-in-uncopied-topic',
  what: 'a successor delivers the messages of a topic that was created or resized just before the failover',
  run: uncopiedTopics,
};

export const TRUNCATED_TAIL: StagedRow = {
  name: 'loss-behind-truncated-tail',
  what: 'a restart does not bring back the tail that a replaced master has truncated',
  run: truncatedTail,
};

export const PROMOTED_IN_PADDING: StagedRow = {
  name: 'loss-in-padding',
  what: "on 5.1.4, a slave that is promoted inside a file's padding delivers its new messages",
  run: promotedInPadding,
};

export const REPLACED_IN_PADDING: StagedRow = {
  name: 'master-replaced-in-padding',
  what: "a master that is replaced while its confirm offset lies inside a file's padding can be the master again",
  run: replacedInPadding,
};

export const REPLACED_WITH_HOLE: StagedRow = {
  name: 'master-replaced-with-hole',
  what: 'a broker whose log ends with a half-written record follows the next master without a restart',
  run: replacedWithHole,
};
