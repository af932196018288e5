/** Runs one job on this node. */

import { unreachable } from '../../core/primitives/assert.ts';
import type { ClusterName, GroupName } from '../../core/primitives/identifiers.ts';
import { accepted } from '../../core/primitives/refusal.ts';
import type { Sampled } from '../brokers/port.ts';
import { reconcileSet } from '../brokers/rocketmq/reconcile.ts';
import { connectorOf, runAtSet } from '../brokers/rocketmq/requests.ts';
import { withFailureMeters } from '../topics/attempts.ts';
import { GOVERNANCE_LIMITS } from '../topics/limits.ts';
import type { Job, SampleJob } from '../topics/samples.ts';
import { sampleJobOf } from '../topics/samples.ts';
import { runProbes } from './inspection/probe-round.ts';
import type { JobPorts } from './job-ports.ts';
import type { JobOutcome, JobRunner } from './ports.ts';

async function sample({ node, brokers, withBrokers, results }: JobPorts, job: SampleJob): Promise<Sampled> {
  const holder = await node.holderOf(job);
  return withBrokers((brokerOf) =>
    brokerOf(holder.kind).sample(holder, {
      topics: 'topics' in job ? job.topics : null,
      countsOnly: !brokers.mayReadMessages(brokers.self),
      earlier: (other) => results().lastFinding(sampleJobOf(other)),
    }),
  );
}

async function listMembers({ node, results }: JobPorts, cluster: ClusterName): Promise<JobOutcome> {
  const listed = await node.sessionMembers(cluster);
  if (!listed.ok) return { finding: listed, restMs: 0 };
  const members = withFailureMeters(
    listed.value.members,
    results().lastFinding({ kind: 'members', cluster }),
  );
  return {
    finding: accepted({ kind: 'members', members }),
    restMs: listed.value.sessions * GOVERNANCE_LIMITS.streams.restMsPerSession,
  };
}

function reconcile(ports: JobPorts, set: GroupName): Promise<JobOutcome> {
  const { node, brokers, results, sdkReaders } = ports;
  return runAtSet(ports, set, { writes: true }, async (master, task, connect) =>
    reconcileSet(master, task, {
      connect,
      before: results().lastFinding({ kind: 'reconcile', set })?.value ?? null,
      currentTask: () => node.setTask(set, true),
      propose: (command) => node.propose(command),
      wallMs: brokers.clock.now().wallMs,
      sdk: {
        topics: await node.sdkTopics(set, sdkReaders()),
        async atMasterOf(other, work) {
          const found = await node.setBrokers(other);
          return found.ok
            ? connectorOf(brokers, found.value.cluster)(found.value.masterAddress, work)
            : found;
        },
      },
    }),
  );
}

export async function runJob(ports: JobPorts, job: Job): ReturnType<JobRunner> {
  switch (job.kind) {
    case 'queues':
    case 'topics':
    case 'rocketmq':
      return sample(ports, job);
    case 'members':
      return listMembers(ports, job.cluster);
    case 'reconcile':
      return reconcile(ports, job.set);
    case 'queueChange':
      return { finding: await ports.obstacles(job.topic), restMs: 0 };
    case 'probes':
      return runProbes(ports);
    default:
      return unreachable(job);
  }
}
