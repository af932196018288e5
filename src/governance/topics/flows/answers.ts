/** Answers the views from the tracker: filters, sorts and bounds the rows. */
import { CAUSES } from '../../../core/primitives/backlog-causes.ts';
import { takeFairly } from '../../../core/primitives/fair-limits.ts';
import { compareText } from '../../../core/primitives/lists.ts';
import { pushTo } from '../../../core/routing/allocate.ts';
import type { Owned, Ownership } from '../../../core/state/applications/ownership.ts';
import { causeText, type FlowQueue, totalOf } from './causes.ts';
import { type Flow, flowKey, type JoinedTopic, type Sampling } from './join.ts';
import { partyOfFlow, partyOfTopic } from './parties.ts';
import type { FlowTracker } from './tracker.ts';
import type { FlowDetail, FlowFilter, FlowRow, FlowViews, Listed, Owner, TopicRate } from './views.ts';

const ownerOf = (owned: Owned | null): Owner => ({
  application: owned?.application.name ?? null,
  owner: owned?.application.owner ?? null,
  businessLine: owned?.application.businessLine ?? null,
});

const FILTERED = ['cluster', 'topic', 'consumerGroup', 'application', 'owner', 'businessLine'] as const;

const matches = (
  filter: FlowFilter,
  row: Partial<Record<(typeof FILTERED)[number], string | null>>,
): boolean => FILTERED.every((field) => filter[field] === undefined || filter[field] === row[field]);

const sampled = ({ kind, oldestAtMs }: Sampling, nowMs: number) =>
  ({ kind, sampledMsAgo: Math.max(0, Math.round(nowMs - oldestAtMs)) }) as const;

function flowRow(flow: Flow, owner: Owner, nowMs: number): FlowRow {
  const { cluster, topic, consumerGroup, figures, deadLetters, retries } = flow;
  const explained = {
    ...figures,
    causeText: causeText(flow),
    deadLetters,
    ...(retries !== undefined && { retries }),
    ...(flow.lacksGrant && { lacksGrant: true }),
  };
  return { cluster, topic, consumerGroup, ...owner, ...sampled(flow, nowMs), ...explained };
}

function detailOf({ queues, members }: Flow): Pick<FlowDetail, 'queues' | 'idcs' | 'members'> {
  const byIdc = new Map<string | null, FlowQueue[]>();
  for (const queue of queues) pushTo(byIdc, queue.idc, queue);
  return {
    queues: queues.map(({ stalledMs: _, isMissing: __, fault: _fault, loss: _loss, readers, ...shown }) => ({
      ...shown,
      readers: readers && [...readers],
    })),
    idcs: [...byIdc].map(([idc, own]) => ({ idc, queues: own.length, ...totalOf(own) })),
    members: members && [...members],
  };
}

function topicRate(joined: JoinedTopic, owner: Owner, nowMs: number): TopicRate {
  const { cluster, topic, writtenPerSecond: all, meanBytes, overdueMs, hotKey } = joined;
  return {
    cluster,
    topic,
    ...owner,
    ...sampled(joined, nowMs),
    writtenPerSecond: all,
    meanBytes,
    overdueMs,
    hotKey,
    consumerGroups: joined.flows.map(({ consumerGroup }) => consumerGroup).sort(),
    queues: joined.queues.map(({ group, queue, idc, writtenPerSecond }) => ({
      group,
      queue,
      idc,
      writtenPerSecond,
      share: writtenPerSecond === null || !all ? null : writtenPerSecond / all,
    })),
  };
}

/** A group without a reader harms nobody until a message waits, so it follows every flow that is behind. */
const rankOf = ({ figures: { cause, backlog } }: Flow): number =>
  cause === 'noReader' && backlog === 0 ? CAUSES.indexOf('none') - 0.5 : CAUSES.indexOf(cause);

/** Flows that keep up are sorted by name, so that their rows do not jump with every sample. */
const worstFirst = (one: Flow, other: Flow): number =>
  rankOf(one) - rankOf(other) ||
  (one.figures.cause === 'none' ? 0 : other.figures.backlog - one.figures.backlog) ||
  compareText(flowKey(one), flowKey(other));

const busiestFirst = (one: JoinedTopic, other: JoinedTopic): number =>
  (other.writtenPerSecond ?? 0) - (one.writtenPerSecond ?? 0) || compareText(one.topic, other.topic);

export function flowViews(tracker: FlowTracker, ownership: () => Ownership, nowMs: () => number): FlowViews {
  const ofFlow = ({ cluster, consumerGroup }: Flow): Owner =>
    ownerOf(ownership().ofConsumerGroup(cluster, consumerGroup));
  const ofTopic = ({ cluster, topic }: JoinedTopic): Owner => ownerOf(ownership().ofTopic(cluster, topic));
  const allFlows = (): Flow[] => tracker.topics().flatMap(({ flows }) => flows);
  const listed = ({ cluster, topic, limit }: FlowFilter, found: number): Listed => ({
    leftOff: Math.max(0, found - limit),
    problems: tracker.problems(topic).filter((problem) => (cluster ?? problem.cluster) === problem.cluster),
  });
  return {
    flowList(filter) {
      const found = allFlows().filter((flow) => matches(filter, { ...flow, ...ofFlow(flow) }));
      found.sort(worstFirst);
      const shown = filter.isLimitShared
        ? takeFairly(found, filter.limit, (flow) => partyOfFlow(ownership(), flow))
        : found.slice(0, filter.limit);
      return {
        flows: shown.map((flow) => flowRow(flow, ofFlow(flow), nowMs())),
        ...listed(filter, found.length),
      };
    },
    flowGet(name) {
      const flow = allFlows().find((one) => flowKey(one) === flowKey(name));
      if (flow === undefined) return null;
      return {
        ...flowRow(flow, ofFlow(flow), nowMs()),
        ...detailOf(flow),
        history: tracker.history(name, nowMs()),
      };
    },
    flowPositions: ({ cluster, consumerGroup, topics }) =>
      topics.map((topic) => ({
        topic,
        positions: tracker.positions({ cluster, topic, consumerGroup }, nowMs()),
        unsampledGroups: tracker.problems(topic).flatMap((one) => (one.cluster === cluster ? one.group : [])),
      })),
    topicMeasures({ limit }) {
      const all = [...tracker.topics()].sort(busiestFirst);
      const shown = takeFairly(all, limit, (topic) => partyOfTopic(ownership(), topic));
      return {
        topics: shown.map(({ cluster, topic, writtenPerSecond }) => ({ cluster, topic, writtenPerSecond })),
        leftOff: all.length - shown.length,
      };
    },
    topicRateList(filter) {
      const found = tracker.topics().filter((topic) => matches(filter, { ...topic, ...ofTopic(topic) }));
      const shown = found.sort(busiestFirst).slice(0, filter.limit);
      return {
        topics: shown.map((one) => ({
          ...topicRate(one, ofTopic(one), nowMs()),
          ...(filter.topic !== undefined && { history: tracker.writeHistory(one, nowMs()) }),
        })),
        ...listed(filter, found.length),
      };
    },
  };
}
