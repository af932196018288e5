/** RocketMQ alone cannot start with an unconfirmed message of a topic whose name has more than 127 characters. */
import { eventually } from '../../../../support/eventually.ts';
import { holdRedelivery } from './redeliveries.ts';
import { type Batch, sendUnconfirmed } from './requests.ts';
import type { Stage, StagedRow } from './stage.ts';
import { logContains } from './store-files.ts';

/** The group has the topic's name, so the name of their retry topic has 128 characters. */
const TOPIC_CHARACTERS = 60;

/** Gives the first master an unconfirmed message, and behind it the unconfirmed redelivery of a batch. Returns both. */
async function storeLongRetry(stage: Stage, name: string): Promise<{ fetched: Batch; unconfirmed: Batch }> {
  const { first } = stage;
  const topic = name.padEnd(TOPIC_CHARACTERS, '-');
  const fetched = { topic, name: 'fetched', count: 3 };
  const unconfirmed = { topic, name: 'unconfirmed', count: 1 };
  await stage.createTopic(topic);
  await stage.onShortage('block');
  const releaseRedelivery = await holdRedelivery(first, fetched);
  await stage.stallReplication();
  await sendUnconfirmed(first, unconfirmed);
  await releaseRedelivery();
  await eventually('the master has stored a redelivery', () => logContains(first, `%RETRY%${topic}`));
  return { fetched, unconfirmed };
}

async function replacedMaster(stage: Stage): Promise<void> {
  const { fetched, unconfirmed } = await storeLongRetry(stage, 'long-name-replaced');
  await stage.failOver();
  await stage.repair();
  await stage.elect(stage.first);
  const handler = await stage.startHandler({ topic: fetched.topic, style: 'pop' });
  await handler.awaitAll(fetched);
  handler.expectAll(fetched, 'messages whose retry topic has a very long name');
  handler.expectNone(unconfirmed, 'messages that the replaced master had to truncate');
}

async function restartedMaster(stage: Stage): Promise<void> {
  const { first, second } = stage;
  const { fetched, unconfirmed } = await storeLongRetry(stage, 'long-name-restarted');
  await second.kill();
  await first.stop();
  await first.start();
  await stage.awaitElected(first);
  await stage.repair();
  const handler = await stage.startHandler({ topic: fetched.topic, style: 'pop' });
  await handler.awaitEach([fetched, unconfirmed]);
  handler.expectAll(fetched, 'messages whose retry topic has a very long name');
  handler.expectAll(unconfirmed, 'messages that the restarted master has kept in its log');
}

export const LONG_RETRY_TOPICS: readonly StagedRow[] = [
  {
    name: 'long-retry-topic-of-replaced-master',
    what: 'a killed master whose log ends with a very long topic starts, truncates its tail, and can be elected again',
    run: replacedMaster,
  },
  {
    name: 'long-retry-topic-of-restarted-master',
    what: 'a master that is stopped in order while its log ends with a very long topic starts, and skips no message',
    run: restartedMaster,
  },
];
