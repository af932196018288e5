/** A message of an ordered topic is first delivered only when the message that was acknowledged before it, of its key, is done. */
import { demand } from '../../world/violation.ts';
import type { ConsumerOracle } from './consumer-oracle.ts';

export function keyOrder(
  predecessors: ReadonlyMap<string, string>,
  isOwed: (consumerGroup: string, message: string) => boolean,
  count: (what: string) => void,
): ConsumerOracle {
  return {
    began({ client, consumerGroup, delivery: { id } }) {
      const before = predecessors.get(id);
      if (before === undefined) return;
      demand(
        !isOwed(consumerGroup, before),
        'the messages of a key are handled in order',
        () => `${client} begins ${id} before ${before} is done`,
      );
      count('keyOrderJudged');
    },
  };
}
