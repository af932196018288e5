/** Applications: who answers for a topic or a consumer group, and the plan that makes a cluster match a declaration. */
import { z } from 'zod';
import {
  APPLICATION_LIMITS,
  CONSENT_KINDS,
  SERVICE_CLASSES,
  TOPIC_USES,
  WITHHELD,
} from '../core/primitives/applications.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { CHANGE_OUTCOMES, TOPIC_NEAR_RULES } from './choices.ts';
import { consumerGroupDeclarationSchema } from './consumer-groups.ts';
import { bare, type EndpointEntry, none, ofCluster, read, remove, write } from './endpoint-shapes.ts';
import { errorAnswerSchema } from './errors.ts';
import { strandsClientsSchema } from './queue-changes.ts';
import {
  brokerNameSchema,
  clusterQuerySchema,
  committedSchema,
  countSchema,
  knownNameSchema,
  labelsSchema,
  nameSchema,
  noteSchema,
  permissionSchema,
  wallMsSchema,
} from './scalars.ts';
import { serviceSchema } from './service-declaration.ts';
import { topicDeclarationSchema } from './topics.ts';

const bound = (description: string, least = 0) =>
  z.number().min(least).nullable().optional().meta({ description });

/** Null switches an alert off. */
const boundsSchema = z
  .strictObject({
    backlog: bound(
      'The largest number of messages that a consumer group may have left to handle in one topic.',
    ),
    ageMs: bound('The greatest age of a message that a consumer group has not handled.'),
    productionIdleMs: bound('The longest time without a write to a topic that had traffic.'),
    consumptionIdleMs: bound(
      'The longest time in which a consumer group handles nothing while messages wait.',
    ),
    surgePerSecond: bound(
      'Writes to a topic count as a surge if their rate exceeds this number and has at least doubled.',
    ),
    consumerGoneMs: bound('The longest time for which a consumer group that had members may have none.'),
    minMembers: z
      .int()
      .min(1)
      .nullable()
      .optional()
      .describe('The fewest members that a consumer group may have.'),
    imbalance: bound(
      "The highest rate of writes to one queue, as a multiple of the mean rate of the topic's other queues.",
      1,
    ),
    deadLetters: bound('The largest number of dead letters that a consumer group may have.'),
    overdueMs: bound('The longest time by which a delayed message may be late.'),
  })
  .optional()
  .describe(
    'The thresholds beyond which the owner is alerted. An omitted bound is inherited from the application, and then from its class.',
  );

const ownLabelsSchema = labelsSchema
  .optional()
  .describe('Labels of your choice, each with a name and a value.');

const rate = z.number().min(1).max(100_000_000);

const topicLimitsSchema = z.strictObject({
  perSecond: rate
    .optional()
    .describe('The number of messages a second that all producers together may send.'),
  smoothAbovePerSecond: rate
    .nullable()
    .optional()
    .describe(
      'Once the rate of writes exceeds this number and has doubled, it may rise only gradually. The default is 10,000.',
    ),
  warmUpMs: z
    .int()
    .min(2_000)
    .max(3_600_000)
    .optional()
    .describe('While a surge is smoothed, the allowed rate triples in this time. The default is 10 s.'),
  stopWritesForMs: z
    .int()
    .min(1_000)
    .max(APPLICATION_LIMITS.longestWriteStopMs)
    .optional()
    .describe(
      'On RocketMQ and Kafka, the topic becomes read-only for this long when its producers exceed `perSecond`.',
    ),
});

const groupLimitsSchema = z.strictObject({
  perSecond: rate
    .optional()
    .describe('The number of messages a second that all members together may handle.'),
});

const grantees = (verb: string) =>
  z
    .union([z.literal('all'), z.array(nameSchema).max(APPLICATION_LIMITS.granteesPerTopic).readonly()], {
      error: 'a list of applications, such as [billing], or all',
    })
    .optional()
    .describe(`The other applications of the cluster that may ${verb} the topic, or \`all\`.`);

export const grantsSchema = z.strictObject({ read: grantees('read'), write: grantees('write to') });

const namedGrantSchema = z.strictObject({
  topic: brokerNameSchema,
  use: z.enum(TOPIC_USES),
  application: nameSchema,
});

const approvedGrantsSchema = z.array(z.object(namedGrantSchema.shape)).optional().meta({
  description:
    "the grants that approvals have added to the application's topics, and that its declaration does not list",
});
export type ApprovedGrant = z.infer<typeof namedGrantSchema>;

const queueCountSchema = z.int().min(1).max(LIMITS.queuesPerTopic);
const queuesExpected = `a number of queues from 1 to ${LIMITS.queuesPerTopic}, or readQueues and writeQueues`;

const queuesSchema = z
  .record(
    brokerNameSchema,
    z.union(
      [
        queueCountSchema,
        z.strictObject({
          readQueues: queueCountSchema.describe(
            'The number of queues that consumers read. This key and `writeQueues` together can replace a single number.',
          ),
          writeQueues: queueCountSchema.describe('The number of queues that producers write to.'),
        }),
      ],
      { error: queuesExpected },
    ),
  )
  .refine((all) => Object.keys(all).length >= 1 && Object.keys(all).length <= LIMITS.groupsPerTopic, {
    error: `1 to ${LIMITS.groupsPerTopic} broker groups or broker sets`,
  });

/**
 * Omitted `permission`, `order`, `near` and `attributes` have their defaults in a new topic, and stay as they are in an
 * existing one. Every other omitted setting returns to its default.
 */
const topicSchema = z.strictObject({
  name: brokerNameSchema,
  queues: z
    .union([queueCountSchema, queuesSchema], {
      error: 'a number of queues, or such a number for each broker group or broker set',
    })
    .describe(
      "The number of queues on each named broker group (Streams), broker set (RocketMQ) or external cluster. A single number applies to each broker group of the application's lane.",
    ),
  permission: permissionSchema
    .optional()
    .describe(
      'Whether clients may read the topic, write to it, or both. A new topic allows both by default.',
    ),
  order: z
    .boolean()
    .optional()
    .describe(
      'Whether messages with the same key keep their order. This setting cannot change in an existing topic.',
    ),
  near: z
    .enum(TOPIC_NEAR_RULES)
    .optional()
    .describe(
      'With `prefer`, clients fall back to the brokers of the other IDC, and with `strict` they use only their own IDC. On RocketMQ, `client` leaves the choice to the zone mode of each client, and `everywhere` always offers all broker sets.',
    ),
  attributes: labelsSchema
    .optional()
    .describe(
      "The topic's attributes, such as RocketMQ's `message.type`. They cannot change in an existing topic.",
    ),
  labels: ownLabelsSchema,
  retention: topicDeclarationSchema.shape.retention.describe(
    'How long the topic keeps its messages. These settings apply only to Redis Streams.',
  ),
  bounds: boundsSchema,
  limits: topicLimitsSchema.optional().describe("The rate limits of the topic's producers."),
  grants: grantsSchema.optional().describe('Which other applications may use the topic.'),
});

const declaredGroup = consumerGroupDeclarationSchema.shape;

const consumerGroupSchema = z.strictObject({
  name: declaredGroup.name,
  topics: declaredGroup.topics.describe(
    'The topics that the group reads. Their backlog is counted, and on Streams their messages are kept, even before the first member starts.',
  ),
  retry: declaredGroup.retry.describe('How a message is retried after its handler has failed.'),
  maxInFlight: declaredGroup.maxInFlight.describe(
    'The largest number of message handlers that one member may run concurrently.',
  ),
  broadcasting: z
    .boolean()
    .optional()
    .describe('On RocketMQ, this says that every member gets every message, so the group has no backlog.'),
  labels: ownLabelsSchema,
  bounds: boundsSchema,
  limits: groupLimitsSchema.optional().describe("The rate limit of the group's members."),
});

const webhookExpected = 'an http or https URL without a user name or password';

/** One application in one cluster. The cluster is in the query string. */
export const applicationDeclarationSchema = z.strictObject({
  name: nameSchema.describe(
    "The application's name, made of letters, digits, dots, underscores and hyphens.",
  ),
  owner: noteSchema.min(1).describe('The responsible team. Alertmanager routes alerts by this label.'),
  contact: noteSchema.min(1).describe('How to reach the owner, such as a mail address or a chat channel.'),
  businessLine: noteSchema
    .describe('The part of the company that the application belongs to. Backlogs can be filtered by it.')
    .default(''),
  class: z
    .enum(SERVICE_CLASSES)
    .describe(
      'How important the application is. S1 has the strictest default alert bounds, and S4 has none.',
    ),
  webhook: noteSchema
    .regex(/^https?:\/\/[^\s/?#@]+(?:[/?#]\S*)?$/, { error: webhookExpected })
    .refine((url) => !url.endsWith(WITHHELD), { error: 'the whole URL; this one was read without a token' })
    .optional()
    .describe('The URL that is called when an alert of the application is raised or cleared.'),
  bounds: boundsSchema,
  topics: z.array(topicSchema).max(APPLICATION_LIMITS.topicsPerApplication).default([]),
  consumerGroups: z
    .array(consumerGroupSchema)
    .max(APPLICATION_LIMITS.consumerGroupsPerApplication)
    .default([]),
  writesTo: z
    .array(brokerNameSchema)
    .max(APPLICATION_LIMITS.topicsPerApplication)
    .readonly()
    .optional()
    .describe(
      'The topics of other applications to which this application writes. An apply checks that their owners have granted this use.',
    ),
  service: serviceSchema
    .optional()
    .describe('The flow rules, circuit breakers and addresses of a service that uses Alibaba Sentinel.'),
});
export type ApplicationDeclaration = z.output<typeof applicationDeclarationSchema>;
export type TopicOfApplication = z.output<typeof topicSchema>;
/** A topic whose broker groups are named. */
export type PlacedTopic = Omit<TopicOfApplication, 'queues'> & { queues: z.output<typeof queuesSchema> };
export type ConsumerGroupOfApplication = z.output<typeof consumerGroupSchema>;

/** In an answer, names are not validated: brokers may hold names and counts that a declaration would refuse. */
const topicAnswerSchema = z.object({
  ...topicSchema.shape,
  name: knownNameSchema,
  queues: z.record(
    knownNameSchema,
    z.union([countSchema, z.object({ readQueues: countSchema, writeQueues: countSchema })]),
  ),
  attributes: z.record(z.string(), z.string()).optional(),
});
const consumerGroupAnswerSchema = z.object({
  ...consumerGroupSchema.shape,
  name: knownNameSchema,
  topics: z.array(knownNameSchema).optional(),
});

export const requestSchema = z.strictObject({
  application: applicationDeclarationSchema,
  /** What the declaration no longer lists is kept, unless it is named here. */
  remove: z
    .strictObject({
      topics: z.array(brokerNameSchema).max(APPLICATION_LIMITS.topicsPerApplication).default([]),
      consumerGroups: z
        .array(brokerNameSchema)
        .max(APPLICATION_LIMITS.consumerGroupsPerApplication)
        .default([]),
      grants: z
        .array(namedGrantSchema)
        .max(APPLICATION_LIMITS.approvedGrantsPerApplication)
        .optional()
        .meta({ description: 'the approved grants to withdraw' }),
    })
    .prefault({}),
  /** The reason for a request. If the apply needs somebody else's consent, it is then left as one, and not refused. */
  request: noteSchema.min(1).optional(),
});
export type ApplicationRequest = z.output<typeof requestSchema>;

const planRequestSchema = requestSchema.extend({
  after: z
    .array(z.strictObject({ cluster: nameSchema, application: applicationDeclarationSchema }))
    .max(APPLICATION_LIMITS.environmentsPerFile)
    .optional()
    .meta({
      description:
        'Plan as if these declarations had been applied first, in this order and with the same `remove`.',
    }),
});
export type PlanRequest = z.output<typeof planRequestSchema>;

export const changeSchema = z.object({
  kind: z.enum(['application', 'topic', 'consumerGroup']),
  name: knownNameSchema,
  action: z.enum(['create', 'update', 'adopt', 'keep', 'remove']).meta({
    description:
      'What the apply does with the object. `adopt` takes over an object that exists without an application. `keep` leaves an object that the declaration no longer lists, because `remove` does not name it.',
  }),
  /** Names and values are written as in an application's file. Null means that the field is not set. */
  fields: z.array(z.object({ field: z.string(), from: z.string().nullable(), to: z.string().nullable() })),
  notes: z.array(z.string()),
  closesOn: knownNameSchema.optional().meta({
    description:
      "The external cluster that the topic leaves. After the move, that cluster refuses the writes of the topic's other producers.",
  }),
  strandsClients: strandsClientsSchema,
  outcome: z.enum(CHANGE_OUTCOMES).optional().meta({
    description:
      'The result of the change. It is absent in a plan and for the action `keep`. `begun` means that a change of queues continues in the background. `skipped` means that the change was not tried, because an earlier one failed.',
  }),
  isStored: z.literal(true).optional().meta({
    description:
      'Present only with the outcome `failed`. The tier has stored the change, but a RocketMQ master has not applied it yet.',
  }),
  refusal: errorAnswerSchema.shape.error.optional().meta({
    description:
      'The reason for the outcome `failed`. If its code is `timedOut` or `notLeader`, the change may still have been made.',
  }),
});
export type ApplicationChange = z.infer<typeof changeSchema>;

export const consentSchema = z.object({
  kind: z.enum(CONSENT_KINDS),
  name: knownNameSchema,
  approver: z.string().nullable().meta({
    description:
      'The `cluster/name` of the application whose owner decides, or null if only an operator can decide.',
  }),
  approvedBy: z.string().optional(),
});

/** An invalid declaration is refused as a whole. A failure after the first change is reported in `changes`. */
const planSchema = z.object({
  cluster: knownNameSchema,
  application: knownNameSchema,
  isPlan: z.boolean(),
  changes: z.array(changeSchema).meta({
    description:
      'The differences between the declaration and the cluster. Objects that already match the declaration are not listed.',
  }),
  warnings: z
    .array(z.string())
    .optional()
    .meta({ description: 'Warnings about parts of the declaration that are valid, but probably a mistake.' }),
  approvedGrants: approvedGrantsSchema,
  request: z
    .object({ id: z.string().nullable(), consents: z.array(consentSchema).readonly() })
    .optional()
    .meta({
      description:
        'The request for approval, with the consents that the changes wait for. In a plan, its `id` is null.',
    }),
});

const summarySchema = z.object({
  cluster: knownNameSchema,
  name: knownNameSchema,
  owner: z.string(),
  contact: z.string(),
  businessLine: z.string(),
  class: z.enum(SERVICE_CLASSES),
  topicCount: countSchema,
  consumerGroupCount: countSchema,
  health: z.enum(['healthy', 'warning', 'critical', 'unknown']).meta({
    description:
      "The worst severity among the application's active alerts. It is `unknown` if this node has no up-to-date list of alerts.",
  }),
  alerts: z
    .array(z.string())
    .meta({ description: "The names of the application's active alerts, without duplicates." }),
  appliedWallMs: wallMsSchema,
});
export type ApplicationSummary = z.infer<typeof summarySchema>;

const unownedShape = {
  cluster: knownNameSchema,
  source: z.enum(['declared', 'brokers']).meta({
    description:
      '`brokers` means that the topic or consumer group exists on the brokers, but is not declared in pollux.',
  }),
  owner: z.string().meta({
    description:
      'The owner that the declaration of the topic or consumer group names as free text, if it names one.',
  }),
};

const ofApplication = {
  parameters: z.strictObject({ application: nameSchema }),
  query: clusterQuerySchema,
  path: '/v1/applications/:application',
} as const;

export const applicationEndpoints = {
  applicationList: {
    ...read('read'),
    parameters: none,
    query: z.strictObject({
      cluster: nameSchema.optional(),
      businessLine: noteSchema.optional(),
      owner: noteSchema.optional(),
    }),
    path: '/v1/applications',
    summary: 'List the applications with their health, the least healthy first',
    answer: z.object({
      applications: z.array(summarySchema),
      requiresApplication: z.boolean(),
      requiresApproval: z.literal(true).optional(),
    }),
  },
  applicationGet: {
    ...read('read'),
    ...ofApplication,
    summary: 'Get an application, with a declaration that describes its current state',
    answer: summarySchema.extend({
      approvedGrants: approvedGrantsSchema,
      declaration: z.object({
        ...applicationDeclarationSchema.shape,
        businessLine: z.string(),
        webhook: z
          .string()
          .optional()
          .meta({
            description: `The URL of the application's webhook. For a caller without a token, the URL's path is replaced by \`${WITHHELD}\`.`,
          }),
        topics: z.array(topicAnswerSchema),
        consumerGroups: z.array(consumerGroupAnswerSchema),
      }),
    }),
  },
  applicationPlan: {
    ...read('read'),
    ...ofCluster,
    method: 'POST',
    path: '/v1/application-plans',
    summary: "Show what applying an application's declaration would change",
    body: planRequestSchema,
    answer: planSchema.extend({
      tierId: z.string().optional().meta({
        description:
          'The id of the tier. Compare the ids of two plans to see whether their environments are on the same tier.',
      }),
    }),
  },
  applicationApply: {
    ...write('own'),
    ...ofCluster,
    path: '/v1/applications',
    summary:
      'Create or change an application with its topics and consumer groups. Repeating the request changes nothing',
    body: requestSchema,
    answer: planSchema,
  },
  applicationRemove: {
    ...remove('own'),
    ...ofApplication,
    summary: 'Remove an application; its topics and consumer groups stay, and the topics keep their grants',
    answer: committedSchema.extend({ notes: z.array(z.string()).optional() }),
  },
  applicationRemovalPlan: {
    ...read('read'),
    ...ofApplication,
    path: '/v1/applications/:application/removal-plan',
    summary:
      "Show who could use an application's topics and consumer groups after the application is removed",
    answer: z.object({ notes: z.array(z.string()) }),
  },
  unownedList: {
    ...read('read'),
    parameters: none,
    query: z.strictObject({ cluster: nameSchema.optional() }),
    path: '/v1/unowned',
    summary:
      'List the topics and consumer groups that no application owns, each as an application would declare it',
    answer: z.object({
      topics: z.array(
        z.object({
          ...unownedShape,
          declaration: topicAnswerSchema,
          writers: z.array(z.string()).optional().meta({
            description:
              'The applications that write to the topic through the SDK, and on RocketMQ the producer groups or hosts of sampled messages. The field is absent if no writer is known.',
          }),
          readers: z.array(z.string()).optional().meta({
            description: 'The consumer groups that read the topic. The field is absent if none is known.',
          }),
        }),
      ),
      consumerGroups: z.array(z.object({ ...unownedShape, declaration: consumerGroupAnswerSchema })),
      leftOff: countSchema,
      problems: z.array(z.string()).meta({ description: 'The reasons why the two lists may be incomplete.' }),
    }),
  },
  applicationPolicySet: {
    ...write('operate'),
    ...bare,
    method: 'PATCH',
    path: '/v1/application-policy',
    summary: 'Refuse or allow topics and consumer groups that no application declares, in all clusters',
    body: z.strictObject({
      requiresApplication: z.boolean(),
      requiresApproval: z
        .literal(true)
        .optional()
        .meta({ description: "If true, an owner needs an operator's approval to create a topic." }),
    }),
    answer: committedSchema,
  },
} as const satisfies Record<string, EndpointEntry>;
