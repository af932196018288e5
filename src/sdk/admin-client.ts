/// <reference types="node" preserve="true" />
/**
 * A typed client for the whole HTTP interface. The node that answered last is asked first. A read is retried at the
 * next node if one does not answer. A change is retried only if it was certainly not sent, because it might otherwise
 * be applied twice.
 *
 * Loading the contract's schemas takes longer than a request, so they are loaded while the request is in flight.
 */
import type { ConnectionOptions } from 'node:tls';
import type {
  AnswerOf,
  BodyInputOf,
  EndpointName,
  ParametersOf,
  QueryInputOf,
} from '../contract/endpoints.ts';
import { assert, must } from '../core/primitives/assert.ts';
import type { Refusal } from '../core/primitives/refusal.ts';
import { SDK_LIMITS } from './limits.ts';
import { type AnswerSchema, askNode, requestPartsOf } from './node-http.ts';
import { UPGRADE_STEP, withUpgradeStep } from './older-node.ts';
import { isChange, type RequestParts, requestLineOf } from './request-lines.ts';

export type AdminClientOptions = {
  /** Base URLs, such as `http://127.0.0.1:7400`; one to SDK_LIMITS.nodesPerClient. */
  readonly nodes: readonly string[];
  /** The token. Most reads need none, unless the tier has `access.readsNeedToken`. */
  readonly token: string | null;
  /** TLS options for nodes with an `https` URL, such as `{ ca: readFileSync('ca.pem') }`. */
  readonly nodeTls?: ConnectionOptions | undefined;
  /** The timeout of one request to one node. */
  readonly timeoutMs: number;
  /** Replaces the SDK's own `fetch`. */
  readonly fetch?: typeof fetch;
};

/** Endpoints with a single answer. Event streams and the backup are excluded. */
export type AdminEndpoint = Exclude<EndpointName, 'events' | 'alertEvents' | 'pulse' | 'backup'>;

export type AdminFailure =
  /** pollux refused the request. `refusal.code` is stable across releases. */
  | { readonly kind: 'refused'; readonly refusal: Refusal; readonly node: string }
  /** No node answered, and no change was made. `details` has one line for each node. */
  | { readonly kind: 'unreachable'; readonly details: readonly string[] }
  /** The change was sent and no answer came: it may have been made. Read back before asking again. */
  | { readonly kind: 'outcomeUnknown'; readonly detail: string };

export type AdminAnswer<Value> =
  | { readonly ok: true; readonly value: Value; readonly node: string }
  | { readonly ok: false; readonly failure: AdminFailure };

type Nothing = Record<never, never>;
/** One part of a request. It is absent if the endpoint has no such part, and optional if no field is required. */
type Part<Key extends string, Value> = undefined extends Value
  ? Nothing
  : Nothing extends Value
    ? { readonly [Name in Key]?: Value }
    : { readonly [Name in Key]: Value };

export type AdminRequest<Name extends AdminEndpoint> = Part<'parameters', ParametersOf<Name>> &
  Part<'query', QueryInputOf<Name>> &
  Part<'body', BodyInputOf<Name>>;

type AnswerSchemas = { readonly [Name in AdminEndpoint]: { readonly answer: AnswerSchema<AnswerOf<Name>> } };

async function answerSchemaOf<Name extends AdminEndpoint>(name: Name): Promise<AnswerSchema<AnswerOf<Name>>> {
  const schemas: AnswerSchemas = (await import('../contract/endpoints.ts')).ENDPOINTS;
  return schemas[name].answer;
}

/** Refusals after which nothing was changed, and another node may succeed. */
const TRY_ANOTHER_NODE = new Set(['noLeader', 'overloaded', 'rateLimited', 'witnessNode']);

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
  readonly #parts: ReturnType<typeof requestPartsOf>;
  #preferred = 0;

  /** Throws InvariantError when there is no node, or too many. */
  constructor(options: AdminClientOptions) {
    assert(options.nodes.length > 0, 'an admin client needs at least one node');
    assert(options.nodes.length <= SDK_LIMITS.nodesPerClient, 'too many nodes for one admin client');
    this.#options = options;
    this.#parts = requestPartsOf({ token: options.token ?? undefined, nodeTls: options.nodeTls });
  }

  /** Sends the request to one node after another, until one answers. Never rejects. */
  async call<Name extends AdminEndpoint>(
    name: Name,
    request: AdminRequest<Name>,
  ): Promise<AdminAnswer<AnswerOf<Name>>> {
    const { nodes, timeoutMs, fetch } = this.#options;
    const parts: RequestParts = request;
    const question = {
      ...requestLineOf(name, parts),
      schema: () => answerSchemaOf(name),
      timeoutMs,
      ...this.#parts,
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
        // That the witness reads no messages must not hide why a node in an IDC has refused.
        if (refusal === null || asked.refusal.code !== 'witnessNode')
          refusal = { refusal: withUpgradeStep(asked.refusal), node };
        if (!TRY_ANOTHER_NODE.has(asked.refusal.code)) break;
      } else {
        const detail = asked.isMalformed ? `${asked.detail}. ${UPGRADE_STEP}` : asked.detail;
        details.push(detail);
        if (isChange(name) && asked.mayHaveActed) {
          return { ok: false, failure: { kind: 'outcomeUnknown', detail } };
        }
      }
    }
    // The witness's advice to ask a node in an IDC is no help if those nodes have not answered.
    if (refusal === null || (refusal.refusal.code === 'witnessNode' && details.length > 0))
      return { ok: false, failure: { kind: 'unreachable', details } };
    return { ok: false, failure: { kind: 'refused', ...refusal } };
  }
}
