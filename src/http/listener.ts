/**
 * The HTTP listener for clients, brokers and operators. It makes no decisions, and keeps only cached routes, live
 * figures and open streams. Requests for routes are the hot path, and wait for no promise.
 */

import type { ServerResponse } from 'node:http';
import type { Server, Socket } from 'node:net';
import fastify, {
  type FastifyInstance,
  type FastifyReply,
  type FastifyRequest,
  type RouteShorthandOptions,
} from 'fastify';
import { ENDPOINT_ACCESS, ENDPOINTS, type Endpoint, type EndpointName } from '../contract/endpoints.ts';
import { MEDIA_TYPES, openApiDocument } from '../contract/open-api.ts';
import { HTTP_PAGES } from '../core/access/operations.ts';
import type { Permission } from '../core/access/roles.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { accepted, type Refusal, type Result, refused } from '../core/primitives/refusal.ts';
import { visibleJson } from '../core/primitives/visible-text.ts';
import { SESSION_LIMITS } from '../core/sessions/limits.ts';
import { isBelowBaseLevel } from '../core/state/tier/upgrade.ts';
import { JSON_TYPE } from '../net/inbound/plain-http.ts';
import { inSlices, oneAtATime } from '../platform/turns.ts';
import { actionOf, actorOf, auditedOutcome, isDenial } from './audit.ts';
import { Authorization } from './authorization.ts';
import { consolePolicy } from './browsers.ts';
import { HttpConnections, listenOnRestOfLocalhost } from './connections.ts';
import { registerConsole } from './console-files.ts';
import {
  checkInCharge,
  type EndpointOutcome,
  type HttpListenerPorts,
  type MetricsPage,
  type NamedFile,
  parsePart,
  type ServedEndpoint,
  serve,
} from './endpoint.ts';
import { SERVED_ENDPOINTS } from './endpoint-table.ts';
import { type EventStream, EventStreams } from './event-streams.ts';
import { encodeAnswer, sharedAnswer } from './large-answers.ts';
import { PULSE_LIMITS } from './pulse/limits.ts';
import { Pulse } from './pulse/pulse.ts';
import { REFUSAL_STATUS, refusalOfError } from './refusals.ts';
import { parseQueryText, type ReadyRoute, RouteAnswers, RouteNews } from './routes.ts';
import { screened } from './screening.ts';
import { HEARTBEAT_PATH, takeHeartbeat } from './service-heartbeats.ts';

declare module 'fastify' {
  interface FastifyInstance {
    onDenial(request: FastifyRequest, refusal: Refusal): void;
  }
}

export type HttpListener = {
  /** Starts to listen and returns the URL. Port 0 takes a free port. Rejects if the port is in use. */
  listen(at: { readonly host: string; readonly port: number }): Promise<string>;
  /** Ends open streams and connections and stops listening. */
  close(): Promise<void>;
};

export function createHttpListener(given: HttpListenerPorts): HttpListener {
  const pulse = new Pulse(given);
  const ports: HttpListenerPorts = { provenRate: (idc) => pulse.provenRate(idc), ...given };
  const checks = { '/healthz': () => true, '/readyz': () => readinessOf(ports).ready };
  const hasLoginProxy = (ports.access?.loginProxy ?? null) !== null;
  const connections = new HttpConnections(ports.guard, ports.tls ?? null, checks, hasLoginProxy);
  const server = createServer(ports, connections);
  const streams = new EventStreams(ports.nodeApi);
  const news = new RouteNews(ports.nodeApi);
  const authorization = new Authorization(ports);
  server.decorate('onDenial', (request: FastifyRequest, { code, message }: Refusal) => {
    const entry = { ...authorization.actorOf(request.raw), ...actionOf(request) };
    const why = request.headers.authorization === undefined ? 'no token' : 'an unknown or expired token';
    if (code === 'unauthorized') ports.guard.onRefusedLogin(entry.address, why, entry);
    else ports.guard.audit({ ...entry, outcome: 'denied', reason: message });
  });
  registerRoutes(server, new RouteAnswers(ports, news), authorization);
  registerEvents(server, streams, 'events', authorization);
  registerEvents(server, streams, 'alertEvents', authorization);
  registerPulse(server, pulse, authorization);
  registerEndpoints(server, ports, pulse, authorization);
  registerOperationalPages(server, ports, authorization);
  registerServiceHeartbeats(server, ports);
  registerConsole(server, ports.console?.files ?? null, () =>
    consolePolicy(ports.nodes().map(({ httpUrl }) => httpUrl)),
  );
  let others: readonly Server[] = [];
  return {
    async listen({ host, port }) {
      const url = await server.listen({ host, port });
      pulse.start();
      server.server.on('error', (error) => ports.onBug(error, { method: 'accept', url }));
      if (host === 'localhost') others = await listenOnRestOfLocalhost(server.server);
      // Fastify does not know that the connections are encrypted before they reach it.
      return ports.tls?.mode === 'enforcing' ? url.replace('http:', 'https:') : url;
    },
    async close() {
      for (const other of others) other.close();
      streams.close();
      pulse.close();
      news.close();
      const closed = server.close();
      connections.close();
      await closed;
    },
  };
}

function createServer(ports: HttpListenerPorts, connections: HttpConnections): FastifyInstance {
  const server = fastify({
    serverFactory: (handler) => connections.createServer(screened(ports, handler)),
    bodyLimit: LIMITS.httpBodyBytes,
    exposeHeadRoutes: true,
    forceCloseConnections: true,
    routerOptions: {
      // Generous, so that the schema refuses a long name with a useful message. The router would only answer 404.
      maxParamLength: 4 * LIMITS.nameCharacters,
      querystringParser: () => NO_QUERY,
    },
    frameworkErrors: (error, _request, reply) => {
      sendRefusal(reply, refusalOfError(error) ?? refused('invalidRequest', error.message).refusal);
    },
    clientErrorHandler: (error, socket) => connections.refuseBrokenRequest(error, socket),
  });
  acceptJsonBodiesOnly(server);
  server.setNotFoundHandler((request, reply) => {
    const allow = methodsOfPath(request.url);
    if (allow.length > 0) reply.header('allow', allow.join(', '));
    if (allow.length > 0 && request.method === 'OPTIONS') reply.code(204).send();
    else sendRefusal(reply, refusalOfPath(request.method, request.url));
  });
  server.setErrorHandler((error: Error & { code?: string; statusCode?: number }, request, reply) => {
    const refusal = refusalOfError(error);
    if (refusal === null) ports.onBug(error, { method: request.method, url: request.url });
    sendRefusal(
      reply,
      refusal ?? refused('internalError', 'This node hit an internal error; see its log.').refusal,
    );
  });
  return server;
}

/**
 * Replaces Fastify's query parsing, which would also run for cached routes that do not need it. Each endpoint parses
 * its own query.
 */
const NO_QUERY: Record<string, never> = Object.freeze({});

function sendRefusal(reply: FastifyReply, refusal: Refusal): FastifyReply {
  if (isDenial(refusal)) reply.server.onDenial(reply.request, refusal);
  if (refusal.code === 'unauthorized') reply.header('www-authenticate', 'Bearer');
  if (refusal.code === 'overloaded' || refusal.code === 'rateLimited') reply.header('retry-after', '1');
  return reply
    .code(REFUSAL_STATUS[refusal.code])
    .header('content-type', JSON_TYPE)
    .send(visibleJson({ error: refusal }));
}

/** The options of a route that needs this permission. The check runs first, so nobody without it can send a large body. */
function guardedBy(authorization: Authorization, permission: Permission): RouteShorthandOptions {
  if (authorization.isOpen(permission)) return {};
  return {
    onRequest: (request, reply, done) => {
      const goOn = (admitted: Result<null>): void =>
        void (admitted.ok ? done() : sendRefusal(reply, admitted.refusal));
      const admitted = authorization.admit(permission, request.raw);
      if (admitted instanceof Promise) admitted.then(goOn, done);
      else goOn(admitted);
    },
  };
}

/** How often the token of an open stream is checked again. */
const STREAM_CHECK_MS = 1_000;

function endWithToken(authorization: Authorization, permission: Permission, response: ServerResponse): void {
  if (authorization.isOpen(permission) || response.destroyed) return;
  let openMs = 0;
  const timer = setInterval(() => {
    openMs += STREAM_CHECK_MS;
    if (!authorization.isStillAdmitted(permission, response.req, openMs)) response.destroy();
  }, STREAM_CHECK_MS).unref();
  response.once('close', () => clearInterval(timer));
}

function registerRoutes(server: FastifyInstance, routes: RouteAnswers, authorization: Authorization): void {
  server.get(ENDPOINTS.route.path, guardedBy(authorization, ENDPOINTS.route.permission), (request, reply) => {
    const url = request.raw.url ?? '';
    const address = request.raw.socket.remoteAddress;
    const ready = routes.ready(url, address);
    if (ready !== null) return sendRoute(reply, ready);
    return routes
      .answer(url, request.params, address)
      .then((answer) => (answer.ok ? sendRoute(reply, answer.value) : sendRefusal(reply, answer.refusal)));
  });
}

const sendRoute = (reply: FastifyReply, { text, byteLength }: ReadyRoute): FastifyReply =>
  reply.headers({ 'content-type': JSON_TYPE, 'content-length': byteLength }).send(text);

function registerEvents(
  server: FastifyInstance,
  streams: EventStreams,
  name: EventStream,
  authorization: Authorization,
): void {
  const { path, permission } = ENDPOINTS[name];
  server.get(path, guardedBy(authorization, permission), (request, reply) => {
    const text = parseQueryText(request.url);
    const query = text.ok ? parsePart('query', ENDPOINTS[name].query, text.value) : text;
    const admitted = query.ok ? streams.admit(request.raw.socket.remoteAddress) : query;
    if (!admitted.ok) return sendRefusal(reply, admitted.refusal);
    reply.hijack();
    streams.add(reply.raw, name);
    endWithToken(authorization, permission, reply.raw);
    return reply;
  });
}

function registerPulse(server: FastifyInstance, pulse: Pulse, authorization: Authorization): void {
  const { path, permission } = ENDPOINTS.pulse;
  server.get(path, guardedBy(authorization, permission), (request, reply) => {
    const text = parseQueryText(request.url);
    const query = text.ok ? parsePart('query', ENDPOINTS.pulse.query, text.value) : text;
    if (!query.ok) return sendRefusal(reply, query.refusal);
    const admitted = pulse.admit(request.raw.socket.remoteAddress);
    if (!admitted.ok) return sendRefusal(reply, admitted.refusal);
    reply.hijack();
    pulse.add(reply.raw, query.value.groups?.match(/[^,]+/g) ?? []);
    endWithToken(authorization, permission, reply.raw);
    return reply;
  });
}

/** Reads whose work grows with the state or the request. Each serves one request at a time. */
const LARGE_ANSWERS: ReadonlySet<Endpoint> = new Set([
  ENDPOINTS.status,
  ENDPOINTS.alertList,
  ENDPOINTS.applicationList,
  ENDPOINTS.laneList,
  ENDPOINTS.requestList,
  ENDPOINTS.topicNearList,
  ENDPOINTS.brokerSetHistory,
  ENDPOINTS.groupList,
  ENDPOINTS.topicList,
  ENDPOINTS.consumerGroupList,
  ENDPOINTS.brokerSetList,
  ENDPOINTS.rocketmqTopicList,
  ENDPOINTS.stopList,
  ENDPOINTS.historyList,
  ENDPOINTS.keyValueList,
  ENDPOINTS.allocationPlan,
  ENDPOINTS.streamPlan,
  ENDPOINTS.drillPlan,
  ENDPOINTS.rotationPlan,
]);

/** A replaced node still says what has happened to it, hands out the changes that its successor may lack, and can be resumed. */
const SERVED_WHEN_REPLACED: ReadonlySet<EndpointName> = new Set(['status', 'backup', 'tierResume']);

/** A node on an old release's data serves only what an operator needs for the upgrade. */
const SERVED_BELOW_BASE_LEVEL: ReadonlySet<EndpointName> = new Set([
  'status',
  'nodes',
  'backup',
  'upgrade',
  'upgradeFinish',
]);

function checkServed(name: EndpointName, ports: HttpListenerPorts): Result<null> {
  const served = isBelowBaseLevel(ports.nodeApi.state()) ? SERVED_BELOW_BASE_LEVEL : SERVED_WHEN_REPLACED;
  return served.has(name) ? accepted(null) : checkInCharge(ports);
}

function registerEndpoints(
  server: FastifyInstance,
  ports: HttpListenerPorts,
  pulse: Pulse,
  authorization: Authorization,
): void {
  const requests = new InFlightRequests(LIMITS.requestsInFlight, 'requests');
  const largeAnswers = new InFlightRequests(LIMITS.requestsInFlight, 'requests for lists');
  const plans = new InFlightRequests(LIMITS.plansAtOnce, 'plans');
  const heartbeats = new InFlightRequests(LIMITS.heartbeatsHeld, 'heartbeats');
  const tails = new InFlightRequests(LIMITS.tailsReadAtOnce, 'readings of kept tails');
  const reports = new InFlightRequests(SESSION_LIMITS.forwards, 'reports of clients');
  const lists = new InFlightRequests(SESSION_LIMITS.listsAtOnce, 'lists of clients');
  const ofTheirOwn = new Map([
    ['heartbeat', heartbeats],
    ['tailGet', tails],
    ['clientSession', reports],
    ['allocate', reports],
    ['clientList', lists],
    ['streamPlan', lists],
    ['allocationPlan', plans],
    ['drillPlan', plans],
    ['rotationPlan', plans],
    ['pulseGroups', new InFlightRequests(PULSE_LIMITS.searchesAtOnce, 'searches of groups')],
  ]);
  const pulseGroups = serve(ENDPOINTS.pulseGroups, async ({ query }) => accepted(await pulse.search(query)));
  for (const [name, served] of [...SERVED_ENDPOINTS, ['pulseGroups', pulseGroups] as const]) {
    // Large answers have their own limit, so that requests waiting for such an answer cannot crowd out operators'
    // changes.
    const others = LARGE_ANSWERS.has(served.endpoint) ? largeAnswers : requests;
    registerEndpoint(server, ports, { ...served, name }, ofTheirOwn.get(name) ?? others, authorization);
  }
}

function registerEndpoint(
  server: FastifyInstance,
  ports: HttpListenerPorts,
  { name, endpoint, run }: ServedEndpoint & { readonly name: EndpointName },
  inFlight: InFlightRequests,
  authorization: Authorization,
): void {
  const build = builderOf(endpoint, ports);
  server.route({
    method: endpoint.method,
    url: endpoint.path,
    ...guardedBy(authorization, ENDPOINT_ACCESS[name].planPermission ?? endpoint.permission),
    handler: async (request, reply) => {
      const served = checkServed(name, ports);
      if (!served.ok) return sendRefusal(reply, served.refusal);
      const query = parseQueryText(request.url);
      if (!query.ok) return sendRefusal(reply, query.refusal);
      const unwanted = refuseUnwantedBody(endpoint, request.body);
      if (unwanted !== null) return sendRefusal(reply, unwanted);
      const { headers, socket } = request.raw;
      const raw = {
        parameters: request.params,
        query: query.value,
        body: request.body,
        address: socket.remoteAddress ?? '',
      };
      const answer = () =>
        authorization.run(name, { ...raw, headers, socket }, async (caller, topic) => {
          const done = await run({ ...raw, caller, topic }, ports);
          const audited = auditedOutcome(name, raw.body, done);
          if (audited !== null)
            ports.guard.audit({ ...actorOf(caller, raw.address), ...actionOf(request), ...audited });
          return done;
        });
      const outcome = await inFlight.run(() => build(answer, request.raw.socket, query.value));
      if (!outcome.ok) return sendRefusal(reply, outcome.refusal);
      if (endpoint.answerKind === 'file') return sendFile(reply, outcome.value);
      return reply
        .code(outcome.lookedOnly === true ? 200 : endpoint.successStatus)
        .header('content-type', JSON_TYPE)
        .send(Buffer.isBuffer(outcome.value) ? outcome.value : visibleJson(outcome.value));
    },
  });
}

const CLIENT_LEFT = refused('timedOut', 'The client left before its turn.');

type Answering = () => Promise<EndpointOutcome<unknown>>;

async function encodedAnswer(answer: Answering): Promise<EndpointOutcome<Buffer>> {
  const outcome = await answer();
  return outcome.ok ? accepted(await inSlices(encodeAnswer(Object(outcome.value)))) : outcome;
}

/** Decides when the answers of an endpoint are built: at once, one at a time, or one for many callers. */
function builderOf(
  endpoint: Endpoint,
  ports: HttpListenerPorts,
): (answer: Answering, client: Socket, query: object) => Promise<EndpointOutcome<unknown>> {
  if (!LARGE_ANSWERS.has(endpoint)) return (answer) => answer();
  const inTurn = oneAtATime();
  const share = sharedAnswer<EndpointOutcome<Buffer>>(ports, (outcome) =>
    outcome.ok ? outcome.value.length : 0,
  );
  // A request for the status with a query is refused, so it must not share an answer.
  return (answer, client, query) =>
    endpoint === ENDPOINTS.status && Object.keys(query).length === 0
      ? share(() => encodedAnswer(answer))
      : inTurn(async () => (client.destroyed ? CLIENT_LEFT : encodedAnswer(answer)));
}

const isNamedFile = (file: unknown): file is NamedFile =>
  typeof file === 'object' && file !== null && 'fileName' in file;

function sendFile(reply: FastifyReply, file: unknown): FastifyReply {
  reply.type(MEDIA_TYPES.file);
  return isNamedFile(file)
    ? reply.header('content-disposition', `attachment; filename="${file.fileName}"`).send(file.text)
    : reply.send(file);
}

const refuseUnwantedBody = (endpoint: Endpoint, body: unknown): Refusal | null =>
  endpoint.body === null && body !== undefined && body !== null
    ? refused('invalidRequest', `${endpoint.method} ${endpoint.path} takes no body.`, {
        field: 'body',
        expected: 'no body',
      }).refusal
    : null;

/** Limits requests that are under way. Further ones are refused at once instead of queued. */
export class InFlightRequests {
  readonly #limit: number;
  readonly #what: string;
  #count = 0;

  /** `what` names the limited requests in the refusal message, such as `heartbeats`. */
  constructor(limit: number, what: string) {
    this.#limit = limit;
    this.#what = what;
  }

  /** Runs `work`, or refuses it with `overloaded`. */
  async run<Outcome>(
    work: () => Promise<Outcome>,
  ): Promise<Outcome | { readonly ok: false; readonly refusal: Refusal }> {
    if (this.#count >= this.#limit) {
      return refused(
        'overloaded',
        `${this.#limit} ${this.#what} are under way on this node; try again shortly.`,
      );
    }
    this.#count += 1;
    try {
      return await work();
    } finally {
      this.#count -= 1;
    }
  }
}

/** An empty JSON body counts as missing, because clients declare the type whether or not they send a body. */
function acceptJsonBodiesOnly(server: FastifyInstance): void {
  const parse = server.getDefaultJsonParser('error', 'error');
  server.removeAllContentTypeParsers();
  server.addContentTypeParser('application/json', { parseAs: 'string' }, (request, body, done) => {
    if (body.length === 0) done(null, undefined);
    else parse(request, body.toString(), done);
  });
}

/** The only route that takes a form. Any web page can have a browser send one, so requests of browsers are refused. */
function registerServiceHeartbeats(server: FastifyInstance, ports: HttpListenerPorts): void {
  const inFlight = new InFlightRequests(LIMITS.requestsInFlight, 'heartbeats of services');
  void server.register(async (scope) => {
    scope.addContentTypeParser(
      'application/x-www-form-urlencoded',
      { parseAs: 'string' },
      (_request, body, done) => done(null, body),
    );
    scope.post(HEARTBEAT_PATH, async ({ url, body, raw }, reply) => {
      const form = new URLSearchParams(`${url.split('?')[1] ?? ''}&${typeof body === 'string' ? body : ''}`);
      const taken =
        raw.headers.origin === undefined
          ? await inFlight.run(() => takeHeartbeat(ports, form, raw.socket.remoteAddress ?? ''))
          : refused('notPermitted', 'Browsers may not send heartbeats.');
      return taken.ok ? reply.send({ success: true }) : sendRefusal(reply, taken.refusal);
    });
  });
}

/**
 * A node is ready when its state is current, it knows a leader, and its data directory is recorded in the replicated
 * state. Without that record, the other nodes would not notice that the node has lost its disk. A learner is not ready.
 */
function readinessOf({ nodeApi }: HttpListenerPorts) {
  const current = nodeApi.isCurrent();
  const { leader, node } = nodeApi.status();
  const state = nodeApi.state();
  const joined = state.joined.has(node) && state.members.get(node)?.isLearner !== true;
  return { ready: current && leader !== null && joined, current, leader, joined };
}

function registerOperationalPages(
  server: FastifyInstance,
  ports: HttpListenerPorts,
  authorization: Authorization,
): void {
  const { version } = ports;
  // Generated at the first request, because generating it would slow a node's start.
  let openApi: Buffer | undefined;
  registerHealthPage(server, '/healthz', (reply) => reply.send({ status: 'ok' }));
  registerHealthPage(server, '/readyz', (reply) => {
    const readiness = readinessOf(ports);
    return reply.code(readiness.ready ? 200 : 503).send(readiness);
  });
  const scrapes = new InFlightRequests(LIMITS.requestsInFlight, 'scrapes');
  const share = sharedAnswer<MetricsPage>(ports, ({ bytes }) => bytes.length);
  server.get('/metrics', guardedBy(authorization, HTTP_PAGES['/metrics']), async (_request, reply) => {
    const page = await scrapes.run(async () => accepted(await share(ports.metrics)));
    if (!page.ok) return sendRefusal(reply, page.refusal);
    const { contentType, bytes } = page.value;
    return reply.header('content-type', contentType).send(bytes);
  });
  server.get('/openapi.json', (_request, reply) => {
    openApi ??= Buffer.from(JSON.stringify(openApiDocument({ version, statusOf: REFUSAL_STATUS })));
    return reply.header('content-type', JSON_TYPE).send(openApi);
  });
}

/**
 * Registers a health check. `OPTIONS` gets the same status as `GET`, because a load balancer that checks with `OPTIONS`
 * would otherwise find every node up.
 */
function registerHealthPage(
  server: FastifyInstance,
  path: keyof typeof HTTP_PAGES,
  answer: (reply: FastifyReply) => FastifyReply,
): void {
  server.get(path, (_request, reply) => answer(reply));
  server.options(path, (_request, reply) => answer(reply.header('allow', 'GET, HEAD, OPTIONS')));
}

type ServedPath = { readonly pattern: RegExp; readonly method: string };

/** `OPTIONS *` is about the server and not about a path. HAProxy's manual has a health check with it. */
const WHOLE_SERVER = '*';

const SERVED_PATHS: readonly ServedPath[] = [
  ...Object.values(ENDPOINTS).map(({ path, method }) => ({
    pattern: new RegExp(`^${path.replaceAll(/:\w+/g, '[^/]+')}$`),
    method,
  })),
  ...Object.keys(HTTP_PAGES).map((path) => ({
    pattern: new RegExp(`^${path.replace('.', '\\.')}$`),
    method: 'GET',
  })),
];

const pathOf = (url: string): string => url.split('?', 1)[0] ?? '';

const servedAt = (path: string): readonly ServedPath[] =>
  SERVED_PATHS.filter(({ pattern }) => pattern.test(path));

/**
 * The methods that a path takes, for the `allow` header; empty for an unknown path. `HEAD` comes with `GET`, and
 * `OPTIONS` with every path.
 */
function methodsOfPath(url: string): readonly string[] {
  const served = url === WHOLE_SERVER ? SERVED_PATHS : servedAt(pathOf(url));
  const methods = served.flatMap(({ method }) => (method === 'GET' ? ['GET', 'HEAD'] : [method]));
  return methods.length > 0 ? [...new Set([...methods, 'OPTIONS'])] : [];
}

function refusalOfPath(method: string, url: string): Refusal {
  const path = pathOf(url);
  const expected = servedAt(path)
    .map((served) => served.method)
    .join(', ');
  return expected === ''
    ? refused('unknownPath', `There is no ${path}; GET /openapi.json lists every path.`).refusal
    : refused('methodNotAllowed', `${path} does not take ${method}; it takes ${expected}.`, { expected })
        .refusal;
}
