/** Samples the Streams of some topics at the master of one Redis group. */
import type { GroupKey } from '../../../core/primitives/identifiers.ts';
import { sum } from '../../../core/primitives/lists.ts';
import { accepted, type Result, refused } from '../../../core/primitives/refusal.ts';
import type { Holder } from '../../../core/state/topic-view.ts';
import type { MasterTime } from '../../../core/streams/master-clock.ts';
import { GOVERNANCE_LIMITS } from '../../topics/limits.ts';
import type { BrokerAccessPorts, BrokerHost, StreamsTask } from '../host.ts';
import { holderKey } from '../host.ts';
import type { Sampled, SampleOrder } from '../port.ts';
import { recordedTime } from './clock-watch.ts';
import { MasterSession } from './master-session.ts';
import type { WantedTopic } from './sampling/queues.ts';
import { sampleQueues } from './sampling/queues.ts';
import { placeholderTopic, readUndeclared } from './undeclared.ts';

type StreamsPorts = Pick<BrokerAccessPorts, 'self' | 'clock' | 'openConnection' | 'redis'>;

export type OpenMaster = { readonly session: MasterSession; readonly time: MasterTime };

/** Connects to the group's master. The caller closes the session. */
export async function openMaster(
  { self, clock, openConnection, redis }: StreamsPorts,
  group: GroupKey,
  { state }: Pick<StreamsTask, 'state'>,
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

/**
 * Returns the topics to sample: those of the task or, if it has none, the topics that have undeclared Streams. Each
 * comes with the undeclared queues that the leader has found for it.
 */
async function withUndeclared(
  session: MasterSession,
  { topics }: StreamsTask,
): Promise<Result<WantedTopic[]>> {
  const undeclared = await readUndeclared(session);
  if (!undeclared.ok) return undeclared;
  const placeholders = undeclared.value.map(({ topic, declaredGroups }) => ({
    topic: placeholderTopic(session.group.cluster, topic),
    declaredGroups,
  }));
  return accepted(
    (topics.length === 0 ? placeholders : topics).map((one) => ({
      ...one,
      furtherQueues: undeclared.value.find(({ topic }) => topic === one.topic.name)?.queues ?? [],
    })),
  );
}

export async function sampleGroup(
  { node, brokers }: BrokerHost,
  holder: Holder,
  { topics, countsOnly, earlier }: SampleOrder,
): Promise<Sampled> {
  const task = await node.streamsTask(holderKey(holder), topics);
  if (!task.ok) return { finding: task, restMs: 0 };
  const last = earlier(holder)?.value;
  const ports = {
    clock: brokers.clock,
    before: last?.kind === 'queues' ? last : null,
    countsOnly,
    isRequest: topics !== null,
  };
  const finding = await atMaster(brokers, holderKey(holder), task.value, async (session, time) => {
    const wanted = topics === null ? accepted(task.value.topics) : await withUndeclared(session, task.value);
    return wanted.ok ? sampleQueues({ ...ports, session, time }, wanted.value) : wanted;
  });
  // The leader's sampling interval accounts only for declared consumer groups. The pause computed here counts all
  // groups, so it also bounds the load that undeclared groups cause.
  const sampled = finding.ok && topics === null ? finding.value.topics : [];
  const positions = sum(sampled.map(({ queues, consumerGroups }) => queues.length * consumerGroups.length));
  return { finding, restMs: (positions * 1_000) / GOVERNANCE_LIMITS.streams.queuesPerSecond };
}
