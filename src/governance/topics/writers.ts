/**
 * Finds the producers that write to a RocketMQ topic. A broker lists its producers' connections without their topics,
 * but each stored message has the address of the connection that sent it, so the two are matched by address. Producer
 * groups that share a connection cannot be told apart.
 */
import { pushTo } from '../../core/routing/allocate.ts';
import type { SetSample } from './samples.ts';

/**
 * A host that has written to the topic. `producerGroup` is null if the connection that sent the message no longer
 * belongs to a producer.
 */
export type WritingHost = {
  readonly topic: string;
  readonly host: string;
  readonly producerGroup: string | null;
};

export function writersIn({ producers, traffic }: SetSample): WritingHost[] {
  const groupsAt = new Map<string | undefined, (string | null)[]>();
  for (const { address, producerGroup } of producers) pushTo(groupsAt, address, producerGroup);
  return traffic.flatMap(({ topic, senders = [] }) =>
    senders.flatMap((address) =>
      (groupsAt.get(address) ?? [null]).map((producerGroup) => ({
        topic,
        host: address.replace(/:\d+$/, ''),
        producerGroup,
      })),
    ),
  );
}
