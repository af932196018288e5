import type { AlertFinding } from '../../core/alerts/board.ts';
import { aboutGroup } from '../../core/alerts/subject.ts';
import { splitAddress } from '../../core/primitives/address.ts';
import type { GroupKey } from '../../core/primitives/identifiers.ts';
import { keyParts } from '../../core/primitives/identifiers.ts';
import { resolver } from '../../net/outbound/resolver.ts';
import type { ExternalTask } from '../brokers/host.ts';
import { EXTERNAL_LIMITS, type ReplicaHealth, type TopicBroker } from '../brokers/port.ts';
import { forecastReplicas, type ReplicaLayout } from '../topics/replica-layout.ts';
import { sampleJobOf } from '../topics/samples.ts';
import type { Feature, FeaturePorts } from './feature.ts';
import type { ExternalViews } from './governance-port.ts';
import type { Provisioning } from './provisioning.ts';
import { isDoneWithin } from './shared-results.ts';

const takesConnections = (address: string): Promise<boolean> =>
  new Promise((resolve) => {
    const { host, port } = splitAddress(address);
    const socket = resolver.dial({ host, port: Number(port) }).setTimeout(EXTERNAL_LIMITS.requestTimeoutMs);
    const end = (isOpen: boolean): void => {
      socket.destroy();
      resolve(isOpen);
    };
    socket
      .once('connect', () => end(true))
      .once('timeout', () => end(false))
      .once('error', () => end(false));
  });

/** `layout` is absent for a cluster whose replicas the tier watches itself. */
type Health = {
  readonly answering: number;
  readonly problems: readonly string[];
  readonly layout?: ReplicaLayout | undefined;
  readonly brokers?: readonly string[] | undefined;
};

const unreadLayout = ({ topics }: ExternalTask, problem: string): ReplicaLayout => ({
  topics: topics.map(({ name }) => ({ topic: name, problem })),
  controllers: { problem },
  whyNotSpread: problem,
});

/**
 * Adds the topics that were declared after the last check, marked as not read yet, so that a forecast does not silently
 * omit them.
 */
function withNewTopics(layout: ReplicaLayout, task: ExternalTask): ReplicaLayout {
  const checked = new Set(layout.topics.map(({ topic }) => topic));
  const { topics } = unreadLayout(task, 'It has just been declared. Ask again in a few seconds.');
  return { ...layout, topics: [...layout.topics, ...topics.filter(({ topic }) => !checked.has(topic))] };
}

async function healthOf(
  broker: TopicBroker,
  task: ExternalTask,
): Promise<Health & Pick<ReplicaHealth, 'waiting'>> {
  const { kind, key, addresses } = task.external;
  const answers = await Promise.all(addresses.map(({ address }) => takesConnections(address)));
  const silent = addresses
    .filter((_, at) => !answers[at])
    .map(({ address, idc }) => `${address} in ${idc} takes no connection.`);
  const reach = { answering: answers.length - silent.length, problems: silent, waiting: [] };
  if (broker.replicaHealth === undefined) return reach;
  if (reach.answering === 0)
    return { ...reach, layout: unreadLayout(task, 'No declared address takes a connection.') };
  const replicas = await broker.replicaHealth({ kind, ...keyParts(key) });
  if (replicas.ok) return { ...reach, ...replicas.value, problems: [...silent, ...replicas.value.problems] };
  const { message } = replicas.refusal;
  return { ...reach, problems: [...silent, message], layout: unreadLayout(task, message) };
}

export class ExternalWatch implements Feature {
  readonly views: ExternalViews = {
    externalProblems: async ({ keys }) => {
      await this.#refresh(keys);
      return keys.map((key) => [...(this.#health.get(key)?.problems ?? [])]);
    },
    whyNotSpread: async ({ keys }) =>
      (await this.#layoutsOf(keys)).map((layout) => layout?.whyNotSpread ?? null),
    kafkaForecasts: async ({ idc, limit }) => {
      const tasks = (await this.#ports.node.externalTasks(null)).filter(({ topics }) => topics.length > 0);
      const layouts = await this.#layoutsOf(tasks.map(({ external }) => external.key));
      return tasks.flatMap((task, at) => {
        const { cluster, group: name } = keyParts(task.external.key);
        const layout = layouts[at];
        return layout === undefined
          ? []
          : { cluster, name, ...forecastReplicas(withNewTopics(layout, task), idc, limit) };
      });
    },
  };
  readonly #ports: FeaturePorts;
  readonly #provisioning: Pick<Provisioning, 'problemsAt'>;
  #health = new Map<GroupKey, Health>();
  #checkedMs = Number.NEGATIVE_INFINITY;
  #checking: Promise<void> | null = null;
  #mayBeRaised = true;

  constructor(ports: FeaturePorts, provisioning: Pick<Provisioning, 'problemsAt'>) {
    this.#ports = ports;
    this.#provisioning = provisioning;
  }

  async tick(isLeader: boolean): Promise<void> {
    this.#mayBeRaised ||= !isLeader;
    if (this.#nowMs() - this.#checkedMs < EXTERNAL_LIMITS.checkEveryMs) return;
    const before = this.#health;
    await this.#check();
    if (!isLeader) return;
    // Raise no alert if the previous check found no problem, because a single failed check may only be a broker's
    // restart.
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

  /** Returns how many of the cluster's declared addresses accepted a connection at the last check. */
  answering(key: GroupKey): number {
    return this.#health.get(key)?.answering ?? 0;
  }

  /** Returns the addresses of the brokers that the cluster has listed at the last check. */
  brokersOf(key: GroupKey): readonly string[] {
    return this.#health.get(key)?.brokers ?? [];
  }

  async #refresh(keys: readonly GroupKey[]): Promise<void> {
    const isAnyNew = (): boolean => keys.some((key) => !this.#health.has(key));
    if (this.#nowMs() - this.#checkedMs > EXTERNAL_LIMITS.retryEveryMs || isAnyNew()) await this.#check();
    // A check that was under way may have begun before the cluster was declared.
    if (isAnyNew()) await this.#check();
  }

  async #layoutsOf(keys: readonly GroupKey[]): Promise<Health['layout'][]> {
    const refreshing = this.#refresh(keys);
    await (keys.every((key) => this.#health.has(key))
      ? isDoneWithin(refreshing, EXTERNAL_LIMITS.checkWaitMs)
      : refreshing);
    return keys.map((key) => this.#health.get(key)?.layout);
  }

  #check(): Promise<void> {
    this.#checking ??= this.#checkAll().finally(() => {
      this.#checking = null;
      this.#checkedMs = this.#nowMs();
    });
    return this.#checking;
  }

  async #checkAll(): Promise<void> {
    const check = async (task: ExternalTask) => {
      const { answering, problems, waiting, layout, brokers } = await this.#ports.withBrokers((brokerOf) =>
        healthOf(brokerOf(task.external.kind), task),
      );
      const ofTopic = this.#provisioning.problemsAt(task.external.key);
      // Every node can see that a topic cannot be created for lack of brokers (`waiting`). Only the leader knows of
      // other provisioning failures (`ofTopic`).
      const unready = [...waiting, ...ofTopic, ...(problems.length === 0 ? this.#unsampled(task) : [])].slice(
        0,
        1,
      );
      return [
        task.external.key,
        { answering, layout, brokers, problems: [...problems, ...unready] },
      ] as const;
    };
    this.#health = new Map(await Promise.all((await this.#ports.node.externalTasks(null)).map(check)));
  }

  #unsampled({ external, topics }: ExternalTask): string[] {
    const { cluster, group } = keyParts(external.key);
    const { finding } =
      this.#ports.results.outcomeOf(
        sampleJobOf({ kind: external.kind, cluster, group: external.brokerSet ?? group }),
      ) ?? {};
    if (finding === undefined || topics.length === 0) return [];
    if (!finding.ok) return [`No topic can be sampled. ${finding.refusal.message}`];
    const failed = ('failed' in finding.value && finding.value.failed) || [];
    const [first, ...others] = failed.filter(({ topic }) => topics.some(({ name }) => name === topic));
    const more = others.length === 0 ? '' : ` and ${others.length} more`;
    return first === undefined ? [] : [`Topic ${first.topic}${more} cannot be sampled. ${first.problem}`];
  }

  #nowMs(): number {
    return this.#ports.brokers.clock.now().monotonicMs;
  }
}
