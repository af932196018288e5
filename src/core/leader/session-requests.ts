/** Requests about producers, consumers and their Streams. `core/sessions` answers them at the leader. */

import { z } from 'zod';
import type { ClientListAnswer } from '../../contract/sessions.ts';
import type { AlertFinding } from '../alerts/board.ts';
import type { AlertName } from '../alerts/catalogue.ts';
import type { Message } from '../detection/message-parts.ts';
import type { GroupKey, TopicName } from '../primitives/identifiers.ts';
import { clusterNameSchema, countSchema } from '../state/state-parts.ts';
import type { QueueSet, RateShare, SessionAssignment, SessionReport } from '../streams/session-messages.ts';

const countsSchema = z.array(countSchema);
const queuesSchema = z.array(z.object({ topic: z.string(), group: z.string(), queues: countsSchema }));
const ratesSchema = z.array(
  z.object({ name: z.string(), perSecond: z.number(), isHeldBack: z.boolean(), share: z.number() }),
);
const failingSendsSchema = z.object({
  topic: z.string(),
  failed: countSchema,
  succeeded: countSchema,
  forMs: countSchema,
  lastMsAgo: countSchema,
  code: z.string(),
});

/**
 * A client's session report. Its type is written by hand, because the SDK shares it and must not depend on zod. The
 * listener that received the report has already bounded its size.
 */
const reportSchema: z.ZodType<SessionReport> = z.object({
  session: z.string(),
  sequence: countSchema,
  application: z.string(),
  version: z.string(),
  idc: z.string().nullable(),
  topics: z.array(z.string()),
  consumer: z
    .object({
      consumerGroup: z.string(),
      member: z.string(),
      allocationRule: countSchema,
      assigned: queuesSchema,
      held: queuesSchema,
      runningHandlers: countSchema,
    })
    .nullable(),
  measures: z.object({
    succeeded: countSchema,
    failed: countSchema,
    retried: countSchema,
    deadLetters: countSchema,
    slow: countSchema.optional(),
    durationMs: countsSchema,
    sizeBytes: countsSchema,
  }),
  gateway: z.object({ address: z.string(), certificate: z.string().nullable() }).optional(),
  refusedLogin: z.object({ gateway: z.string(), group: z.string() }).optional(),
  rates: ratesSchema.optional(),
  failingSends: z.array(failingSendsSchema).optional(),
  lacksPackages: z.array(z.string()).optional(),
  ordersSeen: z.string().nullable(),
  holdMs: countSchema,
  isLeaving: z.boolean(),
});

const listedMemberSchema = z.object({ member: z.string(), idc: z.string().nullable() });
export type ListedMember = Message<typeof listedMemberSchema>;

/** `POST /v1/allocation/:topic` with a consumer group: a preview, or a consumer without a session. */
const allocationPollSchema = z.object({
  type: z.literal('allocationPoll'),
  cluster: clusterNameSchema,
  consumerGroup: z.string(),
  topic: z.string(),
  members: z.array(listedMemberSchema),
});
export type AllocationPoll = Message<typeof allocationPollSchema>;

/** The messages of one topic and host that a broker's hook has refused lately. `oneWay` of them were dropped without an answer. */
const refusedSendsSchema = z.object({
  cluster: z.string(),
  topic: z.string(),
  /** Null for the hosts that the hook does not count separately. */
  host: z.string().nullable(),
  messages: countSchema,
  oneWay: countSchema,
  lastMsAgo: countSchema,
});
export type RefusedSends = Message<typeof refusedSendsSchema>;

/** What a caller of the Java jars says of itself. `calls` counts its sends or the calls of its listener, since its start. */
const javaCallerSchema = z.discriminatedUnion('role', [
  z.object({
    role: z.literal('broker'),
    address: z.string(),
    refusedSends: z.array(refusedSendsSchema).optional(),
  }),
  z.object({
    role: z.enum(['producer', 'consumer group']),
    cluster: z.string(),
    group: z.string(),
    topics: z.array(z.string()),
    calls: countSchema,
    slowCalls: countSchema,
  }),
]);
export type JavaCaller = Message<typeof javaCallerSchema>;
export type HeardCaller = JavaCaller & { readonly client: string; readonly heardMsAgo: number };

/** A client of the Java library, or a broker's hook, asks for its shares of rate limits. `clusters` are those that may own its names. */
const rateRequestSchema = z.object({
  type: z.literal('rateShares'),
  client: z.string(),
  kind: z.enum(['topic', 'consumerGroup']),
  clusters: z.array(z.string()),
  names: z.array(z.string()),
  rates: ratesSchema,
  caller: javaCallerSchema.optional(),
});
export type RateRequest = Message<typeof rateRequestSchema>;

/**
 * The requests of producers and consumers. Any client may send them, so forwarding them to the leader has its own
 * quota, apart from operators' requests.
 */
export const SESSION_REQUEST_SCHEMAS = [
  z.object({ type: z.literal('clientSession'), cluster: clusterNameSchema, report: reportSchema }),
  allocationPollSchema,
  rateRequestSchema,
  z.object({ type: z.literal('javaCallers'), of: z.enum(['brokers', 'clients']) }),
  z.object({
    type: z.literal('clientList'),
    cluster: clusterNameSchema.nullable(),
    consumerGroup: z.string().nullable(),
  }),
] as const;
export type SessionRequest = Message<(typeof SESSION_REQUEST_SCHEMAS)[number]>;

export const isSessionRequest = (request: { readonly type: string }): request is SessionRequest =>
  request.type === 'clientSession' ||
  request.type === 'allocationPoll' ||
  request.type === 'rateShares' ||
  request.type === 'javaCallers' ||
  request.type === 'clientList';

/** How far the consumer groups have read one Stream. */
export type QueueSeen = {
  readonly topic: string;
  readonly queue: number;
  /** The id of the Stream's last entry, or `0-0` while the Stream is empty. */
  readonly lastId: string;
  readonly consumerGroups: readonly {
    readonly name: string;
    readonly lastDeliveredId: string;
    readonly pending: number;
  }[];
};

export const STREAM_ALERTS = [
  'memoryNearLimit',
  'evictsQueues',
  'queueStalled',
  'retentionHeld',
  'retentionNearLimit',
  'messagesDropped',
  'messagesVanished',
  'undeclaredStreams',
  'writeOnlyQueues',
  'deadLettersPileUp',
  'upkeepFails',
] as const;

export type StreamAlert = Extract<AlertFinding, { name: (typeof STREAM_ALERTS)[number] }> & {
  /** The topic that the alert is about, if the worker's copy of the state has no topic of that name. */
  readonly undeclaredTopic?: TopicName | undefined;
};

export const SAMPLED_ALERTS = [
  'queueWithoutReader',
  'queueWithTwoReaders',
  'subscriptionsDiffer',
  'consumersUneven',
  'declarationsNotApplied',
] as const;

export type SampledAlert = Extract<AlertFinding, { name: (typeof SAMPLED_ALERTS)[number] }>;

/**
 * Reports that Stream maintenance and the governance worker make to their own node. A follower refuses them, and never
 * forwards them.
 */
export type MaintenanceRequest =
  /** All alerts about the Streams of a broker group. */
  | {
      readonly type: 'streamAlerts';
      readonly group: GroupKey;
      readonly alerts: readonly StreamAlert[];
    }
  /** All alerts of the governance worker that have one of these names. */
  | {
      readonly type: 'sampledAlerts';
      readonly names: readonly AlertName[];
      readonly about?: AlertFinding['subject']['kind'] | undefined;
      readonly alerts: readonly AlertFinding[];
    }
  /** The consumer groups' positions in some or all Streams of a broker group, as just read from its master. */
  | { readonly type: 'queuesSeen'; readonly group: GroupKey; readonly queues: readonly QueueSeen[] };

/** `contract/sessions.ts` explains the fields. */
export type ClientRow = ClientList['clients'][number];

export type ClientList = Readonly<Omit<ClientListAnswer, 'problems'>>;

export type PolledShare = { readonly member: string; readonly queues: readonly QueueSet[] };

export type SessionReply =
  | { readonly kind: 'sessionOrders'; readonly orders: SessionAssignment }
  /** Each polling member's queues. Null means that the listed members divide the whole topic, as in a preview. */
  | { readonly kind: 'polledShares'; readonly shares: readonly PolledShare[] | null }
  | { readonly kind: 'rateShares'; readonly shares: readonly RateShare[] }
  /** `isComplete` is false while a new leader collects reports. */
  | { readonly kind: 'javaCallers'; readonly callers: readonly HeardCaller[]; readonly isComplete: boolean }
  | { readonly kind: 'clientList'; readonly list: ClientList };

type Counts = Readonly<Record<string, number>>;

/**
 * Counts of clients, queues and messages, for `/metrics`. No key is a name that a client chose. The totals grow only
 * while this node leads.
 */
export type ClientFigures = {
  readonly clients: Counts;
  readonly queues: Counts;
  readonly messages: Readonly<Record<'producer' | 'consumer', Counts>>;
  readonly movedQueues: number;
  readonly refusedClients: number;
};
