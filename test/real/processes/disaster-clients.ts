/**
 * An application that runs through a recovery: ioredis, the SDK's producer and consumer, and a caller of the gateway. It prints
 * each acknowledged write, and each handled message. Arguments: the Sentinel addresses, and the gateway's URL.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { Consumer } from '../../../src/sdk/consumer.ts';
import { Producer } from '../../../src/sdk/producer.ts';

const [sentinels = '', gatewayUrl = ''] = process.argv.slice(2);
const { POLLUX_NODES: nodes = '', POLLUX_TOKEN: token = '' } = process.env;
const access = { nodes: nodes.split(','), token, idc: 'idc-b' };
const print = (line: string): void => void process.stdout.write(`${line}\n`);

async function keepWriting(client: string, write: (id: string) => Promise<boolean>): Promise<void> {
  for (let count = 0; ; count += 1) {
    const id = `${client}-${count}`;
    if (await write(id).catch(() => false)) print(`${client} ${id}`);
    await pause(100);
  }
}

// Without a command timeout, only the event +switch-master takes this client away from a silent master.
const redis = new Redis({
  name: 'orders-a',
  sentinels: sentinels
    .split(',')
    .map((address) => ({ host: address.split(':')[0] ?? '', port: Number(address.split(':')[1]) })),
  failoverDetector: true,
  connectTimeout: 1_000,
  sentinelReconnectStrategy: () => 200,
});
redis.on('error', () => undefined).on('end', () => void redis.connect().catch(() => undefined));
void keepWriting('ioredis', async (id) => (await redis.sadd('written', id)) >= 0);

const producer = new Producer(access);
void keepWriting(
  'producer',
  async (id) => (await producer.send('orders', { id, body: id })).kind === 'acknowledged',
);

void keepWriting('gateway', async (id) => {
  const request = {
    method: 'POST',
    headers: { authorization: `Bearer ${token}` },
    body: JSON.stringify({ id, body: id }),
  };
  const answer = await fetch(`${gatewayUrl}/v1/topics/orders/messages`, request);
  return (await answer.text()).includes('"acknowledged"');
});

new Consumer({
  ...access,
  topic: 'orders',
  consumerGroup: 'billing',
  handler: ({ id }) => print(`consumer ${id}`),
}).start();
