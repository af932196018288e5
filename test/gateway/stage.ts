/** Gateways in this process. They use a real Redis server, and a fake node that gives the topic's queue to its first consumer. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { Role } from '../../src/core/access/roles.ts';
import type { SessionReport } from '../../src/core/streams/session-messages.ts';
import { OPERATIONS, type Received } from '../../src/gateway/operations.ts';
import { Gateway } from '../../src/gateway/server.ts';
import { GROUP, QUEUE, RETRY, startStage } from '../sdk/consuming/member-stage.ts';
import {
  type FakeAnswer,
  json,
  producerOrders,
  refusal,
  routeAnswer,
  routeGroup,
  startFakeNode,
} from '../sdk/fake-node.ts';
import { eventually } from '../support/eventually.ts';
import { post, receive } from '../support/gateway.ts';
import { freePort } from '../support/ports.ts';

export const SHOP = 'token-of-shop';
/** A client's token whose scope does not include the consumer group. */
export const OTHER = 'token-of-other';
export const VIEWER = 'token-of-viewer';

async function startNode(master: string) {
  const roles = new Map<string, Role>([
    [SHOP, 'client'],
    [OTHER, 'client'],
    [VIEWER, 'reader'],
  ]);
  const members = new Map<string, SessionReport>();
  const route = routeAnswer(1, [routeGroup('a', master, { readQueues: 1, writeQueues: 1 })]);
  const gateways = () =>
    [...members.values()].flatMap(({ session, gateway }) => (gateway ? { session, ...gateway } : []));
  const answer = (path: string, token: string): FakeAnswer => {
    const role = roles.get(token);
    if (role === undefined) return refusal('unauthorized', 401);
    const name = token.replace('token-of-', '');
    if (path === '/v1/caller')
      return json({
        token: { name, by: name, role, scope: [`default/${name}`], expiresWallMs: null },
        readsNeedToken: true,
      });
    if (path.endsWith('/gateways'))
      return token === SHOP ? json({ isComplete: true, gateways: gateways() }) : refusal('notPermitted', 403);
    return path === '/v1/routes/orders' ? json(route) : refusal('unknownTopic');
  };
  const node = await startFakeNode(() => ({ kind: 'silence' }));
  node.answerWith(({ url }) =>
    answer(url.pathname, node.requests.at(-1)?.authorization?.split(' ')[1] ?? ''),
  );
  node.ordersWith((report) => {
    if (report.consumer === null) return json(producerOrders());
    if (report.application !== 'shop') return refusal('notPermitted', 403);
    if (report.sequence > (members.get(report.session)?.sequence ?? 0)) members.set(report.session, report);
    const owner = [...members.values()].find(({ isLeaving }) => !isLeaving);
    const queues = owner?.session === report.session ? [QUEUE] : [];
    const consumer = { queues, isPaused: false, retry: RETRY, maxInFlight: null };
    return json(producerOrders({ orders: String(queues.length), consumer }));
  });
  return { node, roles, gateways };
}

function callerAt(url: string) {
  const pathOf = (operation: keyof typeof OPERATIONS): string =>
    OPERATIONS[operation].path.replace(':topic', 'orders').replace(':consumerGroup', GROUP);
  const call = (operation: keyof typeof OPERATIONS, body: object, token = SHOP) =>
    post(url + pathOf(operation), token, body);
  return {
    url,
    call,
    /** Acknowledges a message, and returns the HTTP status. */
    acknowledge: async ({ receipt }: Pick<Received, 'receipt'>, token = SHOP): Promise<number> =>
      (await call('acknowledge', { receipts: [receipt] }, token)).status,
    /** Waits for one message. Its lease outlasts the test, unless `wish` sets another `leaseMs`. */
    next: (wish: object = {}): Promise<Received> =>
      eventually('a message comes', async () => {
        const groupUrl = `${url}/v1/topics/orders/consumer-groups/${GROUP}`;
        return (await receive(groupUrl, SHOP, { waitMs: 1_000, leaseMs: 3_600_000, ...wish }))[0] ?? null;
      }),
  };
}

export async function startGatewayStage(t: TestContext) {
  const started: Gateway[] = [];
  // This hook is registered first so that it runs first: the gateways still need Redis and the node while they stop.
  t.after(() => Promise.all(started.map((gateway) => gateway.stop())));
  const redis = await startStage(t);
  const { node, roles, gateways } = await startNode(redis.server.address);
  t.after(() => node.stop());
  const open = async (advertised?: string) => {
    const port = await freePort();
    const gateway = new Gateway({
      clients: { nodes: [node.url], cluster: 'default', idc: 'idc-a' },
      tls: null,
      advertised: advertised ?? `127.0.0.1:${port}`,
      version: '0.0.0',
      audit: () => undefined,
      onEvent: () => undefined,
      onBug: assert.ifError,
    });
    started.push(gateway);
    return { ...callerAt(await gateway.listen('127.0.0.1', port)), stop: () => gateway.stop() };
  };
  const announced = () => eventually('the node knows the address of a gateway', () => gateways().length > 0);
  return { redis, node, roles, open, announced };
}
