/** Producers in both IDCs, two consumers in each, and what became of every message. */
import { Consumer } from '../../src/sdk/consumer.ts';
import { IDCS, type Idc, TOPIC } from '../../test/support/ground.ts';
import { startWriteLoad, type WriteLoad } from '../../test/support/write-load.ts';

export const CONSUMER_GROUP = 'billing';

export type Traffic = {
  readonly load: WriteLoad;
  /** Deliveries by message id, over all consumers. */
  readonly deliveries: Map<string, number>;
  readonly handledIn: Readonly<Record<Idc, number>>;
  close(): Promise<void>;
};

export function startTraffic(nodes: readonly string[]): Traffic {
  const deliveries = new Map<string, number>();
  const handledIn = { 'idc-a': 0, 'idc-b': 0 };
  const load = startWriteLoad(nodes);
  const members = IDCS.flatMap((idc) => [1, 2].map((number) => ({ member: `${idc}-${number}`, idc })));
  const consumers = members.map(
    ({ member, idc }) =>
      new Consumer({
        nodes,
        idc,
        topic: TOPIC,
        consumerGroup: CONSUMER_GROUP,
        member,
        application: 'shop',
        // The view tells of the killed master.
        onEvent: () => undefined,
        handler: (message) => {
          handledIn[idc] += 1;
          deliveries.set(message.id, (deliveries.get(message.id) ?? 0) + 1);
        },
      }),
  );
  for (const consumer of consumers) consumer.start();
  return {
    load,
    deliveries,
    handledIn,
    close: async () => {
      await load.stop();
      await Promise.all(consumers.map((consumer) => consumer.close()));
    },
  };
}
