/** Samples the Streams of some topics at the master of one Redis group. */
import pLimit from 'p-limit';
import type { ClockPort } from '../../core/node/ports.ts';
import type { GroupKey } from '../../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { MasterTime } from '../../core/streams/master-clock.ts';
import { ABSENT_GROUP, type FindingOf, type StreamsBacklog } from '../../core/topics/samples.ts';
import type { BrokerAccessPorts, StreamsTask } from '../host.ts';
import { readBacklog } from './backlogs.ts';
import { consumerGroupsOn, findQueues, queueCountOn } from './catalog.ts';
import { recordedTime } from './clock-watch.ts';
import { STREAM_LIMITS } from './limits.ts';
import { allOf, MasterSession } from './master-session.ts';
import { placeholderTopic, readUndeclared, type UndeclaredQueues } from './undeclared.ts';

type StreamsPorts = Pick<BrokerAccessPorts, 'self' | 'clock' | 'openConnection' | 'redis'>;

export type OpenMaster = { readonly session: MasterSession; readonly time: MasterTime };

/** Connects to the group's master. The caller closes the session. */
export async function openMaster(
  { self, clock, openConnection, redis }: StreamsPorts,
  group: GroupKey,
  { state }: StreamsTask,
): Promise<Result<OpenMaster>> {
  if (redis === null)
    return refused('brokerUnreachable', `${self} has no \`redis\` section in its configuration.`);
  // The node has just confirmed that this state is current. If the master is fenced or its group released meanwhile,
  // the server closes this connection.
  const nodeApi = { state: () => state, status: () => ({ node: self }), isCurrent: () => true };
  const opened = await MasterSession.open(redis, { nodeApi, clock, openConnection }, group);
  if (!opened.ok) return opened;
  const session = opened.value;
  const looked = await session.look();
  const time = looked.ok ? await recordedTime(session) : looked;
  if (time.ok) return accepted({ session, time: time.value });
  session.close();
  return time;
}

/** Runs `work` on a new connection to the group's master, and closes it. */
export async function atMaster<Value>(
  ports: StreamsPorts,
  group: GroupKey,
  task: StreamsTask,
  work: (session: MasterSession, time: MasterTime) => Promise<Result<Value>>,
): Promise<Result<Value>> {
  const opened = await openMaster(ports, group, task);
  if (!opened.ok) return opened;
  const { session, time } = opened.value;
  try {
    return await work(session, time);
  } finally {
    session.close();
  }
}

export async function sampleStreams(
  session: MasterSession,
  time: MasterTime,
  { topics, owners }: StreamsTask,
  clock: ClockPort,
): Promise<Result<FindingOf<'streams'>>> {
  const untilMs = clock.now().monotonicMs + STREAM_LIMITS.countingMs;
  const lanes = pLimit(STREAM_LIMITS.countsAtOnce);
  const inTurn = <Value>(count: () => Promise<Value>): Promise<Value | null> =>
    lanes(async () => (clock.now().monotonicMs < untilMs ? count() : null));
  const sample = async (
    { topic, declaredGroups }: StreamsTask['topics'][number],
    undeclared: readonly UndeclaredQueues[],
  ): Promise<Result<StreamsBacklog>> => {
    const further = undeclared.find((one) => one.topic === topic.name)?.queues ?? [];
    const queues = new Set([
      ...Array(queueCountOn(topic, session.group.key)).keys(),
      ...further.toSorted((one, other) => one - other),
    ]);
    const streams = await findQueues(session, topic, [...queues]);
    if (!streams.ok) return streams;
    const names = new Set([...consumerGroupsOn(streams.value), ...declaredGroups]);
    if (topic.queues.length !== 1) names.add(ABSENT_GROUP);
    const consumerGroups = [...names].map((consumerGroup) => ({
      consumerGroup,
      owner: owners.get(consumerGroup) ?? null,
    }));
    return readBacklog({ session, time, topic, streams: streams.value, consumerGroups, inTurn });
  };
  const undeclared = await readUndeclared(session);
  if (!undeclared.ok) return undeclared;
  const placeholders = undeclared.value.map(({ topic, declaredGroups }) => ({
    topic: placeholderTopic(session.group.cluster, topic),
    declaredGroups,
  }));
  const wanted = topics.length === 0 ? placeholders : topics;
  const backlogs = await allOf(wanted.map((one) => sample(one, undeclared.value)));
  return backlogs.ok ? accepted({ kind: 'streams', backlogs: backlogs.value }) : backlogs;
}
