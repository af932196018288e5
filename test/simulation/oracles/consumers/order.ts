/**
 * On an ordered queue, a handler begins only when all earlier messages were handled or put aside. One owner runs one handler
 * at a time and never goes back. A new generation may repeat what was handled and not yet acknowledged.
 * A batch has its messages in order, and after its failure the owner goes back to its first one.
 */
import { demand } from '../../world/violation.ts';
import {
  type ConsumerOracle,
  type HandlerCall,
  isEarlierInBatch,
  isQueueKey,
  messageIn,
  messagesOn,
  queueOfCall,
} from './consumer-oracle.ts';

const PROPERTY = 'an ordered queue is handled in order';

export function order(
  isOwed: (consumerGroup: string, message: string) => boolean,
  count: (what: string) => void,
): ConsumerOracle {
  const predecessors = new Map<string, readonly string[]>();
  const lastCalls = new Map<string, HandlerCall>();
  const running = new Set<HandlerCall>();
  const failed = new WeakSet<HandlerCall>();
  return {
    changed({ server, effects }) {
      for (const effect of effects)
        if (effect[0] === 'XADD' && isQueueKey(effect[1]))
          predecessors.set(messageIn(effect), [...messagesOn(server, effect[1]).values()].slice(0, -1));
    },
    began(call) {
      const {
        client,
        consumerGroup,
        delivery: { id, generation },
      } = call;
      const earlier = predecessors.get(id) ?? [];
      const open = earlier.find(
        (message) => isOwed(consumerGroup, message) && !isEarlierInBatch(call, message),
      );
      demand(open === undefined, PROPERTY, () => `${client} begins ${id} before ${open} is done`);
      const last = lastCalls.get(queueOfCall(call));
      if (last?.delivery.generation === generation) {
        demand(
          !running.has(last) || last.batch === call.batch,
          PROPERTY,
          () => `${client} begins ${id} beside ${last.delivery.id}`,
        );
        const reached = failed.has(last) ? last.batch[0] : last.delivery;
        demand(
          [...earlier, id].includes(reached?.id ?? ''),
          PROPERTY,
          () => `${client} goes back from ${last.delivery.id} to ${id}`,
        );
      }
      if (earlier.length > 0) count('orderJudged');
      lastCalls.set(queueOfCall(call), call);
      running.add(call);
    },
    ended(call, hasSucceeded) {
      running.delete(call);
      if (!hasSucceeded) failed.add(call);
    },
  };
}
