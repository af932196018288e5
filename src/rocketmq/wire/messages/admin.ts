/**
 * What brokers answer to the governance worker (`ADMIN_REQUEST`). RocketMQ 4.9 and 5 send the same fields, unless
 * noted.
 */
import { z } from 'zod';
import { releaseOfOrdinal } from '../../../core/primitives/rocketmq-release.ts';
import { listOf, offset, tableOf } from '../parse.ts';

/** Offsets of queues count messages, and stay far below 2^53. */
const count = z.number();

const queueSchema = z.object({ topic: z.string(), brokerName: z.string(), queueId: z.int() });

/** A table whose keys are queues. `decodeFastjson` gives such a key as its JSON text. */
const queueTableOf = <Value>(value: z.ZodType<Value>) =>
  tableOf(value).transform((table, context) =>
    [...table].map(([key, member]) => {
      try {
        return [queueSchema.parse(JSON.parse(key)), member] as const;
      } catch {
        context.addIssue({ code: 'custom', message: 'a queue as key' });
        return z.NEVER;
      }
    }),
  );

const topicConfigSchema = z.object({
  readQueueNums: z.int(),
  writeQueueNums: z.int(),
  perm: z.int(),
  topicSysFlag: z.int().default(0),
  topicFilterType: z.string().default('SINGLE_TAG'),
  order: z.boolean().default(false),
  /** RocketMQ 4 sends no attributes. */
  attributes: z.record(z.string(), z.string()).nullish(),
});
export type ListedTopicConfig = z.output<typeof topicConfigSchema>;

export const allTopicsSchema = z.object({ topicConfigTable: tableOf(topicConfigSchema) });

/** A subscription group's settings. Unknown fields are kept, because an update replaces the whole record. */
const groupConfigSchema = z.looseObject({ consumeEnable: z.boolean().default(true) });
export type GroupConfig = z.output<typeof groupConfigSchema>;

export const allGroupsSchema = z.object({ subscriptionGroupTable: tableOf(groupConfigSchema) });

/** The consumer offsets, by `topic@group` and then by queue. */
export const allOffsetsSchema = z.object({
  offsetTable: tableOf(tableOf(count)),
  pullOffsetTable: z.unknown().optional(),
});

export const groupListSchema = z.object({ groupList: listOf(z.string()) });

/** By delay level: the offset of the next message that the broker delivers. */
export const delayOffsetsSchema = z.object({ offsetTable: tableOf(count) });

/** By topic: the messages that wait in the timer wheel. RocketMQ 4 has none. */
export const timerMetricsSchema = z.object({ timingCount: tableOf(z.object({ count })) });

/** The runtime information that a sample needs. */
export const runtimeInfoSchema = z.object({
  table: z.object({
    /** How many seconds the timer wheel is behind. RocketMQ 4 has no wheel. */
    timerReadBehind: z.coerce.number().catch(0),
    commitLogDiskRatio: z.string().optional(),
    putMessageDistributeTime: z.string().optional(),
  }),
});

/** The timer wheel's checkpoint is binary. It begins with the time up to which the wheel has delivered its messages. */
export const timerReadWallMsOf = (checkpoint: Buffer): number | null =>
  checkpoint.length < BigInt64Array.BYTES_PER_ELEMENT ? null : Number(checkpoint.readBigInt64BE());

const FILED_OFFSET_AT = 2 * BigInt64Array.BYTES_PER_ELEMENT;

/** The checkpoint's third number is the offset in the queue of timers before which all timers are in the wheel. */
export const timerFiledOffsetOf = (checkpoint: Buffer): number | null =>
  checkpoint.length < FILED_OFFSET_AT + BigInt64Array.BYTES_PER_ELEMENT
    ? null
    : Number(checkpoint.readBigInt64BE(FILED_OFFSET_AT));

/** By topic and then by consumer group: whether the broker tells push consumers to use `PULL` or `POP`. */
export const requestModesSchema = z.object({
  messageRequestModeMap: tableOf(tableOf(z.object({ mode: z.string() }))),
});

/** A broker's uptime, such as `[ 1,024 days, 3 hours, 0 minutes, 7 seconds ]`. The JVM's locale groups the digits. */
const uptimeMsSchema = z
  .string()
  .regex(/\d days, \d+ hours, \d+ minutes, \d+ seconds/)
  .transform((text) => {
    const [days = 0, hours = 0, minutes = 0, seconds = 0] = text
      .split(/[a-z]+/)
      .map((part) => Number(part.replace(/\D/g, '')));
    return (((days * 24 + hours) * 60 + minutes) * 60 + seconds) * 1_000;
  });

/** Coercion would read an empty value as 0, and a move would then count as lossless without evidence. */
const digitsSchema = z.string().regex(/^\d+$/);

/** The runtime information that a planned move needs. `wallMs` is the broker's own clock, too early by less than a second. */
export const sendStateSchema = z
  .object({
    table: z.object({
      bootTimestamp: digitsSchema.transform(Number),
      runtime: uptimeMsSchema,
      startAcceptSendRequestTimeStamp: digitsSchema.transform(Number),
    }),
  })
  .transform(({ table }) => ({
    wallMs: table.bootTimestamp + table.runtime,
    closedUntilWallMs: table.startAcceptSendRequestTimeStamp,
  }));

/** The end of a broker's commit log, from its answer about its epochs. */
export const logEndSchema = z.object({ maxOffset: offset });

/** A broker's role, from the same answer. A master has the id 0. */
export const brokerRoleSchema = z.object({ brokerId: z.int() });

/** Where a message is in the commit log, and how many bytes it takes there. */
const queueEntrySchema = z.object({ physicOffset: count, physicSize: count, tagsCode: count.catch(0) });
export type QueueEntry = z.output<typeof queueEntrySchema>;

export const queueEntriesSchema = z.object({ queueData: listOf(queueEntrySchema) });

export const topicStatsSchema = z.object({
  offsetTable: queueTableOf(
    z.object({ minOffset: count, maxOffset: count, lastUpdateTimestamp: count.optional() }),
  ),
});

/** A queue that the group never read has the `consumerOffset` 0. RocketMQ 4 has no `pullOffset`. */
export const consumeStatsSchema = z.object({
  offsetTable: queueTableOf(
    z.object({ brokerOffset: count, consumerOffset: count, pullOffset: count.optional() }),
  ),
});

/** For a queue without an offset, `delayTime` is the time since 1970. */
export const timeSpansSchema = z.object({
  consumeTimeSpanSet: listOf(
    z.object({ messageQueue: queueSchema, minTimeStamp: count, delayTime: count.default(0) }),
  ),
});

const clientShape = { clientId: z.string(), language: z.string().default('?'), version: z.int() };

export const consumerConnectionsSchema = z.object({
  connectionSet: listOf(z.object({ ...clientShape, clientAddr: z.string() })),
  subscriptionTable: tableOf(z.unknown()),
  consumeType: z.string().nullish(),
  messageModel: z.string().optional(),
});

export const allProducersSchema = z.object({
  data: tableOf(listOf(z.object({ ...clientShape, remoteIP: z.string() }))),
});

/** A consumer's statistics of the last minute in one topic. `consumeRT` is the mean time of its handler in milliseconds. */
const consumeStatusSchema = z.object({
  consumeRT: z.number().default(0),
  consumeOKTPS: z.number().min(0).default(0),
  consumeFailedTPS: z.number().min(0).default(0),
});

export const runningInfoSchema = z.object({
  subscriptionSet: listOf(z.object({ topic: z.string(), subString: z.string().default('*') })),
  mqTable: queueTableOf(z.object({ cachedMsgCount: count.default(0), droped: z.boolean().default(false) })),
  mqPopTable: tableOf(z.unknown()),
  statusTable: z.record(z.string(), consumeStatusSchema).catch({}),
});

/**
 * A client's language and version, for display. Clients in languages other than Java report the ordinal of the protocol
 * that they speak, which says nothing of their own version.
 */
export function clientVersionText({
  language,
  version,
}: {
  readonly language: string;
  readonly version: number;
}): string {
  if (language !== 'JAVA') return language;
  const release = releaseOfOrdinal(version);
  return release === null ? 'Java' : `Java ${release}`;
}
