/**
 * The table of all HTTP endpoints. The listener serves exactly these, the clients take their types from it, and
 * `/openapi.json` is generated from it. Every query, parameter and body schema is strict: it refuses unknown fields.
 */

import { z } from 'zod';
import { PERMISSIONS, type Permission } from '../core/access/roles.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { adoptionEndpoints } from './adoption.ts';
import { alertEventSchema, alertListAnswerSchema } from './alerts.ts';
import { alignAnswerSchema, alignRequestSchema } from './alignment.ts';
import { allocationAnswerSchema, allocationQuerySchema, allocationRequestSchema } from './allocation.ts';
import { applicationEndpoints } from './applications.ts';
import { backupEndpoints } from './backup.ts';
import { brokerSetEndpoints } from './broker-set-endpoints.ts';
import { checkEndpoints } from './checks.ts';
import { consumerGroupEndpoints } from './consumer-groups.ts';
import { detailEndpoints } from './details.ts';
import { drillEndpoints } from './drills.ts';
import {
  bare,
  type EndpointAccess,
  type EndpointEntry,
  type EndpointShape,
  none,
  ofCluster,
  read,
  remove,
  write,
} from './endpoint-shapes.ts';
import { tierEventSchema } from './events.ts';
import { externalClusterEndpoints } from './external-clusters.ts';
import { flowEndpoints } from './flows.ts';
import { forcedFailoverEndpoints } from './forced-failover.ts';
import { grantEndpoints } from './grants.ts';
import { groupAccessEndpoints } from './group-access.ts';
import {
  acknowledgeRequestSchema,
  groupAddAnswerSchema,
  groupChangeSchema,
  groupDeclarationSchema,
  groupDetailSchema,
  groupListAnswerSchema,
  takeRequestSchema,
} from './groups.ts';
import { heartbeatAnswerSchema, heartbeatRequestSchema } from './heartbeat.ts';
import {
  changeListAnswerSchema,
  changesQuerySchema,
  historyListAnswerSchema,
  historyQuerySchema,
  historyRecordSchema,
} from './history.ts';
import { inspectionEndpoints } from './inspection.ts';
import { memberEndpoints } from './members.ts';
import { messageEndpoints } from './messages.ts';
import { notificationEndpoints } from './notifications.ts';
import { clusterPageQuerySchema } from './pages.ts';
import { passwordEndpoints } from './passwords.ts';
import { protectionEndpoints } from './protection.ts';
import { pulseEndpoints } from './pulse.ts';
import { queueChangeEndpoints } from './queue-changes.ts';
import { readerEndpoints } from './readers.ts';
import { releaseEndpoints } from './releases.ts';
import { replicaTakeEndpoints } from './replica-take.ts';
import { rocketmqTopicEndpoints } from './rocketmq-topics.ts';
import { rotationEndpoints } from './rotations.ts';
import { routeAnswerSchema, routeQuerySchema } from './routes.ts';
import {
  clusterQuerySchema,
  committedSchema,
  countText,
  decimalSchema,
  epochSchema,
  knownNameSchema,
  nameSchema,
  noteSchema,
} from './scalars.ts';
import { serverChangeEndpoints } from './server-changes.ts';
import { serviceEndpoints } from './services.ts';
import { sessionEndpoints } from './sessions.ts';
import { nodeListAnswerSchema, statusAnswerSchema } from './status.ts';
import { resumeRequestSchema, stopListAnswerSchema, stopRequestSchema } from './stops.ts';
import { streamEndpoints } from './streams.ts';
import { tailAnswerSchema, tailQuerySchema } from './tails.ts';
import { tokenEndpoints } from './tokens.ts';
import {
  topicAnswerSchema,
  topicChangeSchema,
  topicDeclarationSchema,
  topicListAnswerSchema,
} from './topics.ts';
import { upgradeEndpoints } from './upgrade.ts';
import { weeklyReportEndpoints } from './weekly-report.ts';
import { whatIfEndpoints } from './what-if.ts';

/** An operator's request for a forced failover. */
const failoverRequestSchema = z.strictObject({
  /** The server to promote. Default: the most up-to-date one, if the probes can determine it. */
  to: nameSchema.optional(),
  /** Promote even without proof that the server holds all acknowledged writes. */
  unsafe: z.boolean().default(false),
  /** The operator's reason, which is kept in the history. */
  reason: noteSchema.default(''),
});

const switchoverRequestSchema = z.strictObject({
  to: nameSchema.optional(),
  /** Return the plan and change nothing. */
  plan: z.boolean().default(false),
});

/** The move is committed and runs in the background. `GET /v1/history/:id` shows its progress. */
const moveStartedSchema = z.object({
  kind: z.literal('moveStarted'),
  recordId: z.string(),
  epoch: epochSchema,
});

const movePlanSchema = z.object({
  kind: z.literal('movePlan'),
  from: knownNameSchema,
  to: knownNameSchema,
  lagBytes: decimalSchema,
  steps: z.array(z.string()),
  /**
   * Present only while this move is already running and has not stopped the master's writes yet: what the move is
   * waiting for.
   */
  waitsFor: z.string().optional(),
});

const switchoverAnswerSchema = z.discriminatedUnion('kind', [moveStartedSchema, movePlanSchema]);

export type MovePlan = z.infer<typeof movePlanSchema>;

/** An entry of the small replicated key-value store. */
const keyValueSchema = z.strictObject({
  key: nameSchema,
  value: z.string().max(LIMITS.keyValueCharacters),
});

const keyValueQuerySchema = z.strictObject({
  /** List only keys with this prefix. */
  prefix: nameSchema.optional(),
  limit: countText(1, LIMITS.keyValues).default(1_000),
});

const keyValueAnswerSchema = z.object({ key: knownNameSchema, value: z.string() });
const keyValueListAnswerSchema = z.object({ keyValues: z.array(keyValueAnswerSchema) });

const groupParameters = z.strictObject({ group: nameSchema });
const topicParameters = z.strictObject({ topic: nameSchema });

const ofGroup = { parameters: groupParameters, query: clusterQuerySchema } as const;
const ofTopic = { parameters: topicParameters, query: clusterQuerySchema } as const;

const tierEndpoints = {
  status: {
    ...read('read'),
    ...bare,
    path: '/v1/status',
    summary:
      'Get the status of this node and of the tier: its nodes, groups, alerts and pauses of automation',
    answer: statusAnswerSchema,
  },
  nodes: {
    ...read('discover'),
    ...bare,
    path: '/v1/nodes',
    summary: 'List the nodes of the tier',
    answer: nodeListAnswerSchema,
  },
  events: {
    ...read('read'),
    ...bare,
    path: '/v1/events',
    summary: 'Stream the changes of routes, phases and leadership as server-sent events',
    answer: tierEventSchema,
    answerKind: 'events',
  },
  alertList: {
    ...read('read'),
    ...bare,
    path: '/v1/alerts',
    summary: 'List the active alerts, the most severe first',
    answer: alertListAnswerSchema,
  },
  alertEvents: {
    ...read('read'),
    ...bare,
    path: '/v1/alerts/events',
    summary: 'Stream a server-sent event for each alert that is raised or cleared',
    answer: alertEventSchema,
    answerKind: 'events',
  },
  stopList: {
    ...read('read'),
    ...bare,
    path: '/v1/automatic-stops',
    summary: 'List the current pauses of automation',
    answer: stopListAnswerSchema,
  },
  stopAdd: {
    ...write('operate'),
    ...ofCluster,
    path: '/v1/automatic-stops',
    summary: 'Pause automation everywhere, for an IDC or for a group',
    body: stopRequestSchema,
    answer: committedSchema,
    successStatus: 201,
  },
  stopResume: {
    ...write('operate'),
    ...ofCluster,
    path: '/v1/automatic-stops/resume',
    summary: 'Resume paused automation',
    body: resumeRequestSchema,
    answer: committedSchema,
  },
  changeList: {
    ...read('read'),
    parameters: none,
    query: changesQuerySchema,
    path: '/v1/changes',
    summary:
      'List the changes that operators made to pauses of automation, settings of groups and tokens, newest first',
    answer: changeListAnswerSchema,
  },
  historyList: {
    ...read('read'),
    parameters: none,
    query: historyQuerySchema,
    path: '/v1/history',
    summary: 'List the failovers and planned moves of masters, newest first, with evidence and steps',
    answer: historyListAnswerSchema,
  },
  historyGet: {
    ...read('read'),
    parameters: z.strictObject({ id: nameSchema }),
    query: none,
    path: '/v1/history/:id',
    summary: 'Get one record from the history of failovers and planned moves',
    answer: historyRecordSchema,
  },
  tailGet: {
    ...read('operate'),
    parameters: groupParameters,
    query: tailQuerySchema,
    path: '/v1/groups/:group/tail',
    summary:
      "Get what is known of the writes that a group's master lacks, and the saved ones if this node holds their file",
    answer: tailAnswerSchema,
  },
  keyValueList: {
    ...read('read'),
    parameters: none,
    query: keyValueQuerySchema,
    path: '/v1/key-values',
    summary: 'List the entries of the replicated key-value store, sorted by key',
    answer: keyValueListAnswerSchema,
  },
  keyValueGet: {
    ...read('read'),
    parameters: z.strictObject({ key: nameSchema }),
    query: none,
    path: '/v1/key-values/:key',
    summary: 'Get an entry of the key-value store',
    answer: keyValueAnswerSchema,
  },
  keyValueSet: {
    ...write('operate'),
    ...bare,
    path: '/v1/key-values',
    summary: 'Set an entry of the key-value store',
    body: keyValueSchema,
    answer: committedSchema,
  },
  keyValueRemove: {
    ...remove('operate'),
    parameters: z.strictObject({ key: nameSchema }),
    query: none,
    path: '/v1/key-values/:key',
    summary: 'Remove an entry from the key-value store',
    answer: committedSchema,
  },
} as const satisfies Record<string, EndpointEntry>;

const groupEndpoints = {
  groupList: {
    ...read('read'),
    parameters: none,
    query: clusterPageQuerySchema,
    path: '/v1/groups',
    summary: 'List the broker groups of one cluster, or of all clusters',
    answer: groupListAnswerSchema,
  },
  groupAdd: {
    ...write('operate'),
    ...ofCluster,
    path: '/v1/groups',
    summary:
      'Declare a broker group. With "plan": true, only return what would change and which failures the group would survive, with status 200',
    body: groupDeclarationSchema,
    answer: groupAddAnswerSchema,
    successStatus: 201,
  },
  groupGet: {
    ...read('read'),
    ...ofGroup,
    path: '/v1/groups/:group',
    summary: 'Get a broker group, with the probe results of every node',
    answer: groupDetailSchema,
  },
  groupChange: {
    ...write('operate'),
    ...ofGroup,
    method: 'PATCH',
    path: '/v1/groups/:group',
    summary:
      "Change a broker group's write policy, behaviour with too few slaves, detection time, cool-down, owner or labels",
    body: groupChangeSchema,
    answer: committedSchema,
  },
  groupRemove: {
    ...remove('operate'),
    ...ofGroup,
    path: '/v1/groups/:group',
    summary:
      'Stop managing a broker group, and restore the original settings of its servers. The request is refused while topics use the group',
    answer: committedSchema,
  },
  groupTake: {
    ...write('operate'),
    planPermission: 'plan',
    ...ofGroup,
    path: '/v1/groups/:group/take',
    summary: 'Start managing a watch-only broker group. With "plan": true, only show what would change',
    body: takeRequestSchema,
    answer: groupAddAnswerSchema,
  },
  groupAlign: {
    ...write('operate'),
    planPermission: 'plan',
    ...ofGroup,
    path: '/v1/groups/:group/align',
    summary:
      'Give all Redis servers of a group the same settings. With "plan": true, only show what would change',
    body: alignRequestSchema,
    answer: alignAnswerSchema,
  },
  groupAcknowledge: {
    ...write('operate'),
    ...ofGroup,
    path: '/v1/groups/:group/acknowledge',
    summary: "Acknowledge an automatic failover, which ends the group's cool-down",
    body: acknowledgeRequestSchema,
    answer: committedSchema,
  },
  failover: {
    ...write('operate'),
    ...ofGroup,
    path: '/v1/groups/:group/failover',
    summary:
      'Force a failover of a broker group. Unless "unsafe" is true, it requires proof that no acknowledged write is lost',
    body: failoverRequestSchema,
    answer: moveStartedSchema,
    successStatus: 202,
  },
  switchover: {
    ...write('operate'),
    planPermission: 'plan',
    ...ofGroup,
    path: '/v1/groups/:group/switchover',
    summary:
      'Start a planned move of a group\'s master, which loses no write. With "plan": true, only return the plan, with status 200',
    body: switchoverRequestSchema,
    answer: switchoverAnswerSchema,
    successStatus: 202,
  },
  movePlan: {
    ...read('read'),
    parameters: groupParameters,
    query: clusterQuerySchema.extend({ to: nameSchema.optional() }),
    path: '/v1/groups/:group/move-plan',
    summary: "Show what a planned move of a group's master would do",
    answer: movePlanSchema,
  },
  heartbeat: {
    ...write('register'),
    ...ofCluster,
    path: '/v1/brokers/heartbeat',
    summary:
      "Send the heartbeat of a self-registering broker. The answer gives the broker's role, and is held back until the role changes",
    body: heartbeatRequestSchema,
    answer: heartbeatAnswerSchema,
  },
} as const satisfies Record<string, EndpointEntry>;

const topicEndpoints = {
  topicList: {
    ...read('read'),
    parameters: none,
    query: clusterPageQuerySchema,
    path: '/v1/topics',
    summary: 'List the topics of one cluster, or of all clusters',
    answer: topicListAnswerSchema,
  },
  topicAdd: {
    ...write('operate'),
    ...ofCluster,
    path: '/v1/topics',
    summary: 'Declare a topic',
    body: topicDeclarationSchema,
    answer: committedSchema,
    successStatus: 201,
  },
  topicGet: {
    ...read('read'),
    ...ofTopic,
    path: '/v1/topics/:topic',
    summary: 'Get a topic',
    answer: topicAnswerSchema,
  },
  topicRemove: {
    ...remove('own'),
    ...ofTopic,
    path: '/v1/topics/:topic',
    summary: 'Remove a topic. Its messages stay on the brokers',
    answer: committedSchema,
  },
  topicChange: {
    ...write('own'),
    ...ofTopic,
    method: 'PATCH',
    path: '/v1/topics/:topic',
    summary: 'Change the retention, owner or labels of a topic. A null value restores the default',
    body: topicChangeSchema,
    answer: committedSchema,
  },
  route: {
    ...read('discover'),
    parameters: topicParameters,
    query: routeQuerySchema,
    path: '/v1/routes/:topic',
    summary: 'Get the route of a topic: the brokers to write to and read from, nearest first',
    answer: routeAnswerSchema,
  },
  allocation: {
    ...read('discover'),
    parameters: topicParameters,
    query: allocationQuerySchema,
    path: '/v1/allocation/:topic',
    summary: 'Show which member of a consumer group reads which queues of a topic, allocated by IDC',
    answer: allocationAnswerSchema,
  },
  allocate: {
    ...ofTopic,
    permission: 'join',
    planPermission: 'discover',
    method: 'POST',
    changes: false,
    path: '/v1/allocation/:topic',
    summary:
      "Allocate a topic's queues to the members in the request body, moving as few queues as possible from the previous allocation",
    body: allocationRequestSchema,
    answer: allocationAnswerSchema,
    successStatus: 200,
    answerKind: 'json',
  },
} as const satisfies Record<string, EndpointEntry>;

const ENTRIES = {
  ...tierEndpoints,
  ...tokenEndpoints,
  ...passwordEndpoints,
  ...groupEndpoints,
  ...forcedFailoverEndpoints,
  ...adoptionEndpoints,
  ...replicaTakeEndpoints,
  ...serverChangeEndpoints,
  ...drillEndpoints,
  ...rotationEndpoints,
  ...whatIfEndpoints,
  ...pulseEndpoints,
  ...readerEndpoints,
  ...topicEndpoints,
  ...queueChangeEndpoints,
  ...sessionEndpoints,
  ...consumerGroupEndpoints,
  ...streamEndpoints,
  ...brokerSetEndpoints,
  ...rocketmqTopicEndpoints,
  ...applicationEndpoints,
  ...grantEndpoints,
  ...notificationEndpoints,
  ...flowEndpoints,
  ...detailEndpoints,
  ...messageEndpoints,
  ...protectionEndpoints,
  ...externalClusterEndpoints,
  ...serviceEndpoints,
  ...inspectionEndpoints,
  ...weeklyReportEndpoints,
  ...backupEndpoints,
  ...releaseEndpoints,
  ...upgradeEndpoints,
  ...memberEndpoints,
  ...checkEndpoints,
  ...groupAccessEndpoints,
};

/** Two views of the table, so that the type of an endpoint in `pollux/contract` does not fix its permission. */
function viewsOf<Entries extends Readonly<Record<string, EndpointEntry>>>(entries: Entries) {
  return { shapes: entries, access: entries } as unknown as {
    readonly shapes: {
      readonly [Name in keyof Entries]: {
        readonly [Field in keyof Entries[Name] & keyof EndpointShape]: Entries[Name][Field];
      };
    };
    readonly access: { readonly [Name in keyof Entries]: EndpointAccess<Entries[Name]['permission']> };
  };
}

const SHAPES = viewsOf(ENTRIES).shapes;
/** The permissions of each endpoint, which `http/authorization.ts` enforces. */
export const ENDPOINT_ACCESS = viewsOf(ENTRIES).access;

export type EndpointName = keyof typeof SHAPES;

type Access = {
  readonly permission: Permission;
  /** True if the endpoint always needs `Authorization: Bearer <token>`. With `access.readsNeedToken`, most others do too. */
  readonly needsToken: boolean;
};
export type Endpoint = EndpointShape & Access;

const endpointOf = ({ planPermission: _internal, ...entry }: EndpointEntry): Endpoint => ({
  ...entry,
  needsToken: PERMISSIONS[entry.permission].anonymous === 'never',
});

export const ENDPOINTS = Object.fromEntries(
  Object.entries(ENTRIES).map(([name, entry]) => [name, endpointOf(entry)]),
) as { readonly [Name in EndpointName]: (typeof SHAPES)[Name] & Access };

/** The request and answer types of an endpoint, by its name. */
export type ParametersOf<Name extends EndpointName> = z.output<(typeof ENDPOINTS)[Name]['parameters']>;
export type QueryInputOf<Name extends EndpointName> = z.input<(typeof ENDPOINTS)[Name]['query']>;
export type BodyInputOf<Name extends EndpointName> =
  (typeof ENDPOINTS)[Name]['body'] extends infer Body extends z.ZodType ? z.input<Body> : undefined;
export type AnswerOf<Name extends EndpointName> = z.output<(typeof ENDPOINTS)[Name]['answer']>;
