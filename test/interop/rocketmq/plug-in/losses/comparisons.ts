/** Files that differ for a cause which the plug-in does not know. Only its comparison of the replicas can find them. */
import { eventually } from '../../../../support/eventually.ts';
import type { Broker } from '../../broker.ts';
import { awaitQueueEnd, type Batch, bodyText, createTopic, hasTopic, reportOf, send } from './requests.ts';
import type { Stage, StagedRow } from './stage.ts';
import { bornTimeOf, changeBornTime, changeByte, logContains, shortenQueue } from './store-files.ts';

const SLAVE_DIFFERS = 'brokerDiverged';
/** The nodes refuse a member for its fault, and any other slave for being no member. */
const REFUSED_ELECTION = /^pollux: (notCaughtUp: .*reports the fault|notInSyncStateSet:)/m;

async function awaitFault({ findings }: Stage, broker: Broker, fault: string): Promise<boolean> {
  const sinceMs = Date.now();
  const isReported = async (): Promise<boolean> => (await reportOf(broker)).fault === fault;
  const wasReported = await eventually(fault, isReported).catch(() => false);
  if (wasReported) findings.figure(`${fault} after`, Date.now() - sinceMs, 'ms');
  findings.expect(wasReported, `${broker.name} has not reported ${fault} in ${Date.now() - sinceMs} ms`);
  return wasReported;
}

/** Returns whether the nodes have elected the slave after the master's death. */
async function electsSlave(stage: Stage): Promise<boolean> {
  const outcome = await eventually('the nodes elect the slave, or find no candidate', async () => {
    const { master, alerts } = await stage.detail();
    if (master?.address === stage.second.address) return 'elected';
    return master === null && alerts.some(({ name }) => name === 'masterless') ? 'masterless' : null;
  });
  return outcome === 'elected';
}

/** The slave can repair itself only through its master, so the master's death keeps the faulty state for the test. */
async function judgeFaultySlave(stage: Stage, fault: string, batch: Batch): Promise<void> {
  const { first, second, findings } = stage;
  const wasReported = await awaitFault(stage, second, fault);
  await first.kill();
  if (wasReported) await stage.awaitAlert(SLAVE_DIFFERS, true);
  if (await electsSlave(stage)) {
    findings.wrong.push(`the nodes have elected ${second.name}, which differs from its master`);
  } else {
    const refusal = await stage.elect(second).then(() => 'it was elected', String);
    findings.expect(
      REFUSED_ELECTION.test(refusal),
      `an operator asked for the slave that differs: ${refusal}`,
    );
    const restartMs = Date.now();
    await stage.repair();
    findings.figure('repaired and a member after', Date.now() - restartMs, 'ms');
    await stage.awaitAlert(SLAVE_DIFFERS, false);
    await stage.elect(second);
  }
  await stage.onShortage('degrade');
  await stage.awaitWrites(second);
  const handler = await stage.startHandler({ topic: batch.topic });
  await handler.readToEnd(second);
  handler.expectAll(batch, 'messages at a master whose files were damaged while it was a slave');
}

async function storeAtBoth(stage: Stage, topic: string): Promise<Batch> {
  const batch = { topic, name: topic, count: 50 };
  await stage.createTopic(topic);
  await send(stage.first, batch);
  await awaitQueueEnd(stage.second, topic, batch.count);
  return batch;
}

/** The periodic comparison has to find the fault. The policy keeps the slave a member, so only its report can prevent its election. */
async function changedByte(stage: Stage): Promise<void> {
  const batch = await storeAtBoth(stage, 'changed-byte');
  await stage.onShortage('block');
  changeByte(stage.second, bodyText(batch.name, 20));
  await judgeFaultySlave(stage, 'logDiffers', batch);
}

/**
 * Under `block` the slave stays a member over its restart, so only its report can prevent its election. Under `degrade` it
 * is dropped, and the comparison has to keep it from joining again.
 */
async function staleQueue(stage: Stage, policy: 'block' | 'degrade'): Promise<void> {
  const { first, second } = stage;
  const batch = await storeAtBoth(stage, `stale-queue-${policy}`);
  await stage.onShortage(policy);
  // A starting broker dispatches only what follows the newest entry of any queue.
  await storeAtBoth(stage, `newer-queue-${policy}`);
  await second.stop();
  shortenQueue(second, batch.topic, batch.count, 20);
  // A slave that is no member repairs itself at once. So it meets its master only when the test can watch it.
  const cut = await stage.ground.sites.cut(first.name, second.name);
  await second.start();
  await cut.heal();
  await judgeFaultySlave(stage, 'queuesDiffer', batch);
}

async function damagedMaster(stage: Stage): Promise<void> {
  const { first, second, findings, ground } = stage;
  const batch = await storeAtBoth(stage, 'damaged-master');
  const body = bodyText(batch.name, 20);
  changeByte(first, body);
  await stage.awaitSuccessor();
  findings.expect(logContains(second, body), "the slave has copied the master's damaged message");
  const { fault } = await reportOf(second);
  findings.expect(fault === undefined, `the broker with the good copy reports ${fault}`);
  const handler = await stage.startHandler({ topic: batch.topic });
  await handler.readToEnd(second);
  handler.expectAll(batch, 'messages at the successor of a master with a damaged log');
  await eventually('the old master has repaired its log', () => logContains(first, body));
  await ground.whole();
}

/** The time at which a message was sent has no checksum, so only the two slaves' agreement shows that the master's copy is the wrong one. */
async function outvotedMaster(stage: Stage): Promise<void> {
  const { first, findings, ground } = stage;
  const slaves = ground.brokers.filter((broker) => broker !== first);
  const batch = { topic: 'outvoted-master', name: 'only', count: 1 };
  await createTopic(first, batch.topic);
  await send(first, batch);
  for (const broker of ground.brokers) await awaitQueueEnd(broker, batch.topic, batch.count);
  const body = bodyText(batch.name, 0);
  const bornTime = bornTimeOf(first, body);
  changeBornTime(first, body);
  const successor = await stage.awaitSuccessor();
  for (const slave of slaves)
    findings.expect(
      bornTimeOf(slave, body) === bornTime,
      `${slave.name} has copied the master's changed byte`,
    );

  const handler = await stage.startHandler({ topic: batch.topic });
  await handler.readToEnd(successor);
  handler.expectAll(batch, 'messages at the successor of an outvoted master');
  await eventually('the old master has repaired its log', () => bornTimeOf(first, body) === bornTime);
}

/** RocketMQ first copies the topics 10 s after a slave's start, and the slave can be elected long before that. */
async function topicOfJoiningSlave(stage: Stage): Promise<void> {
  const { first, second, findings, ground } = stage;
  const topic = 'created-without-slave';
  await second.stop();
  await stage.awaitMembers(ground.brokers.length - 1);
  await createTopic(first, topic);
  await second.start();
  await stage.awaitMembers(ground.brokers.length);
  findings.expect(await hasTopic(second, topic), `${second.name} has joined without the topic ${topic}`);
}

export const ON_THREE_BROKERS: readonly StagedRow[] = [
  {
    name: 'master-outvoted',
    what: "both slaves keep their copies when a byte without a checksum changes in the master's log",
    run: outvotedMaster,
  },
  {
    name: 'joining-slave-has-topics',
    what: 'a slave has the topics of its master before it joins the sync state set',
    run: topicOfJoiningSlave,
  },
];

export const FAULTY_SLAVE: readonly StagedRow[] = [
  {
    name: 'slave-with-changed-byte',
    what: 'one changed byte in its log keeps a slave from being elected until it has repaired itself',
    run: changedByte,
  },
  {
    name: 'slave-with-stale-queue',
    what: 'a stale consume queue keeps a slave from being elected until it has repaired itself',
    run: (stage) => staleQueue(stage, 'block'),
  },
];

export const RETURNING_SLAVE: StagedRow = {
  name: 'returning-slave-with-stale-queue',
  what: 'a stale consume queue keeps a slave from joining the sync state set until it has repaired itself',
  run: (stage) => staleQueue(stage, 'degrade'),
};

export const DAMAGED_MASTER: StagedRow = {
  name: 'master-with-changed-byte',
  what: "the slave keeps its good copy of a message that is damaged in the master's log, and replaces that master",
  run: damagedMaster,
};
