/** `pollux gateway` as a process, and a caller that uses nothing but HTTP. */
import { z } from 'zod';
import { OPERATIONS, type Received } from '../../src/gateway/operations.ts';
import { eventually } from './eventually.ts';
import { type PolluxProcess, startPollux } from './pollux-process.ts';
import { freePort } from './ports.ts';
import { environmentOf, type Tier } from './tier.ts';

export type RunningGateway = { readonly url: string; readonly process: PolluxProcess };

export async function startGateway(tier: Tier, ...options: readonly string[]): Promise<RunningGateway> {
  const process = startPollux(
    ['gateway', '--listen', `127.0.0.1:${await freePort()}`, '--idc', 'idc-a', ...options],
    environmentOf(tier),
  );
  const [, url = ''] = await eventually('the gateway listens', () =>
    /"url":"([^"]+)"/.exec(process.printed()),
  );
  return { url, process };
}

export type HttpAnswer = { readonly status: number; readonly json: Readonly<Record<string, unknown>> };

export async function post(url: string, token: string, body: unknown): Promise<HttpAnswer> {
  const response = await fetch(url, {
    method: 'POST',
    headers: { authorization: `Bearer ${token}` },
    body: JSON.stringify(body),
  });
  return { status: response.status, json: z.record(z.string(), z.unknown()).parse(await response.json()) };
}

/** `groupUrl` ends with the consumer group. A refusal gives no messages. */
export async function receive(
  groupUrl: string,
  token: string,
  wish: Readonly<Record<string, unknown>>,
): Promise<Received[]> {
  const { status, json } = await post(`${groupUrl}/receive`, token, wish);
  return status === 200
    ? OPERATIONS.receive.answer.parse(json).messages
    : new Promise((resolve) => setTimeout(resolve, 200, []));
}

/** How often the gateway's producers have sent a message again. */
export async function retriesAt(url: string): Promise<number> {
  const metrics = await (await fetch(`${url}/metrics`)).text();
  return Number(/^pollux_gateway_messages_total\{event="retry"\} (\d+)$/m.exec(metrics)?.[1] ?? 0);
}
