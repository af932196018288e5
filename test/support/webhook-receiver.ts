/** A webhook that keeps the calls it gets, and checks their signatures as a receiver would. */
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type RequestListener } from 'node:http';
import { createServer as createTlsServer, type ServerOptions } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { z } from 'zod';
import type { WebhookSettings } from '../../src/governance/worker/notifications/settings.ts';

const payloadSchema = z.object({
  type: z.string(),
  timestamp: z.iso.datetime(),
  data: z.looseObject({ name: z.string() }),
});

export type ReceivedCall = z.infer<typeof payloadSchema> & {
  readonly id: string;
  readonly body: string;
  readonly headers: IncomingHttpHeaders;
};

export function isSigned({ id, body, headers }: ReceivedCall, secret: string): boolean {
  const hmac = createHmac('sha256', Buffer.from(secret.replace('whsec_', ''), 'base64'));
  const signature = hmac.update(`${id}.${headers['webhook-timestamp']}.${body}`).digest('base64');
  return headers['webhook-signature'] === `v1,${signature}`;
}

/** `answer.status` is what the next calls get; null leaves them unanswered. */
export async function startReceiver(tls?: ServerOptions, address = '127.0.0.1') {
  const calls: ReceivedCall[] = [];
  const answer: { status: number | null; location?: string } = { status: 204 };
  const listener: RequestListener = async (request, response) => {
    const body = await text(request);
    const { headers } = request;
    calls.push({
      ...payloadSchema.parse(JSON.parse(body)),
      id: String(headers['webhook-id']),
      body,
      headers,
    });
    if (answer.status !== null) response.writeHead(answer.status, { location: answer.location ?? '' }).end();
  };
  const server = (tls ? createTlsServer(tls, listener) : createServer(listener)).listen(0, address);
  await once(server, 'listening');
  const host = `${address}:${(server.address() as AddressInfo).port}`;
  return {
    calls,
    answer,
    host,
    url: `${tls ? 'https' : 'http'}://${host}/hook/credential?key=credential`,
    heard: (): string[] => calls.map(({ type, data }) => `${type} ${data.name}`),
    close: (): void => void server.close().closeAllConnections(),
  };
}

export const webhookSettings = (given: Partial<WebhookSettings> = {}): WebhookSettings => ({
  allowedHosts: [],
  timeoutMs: 15_000,
  operators: null,
  consoleUrl: 'https://pollux.test',
  rootKey: Buffer.from('one'),
  ...given,
});
