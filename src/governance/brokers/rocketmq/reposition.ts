/**
 * Rewinds or skips a consumer group at RocketMQ's masters. It reads every master before it changes any.
 *
 * A running member would overwrite a committed offset, so it has to be told by the broker, through request 222 (reset
 * offset). With `useServerSideResetOffset`, the default from RocketMQ 5.2 on, that request takes an offset for one
 * queue, and the member gets it with its next pull. Other brokers take only a time for all write queues, and send the
 * offsets to the members that are connected.
 */
import { accepted, type Refusal, type Result, refused } from '../../../core/primitives/refusal.ts';
import type { AdminConnection, BrokerAdminRequest } from '../../../rocketmq/client/admin-connection.ts';
import { ADMIN_REQUEST } from '../../../rocketmq/wire/codes.ts';
import { consumeStatsSchema } from '../../../rocketmq/wire/messages/admin.ts';
import type { QueueReposition, Reposition, Repositioned } from '../../topics/reposition.ts';
import { refuseUnreadTopic } from '../../topics/reposition.ts';
import type { SetTask } from '../../topics/tasks.ts';
import { askEach, askForEach, type Connect, readExtents, readMembers, readOffsets } from './requests.ts';
import { awaitCopy } from './slave-copy.ts';

/**
 * One topic on one broker set. `isDeclared`: the declaration of the consumer group that is being rewound or skipped
 * lists this topic.
 */
export type TopicAtSet = Pick<SetTask, 'cluster' | 'set' | 'masterAddress' | 'slaveAddresses'> & {
  readonly topic: string;
  readonly writeQueues: number;
  readonly isDeclared: boolean;
  readonly isProxied: boolean;
};

/**
 * How offsets are moved. `commit` just commits them. `serverSide` and `clientSide` are the reset request (222) with and
 * without `useServerSideResetOffset`.
 */
type Method = 'commit' | 'serverSide' | 'clientSide';

/** `isPastTarget`: the group has acknowledged messages that are newer than the target time. */
type PlannedQueue = {
  readonly row: QueueReposition;
  readonly offset: number;
  readonly isPastTarget: boolean;
  /**
   * Whether the committed offset is beyond the end of the queue. Such an offset is corrected even if no message is
   * skipped or delivered again.
   */
  readonly isBeyondEnd: boolean;
};
type Planned = {
  readonly place: TopicAtSet;
  readonly method: Method;
  readonly hasMembers: boolean;
  readonly isRead: boolean;
  readonly queues: readonly PlannedQueue[];
};

const NOTES: Readonly<Record<Method, string | null>> = {
  commit: null,
  serverSide: 'Running members change over with their next pull of each queue, within about 30 s.',
  clientSide:
    'Running members pause for 10 s for each broker set, and change over then. These brokers choose the message that is nearest to the time, so one more message of a queue may be delivered.',
};

const PROXIED_NOTE =
  'Messages that members hold, or that wait in the retry topic of a group behind proxies, are still delivered.';

async function planQueues(
  master: AdminConnection,
  { topic, set }: TopicAtSet,
  { direction, consumerGroup, to }: Reposition,
  { method, hasMembers }: { readonly method: Method; readonly hasMembers: boolean },
): Promise<Result<PlannedQueue[]>> {
  const request = { code: ADMIN_REQUEST.getConsumeStats, fields: { consumerGroup, topic } };
  const stats = await master.read(consumeStatsSchema, request);
  if (!stats.ok) return stats;
  const extents = await readExtents(master, topic);
  if (!extents.ok) return extents;
  return askForEach(stats.value.offsetTable, async ([{ queueId }, { consumerOffset, pullOffset = 0 }]) => {
    const { minOffset = 0, maxOffset = 0, lastUpdateTimestamp } = extents.value.get(queueId) ?? {};
    // For a time after a queue's last message, RocketMQ 4 returns that message instead of the end of the queue. With
    // `clientSide` the broker does that search itself, so the plan has to show the same result.
    const isAfterLast = method !== 'clientSide' && Number(to) > (lastUpdateTimestamp || Number.NaN);
    const fields = { topic, queueId, timestamp: to };
    const found =
      typeof to === 'number' && !isAfterLast
        ? await master.readNumber('offset', { code: ADMIN_REQUEST.searchOffset, fields })
        : accepted(to === 'earliest' ? minOffset : maxOffset);
    if (!found.ok) return found;
    const stored = (offset: number): number => Math.min(Math.max(offset, minOffset), maxOffset);
    // An offset beyond the end does not show what the group has handled, so a skip counts all messages before the
    // target as skipped.
    const isBeyondEnd = consumerOffset > maxOffset;
    const target = stored(found.value);
    const committed = isBeyondEnd && direction === 'skip' ? minOffset : stored(consumerOffset);
    // Running members have read further than they have committed.
    const read = hasMembers ? stored(Math.max(committed, pullOffset)) : committed;
    const offset = direction === 'rewind' ? Math.min(target, committed) : target;
    const messages =
      direction === 'rewind' ? (read > target ? read - offset : 0) : Math.max(0, target - committed);
    const isStartRemoved = direction === 'rewind' && to !== 'now' && minOffset > 0 && target === minOffset;
    const oldest =
      isStartRemoved && maxOffset > minOffset
        ? await master.readNumber('timestamp', {
            code: ADMIN_REQUEST.getOldestStoreTime,
            fields: { topic, queueId },
          })
        : null;
    const oldestWallMs = oldest?.ok && oldest.value > 0 ? oldest.value : null;
    const row = {
      topic,
      group: set,
      queue: queueId,
      messages,
      isLowerBound: false,
      isStartRemoved,
      oldestWallMs,
    };
    return accepted({ row, offset, isPastTarget: committed > target, isBeyondEnd });
  });
}

/**
 * Why a client-side reset, in which the broker sends new offsets to connected members, cannot do the requested move;
 * null if it can.
 */
function clientSideObstacle(
  { place, queues }: Planned,
  { direction }: Reposition,
  { isPulling, withOffset }: { readonly isPulling: boolean; readonly withOffset: number },
): string | null {
  if (isPulling) return 'members that pull by themselves ignore it';
  if (queues.length > place.writeQueues) return 'it leaves out queues that are only read';
  if (withOffset < queues.length) return 'it needs an offset in every queue';
  return direction === 'skip' && queues.some(({ isPastTarget }) => isPastTarget)
    ? 'it would move back the queues that are past that time'
    : null;
}

async function plan(master: AdminConnection, place: TopicAtSet, order: Reposition): Promise<Result<Planned>> {
  const { consumerGroup } = order;
  const members = await readMembers(master, consumerGroup);
  if (!members.ok) return members;
  const { connectionSet, subscriptionTable, messageModel, consumeType } = members.value;
  if (messageModel === 'BROADCASTING')
    return refused('invalidRequest', `${consumerGroup} broadcasts: each member keeps its own offsets.`);
  const offsets = await readOffsets(master);
  if (!offsets.ok) return offsets;
  // The broker's configuration includes its secrets, so only `useServerSideResetOffset` is read from it.
  const config = await master.ask({ code: ADMIN_REQUEST.getBrokerConfig });
  if (!config.ok) return config;
  const hasMembers = connectionSet.length > 0 && subscriptionTable.has(place.topic);
  // A broker with server-side resets ignores commits while an earlier reset waits for a pull, so it gets a reset even
  // without members.
  const isServerSide = /^useServerSideResetOffset=true$/m.test(config.value.toString());
  if (place.isProxied && !isServerSide)
    return refused(
      'invalidRequest',
      `The master of ${place.set} runs without useServerSideResetOffset, so it cannot move consumers that read through proxies. Nothing was changed.`,
    );
  const method = isServerSide ? 'serverSide' : hasMembers ? 'clientSide' : 'commit';
  const queues = await planQueues(master, place, order, { method, hasMembers });
  if (!queues.ok) return queues;
  const withOffset = offsets.value.offsetTable.get(`${place.topic}@${consumerGroup}`)?.size ?? 0;
  const isRead = hasMembers || withOffset > 0 || place.isDeclared;
  const planned = { place, method, hasMembers, isRead, queues: queues.value } as const;
  const obstacle =
    method === 'clientSide' && movedOf(planned).length > 0
      ? clientSideObstacle(planned, order, { isPulling: consumeType === 'CONSUME_ACTIVELY', withOffset })
      : null;
  return obstacle === null
    ? accepted(planned)
    : refused(
        'invalidRequest',
        `The master of ${place.set} runs without useServerSideResetOffset, and its reset of running members does not fit topic ${place.topic}: ${obstacle}. Nothing was changed. Stop the members of ${consumerGroup}, and repeat the command.`,
      );
}

const movedOf = ({ queues }: Planned): PlannedQueue[] =>
  queues.filter(({ row, isBeyondEnd }) => row.messages > 0 || isBeyondEnd);

async function move(connect: Connect, planned: Planned, order: Reposition): Promise<Refusal[]> {
  const { place, method } = planned;
  const { consumerGroup, direction, to } = order;
  const { topic } = place;
  const commits = movedOf(planned).map(({ row, offset }) => ({
    code: ADMIN_REQUEST.updateConsumerOffset,
    fields: { topic, consumerGroup, queueId: row.queue, commitOffset: offset },
  }));
  if (commits.length === 0) return [];
  const reset = (fields: BrokerAdminRequest['fields']): BrokerAdminRequest => ({
    code: ADMIN_REQUEST.resetOffset,
    // The plug-in would otherwise fail the request while a member is silent, and the other queues would stay unmoved.
    fields: { topic, group: consumerGroup, polluxCommitsAtSlaves: true, ...fields },
  });
  const timestamp = to === 'now' ? -1 : to === 'earliest' ? 0 : to;
  const requests = {
    commit: commits,
    serverSide: commits.map(({ fields: { queueId, commitOffset: offset } }) =>
      reset({ queueId, offset, timestamp, isForce: true }),
    ),
    // Without force, the broker moves no queue forward.
    clientSide: [reset({ timestamp, isForce: direction === 'skip' })],
  }[method];
  const done = await connect(place.masterAddress, (master) => askEach(master, requests));
  if (!done.ok) return [done.refusal];
  // Commit the offsets on the slaves too, since one of them may be the next master. Without the plug-in they copy
  // offsets only every 12 s, and in RocketMQ 5.5.0 never.
  const commitAt = async (slaveAddress: string): Promise<Result<unknown>> => {
    const commit = () => connect(slaveAddress, (slave) => askEach(slave, commits));
    const first = await commit();
    if (first.ok || first.refusal.code !== 'brokerRefused') return first;
    // A slave refuses the offsets of a new topic or group, until it has copied those from its master.
    await awaitCopy(connect, { slaveAddress, masterAddress: place.masterAddress });
    return commit();
  };
  const copied = await Promise.all(place.slaveAddresses.map(commitAt));
  return copied.flatMap((result): Refusal[] => {
    if (result.ok) return [];
    const message = `The master of ${place.set} has made the change, but a slave has not, so a failover may undo it. ${result.refusal.message}`;
    return [{ code: 'timedOut', message }];
  });
}

export async function reposition(
  connectTo: (cluster: string) => Connect,
  places: readonly TopicAtSet[],
  order: Reposition,
): Promise<Result<Repositioned>> {
  const planned = await askForEach(places, (place) =>
    connectTo(place.cluster)(place.masterAddress, (master) => plan(master, place, order)),
  );
  if (!planned.ok) return planned;
  const read = new Set(planned.value.flatMap(({ place, isRead }) => (isRead ? place.topic : [])));
  const unread = places.find(({ topic }) => !read.has(topic));
  if (unread !== undefined) return refuseUnreadTopic(order.consumerGroup, unread.topic);
  const problems = await askForEach(order.isPlan ? [] : planned.value, async (one) =>
    accepted(await move(connectTo(one.place.cluster), one, order)),
  );
  const running = planned.value.filter((one) => one.hasMembers && movedOf(one).length > 0);
  return accepted({
    queues: planned.value.flatMap(({ queues }) => queues.map(({ row }) => row)),
    notes: [
      ...new Set(running.flatMap(({ method }) => NOTES[method] ?? [])),
      ...(order.direction === 'skip' && places.some(({ isProxied }) => isProxied) ? [PROXIED_NOTE] : []),
    ],
    problems: problems.ok ? problems.value.flat() : [problems.refusal],
  });
}
