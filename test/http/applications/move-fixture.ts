/** A team that moves its topic, by a command and by its file, on a tier in this process. */
import { accepted } from '../../../src/core/primitives/refusal.ts';
import { commandSchema } from '../../../src/core/state/command.ts';
import type { InventoryViews } from '../../../src/governance/topics/inventory.ts';
import { must } from '../fake-node.ts';
import { openTier, succeeded } from './tier-fixture.ts';

export const STOCK = { cluster: 'default', name: 'stock' };

export const fileOf = (stock: object, more: object = {}) => ({
  name: 'shop',
  topics: { stock: { queues: { 'orders-a': 4 }, ...stock } },
  consumerGroups: { picker: { topics: ['stock'] } },
  ...more,
});

/** The application `shop` owns the topic `stock`, which has 1, 2, 30 and 400 messages in its four queues. */
export async function openShop(stock: object = {}) {
  const tier = await openTier();
  const { node, views } = tier;
  const commit = (command: object): unknown => must(node.apply(commandSchema.parse(command)));
  const addresses = [{ idc: 'idc-a', address: '127.0.0.1:9092' }];
  for (const external of [
    { key: 'default/events', kind: 'kafka', addresses },
    { key: 'default/proxies', kind: 'rocketmq', brokerSet: 'live-a', addresses },
  ])
    commit({ type: 'externalCluster.set', external, by: 'test', wallMs: 1 });
  views.set('whyNotSpread', [null]);
  views.set('closingPlan', accepted({ obstacle: null, warnings: [] }));
  /** The id of each topic at the brokers, by `group/topic`. */
  const atBrokers = new Map<string, string>();
  views.set('existingTopics', ({ places, ownIds = [] }: Parameters<InventoryViews['existingTopics']>[0]) =>
    accepted(
      places.flatMap(({ group, topic }) => {
        const id = atBrokers.get(`${group}/${topic}`);
        return id === undefined || ownIds.includes(id) ? [] : topic;
      }),
    ),
  );
  const sizes = { messages: 433, queueLengths: [1, 2, 30, 400], bytes: 0, dropped: 0 };
  tier.backlogs.push({ topic: 'stock', group: 'orders-a', ...sizes, sampledMsAgo: 0, consumerGroups: [] });
  const shop = tier.user('shop');
  await succeeded(shop.apply(fileOf(stock)));
  return {
    ...tier,
    shop,
    atBrokers,
    commit,
    plan: (to: string) => shop.pollux('topic', 'move', 'stock', '--to', to, '--plan'),
    /** Moves the topic as its owner, and does the part of the leader's worker. */
    async move(to: string): Promise<string> {
      const output = await succeeded(shop.pollux('topic', 'move', 'stock', '--to', to, '--no-wait'));
      commit({ type: 'topic.setReaders', ...STOCK, readers: [{ name: 'picker', hasMoved: true }] });
      const sinceIndex = node.store.topics.get('default/stock')?.change?.sinceIndex;
      commit({ type: 'queueChange.advance', ...STOCK, sinceIndex, to: 'finished', wallMs: 7 });
      return output;
    },
  };
}
