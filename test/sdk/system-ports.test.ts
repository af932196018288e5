/** Clients beside nodes that are silent or down, and links to a real server. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { routeAnswerSchema } from '../../src/contract/routes.ts';
import { NodeList } from '../../src/sdk/node-list.ts';
import { RouteClient } from '../../src/sdk/route-client.ts';
import { ClientMeter } from '../../src/sdk/session.ts';
import { systemLinks, systemTier } from '../../src/sdk/system-ports.ts';
import { WAIT_LIMIT_MS } from '../support/eventually.ts';
import { serverFor } from '../support/redis-group.ts';
import {
  type FakeAnswer,
  type FakeNode,
  json,
  producerOrders,
  refusal,
  routeAnswer,
  routeGroup,
  startFakeNode,
} from './fake-node.ts';

async function nodeFor(t: TestContext, answer: FakeAnswer): Promise<FakeNode> {
  const node = await startFakeNode(() => answer);
  node.ordersWith(() => answer);
  t.after(() => node.stop());
  return node;
}

test('a report goes on from silent nodes and from one that is not upgraded to the next, which is asked first from then on', async (t) => {
  const silent = await nodeFor(t, { kind: 'silence' });
  const good = await nodeFor(t, json(producerOrders()));
  const behind = await nodeFor(t, refusal('upgradeUnfinished', 409));
  const nodes = [silent.url, `${silent.url}/`, behind.url, good.url];
  const tier = systemTier({ nodes }, new RouteClient({ nodes }));
  const client = { session: 's', application: 'shop', version: '1', idc: null, topics: [], consumer: null };
  const report = {
    ...client,
    measures: new ClientMeter().read(),
    ordersSeen: null,
    holdMs: 10,
    isLeaving: false,
  };
  for (const sequence of [1, 2]) assert.ok((await tier.report({ ...report, sequence }, t.signal)).ok);
  assert.deepEqual(
    good.reports.map(({ holdMs }) => holdMs),
    [0, 10],
  );
});

test('a route comes before a silent node is given up, also from a node without a leader', async (t) => {
  const silent = await nodeFor(t, { kind: 'silence' });
  const stale = await nodeFor(t, json(routeAnswer(1, [routeGroup('a', null)], { stale: true })));
  // No question ever runs out of time.
  t.mock.method(AbortSignal, 'timeout', () => t.signal);
  assert.ok((await new RouteClient({ nodes: [silent.url, stale.url] }).refresh('orders')).ok);
});

test('a node that is down is asked less and less often, and is found within a second of its return', async (t) => {
  let nowMs = 0;
  t.mock.method(performance, 'now', () => nowMs);
  const askedAtMs: number[] = [];
  const fetch = async (): Promise<Response> => {
    askedAtMs.push(nowMs);
    if (nowMs < 10_000 || nowMs === 20_000) throw new Error('ECONNREFUSED');
    return Response.json(routeAnswer(1, []));
  };
  const question = {
    method: 'GET',
    path: '/',
    schema: async () => routeAnswerSchema,
    timeoutMs: 1_000,
    fetch,
  };
  const list = new NodeList(['http://node']);
  for (; nowMs < 11_100; nowMs += 10) await list.ask('http://node', question);
  const between = (fromMs: number, toMs: number): number =>
    askedAtMs.filter((atMs) => atMs >= fromMs && atMs < toMs).length;
  assert.ok(between(0, 100) >= 5 && between(2_000, 10_000) <= 16, askedAtMs.join(' '));
  assert.equal(between(11_000, 11_100), 10);
  for (nowMs of [20_000, 60_000]) await Promise.all([1, 2, 3].map(() => list.ask('http://node', question)));
  assert.equal(between(60_000, 60_001), 3, 'an old outage holds nobody back');
});

test('the session of a producer keeps no process alive, and an awaited close still ends', async (t) => {
  const node = await nodeFor(t, json(routeAnswer(1, [], { permission: 'read' })));
  node.ordersWith(() => ({ kind: 'silence' }));
  const program = `
    import { Producer } from 'pollux';
    // No report ever runs out of time.
    AbortSignal.timeout = () => new AbortController().signal;
    const producers = [1, 2].map(() => new Producer({ nodes: ['${node.url}'] }));
    for (const producer of [...producers, ...producers]) await producer.send('orders', { body: '' });
    await new Promise((resolve) => setTimeout(resolve, 10));
    await producers[0].close();
    console.log('closed');`;
  const line = ['--input-type=module', '-e', program];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, line, {
    cwd: import.meta.dirname,
    timeout: WAIT_LIMIT_MS,
  });
  assert.equal(stdout, 'closed\n');
  assert.match(stderr, /^(?:pollux: notPermitted: .*\n){2}$/, 'each producer prints its failure once');
  assert.ok(node.reports.length > 0);
});

test('a link tells answers, refusals and losses apart', async (t) => {
  const { address } = await serverFor(t);
  const open = (username: string) => systemLinks({})({ address, username, name: 'test' });
  assert.match(JSON.stringify(await open('nobody')), /"refused","detail":"WRONGPASS/);
  const opened = await open('default');
  assert.ok(opened.kind === 'answered');
  const link = opened.value;
  assert.deepEqual(await link.call(['ECHO', 1]), { kind: 'answered', value: Buffer.from('1') });
  assert.equal((await link.call(['ECHO'])).kind, 'refused');
  const blocked = link.call(['BLPOP', 'nothing', 0]);
  link.close();
  assert.equal((await blocked).kind, 'lost');
  assert.equal((await link.call(['PING'])).kind, 'lost');
});
