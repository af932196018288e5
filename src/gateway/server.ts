/** The gateway's HTTP server. It keeps nothing that its death could lose. */

import { X509Certificate } from 'node:crypto';
import type { Server as TlsServer } from 'node:https';
import Fastify, {
  type FastifyError,
  type FastifyInstance,
  type FastifyReply,
  type FastifyRequest,
} from 'fastify';
import { type AuditEntry, auditedPath } from '../core/access/audit.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import { refuseForeignHost } from '../http/browsers.ts';
import { REFUSAL_STATUS, refusalOfError } from '../http/refusals.ts';
import { answerPlainText, peekFirstByte, TLS_FIRST_BYTE } from '../net/inbound/handshaker.ts';
import { type HealthChecks, interceptConnections, plainHttpAnswers } from '../net/inbound/plain-http.ts';
import type { CertificateSet } from '../net/outbound/certificate-check.ts';
import type { SdkEvent } from '../sdk/sdk-event.ts';
import { type BodyLimits, parseJson, readBody } from './bodies.ts';
import { BrokerHealth } from './broker-health.ts';
import type { BrokerLogins } from './broker-logins.ts';
import { Callers, type GatewayCaller } from './callers.ts';
import { type ClientOptions, Clients } from './clients.ts';
import { Forwarding } from './forwarding.ts';
import {
  GATEWAY_STATUS,
  type GatewayAnswer,
  HANDLERS,
  type HandlerPorts,
  parse,
  takeForwarded,
} from './handlers.ts';
import { GATEWAY_LIMITS } from './limits.ts';
import { gatewayMetrics } from './metrics.ts';
import { openApiOf } from './open-api.ts';
import { FORWARD_PATH, OPERATIONS, parametersSchema } from './operations.ts';
import { AnonymousBudget, TokenBudgets } from './upload-budgets.ts';

export type GatewayOptions = {
  readonly clients: ClientOptions;
  /** Reads the logins for the brokers. It is called again and again, and must not throw. */
  readonly logins?: () => BrokerLogins;
  /** Gives the same object until the certificate is renewed. */
  readonly tls: (() => CertificateSet) | null;
  /** The `host:port` at which other gateways reach this one. */
  readonly advertised: string;
  /** For `pollux dev`: the token of callers that bring none, unless a web page sends the request. */
  readonly defaultToken?: string;
  readonly version: string;
  readonly onEvent: (event: SdkEvent) => void;
  readonly onBug: (error: unknown) => void;
  readonly audit: (entry: AuditEntry) => void;
};

type Operation = keyof typeof OPERATIONS;

/** An HTTPS server would close a plain connection without an answer, and so fail every health check without TLS. */
function answerPlainClients({ server }: FastifyInstance, checks: HealthChecks): void {
  const answers = plainHttpAnswers('gateway', checks);
  const passOn = interceptConnections(server, (socket) =>
    peekFirstByte(socket, (firstByte) =>
      firstByte === TLS_FIRST_BYTE ? passOn(socket) : answerPlainText(socket, answers),
    ),
  );
}

function respond(reply: FastifyReply, answer: Result<GatewayAnswer>): number {
  const { status, body } = answer.ok
    ? answer.value
    : { status: GATEWAY_STATUS[answer.refusal.code], body: { error: answer.refusal } };
  if (status === REFUSAL_STATUS.unauthorized) reply.header('www-authenticate', 'Bearer');
  if (status === REFUSAL_STATUS.rateLimited || status === REFUSAL_STATUS.overloaded)
    reply.header('retry-after', '1');
  reply.code(status).send(body);
  return status;
}

function refuseUnknown({ server, url }: FastifyRequest, reply: FastifyReply): void {
  const allowed = (['GET', 'POST'] as const).find((method) => server.findRoute({ method, url }) !== null);
  if (allowed !== undefined) reply.header('allow', allowed);
  respond(
    reply,
    allowed === undefined
      ? refused('unknownPath', 'GET /openapi.json describes what this gateway serves.')
      : refused('methodNotAllowed', `This path takes ${allowed}.`),
  );
}

/** The tier of `pollux dev` takes any token, so only the host name keeps out a page that uses DNS rebinding. */
function refuseReboundPage({ raw }: FastifyRequest, reply: FastifyReply, admit: () => void): void {
  const why = 'A browser may reach the gateway of `pollux dev` only as localhost, or by its IP address.';
  if (refuseForeignHost(raw, () => false) === null) admit();
  else respond(reply, refused('notPermitted', why));
}

export class Gateway {
  readonly #options: GatewayOptions;
  readonly #server: FastifyInstance;
  readonly #callers: Callers;
  readonly #ports: HandlerPorts;
  readonly #tokenBudgets = new TokenBudgets();
  readonly #anonymousBudget = new AnonymousBudget();
  readonly #metrics = gatewayMetrics(() => this.#ports.clients.held);
  readonly #watch = setInterval(() => this.#checkCertificates(), GATEWAY_LIMITS.tokenMs.fresh);
  #served: CertificateSet | undefined;

  constructor(options: GatewayOptions) {
    this.#options = options;
    this.#served = options.tls?.();
    this.#callers = new Callers(options.clients, (token, refusal) =>
      this.#ports.clients.endAllOf(token, refusal),
    );
    const brokers = new BrokerHealth({
      clients: options.clients,
      advertised: options.advertised,
      offered: options.logins ?? (() => ({})),
      onNewLogins: () => this.#ports.clients.retireAll(),
      onLockedOut: ({ code, message }) => options.onEvent({ type: 'problem', code, detail: message }),
      onBug: options.onBug,
    });
    this.#ports = {
      brokers,
      clients: new Clients(options.clients, {
        logins: () => brokers.logins,
        address: () => ({
          address: options.advertised,
          certificate: this.#served?.cert ? new X509Certificate(this.#served.cert).toString() : null,
        }),
        onEvent: (event, caller) => {
          if ('code' in event && event.code === 'unauthorized') this.#callers.forget(caller);
          if (event.type === 'sendRetried') this.#metrics.messages.inc({ event: 'retry' });
          options.onEvent(event);
        },
        checkToken: (token) => void this.#callers.ofToken(token),
      }),
      forwarding: new Forwarding(options.clients),
      count: (event, messages) => this.#metrics.messages.inc({ event }, messages),
      onNewReader: (request, caller) => this.#audit(request, caller, 'done'),
    };
    this.#server = this.#createServer();
  }

  /** Returns the gateway's URL. */
  async listen(host: string, port: number): Promise<string> {
    // The admin client would load its schemas during the first check of a token, and on a busy machine miss that check's timeout.
    await import('../contract/endpoints.ts');
    this.#checkCertificates();
    return this.#server.listen({ host, port });
  }

  /** Refuses new work, but listens until the sends under way and the messages that callers hold are answered. */
  async stop(): Promise<void> {
    clearInterval(this.#watch);
    this.#ports.brokers.close();
    await this.#ports.clients.close();
    // A caller that keeps its connection open must not keep the process.
    const timer = setTimeout(() => this.#server.server.closeAllConnections(), 1_000);
    await this.#server.close();
    clearTimeout(timer);
  }

  /** A load balancer sends no callers to an unhealthy gateway, so the nodes are asked without one too. */
  #checkCertificates(): void {
    const { tls, clients } = this.#options;
    if (clients.nodes.some((url) => url.startsWith('https:'))) void this.#callers.askTier(null);
    const current = tls?.();
    if (current === undefined || current === this.#served) return;
    (this.#server.server as unknown as TlsServer).setSecureContext(current);
    this.#served = current;
  }

  /** Fails only if the gateway can serve nobody. It ignores logins, because the next caller may use other brokers. */
  #readiness(): Result<GatewayAnswer> {
    const refusal = this.#ports.clients.stopping?.refusal ?? this.#callers.distrust;
    return refusal === null ? accepted({ status: 200, body: { ok: true } }) : { ok: false, refusal };
  }

  #health(): Result<GatewayAnswer> {
    const ready = this.#readiness();
    const { refusal } = this.#ports.brokers;
    return ready.ok && refusal !== null ? { ok: false, refusal } : ready;
  }

  #createServer(): FastifyInstance {
    const fail = (error: FastifyError, _: unknown, reply: FastifyReply): void => {
      const refusal = refusalOfError(error);
      if (refusal === null) this.#options.onBug(error);
      respond(
        reply,
        refusal
          ? { ok: false, refusal }
          : refused('internalError', 'This is a bug of the gateway; its log has the details.'),
      );
    };
    const server: FastifyInstance = Fastify({
      requestTimeout: GATEWAY_LIMITS.requestMs,
      frameworkErrors: fail,
      routerOptions: { maxParamLength: 1_024 },
      ...(this.#served && { https: this.#served }),
    });
    server.server.maxConnections = GATEWAY_LIMITS.connections;
    if (this.#served)
      answerPlainClients(server, {
        '/healthz': () => this.#health().ok,
        '/readyz': () => this.#readiness().ok,
      });
    // A body is read only once its token is known, and within that token's budget.
    server.removeAllContentTypeParsers();
    server.addContentTypeParser('*', (_request, _payload, done) => done(null));
    if (this.#options.defaultToken !== undefined) server.addHook('onRequest', refuseReboundPage);
    server.setErrorHandler(fail).setNotFoundHandler(refuseUnknown);
    const { registry } = this.#metrics;
    server.get('/metrics', async (_, reply) =>
      reply.type(registry.contentType).send(await registry.metrics()),
    );
    server.get('/healthz', (_, reply) => void respond(reply, this.#health()));
    server.get('/readyz', (_, reply) => void respond(reply, this.#readiness()));
    server.get('/openapi.json', () => openApiOf(this.#options.version));
    const post = (path: string, serve: (request: FastifyRequest, reply: FastifyReply) => Promise<void>) =>
      server.post(
        path,
        (request, reply) => void serve(request, reply).catch((error) => fail(error, request, reply)),
      );
    for (const operation of Object.keys(OPERATIONS) as Operation[])
      post(OPERATIONS[operation].path, (request, reply) => this.#serve(operation, request, reply));
    post(FORWARD_PATH, async (request, reply) => {
      const body = await this.#bodyOf(request, reply, {
        budget: this.#anonymousBudget,
        mostBytes: GATEWAY_LIMITS.forward.bodyBytes,
      });
      respond(reply, body.ok ? takeForwarded(this.#ports, body.value) : body);
    });
    return server;
  }

  async #bodyOf({ raw }: FastifyRequest, reply: FastifyReply, limits: BodyLimits): Promise<Result<unknown>> {
    const bytes = await new Promise<Result<Buffer>>((resolve) => readBody(raw, reply.raw, limits, resolve));
    if (!raw.complete) reply.header('connection', 'close');
    return bytes.ok ? parseJson(bytes.value, raw.headers['content-type']) : bytes;
  }

  async #serve(operation: Operation, request: FastifyRequest, reply: FastifyReply): Promise<void> {
    const { authorization, origin } = request.headers;
    const { defaultToken } = this.#options;
    const caller = await this.#callers.of(
      authorization ?? (defaultToken && origin === undefined ? `Bearer ${defaultToken}` : undefined),
    );
    const status = respond(
      reply,
      caller.ok ? await this.#answer(operation, caller.value, request, reply) : caller,
    );
    this.#metrics.requests.inc({ operation, status });
    if (status === REFUSAL_STATUS.unauthorized || status === REFUSAL_STATUS.notPermitted)
      this.#audit(request, caller.ok ? caller.value : null, 'denied');
  }

  async #answer(
    operation: Operation,
    caller: GatewayCaller,
    request: FastifyRequest,
    reply: FastifyReply,
  ): Promise<Result<GatewayAnswer>> {
    const admittedMs = performance.now();
    const body = await this.#bodyOf(request, reply, {
      budget: this.#tokenBudgets.of(caller.token),
      mostBytes: GATEWAY_LIMITS.bodyBytes,
    });
    if (!body.ok) return body;
    // The token may have been revoked while a slow body arrived.
    if (performance.now() - admittedMs > GATEWAY_LIMITS.slowBodyMs) {
      const again = await this.#callers.ofToken(caller.token);
      if (!again.ok) return again;
    }
    const parameters = parse('path', parametersSchema, request.params);
    if (!parameters.ok) return parameters;
    const { topic, consumerGroup = '' } = parameters.value;
    return HANDLERS[operation](this.#ports, {
      caller,
      reading: { topic, consumerGroup },
      body: body.value,
      request,
      reply,
    });
  }

  #audit(
    { ip: address, method: operation, routeOptions, params }: FastifyRequest,
    caller: GatewayCaller | null,
    outcome: AuditEntry['outcome'],
  ): void {
    this.#options.audit({
      who: caller?.name ?? null,
      role: caller?.role ?? null,
      address,
      operation,
      target: auditedPath(routeOptions.url ?? '', params),
      outcome,
    });
  }
}
