/** RocketMQ knows a POP fetch by its queue and its offset, joined without a separator. So queue 1 at offset 10 is queue 11 at offset 0. */
import { INVISIBLE_MS } from './redeliveries.ts';
import { awaitQueueEnd, createTopic, popAllQueues, send } from './requests.ts';
import type { Stage, StagedRow } from './stage.ts';

const TOPIC = 'shared-checkpoint-key';
/** A request reads the queues in a circle, so nine others lie between the two queues, wherever it begins. */
const QUEUES = Array.from({ length: 20 }, (_, queue) => queue);
const [LONG_QUEUE, SHORT_QUEUE] = [1, 11];
/** The long queue is this far ahead. The keys are then equal for as many fetches, until the short queue's offset has two digits. */
const LEAD = 10;

/**
 * RocketMQ skips the second queue if the first one's checkpoint is still in its buffer, which it empties every 5 ms. Each queue in
 * between stores a checkpoint and waits for the slave, so the buffer is nearly always empty by then.
 */
async function sharedKey(stage: Stage): Promise<void> {
  const { first: master, findings } = stage;
  await createTopic(master, TOPIC, QUEUES.length);
  const lead = { topic: TOPIC, name: 'lead', count: LEAD, queue: LONG_QUEUE };
  await send(master, lead);
  await awaitQueueEnd(master, TOPIC, LEAD, LONG_QUEUE);
  await popAllQueues(master, lead, INVISIBLE_MS);

  const batches = [lead];
  let sharedKeys = 0;
  for (let round = 0; round < LEAD; round++) {
    const sent = QUEUES.map((queue) => ({
      topic: TOPIC,
      name: `round-${round}-in-${queue}`,
      count: 1,
      queue,
    }));
    for (const batch of sent) await send(master, batch);
    batches.push(...sent);
    await awaitQueueEnd(master, TOPIC, round + 1, QUEUES.length - 1);
    const wholeRound = { ...lead, count: QUEUES.length };
    const served = await popAllQueues(master, wholeRound, INVISIBLE_MS);
    if (served.includes(LONG_QUEUE) && served.includes(SHORT_QUEUE)) sharedKeys += 1;
    // Fetches what the first request has skipped, so that the queues keep their distance.
    await popAllQueues(master, wholeRound, INVISIBLE_MS);
  }
  findings.figure('requests with two fetches of one key:', `${sharedKeys} of ${LEAD}`);
  findings.expect(sharedKeys > 0, 'no request has fetched from both queues, so the row has shown nothing');

  const handler = await stage.startHandler({ topic: TOPIC, style: 'pop' });
  await handler.awaitEach(batches);
  handler.expectEach(batches, 'messages that a POP consumer had fetched, and not acknowledged');
}

export const SHARED_CHECKPOINT_KEY: StagedRow = {
  name: 'shared-checkpoint-key',
  what: 'two POP fetches for which RocketMQ has one key are both delivered again',
  run: sharedKey,
};
