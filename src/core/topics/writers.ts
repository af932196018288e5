/**
 * Finds who writes a RocketMQ topic. A broker lists its producers without their topics, but it stores with each message the address
 * of the connection that brought it. Producer groups that share a connection cannot be told apart.
 */
import { pushTo } from '../routing/allocate.ts';
import type { SetSample } from './samples.ts';

/** `producerGroup` is null if no producer has that connection now. */
export type Writer = { readonly topic: string; readonly host: string; readonly producerGroup: string | null };

export function writersIn({ producers, traffic = [] }: SetSample): Writer[] {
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
