/** RocketMQ cannot start with an unconfirmed message of a topic whose name has more than 127 characters. The manual has a remedy. */
import { eventually } from '../../../../support/eventually.ts';
import { holdRedelivery } from './redeliveries.ts';
import type { Stage, StagedRow } from './stage.ts';
import { logContains } from './store-files.ts';

/** The group has the topic's name, so the name of their retry topic has 128 characters. */
const TOPIC = 'long-name-'.repeat(6);

async function longRetryTopic(stage: Stage): Promise<void> {
  const { first, findings } = stage;
  const fetched = { topic: TOPIC, name: 'fetched', count: 3 };
  await stage.createTopic(TOPIC);
  await stage.onShortage('block');
  const releaseRedelivery = await holdRedelivery(first, fetched);
  await stage.stallReplication();
  await releaseRedelivery();
  await eventually('the master has stored a redelivery', () => logContains(first, `%RETRY%${TOPIC}`));
  await stage.failOver();

  // A later release of RocketMQ may start, so the row reports the fault and judges only the remedy.
  await first.start().catch(() => first.forget());
  findings.figure('the former master', first.isRunning() ? 'has started' : 'needs an empty store');
  await stage.repair();
  await stage.elect(first);
  const handler = await stage.startHandler({ topic: TOPIC, style: 'pop' });
  await handler.awaitAll(fetched);
  handler.expectAll(fetched, 'messages whose retry topic has a very long name');
}

export const LONG_RETRY_TOPIC: StagedRow = {
  name: 'long-retry-topic',
  what: 'a broker that a long retry topic keeps from starting rejoins with an empty store, and nothing is lost',
  run: longRetryTopic,
};
