/** A slave's epoch file can label its log wrongly, and truncation relies on those labels. Up to 5.3.1, a slave can also miss an epoch. */
import { eventually } from '../../../../support/eventually.ts';
import { replicationOf } from '../../replication.ts';
import { bodyText, send, sendUnconfirmed } from './requests.ts';
import { SET, type Stage, type StagedRow } from './stage.ts';
import { changeByte, epochsOf, logContains } from './store-files.ts';

/** A slave records an epoch before it stores that epoch's messages, so the caller need only wait for a SEND_OK. */
function expectEqualEpochs(stage: Stage, when: string): void {
  const ofFirst = epochsOf(stage.first).join(' ');
  const ofSecond = epochsOf(stage.second).join(' ');
  stage.findings.figure(`epochs ${when}:`, ofFirst);
  stage.findings.expect(
    ofFirst === ofSecond,
    `${when}, ${stage.first.name} has the epochs ${ofFirst}, but ${stage.second.name} has ${ofSecond}`,
  );
}

/** Gives the first master a tail that it has to truncate in a failover, and then reads from it. */
async function judgeEpochs(stage: Stage, topic: string): Promise<void> {
  const { first, second, ground } = stage;
  const before = { topic, name: 'before', count: 20 };
  const failed = { topic, name: 'failed', count: 10 };
  const after = { topic, name: 'after', count: 20 };
  await stage.createTopic(topic);
  await send(first, before);
  expectEqualEpochs(stage, 'before the failover');

  await stage.isolateFirst();
  await sendUnconfirmed(first, failed);
  await stage.awaitElected(second);
  await stage.awaitWrites(second);
  await send(second, after);
  await stage.repair();
  await stage.elect(first);
  await ground.whole();
  const handler = await stage.startHandler({ topic });
  await handler.readToEnd(first);
  expectEqualEpochs(stage, 'after the move back');
  handler.expectAll(before, 'messages from before the failover');
  handler.expectAll(after, "messages of the old master's successor");
  handler.expectNone(failed, 'failed sends, which the old master had to truncate');
}

/** The master keeps its role and its slave's connection, but gets a new epoch. */
async function electedAgain(stage: Stage): Promise<void> {
  const { first, second, ground } = stage;
  await stage.awaitWrites(first);
  const nodes = ground.tier.nodes.map(({ name }) => name);
  const { masterEpoch } = await ground.state(SET);
  await ground.sites.cut(second.name, nodes);
  const masterCut = await ground.sites.cut(first.name, nodes);
  await eventually('the set has no master', async () => (await stage.detail()).master === null);
  await masterCut.heal();
  await stage.awaitElected(first);
  await stage.repair();
  if ((await ground.state(SET)).masterEpoch === masterEpoch) throw new Error('the master has kept its epoch');
  await judgeEpochs(stage, 'elected-again');
}

/** The slave reconnects without a restart, and without a change of its role. */
async function reconnected(stage: Stage): Promise<void> {
  const { first, second, ground } = stage;
  await stage.awaitWrites(first);
  await stage.elect(second);
  await ground.whole();
  await stage.awaitWrites(second);
  await stage.elect(first);
  await ground.whole();
  await eventually(
    'the slave has the epoch without messages',
    () => epochsOf(second).at(-1) === epochsOf(first).at(-1),
  );
  await stage.stallReplication();
  await eventually(
    'the master has closed the silent connection',
    async () => (await replicationOf(first)).haConnectionInfo.length === 0,
  );
  await stage.awaitMembers(1);
  await stage.repair();
  await judgeEpochs(stage, 'reconnected');
}

/** The slave's recovery cuts its log at the damaged message, two epochs back. The policy keeps that slave a member. */
async function logShorterThanEpochs(stage: Stage): Promise<void> {
  const { first, second, ground, findings } = stage;
  const topic = 'lost-epochs';
  const early = { topic, name: 'early', count: 20 };
  const late = { topic, name: 'late', count: 20 };
  await stage.createTopic(topic);
  await send(first, early);
  for (const master of [second, first]) {
    await stage.elect(master);
    await ground.whole();
    await stage.awaitWrites(master);
  }
  await stage.onShortage('block');
  await second.kill();
  changeByte(second, bodyText(early.name, 10));
  await second.start();
  await stage.awaitWrites(first);
  await send(first, late);
  const hasAll = logContains(second, bodyText(late.name, late.count - 1));
  findings.expect(hasAll, 'the slave has confirmed messages that its log lacks');
  if (!hasAll) return;

  await stage.failOver();
  const handler = await stage.startHandler({ topic });
  await handler.readToEnd(second);
  handler.expectAll(early, 'messages that the slave had to copy again');
  handler.expectAll(late, 'messages that the slave confirmed after its restart');
}

export const LOST_EPOCHS: StagedRow = {
  name: 'log-shorter-than-epochs',
  what: 'a slave whose log has lost whole epochs copies them again before it confirms anything',
  run: logShorterThanEpochs,
};

export const EPOCH_FILES: readonly StagedRow[] = [
  {
    name: 'epochs-after-reconnect',
    what: 'on 5.3.1, a slave that reconnects in an epoch without messages keeps that epoch',
    run: reconnected,
  },
  {
    name: 'epochs-after-re-election',
    what: 'on 5.3.1, the slave of a master that is elected again gets the new epoch',
    run: electedAgain,
  },
];
