/** A Java consumer of RocketMQ 4.9 takes every error in the answer to its query for "this group has no offset". */
import type { Host } from '../../../../support/sites.ts';
import { Agent, DEFAULT_REBALANCE } from '../../agent.ts';
import { VERSIONS } from '../../jars.ts';
import { Handler } from './handler.ts';
import { awaitOffset, awaitQueueEnd, createTopic, send } from './requests.ts';
import type { Stage, StagedRow } from './stage.ts';

const TOPIC = 'old-consumer';
const QUEUES = [0, 1];
/** The consumer's threads finish a queue's earlier messages within this time after its last one. */
const OTHER_THREADS_MS = 5_000;

const inEachQueue = (name: string, count: number) =>
  QUEUES.map((queue) => ({ topic: TOPIC, name: `${name}-${queue}`, count, queue }));

/** Runs `work` with a consumer of 4.9 that has default settings, and then kills it. */
async function withOldConsumer(
  { ground, findings, first }: Stage,
  host: Host,
  work: (handler: Handler) => Promise<void>,
): Promise<void> {
  const { jars, directory, nameServers } = ground;
  const zone = first.place.idc;
  const options = { jars, version: VERSIONS.naming, nameServers, directory, zone };
  const agent = await Agent.start(host, { ...options, properties: DEFAULT_REBALANCE });
  try {
    const handler = new Handler(agent, findings, TOPIC, TOPIC);
    await handler.start({ topic: TOPIC, style: 'untouched' });
    await work(handler);
  } finally {
    await agent.end();
  }
}

async function takeOverWithoutRole(stage: Stage): Promise<void> {
  const { first, second, ground } = stage;
  const { idc } = first.place;
  const host = await ground.sites.host(idc, TOPIC);
  const early = inEachQueue('early', 1);
  const backlog = inEachQueue('backlog', 50);
  const last = inEachQueue('last', 1);
  for (const broker of [first, second]) await createTopic(broker, TOPIC, QUEUES.length);
  for (const batch of early) await send(first, batch);
  // This reader only gives the group its offsets.
  const former = await stage.startHandler({ topic: TOPIC });
  await former.awaitEach(early);
  await awaitOffset(second, TOPIC, TOPIC, 1);
  await former.close();
  for (const batch of backlog) await send(first, batch);
  for (const { count, queue } of backlog) await awaitQueueEnd(first, TOPIC, count + 1, queue);

  // The consumer gets its route, but no queue yet. It keeps that route while its IDC is cut off.
  const withoutBrokers = await ground.sites.cut(host.name, [first.name, second.name]);
  await withOldConsumer(stage, host, async (handler) => {
    const cut = await ground.sites.cut(idc, [second.place.idc, 'witness']);
    await stage.awaitWrites(second);
    await first.kill();
    await first.start();
    await withoutBrokers.heal();
    await handler.awaitOutcomeOfQuery();
    await cut.heal();
    for (const batch of last) await send(second, batch);
    stage.findings.expect(await handler.awaitEach(last), 'the consumer does not read from the new master');
    for (const batch of backlog) {
      await handler.awaitAll(batch, OTHER_THREADS_MS);
      handler.expectAll(batch, 'messages of a queue that was taken over at a broker without a role');
    }
  });
}

export const OLD_CONSUMER: StagedRow = {
  name: 'old-consumer-without-role',
  what: 'a consumer of 4.9 with default settings keeps the backlog of the queues that it takes over at a broker without a role',
  run: takeOverWithoutRole,
};
