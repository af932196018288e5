/** The SDK's producer as an application uses it, with its defaults. A target is a topic. */
import { Producer } from '../../../src/sdk/producer.ts';
import { trustOf } from '../../support/tier.ts';
import type { ThroughPollux } from './system.ts';
import type { WritingClient } from './writing-client.ts';

export function clientThroughPollux({ nodes, idc, secured }: ThroughPollux): WritingClient {
  const access = secured && { ...trustOf(secured), token: secured.token };
  const producer = new Producer({ nodes, idc, ...access });
  return {
    write: async (topic, { id, body }) => (await producer.send(topic, { id, body })).kind,
    close: () => producer.close(),
  };
}
