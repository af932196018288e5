/** The step of a master's reconciliation that gives the SDK's topics and consumer groups the form that the gRPC proxy needs. */
import type { GroupName } from '../../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { pushTo } from '../../core/routing/allocate.ts';
import { isRocketmqName } from '../../core/state/tier/external-clusters.ts';
import type { SdkReconciled } from '../../core/topics/samples.ts';
import type { HostedTopic, SdkTopic } from '../../core/topics/sdk-topics.ts';
import type { SetTask } from '../../core/topics/tasks.ts';
import type { AdminConnection, AdminRequest } from '../../rocketmq/client/admin-connection.ts';
import { ADMIN_REQUEST } from '../../rocketmq/wire/codes.ts';
import type { GroupConfig, TopicConfig } from '../../rocketmq/wire/messages/admin.ts';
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

/** The SDK counts the attempts, and the proxy must not make dead letters before it does. */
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
  /** By `topic@group`, and then by queue id. */
  readonly offsets: ReadonlyMap<string, ReadonlyMap<string, number>>;
  readonly groupsWithOffsets: ReadonlySet<string | undefined>;
};

/** What the master holds, and which groups an earlier reconciliation has found to be adopted. */
type Known = GroupTables & {
  readonly topics: ReadonlyMap<string, TopicConfig>;
  readonly adopted: ReadonlySet<string>;
};

/** The tier writes a group's settings before its offsets. Reading in the other order never shows those offsets alone. */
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
      // The clients that used the group first make their dead letters by `retryMaxTimes`, so it stays.
      ...(!isAdopted.value && { retryMaxTimes: BROKER_RETRIES }),
    };
    return Object.entries(wanted).every(([setting, value]) => held?.[setting] === value)
      ? accepted(null)
      : this.#master.ask(updateGroup(name, { consumeEnable: true, ...held, ...wanted }));
  }

  /** Other clients have used a group first if it has an offset at some master, and the SDK's `retryMaxTimes` at none. */
  async #isAdopted(name: string, sets: ReadonlySet<GroupName>): Promise<Result<boolean>> {
    const isOwnIn = ({ groups }: GroupTables): boolean =>
      groups.get(name)?.['retryMaxTimes'] === BROKER_RETRIES;
    if (isOwnIn(this.#known)) return accepted(false);
    // Other masters are asked only once, because one that is down would delay every reconciliation of this one.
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
    // A broker that refuses the type must still close and reopen the topic.
    if (held !== undefined && change !== null && held.perm !== change.perm)
      await this.#master.ask(updateTopic(topic, { ...change, attributes: null }));
    return refused(
      'brokerRefused',
      `${done.refusal.message} Give the set's brokers enableMixedMessageType=true.`,
    );
  }

  /** Declarations in several clusters can name one topic of this master. They must not open and close it in turns. */
  #isWritable(name: string): HostedTopic['isWritable'] {
    const { set, declaredTopics } = this.#task;
    const wishes = this.#ports.topics.flatMap(({ topic, sets, hosted }) =>
      topic === name && sets.includes(set) && hosted !== null ? [hosted.isWritable] : [],
    );
    const isDecidedElsewhere = wishes.includes(null) || declaredTopics.some((one) => one.name === name);
    return isDecidedElsewhere ? null : !wishes.includes(false);
  }

  /** Without an offset, a POP consumer would begin at the newest message. */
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
        (consumerGroup): AdminRequest => ({
          code: ADMIN_REQUEST.updateConsumerOffset,
          fields: { topic, consumerGroup, queueId, commitOffset: minOffset },
        }),
      ),
    );
    return askEach(this.#master, commits);
  }
}

/** It reads the master anew, because a write replaces a whole record, and would undo the earlier steps' changes. */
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
