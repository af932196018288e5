/** The teams' side: one HTTP server that receives the nodes' webhooks and Alertmanager's notifications. */
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { z } from 'zod';

export const CHANNELS = ['alertmanager', 'webhook'] as const;
export type Channel = (typeof CHANNELS)[number];

export type Heard = {
  readonly channel: Channel;
  /** The team whose URL was called. */
  readonly team: string;
  /** `cluster/name`. */
  readonly application: string;
  readonly alert: string;
  readonly isRaised: boolean;
  /** A webhook's message, or the annotation `cause` from Alertmanager. */
  readonly text: string;
  readonly atMs: number;
};

export type Receiver = {
  readonly heard: readonly Heard[];
  /** The calls that were refused, each with the reason. */
  readonly refused: readonly string[];
  /** `whsec_...` by team. */
  readonly secrets: Map<string, string>;
  urlOf(channel: Channel, team: string): string;
  close(): void;
};

const TOLERANCE_S = 300;

const webhookSchema = z.object({
  type: z.enum(['alert.raised', 'alert.cleared']),
  data: z.object({ name: z.string(), cluster: z.string(), application: z.string(), message: z.string() }),
});
const texts = z.record(z.string(), z.string());
const notificationSchema = z.object({
  alerts: z.array(z.object({ status: z.enum(['firing', 'resolved']), labels: texts, annotations: texts })),
});

/** Verifies as the Standard Webhooks specification says, without the product's code. */
function verify(headers: IncomingHttpHeaders, body: string, secret: string | undefined): void {
  if (secret === undefined) throw new Error('the team has no secret');
  const { 'webhook-id': id, 'webhook-timestamp': timestamp, 'webhook-signature': signatures } = headers;
  if (!(Math.abs(Date.now() / 1_000 - Number(timestamp)) < TOLERANCE_S))
    throw new Error(`the timestamp ${timestamp} is not recent`);
  const key = Buffer.from(secret.replace(/^whsec_/, ''), 'base64');
  const expected = createHmac('sha256', key).update(`${id}.${timestamp}.${body}`).digest('base64');
  if (!String(signatures).split(' ').includes(`v1,${expected}`)) throw new Error('the signature is wrong');
}

type News = Omit<Heard, 'team' | 'atMs'>;

function ofWebhook(body: string): readonly News[] {
  const { type, data } = webhookSchema.parse(JSON.parse(body));
  const application = `${data.cluster}/${data.application}`;
  return [
    {
      channel: 'webhook',
      application,
      alert: data.name,
      isRaised: type === 'alert.raised',
      text: data.message,
    },
  ];
}

const ofAlertmanager = (body: string): readonly News[] =>
  notificationSchema.parse(JSON.parse(body)).alerts.map(({ status, labels, annotations }) => ({
    channel: 'alertmanager',
    application: labels['application'] ?? '',
    alert: labels['name'] ?? labels['alertname'] ?? '',
    isRaised: status === 'firing',
    text: annotations['cause'] ?? '',
  }));

export async function startReceiver(address: string): Promise<Receiver> {
  const heard: Heard[] = [];
  const refused: string[] = [];
  const secrets = new Map<string, string>();
  const server = createServer(async (request, response) => {
    const [, channel, team = ''] = (request.url ?? '').split('/');
    try {
      const body = await text(request);
      if (channel === 'webhook') verify(request.headers, body, secrets.get(team));
      const news = channel === 'webhook' ? ofWebhook(body) : ofAlertmanager(body);
      heard.push(...news.map((one) => ({ ...one, team, atMs: performance.now() })));
    } catch (error) {
      refused.push(`${request.url}: ${String(error)}`);
      response.statusCode = 400;
    }
    response.end();
  });
  await once(server.listen(0, address), 'listening');
  const { port } = server.address() as AddressInfo;
  return {
    heard,
    refused,
    secrets,
    urlOf: (channel, team) => `http://${address}:${port}/${channel}/${team}`,
    close: () => {
      server.close();
      server.closeAllConnections();
    },
  };
}
