/** Writes a batch to the queue that the SDK would choose, and waits for the slaves that the group's policy asks for. */
import type { RouteAnswer } from '../../../../contract/routes.ts';
import { accepted, type Result } from '../../../../core/primitives/refusal.ts';
import { writeTermsOf } from '../../../../core/routing/route.ts';
import type { BrokerGroup } from '../../../../core/state/state.ts';
import type { TopicPlace } from '../../../../core/state/topic-view.ts';
import { ORIGIN_FIELD, originOf } from '../../../../core/streams/origin.ts';
import { type BrokerHost, holderKey } from '../../host.ts';
import { type Batch, type BatchStored, refuseUnconfirmed } from '../../send-and-tail.ts';
import { chooseQueue } from '../client/queue-choice.ts';
import { entryFields, writeCommand } from '../client/write-command.ts';
import { allOf, entryIdReply } from '../master-session.ts';
import { atMaster } from '../sample.ts';

export type NewEntry = {
  readonly queue: number;
  readonly fields: readonly string[];
  readonly hasHexBody?: boolean;
};

/** Appends entries to the queues of the topic on one broker group. */
export async function appendEntries(
  { node, brokers }: BrokerHost,
  place: TopicPlace,
  route: RouteAnswer,
  { entries, by }: { readonly entries: readonly NewEntry[]; readonly by: string },
): Promise<Result<null>> {
  const key = holderKey(place);
  const task = await node.streamsTask(key, []);
  if (!task.ok) return task;
  return atMaster(brokers, key, task.value, async (session) => {
    const entered = await session.look({ createsKeys: true });
    if (!entered.ok) return entered;
    const origin = [ORIGIN_FIELD, `${originOf(by, brokers.self)} ${session.group.epoch}`];
    const written = await allOf(
      entries.map((entry) => {
        const write = { ...entry, fields: [...entry.fields, ...origin], delayMs: 0, isFenced: true };
        const { command, words } = writeCommand(route, write);
        return session.ask([command, ...words], entryIdReply);
      }),
    );
    if (!written.ok) return refuseUnconfirmed(written.refusal.message);
    if (!(await session.isConfirmed()))
      return refuseUnconfirmed(`Too few slaves of ${place.group} have confirmed them.`);
    // Check that the epoch and the sync set are unchanged. WAIT counts any slave, and unlike a producer's connection,
    // this one is not closed when the sync set changes.
    const now = await node.streamsTask(key, []);
    const termsOf = (one?: BrokerGroup): string => JSON.stringify(one && [one.epoch, writeTermsOf(one)]);
    return now.ok && termsOf(now.value.state.groups.get(key)) === termsOf(session.group)
      ? accepted(null)
      : refuseUnconfirmed(`The master or the sync set of ${place.group} may have changed meanwhile.`);
  });
}

export async function send(host: BrokerHost, place: TopicPlace, batch: Batch): Promise<Result<BatchStored>> {
  const route = await host.node.topicRoute(place);
  if (!route.ok) return route;
  const choice = chooseQueue({ ...batch, route: route.value, avoided: new Set() });
  if (!choice.ok) return choice;
  const { group } = choice.value.group;
  const { queue } = choice.value;
  const entries = batch.messages.map(({ id, body }) => ({
    queue,
    fields: entryFields(id, Date.now(), body, batch),
  }));
  const appended = await appendEntries(host, { ...place, group }, route.value, { entries, by: batch.by });
  return appended.ok ? accepted({ group, queue }) : appended;
}
