/** Watches the external clusters: which addresses answer, which partitions lack replicas, and the topics' positions. */
import { connect } from 'node:net';
import { type ReplicaHealth, replicaHealth } from '../../brokers/kafka/cluster.ts';
import { EXTERNAL_LIMITS, type SampledTopic } from '../../brokers/port.ts';
import { askForEach } from '../../brokers/rocketmq/requests.ts';
import type { AlertFinding } from '../../core/alerts/board.ts';
import { aboutGroup } from '../../core/alerts/subject.ts';
import { splitAddress } from '../../core/primitives/address.ts';
import type { GroupKey } from '../../core/primitives/identifiers.ts';
import { accepted, type Result } from '../../core/primitives/refusal.ts';
import type { QueuesSample } from '../../core/topics/samples.ts';
import type { Feature, FeaturePorts } from '../feature.ts';
import type { ExternalViews } from '../governance-port.ts';
import type { JobPorts } from '../job-ports.ts';
import type { ExternalTask } from '../node-side/external.ts';
import type { HostedTopics } from './hosted-topics.ts';
import { brokerOf, hostedOn } from './sides.ts';

/**
 * A topic that the leader has not made yet is left out. A topic that fails is listed with its problem, and the sample as a
 * whole fails only if no topic can be read.
 */
export async function sampleExternal(
  ports: JobPorts,
  { external, topics }: ExternalTask,
): Promise<Result<QueuesSample>> {
  const broker = brokerOf(external, { node: ports.node, brokers: ports });
  const made = topics.filter(({ readers }) => readers !== undefined);
  const giveUpMs = ports.clock.now().monotonicMs + EXTERNAL_LIMITS.silentClusterMs;
  const sampled: SampledTopic[] = [];
  const failed: { topic: string; problem: string }[] = [];
  const asked = await askForEach(made, async (topic) => {
    const hosted = hostedOn(external.key, topic, topic.readers?.map(({ name }) => name) ?? []);
    const one = await broker.sample(hosted, ports.mayReadMessages(ports.self));
    if (one.ok) return accepted(sampled.push(one.value));
    failed.push({ topic: topic.name, problem: one.refusal.message });
    const isSilent = sampled.length === 0 && ports.clock.now().monotonicMs > giveUpMs;
    return isSilent || failed.length === made.length ? one : accepted(0);
  });
  return asked.ok
    ? accepted({
        kind: 'queues',
        external: external.kind,
        master: external.key,
        idc: null,
        topics: sampled,
        failed,
      })
    : asked;
}

const takesConnections = (address: string): Promise<boolean> =>
  new Promise((resolve) => {
    const { host, port } = splitAddress(address);
    const socket = connect({ host, port: Number(port), timeout: EXTERNAL_LIMITS.requestTimeoutMs });
    const end = (isOpen: boolean): void => {
      socket.destroy();
      resolve(isOpen);
    };
    socket
      .once('connect', () => end(true))
      .once('timeout', () => end(false))
      .once('error', () => end(false));
  });

type Health = { readonly answering: number; readonly problems: readonly string[] };

async function healthOf({ external, topics }: ExternalTask): Promise<Health & ReplicaHealth> {
  const answers = await Promise.all(external.addresses.map(({ address }) => takesConnections(address)));
  const silent = external.addresses
    .filter((_, at) => !answers[at])
    .map(({ address, idc }) => `${address} in ${idc} takes no connection.`);
  const answering = answers.length - silent.length;
  if (external.kind !== 'kafka' || answering === 0) return { answering, problems: silent, waiting: [] };
  const replicas = await replicaHealth(external, topics);
  const { problems, waiting } = replicas.ok
    ? replicas.value
    : { problems: [replicas.refusal.message], waiting: [] };
  return { answering, problems: [...silent, ...problems], waiting };
}

export class ExternalWatch implements Feature {
  readonly views: ExternalViews = {
    externalProblems: async ({ keys }) => {
      if (
        this.#nowMs() - this.#checkedMs > EXTERNAL_LIMITS.retryEveryMs ||
        keys.some((key) => !this.#health.has(key))
      )
        await this.#check();
      return keys.map((key) => [...(this.#health.get(key)?.problems ?? [])]);
    },
  };
  readonly #ports: FeaturePorts;
  readonly #hosted: Pick<HostedTopics, 'problems'>;
  #health = new Map<GroupKey, Health>();
  #checkedMs = Number.NEGATIVE_INFINITY;
  #checking: Promise<void> | null = null;
  #mayBeRaised = true;

  constructor(ports: FeaturePorts, hosted: Pick<HostedTopics, 'problems'>) {
    this.#ports = ports;
    this.#hosted = hosted;
  }

  async tick(isLeader: boolean): Promise<void> {
    this.#mayBeRaised ||= !isLeader;
    if (this.#nowMs() - this.#checkedMs < EXTERNAL_LIMITS.checkEveryMs) return;
    const before = this.#health;
    await this.#check();
    if (!isLeader) return;
    // One failed check may be a broker's restart.
    const alerts = [...this.#health].flatMap(([key, { problems }]): AlertFinding[] =>
      problems.length === 0 || before.get(key)?.problems.length === 0
        ? []
        : [
            {
              name: 'externalClusterDegraded',
              subject: aboutGroup(key),
              message: `${key}: ${problems.join(' ')}`,
            },
          ],
    );
    if (alerts.length > 0 || this.#mayBeRaised)
      await this.#ports.node.setAlerts(['externalClusterDegraded'], alerts);
    this.#mayBeRaised = alerts.length > 0;
  }

  /** The declared addresses that took a connection at the last check. */
  answering(key: GroupKey): number {
    return this.#health.get(key)?.answering ?? 0;
  }

  #check(): Promise<void> {
    this.#checking ??= this.#checkAll().finally(() => {
      [this.#checking, this.#checkedMs] = [null, this.#nowMs()];
    });
    return this.#checking;
  }

  async #checkAll(): Promise<void> {
    const unmade = this.#hosted.problems();
    const check = async (task: ExternalTask) => {
      const { answering, problems, waiting } = await healthOf(task);
      const ofTopic = task.topics.flatMap(({ cluster, name }) =>
        unmade.has(`${cluster}/${name}`)
          ? `Topic ${name} is not as declared: ${unmade.get(`${cluster}/${name}`)}`
          : [],
      );
      // Every node sees that a topic waits for brokers. Only the leader knows of other failures to create one.
      const unready = [...waiting, ...ofTopic, ...(problems.length === 0 ? this.#unsampled(task) : [])].slice(
        0,
        1,
      );
      return [task.external.key, { answering, problems: [...problems, ...unready] }] as const;
    };
    this.#health = new Map(await Promise.all((await this.#ports.node.externalTasks(null)).map(check)));
  }

  #unsampled({ external, topics }: ExternalTask): string[] {
    const { finding } = this.#ports.results.outcomeOf({ kind: 'queues', group: external.key }) ?? {};
    if (finding === undefined || topics.length === 0) return [];
    if (!finding.ok) return [`No topic can be sampled. ${finding.refusal.message}`];
    const [first, ...others] = (finding.value.kind === 'queues' && finding.value.failed) || [];
    const more = others.length === 0 ? '' : ` and ${others.length} more`;
    return first === undefined ? [] : [`Topic ${first.topic}${more} cannot be sampled. ${first.problem}`];
  }

  #nowMs(): number {
    return this.#ports.brokers.clock.now().monotonicMs;
  }
}
