/** Samples one topic: the ends of its partitions, and the offsets, members and dead letters of its consumer groups. */
import { backlogOf } from '../../core/topics/offsets.ts';
import {
  EXTERNAL_LIMITS,
  type HostedTopic,
  NO_TRAFFIC_FACTS,
  positionOf,
  type SampledTopic,
} from '../port.ts';
import type { Clients } from './clients.ts';
import { committedOf, membersOf } from './groups.ts';
import { deadLetterTopic, SDK_CLIENT_ID } from './library.ts';
import { offsetsAt, readRecords } from './records.ts';

async function readGroup(clients: Clients, name: string, topic: string) {
  const [committed, members, [oldest = 0], [end = 0]] = await Promise.all([
    committedOf(clients, name, topic),
    membersOf(clients, name),
    offsetsAt(clients, deadLetterTopic(name), 'earliest'),
    offsetsAt(clients, deadLetterTopic(name), 'now'),
  ]);
  // The SDK's members are known from their sessions, with their IDCs.
  const plain = members.filter(({ clientId }) => clientId !== SDK_CLIENT_ID);
  return { name, committed, plain, deadLetters: Math.max(0, end - oldest) };
}

export async function sample(
  clients: Clients,
  { name: topic, readers }: HostedTopic,
  withAges: boolean,
): Promise<SampledTopic> {
  // All three figures only grow. In this order, traffic in between cannot make an offset seem to be out of range.
  const oldests = await offsetsAt(clients, topic, 'earliest');
  const groups = [];
  for (const name of readers) groups.push(await readGroup(clients, name, topic));
  const ends = await offsetsAt(clients, topic, 'now');
  let ages = withAges ? EXTERNAL_LIMITS.agesPerTopic : 0;
  const queues = [];
  for (const [queue, written] of ends.entries()) {
    const oldest = oldests[queue] ?? 0;
    const positions = [];
    for (const { name, committed, plain } of groups) {
      const offset = committed.get(queue) ?? null;
      const backlog = backlogOf({ oldest, written }, offset);
      const next = Math.max(oldest, written - backlog);
      if (next < written) ages -= 1;
      // Retention may have removed the record by now, which costs only its age.
      const read =
        next < written && ages >= 0
          ? await readRecords(clients, topic, queue, next, 1).catch(() => null)
          : null;
      const wallMs = read?.wallMs ?? null;
      const holders = plain.flatMap((one) => (one.held?.get(topic)?.includes(queue) ? one.name : []));
      positions.push({
        ...positionOf(name, backlog, wallMs === null ? null : Math.max(0, Date.now() - wallMs)),
        offset,
        readers: holders.length > 0 ? holders : null,
      });
    }
    queues.push({ queue, oldest, written, positions });
  }
  return {
    topic,
    incarnation: (await clients.reader.metadata({ topics: [topic] })).topics.get(topic)?.id,
    ...NO_TRAFFIC_FACTS,
    queues,
    consumerGroups: groups.map(({ name, deadLetters, plain }) => ({
      name,
      deadLetters,
      plainMembers: plain.map((one) => one.name),
    })),
  };
}
