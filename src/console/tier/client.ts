/**
 * Requests to a node, typed by the definition of the HTTP interface. Only its types are imported, because its schemas
 * would bring zod into the page.
 */

import type {
  AnswerOf,
  BodyInputOf,
  EndpointName,
  ParametersOf,
  QueryInputOf,
} from '../../contract/endpoints.ts';
import type { ErrorAnswer } from '../../contract/errors.ts';
import { readPages } from '../../core/primitives/pages.ts';
import { visibleLines } from '../../core/primitives/visible-text.ts';
import { requestLineOf } from '../../sdk/request-lines.ts';
import { PAGE_LIMITS } from '../limits.ts';
import { token as signedIn } from './store.ts';

export type EndpointCall<Name extends EndpointName> = {
  readonly parameters?: ParametersOf<Name>;
  readonly query?: QueryInputOf<Name>;
  readonly body?: BodyInputOf<Name>;
};

/** `unanswered` means that no response arrived, so an action may or may not have been carried out. */
export type RequestFailure = {
  readonly code: ErrorAnswer['error']['code'] | 'unanswered';
  readonly message: string;
};

export type CallOutcome<Value> =
  | { readonly ok: true; readonly value: Value }
  | { readonly ok: false; readonly failure: RequestFailure };

/** Control characters and bidirectional marks become escapes here, so that no text can reorder the words around it. */
export const parseAnswer = <Value>(text: string): Value =>
  JSON.parse(text, (_key, value: unknown) => (typeof value === 'string' ? visibleLines(value) : value));

export const urlOf = <Name extends EndpointName>(
  origin: string,
  name: Name,
  call: EndpointCall<Name> = {},
): string => origin + requestLineOf(name, call).path;

/** The header with the user's token. */
export const authorizationOf = (token = signedIn.peek()): Record<string, string> =>
  token === null ? {} : { authorization: `Bearer ${token}` };

/** An action passes its `token`. Every other request has the token that the user has signed in with, if any. */
export async function request<Name extends EndpointName>(
  origin: string,
  name: Name,
  call: EndpointCall<Name> = {},
  token?: string | null,
): Promise<CallOutcome<AnswerOf<Name>>> {
  try {
    const { method, path } = requestLineOf(name, call);
    const response = await fetch(origin + path, {
      method,
      headers: {
        ...(call.body === undefined ? {} : { 'content-type': 'application/json' }),
        ...authorizationOf(token),
      },
      body: call.body === undefined ? null : JSON.stringify(call.body),
      cache: 'no-store',
      signal: AbortSignal.timeout(
        token === undefined ? PAGE_LIMITS.readTimeoutMs : PAGE_LIMITS.actionTimeoutMs,
      ),
    });
    const text = await response.text();
    if (response.ok) return { ok: true, value: parseAnswer(text) };
    const { code, message } = parseAnswer<ErrorAnswer>(text).error;
    return { ok: false, failure: { code, message } };
  } catch {
    // A proxy's error page for a dead node fails to parse, and also counts as unanswered.
    return { ok: false, failure: { code: 'unanswered', message: `The node at ${origin} did not answer.` } };
  }
}

/** All declared topics, read page by page. */
export const requestTopics = (origin: string): Promise<CallOutcome<AnswerOf<'topicList'>>> =>
  readPages('topics', (query) => request(origin, 'topicList', { query }));
