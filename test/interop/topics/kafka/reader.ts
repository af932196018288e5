/**
 * A consumer of the SDK that records its messages and the problems that it reports. Its group has the name of its first
 * topic.
 */
import assert from 'node:assert/strict';
import { resentGroup } from '../../../../src/governance/brokers/kafka/client/records.ts';
import { Consumer, type Delivery } from '../../../../src/sdk/index.ts';
import { eventually } from '../../../support/eventually.ts';
import type { KafkaGround } from '../ground.ts';

export type Reader = { readonly got: Delivery[]; hears(problem: RegExp): Promise<unknown> };

export const clientOf = ({ redis, kafka }: KafkaGround) => ({
  nodes: redis.tier.urls,
  idc: 'idc-a',
  kafka: kafka.login,
  onEvent: () => undefined,
});

/**
 * Waits until `count` members read the group's resent messages, and one of them is assigned the partition that holds
 * these messages.
 */
export const resentReadersAre = ({ kafka }: KafkaGround, group: string, topic: string, count: number) =>
  eventually(`${count} members of ${group} read resent messages`, async () => {
    const held: string[] = (await kafka.java('assigned', resentGroup(group, topic))).match(/\d+/g) ?? [];
    return held.length === count && (count === 0 || held.includes('1'));
  });

export async function withReader(
  ground: KafkaGround,
  { topic, others = [] }: { readonly topic: string; readonly others?: readonly string[] },
  work: (reader: Reader) => Promise<unknown>,
): Promise<void> {
  const got = [] as Delivery[];
  const heard = new Set<string>();
  const consumer = new Consumer({
    ...clientOf(ground),
    topics: [topic, ...others],
    consumerGroup: topic,
    handler: (delivery) => void got.push(delivery),
    onEvent: (event) => void (event.type === 'problem' && heard.add(`${event.code}: ${event.detail}`)),
  });
  consumer.start();
  try {
    await work({
      got,
      hears: (problem) =>
        eventually(`the consumer reports ${problem}`, async () =>
          [...heard].some((text) => problem.test(text)),
        ),
    });
  } catch (error) {
    assert.fail(
      `${String(error).slice(0, 1_500)}\nThe consumer got ${got.length} messages, and reported: ${[...heard].join(' | ')}`,
    );
  } finally {
    await consumer.close();
  }
}
