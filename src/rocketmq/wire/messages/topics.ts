/** Topics as brokers register them. Absent members get Java's defaults. */
import { z } from 'zod';
import { type Read, read } from '../damage.ts';
import { listOf, numberTableOf, parseBody, tableOf } from '../parse.ts';

export const TOPIC_FILTER_TYPES = ['SINGLE_TAG', 'MULTI_TAG'] as const;
type TopicFilterType = (typeof TOPIC_FILTER_TYPES)[number];

export type TopicConfig = {
  readonly topicName: string;
  readonly readQueueNums: number;
  readonly writeQueueNums: number;
  /** Bits: 8 priority, 4 read, 2 write, 1 inherit. */
  readonly perm: number;
  readonly topicFilterType: TopicFilterType;
  /** Bit 0: a unit's topic; bit 1: subscribed to across units. */
  readonly topicSysFlag: number;
  readonly order: boolean;
  readonly attributes: ReadonlyMap<string, string>;
};

export const TOPIC_DEFAULTS = { queues: 16, perm: 6, topicSysFlag: 0 } as const;
export const NO_ATTRIBUTES: TopicConfig['attributes'] = new Map();

const MOST_TOPIC_CHARACTERS = 255;
const COUNT = 'a whole number of 32 bits from 0';

const count = (absent: number) =>
  z
    .int32(COUNT)
    .min(0, COUNT)
    .nullish()
    .transform((value) => value ?? absent);

export const topicConfigSchema = z.object(
  {
    topicName: z.string('a name').max(MOST_TOPIC_CHARACTERS, 'a shorter name').nullish(),
    readQueueNums: count(TOPIC_DEFAULTS.queues),
    writeQueueNums: count(TOPIC_DEFAULTS.queues),
    perm: count(TOPIC_DEFAULTS.perm),
    topicFilterType: z.enum(TOPIC_FILTER_TYPES).catch('SINGLE_TAG'),
    topicSysFlag: count(TOPIC_DEFAULTS.topicSysFlag),
    order: z
      .boolean('true or false')
      .nullish()
      .transform((value) => value ?? false),
    attributes: tableOf(z.string('a text')),
  },
  'the configuration of a topic',
);

/**
 * The mapping that says which queues of a static topic a broker set has. A client that gets a mapping uses no other
 * queues.
 */
export type TopicQueueMapping = {
  readonly topic: string;
  readonly scope: string | null;
  readonly totalQueues: number;
  readonly bname: string;
  readonly epoch: number;
  readonly dirty: boolean;
  /** Queue of the whole topic -> queue of this broker set. */
  readonly currIdMap: ReadonlyMap<number, number>;
};

const orNone = z
  .string('a text')
  .nullish()
  .transform((value) => value ?? null);
const mappingName = z.string('a name');

export const topicQueueMappingSchema = z.object(
  {
    topic: mappingName,
    scope: orNone,
    totalQueues: z.int32('a whole number').default(0),
    bname: mappingName,
    epoch: z.int('a whole number').default(0),
    dirty: z.boolean('true or false').default(false),
    currIdMap: numberTableOf(z.int32('a whole number')),
  },
  'the mapping of a static topic',
);

const queueCount = z.int32('a whole number').default(0);

const queueDataSchema = z.object(
  {
    brokerName: z.string('a name'),
    readQueueNums: queueCount,
    writeQueueNums: queueCount,
    perm: queueCount,
    topicSysFlag: queueCount,
  },
  'the queues of a topic at a broker set',
);

const topicRouteSchema = z.object({ queueDatas: listOf(queueDataSchema) }, 'the route of a topic');

type QueueData = Readonly<z.output<typeof queueDataSchema>>;

/** The body of 217: the queues of one topic. The addresses in it are known from registrations. */
export function decodeTopicQueues(body: Buffer): Read<readonly QueueData[]> {
  const route = parseBody(topicRouteSchema, body);
  return route.kind === 'damaged' ? route : read(route.value.queueDatas);
}
