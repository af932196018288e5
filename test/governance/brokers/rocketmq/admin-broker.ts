/** A RocketMQ broker at a real socket that answers the governance worker. It shows only queue 0 of a topic, unless `showsAllQueues`. */
import type { TestContext } from 'node:test';
import { ADMIN_REQUEST, RESPONSE } from '../../../../src/rocketmq/wire/codes.ts';
import {
  fieldsOf,
  type RemotingCommand,
  type ResponseParts,
} from '../../../../src/rocketmq/wire/remoting-command.ts';
import { bytesOf, ScriptedBroker } from '../../../rocketmq/client/scripted-broker.ts';

type Topic = {
  readQueueNums: number;
  writeQueueNums: number;
  perm: number;
  order?: boolean;
  attributes?: Record<string, string>;
};
/** It subscribes to `orders`. `holds`: the sets of whose queue 0 it is the reader; null: it does not report. */
type Consumer = { readonly clientId: string; readonly holds: readonly string[] | null };

export const PLAIN: Topic = { readQueueNums: 4, writeQueueNums: 4, perm: 6 };
/** Release 5.3.1. */
const CLIENT = {
  language: 'JAVA',
  version: 475,
  clientAddr: '127.0.0.1:50000',
  remoteIP: '/127.0.0.1:50000',
};

const ok = (body: unknown = ''): ResponseParts => ({
  code: RESPONSE.success,
  body: Buffer.from(typeof body === 'string' ? body : JSON.stringify(body)),
});

const okWith = (fields: Record<string, number>): ResponseParts => ({
  code: RESPONSE.success,
  fields: fieldsOf(fields),
});

/** As fastjson writes a map whose keys are objects. */
const byQueue = (rows: readonly (readonly [queue: object, value: object])[]): string =>
  `{${rows.map((row) => row.map((part) => JSON.stringify(part)).join(':')).join()}}`;

const ofQueue = (key: string, queueId: number | string): string =>
  Number(queueId) === 0 ? key : `${key}/${queueId}`;

/** A message whose header has only its size and its offset, with the topic `t`. */
function storedMessage(properties: Record<string, string>, body = 'b', queueOffset = 0): Buffer {
  const text = Object.entries(properties)
    .map((pair) => pair.join('\u0001'))
    .join('\u0002');
  const stored = Buffer.concat([
    Buffer.alloc(84),
    Buffer.from([0, 0, 0, body.length]),
    Buffer.from(body),
    Buffer.from([1, 116, 0, text.length]),
    Buffer.from(text),
  ]);
  stored.writeUInt32BE(stored.length);
  stored.writeBigInt64BE(BigInt(queueOffset), 20);
  return stored;
}

type StoredRecord = {
  readonly properties?: Record<string, string>;
  readonly body?: string;
  readonly tagsCode?: number;
};
/** A consume queue of the mock has files of this many entries. */
const ENTRIES_PER_FILE = 300;

const USAGE = { commitLogDiskRatio: '0.4', putMessageDistributeTime: '[<=0ms]:3 [500ms~1s]:1' };

function timerCheckpoint(readWallMs: number, filedOffset: number): Buffer {
  const checkpoint = Buffer.alloc(56);
  checkpoint.writeBigInt64BE(BigInt(readWallMs));
  checkpoint.writeBigInt64BE(BigInt(filedOffset), 16);
  return checkpoint;
}

export class AdminBroker {
  readonly name: string;
  readonly server: ScriptedBroker;
  readonly topics = new Map<string, Topic>([['orders', PLAIN]]);
  readonly groups = new Map<string, Record<string, unknown>>();
  /** By topic; `topic/N` for a queue other than 0. The message at offset N was stored at N seconds after 1970. */
  readonly extents = new Map<string, { minOffset: number; maxOffset: number }>();
  /** By `topic@group`; `topic@group/N` for a queue other than 0. */
  readonly offsets = new Map<string, number>();
  /** By group. */
  readonly consumers = new Map<string, readonly Consumer[]>();
  readonly refusedCodes = new Set<number>();
  /** Is called while the broker waits for a consumer's report, so that a test can let time pass. */
  awaitReport = (): void => undefined;
  /** Of the first delay level. */
  readonly delayed = { written: 0, delivered: 0 };
  /** Null: it has no timer wheel. */
  timers: number | null = null;
  /** The wheel's counts for other topics than `orders`. */
  readonly otherTimers = new Map<string, number>();
  timerFiledOffset = 0;
  /** By topic and then by group. */
  requestModes: Record<string, Record<string, { mode: string }>> = {};
  timerLagSeconds = 0;
  /** The time up to which the timer wheel has delivered, by its checkpoint. */
  timerReadWallMs = 0;
  /** What every message looks like when it is read by its position. */
  stored = { size: 100, dueMs: 0, properties: {} as Record<string, string> };
  createsTopics = false;
  showsAllQueues = false;
  /** So many of each queue's messages arrive only after the answer about a consumer group's offsets. */
  writtenAfterConsumeStats = 0;
  /** Of all members, as a broker words them. */
  memberTraits: {
    readonly consumeType?: string;
    readonly messageModel?: string;
    readonly subscriptionTable?: object;
  } = {};
  /** The statistics in each member's report, by topic. */
  statusTable: Record<string, Record<string, number>> = {};
  useServerSideResetOffset = true;
  minInSyncReplicas = 1;
  transactionTimeOut = '6000';
  /** Lines that end its answer about its settings. */
  furtherSettings = '';
  /** As release 5.5.0 has. */
  hasPullOffsets = false;
  /** The id that it tells when it is asked for its epochs, which is 0 for a master. With null, it refuses that question. */
  brokerId: number | null = null;

  /** The messages of `store`. Their position here is their offset in the commit log, less one. */
  readonly #log: (StoredRecord & { readonly topic: string; readonly queueOffset: number })[] = [];

  private constructor(name: string, server: ScriptedBroker) {
    this.name = name;
    this.server = server;
    server.script = (request, socket) => socket.write(bytesOf(request, this.#answer(request)));
  }

  static async start(t: Pick<TestContext, 'after'>, name: string): Promise<AdminBroker> {
    const setup = { name, brokerId: 1, isMaster: true, epochs: [], maxOffset: 0n, isControllerMode: true };
    const server = await ScriptedBroker.start(setup);
    t.after(() => server.kill());
    return new AdminBroker(name, server);
  }

  count(code: number): number {
    return this.server.requests.filter((request) => request.code === code).length;
  }

  /** Appends messages to queue 0 of a topic. Unlike other messages of the mock, each is read back as it is given here. */
  store(topic: string, record: StoredRecord, count = 1): void {
    const from = this.#log.filter((one) => one.topic === topic).length;
    for (let at = 0; at < count; at += 1) this.#log.push({ ...record, topic, queueOffset: from + at });
    if (topic === 'SCHEDULE_TOPIC_XXXX') this.delayed.written = from + count;
    else this.topics.set(topic, { ...PLAIN, readQueueNums: 1, writeQueueNums: 1 });
    this.extents.set(topic, { minOffset: 0, maxOffset: from + count });
  }

  #storedAnswer(code: number, field: (name: string) => string): ResponseParts | null {
    if (!this.#log.some(({ topic }) => topic === field('topic'))) return null;
    if (code === ADMIN_REQUEST.searchOffset) return okWith({ offset: 0 });
    const viewed = code === ADMIN_REQUEST.viewMessage ? this.#log[Number(field('offset')) - 1] : undefined;
    if (viewed !== undefined)
      return {
        code: RESPONSE.success,
        body: storedMessage(viewed.properties ?? {}, viewed.body, viewed.queueOffset),
      };
    if (code !== ADMIN_REQUEST.queryConsumeQueue) return null;
    const from = Number(field('index'));
    const until = Math.min(
      from + Number(field('count')),
      from - (from % ENTRIES_PER_FILE) + ENTRIES_PER_FILE,
    );
    const queueData = this.#log.flatMap(({ topic, queueOffset, tagsCode = 0 }, at) =>
      topic === field('topic') && queueOffset >= from && queueOffset < until
        ? { physicOffset: at + 1, physicSize: 100, tagsCode }
        : [],
    );
    return ok({ queueData });
  }

  #answer(request: RemotingCommand): ResponseParts {
    if (this.refusedCodes.has(request.code)) return { code: RESPONSE.systemError, remark: 'not today' };
    const field = (name: string): string => request.fields.get(name) ?? '';
    const stored = this.#storedAnswer(request.code, field);
    if (stored !== null) return stored;
    switch (request.code) {
      case ADMIN_REQUEST.getAllRequestModes:
        return ok({ messageRequestModeMap: this.requestModes });
      case ADMIN_REQUEST.getAllTopics:
        return ok({ topicConfigTable: Object.fromEntries(this.topics) });
      case ADMIN_REQUEST.getAllGroups:
        return ok({ subscriptionGroupTable: Object.fromEntries(this.groups) });
      case ADMIN_REQUEST.getAllConsumerOffsets:
        return ok(
          `{"offsetTable":{${this.#offsetTable()}}` +
            `${this.hasPullOffsets ? ',"pullOffsetTable":{"orders@billing":{0:0}}' : ''}}`,
        );
      case ADMIN_REQUEST.updateConsumerOffset:
        this.offsets.set(
          ofQueue(`${field('topic')}@${field('consumerGroup')}`, field('queueId')),
          Number(field('commitOffset')),
        );
        return ok();
      case ADMIN_REQUEST.resetOffset:
        if (this.useServerSideResetOffset)
          this.offsets.set(
            ofQueue(`${field('topic')}@${field('group')}`, field('queueId')),
            Number(field('offset')),
          );
        return ok();
      case ADMIN_REQUEST.getMinOffset:
      case ADMIN_REQUEST.getMaxOffset: {
        const extent = this.extents.get(ofQueue(field('topic'), field('queueId')));
        return okWith({
          offset: extent?.[request.code === ADMIN_REQUEST.getMinOffset ? 'minOffset' : 'maxOffset'] ?? 0,
        });
      }
      case ADMIN_REQUEST.getBrokerEpochCache:
        return this.brokerId === null
          ? { code: RESPONSE.requestCodeNotSupported }
          : ok({ brokerId: this.brokerId });
      case ADMIN_REQUEST.getAllDelayOffsets:
        return ok(`{"offsetTable":{1:${this.delayed.delivered}}}`);
      case ADMIN_REQUEST.getTimerMetrics:
        return this.timers === null
          ? { code: RESPONSE.systemError, remark: 'The timer message store is null' }
          : ok({
              timingCount: Object.fromEntries(
                [['orders', this.timers], ...this.otherTimers].map(([topic, count]) => [topic, { count }]),
              ),
            });
      case ADMIN_REQUEST.searchOffset:
        return okWith({ offset: Math.ceil(Number(field('timestamp')) / 1_000) });
      case ADMIN_REQUEST.getOldestStoreTime:
        return okWith({
          timestamp: 1_000 * (this.extents.get(ofQueue(field('topic'), field('queueId')))?.minOffset ?? 0),
        });
      case ADMIN_REQUEST.getBrokerConfig:
        return ok(
          `autoCreateTopicEnable=${this.createsTopics}\nbrokerName=${this.name}\nminInSyncReplicas=${this.minInSyncReplicas}\ntimerWheelEnable=${this.timers !== null}\ntransactionTimeOut=${this.transactionTimeOut}\nuseServerSideResetOffset=${this.useServerSideResetOffset}\n${this.furtherSettings}`,
        );
      case ADMIN_REQUEST.updateBrokerConfig:
        this.transactionTimeOut =
          /^transactionTimeOut=(\d+)$/m.exec(request.body.toString())?.[1] ?? this.transactionTimeOut;
        return ok();
      case ADMIN_REQUEST.updateTopic:
        this.topics.set(field('topic'), {
          readQueueNums: Number(field('readQueueNums')),
          writeQueueNums: Number(field('writeQueueNums')),
          perm: Number(field('perm')),
          ...(field('order') === 'true' && { order: true }),
          ...(field('attributes') !== '' && {
            attributes: Object.fromEntries([field('attributes').slice(1).split('=')]),
          }),
        });
        return ok();
      case ADMIN_REQUEST.deleteTopic:
        this.topics.delete(field('topic'));
        return ok();
      case ADMIN_REQUEST.updateGroup: {
        const { groupName, attributes: _, ...config } = JSON.parse(request.body.toString());
        this.groups.set(groupName, config);
        return ok();
      }
      default:
        return this.#figures(request.code, field('consumerGroup'), field('topic'), field('clientId'));
    }
  }

  #offsetTable(): string {
    const queues = new Map<string, string[]>();
    for (const [key, offset] of this.offsets) {
      const [subscription = '', queueId = 0] = key.split('/');
      queues.set(subscription, [...(queues.get(subscription) ?? []), `${queueId}:${offset}`]);
    }
    return [...queues].map(([subscription, offsets]) => `"${subscription}":{${offsets.join()}}`).join();
  }

  #figures(code: number, group: string, topic: string, clientId: string): ResponseParts {
    const queueOf = (name: string, brokerName = this.name) => ({ brokerName, queueId: 0, topic: name });
    const extentOf = (name: string, queueId: number) =>
      this.extents.get(ofQueue(name, queueId)) ?? { minOffset: 0, maxOffset: 0 };
    const eachQueue = (name: string, figuresOf: (name: string, queueId: number) => object) =>
      Array.from(
        { length: this.showsAllQueues ? (this.topics.get(name)?.readQueueNums ?? 0) : 1 },
        (_, queueId) => [{ ...queueOf(name), queueId }, figuresOf(name, queueId)] as const,
      );
    const consumers = this.consumers.get(group) ?? [];
    const till = [{ ...CLIENT, clientId: 'till' }];
    switch (code) {
      case ADMIN_REQUEST.getGroupsOfTopic: {
        const isReader = (name: string): boolean =>
          this.consumers.has(name) ||
          [...this.offsets.keys()].some((key) => key.split('/')[0] === `${topic}@${name}`);
        return ok({ groupList: [...this.groups.keys()].filter(isReader) });
      }
      case ADMIN_REQUEST.getTopicStats:
        if (topic === 'SCHEDULE_TOPIC_XXXX')
          return ok(
            `{"offsetTable":${byQueue([[queueOf(topic), { minOffset: 0, maxOffset: this.delayed.written }]])}}`,
          );
        return ok(`{"offsetTable":${byQueue(eachQueue(topic, extentOf))}}`);
      case ADMIN_REQUEST.getConsumeStats: {
        const topics = topic
          ? [topic]
          : [...this.topics.keys()].filter((name) => this.offsets.has(`${name}@${group}`));
        const offsetsOf = (name: string, queueId: number) => ({
          brokerOffset: extentOf(name, queueId).maxOffset - this.writtenAfterConsumeStats,
          consumerOffset: this.offsets.get(ofQueue(`${name}@${group}`, queueId)) ?? 0,
        });
        return ok(`{"offsetTable":${byQueue(topics.flatMap((name) => eachQueue(name, offsetsOf)))}}`);
      }
      case ADMIN_REQUEST.getConsumeTimeSpans:
        return ok({
          consumeTimeSpanSet: [{ messageQueue: queueOf(topic), minTimeStamp: 1, delayTime: 90_000 }],
        });
      case ADMIN_REQUEST.getConsumerConnections: {
        const connectionSet = consumers.map((one) => ({ ...CLIENT, clientId: one.clientId }));
        return consumers.length === 0
          ? { code: RESPONSE.consumerNotOnline }
          : ok({ connectionSet, subscriptionTable: { orders: {} }, ...this.memberTraits });
      }
      case ADMIN_REQUEST.getConsumerRunningInfo: {
        this.awaitReport();
        const holds = consumers.find((one) => one.clientId === clientId)?.holds;
        const held = byQueue(holds?.map((set) => [queueOf('orders', set), {}]) ?? []);
        return holds
          ? ok(
              `{"mqTable":${held},"subscriptionSet":[{"topic":"orders"}],"statusTable":${JSON.stringify(this.statusTable)}}`,
            )
          : { code: RESPONSE.systemError };
      }
      case ADMIN_REQUEST.getRuntimeInfo:
        return ok({ table: { ...USAGE, timerReadBehind: String(this.timerLagSeconds) } });
      case ADMIN_REQUEST.getTimerCheckpoint:
        return { code: RESPONSE.success, body: timerCheckpoint(this.timerReadWallMs, this.timerFiledOffset) };
      case ADMIN_REQUEST.queryConsumeQueue: {
        const entry = { physicOffset: 0, physicSize: this.stored.size, tagsCode: this.stored.dueMs };
        return ok({ queueData: Array.from({ length: 8 }, () => entry) });
      }
      case ADMIN_REQUEST.queryMessage:
        return { code: RESPONSE.queryNotFound };
      case ADMIN_REQUEST.viewMessage:
        return { code: RESPONSE.success, body: storedMessage(this.stored.properties) };
      case ADMIN_REQUEST.getAllProducers:
        return ok({ data: { shop: till, CLIENT_INNER_PRODUCER: till } });
      default:
        return { code: RESPONSE.requestCodeNotSupported };
    }
  }
}
