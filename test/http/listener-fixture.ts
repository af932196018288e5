/** A listener that is open, before a fake node, and requests to it whose answers are held to the contract. */

import assert from 'node:assert/strict';
import type { z } from 'zod';
import { type ErrorAnswer, errorAnswerSchema } from '../../src/contract/errors.ts';
import type { SentinelPort } from '../../src/core/adoption/sentinel-port.ts';
import type { NodeName, SiteName } from '../../src/core/primitives/identifiers.ts';
import type { HttpListenerPorts } from '../../src/http/endpoint.ts';
import { createHttpListener, type HttpListener } from '../../src/http/listener.ts';
import { REFUSAL_STATUS } from '../../src/http/refusals.ts';
import { systemTimers } from '../../src/platform/clock.ts';
import { FakeSentinels } from '../core/adoption/fake-sentinels.ts';
import { roomyGuard } from '../net/inbound/roomy-guard.ts';
import { IDLE_GOVERNANCE } from './fake-governance.ts';
import { type FakeNode, fakeNode, TOKEN } from './fake-node.ts';

/** Kept tails of the node behind the listener. */
export const TAILS = new Map<string, Uint8Array>();

/** Where the configuration file of that node says that the others are. */
export const HTTP_URLS = new Map<NodeName, string>();

export type Sent = {
  readonly method?: string;
  readonly body?: unknown;
  /** Sent as it is, instead of `body` as JSON. */
  readonly rawBody?: string;
  readonly headers?: Record<string, string>;
  /** False leaves the operator token out. */
  readonly token?: boolean;
};

export type OpenListener = {
  readonly node: FakeNode;
  readonly url: string;
  readonly listener: HttpListener;
  /** Bugs that the listener reported; a test that expects none looks here. */
  readonly bugs: Error[];
  fetch(path: string, sent?: Sent): Promise<Response>;
  /** A success with that status, held to the endpoint's answer schema. */
  ask<Answer extends z.ZodType>(
    endpoint: { readonly answer: Answer },
    path: string,
    sent?: Sent,
    status?: number,
  ): Promise<z.output<Answer>>;
  /** A refusal with that code and its status. */
  refusal(code: ErrorAnswer['error']['code'], path: string, sent?: Sent): Promise<ErrorAnswer['error']>;
};

const open: HttpListener[] = [];

/** Each test file makes this its own hook, because files share a process and this module is loaded once. */
export async function closeListeners(): Promise<void> {
  await Promise.all(open.splice(0).map((listener) => listener.close()));
}

export async function openListener(
  node: FakeNode = fakeNode(),
  idcOfAddress: (address: string) => SiteName | null = () => null,
  tails = async (file: string): Promise<Uint8Array | null> => TAILS.get(file) ?? null,
  sentinels: SentinelPort = new FakeSentinels(),
  otherPorts: Partial<HttpListenerPorts> = {},
): Promise<OpenListener> {
  const bugs: Error[] = [];
  const listener = createHttpListener({
    version: '1.2.3',
    nodeApi: node,
    clock: { now: () => ({ monotonicMs: 5, wallMs: 1_700_000_000_000 }) },
    timers: systemTimers,
    guard: roomyGuard(),
    rocketmqAccess: null,
    governance: IDLE_GOVERNANCE,
    sealPassword: null,
    nodes: () =>
      [...node.state().members.values()].map((one) => ({
        ...one,
        httpUrl: HTTP_URLS.get(one.name) ?? one.httpUrl,
      })),
    sentinels,
    idcOfAddress,
    tails,
    nodeAlerts: () => node.nodeAlerts,
    peers: () => node.peers,
    metrics: async () => ({ contentType: 'text/plain; version=0.0.4', bytes: Buffer.from('pollux_up 1\n') }),
    onBug: (error) => bugs.push(error),
    ...otherPorts,
  });
  open.push(listener);
  const url = await listener.listen({ host: '127.0.0.1', port: 0 });

  const send = (path: string, sent: Sent = {}): Promise<Response> => {
    const text = sent.rawBody ?? (sent.body === undefined ? undefined : JSON.stringify(sent.body));
    return fetch(`${url}${path}`, {
      method: sent.method ?? (text === undefined ? 'GET' : 'POST'),
      headers: {
        ...(text === undefined ? {} : { 'content-type': 'application/json' }),
        ...(sent.token === false ? {} : { authorization: `Bearer ${TOKEN}` }),
        ...sent.headers,
      },
      ...(text === undefined ? {} : { body: text }),
    });
  };

  return {
    node,
    url,
    listener,
    bugs,
    fetch: send,
    async ask(endpoint, path, sent, status = 200) {
      const response = await send(path, sent);
      const text = await response.text();
      assert.equal(response.status, status, text);
      assert.match(response.headers.get('content-type') ?? '', /^application\/json/);
      return endpoint.answer.parse(JSON.parse(text));
    },
    async refusal(code, path, sent) {
      const response = await send(path, sent);
      const text = await response.text();
      const { error } = errorAnswerSchema.parse(JSON.parse(text));
      assert.equal(error.code, code, text);
      assert.equal(response.status, REFUSAL_STATUS[code], text);
      return error;
    },
  };
}
