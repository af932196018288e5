/**
 * What a node serves of its data directory, and the brokers that the released directories name. Their addresses belong to
 * loopback; whoever starts a node on such a directory holds them first, so that it dials nobody else.
 */
import { once } from 'node:events';
import { createServer, type Server } from 'node:net';
import { eventually } from '../support/eventually.ts';
import { remotingClient } from '../support/remoting-client.ts';
import type { OneNode } from './one-node.ts';

export const HELD_PORT = 7_932;
const addressOf = (number: number): string => `127.79.32.${number}:${HELD_PORT}`;
export const HTTP_BROKERS = [1, 2, 3].map(addressOf);
export const ROCKETMQ_BROKERS = [11, 12, 13].map(addressOf);
export const REDIS_SERVERS = [21, 22, 23, 24, 25, 26, 27].map(addressOf);
export const MOCK_MASTERS = [14, 15].map(addressOf);
export const REDIS_READER = addressOf(29);
export const KAFKA_BROKERS = [31, 32].map(addressOf);
export const ROCKETMQ_PROXY = addressOf(33);
export const WEBHOOK_HOST = addressOf(41);
export const SERVICE_HOST = addressOf(42);
/** Those at which nothing listens while a tier is filled. */
export const CALLERS = [
  ...HTTP_BROKERS,
  ...ROCKETMQ_BROKERS,
  ...KAFKA_BROKERS,
  REDIS_READER,
  ROCKETMQ_PROXY,
  WEBHOOK_HOST,
  SERVICE_HOST,
];
/** Those at which a server runs while a tier is filled. */
export const SERVERS = [...REDIS_SERVERS, ...MOCK_MASTERS];
/** Another run of the same test may hold them. */
const LONGEST_WAIT_MS = 120_000;

export type HeldAddresses = { close(): void };

/** Whoever dials one of the brokers is hung up on. */
export async function holdBrokerAddresses(
  addresses: readonly string[] = [...CALLERS, ...SERVERS],
): Promise<HeldAddresses> {
  const held: Server[] = [];
  const hold = async (address: string): Promise<boolean> => {
    const server = createServer((socket) => socket.destroy());
    server.listen(HELD_PORT, address.split(':')[0]);
    await once(server, 'listening');
    held.push(server);
    return true;
  };
  for (const address of addresses)
    await eventually(`${address} is free`, () => hold(address), LONGEST_WAIT_MS);
  return {
    close: () => {
      for (const server of held) server.close();
    },
  };
}

export type RocketmqQuestion = { readonly code: number; readonly fields: Readonly<Record<string, string>> };
export type Answers = {
  readonly http: Readonly<Record<string, unknown>>;
  /** What `/v1/caller` answered to each scoped token, by the token itself. */
  readonly callers?: Readonly<Record<string, unknown>>;
  readonly rocketmq: readonly (RocketmqQuestion & { readonly answer: unknown })[];
};

export const httpAnswer = async (node: OneNode, path: string, token?: string): Promise<unknown> => {
  const { status, body } = await node.call('GET', path, undefined, token);
  return { status, body };
};

/** RocketMQ writes maps by number without quotes. */
const parsed = (text: string): unknown => JSON.parse(text.replace(/([{,])(\d+):/g, '$1"$2":'));

export async function rocketmqAnswer(node: OneNode, question: RocketmqQuestion): Promise<unknown> {
  const client = await remotingClient({ port: node.rocketmqPort });
  try {
    const { code, remark, fields, body } = await client.ask(question.code, { fields: question.fields });
    const text = body.toString();
    return {
      code,
      remark: remark ?? null,
      fields: Object.fromEntries(fields),
      body: text === '' ? null : parsed(text),
    };
  } finally {
    client.close();
  }
}
