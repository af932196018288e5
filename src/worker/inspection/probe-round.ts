/** One round of probe messages from this node's IDC. */

import { setTimeout as sleep } from 'node:timers/promises';
import pLimit from 'p-limit';
import { probeKafka } from '../../brokers/kafka/cluster.ts';
import { Attempt } from '../../brokers/probe-attempt.ts';
import { probeBrokerSet } from '../../brokers/rocketmq/probe.ts';
import { connectorOf } from '../../brokers/rocketmq/requests.ts';
import { MasterSession } from '../../brokers/streams/master-session.ts';
import { probeStreams } from '../../brokers/streams/probe.ts';
import type { GroupKey } from '../../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { INSPECTION_LIMITS } from '../../core/topics/inspection/limits.ts';
import { type Probe, targetKey } from '../../core/topics/inspection/probes.ts';
import type { Job } from '../../core/topics/samples.ts';
import type { JobPorts } from '../job-ports.ts';
import type { ProbeTask } from '../node-side/inspection.ts';
import type { JobOutcome } from '../ports.ts';

type Target = Parameters<typeof targetKey>[0] & { run(attempt: Attempt): Promise<Result<unknown>> };

async function atGroup(
  { redis, self, clock, openConnection, node }: JobPorts,
  task: ProbeTask,
  key: GroupKey,
  attempt: Attempt,
): Promise<Result<unknown>> {
  if (redis === null)
    return refused('brokerUnreachable', `${self} has no \`redis\` section in its configuration.`);
  // A large round takes seconds, so the group is read only now.
  const group = await node.probedGroup(key);
  const state = { ...task.state, groups: new Map(group === null ? [] : [[key, group]]) };
  // The node was current when the round began. A probe that is over sends nothing more.
  const nodeApi = { state: () => state, status: () => ({ node: self }), isCurrent: () => !attempt.isOver };
  const session = await MasterSession.open(redis, { nodeApi, clock, openConnection }, key);
  return session.ok ? probeStreams(session.value, attempt).finally(() => session.value.close()) : session;
}

const targetsOf = (ports: JobPorts, task: ProbeTask): Target[] => [
  ...task.groups.map(
    ({ key, cluster, name }): Target => ({
      ...{ kind: 'streams', cluster, group: name },
      run: (attempt) => atGroup(ports, task, key, attempt),
    }),
  ),
  ...task.kafka.map((external): Target => {
    const [cluster = '', group = ''] = external.key.split('/');
    return {
      kind: 'kafka',
      cluster,
      group,
      run: (attempt) => probeKafka(external, (step) => attempt.timed(step)),
    };
  }),
  ...task.sets.map(
    ({ cluster, group, masterAddress }): Target => ({
      ...{ kind: 'rocketmq', cluster, group },
      run: async (attempt) =>
        masterAddress === null
          ? refused('notActive', `Broker set ${group} has no master at the moment.`)
          : connectorOf(ports, cluster)(masterAddress, (master) =>
              probeBrokerSet(master, group, ports.clock.now().wallMs, attempt),
            ),
    }),
  ),
];

async function probe({ clock, self }: JobPorts, target: Target): Promise<Probe> {
  const { probeTimeoutMs } = INSPECTION_LIMITS;
  const attempt = new Attempt(clock);
  const late = `${self} gets no answer from the master of ${target.group} within ${probeTimeoutMs / 1_000} s.`;
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<Result<never>>((resolve) => {
    timer = setTimeout(() => resolve(refused('timedOut', late)), probeTimeoutMs);
  });
  const done = await Promise.race([target.run(attempt), timeout]).finally(() => clearTimeout(timer));
  attempt.isOver = true;
  return {
    target: targetKey(target),
    tookMs: done.ok ? attempt.tookMs : null,
    // Redis appends the script's hash and line to an error, which tell an operator nothing.
    error: done.ok ? null : done.refusal.message.replace(/\.? script: \w{40}, on @user_script:\d+/, ''),
    isDryRun: attempt.isDryRun,
    usage: attempt.usage,
  };
}

/** The round succeeds even if its probes fail: their errors are its result. */
export async function runProbes(
  ports: JobPorts,
  _job: Extract<Job, { kind: 'probes' }>,
): Promise<JobOutcome> {
  const { probes: settings, node, self, clock } = ports;
  const task =
    settings.everyMs === null
      ? refused('notActive', `Probes are switched off in the configuration of ${self}.`)
      : await node.probeTask(settings.probesAllSets);
  if (!task.ok) return { finding: task, restMs: 0 };
  const { wallMs } = clock.now();
  const targets = targetsOf(ports, task.value);
  const { probesAtOnce, spacingMs, spreadMs } = INSPECTION_LIMITS;
  const apartMs = Math.min(spacingMs, spreadMs / targets.length);
  const inTurn = pLimit(probesAtOnce);
  const probes = await Promise.all(
    targets.map((target, nth) => sleep(nth * apartMs).then(() => inTurn(() => probe(ports, target)))),
  );
  return { finding: accepted({ kind: 'probes', wallMs, probes }), restMs: 0 };
}
