/** A slave replaces its copy only after every other broker that may have those bytes has voted. */
import { cpSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { must } from '../../../../../src/core/primitives/assert.ts';
import { eventually } from '../../../../support/eventually.ts';
import type { Broker } from '../../broker.ts';
import { BROKER_HOOK } from '../../jars.ts';
import {
  awaitQueueEnd,
  type Batch,
  bodyText,
  createTopic,
  extentOf,
  hasTopic,
  reportOf,
  send,
  sendToEachQueue,
} from './requests.ts';
import { LOG_FILE_BYTES, SET, type Stage, type StagedRow } from './stage.ts';
import {
  ageLog,
  bornTimeOf,
  changeBornTime,
  changeByte,
  emptyStore,
  keptFilesWith,
  logContains,
  removeQueues,
} from './store-files.ts';

/** The plug-in of 0.6.0 waited 12 s for another slave. */
const LONGER_THAN_FORMER_WAIT_MS = 15_000;
/** A usual comparison covers the last 64 MiB. A file of the log has 1 MiB, and takes only one message of half that size. */
const FILES_BEYOND_RECENT_LOG = 70;
const QUEUES_OF_WIDE_TOPIC = 1_000;
const MANY_QUEUES = 40_000;
/** The master names at most 5,000 differing queues in one answer. */
const THREE_PAGES_OF_QUEUES = 11_000;
const TIMED_RESTARTS = 3;
/** The nodes and the plug-in ask each other once a second, so a shorter time says nothing about the comparison. */
const SHORTEST_JUDGED_JOIN_MS = 1_000;

const slavesOf = ({ ground, first }: Stage): Broker[] => ground.brokers.filter((broker) => broker !== first);
const thirdOf = (stage: Stage): Broker => must(slavesOf(stage)[1], 'the set has three brokers');

async function storeAtAll({ first, ground }: Stage, topic: string, count: number): Promise<Batch> {
  const batch = { topic, name: `in-${topic.toUpperCase()}`, count };
  await createTopic(first, topic);
  await send(first, batch);
  for (const broker of ground.brokers) await awaitQueueEnd(broker, topic, count);
  return batch;
}

async function alertText(stage: Stage, name: string): Promise<string> {
  return (await stage.detail()).alerts.find((alert) => alert.name === name)?.message ?? '';
}

async function idOf({ ground }: Stage, broker: Broker): Promise<number> {
  return must((await ground.state(SET)).ids.get(broker.address), 'each broker has an id');
}

/** Returns false if a slave has lost its copy before the nodes have replaced the master. */
async function awaitMasterBlamed(
  stage: Stage,
  hasLostCopy: () => boolean | Promise<boolean>,
): Promise<boolean> {
  await eventually(
    'the master is replaced, or a slave loses its copy',
    async () => (await hasLostCopy()) || (await stage.ground.master(SET)) !== stage.first,
  );
  const isLost = await hasLostCopy();
  stage.findings.expect(!isLost, "a slave has replaced its good copy with the master's");
  return !isLost;
}

async function expectAtSuccessor(stage: Stage, batch: Batch): Promise<void> {
  const successor = await stage.awaitSuccessor();
  const handler = await stage.startHandler({ topic: batch.topic });
  await handler.readToEnd(successor);
  handler.expectAll(batch, 'messages at the successor of a master whose copy was wrong');
}

/** The time from the slave's boot until it is in the sync state set. */
async function joinTimeMs(stage: Stage, slave: Broker, whileDown: () => void = () => {}): Promise<number> {
  const members = stage.ground.brokers.length;
  await slave.kill();
  await stage.awaitMembers(members - 1);
  whileDown();
  await slave.start();
  const bootedMs = Date.now();
  await stage.awaitMembers(members);
  return Date.now() - bootedMs;
}

async function medianJoinTimeMs(stage: Stage, slave: Broker, name: string): Promise<number> {
  const times: number[] = [];
  while (times.length < TIMED_RESTARTS) times.push(await joinTimeMs(stage, slave));
  stage.findings.figure(name, times.join(' / '), 'ms');
  return must(times.sort((one, other) => one - other)[Math.floor(TIMED_RESTARTS / 2)], 'there are times');
}

async function createWideTopics({ first, ground }: Stage, name: string, queues: number): Promise<string[]> {
  const topics = Array.from({ length: queues / QUEUES_OF_WIDE_TOPIC }, (_, n) => `${name}-${n}`);
  for (const topic of topics) await createTopic(first, topic, QUEUES_OF_WIDE_TOPIC);
  const last = must(topics.at(-1), 'there are topics');
  for (const broker of ground.brokers)
    await eventually(`${broker.name} has ${last}`, () => hasTopic(broker, last));
  return topics;
}

/** The restarts also put the two slaves' comparisons out of step, as in any set whose brokers did not start together. */
async function manyQueues(stage: Stage): Promise<void> {
  const { first, findings } = stage;
  const batch = await storeAtAll(stage, 'among-many', 1);
  const fewMs = await medianJoinTimeMs(stage, thirdOf(stage), 'joined with few queues after');
  await createWideTopics(stage, 'wide', MANY_QUEUES);
  const manyMs = await medianJoinTimeMs(stage, thirdOf(stage), `joined with ${MANY_QUEUES} queues after`);
  findings.expect(
    manyMs <= 2 * Math.max(fewMs, SHORTEST_JUDGED_JOIN_MS),
    `a slave joins after ${manyMs} ms with ${MANY_QUEUES} queues, and after ${fewMs} ms with few`,
  );

  changeByte(first, batch.topic);
  const hasLostCopy = (): boolean => slavesOf(stage).some((slave) => !logContains(slave, batch.topic));
  if (!(await awaitMasterBlamed(stage, hasLostCopy))) return;
  await expectAtSuccessor(stage, batch);
  await eventually(
    'the old master has kept its damaged message',
    () => keptFilesWith(first, batch.name).length > 0,
  );
  await stage.ground.whole();
}

async function voteOutlivesRestarts(stage: Stage): Promise<void> {
  const { first, second, findings } = stage;
  const third = thirdOf(stage);
  const batch = await storeAtAll(stage, 'absent-voter', 1);
  const body = bodyText(batch.name, 0);
  const bornTime = bornTimeOf(first, body);
  await third.kill();
  await stage.awaitMembers(2);
  changeBornTime(first, body);
  const hasLostCopy = (): boolean => slavesOf(stage).some((slave) => bornTimeOf(slave, body) !== bornTime);
  const waits = `waits for the vote of broker ${await idOf(stage, third)}`;
  await eventually(
    'the alert names the missing vote, or the slave loses its copy',
    async () => hasLostCopy() || (await alertText(stage, 'brokerDiverged')).includes(waits),
  );
  await send(first, {
    topic: SET,
    name: 'filler',
    count: FILES_BEYOND_RECENT_LOG,
    bodyBytes: LOG_FILE_BYTES / 2,
  });
  await second.kill();
  await second.start();
  await sleep(LONGER_THAN_FORMER_WAIT_MS);
  await third.start();
  if (!(await awaitMasterBlamed(stage, hasLostCopy))) return;

  await expectAtSuccessor(stage, batch);
  await eventually('the old master has repaired its log', () => bornTimeOf(first, body) === bornTime);
  const kept = must(keptFilesWith(first, body)[0], 'the old master has kept what its repair removed');
  findings.expect(first.log().includes(kept), `the broker's log does not name ${kept}`);
  const listed = await stage.agent.mqadmin('dumpCompactionLog', '-f', kept);
  findings.expect(listed.includes(batch.topic), `mqadmin lists no message of ${kept}: ${listed}`);
}

/** The slaves restart too, so they cannot know that their queues were equal to the master's before. */
async function masterWithoutQueue(stage: Stage): Promise<void> {
  const { first } = stage;
  const batch = await storeAtAll(stage, 'lost-queue', 20);
  // A starting broker dispatches only what follows the newest entry of any queue.
  await storeAtAll(stage, 'newer-queue', 1);
  await Promise.all(slavesOf(stage).map((slave) => slave.stop()));
  await stage.awaitMembers(1);
  await first.stop();
  removeQueues(first, batch.topic);
  await stage.repair();
  await awaitMasterBlamed(stage, async () => {
    const extents = await Promise.all(slavesOf(stage).map((slave) => extentOf(slave, batch.topic)));
    return extents.some(({ maxOffset }) => maxOffset < batch.count);
  });
  await expectAtSuccessor(stage, batch);
  await eventually('the old master has rebuilt its queue', async () => {
    const { minOffset, maxOffset } = await extentOf(first, batch.topic);
    return minOffset === 0 && maxOffset > batch.count;
  });
}

async function newDisk(stage: Stage): Promise<void> {
  const { first, second, findings } = stage;
  const topics = await createWideTopics(stage, 'expired', THREE_PAGES_OF_QUEUES);
  for (const topic of topics) await sendToEachQueue(first, topic, QUEUES_OF_WIDE_TOPIC);
  await send(first, { topic: SET, name: 'filler', count: 2, bodyBytes: LOG_FILE_BYTES / 2 });
  const last = { topic: must(topics.at(-1), 'there are topics'), queue: QUEUES_OF_WIDE_TOPIC - 1 };
  await awaitQueueEnd(second, last.topic, 1, last.queue);
  findings.figure(
    `joined with ${THREE_PAGES_OF_QUEUES} used queues after`,
    await joinTimeMs(stage, second),
    'ms',
  );
  ageLog(first);
  await eventually(
    'the messages have expired',
    async () => (await extentOf(first, last.topic, last.queue)).minOffset > 0,
  );

  findings.figure(
    'joined with a new disk after',
    await joinTimeMs(stage, second, () => emptyStore(second)),
    'ms',
  );
  const takeovers = second.log().match(/takes over the ends of \d+ queues/g) ?? [];
  const counts = takeovers.map((line) => Number(line.replace(/\D/g, '')));
  findings.expect(
    counts.length === 1 && counts.every((count) => count >= THREE_PAGES_OF_QUEUES),
    `the slave has taken over [${counts}] queues at a time`,
  );
  for (const topic of topics) {
    const { maxOffset } = await extentOf(second, topic, last.queue);
    findings.expect(maxOffset === 1, `the last queue of ${topic} ends at ${maxOffset} at the slave`);
  }
}

async function replaceJar(broker: Broker): Promise<void> {
  await broker.stop();
  rmSync(broker.libFolder, { recursive: true });
  cpSync(BROKER_HOOK, join(broker.libFolder, basename(BROKER_HOOK)));
  await broker.start();
}

/** The first master keeps the former jar throughout. It is first a master that holds no votes, then a voter, and then a slave that differs. */
async function formerJar(stage: Stage): Promise<void> {
  const { first, second, ground, findings } = stage;
  const batch = await storeAtAll(stage, 'former-jar', 20);
  const body = bodyText(batch.name, 10);
  await Promise.all(slavesOf(stage).map(replaceJar));
  await ground.whole();
  changeByte(second, body);
  await eventually('the slave waits for a master that holds votes', async () =>
    (await alertText(stage, 'brokerDiverged')).includes('waits for a master with the plug-in of 0.7.0'),
  );
  await stage.elect(thirdOf(stage));
  await eventually('the slave with the new jar has repaired its log', () => logContains(second, body));
  await ground.whole();

  changeByte(first, body);
  await eventually('the slave with the former jar has repaired its log', () => logContains(first, body));
  await ground.whole();
  findings.expect((await reportOf(thirdOf(stage))).fault === undefined, 'the master reports a fault');
  await stage.elect(second);
  await expectAtSuccessor(stage, batch);
}

export const VOTES_OF_THREE: readonly StagedRow[] = [
  {
    name: 'vote-outlives-restarts',
    what: 'a slave keeps its copy while the other slave is down, the log grows, and it restarts itself; the two then outvote the master',
    run: voteOutlivesRestarts,
  },
  {
    name: 'vote-on-lost-queue',
    what: 'both slaves keep a consume queue that their master has lost',
    run: masterWithoutQueue,
  },
  {
    name: 'vote-with-many-queues',
    what: `with ${MANY_QUEUES} queues, a slave joins about as soon as with few, and a changed topic in the master's log destroys no good copy`,
    run: manyQueues,
  },
];

export const NEW_DISK: StagedRow = {
  name: 'new-disk-with-expired-queues',
  what: 'a slave with a new disk takes over the ends of all expired queues in one repair',
  run: newDisk,
};

export const FORMER_JAR: StagedRow = {
  name: 'mixed-jars-vote',
  what: 'slaves are repaired in a set in which one broker has the jar of 0.6.0, but not while that broker is the master',
  run: formerJar,
};
