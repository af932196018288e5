/** The new master has the messages, but a consumer's position could lie beyond them. */
import { RESPONSE } from '../../../../../src/rocketmq/wire/codes.ts';
import { eventually } from '../../../../support/eventually.ts';
import { BROKER_PORT } from '../../broker.ts';
import type { Settings } from '../../ground.ts';
import {
  awaitOffset,
  awaitQueueEnd,
  changeSetting,
  commitOneWay,
  createTopic,
  extentOf,
  notifyRole,
  pullAt,
  queryOffset,
  registerAgain,
  send,
} from './requests.ts';
import { LOG_FILE_BYTES, SET, type Stage, type StagedRow } from './stage.ts';
import { ageLog } from './store-files.ts';

/** From a minute after its start, a broker deletes old files at once. By default it does so only at four in the morning. */
export const PROMPT_EXPIRY: Settings = {
  deleteWhen: Array.from({ length: 24 }, (_, hour) => hour).join(';'),
  cleanResourceInterval: 500,
};

/** The master holds a pull for 3 s, and the consumer repeats a refused one after 3 s. A second pull is served within this time, if at all. */
const SECOND_PULL_MS = 8_000;

/** A broker drops a connection without heartbeats after two minutes. */
const BEFORE_EXPIRY_MS = 60_000;

/** A broker starts a group without offsets at the queue's first message, unless some of the queue's messages have expired. */
async function expireFirstMessage(stage: Stage, topic: string): Promise<void> {
  await send(stage.first, { topic, name: 'expired', count: 1 });
  await send(stage.first, { topic: SET, name: 'filler', count: 2, bodyBytes: LOG_FILE_BYTES / 2 });
  await send(stage.first, { topic, name: 'older', count: 1 });
  for (const broker of stage.ground.brokers) ageLog(broker);
  for (const broker of stage.ground.brokers)
    await eventually(
      `the first message has expired at ${broker.name}`,
      async () => (await extentOf(broker, topic)).minOffset > 0,
    );
}

async function newGroup(stage: Stage): Promise<void> {
  const { first, second, ground } = stage;
  const topic = 'new-group';
  const backlog = { topic, name: 'backlog', count: 10 };
  await stage.createTopic(topic);
  await expireFirstMessage(stage, topic);
  // The nodes copy offsets too. Without a way to the slave, they cannot stand in for the plug-in.
  const nodes = ground.tier.nodes.map(({ name }) => name);
  await ground.sites.cut(nodes, second.name, { port: BROKER_PORT });
  // This reader never finishes a message, so it commits no offset.
  const lost = await stage.startHandler({ topic, style: 'fromDefault', failures: 1 });
  await lost.awaitQueue();
  await send(first, backlog);
  await lost.awaitHeld(1);
  await Promise.all([lost.close(), stage.failOver()]);
  const handler = await stage.startHandler({ topic, style: 'fromDefault' });
  await handler.readToEnd(second);
  handler.expectAll(backlog, 'messages that were sent after the new group had begun to read');
}

async function unconfirmedGroup(stage: Stage): Promise<void> {
  const { first, second, ground } = stage;
  const early = { topic: 'unconfirmed-group', name: 'early', count: 10 };
  const oldest = { topic: 'group-from-first', name: 'oldest', count: 10 };
  await stage.createTopic(early.topic);
  await stage.createTopic(oldest.topic);
  await stage.onShortage('block');
  const cut = await ground.sites.cut(second.name, first.name, { port: BROKER_PORT });
  const fromEnd = await stage.startHandler({ topic: early.topic, style: 'fromDefault' });
  const fromFirst = await stage.startHandler({ topic: oldest.topic });
  await fromEnd.awaitQueue();
  await send(first, early);
  await send(first, oldest);
  await Promise.all([fromEnd.awaitAll(early, SECOND_PULL_MS), fromFirst.awaitAll(oldest)]);
  fromEnd.expectNone(
    early,
    'messages of a new group that a successor would let begin anew, at a later message',
  );
  fromFirst.expectAll(
    oldest,
    'messages of a group that begins with the oldest, while no slave copies offsets',
  );
  await cut.heal();
  await fromEnd.awaitAll(early);
  fromEnd.expectAll(early, 'messages of a new group whose first offset the slave has copied late');
}

async function unsafeElection(stage: Stage): Promise<void> {
  const { first, second, ground } = stage;
  const topic = 'unsafe-election';
  const shared = { topic, name: 'shared', count: 20 };
  const unreplicated = { topic, name: 'unreplicated', count: 30 };
  const fresh = { topic, name: 'fresh', count: 100 };
  await stage.createTopic(topic);
  await send(first, shared);
  const handler = await stage.startHandler({ topic });
  await awaitOffset(second, topic, topic, shared.count);
  await ground.sites.cut(first.name, second.name);
  // The master takes writes again once it has dropped the slave.
  await stage.awaitWrites(first);
  await send(first, unreplicated);
  await awaitOffset(first, topic, topic, shared.count + unreplicated.count);

  // RocketMQ corrects a position beyond the queue's end. So the consumer arrives only once the queue has outgrown its position.
  const clientCut = await ground.sites.cut(stage.agent.host.name, second.name);
  await first.kill();
  await eventually('the set has no master', async () => (await stage.detail()).master === null);
  await stage.elect(second, '--unsafe');
  await stage.awaitWrites(second);
  await send(second, fresh);
  await clientCut.heal();
  await handler.readToEnd(second);
  handler.expectAll(
    fresh,
    `messages of a new master that lacks ${unreplicated.count} which the consumer had read`,
  );
}

/** A consumer gets such a position from a slave whose dispatcher is ahead of its master's. That race cannot be provoked at will. */
async function beyondQueueEnd(stage: Stage): Promise<void> {
  const topic = 'beyond-the-end';
  const finished = { topic, name: 'finished', count: 5 };
  const unfinished = { topic, name: 'unfinished', count: 5 };
  const end = finished.count + unfinished.count;
  await stage.createTopic(topic);
  await send(stage.first, finished);
  const handler = await stage.startHandler({ topic });
  await awaitOffset(stage.first, topic, topic, finished.count);
  await handler.close();
  await send(stage.first, unfinished);
  await awaitQueueEnd(stage.first, topic, end);

  const committed = await commitOneWay(stage.first, topic, end + 1);
  stage.findings.expect(
    committed === finished.count,
    `the master takes the offset ${committed} in a queue of ${end} messages`,
  );
  const answer = await pullAt(stage.first, topic, end + 1);
  const movedTo = Number(answer.fields.get('nextBeginOffset'));
  stage.findings.expect(
    movedTo === finished.count,
    `the master moves a consumer to ${movedTo}, but its group has finished only ${finished.count} messages`,
  );
}

async function leakedConnection(stage: Stage): Promise<void> {
  const { first } = stage;
  const topic = 'leaked-connection';
  const later = { topic, name: 'later', count: 10, queue: 1 };
  await stage.createTopic(topic);
  const handler = await stage.startHandler({ topic });
  await handler.awaitQueue();
  const close = await registerAgain(first, topic);
  try {
    // The queue is new, so the consumer reads it only if it takes the queue in a rebalance.
    await createTopic(first, topic, later.queue + 1);
    await send(first, later);
    await handler.awaitAll(later, BEFORE_EXPIRY_MS);
    handler.expectAll(
      later,
      'messages in the second queue of a consumer that the broker knows on two connections',
    );
  } finally {
    close();
  }
}

async function withoutRole(stage: Stage): Promise<void> {
  const { first, ground } = stage;
  const topic = 'without-role';
  await stage.createTopic(topic);
  await send(first, { topic, name: 'earlier', count: 5 });
  await awaitQueueEnd(first, topic, 5);
  // Without this setting, RocketMQ itself refuses the pull. Any change also writes the master's id into the configuration file.
  await changeSetting(first, 'slaveReadEnable', true);
  await stage.failOver();
  await ground.sites.cut(
    first.name,
    ground.tier.nodes.map(({ name }) => name),
  );
  await first.start();

  const position = await queryOffset(first, topic);
  stage.findings.expect(
    position.code === RESPONSE.systemError,
    `a replaced master without a role answers a consumer's question for its offset with ${position.code}`,
  );
  const answer = await pullAt(first, topic, 0);
  stage.findings.expect(
    answer.code === RESPONSE.systemError && answer.remark?.includes('has no role') === true,
    `a replaced master without a role answers a pull with ${answer.code}: ${answer.remark}`,
  );
  // When the cut heals, the nodes' notice can arrive before the broker's next attempt to register.
  await notifyRole(first, await ground.state(SET));
  await stage.repair();
}

export const UNCONFIRMED_GROUP: StagedRow = {
  name: 'new-group-unconfirmed',
  what: "a group that begins at its queue's end gets no message until the slave has that offset",
  run: unconfirmedGroup,
};

export const POSITIONS: readonly StagedRow[] = [
  {
    name: 'new-group-backlog',
    what: 'a new group that loses its master and its reader after the first pull keeps its backlog',
    run: newGroup,
  },
  {
    name: 'unsafe-election-position',
    what: "a running consumer that has read beyond an unsafely elected slave's log skips none of its new messages",
    run: unsafeElection,
  },
  {
    name: 'position-beyond-the-end',
    what: "a consumer that is ahead of its master's queue goes back to its committed offset, and so keeps its unfinished messages",
    run: beyondQueueEnd,
  },
  {
    name: 'leaked-connection',
    what: 'a consumer that has left a connection behind still reads all its queues',
    run: leakedConnection,
  },
  {
    name: 'pull-without-role',
    what: 'a restarted broker serves no consumer from its old store before it has a role, and rejoins after an early notice of that role',
    run: withoutRole,
  },
];
