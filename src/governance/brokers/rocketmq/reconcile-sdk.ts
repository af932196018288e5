/**
 * One step of a master's reconciliation: it configures the topics and consumer groups that the SDK uses, as the gRPC
 * proxy needs them.
 */
import type { GroupName } from '../../../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../../core/primitives/refusal.ts';
import { pushTo } from '../../../core/routing/allocate.ts';
import { isRocketmqName } from '../../../core/state/tier/external-clusters.ts';
import type { AdminConnection, BrokerAdminRequest } from '../../../rocketmq/client/admin-connection.ts';
import { ADMIN_REQUEST } from '../../../rocketmq/wire/codes.ts';
import type { GroupConfig, ListedTopicConfig } from '../../../rocketmq/wire/messages/admin.ts';
import type { SdkReconciled } from '../../topics/samples.ts';
import type { HostedTopic, SdkTopic } from '../../topics/sdk-topics.ts';
import type { SetTask } from '../../topics/tasks.ts';
import {
  askEach,
  askForEach,
  readExtents,
  readGroups,
  readOffsets,
  readTopics,
  updateGroup,
  updateTopic,
} from './requests.ts';
import { hostedChange, refuseAbsent } from './topic-config.ts';

/**
 * The `retryMaxTimes` of the SDK's consumer groups. It is high because the SDK counts the attempts itself, and the
 * proxy must not make a dead letter before the SDK does.
 */
const BROKER_RETRIES = 10_000;

export type SdkPorts = {
  readonly topics: readonly SdkTopic[];
  /** Runs `work` at the master of another broker set. */
  atMasterOf<Value>(
    set: GroupName,
    work: (master: AdminConnection) => Promise<Result<Value>>,
  ): Promise<Result<Value>>;
};

type GroupTables = {
  readonly groups: ReadonlyMap<string, GroupConfig>;
  /** The committed offsets, by `topic@group` and then by queue id. */
  readonly offsets: ReadonlyMap<string, ReadonlyMap<string, number>>;
  readonly groupsWithOffsets: ReadonlySet<string | undefined>;
};

/**
 * The master's topics, groups and offsets. `adopted` names the groups that other clients used before the SDK, as an
 * earlier reconciliation found.
 */
type Known = GroupTables & {
  readonly topics: ReadonlyMap<string, ListedTopicConfig>;
  readonly adopted: ReadonlySet<string>;
};

/**
 * Reads the offsets first, because the tier writes a group's settings first. A group that the tier is just creating
 * then never appears with offsets but without settings, which would make it look adopted.
 */
async function readOffsetsThenGroups(master: AdminConnection): Promise<Result<GroupTables>> {
  const all = await readOffsets(master);
  if (!all.ok) return all;
  const groups = await readGroups(master);
  if (!groups.ok) return groups;
  const offsets = all.value.offsetTable;
  const groupsWithOffsets = new Set([...offsets.keys()].map((key) => key.split('@')[1]));
  return accepted({ groups: groups.value, offsets, groupsWithOffsets });
}

class SdkStep {
  readonly #master: AdminConnection;
  readonly #task: SetTask;
  readonly #ports: SdkPorts;
  readonly #known: Known;
  readonly #tablesBySet = new Map<GroupName, Promise<Result<GroupTables>>>();
  readonly #groupOutcomes = new Map<string, Result<unknown>>();
  readonly #adoptedGroups: string[] = [];

  constructor(master: AdminConnection, task: SetTask, ports: SdkPorts, known: Known) {
    this.#master = master;
    this.#task = task;
    this.#ports = ports;
    this.#known = known;
    this.#tablesBySet.set(task.set, Promise.resolve(accepted(known)));
  }

  async run(): Promise<SdkReconciled> {
    const byReader = new Map<string, SdkTopic[]>();
    for (const one of this.#ports.topics) for (const reader of one.readers) pushTo(byReader, reader, one);
    for (const [name, read] of byReader) this.#groupOutcomes.set(name, await this.#applyGroup(name, read));
    const topics: SdkReconciled['topics'][number][] = [];
    for (const one of this.#ports.topics) {
      const done = await this.#applyTopic(one);
      const { cluster, topic, readers } = one;
      topics.push({ cluster, topic, readers, problem: done.ok ? null : done.refusal.message });
    }
    return { topics, adoptedGroups: this.#adoptedGroups };
  }

  async #applyGroup(name: string, read: readonly SdkTopic[]): Promise<Result<unknown>> {
    if (!isRocketmqName(name))
      return refused('invalidRequest', `RocketMQ allows no dot in the name of consumer group ${name}.`);
    const isAdopted = await this.#isAdopted(name, new Set(read.flatMap(({ sets }) => sets)));
    if (!isAdopted.ok) return isAdopted;
    if (isAdopted.value) this.#adoptedGroups.push(name);
    const held = this.#known.groups.get(name);
    const wanted = {
      consumeMessageOrderly:
        read.some(({ isOrdered }) => isOrdered) || held?.['consumeMessageOrderly'] === true,
      // An adopted group keeps its `retryMaxTimes`, because its other clients rely on that setting to make dead
      // letters.
      ...(!isAdopted.value && { retryMaxTimes: BROKER_RETRIES }),
    };
    return Object.entries(wanted).every(([setting, value]) => held?.[setting] === value)
      ? accepted(null)
      : this.#master.ask(updateGroup(name, { consumeEnable: true, ...held, ...wanted }));
  }

  /**
   * Whether other clients used the group before the SDK. That is so if some master has an offset of the group, and no
   * master has the SDK's `retryMaxTimes` for it.
   */
  async #isAdopted(name: string, sets: ReadonlySet<GroupName>): Promise<Result<boolean>> {
    const isOwnIn = ({ groups }: GroupTables): boolean =>
      groups.get(name)?.['retryMaxTimes'] === BROKER_RETRIES;
    if (isOwnIn(this.#known)) return accepted(false);
    // Reuse the earlier finding instead of asking the other masters again. A master that is down would otherwise delay
    // every reconciliation of this set.
    if (this.#known.adopted.has(name)) return accepted(true);
    const tables = await askForEach(sets, (set) => this.#tablesOf(set));
    if (!tables.ok) return tables;
    const hasOffsets = tables.value.some(({ groupsWithOffsets }) => groupsWithOffsets.has(name));
    return accepted(hasOffsets && !tables.value.some(isOwnIn));
  }

  #tablesOf(set: GroupName): Promise<Result<GroupTables>> {
    const tables = this.#tablesBySet.get(set) ?? this.#ports.atMasterOf(set, readOffsetsThenGroups);
    this.#tablesBySet.set(set, tables);
    return tables;
  }

  async #applyTopic({ topic, sets, readers, hosted }: SdkTopic): Promise<Result<unknown>> {
    const refusedGroup = readers
      .map((name) => this.#groupOutcomes.get(name))
      .find((one) => one?.ok === false);
    if (!sets.includes(this.#task.set)) return refusedGroup ?? accepted(null);
    const queues = this.#known.topics.get(topic)?.readQueueNums ?? hosted?.queues;
    if (queues === undefined) return refuseAbsent(topic);
    const configured = hosted === null ? accepted(null) : await this.#configure(topic, hosted);
    if (!configured.ok) return configured;
    return refusedGroup ?? this.#commitFirstOffsets(topic, queues, readers);
  }

  async #configure(topic: string, { queues }: HostedTopic): Promise<Result<unknown>> {
    const held = this.#known.topics.get(topic);
    const change = hostedChange({ queues, isWritable: this.#isWritable(topic) }, held);
    const done = change === null ? accepted(null) : await this.#master.ask(updateTopic(topic, change));
    if (done.ok || !done.refusal.message.includes('MIXED')) return done;
    // If the broker refuses the message type MIXED, send the permission without it, so that the topic can still be
    // closed and reopened.
    if (held !== undefined && change !== null && held.perm !== change.perm)
      await this.#master.ask(updateTopic(topic, { ...change, attributes: null }));
    return refused(
      'brokerRefused',
      `${done.refusal.message} Give the set's brokers enableMixedMessageType=true.`,
    );
  }

  /**
   * Declarations in several clusters can name the same topic on this master. They are combined into one permission, or
   * they would open and close the topic alternately.
   */
  #isWritable(name: string): HostedTopic['isWritable'] {
    const { set, declaredTopics } = this.#task;
    const wishes = this.#ports.topics.flatMap(({ topic, sets, hosted }) =>
      topic === name && sets.includes(set) && hosted !== null ? [hosted.isWritable] : [],
    );
    const isDecidedElsewhere = wishes.includes(null) || declaredTopics.some((one) => one.name === name);
    return isDecidedElsewhere ? null : !wishes.includes(false);
  }

  /**
   * Commits the oldest offset for each group that has no offset yet. Otherwise a POP consumer would begin at the newest
   * message.
   */
  async #commitFirstOffsets(
    topic: string,
    queues: number,
    readers: readonly string[],
  ): Promise<Result<unknown>> {
    const lackingIn = (queueId: number): string[] =>
      readers.filter((name) => !this.#known.offsets.get(`${topic}@${name}`)?.has(String(queueId)));
    const queueIds = Array.from({ length: queues }, (_, queueId) => queueId);
    if (queueIds.every((queueId) => lackingIn(queueId).length === 0)) return accepted(null);
    const extents = await readExtents(this.#master, topic);
    if (!extents.ok) return extents;
    const commits = [...extents.value].flatMap(([queueId, { minOffset }]) =>
      lackingIn(queueId).map(
        (consumerGroup): BrokerAdminRequest => ({
          code: ADMIN_REQUEST.updateConsumerOffset,
          fields: { topic, consumerGroup, queueId, commitOffset: minOffset },
        }),
      ),
    );
    return askEach(this.#master, commits);
  }
}

/**
 * Reconciles the SDK's topics and groups at one master. It reads their settings again, because an update replaces all
 * settings of a topic or group, and stale values would undo the reconciliation's earlier steps.
 */
export async function reconcileSdkTopics(
  master: AdminConnection,
  task: SetTask,
  ports: SdkPorts,
  adoptedGroups: readonly string[],
): Promise<SdkReconciled> {
  if (ports.topics.length === 0) return { topics: [], adoptedGroups: [] };
  const failed = (problem: string): SdkReconciled => ({
    topics: ports.topics.map(({ cluster, topic, readers }) => ({ cluster, topic, readers, problem })),
    adoptedGroups,
  });
  const [topics, tables] = await Promise.all([readTopics(master), readOffsetsThenGroups(master)]);
  if (!topics.ok) return failed(topics.refusal.message);
  if (!tables.ok) return failed(tables.refusal.message);
  const known = { ...tables.value, topics: topics.value, adopted: new Set(adoptedGroups) };
  return new SdkStep(master, task, ports, known).run();
}
