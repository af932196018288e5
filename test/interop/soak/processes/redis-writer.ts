/**
 * Stock ioredis at the Sentinel listeners, with the options that the manual recommends. It writes to each group, sends
 * `WAIT`, and reports each result to its parent. The arguments are its IDC and the listeners' addresses.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { FIXED_WAIT_COUNT, GROUP_NAMES, keyOf, type RedisStyle, redisWitnessOf } from '../layout.ts';
import type { RedisResult } from '../witnesses/redis.ts';

const PAUSE_MS = 400;
const CONNECT_PAUSE_MS = 2_000;
const WAIT_MS = 500;
const TIMEOUT_MS = 2_000;

const [idc = '', ...addresses] = process.argv.slice(2);

function clientOf(group: string, style: RedisStyle): Redis {
  const staysConnected = style === 'connected';
  const retryMs = staysConnected ? PAUSE_MS : null;
  const client = new Redis({
    name: group,
    sentinels: addresses.map((address) => {
      const [host = '', port] = address.split(':');
      return { host, port: Number(port) };
    }),
    lazyConnect: !staysConnected,
    failoverDetector: staysConnected,
    connectTimeout: TIMEOUT_MS,
    commandTimeout: TIMEOUT_MS,
    socketTimeout: TIMEOUT_MS,
    sentinelCommandTimeout: TIMEOUT_MS,
    retryStrategy: () => retryMs,
    sentinelRetryStrategy: () => retryMs,
    reconnectOnError: (error) => error.message.startsWith('READONLY'),
    // A WAIT that is sent again on another connection says nothing about the write before it.
    autoResendUnfulfilledCommands: false,
    enableOfflineQueue: false,
  });
  client.on('error', () => undefined);
  return client;
}

type Answer = RedisResult['answer'];

async function write(client: Redis, key: string, number: number): Promise<Answer> {
  const [, slaves] = await Promise.all([client.sadd(key, number), client.wait(FIXED_WAIT_COUNT, WAIT_MS)]);
  return { slaves, master: `${client.stream.remoteAddress}:${client.stream.remotePort}` };
}

async function keepWriting(
  group: string,
  style: RedisStyle,
  pauseMs: number,
  writeOne: (key: string, number: number) => Promise<Answer>,
): Promise<void> {
  const key = keyOf(redisWitnessOf(group, idc, style));
  for (let number = 0; ; number += 1) {
    await sleep(pauseMs);
    const answer = await writeOne(key, number).catch((error: unknown) => ({ error: String(error) }));
    process.send?.({ group, style, number, wallMs: Date.now(), answer } satisfies RedisResult);
  }
}

function writeOnOneConnection(group: string): Promise<void> {
  const client = clientOf(group, 'connected');
  client.on('end', () => void client.connect().catch(() => undefined));
  return keepWriting(group, 'connected', PAUSE_MS, (key, number) => write(client, key, number));
}

const writeOnNewConnections = (group: string): Promise<void> =>
  keepWriting(group, 'connecting', CONNECT_PAUSE_MS, async (key, number) => {
    const client = clientOf(group, 'connecting');
    try {
      await client.connect();
      return await write(client, key, number);
    } finally {
      client.disconnect();
    }
  });

// The failover detector's own connections have no error listener, so ioredis would print a stack for each lost node.
console.error = () => undefined;
// ioredis 6.0.0 can leave one of its own promises unhandled when a connection closes. The result of every write is handled above.
process.on('unhandledRejection', (error) => {
  if (!(error instanceof Error && error.stack?.includes('/ioredis/'))) throw error;
  process.stderr.write(`ioredis in ${idc} left a rejection unhandled: ${String(error)}\n`);
});
process.once('disconnect', () => process.exit(0));
await Promise.all(
  GROUP_NAMES.flatMap((group) => [writeOnOneConnection(group), writeOnNewConnections(group)]),
);
