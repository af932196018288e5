/**
 * Applies to a RocketMQ master what is declared in pollux: topics, consumer groups and pauses. A newly elected master
 * also gets the topics that are in the routes but that it had not copied yet. It holds their messages, and nobody can
 * read them until it has the topic.
 *
 * A write replaces the whole record of a topic or group, so two writers would undo each other's changes. Therefore others
 * ask for this job instead of writing. Only a move or a change of queues sets its own topic, while it runs.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { LIMITS } from '../../../core/primitives/limits.ts';
import { accepted, type Result } from '../../../core/primitives/refusal.ts';
import type { Command } from '../../../core/state/command.ts';
import { RETRY_PREFIX } from '../../../core/state/rocketmq/topic-queries.ts';
import type { AdminConnection, BrokerAdminRequest } from '../../../rocketmq/client/admin-connection.ts';
import { ADMIN_REQUEST } from '../../../rocketmq/wire/codes.ts';
import type { GroupConfig, ListedTopicConfig } from '../../../rocketmq/wire/messages/admin.ts';
import { GOVERNANCE_LIMITS } from '../../topics/limits.ts';
import type { Reconciled, SdkReconciled, TopicTraits } from '../../topics/samples.ts';
import type { SetTask } from '../../topics/tasks.ts';
import { readPermissionsBack } from './permissions.ts';
import { reconcileSdkTopics, type SdkPorts } from './reconcile-sdk.ts';
import { recordSettings } from './record-settings.ts';
import { askEach, type Connect, readGroups, readTopics, updateGroup, updateTopic } from './requests.ts';
import { copyOffsetsForSlaves } from './slave-copy.ts';
import { declaredChange, PLAIN_TOPIC, withMixedType } from './topic-config.ts';

export type ReconcilePorts = {
  readonly connect: Connect;
  readonly propose: (command: Command) => Promise<Result<unknown>>;
  /** The previous result, from any node and for any master of the set. */
  readonly before: Reconciled | null;
  /** Reads the task again, from the node's newest state. */
  readonly currentTask: () => Promise<Result<SetTask>>;
  readonly wallMs: number;
  readonly sdk: SdkPorts;
};

/** `mqadmin deleteTopic` deletes a topic at the masters first, and normally from the routes within this time. */
const DELETION_MS = 1_000;

type Topics = ReadonlyMap<string, ListedTopicConfig>;

/**
 * Of the topics that are in the routes but missing on the master, returns those that it had not yet copied when it was
 * elected. The others count as deleted by an operator.
 */
function lostByElection(
  { election }: SetTask,
  missing: readonly string[],
  before: Reconciled | null,
): string[] {
  if (election === null) return [];
  if (before === null) return election.isRecent ? [...missing] : [];
  const deleted = new Set(before.deletedTopics);
  const restored = new Set(before.restoredTopics);
  // A broker that was still a slave may have dropped a restored topic again, when it last copied from the old
  // master.
  return missing.filter((topic) =>
    before.masterEpoch === election.masterEpoch ? restored.has(topic) : !deleted.has(topic),
  );
}

const isOrdered = ({ order, attributes }: TopicTraits): boolean =>
  order || attributes['message.type'] === 'FIFO';

function traitsOf(
  { topics }: SetTask,
  held: Topics,
  earlier: ReadonlyMap<string, TopicTraits>,
): TopicTraits[] {
  return [...topics.keys()].flatMap((topic) => {
    const { order = false, attributes = null } = held.get(topic) ?? earlier.get(topic) ?? {};
    return order || Object.keys(attributes ?? {}).length > 0
      ? { topic, order, attributes: attributes ?? {} }
      : [];
  });
}

class Reconciler {
  readonly #master: AdminConnection;
  readonly #task: SetTask;
  readonly #ports: ReconcilePorts;
  readonly #refusals: { readonly name: string; readonly message: string }[] = [];

  constructor(master: AdminConnection, task: SetTask, ports: ReconcilePorts) {
    this.#master = master;
    this.#task = task;
    this.#ports = ports;
  }

  async reconcile(): Promise<Result<Reconciled>> {
    const { topics, declaredTopics, removedTopics, election } = this.#task;
    // Pauses first, because consumers keep reading until the master has them.
    const groups = await this.#applyGroups();
    if (!groups.ok) return groups;
    const held = await readTopics(this.#master);
    if (!held.ok) return held;
    const removed = new Set(removedTopics);
    const missing = [...topics.keys()].filter((topic) => !held.value.has(topic) && !removed.has(topic));
    const suspected = lostByElection(this.#task, missing, this.#ports.before);
    const lost = await this.#stillLost(suspected);
    if (!lost.ok) return lost;
    const restoredTopics = lost.value;
    const earlier = new Map(this.#ports.before?.traits.map((one) => [one.topic, one]));
    await this.#restore(restoredTopics, earlier);
    const settings = await this.#readSettings();
    const takesMixed = this.#task.hasProxies && /^enableMixedMessageType=true$/m.test(settings);
    for (const declared of declaredTopics) {
      const config = held.value.get(declared.name);
      const change = declaredChange(takesMixed ? withMixedType(declared, config) : declared, config);
      if (change !== null) await this.#change('Topic', declared.name, updateTopic(declared.name, change));
    }
    await this.#remove(removedTopics.slice(0, LIMITS.topicsPerNote));
    const adoptedGroups = this.#ports.before?.sdk.adoptedGroups ?? [];
    const sdk = await reconcileSdkTopics(this.#master, this.#task, this.#ports.sdk, adoptedGroups);
    const closedTopics = await this.#readBack(held.value, sdk);
    if (!closedTopics.ok) return closedTopics;
    const traits = traitsOf(this.#task, held.value, earlier);
    await this.#noteOrdered(traits);
    // Both steps ask the slaves. They run together, so that a silent slave costs one timeout.
    await Promise.all([
      recordSettings(this.#task, settings, this.#ports),
      copyOffsetsForSlaves(this.#ports.connect, this.#master, this.#task.slaveAddresses),
    ]);
    return accepted({
      kind: 'reconcile',
      masterEpoch: election?.masterEpoch ?? null,
      restoredTopics,
      traits,
      sdk,
      closedTopics: closedTopics.value,
      deletedTopics: missing.filter((topic) => !suspected.includes(topic)),
      problems: this.#refusals.slice(0, GOVERNANCE_LIMITS.problemsNamed).map(({ message }) => message),
      refusals: this.#refusals,
    });
  }

  /**
   * Looks a second time at topics that seem lost. A topic that `mqadmin` is deleting is also in the routes and missing on
   * the master, and restoring it would undo the deletion.
   */
  async #stillLost(topics: readonly string[]): Promise<Result<string[]>> {
    if (topics.length === 0) return accepted([]);
    await sleep(DELETION_MS);
    // The routes are read last, so that a topic which is deleted between the two reads does not count as lost.
    const held = await readTopics(this.#master);
    if (!held.ok) return held;
    const task = await this.#ports.currentTask();
    if (!task.ok) return task;
    const removed = new Set(task.value.removedTopics);
    return accepted(
      topics.filter((topic) => !held.value.has(topic) && task.value.topics.has(topic) && !removed.has(topic)),
    );
  }

  async #readBack(held: Topics, sdk: SdkReconciled): Promise<Result<Reconciled['closedTopics']>> {
    const { before, wallMs } = this.#ports;
    const sdkTopics = this.#ports.sdk.topics;
    const read = await readPermissionsBack(this.#master, {
      task: this.#task,
      sdkTopics,
      held,
      before,
      wallMs,
    });
    if (!read.ok) return read;
    const isReported = (name: string): boolean =>
      this.#refusals.some((one) => one.name === name) ||
      sdk.topics.some(({ topic, problem }) => topic === name && problem !== null);
    this.#refusals.push(...read.value.refusals.filter(({ name }) => !isReported(name)));
    return accepted(read.value.closedTopics);
  }

  async #change(
    noun: 'Topic' | 'Consumer group',
    name: string,
    request: BrokerAdminRequest,
  ): Promise<boolean> {
    const done = await this.#master.ask(request);
    if (!done.ok) this.#refusals.push({ name, message: `${noun} ${name}: ${done.refusal.message}` });
    return done.ok;
  }

  /**
   * Also sends the changes to the slaves, which copy from their master only every 12 s and may be elected
   * sooner. A slave that fails here still gets them with its next copy.
   */
  async #tellSlaves(requests: readonly BrokerAdminRequest[]): Promise<void> {
    if (requests.length === 0) return;
    const tell = (slave: AdminConnection): Promise<Result<unknown>> => askEach(slave, requests);
    await Promise.all(this.#task.slaveAddresses.map((address) => this.#ports.connect(address, tell)));
  }

  async #applyGroups(): Promise<Result<null>> {
    const { declaredGroups } = this.#task;
    const held =
      declaredGroups.length === 0 ? accepted(new Map<string, GroupConfig>()) : await readGroups(this.#master);
    if (!held.ok) return held;
    const taken: BrokerAdminRequest[] = [];
    for (const { name, mayConsume } of declaredGroups) {
      const config = held.value.get(name);
      const consumeEnable = mayConsume ?? config?.consumeEnable ?? true;
      if (config?.consumeEnable === consumeEnable) continue;
      const request = updateGroup(name, { ...config, consumeEnable });
      if (await this.#change('Consumer group', name, request)) taken.push(request);
    }
    await this.#tellSlaves(taken);
    return accepted(null);
  }

  async #restore(topics: readonly string[], earlier: ReadonlyMap<string, TopicTraits>): Promise<void> {
    const created: string[] = [];
    for (const topic of topics) {
      const {
        readQueues = 0,
        writeQueues = 0,
        permission = 0,
        sysFlag = 0,
      } = this.#task.topics.get(topic) ?? {};
      const { order = false, attributes = null } = earlier.get(topic) ?? {};
      const queues = { readQueueNums: readQueues, writeQueueNums: writeQueues, perm: permission };
      const request = updateTopic(topic, {
        ...PLAIN_TOPIC,
        ...queues,
        topicSysFlag: sysFlag,
        order,
        attributes,
      });
      if (await this.#change('Topic', topic, request)) created.push(topic);
    }
    const recordId = this.#task.election?.recordId ?? null;
    if (created.length === 0 || recordId === null) return;
    const detail = `the new master had not copied these topics, and got them from the routes: ${created.join(', ')}`;
    const step = {
      step: 'topicsRestored',
      detail: detail.slice(0, LIMITS.textCharacters),
      wallMs: this.#ports.wallMs,
    };
    await this.#ports.propose({ type: 'brokerSet.addStep', recordId, ...step });
  }

  async #remove(topics: readonly string[]): Promise<void> {
    const requestOf = (topic: string): BrokerAdminRequest => ({
      code: ADMIN_REQUEST.deleteTopic,
      fields: { topic },
    });
    const deleted: string[] = [];
    for (const topic of topics) {
      const done = await this.#master.ask(requestOf(topic));
      // A broker without its timer wheel deletes the topic, and then answers with a NullPointerException.
      const held = done.ok ? null : await readTopics(this.#master);
      if (done.ok || (held?.ok && !held.value.has(topic))) deleted.push(topic);
      else this.#refusals.push({ name: topic, message: `Topic ${topic}: ${done.refusal.message}` });
    }
    if (deleted.length === 0) return;
    await this.#tellSlaves(deleted.map(requestOf));
    await this.#ports.propose({ type: 'rocketmqTopic.noteRemoved', set: this.#task.set, topics: deleted });
  }

  /**
   * Records in the replicated state which topics are ordered, because pollux does not take that from the brokers'
   * registrations. Retry topics are skipped: brokers mark them as ordered too, but pollux never redirects their
   * producers anyway.
   */
  async #noteOrdered(traits: readonly TopicTraits[]): Promise<void> {
    const { set, orderedTopics: noted } = this.#task;
    const found = new Set(
      traits.filter((one) => isOrdered(one) && !one.topic.startsWith(RETRY_PREFIX)).map(({ topic }) => topic),
    );
    const changes = [
      [true, [...found].filter((topic) => !noted.has(topic))],
      [false, [...noted].filter((topic) => !found.has(topic))],
    ] as const;
    for (const [isOrdered, all] of changes) {
      for (let from = 0; from < all.length; from += LIMITS.topicsPerNote) {
        const topics = all.slice(from, from + LIMITS.topicsPerNote);
        await this.#ports.propose({ type: 'rocketmqTopic.noteOrdered', set, topics, isOrdered });
      }
    }
  }

  /**
   * Reads the broker's configuration as text, which is empty if pollux's account may not read it. The text contains the
   * broker's secrets, so it must not be stored.
   */
  async #readSettings(): Promise<string> {
    const { election, hasProxies } = this.#task;
    const config =
      election !== null || hasProxies
        ? await this.#master.ask({ code: ADMIN_REQUEST.getBrokerConfig })
        : null;
    return config?.ok ? config.value.toString() : '';
  }
}

export const reconcileSet = (
  master: AdminConnection,
  task: SetTask,
  ports: ReconcilePorts,
): Promise<Result<Reconciled>> => new Reconciler(master, task, ports).reconcile();
