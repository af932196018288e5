/** A message of an ordered topic is first delivered only when the message that was acknowledged before it, of its key, is done. */
import { demand } from '../../world/violation.ts';
import { type ConsumerOracle, isEarlierInBatch } from './consumer-oracle.ts';

export function keyOrder(
  predecessors: ReadonlyMap<string, string>,
  isOwed: (consumerGroup: string, message: string) => boolean,
  count: (what: string) => void,
): ConsumerOracle {
  return {
    began(call) {
      const { client, consumerGroup } = call;
      const { id } = call.delivery;
      const before = predecessors.get(id);
      if (before === undefined) return;
      demand(
        !isOwed(consumerGroup, before) || isEarlierInBatch(call, before),
        'the messages of a key are handled in order',
        () => `${client} begins ${id} before ${before} is done`,
      );
      count('keyOrderJudged');
    },
  };
}
