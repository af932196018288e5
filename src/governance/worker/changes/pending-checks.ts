/** Chooses the node that looks for a RocketMQ topic's pending messages. The witness may lead, but reads no messages. */
import type { NodeName } from '../../../core/primitives/identifiers.ts';
import { type Result, refused } from '../../../core/primitives/refusal.ts';
import type { BrokerAccessPorts } from '../../brokers/host.ts';
import type { PendingCheck } from '../../brokers/rocketmq/pending/orders.ts';
import type { PeerWorkers } from '../peer-workers.ts';

export function pendingCheckOf(
  { self, mayReadMessages }: Pick<BrokerAccessPorts, 'self' | 'mayReadMessages'>,
  peers: Pick<PeerWorkers, 'nodes' | 'checkPending'>,
  checkHere: PendingCheck,
): PendingCheck {
  // The node that has answered last is asked first, because it knows which records have been read.
  let last: NodeName | null = null;
  const askOthers: PendingCheck = async (order) => {
    const readers = peers.nodes().filter(mayReadMessages);
    let failure: Result<never> = refused('timedOut', 'The witness leads, and no node in an IDC answers it.');
    for (const node of readers.sort((one, other) => Number(other === last) - Number(one === last))) {
      const found = await peers.checkPending(node, order);
      if (found?.ok) {
        last = node;
        return found;
      }
      failure = found ?? failure;
    }
    return failure;
  };
  return async (order) => {
    const found = await (mayReadMessages(self) ? checkHere(order) : askOthers(order));
    if (found.ok) return found;
    const why = `pollux cannot tell whether ${order.set} has pending messages of the topic. ${found.refusal.message}`;
    return refused(found.refusal.code, why);
  };
}
