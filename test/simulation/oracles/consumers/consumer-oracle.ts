/**
 * What the oracles of consumers look at: the effects of each write on a server, and the calls of the application's handler.
 * They know the layout of the keys from its documentation, and share no code with the product.
 */
import type { Delivery } from '../../../../src/sdk/consuming/delivery.ts';
import type { Effect } from '../../redis/data/keyspace.ts';
import type { ServerProcess } from '../../redis/server-process.ts';

/** One command or script that changed something. The server already shows the result. */
export type Change = {
  readonly server: ServerProcess;
  readonly brokerGroup: string;
  /** The name of the sender's machine. */
  readonly client: string;
  readonly effects: readonly Effect[];
};

/** One message's part in a call of the handler. */
export type HandlerCall = {
  readonly client: string;
  readonly consumerGroup: string;
  readonly delivery: Delivery;
  readonly batch: readonly Delivery[];
};

export const isEarlierInBatch = ({ batch, delivery }: HandlerCall, message: string): boolean =>
  batch.slice(0, batch.indexOf(delivery)).some(({ id }) => id === message);

export type ConsumerOracle = {
  changed?(change: Change): void;
  began?(call: HandlerCall): void;
  ended?(call: HandlerCall, hasSucceeded: boolean): void;
};

export const isQueueKey = (key: string): boolean => /\}:\d+$/.test(key);

/** Names a queue as one consumer group reads it. */
export const queueOfCall = ({ consumerGroup, delivery: { group, queue } }: HandlerCall): string =>
  `${group}/${queue} of ${consumerGroup}`;

export const messageIn = (fields: readonly string[]): string => fields[fields.indexOf('id') + 1] ?? '';

/** The message of each entry that a Stream has ever had on this server, oldest first. */
export function messagesOn({ writes }: ServerProcess, key: string): Map<string, string> {
  const messages = new Map<string, string>();
  for (const { effects = [] } of writes)
    for (const effect of effects)
      if (effect[0] === 'XADD' && effect[1] === key) messages.set(effect[2], messageIn(effect));
  return messages;
}
