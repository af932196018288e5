/** Samples the topics, consumer groups and producers of one RocketMQ master. It only reads. */

import { isLostMember } from '../../../core/alerts/idc-losses.ts';
import type { ClockPort } from '../../../core/node/ports.ts';
import { abridgedName } from '../../../core/primitives/bounded-text.ts';
import { groupName, type SiteName } from '../../../core/primitives/identifiers.ts';
import { LIMITS } from '../../../core/primitives/limits.ts';
import { countFrom } from '../../../core/primitives/offset-sets.ts';
import { accepted, type Result, refused } from '../../../core/primitives/refusal.ts';
import { pushTo } from '../../../core/routing/allocate.ts';
import { DEAD_LETTER_PREFIX, RETRY_PREFIX } from '../../../core/state/rocketmq/topic-queries.ts';
import type { Holder } from '../../../core/state/topic-view.ts';
import type { AdminConnection } from '../../../rocketmq/client/admin-connection.ts';
import { ADMIN_REQUEST, RESPONSE } from '../../../rocketmq/wire/codes.ts';
import {
  clientVersionText,
  consumeStatsSchema,
  runningInfoSchema,
  timeSpansSchema,
} from '../../../rocketmq/wire/messages/admin.ts';
import { GOVERNANCE_LIMITS } from '../../topics/limits.ts';
import { reportGuard, withStability } from '../../topics/report-safety.ts';
import type {
  Aged,
  MemberReport,
  SampledGroup,
  SampledQueue,
  SetSample,
  TopicTraffic,
} from '../../topics/samples.ts';
import type { SetTask } from '../../topics/tasks.ts';
import type { BrokerHost } from '../host.ts';
import type { Sampled, SampleOrder } from '../port.ts';
import { sampledName } from '../sampled-names.ts';
import { masterStatusOf } from './master-status.ts';
import {
  askForEach,
  type Connect,
  readExtents,
  readGroups,
  readMembers,
  readOffsets,
  readProducers,
  runAtSet,
  SYSTEM_GROUP,
} from './requests.ts';
import { followRewinds } from './rewinds.ts';
import { roleOf } from './role.ts';
import { settledOffsets } from './stored-messages.ts';
import { readTraffic } from './traffic.ts';
import { findVanished } from './vanished.ts';

type SamplePorts = {
  readonly clock: ClockPort;
  readonly idcOfClient: (clientId: string, address: string) => SiteName | null;
  /**
   * The topics that each consumer group reads at other broker sets. The group may have neither a member nor an offset
   * at this one.
   */
  readonly topicsElsewhere: ReadonlyMap<string, readonly string[]>;
  /** The previous sample of this master, and the newest samples of the other masters in its cluster. */
  readonly before: Aged<SetSample> | null;
  readonly others: readonly SetSample[];
  /** If true, no message is read. */
  readonly countsOnly: boolean;
};

/** For each queue of a topic, the offsets of its oldest message and of the next one that is written. */
type Extents = ReadonlyMap<number, { readonly minOffset: number; readonly maxOffset: number }>;

/** A consumer may subscribe to any name. The name of a topic that exists is never abridged. */
const sampledTopic = (topic: string): string => abridgedName(topic, LIMITS.rocketmqTopicCharacters);

class SetSampler {
  /** How long this sample has waited for the consumers' reports. */
  waitedMs = 0;
  readonly #broker: AdminConnection;
  readonly #task: SetTask;
  readonly #ports: SamplePorts;
  readonly #extents = new Map<string, Promise<Result<Extents>>>();
  /**
   * The committed offsets, by `topic@group` and then by queue. Only this table tells a missing offset from 0; the
   * broker's statistics give 0 for both.
   */
  #offsets: ReadonlyMap<string, ReadonlyMap<string, number>> = new Map();
  #groupsWithOffsets: ReadonlySet<string> = new Set();

  /**
   * The topics about which the master has refused a request, each with the reason. For example, pollux's account may
   * lack the right to read a topic.
   */
  readonly #failed = new Map<string, string>();

  constructor(broker: AdminConnection, task: SetTask, ports: SamplePorts) {
    this.#broker = broker;
    this.#task = task;
    this.#ports = ports;
  }

  async sample(): Promise<Result<SetSample>> {
    const { cluster, set, idc, declaredGroups, masterAddress, election } = this.#task;
    const configs = await readGroups(this.#broker);
    if (!configs.ok) return configs;
    const offsets = await readOffsets(this.#broker);
    if (!offsets.ok) return offsets;
    this.#offsets = offsets.value.offsetTable;
    this.#groupsWithOffsets = new Set(
      [...this.#offsets.keys()].map((key) => key.slice(key.indexOf('@') + 1)),
    );
    const declared = new Map(declaredGroups.map((group) => [group.name, group]));
    const names = new Set([...configs.value.keys(), ...this.#ports.topicsElsewhere.keys()]);
    const groups = await askForEach(
      [...names].filter((name) => !SYSTEM_GROUP.test(name)),
      async (name) => {
        const group = await this.#group(
          name,
          configs.value.get(name)?.consumeEnable ?? true,
          declared.get(name),
        );
        const read = () =>
          [...this.#task.topics.keys()].filter((topic) => this.#offsets.has(`${topic}@${name}`));
        return this.#unlessRefused(group, read);
      },
    );
    if (!groups.ok) return groups;
    const used = withStability(
      groups.value.flat().filter(({ members, topics }) => members.length + topics.length > 0),
      this.#ports.before,
    );
    const topics = await this.#topics(used);
    if (!topics.ok) return topics;
    const { before, clock } = this.#ports;
    const master = `${masterAddress} ${election?.masterEpoch ?? 0}`;
    const ofSameMaster = before?.value.master === master ? before : null;
    const status = await masterStatusOf(this.#broker, ofSameMaster, this.#task.topics, clock.now().wallMs);
    const traffic = await this.#traffic(status.runtime.timerLagMs);
    if (!traffic.ok) return traffic;
    const producers = await this.#producers();
    const mayAsk = reportGuard([{ topics: topics.value, groups: used }, ...this.#ports.others]);
    return accepted({
      kind: 'rocketmq',
      cluster,
      set,
      idc,
      topics: topics.value.filter(({ topic }) => !this.#failed.has(topic)),
      failed: [...this.#failed].map(([topic, problem]) => ({ topic, problem })),
      producers,
      master,
      traffic: traffic.value,
      ...status,
      groups: await this.#withReports(used, mayAsk),
    });
  }

  /**
   * If the master has refused a request, marks `topics` as failed, and lets the sample continue. Any other failure ends
   * the sample.
   */
  #unlessRefused<Value>(read: Result<Value>, topics: () => readonly string[]): Result<Value[]> {
    if (read.ok) return accepted([read.value]);
    if (read.refusal.code !== 'brokerRefused') return read;
    for (const topic of topics()) this.#failed.set(topic, read.refusal.message);
    return accepted([]);
  }

  async #traffic(timerLagMs: number): Promise<Result<TopicTraffic[]>> {
    const names = [...this.#task.topics.keys()].filter(
      (topic) =>
        !topic.startsWith(RETRY_PREFIX) && !topic.startsWith(DEAD_LETTER_PREFIX) && !this.#failed.has(topic),
    );
    const counts = await askForEach(names, async (topic) => {
      const extents = await this.#extentsOf(topic);
      if (!extents.ok) return extents;
      const queues = [...extents.value].map(([queue, { maxOffset }]) => ({ queue, written: maxOffset }));
      return accepted({ topic, queues: queues.sort((one, other) => one.queue - other.queue) });
    });
    if (!counts.ok) return counts;
    const { before, clock, countsOnly } = this.#ports;
    const order = { wallMs: clock.now().wallMs, timerLagMs, countsOnly };
    return accepted(await readTraffic(this.#broker, counts.value, before?.value.traffic ?? [], order));
  }

  /**
   * Counts the stored messages of each topic. A retry topic that was never written to counts as 0 without a request.
   */
  async #topics(groups: readonly SampledGroup[]): Promise<Result<SetSample['topics'][number][]>> {
    const written = new Set(
      groups
        .flatMap(({ topics }) => topics.filter(({ queues }) => queues.some(({ end }) => end > 0)))
        .map(({ topic }) => topic),
    );
    const names = [...this.#task.topics.keys()].filter((topic) => !topic.startsWith(DEAD_LETTER_PREFIX));
    const counted = await askForEach(names, async (topic) => {
      const messages =
        topic.startsWith(RETRY_PREFIX) && !written.has(topic) ? accepted(0) : await this.#messagesOf(topic);
      const { readQueues = 0, writeQueues = 0 } = this.#task.topics.get(topic) ?? {};
      const heldQueues = Math.max(readQueues, writeQueues);
      return this.#unlessRefused(
        messages.ok ? accepted({ topic, messages: messages.value, heldQueues }) : messages,
        () => [topic],
      );
    });
    return counted.ok ? accepted(counted.value.flat()) : counted;
  }

  #extentsOf(topic: string): Promise<Result<Extents>> {
    const extents = this.#extents.get(topic) ?? readExtents(this.#broker, topic);
    this.#extents.set(topic, extents);
    return extents;
  }

  /**
   * Counts a group's dead letters. Those that were resent or dropped are not counted, although the broker still stores
   * them.
   */
  async #deadLettersOf(consumerGroup: string): Promise<Result<number>> {
    const all = await this.#messagesOf(DEAD_LETTER_PREFIX + consumerGroup);
    const record = this.#task.settledLetters.find((one) => one.consumerGroup === consumerGroup);
    if (!all.ok || all.value === 0 || record === undefined) return all;
    const extents = await this.#extentsOf(DEAD_LETTER_PREFIX + consumerGroup);
    const extent = extents.ok ? extents.value.get(0) : undefined;
    // The witness may not read messages, so it cannot check whether the queue was recreated, and trusts the recorded
    // offsets.
    const settled =
      extent === undefined || this.#ports.countsOnly
        ? accepted(record)
        : await settledOffsets(this.#broker, record, extent);
    return settled.ok
      ? accepted(Math.max(0, all.value - countFrom(settled.value, extent?.minOffset ?? 0)))
      : all;
  }

  async #messagesOf(topic: string): Promise<Result<number>> {
    if (!this.#task.topics.has(topic)) return accepted(0);
    const extents = await this.#extentsOf(topic);
    return extents.ok
      ? accepted(
          [...extents.value.values()].reduce(
            (sum, { minOffset, maxOffset }) => sum + maxOffset - minOffset,
            0,
          ),
        )
      : extents;
  }

  async #group(
    name: string,
    mayConsume: boolean,
    declared: SetTask['declaredGroups'][number] | undefined,
  ): Promise<Result<SampledGroup>> {
    const online = await readMembers(this.#broker, name);
    if (!online.ok) return online;
    const { connectionSet, subscriptionTable, messageModel, consumeType } = online.value;
    const subscribed = [...subscriptionTable.keys()].map(sampledTopic);
    const expected = [
      ...subscribed,
      ...(declared?.topics ?? []),
      ...(this.#ports.topicsElsewhere.get(name) ?? []),
    ];
    const sdkCluster = this.#task.proxiedGroups.get(name);
    const isBroadcasting =
      connectionSet.length > 0
        ? messageModel === 'BROADCASTING'
        : declared?.isBroadcasting === true &&
          sdkCluster === undefined &&
          !this.#hasCommitted(name, expected);
    const isAbandoned = declared === undefined && sdkCluster === undefined && connectionSet.length === 0;
    const topics = isBroadcasting ? accepted([]) : await this.#positions(name, expected, isAbandoned);
    if (!topics.ok) return topics;
    const deadLetters = await this.#deadLettersOf(name);
    if (!deadLetters.ok) return deadLetters;
    const members = connectionSet.map((client) => ({
      clientId: sampledName(client.clientId),
      version: sampledName(clientVersionText(client)),
      report: null,
      idc: this.#ports.idcOfClient(client.clientId, client.clientAddr),
    }));
    return accepted({
      name,
      mayConsume,
      isBroadcasting,
      sdkCluster,
      isPulling: consumeType === 'CONSUME_ACTIVELY',
      stableMs: 0,
      subscribed,
      members,
      topics: topics.value,
      deadLetters: deadLetters.value,
    });
  }

  /**
   * Whether the group has committed an offset in any of these topics. Broadcasting members commit nothing. So a group
   * with offsets may have members that the broker does not list, behind a proxy.
   */
  #hasCommitted(consumerGroup: string, topics: readonly string[]): boolean {
    return topics.some((topic) =>
      [...(this.#offsets.get(`${topic}@${consumerGroup}`)?.values() ?? [])].some((offset) => offset > 0),
    );
  }

  /**
   * Reads a consumer group's offsets in each of its topics. Asked without a topic, the broker reports only topics in
   * which the group has an offset. That omits exactly the topics that go unread, so each `expected` topic is asked for
   * by name.
   */
  async #positions(
    consumerGroup: string,
    expected: readonly string[],
    isAbandoned: boolean,
  ): Promise<Result<SampledGroup['topics']>> {
    const ask = (topic?: string) =>
      this.#broker.read(consumeStatsSchema, {
        code: ADMIN_REQUEST.getConsumeStats,
        fields: { consumerGroup, topic },
      });
    // Skip this request for a group without offsets. It is costly, because the broker scans the offsets of all groups
    // to find the group's topics.
    const committed = this.#groupsWithOffsets.has(consumerGroup)
      ? await ask()
      : accepted({ offsetTable: [] });
    if (!committed.ok) return committed;
    const topics: SampledGroup['topics'][number][] = [];
    const known = committed.value.offsetTable;
    for (const topic of new Set([...known.map(([queue]) => queue.topic), ...expected])) {
      if (!this.#task.topics.has(topic)) continue;
      const stats = known.some(([queue]) => queue.topic === topic) ? committed : await ask(topic);
      const offsets = (stats.ok ? stats.value.offsetTable : [])
        .flatMap(([queue, of]) => (queue.topic === topic ? { queue: queue.queueId, ...of } : []))
        .sort((one, other) => one.queue - other.queue);
      const read = stats.ok ? await this.#queues(consumerGroup, topic, offsets, isAbandoned) : stats;
      const queues = this.#unlessRefused(read, () => [topic]);
      if (!queues.ok) return queues;
      const stored = this.#offsets.get(`${topic}@${consumerGroup}`);
      const withoutOffset = offsets.filter(({ queue }) => stored?.has(String(queue)) !== true).length;
      topics.push(...queues.value.map((one) => ({ topic, queues: one, withoutOffset })));
    }
    return accepted(topics);
  }

  async #queues(
    group: string,
    topic: string,
    offsets: readonly {
      queue: number;
      brokerOffset: number;
      consumerOffset: number;
      pullOffset?: number | undefined;
    }[],
    isAbandoned: boolean,
  ): Promise<Result<SampledQueue[]>> {
    const lags = offsets.some(({ brokerOffset, consumerOffset }) => brokerOffset !== consumerOffset);
    const extents = lags ? await this.#extentsOf(topic) : accepted(null);
    if (!extents.ok) return extents;
    const request = {
      code: ADMIN_REQUEST.getConsumeTimeSpans,
      fields: { group, topic },
      emptyCode: RESPONSE.topicNotExist,
    };
    const spans = lags ? await this.#broker.read(timeSpansSchema, request) : accepted(null);
    if (!spans.ok) return spans;
    const { wallMs } = this.#ports.clock.now();
    const spanOf = new Map(spans.value?.consumeTimeSpanSet.map((span) => [span.messageQueue.queueId, span]));
    return accepted(
      offsets.map(({ queue, brokerOffset: end, consumerOffset: committed, pullOffset }) => {
        const oldest = extents.value?.get(queue)?.minOffset ?? 0;
        const from = Math.max(committed, oldest);
        // To detect an offset beyond the end, use the offset that was read before the queue's end. A later one may have
        // passed that end through normal traffic.
        const stored = this.#offsets.get(`${topic}@${group}`)?.get(String(queue)) ?? null;
        // The group's first commit may have come between the two reads.
        const hasNone = stored === null && committed === 0;
        const offset = hasNone || (stored ?? 0) > end ? stored : Math.min(committed, end);
        const behind = Math.max(0, end - from);
        const span = behind === 0 ? undefined : spanOf.get(queue);
        // For a message that it cannot find, the broker reports the time since 1970. The next message to read
        // is then the oldest in the queue.
        const ageMs =
          span &&
          (span.delayTime < wallMs / 2
            ? span.delayTime
            : span.minTimeStamp > 0
              ? wallMs - span.minTimeStamp
              : null);
        const inFlight = pullOffset === undefined ? null : Math.min(behind, Math.max(0, pullOffset - from));
        return {
          queue,
          end,
          committed,
          behind,
          inFlight,
          ...(!isAbandoned && { offset, oldest }),
          oldestAgeMs: typeof ageMs === 'number' ? Math.max(0, Math.round(ageMs)) : null,
        };
      }),
    );
  }

  /**
   * Lists the connected producers. A failure gives an empty list, because brokers before 4.9.4 do not support the
   * request.
   */
  async #producers(): Promise<SetSample['producers']> {
    const all = await readProducers(this.#broker);
    return (all.ok ? all.value : []).map((one) => ({
      producerGroup: sampledName(one.producerGroup),
      clientId: sampledName(one.clientId),
      address: one.address,
      version: sampledName(one.version),
      idc: this.#ports.idcOfClient(one.clientId, one.address),
    }));
  }

  /**
   * Adds each member's own report of its queues and subscriptions (request 307, consumer running info). A consumer that
   * does not answer occupies one of the few concurrent requests until its timeout, which bounds how many of the
   * broker's threads this can block. Members in a lost IDC are not asked, because their timeouts would delay the samples.
   */
  async #withReports(
    groups: readonly SampledGroup[],
    mayAsk: (group: SampledGroup) => boolean,
  ): Promise<SampledGroup[]> {
    const { clock } = this.#ports;
    const beganMs = clock.now().monotonicMs;
    const untilMs = beganMs + GOVERNANCE_LIMITS.reportsWithinMs;
    const asked = groups
      .filter((group) => !this.#task.reportedElsewhere.has(group.name) && mayAsk(group))
      .flatMap(({ name, members }) => members.map((member) => ({ name, member })))
      .filter(({ member }) => !isLostMember(member, this.#task.idcLosses));
    const reports = new Map<object, MemberReport | null>();
    await askForEach(asked, async ({ name, member }) => {
      if (clock.now().monotonicMs < untilMs) reports.set(member, await this.#report(name, member.clientId));
      return accepted(null);
    });
    this.waitedMs = clock.now().monotonicMs - beganMs;
    return groups.map((group) => ({
      ...group,
      members: group.members.map((member) => ({ ...member, report: reports.get(member) ?? null })),
    }));
  }

  async #report(consumerGroup: string, clientId: string): Promise<MemberReport | null> {
    const info = await this.#broker.read(runningInfoSchema, {
      code: ADMIN_REQUEST.getConsumerRunningInfo,
      fields: { consumerGroup, clientId, jstackEnable: false },
      timeoutMs: GOVERNANCE_LIMITS.reportTimeoutMs,
    });
    if (!info.ok) return null;
    const { subscriptionSet, mqTable, mqPopTable, statusTable } = info.value;
    // A consumer writes its report itself. One with too many entries counts as missing.
    const topicCount = Math.max(subscriptionSet.length, Object.keys(statusTable).length);
    if (topicCount > GOVERNANCE_LIMITS.reportedTopics || mqTable.length > GOVERNANCE_LIMITS.reportedQueues)
      return null;
    const handlingMs = Math.max(0, ...Object.values(statusTable).map(({ consumeRT }) => consumeRT));
    const attempts = Object.entries(statusTable).map(([topic, { consumeOKTPS, consumeFailedTPS }]) => ({
      topic: sampledTopic(topic),
      perSecond: consumeOKTPS + consumeFailedTPS,
      failedPerSecond: consumeFailedTPS,
    }));
    const held = new Map<string, { topic: string; group: SetTask['set']; queues: number[] }>();
    for (const [{ topic, brokerName, queueId }, { droped }] of mqTable) {
      if (droped) continue;
      const place = held.get(`${brokerName}/${topic}`) ?? {
        topic: sampledTopic(topic),
        group: groupName(sampledName(brokerName)),
        queues: [],
      };
      place.queues.push(queueId);
      held.set(`${brokerName}/${topic}`, place);
    }
    return {
      subscriptions: subscriptionSet.map(({ topic, subString }) => ({
        topic: sampledTopic(topic),
        expression: abridgedName(subString, GOVERNANCE_LIMITS.sampledFilterCharacters),
      })),
      held: mqPopTable.size > 0 ? null : [...held.values()],
      cachedMessages: mqTable.reduce((sum, [, { cachedMsgCount }]) => sum + cachedMsgCount, 0),
      ...(handlingMs > 0 ? { handlingMs } : {}),
      ...(attempts.length > 0 ? { attempts } : {}),
    };
  }
}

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

const hasOffsetBeyondEnd = ({ groups }: SetSample): boolean =>
  groups
    .flatMap(({ topics }) => topics.flatMap(({ queues }) => queues))
    .some(({ offset, end }) => (offset ?? 0) > end);

export async function sampleSet(
  host: BrokerHost,
  holder: Holder,
  { countsOnly, earlier }: SampleOrder,
): Promise<Sampled> {
  let waitedMs = 0;
  const sampleMaster = async (
    master: AdminConnection,
    task: SetTask,
    connect: Connect,
  ): Promise<Result<SetSample>> => {
    const sampleOf = (group: string): Aged<SetSample> | null => {
      const found = earlier({ ...holder, group });
      return found?.value.kind === 'rocketmq' ? { value: found.value, ageMs: found.ageMs } : null;
    };
    const before = sampleOf(task.set);
    const others = task.otherSets.flatMap((set) => sampleOf(set)?.value ?? []);
    const ports = { ...host.brokers, countsOnly, before, others, topicsElsewhere: topicsElsewhere(others) };
    const sampler = new SetSampler(master, task, ports);
    const sample = await sampler.sample();
    waitedMs = sampler.waitedMs;
    if (!sample.ok) return sample;
    // A replaced master copies its successor's offsets before it has the messages, and `offsetBeyondEnd` would page for that.
    if (task.election !== null && hasOffsetBeyondEnd(sample.value) && (await roleOf(master)) === 'slave')
      return refused(
        'brokerRefused',
        `The broker at ${task.masterAddress} is not the master of ${task.set} now.`,
      );
    if (before === null) return sample;
    const vanished = await findVanished(host, master, task, before.value, sample.value);
    if (!vanished.ok) return vanished;
    const { wallMs } = host.brokers.clock.now();
    const rewinds = await followRewinds({ connect, task, wallMs }, before.value, sample.value);
    return accepted({ ...sample.value, vanished: vanished.value, ...rewinds });
  };
  const sampled = await runAtSet(host, groupName(holder.group), { writes: false }, sampleMaster);
  return { ...sampled, waitedMs };
}
