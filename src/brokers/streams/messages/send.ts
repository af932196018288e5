/** Writes a batch to the queue that the SDK would choose, and waits for the slaves that the group's policy asks for. */
import { accepted, type Result } from '../../../core/primitives/refusal.ts';
import { writeTermsOf } from '../../../core/routing/route.ts';
import type { BrokerGroup } from '../../../core/state/state.ts';
import type { TopicPlace } from '../../../core/state/topic-view.ts';
import { ORIGIN_FIELD, originOf } from '../../../core/streams/origin.ts';
import { type BrokerHost, holderKey } from '../../host.ts';
import { type Batch, type BatchStored, refuseUnconfirmed } from '../../send-and-tail.ts';
import { chooseQueue } from '../client/queue-choice.ts';
import { entryFields, writeCommand } from '../client/write-command.ts';
import { allOf, entryIdReply } from '../master-session.ts';
import { atMaster } from '../sample.ts';

export async function send(
  { node, brokers }: BrokerHost,
  place: TopicPlace,
  batch: Batch,
): Promise<Result<BatchStored>> {
  const route = await node.topicRoute(place);
  if (!route.ok) return route;
  const choice = chooseQueue({ ...batch, route: route.value, avoided: new Set() });
  if (!choice.ok) return choice;
  const { group } = choice.value.group;
  const queue = choice.value.queue;
  const key = holderKey({ ...place, group });
  const task = await node.streamsTask(key, []);
  if (!task.ok) return task;
  return atMaster(brokers, key, task.value, async (session) => {
    const entered = await session.look({ createsKeys: true });
    if (!entered.ok) return entered;
    const origin = [ORIGIN_FIELD, `${originOf(batch.by, brokers.self)} ${session.group.epoch}`];
    const written = await allOf(
      batch.messages.map(({ id, body }) => {
        const fields = [...entryFields(id, Date.now(), body, batch), ...origin];
        const { command, words } = writeCommand(route.value, { queue, fields, delayMs: 0, isFenced: true });
        return session.ask([command, ...words], entryIdReply);
      }),
    );
    if (!written.ok) return refuseUnconfirmed(written.refusal.message);
    if (!(await session.isConfirmed()))
      return refuseUnconfirmed(`Too few slaves of ${group} have confirmed them.`);
    // Check that the epoch and the sync set are unchanged. WAIT counts any slave, and unlike a producer's connection,
    // this one is not closed when the sync set changes.
    const now = await node.streamsTask(key, []);
    const termsOf = (one?: BrokerGroup): string => JSON.stringify(one && [one.epoch, writeTermsOf(one)]);
    return now.ok && termsOf(now.value.state.groups.get(key)) === termsOf(session.group)
      ? accepted({ group, queue })
      : refuseUnconfirmed(`The master or the sync set of ${group} may have changed meanwhile.`);
  });
}
