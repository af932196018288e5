/** Makes the rows of RocketMQ's producers and consumers for `GET /v1/clients` from samples. */
import type { ClientList, ClientRow } from '../../core/leader/session-requests.ts';
import { takeFairly } from '../../core/primitives/fair-limits.ts';
import type { Refusal } from '../../core/primitives/refusal.ts';
import { pushTo } from '../../core/routing/allocate.ts';
import { assignByIdc, type RocketmqQueue } from '../../core/routing/library-assignment.ts';
import { type Ownership, partyOf } from '../../core/state/applications/ownership.ts';
import { RETRY_PREFIX } from '../../core/state/rocketmq/topic-queries.ts';
import { markOf } from '../../core/streams/client-ids.ts';
import { ALLOCATION_RULE, type QueueSet } from '../../core/streams/session-messages.ts';
import { type Declaration, type JoinedGroup, type JoinedMember, joinGroups } from './consumer-groups.ts';
import { GOVERNANCE_LIMITS } from './limits.ts';
import type { Aged, SetSample } from './samples.ts';

export type ClientQuery = {
  readonly cluster?: string | undefined;
  readonly consumerGroup?: string | undefined;
};
export type SampledClients = Pick<ClientList, 'clients' | 'leftOff' | 'undeclared'> & {
  readonly problems: Refusal[];
};

const UNMEASURED = { kind: 'rocketmq', measures: null, perSecond: null, problems: [] } as const;

const isOwnTopic = (topic: string): boolean => !topic.startsWith(RETRY_PREFIX);

/**
 * The queues assigned to each member, by client id. Null unless all members use pollux's Java library, because the
 * allocation strategy of the others is unknown.
 */
function assignmentOf({ members, parts }: JoinedGroup): ReadonlyMap<string, QueueSet[]> | null {
  if (members.some(({ clientId }) => markOf(clientId) === null)) return null;
  const queuesByTopic = new Map<string, RocketmqQueue[]>();
  for (const { set, topics, subscribed } of parts)
    for (const { topic, queues } of topics)
      if (isOwnTopic(topic) && subscribed.includes(topic))
        for (const { queue } of queues) pushTo(queuesByTopic, topic, { set, queue });
  const active = members.filter(({ isPaused }) => !isPaused);
  const assigned = new Map<string, QueueSet[]>();
  for (const [topic, queues] of queuesByTopic) {
    for (const [clientId, own] of assignByIdc(
      queues,
      active,
      (name) => parts.find(({ set }) => set === name)?.idc ?? null,
    )) {
      const bySet = new Map<string, number[]>();
      for (const { set, queue } of own) pushTo(bySet, set, queue);
      for (const [group, numbers] of bySet) pushTo(assigned, clientId, { topic, group, queues: numbers });
    }
  }
  return assigned;
}

function consumerRows(group: JoinedGroup): ClientRow[] {
  const assignment = assignmentOf(group);
  const isStoppedByBrokers = group.parts.every(({ mayConsume }) => !mayConsume);
  const subscribed = [...new Set(group.parts.flatMap((part) => part.subscribed))];
  const rowOf = ({ clientId, idc, version, report, ageMs, isPaused: isNamed }: JoinedMember): ClientRow => {
    const usesLibrary = markOf(clientId) !== null;
    const held = (report?.held ?? []).filter(({ topic }) => isOwnTopic(topic));
    // A member counts as paused only if the brokers enforce the pause, or the member uses pollux's Java library and so
    // obeys it.
    const isPaused = isStoppedByBrokers || (isNamed && usesLibrary);
    const assigned = assignment === null ? held : (assignment.get(clientId) ?? []);
    return {
      ...UNMEASURED,
      cluster: group.cluster,
      session: clientId,
      application: null,
      version,
      idc,
      heardMsAgo: ageMs,
      topics: (report?.subscriptions.map(({ topic }) => topic) ?? subscribed).filter(isOwnTopic),
      consumer: {
        consumerGroup: group.name,
        member: clientId,
        isDeclared: group.declaration !== null,
        held,
        allocationRule: usesLibrary ? ALLOCATION_RULE : 0,
        isPaused,
        isActive: !isPaused,
        isDrained: isPaused && report?.cachedMessages === 0 && (isStoppedByBrokers || held.length === 0),
        assigned: isPaused ? [] : assigned,
        runningHandlers: null,
        areQueuesKnown: (report?.held ?? null) !== null,
      },
    };
  };
  return group.members.map(rowOf);
}

function producerRows(samples: readonly Aged<SetSample>[]): ClientRow[] {
  const rows = new Map<string, ClientRow>();
  for (const {
    value: { cluster, producers },
    ageMs,
  } of samples)
    for (const { clientId, producerGroup, version, idc } of producers)
      rows.set(`${cluster}/${producerGroup}/${clientId}`, {
        ...UNMEASURED,
        cluster,
        session: clientId,
        application: producerGroup,
        version,
        idc,
        topics: [],
        heardMsAgo: ageMs,
        consumer: null,
      });
  return [...rows.values()];
}

export function sampledClients(
  samples: readonly Aged<SetSample>[],
  declarations: readonly Declaration[],
  { consumerGroup }: ClientQuery,
  ownership: Ownership,
): Omit<SampledClients, 'problems'> {
  const groups = joinGroups(samples, declarations, consumerGroup).filter(({ members }) => members.length > 0);
  const all = [
    ...groups.flatMap(consumerRows),
    ...(consumerGroup === undefined ? producerRows(samples) : []),
  ];
  const clients = takeFairly(all, GOVERNANCE_LIMITS.clientsListed, ({ cluster, consumer }) =>
    partyOf(consumer && ownership.ofConsumerGroup(cluster, consumer.consumerGroup)?.application),
  );
  return {
    clients,
    leftOff: all.length - clients.length,
    undeclared: groups.flatMap(({ cluster, name, declaration }) =>
      declaration === null ? { cluster, consumerGroup: name } : [],
    ),
  };
}
