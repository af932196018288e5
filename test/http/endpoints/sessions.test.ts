/** The endpoints of sessions and their commands, before a real registry. */
import assert from 'node:assert/strict';
import { afterEach, test } from 'node:test';
import { ENDPOINTS } from '../../../src/contract/endpoints.ts';
import { isSessionRequest } from '../../../src/core/leader/session-requests.ts';
import { siteName } from '../../../src/core/primitives/identifiers.ts';
import { refused } from '../../../src/core/primitives/refusal.ts';
import { nodeMetrics } from '../../../src/main/metrics.ts';
import { lines, runLine } from '../../cli/run-against.ts';
import { AUTHOR, BILLING, DECLARE_BILLING, namesOf, reportOf, World } from '../../core/sessions/fixture.ts';
import { closeListeners, openListener } from '../listener-fixture.ts';

afterEach(closeListeners);

async function served() {
  const world = new World();
  world.node.answer = (request) =>
    isSessionRequest(request) ? world.ask(request) : assert.fail(request.type);
  const listener = await openListener(world.node, () => siteName('idc-b'));
  const pollux = (line: string) => runLine(['--node', listener.url, ...line.split(' ')]);
  return { ...listener, world, pollux };
}

test('a report needs no token, and its address stands in for a missing IDC', async () => {
  const { ask, refusal, world } = await served();
  await ask(ENDPOINTS.clientSession, '/v1/sessions', { body: reportOf('s1', { idc: null }), token: false });
  await refusal('unknownSite', '/v1/sessions', { body: reportOf('s2', { idc: 'witness' }) });
  await refusal('invalidRequest', '/v1/sessions', { body: reportOf('s3', { holdMs: 60_000 }) });
  assert.deepEqual(
    world.list().clients.map(({ idc }) => idc),
    ['idc-b'],
  );
});

test('an answer asks for the fields that an SDK of 0.6.0 sends only on request', async () => {
  const { ask } = await served();
  const answer = await ask(ENDPOINTS.clientSession, '/v1/sessions', { body: reportOf('s1') });
  assert.deepEqual([answer.wantsSlow, answer.takesGateway, answer.wantsDiagnosis], [true, true, true]);
});

test('a polling consumer is answered its share, and a query never becomes a member', async () => {
  const { ask, world } = await served();
  world.join('new');
  world.poll('old', ['old'], 'idc-b');
  world.run(8_000);
  const body = { members: [{ member: 'old', idc: 'idc-b' }], consumerGroup: 'billing' };
  const { assignments } = await ask(ENDPOINTS.allocate, '/v1/allocation/orders', { body });
  assert.deepEqual(
    assignments[0]?.queues,
    [0, 1, 2, 3].map((queue) => ({ group: 'orders-b', queue, idc: 'idc-b' })),
  );
  // `previous` marks the request as a query.
  const query = { members: [{ member: 'm1', idc: 'idc-a' }], previous: [], consumerGroup: 'billing' };
  for (const _ of [1, 2, 3]) {
    const answer = await ask(ENDPOINTS.allocate, '/v1/allocation/orders', { body: query });
    assert.equal(answer.assignments[0]?.queues.length, 8);
  }
});

test('`pollux topic clients` and the metrics show what clients report', async () => {
  const { world, pollux } = await served();
  world.join('new');
  world.poll('old', ['old'], 'idc-b');
  world.run(8_000);
  const producer = reportOf('p1', { consumer: null, application: 'shop\u001b[2J' });
  world.report(producer);
  world.run(2_000);
  world.report({
    ...producer,
    measures: { ...producer.measures, succeeded: 100, durationMs: [50, 48, 1, 1], sizeBytes: [0, 0, 100] },
  });
  assert.equal(
    (await pollux('topic clients --queues')).stdout,
    lines(
      'cluster default has 1 producer and 2 consumers',
      '',
      'PRODUCERS',
      'APPLICATION    IDC    VERSION  TOPICS  PER S  DONE  FAILED  RETRIED  P50     P99     SIZE P99',
      'shop\\u001b[2J  idc-a  1.0.0    orders  50     100   0       0        <=1 ms  <=5 ms  <=1 KiB',
      '',
      'CONSUMERS',
      'CONSUMER GROUP  MEMBER  APPLICATION  IDC    VERSION     TOPICS  STATE    QUEUES  RUNNING',
      'billing         new     shop         idc-a  1.0.0       orders  reading  4       0',
      'billing         old     -            idc-b  no session  orders  reading  4       -',
      '',
      'HANDLERS',
      'CONSUMER GROUP  MEMBER  PER S  DONE  FAILED  RETRIED  P50  P99  SIZE P99  DEAD',
      'billing         new     0.0    0     0       0        -    -    -         0',
      '',
      'QUEUES',
      'CONSUMER GROUP  MEMBER  TOPIC   BROKER GROUP  READS  SHOULD READ',
      'billing         new     orders  orders-a      0-3    0-3',
      'billing         old     orders  orders-b      0-3    0-3',
      '',
      'NOTES',
      'Consumer group billing is not declared; `pollux consumer-group add billing` declares it.',
    ),
  );
  assert.equal(
    (await pollux('topic clients --consumer-group other')).stdout,
    lines('consumer group default/other has 0 members'),
  );

  const nodeApi = Object.assign(world.node, { clientFigures: () => world.registry.figures() });
  const { bytes } = await nodeMetrics({
    nodeApi,
    peers: () => new Map(),
    clock: { now: () => world.now },
  }).page();
  const text = String(bytes);
  for (const line of [
    'pollux_clients{role="sessionless"} 1',
    'pollux_client_messages_total{role="producer",outcome="succeeded"} 100',
    'pollux_consumer_queues{state="held"} 4',
    'pollux_consumer_queue_moves_total 4',
  ])
    assert.ok(text.includes(`${line}\n`), line);
});

test('`pollux topic plan-allocation` says what the leader then does', async () => {
  const { world, pollux } = await served();
  world.join('a1');
  const leaver = world.join('b1', { idc: 'idc-b' });
  world.run(100);
  const said = await pollux(
    'topic plan-allocation orders --consumer-group billing --leave-idc idc-b --join a2@idc-a',
  );
  assert.equal(
    said.stdout,
    lines(
      'topic:                   orders, 8 queues to read',
      'consumer group:          billing',
      'allocation rule:         2',
      'would move:              4 queues',
      'IDCs without consumers:  idc-b',
      '',
      'QUEUES PER MEMBER',
      'MEMBER  IDC    BEFORE  AFTER',
      'a1      idc-a  4       4',
      'b1      idc-b  4       -',
      'a2      idc-a  -       4',
      '',
      'OWNERS',
      'IDC    BEFORE  AFTER  MOVES  QUEUES',
      'idc-a  a1      a1     no     orders-a: 0-3',
      'idc-b  b1      a2     yes    orders-b: 0-3',
    ),
  );
  world.clients.delete(leaver);
  world.report(reportOf('b1', { sequence: 99, isLeaving: true }));
  const newcomer = world.join('a2');
  world.run(100);
  assert.deepEqual(
    newcomer.reads,
    [0, 1, 2, 3].map((queue) => `orders orders-b ${queue}`),
  );
});

test('a plan takes a bare list for Streams too, and says what is wrong', async () => {
  const { world, pollux } = await served();
  world.join('a1');
  world.run(100);
  for (const [options, exit, text] of [
    ['--consumers x@idc-a,y@idc-b', 0, /y +idc-b +- +4/],
    ['--consumers a1@idc-a,y@idc-b --consumer-group billing', 0, /a1 +idc-a +8 +4/],
    ['--consumer-group billing --leave a1', 1, /not every queue would have a reader/],
    ['--consumer-group billing --leave a9', 1, /a9 is no active member/],
    ['--join x@idc-z', 1, /unknownSite/],
    ['--consumer-group billing --strategy AVG_BY_CIRCLE', 2, /are for RocketMQ/],
    ['--leave a1', 2, /--consumer-group/],
  ] as const) {
    const said = await pollux(`topic plan-allocation orders ${options}`);
    assert.match(said.stdout + said.stderr, text);
    assert.equal(said.exit, exit, options);
  }
});

test('a plan is refused for more subscriptions than a consumer group may have', async () => {
  const { refusal, world } = await served();
  world.join('a1', { topics: ['orders', ...Array.from({ length: 99 }, (_, at) => `topic-${at}`)] });
  world.run(100);
  const join = Array.from({ length: 1_000 }, (_, at) => ({ member: `new-${at}` }));
  const body = { topic: 'orders', consumerGroup: 'billing', join };
  const error = await refusal('limitReached', '/v1/stream-allocation-plans', { body });
  assert.match(error.message, /at most 65536 .* would have 100100/);
});

test('a node lets consumers start only after 10 s without a leader, and keeps to pauses', async () => {
  const { ask, refusal, world } = await served();
  const status = world.node.status();
  const report = { body: reportOf('s1') };
  const poll = { body: { members: [{ member: 'old', idc: 'idc-a' }], consumerGroup: 'billing' } };
  const queuesOrdered = async (): Promise<number> =>
    namesOf((await ask(ENDPOINTS.clientSession, '/v1/sessions', report)).consumer?.queues ?? []).length;
  world.node.current = false;
  world.node.answer = () => refused('noLeader', 'No leader is known.');

  world.node.status = () => ({ ...status, leaderHeardMsAgo: 9_000 });
  await refusal('noLeader', '/v1/sessions', report);
  await refusal('noLeader', '/v1/allocation/orders', poll);

  world.node.status = () => ({ ...status, leaderHeardMsAgo: 10_000 });
  assert.equal(await queuesOrdered(), 8);
  const { assignments } = await ask(ENDPOINTS.allocate, '/v1/allocation/orders', poll);
  assert.equal(assignments[0]?.queues.length, 8);

  world.apply(DECLARE_BILLING);
  world.apply({ type: 'consumerGroup.pause', ...BILLING, ...AUTHOR, scope: { kind: 'group' }, reason: '' });
  assert.equal(await queuesOrdered(), 0);
  await refusal('noLeader', '/v1/allocation/orders', poll);
});
