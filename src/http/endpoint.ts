/**
 * Binds an endpoint of the contract to its handler, and holds what handlers share. Each request is parsed by the schemas
 * of its endpoint first, so a handler sees typed values only.
 */

import type { z } from 'zod';
import type { MachineAnswer } from '../contract/checks.ts';
import type { Endpoint } from '../contract/endpoints.ts';
import type { Committed } from '../contract/scalars.ts';
import type { RocketmqAccessAnswer, SecurityGap } from '../contract/status.ts';
import type { AuditedAction } from '../core/access/audit.ts';
import type { Grant } from '../core/access/roles.ts';
import type { SentinelPort } from '../core/adoption/sentinel-port.ts';
import type { ServerPort } from '../core/adoption/server-port.ts';
import type { Alert } from '../core/alerts/board.ts';
import { replacedText } from '../core/leader/replacement.ts';
import type { ClientRequest, ReplyValue } from '../core/leader/requests.ts';
import type { NodeApi } from '../core/node/node-api.ts';
import type { NodeFinding } from '../core/node/node-health.ts';
import type { ClockPort, TimerPort } from '../core/node/ports.ts';
import { InvariantError } from '../core/primitives/assert.ts';
import {
  clusterName,
  type GroupKey,
  groupKey,
  groupName,
  type NodeName,
  type SiteName,
  topicName,
} from '../core/primitives/identifiers.ts';
import { accepted, type Refusal, type Result, refused } from '../core/primitives/refusal.ts';
import type { PermittedTopic } from '../core/state/applications/grants.ts';
import type { Command } from '../core/state/command.ts';
import type { SealedPassword } from '../core/state/groups/user-record.ts';
import { findGroup, findTopic } from '../core/state/queries.ts';
import type { BrokerGroup, MetadataState, OperatorToken, TierMember, Topic } from '../core/state/state.ts';
import type { PeerRelease } from '../core/state/tier/upgrade.ts';
import { refuseUnknownTopic } from '../core/state/topic-view.ts';
import type { GovernancePort } from '../governance/worker/governance-port.ts';
import type { AddressFilter } from '../net/inbound/address-ranges.ts';
import type { ListenerGuard } from '../net/inbound/budget.ts';
import type { ListenerTls } from '../net/inbound/handshaker.ts';
import type { ConsoleFiles } from './console-files.ts';
import type { LoginProxy } from './login-proxy.ts';
import { refusalOfIssues } from './refusals.ts';

/** The body of `/metrics`, with its content type. */
export type MetricsPage = { readonly contentType: string; readonly bytes: Buffer };

/** The section `access` of the configuration. */
export type AccessSettings = {
  readonly readsNeedToken: boolean;
  readonly sessionsNeedSecret: boolean;
  /** A caller without a valid token is an admin. */
  readonly isForDevelopment?: true;
  readonly loginProxy: LoginProxy | null;
};

export const OPEN_ACCESS: AccessSettings = {
  readsNeedToken: false,
  sessionsNeedSecret: false,
  loginProxy: null,
};

/** Who sends a request. `by` is the author that records name. */
export type Caller = { readonly token: OperatorToken; readonly grant: Grant; readonly by: string };

/** What the HTTP listener needs of the process around it. */
export type HttpListenerPorts = {
  /** The version of this node, shown in `/v1/status` and `/openapi.json`. */
  readonly version: string;
  readonly nodeApi: NodeApi;
  readonly tls?: ListenerTls | null;
  readonly access?: AccessSettings;
  readonly securityGaps?: () => readonly SecurityGap[];
  readonly nodeFindings?: () => readonly NodeFinding[];
  /** The tier's nodes. Addresses that the replicated state lacks come from this node's configuration file. */
  readonly nodes: () => readonly TierMember[];
  /** The web console. Without it the listener serves no console, and allows no other origin. */
  readonly console?: {
    /** The console's static files; null if the console was not built. */
    readonly files: ConsoleFiles | null;
    /** Whether a page of this origin may read answers and send actions. */
    readonly isOwnOrigin: (origin: string) => boolean;
    /** Whether browsers may reach this node under this host name. */
    readonly isOwnHost: (hostname: string) => boolean;
  };
  /** How often servers are probed, which bounds a group's detection time from below. */
  readonly probeIntervalMs?: number | undefined;
  readonly clock: ClockPort;
  readonly timers: TimerPort;
  readonly guard: ListenerGuard;
  /** The access limits of the RocketMQ listener, shown in `/v1/status`; null on a node without a RocketMQ listener. */
  readonly rocketmqAccess: RocketmqAccessAnswer | null;
  /** Encrypts a password with `redis.steeringSecret`; null on a node without that secret. */
  readonly sealPassword: ((group: GroupKey, password: string) => SealedPassword) | null;
  /** A client for existing Redis Sentinels, used to take their masters over. */
  readonly sentinels: SentinelPort;
  /** Requests that this node carries out at Redis servers itself; missing on a node without settings for Redis. */
  readonly servers?: ServerPort | undefined;
  readonly governance: GovernancePort;
  /** Whether an Alibaba Sentinel client may have this IP address. Without this, none may. */
  readonly isServiceAddress?: AddressFilter;
  /** Whether heartbeats from this address may speak for other hosts. */
  readonly isServiceNat?: AddressFilter;
  /** IDC of a client's IP address by the node's table of ranges; null where none fits. */
  readonly idcOfAddress: (address: string) => SiteName | null;
  /** Encrypts a text with `redis.steeringSecret`; missing on a node without that secret. */
  readonly seal?: ((purpose: string, text: string) => string) | undefined;
  /** The release that each other node has reported. */
  readonly peers: () => ReadonlyMap<NodeName, PeerRelease>;
  /** Ping times in milliseconds, by sending node and answering node; null for a ping without an answer. */
  readonly answerTimes?: () => ReadonlyMap<string, ReadonlyMap<string, number | null>>;
  /**
   * The highest one-minute write rate of an IDC since this node started, in bytes a second; null until a whole minute
   * has been measured.
   */
  readonly provenRate?: (idc: SiteName) => number | null;
  readonly machine?: () => Promise<MachineAnswer>;
  readonly nodeAlerts: () => readonly Alert[];
  readonly metrics: () => Promise<MetricsPage>;
  /** Reads a file of an old master's unreplicated writes; null if this node does not have it. */
  readonly tails: (file: string) => Promise<Uint8Array | null>;
  /** Called when serving a request throws an unexpected error; the client gets internalError without the detail. */
  readonly onBug: (error: Error, request: { readonly method: string; readonly url: string }) => void;
};

/**
 * A handler's result. `lookedOnly` is set if the request only asked for a plan. Nothing was changed, so the status is
 * 200 and not the endpoint's `successStatus`. `audited` is set where the audit log cannot tell the outcome by itself.
 */
export type EndpointOutcome<Answer> =
  | {
      readonly ok: true;
      readonly value: Answer;
      readonly lookedOnly?: true;
      readonly audited?: Pick<AuditedAction, 'outcome' | 'reason'>;
    }
  | { readonly ok: false; readonly refusal: Refusal };

/** A download from an endpoint of the kind `file`. `fileName` must not need escaping in a header. */
export type NamedFile = { readonly fileName: string; readonly text: string };

type RawCall = {
  readonly parameters: unknown;
  readonly query: unknown;
  readonly body: unknown;
  /** Null for a request without a valid token, at an endpoint that needs none. */
  readonly caller: Caller | null;
  readonly topic: Result<PermittedTopic>;
  /** The caller's IP address. */
  readonly address: string;
};

type Call<Parameters, Query, Body> = {
  readonly parameters: Parameters;
  readonly query: Query;
  readonly body: Body;
  readonly caller: Caller | null;
  /** The topic that the path names, as the caller's rights were checked against it. Do not look its name up again. */
  readonly topic: Result<PermittedTopic>;
  /** The author for records; empty without a caller. */
  readonly by: string;
  readonly address: string;
  readonly ports: HttpListenerPorts;
};

export type ServedEndpoint = {
  readonly endpoint: Endpoint;
  run(raw: RawCall, ports: HttpListenerPorts): Promise<EndpointOutcome<unknown>>;
};

type Shape<Parameters extends z.ZodType, Query extends z.ZodType, Body, Answer extends z.ZodType> = Omit<
  Endpoint,
  'parameters' | 'query' | 'body' | 'answer'
> & {
  readonly parameters: Parameters;
  readonly query: Query;
  readonly body: Body;
  readonly answer: Answer;
};

type Handler<Parameters, Query, Body, Answer> = (
  call: Call<Parameters, Query, Body>,
) => EndpointOutcome<Answer> | Promise<EndpointOutcome<Answer>>;

/** Serves an endpoint without a body. */
export function serve<Parameters extends z.ZodType, Query extends z.ZodType, Answer extends z.ZodType>(
  endpoint: Shape<Parameters, Query, null, Answer>,
  handler: Handler<z.output<Parameters>, z.output<Query>, null, z.output<Answer>>,
): ServedEndpoint {
  return {
    endpoint,
    async run(raw, ports) {
      const head = parseHead(endpoint, raw);
      if (!head.ok) return head;
      return handler({ ...head.value, body: null, ...contextOf(raw), ports });
    },
  };
}

/** Serves an endpoint with a JSON body. A missing body counts as `{}`. */
export function serveBody<
  Parameters extends z.ZodType,
  Query extends z.ZodType,
  Body extends z.ZodType,
  Answer extends z.ZodType,
>(
  endpoint: Shape<Parameters, Query, Body, Answer>,
  handler: Handler<z.output<Parameters>, z.output<Query>, z.output<Body>, z.output<Answer>>,
): ServedEndpoint {
  return {
    endpoint,
    async run(raw, ports) {
      const head = parseHead(endpoint, raw);
      if (!head.ok) return head;
      const body = parsePart('body', endpoint.body, raw.body ?? {});
      if (!body.ok) return body;
      return handler({ ...head.value, body: body.value, ...contextOf(raw), ports });
    },
  };
}

const contextOf = ({ caller, topic, address }: RawCall) => ({ caller, topic, by: caller?.by ?? '', address });

function parseHead<Parameters extends z.ZodType, Query extends z.ZodType>(
  endpoint: { readonly parameters: Parameters; readonly query: Query },
  raw: RawCall,
): Result<{ readonly parameters: z.output<Parameters>; readonly query: z.output<Query> }> {
  const parameters = parsePart('path', endpoint.parameters, raw.parameters);
  if (!parameters.ok) return parameters;
  const query = parsePart('query', endpoint.query, raw.query);
  if (!query.ok) return query;
  return accepted({ parameters: parameters.value, query: query.value });
}

export function parsePart<Schema extends z.ZodType>(
  part: 'body' | 'query' | 'path',
  schema: Schema,
  input: unknown,
): Result<z.output<Schema>> {
  const parsed = schema.safeParse(input);
  return parsed.success
    ? accepted(parsed.data)
    : { ok: false, refusal: refusalOfIssues(part, input, parsed.error.issues) };
}

/** Throws for a reply of the wrong kind for its request, which is a bug in this node. */
export function unexpectedReply(request: ClientRequest['type'], reply: ReplyValue): never {
  throw new InvariantError(`request ${request} was answered with ${reply.kind}`);
}

/**
 * Proposes a command. `wrapper` is the field of the command that holds the request's body, such as `topic`. It is removed
 * from the field paths of refusals, so that they name the client's own fields.
 */
export async function propose(
  ports: HttpListenerPorts,
  command: Command,
  wrapper: string | null = null,
): Promise<Result<Committed>> {
  const reply = await ports.nodeApi.submit({ type: 'propose', command });
  if (!reply.ok) return { ok: false, refusal: unwrapField(reply.refusal, wrapper) };
  if (reply.value.kind !== 'committed') return unexpectedReply('propose', reply.value);
  return accepted({ kind: 'committed', index: reply.value.index });
}

/** Proposes a command that RocketMQ's masters have to carry out too, and answers only once they have. */
export async function proposeForSets(
  ports: HttpListenerPorts,
  command: Command,
  sets: readonly string[],
  wrapper: string | null = null,
): Promise<Result<Committed>> {
  const committed = await propose(ports, command, wrapper);
  const name =
    'name' in command ? command.name : command.type === 'rocketmqTopic.add' ? command.topic.name : '';
  const taken = committed.ok ? await awaitSets(ports, sets, [name]) : committed;
  return taken.ok ? committed : taken;
}

/** Waits until the masters of these RocketMQ broker sets have applied what is committed about these topics and consumer groups. */
export async function awaitSets(
  ports: HttpListenerPorts,
  sets: readonly string[],
  names: readonly string[],
): Promise<Result<null>> {
  const taken = sets.length > 0 ? await ports.governance.reconcile(sets, names) : accepted(null);
  if (taken.ok) return taken;
  return refused(
    'timedOut',
    `pollux has stored the change and keeps trying, but not every master has taken it. ${taken.refusal.message}`,
  );
}

function unwrapField(refusal: Refusal, wrapper: string | null): Refusal {
  const prefix = `${wrapper}.`;
  return wrapper !== null && refusal.field?.startsWith(prefix)
    ? { ...refusal, field: refusal.field.slice(prefix.length) }
    : refusal;
}

/** Renames the field of a refusal, where the command has another name for it than the request. */
export function withFieldNamed<Value>(
  result: Result<Value>,
  inCommand: string,
  inRequest: string,
): Result<Value> {
  return !result.ok && result.refusal.field === inCommand
    ? { ok: false, refusal: { ...result.refusal, field: inRequest } }
    : result;
}

/** Waits until this node has applied everything that was committed before the call. */
export async function readBarrier(ports: HttpListenerPorts): Promise<Result<null>> {
  const reply = await ports.nodeApi.submit({ type: 'readBarrier' });
  if (!reply.ok) return reply;
  return reply.value.kind === 'current' ? accepted(null) : unexpectedReply('readBarrier', reply.value);
}

/** The key of the group that a request names. The schema has already validated both names. */
export const keyOf = (query: { readonly cluster: string }, group: string): GroupKey =>
  groupKey(clusterName(query.cluster), groupName(group));

export function requireGroup(state: MetadataState, key: GroupKey): Result<BrokerGroup> {
  const group = findGroup(state, key);
  return group === null
    ? refused('unknownGroup', `No broker group ${key} is declared; \`pollux group list\` shows all.`, {
        field: 'group',
      })
    : accepted(group);
}

export function requireTopic(state: MetadataState, cluster: string, name: string): Result<Topic> {
  const topic = findTopic(state, clusterName(cluster), topicName(name));
  return topic === null ? refuseUnknownTopic(cluster, name) : accepted(topic);
}

/** Refuses a name that is no IDC. `field` is its path in the request. */
export function requireIdc(state: MetadataState, idc: string, field: string): Result<null> {
  const idcs = [...state.sites.values()]
    .filter((site) => site.kind === 'idc')
    .map((site): string => site.name);
  if (idcs.includes(idc)) return accepted(null);
  const expected = idcs.sort().join(' | ');
  return refused('unknownSite', `${idc} is not an IDC of this tier; its IDCs are ${expected}.`, {
    field,
    expected,
  });
}

/**
 * Refuses if this node's `steeringSecret` differs from that of the other nodes, because they could not decrypt what
 * this node encrypts.
 */
export function checkSteeringSecret({ nodeApi, nodeFindings }: HttpListenerPorts): Result<null> {
  const own = nodeFindings?.().find(
    ({ node, name }) => name === 'steeringSecretDiffers' && node === nodeApi.status().node,
  );
  return own === undefined
    ? accepted(null)
    : refused('invalidRequest', `Nothing was changed: ${own.message}`);
}

/** Refuses a request at a node whose tier has been replaced, or is still below the base level. */
export function checkInCharge({ nodeApi }: HttpListenerPorts): Result<null> {
  const successor = nodeApi.successor?.() ?? null;
  // This code makes every client ask another node.
  if (successor !== null) return refused('noLeader', replacedText(nodeApi.status().node, successor));
  return nodeApi.checkBaseLevel?.() ?? accepted(null);
}
