/** The requests and reconnections of one hour, sent without pauses. */
import { randomUUID } from 'node:crypto';
import { Agent, request } from 'node:http';
import { Redis } from 'ioredis';
import { REQUEST, RESPONSE } from '../../../src/rocketmq/wire/codes.ts';
import { Consumer, Producer } from '../../../src/sdk/index.ts';
import { eventually } from '../../support/eventually.ts';
import { TOPIC } from '../../support/ground.ts';
import { remotingClient } from '../../support/remoting-client.ts';
import type { Tier, TierNode } from '../../support/tier.ts';
import { closing } from '../closing.ts';
import { CLUSTER } from '../distance/stand-in-broker.ts';
import { topicName } from '../processes/rocketmq-registrations.ts';

export const GROUP = 'orders-a';
export const CONSUMER_GROUP = 'billing';

/** At each listener of each node. */
const CONNECTIONS_PER_HOUR = 20;
const LOOKUPS_PER_CONNECTION = { rocketmq: 60, sentinel: 60, http: 5 };
const PAGES = ['/metrics', '/v1/status', '/v1/backlogs', '/v1/clients'];
const CHANGES_PER_HOUR = 60;

/** Only a request that succeeds counts as one. A connection that breaks counts as one failure. */
export type Counts = { requests: number; connections: number; failures: number };

/** Uses one connection, and tells for each request whether it succeeded. */
type Visit = Promise<readonly boolean[]>;
type HttpCall = { readonly path: string; readonly body?: unknown };

const times = <Value>(length: number, make: () => Value): Value[] => Array.from({ length }, make);

const visitRocketmq = (node: TierNode): Visit =>
  closing(async (defer) => {
    const client = await remotingClient({ port: node.rocketmqPort });
    defer(client.close);
    const lookUp = () =>
      client.ask(REQUEST.getRouteInfoByTopic, { fields: { topic: topicName(CLUSTER, 0) } });
    const answers = await Promise.all(times(LOOKUPS_PER_CONNECTION.rocketmq, lookUp));
    return answers.map(({ code }) => code === RESPONSE.success);
  });

const visitSentinel = (node: TierNode): Visit =>
  closing(async (defer) => {
    const client = new Redis(node.sentinelPort, '127.0.0.1', {
      enableReadyCheck: false,
      retryStrategy: null,
    });
    defer(() => client.disconnect());
    // The commands are rejected too.
    client.on('error', () => undefined);
    const lookUp = () => client.call('SENTINEL', 'get-master-addr-by-name', GROUP);
    const answers = await Promise.all(times(LOOKUPS_PER_CONNECTION.sentinel, lookUp));
    await client.subscribe('+switch-master');
    return answers.map(Array.isArray);
  });

const visitHttp = (node: TierNode, token: string, calls: readonly HttpCall[]): Visit =>
  closing((defer) => {
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    defer(() => agent.destroy());
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
    const send = ({ path, body }: HttpCall) =>
      new Promise<boolean>((resolve, reject) => {
        request(`${node.httpUrl}${path}`, { agent, headers, method: body === undefined ? 'GET' : 'POST' })
          .on('response', (answer) => answer.resume().on('close', () => resolve(answer.statusCode === 200)))
          .on('error', reject)
          .end(JSON.stringify(body));
      });
    return Promise.all(calls.map(send));
  });

export async function sendRequestsOfAnHour(tier: Tier, counts: Counts): Promise<void> {
  const leader = await tier.leader();
  const routes = times(LOOKUPS_PER_CONNECTION.http, () => ({ path: `/v1/routes/${TOPIC}?idc=idc-a` }));
  const pages = PAGES.map((path) => ({ path }));
  const visits = tier.nodes.flatMap((node) => [
    ...times(CONNECTIONS_PER_HOUR, () => visitRocketmq(node)),
    ...times(CONNECTIONS_PER_HOUR, () => visitSentinel(node)),
    ...times(CONNECTIONS_PER_HOUR, () => visitHttp(node, tier.token, routes)),
    visitHttp(node, tier.token, pages),
  ]);
  const changes = times(CHANGES_PER_HOUR, () =>
    visitHttp(leader, tier.token, [{ path: '/v1/key-values', body: { key: 'build', value: randomUUID() } }]),
  );
  for (const visit of await Promise.allSettled([...visits, ...changes])) {
    counts.connections += 1;
    for (const hasSucceeded of visit.status === 'fulfilled' ? visit.value : [false])
      counts[hasSucceeded ? 'requests' : 'failures'] += 1;
  }
}

/** Starts a producer and a consumer under new names, as a deployment does, and closes them after one delivery. */
export const runApplication = (tier: Tier): Promise<void> =>
  closing(async (defer) => {
    const client = { nodes: tier.urls, idc: 'idc-a', onEvent: () => undefined };
    let hasReceived = false;
    const consumer = new Consumer({
      ...client,
      topic: TOPIC,
      consumerGroup: CONSUMER_GROUP,
      member: randomUUID(),
      handler: async () => {
        hasReceived = true;
      },
    });
    defer(() => consumer.close());
    consumer.start();
    const producer = new Producer(client);
    defer(() => producer.close());
    await eventually('the consumer receives a message', async () => {
      await producer.send(TOPIC, { body: 'an order' });
      return hasReceived;
    });
  });
