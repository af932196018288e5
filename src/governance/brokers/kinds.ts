/** The one place that maps a kind of broker to its code. */

import type { BrokerKind } from '../../core/primitives/broker-kinds.ts';
import type { BrokerHost } from './host.ts';
import { type KafkaCaches, openKafka } from './kafka/broker.ts';
import type { TopicBroker } from './port.ts';
import { openRocketmq } from './rocketmq/broker.ts';
import type { PendingCheck } from './rocketmq/pending/orders.ts';
import type { SetKeeper } from './rocketmq/side.ts';
import type { SearchPace } from './search-pace.ts';
import { openStreams } from './streams/broker.ts';
import type { TailFinder } from './streams/messages/tails.ts';

export type RequestHost = BrokerHost & {
  readonly pace: SearchPace;
  readonly findInTail: TailFinder;
  readonly kafkaCaches: KafkaCaches;
  readonly setKeeper: SetKeeper;
  readonly checkPending: PendingCheck;
};

const OPENERS: Readonly<Record<BrokerKind, (host: RequestHost) => TopicBroker>> = {
  streams: (host) => openStreams(host, host.pace, host.findInTail),
  rocketmq: (host) => openRocketmq(host, host.pace, host.setKeeper, host.checkPending),
  kafka: (host) => openKafka(host, host.pace, host.kafkaCaches),
};

export type BrokerOf = (kind: BrokerKind) => TopicBroker;
export type WithBrokers = <Value>(request: (brokerOf: BrokerOf) => Promise<Value>) => Promise<Value>;

/**
 * Runs one request. The `TopicBroker` of each kind is opened when the request first needs it, and closed when the
 * request ends.
 */
export async function withBrokers<Value>(
  host: RequestHost,
  request: (brokerOf: BrokerOf) => Promise<Value>,
): Promise<Value> {
  const opened = new Map<BrokerKind, TopicBroker>();
  try {
    return await request((kind) => {
      const broker = opened.get(kind) ?? OPENERS[kind](host);
      opened.set(kind, broker);
      return broker;
    });
  } finally {
    for (const broker of opened.values()) broker.close();
  }
}
