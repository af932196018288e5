/**
 * One HTTP request to one node, with a timeout. The answer is parsed by the contract's schema. Errors are returned as
 * values: `unreachable` if the node gave no valid answer, and `refused` if it answered with a refusal.
 */

import type { ConnectionOptions } from 'node:tls';
import type { ErrorAnswer } from '../contract/errors.ts';
import { messageOf } from '../core/primitives/error-message.ts';
import type { Refusal, RefusalCode } from '../core/primitives/refusal.ts';
import { fetchThrough, NeverSentError } from '../net/outbound/fetch.ts';
import { resolver } from '../net/outbound/resolver.ts';
import { SDK_LIMITS } from './limits.ts';

/** The part of a zod schema that is needed to parse a node's answer. */
export type AnswerSchema<Answer> = {
  safeParse(value: unknown):
    | { readonly success: true; readonly data: Answer }
    | {
        readonly success: false;
        readonly error: {
          readonly issues: readonly { readonly message: string; readonly path?: readonly PropertyKey[] }[];
        };
      };
};

export type NodeQuestion<Answer> = {
  readonly method: string;
  /** Path and query. */
  readonly path: string;
  readonly body?: unknown;
  /** Loads the answer's schema. It is called once the request is in flight. */
  readonly schema: () => Promise<AnswerSchema<Answer>>;
  readonly timeoutMs: number;
  /** Ends the request early, as `unreachable`. */
  readonly signal?: AbortSignal;
  /** Further headers. The content type is set if there is a `body`. */
  readonly headers?: Readonly<Record<string, string>>;
  /** Replaces the SDK's own `fetch`. */
  readonly fetch?: typeof fetch;
};

export type NodeResponse<Answer> =
  | { readonly kind: 'answered'; readonly answer: Answer }
  | { readonly kind: 'refused'; readonly refusal: Refusal }
  | {
      readonly kind: 'unreachable';
      readonly detail: string;
      /** The request may have reached the node, so a change may have been made. */
      readonly mayHaveActed: boolean;
      /** The node has answered with JSON that the schema refuses. */
      readonly isMalformed?: true;
    };

/** Failures to connect: nothing was sent. */
const NEVER_SENT = new Set([
  'ECONNREFUSED',
  'ENOTFOUND',
  'EAI_AGAIN',
  'EHOSTUNREACH',
  'ENETUNREACH',
  'ERR_INVALID_URL',
  'UND_ERR_CONNECT_TIMEOUT',
]);

/** Transient refusals, after which a retry or another node may succeed. */
export const PASSING_REFUSALS: ReadonlySet<string> = new Set<RefusalCode>([
  'noWritableGroup',
  'noLeader',
  'notLeader',
  'overloaded',
  'rateLimited',
  'timedOut',
  'stale',
  'upgradeUnfinished',
]);

const resolvingFetch = fetchThrough(resolver);
const backgroundFetch = fetchThrough(resolver, { isBackground: true });

/** How a client authenticates itself, and the nodes. */
export type NodeAccess = {
  /** A token of the role `client`, for a tier whose reads need one. */
  readonly token?: string | undefined;
  /** TLS options for nodes with an `https` URL, such as `{ ca: readFileSync('ca.pem') }`. */
  readonly nodeTls?: ConnectionOptions | undefined;
};

/**
 * The parts of every request that follow from the access. With `isBackground`, a pending request does not keep the
 * process alive.
 */
export function requestPartsOf(
  { token, nodeTls }: NodeAccess,
  isBackground = false,
): Required<Pick<NodeQuestion<unknown>, 'headers' | 'fetch'>> {
  const shared = isBackground ? backgroundFetch : resolvingFetch;
  return {
    // A token that was read from a file ends with a line break.
    headers: token == null ? {} : { authorization: `Bearer ${String(token).trim()}` },
    fetch: nodeTls == null ? shared : fetchThrough(resolver, { isBackground, tls: nodeTls }),
  };
}

/** Sends one HTTP request to one node. Never rejects. */
export async function askNode<Answer>(
  node: string,
  question: NodeQuestion<Answer>,
): Promise<NodeResponse<Answer>> {
  const { method, path, body, schema, timeoutMs, headers, fetch = resolvingFetch } = question;
  const unreachable = (detail: string, mayHaveActed = true) => ({
    kind: 'unreachable' as const,
    detail: `${node}: ${detail}`,
    mayHaveActed,
  });
  // Avoids `AbortSignal.any`: on Node 20 it lets the garbage collector drop the timeout signal.
  const ends = [question.signal];
  const over = new AbortController();
  const abort = (): void => over.abort(ends.find((end) => end?.aborted)?.reason);
  try {
    ends.push(AbortSignal.timeout(Math.ceil(timeoutMs)));
    for (const end of ends) end?.addEventListener('abort', abort);
    const asked = fetch(new URL(path, node), {
      method,
      signal: over.signal,
      headers: { ...headers, ...(body === undefined ? {} : { 'content-type': 'application/json' }) },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    const [response, answerSchema] = await Promise.all([asked, schema()]);
    const text = await readBounded(response);
    if (text === null) return unreachable('the answer is too large');
    const value: unknown = JSON.parse(text);
    if (!response.ok) {
      const { errorAnswerSchema } = await import('../contract/errors.ts');
      const refusal = await parseAnswer(errorAnswerSchema, value);
      if (!refusal.success) return unreachable(`status ${response.status}`);
      return { kind: 'refused', refusal: toRefusal(refusal.data.error) };
    }
    const answer = await parseAnswer(answerSchema, value);
    if (answer.success) return { kind: 'answered', answer: answer.data };
    const [issue] = answer.error.issues;
    const field = issue?.path?.join('.');
    const detail = `unexpected answer, ${field ? `${field}: ` : ''}${issue?.message ?? 'no detail'}`;
    return { ...unreachable(detail), isMalformed: true };
  } catch (error) {
    return unreachable(describe(error), !neverSent(error));
  } finally {
    for (const end of ends) end?.removeEventListener('abort', abort);
  }
}

/** Accepts values of enumerations that a later release has added. The schema for that is derived only if it is needed. */
async function parseAnswer<Answer>(schema: AnswerSchema<Answer>, value: unknown) {
  const parsed = schema.safeParse(value);
  if (parsed.success) return parsed;
  const { withOpenEnumerations } = await import('../contract/open-enumerations.ts');
  return withOpenEnumerations(schema).safeParse(value);
}

const toRefusal = ({ code, message, field, expected }: ErrorAnswer['error']): Refusal => ({
  code,
  message,
  ...(field === undefined ? {} : { field }),
  ...(expected === undefined ? {} : { expected }),
});

async function readBounded(response: Response): Promise<string | null> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of response.body ?? []) {
    bytes += chunk.length;
    if (bytes > SDK_LIMITS.answerBytes) return null;
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}

/** Uses the error's cause, because `fetch failed` itself says nothing. */
const describe = (error: unknown): string =>
  messageOf(error instanceof Error && error.cause instanceof Error ? error.cause : error);

const codeOf = (error: Error): string | undefined =>
  'code' in error && typeof error.code === 'string' ? error.code : undefined;

function neverSent(error: unknown): boolean {
  if (error instanceof NeverSentError) return true;
  if (!(error instanceof Error)) return false;
  return [error, error.cause].some((one) => one instanceof Error && NEVER_SENT.has(codeOf(one) ?? 'unknown'));
}
