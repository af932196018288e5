/** Runs one job on this node: it gets the task from the node, and passes it to the code for that kind of broker. */

import { EXTERNAL_LIMITS } from '../brokers/port.ts';
import { runQueueChange } from '../brokers/rocketmq/queue-change.ts';
import { reconcileSet } from '../brokers/rocketmq/reconcile.ts';
import type { Connect } from '../brokers/rocketmq/requests.ts';
import { connectorOf } from '../brokers/rocketmq/requests.ts';
import { type SamplePorts, sampleSet } from '../brokers/rocketmq/sample.ts';
import { atMaster, sampleStreams } from '../brokers/streams/sample.ts';
import { sampleQueues } from '../brokers/streams/sampling/queues.ts';
import { unreachable } from '../core/primitives/assert.ts';
import type { GroupName } from '../core/primitives/identifiers.ts';
import { accepted, type Result } from '../core/primitives/refusal.ts';
import { pushTo } from '../core/routing/allocate.ts';
import { GOVERNANCE_LIMITS } from '../core/topics/limits.ts';
import type { Finding, Job, SetSample } from '../core/topics/samples.ts';
import type { SetTask } from '../core/topics/tasks.ts';
import type { AdminConnection } from '../rocketmq/client/admin-connection.ts';
import { sampleExternal } from './external/watch.ts';
import { runProbes } from './inspection/probe-round.ts';
import type { JobPorts } from './job-ports.ts';
import type { JobOutcome } from './ports.ts';

/**
 * Returns, by consumer group, the topics that it reads at other broker sets. A topic counts only if a member subscribes
 * to it or the group has an offset in it. Otherwise the samples of two sets would keep copying an abandoned topic from
 * each other.
 */
function topicsElsewhere(others: readonly SetSample[]): SamplePorts['topicsElsewhere'] {
  const topics = new Map<string, string[]>();
  for (const { groups } of others) {
    for (const { name, subscribed, topics: read, isBroadcasting } of groups)
      for (const { topic, queues } of isBroadcasting ? [] : read)
        if (subscribed.includes(topic) || queues.some(({ committed }) => committed > 0))
          pushTo(topics, name, topic);
  }
  return topics;
}

const costOf = ({ requests, answerBytes }: AdminConnection): number =>
  requests + answerBytes / GOVERNANCE_LIMITS.requestBytes;

async function atSet(
  ports: JobPorts,
  set: GroupName,
  writes: boolean,
  work: (master: AdminConnection, task: SetTask, connect: Connect) => Promise<Result<Finding>>,
): Promise<JobOutcome> {
  const task = await ports.node.setTask(set, writes);
  if (!task.ok) return { finding: task, restMs: 0 };
  const { cluster, masterAddress, setCount } = task.value;
  const { requestsPerSecond } = GOVERNANCE_LIMITS;
  const connect = connectorOf(ports, cluster);
  let cost = 0;
  const finding = await connect(masterAddress, (master) =>
    work(master, task.value, connect).finally(() => {
      cost = costOf(master);
    }),
  );
  return {
    finding,
    restMs: (cost * 1_000) / Math.min(requestsPerSecond.master, requestsPerSecond.all / setCount),
  };
}

/**
 * Runs one round of a topic's queue change. All queue changes together may send as many requests per second as one
 * master may receive.
 */
async function changeQueues(
  ports: JobPorts,
  job: Extract<Job, { kind: 'queueChange' }>,
): Promise<JobOutcome> {
  const { node, results, clock, clientPollMs } = ports;
  const task = await node.queueChangeTask(job.topic);
  if (!task.ok) return { finding: task, restMs: 0 };
  let cost = 0;
  const finding = await runQueueChange(task.value, {
    connectTo: (cluster) => (address, work) =>
      connectorOf(ports, cluster)(address, (broker) =>
        work(broker).finally(() => {
          cost += costOf(broker);
        }),
      ),
    propose: (command) => node.propose(command),
    ...{ before: results().lastFinding(job), clientPollMs, wallMs: clock.now().wallMs },
  });
  return {
    finding,
    restMs: (cost * task.value.changeCount * 1_000) / GOVERNANCE_LIMITS.requestsPerSecond.master,
  };
}

async function readQueues(ports: JobPorts, job: Extract<Job, { kind: 'queues' }>): Promise<JobOutcome> {
  const { node, results, clock } = ports;
  const [external] = await node.externalTasks(job.group);
  if (external !== undefined)
    return {
      finding: await sampleExternal(ports, external),
      restMs: external.topics.length * EXTERNAL_LIMITS.restMsPerTopic,
    };
  const task = await node.streamsTask(job.group, await node.topicsAt(job.group), false);
  if (!task.ok) return { finding: task, restMs: 0 };
  const before = results().lastFinding(job)?.value ?? null;
  const finding = await atMaster(ports, job.group, task.value, (session, time) =>
    sampleQueues(
      { session, time, clock, before, countsOnly: !ports.mayReadMessages(ports.self) },
      task.value.topics,
    ),
  );
  // The leader's period allows for the declared consumer groups. This also bounds the load of undeclared ones.
  const positions = (finding.ok ? finding.value.topics : []).reduce(
    (sum, { queues, consumerGroups }) => sum + queues.length * consumerGroups.length,
    0,
  );
  return { finding, restMs: (positions * 1_000) / GOVERNANCE_LIMITS.streams.queuesPerSecond };
}

export async function runJob(ports: JobPorts, job: Job): Promise<JobOutcome> {
  const { node, results, clock, idcOfClient } = ports;
  switch (job.kind) {
    case 'streams': {
      const task = await node.streamsTask(job.group, job.topics, true);
      if (!task.ok) return { finding: task, restMs: 0 };
      const finding = await atMaster(ports, job.group, task.value, (session, time) =>
        sampleStreams(session, time, task.value, clock),
      );
      return { finding, restMs: 0 };
    }
    case 'queues':
      return readQueues(ports, job);
    case 'members': {
      const listed = await node.sessionMembers(job.cluster);
      return listed.ok
        ? {
            finding: accepted({ kind: 'members', members: listed.value.members }),
            restMs: listed.value.sessions * GOVERNANCE_LIMITS.streams.restMsPerSession,
          }
        : { finding: listed, restMs: 0 };
    }
    case 'rocketmq':
      return atSet(ports, job.set, false, (master, task) => {
        const others = task.otherSets.flatMap((set) => results().lastFinding({ ...job, set })?.value ?? []);
        const samples = {
          before: results().lastFinding(job),
          others,
          topicsElsewhere: topicsElsewhere(others),
        };
        return sampleSet(master, task, {
          clock,
          idcOfClient,
          countsOnly: !ports.mayReadMessages(ports.self),
          ...samples,
        });
      });
    case 'reconcile':
      return atSet(ports, job.set, true, (master, task, connect) => {
        const before = results().lastFinding(job)?.value ?? null;
        return reconcileSet(master, task, {
          connect,
          before,
          propose: (command) => node.propose(command),
          wallMs: clock.now().wallMs,
        });
      });
    case 'queueChange':
      return changeQueues(ports, job);
    case 'probes':
      return runProbes(ports, job);
    default:
      return unreachable(job);
  }
}
