/** What the checks for pending messages know of a topic that gives up queues on one broker set. */
import { accepted, type Result } from '../../../../core/primitives/refusal.ts';
import type { SettledLetters } from '../../../../core/state/rocketmq/broker-set-state.ts';
import type { AdminConnection } from '../../../../rocketmq/client/admin-connection.ts';
import { ADMIN_REQUEST } from '../../../../rocketmq/wire/codes.ts';
import { extentsOf, type TopicAtMaster } from '../old-queues.ts';

export type RetiringTopic = Pick<TopicAtMaster, 'master' | 'set' | 'topic' | 'offsets'> & {
  readonly cluster: string;
  /** The queues that are removed. Null if the topic leaves the set. */
  readonly oldQueues: readonly number[] | null;
  readonly readers: readonly string[];
  /** Those of the readers that use pollux's SDK. */
  readonly sdkReaders: readonly string[];
  /** The node's time, only for texts. The wheel's own time can be days behind after a broker's first start. */
  readonly wallMs: number;
  readonly settledLetters: readonly SettledLetters[];
};

export type BrokerProperties = ReadonlyMap<string, string>;

export async function readProperties(master: AdminConnection): Promise<Result<BrokerProperties>> {
  const config = await master.ask({ code: ADMIN_REQUEST.getBrokerConfig });
  if (!config.ok) return config;
  const lines = [...config.value.toString().matchAll(/^(\w+)=(.*)$/gm)];
  return accepted(new Map(lines.map(([, name = '', value = '']) => [name, value])));
}

/** The bounds of a system topic that has one queue. Not every release lists such a topic among its topics. */
export async function boundsOf(master: AdminConnection, topic: string) {
  const extents = await extentsOf({ master, topic }, [0]);
  if (!extents.ok) return extents;
  const { minOffset = 0, maxOffset = 0 } = extents.value[0] ?? {};
  return accepted({ topic, queue: 0, oldest: minOffset, until: maxOffset });
}
