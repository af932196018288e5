/** What the endpoints of `queue-changes.ts` do for a topic of RocketMQ. The caller has passed a read barrier. */
import type { QueueChangePlan } from '../../contract/queue-changes.ts';
import type { GroupName } from '../../core/primitives/identifiers.ts';
import {
  groupsOf,
  isSameLayout,
  layoutAfter,
  type QueueRequest,
} from '../../core/primitives/queue-counts.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { RocketmqQueueChange } from '../../core/state/rocketmq/broker-set-state.ts';
import { beginningOf, currentLayout, layoutAfterAbort } from '../../core/state/rocketmq/queue-changes.ts';
import { requireRocketmqTopic } from '../../core/state/rocketmq/topic-queries.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { remarksOnRocketmq } from '../change-plans/remarks.ts';
import { type EndpointOutcome, type HttpListenerPorts, propose } from '../endpoint.ts';

type Call = { readonly by: string; readonly ports: HttpListenerPorts };

function checkSets({ namedSets }: MetadataState, { to }: RocketmqQueueChange): Result<null> {
  const unknown = groupsOf(to).find((set) => !namedSets.has(set));
  if (unknown !== undefined)
    return refused('unknownBrokerSet', `No broker of ${unknown} is registered.`, { field: 'queues' });
  return groupsOf(to).every((set) => namedSets.get(set)?.writePermission === 'wiped')
    ? refused(
        'invalidRequest',
        `Producers would have no queue: the write permission of ${groupsOf(to).join(', ')} is wiped. Run mqadmin addWritePerm first.`,
      )
    : accepted(null);
}

export async function beginOnRocketmq(
  { by, ports }: Call,
  topicName: string,
  request: QueueRequest<GroupName>,
  { plan: isPlan, unsafe }: { readonly plan: boolean; readonly unsafe: boolean },
): Promise<EndpointOutcome<QueueChangePlan>> {
  if (unsafe)
    return refused('invalidRequest', 'Only a move to or from an external cluster can be unsafe.', {
      field: 'unsafe',
    });
  const state = ports.nodeApi.state();
  const found = requireRocketmqTopic(state, topicName);
  if (!found.ok) return found;
  const topic = found.value;
  const after = layoutAfter(currentLayout(state, topic), request);
  const change = after.ok ? beginningOf(state, topic, after.value) : after;
  if (!change.ok) return change;
  const { name, from, to } = change.value;
  const command = {
    type: 'rocketmqQueueChange.begin',
    name,
    to,
    by,
    wallMs: ports.clock.now().wallMs,
  } as const;
  const checked = checkSets(state, change.value);
  if (!checked.ok) return checked;
  const layouts = { topic: name, from: [...from], to: [...to] };
  if (isSameLayout(from, to))
    return { ok: true, value: { ...layouts, isBegun: false, notes: [], warnings: [] }, lookedOnly: true };
  const plan = { ...layouts, ...remarksOnRocketmq(state, name, from, to), isBegun: !isPlan };
  if (isPlan) return { ok: true, value: plan, lookedOnly: true };
  const committed = await propose(ports, command);
  return committed.ok ? accepted(plan) : committed;
}

export async function abortOnRocketmq(
  { by, ports }: Call,
  name: string,
): Promise<Result<Pick<QueueChangePlan, 'to'>>> {
  const change = ports.nodeApi.state().rocketmqQueueChanges.get(name);
  const committed = await propose(ports, {
    type: 'rocketmqQueueChange.abort',
    name,
    by,
    wallMs: ports.clock.now().wallMs,
  });
  const to =
    change === undefined ? [] : layoutAfterAbort(change).filter(({ writeQueues }) => writeQueues > 0);
  if (!committed.ok) return committed;
  // Update the masters of the topic's original broker sets at once. The change's next round needs the masters of all
  // sets, and the abort may be due to a new set whose master is down.
  void ports.governance.reconcile(groupsOf(to));
  return accepted({ to });
}
