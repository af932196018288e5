/** Clients that know nothing of pollux: RocketMQ's Java client, and a plain Redis client on the Streams. */
import { setTimeout as sleep } from 'node:timers/promises';
import { z } from 'zod';
import { must } from '../../../../src/core/primitives/assert.ts';
import { streamKey } from '../../../../src/core/streams/keys.ts';
import { repeatOn } from '../../../support/repeat-on.ts';
import { COLD_CLIENT } from '../../conditions.ts';
import { type Brokers, type Member, QUEUES } from '../brokers.ts';
import type { Ground } from '../ground.ts';
import { masterOf } from '../streams.ts';

const POLL_MS = 500;

export type StockClients = {
  /** Sends one message, and returns whether the broker has stored it. */
  send(topic: string): Promise<boolean>;
  /** Starts a consumer that reads every queue without a pause, and commits only every `commitEveryMs`. */
  pull(topic: string, consumerGroup: string, commitEveryMs: number): Promise<Omit<Member, 'handle'>>;
};

function ofRocketmq(ground: Ground, brokers: Brokers): StockClients {
  const agent = must(ground.rocketmq ?? undefined, 'the ground has RocketMQ').agents['idc-b'];
  return {
    send: (topic) => brokers.send('idc-a', topic, {}),
    async pull(topic, consumerGroup, commitEveryMs) {
      await repeatOn([COLD_CLIENT], () => agent.ask('workload', 'pull', consumerGroup, topic, commitEveryMs));
      return {
        handled: () => agent.gotBy(consumerGroup).length,
        leave: async () => void (await agent.ask('workload', 'end-pull', consumerGroup)),
      };
    },
  };
}

const readSchema = z.array(z.tuple([z.string(), z.array(z.tuple([z.string(), z.unknown()]))])).nullable();

async function ofStreams(ground: Ground, { cluster, groups }: Brokers): Promise<StockClients> {
  const redis = must(ground.redis ?? undefined, 'the ground has Redis');
  const masters = await Promise.all(
    groups.map(async (group) => (await masterOf(redis, group)).redis.client()),
  );
  const first = must(masters[0], 'the ground has a group');
  return {
    send: async (topic) => (await first.xadd(streamKey(cluster, topic, 0), '*', 'body', 'an order')) !== null,
    async pull(topic, consumerGroup, commitEveryMs) {
      const queues = masters.flatMap((master) =>
        Array.from({ length: QUEUES }, (_, queue) => ({
          master,
          key: streamKey(cluster, topic, queue),
          pending: [] as string[],
        })),
      );
      for (const { master, key } of queues)
        await master.xgroup('CREATE', key, consumerGroup, '0', 'MKSTREAM').catch((error: unknown) => {
          if (!String(error).includes('BUSYGROUP')) throw error;
        });
      // Create the consumer explicitly. Before Redis 7.2, a read that returns nothing does not create it.
      for (const { master, key } of queues)
        await master.xgroup('CREATECONSUMER', key, consumerGroup, 'stock');
      let handled = 0;
      let isLeaving = false;
      const read = async (): Promise<void> => {
        let commitAtMs = performance.now() + commitEveryMs;
        while (!isLeaving) {
          const commits = performance.now() >= commitAtMs;
          if (commits) commitAtMs += commitEveryMs;
          for (const { master, key, pending } of queues) {
            const reply = await master.xreadgroup('GROUP', consumerGroup, 'stock', 'STREAMS', key, '>');
            const entries = readSchema.parse(reply)?.[0]?.[1] ?? [];
            handled += entries.length;
            pending.push(...entries.map(([id]) => id));
            if (commits && pending.length > 0) await master.xack(key, consumerGroup, ...pending.splice(0));
          }
          await sleep(POLL_MS);
        }
      };
      const reading = read();
      return {
        handled: () => handled,
        leave() {
          isLeaving = true;
          return reading;
        },
      };
    },
  };
}

export const stockClientsOf = async (ground: Ground, brokers: Brokers): Promise<StockClients> =>
  brokers.kind === 'streams' ? ofStreams(ground, brokers) : ofRocketmq(ground, brokers);
