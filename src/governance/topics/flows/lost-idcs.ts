/**
 * Finds the queues that wait for consumers in a lost IDC. A broker keeps listing a consumer that fell silent, so the
 * brokers' figures alone would call that consumer stuck.
 */
import { type IdcLoss, RECENT_LOSS_MS } from '../../../core/alerts/idc-losses.ts';
import { isFault } from '../../../core/primitives/backlog-causes.ts';
import type { BrokerKind } from '../../../core/primitives/broker-kinds.ts';
import { durationText } from '../../../core/primitives/figure-text.ts';
import { type FlowQueue, totalOf } from './causes.ts';
import type { Flow, JoinedTopic } from './join.ts';
import { FLOW_LIMITS } from './limits.ts';
import { withRetries } from './retries.ts';

export const TAKEOVER_TEXTS: Readonly<Record<BrokerKind, string>> = {
  rocketmq:
    'the other members take over once the brokers have dropped the lost ones, by default within 150 s of the loss',
  kafka: 'the other members take over after the session.timeout.ms of the lost ones, by default 45 s',
  streams:
    "members with the SDK take over by themselves, but a stock client has to claim a lost one's pending messages with XAUTOCLAIM",
};

/** Whether a condition that has lasted for `lastedMs` began with the loss or after it. */
const followsLoss = (lastedMs: number, { agoMs }: IdcLoss): boolean =>
  lastedMs <= agoMs + FLOW_LIMITS.beforeIdcLostMs;

/** The cause becomes `noReader` if the queue's reader was in the lost IDC, and `unknown` if the tier cannot tell. */
function attributed(queue: FlowQueue, { kind, members }: Flow, loss: IdcLoss): FlowQueue {
  const { cause, stalledMs, fault, readers } = queue;
  const isStalled = isFault(cause) && stalledMs > 0 && fault === undefined;
  if (!isStalled || loss.agoMs >= RECENT_LOSS_MS || !followsLoss(stalledMs, loss)) return queue;
  // A lost member reports no queues, so any member may hold a queue without a known reader.
  const candidates = readers?.length ? readers : members;
  if (candidates?.some(({ idc }) => idc === loss.idc))
    return { ...queue, cause: 'noReader', lostIdc: loss.idc };
  if (cause === 'noReader') return queue;
  const isUnplaced = candidates?.some(({ idc }) => idc === null) ?? true;
  // A surviving reader may still be waiting for an answer of a lost master.
  const isRecovering = loss.agoMs < FLOW_LIMITS.byKind[kind].graceMs;
  return isUnplaced || isRecovering ? { ...queue, cause: 'unknown', lostIdc: loss.idc } : queue;
}

/** What happens next, or what the owner has to do. Null if the loss does not explain the flow's cause. */
function outlookOf(flow: Flow, loss: IdcLoss): string | null {
  const { kind, figures, members, queues, withoutMembersMs } = flow;
  if (figures.lostIdc === loss.idc)
    return members?.every(({ idc }) => idc === loss.idc)
      ? 'all members were there, so start consumers in another IDC'
      : TAKEOVER_TEXTS[kind];
  if (figures.cause === 'unknown' && queues.some(({ isMissing, idc }) => isMissing && idc === loss.idc))
    return 'the queues there can be read again once they have a master';
  if (figures.cause !== 'noReader') return null;
  if (members?.length === 0) {
    const hasLeftWithIdc =
      followsLoss(withoutMembersMs, loss) && loss.agoMs - withoutMembersMs < RECENT_LOSS_MS;
    return flow.hadMembers && hasLeftWithIdc ? 'if the consumers ran there, start them in another IDC' : null;
  }
  const isNew = queues.some(({ cause, stalledMs }) => cause === 'noReader' && followsLoss(stalledMs, loss));
  return isNew && loss.agoMs < RECENT_LOSS_MS ? 'the remaining members may still be rebalancing' : null;
}

function withLoss(flow: Flow, loss: IdcLoss): Flow {
  if (flow.lacksGrant || flow.figures.cause === 'none') return flow;
  const queues = flow.queues.map((queue) => attributed(queue, flow, loss));
  const judged = { ...flow, queues, figures: withRetries(totalOf(queues), flow.retries) };
  const outlook = outlookOf(judged, loss);
  if (outlook === null) return judged;
  return { ...judged, lostIdcText: `${loss.idc} was lost ${durationText(loss.agoMs)} ago: ${outlook}` };
}

export function withLostIdcs(
  topics: readonly JoinedTopic[],
  losses: readonly IdcLoss[],
): readonly JoinedTopic[] {
  if (losses.length === 0) return topics;
  return topics.map((topic) => ({
    ...topic,
    flows: topic.flows.map((flow) => losses.reduce(withLoss, flow)),
  }));
}
