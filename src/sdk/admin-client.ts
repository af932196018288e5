/// <reference types="node" preserve="true" />
/**
 * The tier's whole HTTP interface, typed by the contract's table of endpoints. Several nodes may be given; the one
 * that answered last is asked first. A read goes on to the next node when one does not answer; a change goes on only
 * where it is certain that nothing was sent, because a change asked twice may be made twice.
 *
 * The contract's schemas take longer to load than a node takes to answer. They are loaded while a question is on its way.
 */
import type {
  AnswerOf,
  BodyInputOf,
  ENDPOINTS,
  EndpointName,
  ParametersOf,
  QueryInputOf,
} from '../contract/endpoints.ts';
import { assert, must } from '../core/primitives/assert.ts';
import type { Refusal } from '../core/primitives/refusal.ts';
import { SDK_LIMITS } from './limits.ts';
import { type AnswerSchema, askNode } from './node-http.ts';

export type AdminClientOptions = {
  /** Base URLs, such as `http://127.0.0.1:7400`; one to SDK_LIMITS.nodesPerClient. */
  readonly nodes: readonly string[];
  /** Operator token; reads do without, except those of kept tails and of tokens. */
  readonly token: string | null;
  /** Time for one question to one node. */
  readonly timeoutMs: number;
  /** In place of the global one. */
  readonly fetch?: typeof fetch;
};

/** Endpoints that answer once; the streams of events and of a backup are not asked for here. */
export type AdminEndpoint = Exclude<EndpointName, 'events' | 'pulse' | 'backup'>;

export type AdminFailure =
  /** The tier said no; `refusal.code` is stable. */
  | { readonly kind: 'refused'; readonly refusal: Refusal; readonly node: string }
  /** No node answered; for a change this means that none was made. A line a node. */
  | { readonly kind: 'unreachable'; readonly details: readonly string[] }
  /** The change was sent and no answer came: it may have been made. Read back before asking again. */
  | { readonly kind: 'outcomeUnknown'; readonly detail: string };

export type AdminAnswer<Value> =
  | { readonly ok: true; readonly value: Value; readonly node: string }
  | { readonly ok: false; readonly failure: AdminFailure };

type Nothing = Record<never, never>;
/** A part of a request: left out where there is none, optional where nothing of it is required. */
type Part<Key extends string, Value> = undefined extends Value
  ? Nothing
  : Nothing extends Value
    ? { readonly [Name in Key]?: Value }
    : { readonly [Name in Key]: Value };

export type AdminRequest<Name extends AdminEndpoint> = Part<'parameters', ParametersOf<Name>> &
  Part<'query', QueryInputOf<Name>> &
  Part<'body', BodyInputOf<Name>>;

/** What has to be known of an endpoint before it is asked. */
type RequestLine<Entry> = Entry extends {
  readonly changes: infer Changes;
  readonly method: infer Method extends string;
  readonly path: infer Path extends string;
}
  ? `${Changes extends true ? 'change' : 'read'} ${Method} ${Path}`
  : never;

/** The contract's table without its schemas. The type checker compares every line with the contract. */
const REQUEST_LINES: { readonly [Name in AdminEndpoint]: RequestLine<(typeof ENDPOINTS)[Name]> } = {
  status: 'read GET /v1/status',
  nodes: 'read GET /v1/nodes',
  pulseGroups: 'read GET /v1/pulse/groups',
  stopList: 'read GET /v1/automatic-stops',
  stopAdd: 'change POST /v1/automatic-stops',
  stopResume: 'change POST /v1/automatic-stops/resume',
  changeList: 'read GET /v1/changes',
  historyList: 'read GET /v1/history',
  historyGet: 'read GET /v1/history/:id',
  tailGet: 'read GET /v1/groups/:group/tail',
  backlogList: 'read GET /v1/backlogs',
  backlogForget: 'change DELETE /v1/backlogs/:topic/:consumerGroup',
  deadLetterList: 'read GET /v1/dead-letters/:topic/:consumerGroup',
  deadLetterGet: 'read GET /v1/dead-letters/:topic/:consumerGroup/messages/:id',
  deadLetterResend: 'change POST /v1/dead-letters/:topic/:consumerGroup/resend',
  deadLetterDrop: 'change POST /v1/dead-letters/:topic/:consumerGroup/drop',
  keyValueList: 'read GET /v1/key-values',
  keyValueGet: 'read GET /v1/key-values/:key',
  keyValueSet: 'change POST /v1/key-values',
  keyValueRemove: 'change DELETE /v1/key-values/:key',
  readerList: 'read GET /v1/groups/:group/readers',
  readerAdd: 'change POST /v1/groups/:group/readers',
  readerRemove: 'change DELETE /v1/groups/:group/readers/:name',
  tokenList: 'read GET /v1/tokens',
  tokenAdd: 'change POST /v1/tokens',
  tokenRotate: 'change POST /v1/tokens/:name/rotate',
  tokenRevoke: 'change DELETE /v1/tokens/:name',
  passwordList: 'read GET /v1/groups/:group/passwords',
  passwordChange: 'change POST /v1/groups/:group/passwords',
  passwordFinish: 'change POST /v1/groups/:group/passwords/finish',
  groupList: 'read GET /v1/groups',
  groupAdd: 'change POST /v1/groups',
  groupGet: 'read GET /v1/groups/:group',
  groupChange: 'change PATCH /v1/groups/:group',
  groupRemove: 'change DELETE /v1/groups/:group',
  groupAlign: 'change POST /v1/groups/:group/align',
  groupTake: 'change POST /v1/groups/:group/take',
  replicaAdd: 'change POST /v1/groups/:group/replicas',
  replicaOrder: 'change POST /v1/groups/:group/replicas/:replica/orders',
  replicaTake: 'change POST /v1/groups/:group/replicas/:replica/take',
  groupAcknowledge: 'change POST /v1/groups/:group/acknowledge',
  failover: 'change POST /v1/groups/:group/failover',
  failoverPlan: 'read POST /v1/groups/:group/failover-plan',
  replicaRelease: 'change POST /v1/groups/:group/replicas/:replica/release',
  switchover: 'change POST /v1/groups/:group/switchover',
  movePlan: 'read GET /v1/groups/:group/move-plan',
  heartbeat: 'change POST /v1/brokers/heartbeat',
  sentinelMasters: 'read POST /v1/sentinels/masters',
  groupAdopt: 'change POST /v1/sentinels/adopt',
  drillList: 'read GET /v1/drills',
  drillGet: 'read GET /v1/drills/:id',
  drillBegin: 'change POST /v1/drills',
  drillAbort: 'change POST /v1/drills/abort',
  drillPlan: 'read POST /v1/drill-plans',
  rotationPlan: 'read POST /v1/rotation-plans',
  rotationBegin: 'change POST /v1/rotations',
  rotationList: 'read GET /v1/rotations',
  rotationGet: 'read GET /v1/rotations/:id',
  rotationPause: 'change POST /v1/rotations/:id/pause',
  rotationResume: 'change POST /v1/rotations/:id/resume',
  rotationAbort: 'change POST /v1/rotations/:id/abort',
  reportGet: 'read GET /v1/reports/:id',
  reportExport: 'read GET /v1/reports/:id/export',
  scheduleList: 'read GET /v1/rotation-schedules',
  scheduleSet: 'change POST /v1/rotation-schedules',
  scheduleRemove: 'change DELETE /v1/rotation-schedules/:name',
  returnRuleList: 'read GET /v1/return-rules',
  returnRuleSet: 'change POST /v1/return-rules',
  returnRuleRemove: 'change POST /v1/return-rules/remove',
  topicList: 'read GET /v1/topics',
  topicAdd: 'change POST /v1/topics',
  topicGet: 'read GET /v1/topics/:topic',
  topicRemove: 'change DELETE /v1/topics/:topic',
  topicChange: 'change PATCH /v1/topics/:topic',
  consumerGroupList: 'read GET /v1/consumer-groups',
  consumerGroupAdd: 'change POST /v1/consumer-groups',
  consumerGroupGet: 'read GET /v1/consumer-groups/:consumerGroup',
  consumerGroupChange: 'change PATCH /v1/consumer-groups/:consumerGroup',
  consumerGroupRemove: 'change DELETE /v1/consumer-groups/:consumerGroup',
  consumerGroupPause: 'change POST /v1/consumer-groups/:consumerGroup/pause',
  consumerGroupResume: 'change POST /v1/consumer-groups/:consumerGroup/resume',
  consumerGroupPolicySet: 'change POST /v1/consumer-group-policy',
  route: 'read GET /v1/routes/:topic',
  allocation: 'read GET /v1/allocation/:topic',
  allocate: 'read POST /v1/allocation/:topic',
  brokerSetList: 'read GET /v1/broker-sets',
  brokerSetGet: 'read GET /v1/broker-sets/:brokerSet',
  brokerSetChange: 'change PATCH /v1/broker-sets/:brokerSet',
  brokerSetElect: 'change POST /v1/broker-sets/:brokerSet/elect',
  brokerSetHistory: 'read GET /v1/broker-set-history',
  brokerSetHistoryGet: 'read GET /v1/broker-set-history/:id',
  rocketmqTopicList: 'read GET /v1/rocketmq-topics',
  rocketmqRoute: 'read GET /v1/rocketmq-topics/:topic/route',
  topicNearList: 'read GET /v1/topic-nears',
  topicNearSet: 'change POST /v1/topic-nears',
  allocationPlan: 'read POST /v1/allocation-plans',
  clientSession: 'read POST /v1/sessions',
  clientList: 'read GET /v1/clients',
  streamPlan: 'read POST /v1/stream-allocation-plans',
  restore: 'change POST /v1/restore',
  releaseGet: 'read GET /v1/groups/:group/release',
  releaseRetry: 'change POST /v1/groups/:group/release',
  releaseForget: 'change DELETE /v1/groups/:group/release',
  upgrade: 'read GET /v1/upgrade',
  upgradeFinish: 'change POST /v1/upgrade/finish',
  whatIf: 'read GET /v1/what-if',
};

type AnswerSchemas = { readonly [Name in AdminEndpoint]: { readonly answer: AnswerSchema<AnswerOf<Name>> } };

async function answerSchemaOf<Name extends AdminEndpoint>(name: Name): Promise<AnswerSchema<AnswerOf<Name>>> {
  const schemas: AnswerSchemas = (await import('../contract/endpoints.ts')).ENDPOINTS;
  return schemas[name].answer;
}

/** Refusals of a node that cannot serve at the moment and changed nothing: another one may be able to. */
const TRY_ANOTHER_NODE = new Set(['noLeader', 'overloaded']);

/**
 * Calls the endpoints of the HTTP interface by name, with checked types both ways.
 *
 * @example
 * const admin = new AdminClient({ nodes: ['http://127.0.0.1:7400'], token: null, timeoutMs: 5_000 });
 * const status = await admin.call('status', {});
 * if (status.ok) console.log(status.value.alerts);
 */
export class AdminClient {
  readonly #options: AdminClientOptions;
  #preferred = 0;

  /** Throws InvariantError when there is no node, or too many. */
  constructor(options: AdminClientOptions) {
    assert(options.nodes.length > 0, 'an admin client needs at least one node');
    assert(options.nodes.length <= SDK_LIMITS.nodesPerClient, 'too many nodes for one admin client');
    this.#options = options;
  }

  /** Asks until one node answers. Never rejects. */
  async call<Name extends AdminEndpoint>(
    name: Name,
    request: AdminRequest<Name>,
  ): Promise<AdminAnswer<AnswerOf<Name>>> {
    const { nodes, token, timeoutMs, fetch } = this.#options;
    const [effect, method = '', path = ''] = REQUEST_LINES[name].split(' ');
    const parts: RequestParts = request;
    const question = {
      method,
      path: pathOf(path, parts),
      schema: () => answerSchemaOf(name),
      timeoutMs,
      headers: token === null ? {} : { authorization: `Bearer ${token}` },
      ...(parts.body === undefined ? {} : { body: parts.body }),
      ...(fetch === undefined ? {} : { fetch }),
    };
    const details: string[] = [];
    let refusal: { readonly refusal: Refusal; readonly node: string } | null = null;
    const first = this.#preferred;
    for (let turn = 0; turn < nodes.length; turn += 1) {
      const position = (first + turn) % nodes.length;
      const node = must(nodes[position], 'positions are taken modulo the number of nodes');
      const asked = await askNode(node, question);
      if (asked.kind === 'answered') {
        this.#preferred = position;
        return { ok: true, value: asked.answer, node };
      }
      if (asked.kind === 'refused') {
        refusal = { refusal: asked.refusal, node };
        if (!TRY_ANOTHER_NODE.has(asked.refusal.code)) break;
      } else {
        details.push(asked.detail);
        if (effect === 'change' && asked.mayHaveActed) {
          return { ok: false, failure: { kind: 'outcomeUnknown', detail: asked.detail } };
        }
      }
    }
    const failure: AdminFailure =
      refusal === null ? { kind: 'unreachable', details } : { kind: 'refused', ...refusal };
    return { ok: false, failure };
  }
}

type RequestParts = {
  readonly parameters?: Readonly<Record<string, unknown>>;
  readonly query?: Readonly<Record<string, unknown>>;
  readonly body?: unknown;
};

function pathOf(template: string, { parameters = {}, query = {} }: RequestParts): string {
  const path = template.replaceAll(/:(\w+)/g, (_, name: string) =>
    encodeURIComponent(String(parameters[name])),
  );
  const search = new URLSearchParams();
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined) search.set(name, String(value));
  }
  return search.size === 0 ? path : `${path}?${search}`;
}
