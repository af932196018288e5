import assert from 'node:assert/strict';
import { afterEach, test } from 'node:test';
import type { ClientRow } from '../../../src/core/leader/session-requests.ts';
import { accepted } from '../../../src/core/primitives/refusal.ts';
import { runLine, type Said } from '../../cli/run-against.ts';
import { fileOf, openShop } from '../applications/move-fixture.ts';
import { refusalOf, succeeded } from '../applications/tier-fixture.ts';
import { TOKEN } from '../fake-node.ts';
import { closeListeners } from '../listener-fixture.ts';

afterEach(closeListeners);

const clientOf = (application: string, more: Partial<ClientRow>): ClientRow => ({
  cluster: 'default',
  session: application,
  application,
  version: '0.5.0',
  idc: 'idc-a',
  topics: ['stock'],
  heardMsAgo: 0,
  measures: null,
  perSecond: null,
  problems: [],
  consumer: null,
  ...more,
});

const warningsIn = ({ stdout, stderr }: Said): string[] =>
  (stdout + stderr).split('\n').filter((line) => /^ *warning:/i.test(line));

test('a plan counts the kept messages that a change deletes, and is silent where it deletes none', async () => {
  const kept = { retention: { keepAcknowledged: '8d' } };
  const { shop, backlogs, plan } = await openShop(kept);
  const planWith = async (queues: number, stock: object = kept) =>
    warningsIn(await shop.apply(fileOf({ ...stock, queues: { 'orders-a': queues } }), '--plan')).join();
  assert.match(await planWith(2), /deletes the 430 messages in the old queues .*keepAcknowledged is 8d/);
  assert.match(warningsIn(await plan('events')).join(), /deletes the 433 messages/);
  assert.equal(await planWith(8), '');
  assert.equal(await planWith(2, { retention: { keepAcknowledged: '0s' } }), '');
  backlogs.pop();
  assert.match(await planWith(2), /deletes the messages .* could not be counted/);
});

test('the plan of a move names the clients that cannot follow, and no others', async () => {
  const { shop, url, clients, plan } = await openShop({ retention: { keepAcknowledged: '0s' } });
  const ofClients = async () => warningsIn(await plan('events')).filter((line) => /clients/.test(line));
  clients.push(
    clientOf('ready', { lacksPackages: ['rocketmq'] }),
    clientOf('elsewhere', { lacksPackages: ['kafka'], topics: ['orders'] }),
  );
  assert.deepEqual(await ofClients(), []);
  clients.push(
    clientOf('bundled', { lacksPackages: ['kafka'] }),
    clientOf('released', { version: '0.4.0' }),
    clientOf('ancient', { version: '0.1.0' }),
  );
  const [tooOld, lacking, unknown, ...more] = await ofClients();
  assert.match(tooOld ?? '', /too old to follow the move: producer ancient \(0.1.0\)\./);
  assert.match(lacking ?? '', /cannot load the package @platformatic\/kafka: producer bundled \(0.5.0\)\./);
  assert.match(unknown ?? '', /have not reported whether .*: producer released \(0.4.0\)\./);
  assert.deepEqual(more, []);
  const ofFile = await succeeded(shop.apply(fileOf({ queues: { events: 4 } }), '--plan'));
  assert.match(ofFile, /Warning: .* producer bundled/);

  const atTerminal = { env: { POLLUX_NODES: url, POLLUX_TOKEN: TOKEN }, isTTY: true, typed: 'n' };
  const declined = await refusalOf(runLine(['topic', 'move', 'stock', '--to', 'events'], atTerminal));
  assert.match(declined, /not confirmed; nothing was changed/);
});

test('stock consumers are named where a move leaves them behind, and where they ignore a limit', async () => {
  const { shop, views, move, plan } = await openShop();
  await move('events');
  const consumerGroups = { picker: { topics: ['stock'], limits: { perSecond: 2 } } };
  const planLimit = async () =>
    warningsIn(await shop.apply(fileOf({ queues: { events: 4 } }, { consumerGroups }), '--plan')).join();
  views.set('flowList', { flows: [{ consumerGroup: 'picker' }], leftOff: 0 });
  views.set('consumerDetails', accepted({ members: [], problems: ['no answer'] }));
  assert.match(warningsIn(await plan('orders-a')).join(), /have not listed the members/);
  views.set('consumerDetails', accepted({ members: [], problems: [] }));
  assert.doesNotMatch(warningsIn(await plan('orders-a')).join(), /stock consumers/);
  assert.equal(await planLimit(), '');
  views.set('consumerDetails', accepted({ members: [{ member: 'java-1' }], problems: [] }));
  assert.match(await planLimit(), /stock consumers of group picker ignore its limits.perSecond: java-1/);
  assert.match(warningsIn(await plan('orders-a')).join(), /stay on the old brokers.*: java-1 of picker/);
});

test('a keepAcknowledged that Kafka ignores is warned of at the move, and for as long as the file has it', async () => {
  const kept = { retention: { keepAcknowledged: '8d' } };
  const ignored = /keepAcknowledged of topic stock has no effect on events.*retention\.ms/;
  const { shop, move, plan } = await openShop(kept);
  assert.match(warningsIn(await plan('events')).join(), ignored);
  await move('events');
  const output = await succeeded(shop.apply(fileOf({ ...kept, queues: { events: 4 } })));
  assert.match(output, ignored);
  assert.match(output, /nothing to change/);
  assert.deepEqual(warningsIn(await shop.apply(fileOf({ queues: { events: 4 } }))), []);
});

test('a plan prints a note once for all its topics, and none that does not apply', async () => {
  const { admin } = await openShop();
  const fileWith = (queues: number) => ({
    name: 'pay',
    class: 'S1',
    topics: Object.fromEntries(['a', 'b', 'c'].map((name) => [name, { queues: { 'orders-b': queues } }])),
  });
  const created = await succeeded(admin.apply(fileWith(1)));
  assert.match(created, /for the topics a, b, c:\n +Handled messages are kept/);
  assert.equal(created.match(/Handled messages/g)?.length, 1);
  assert.doesNotMatch(
    await succeeded(admin.apply(fileWith(2), '--plan')),
    /Handled messages|old queue|Warning/,
  );
});
