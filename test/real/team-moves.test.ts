/** A team changes its own topic under the SDK, and learns from the command line and the console what that has cost. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Consumer, Producer } from '../../src/sdk/index.ts';
import { reads, startBrowser } from '../support/browser.ts';
import { signedInUser } from '../support/console-user.ts';
import { eventually } from '../support/eventually.ts';
import { prepareGround } from '../support/ground.ts';
import { long } from '../support/long.ts';
import { addTeam } from './teams.ts';

const SEND_EVERY_MS = 500;

const fileWith = (queues: number) => ({
  topics: {
    stock: { queues: { east: queues }, order: true, retention: { keepAcknowledged: '8d' } },
    local: { queues: { east: 1 }, near: 'strict' },
  },
  consumerGroups: { picker: { topics: ['stock'] }, counter: { topics: ['local'] } },
});

test('failing sends, deleted messages and the way back', long('governance'), async (t) => {
  const ground = await prepareGround({
    layout: [
      { group: 'east', sites: ['idc-a', 'idc-b'] },
      { group: 'west', sites: ['idc-a', 'idc-b'] },
    ],
    tier: { configuration: { access: { enforceGrants: true } } },
  });
  const shop = await addTeam(ground, 'shop');
  const said = async (running: ReturnType<typeof shop.pollux>): Promise<string> => {
    const { code, stdout, stderr } = await running;
    assert.equal(code, 0, stdout + stderr);
    return stderr + stdout;
  };
  await said(shop.apply(fileWith(4)));
  const client = {
    nodes: ground.tier.urls,
    token: shop.token,
    application: 'shop',
    onEvent: () => undefined,
  };
  const producer = new Producer({ ...client, idc: 'idc-a' });
  // The topic `local` is `near: strict`, and has no queue in this producer's IDC.
  const stranded = new Producer({ ...client, idc: 'idc-b', sendTimeoutMs: 1_000 });
  const sending = setInterval(() => void stranded.send('local', { body: 'lost' }), SEND_EVERY_MS);
  const reader = { ...client, idc: 'idc-a', handler: () => undefined };
  const consumers = [
    new Consumer({ ...reader, topic: 'stock', consumerGroup: 'picker' }),
    new Consumer({ ...reader, topic: 'local', consumerGroup: 'counter' }),
  ];
  t.after(async () => {
    clearInterval(sending);
    await Promise.all([producer, stranded, ...consumers].map((one) => one.close()));
    await ground.close();
  });
  for (const consumer of consumers) consumer.start();

  const orders = Array.from({ length: 40 }, (_, number) => ({ key: `order-${number}`, body: 'paid' }));
  const outcomes = await producer.sendBatch('stock', orders);
  const doomed = orders.filter((_, at) => outcomes[at]?.kind === 'acknowledged' && outcomes[at].queue >= 2);
  assert.match(await said(shop.apply(fileWith(2))), new RegExp(`deletes the ${doomed.length} messages`));
  await eventually('the change ends', async () => {
    const answer = await ground.admin.call('queueChangeGet', { parameters: { topic: 'stock' }, query: {} });
    return answer.ok && answer.value.change === null;
  });
  const { stdout, stderr } = await shop.pollux('message', 'find', doomed[0]?.key ?? '', '--topic', 'stock');
  assert.match(stdout + stderr, /stock is complete only since/);
  assert.doesNotMatch(stdout + stderr, /removed nothing/);

  assert.match(await said(shop.pollux('topic', 'move', 'stock', '--to', 'west')), /queues:\n +west: 2/);
  await said(shop.pollux('topic', 'move', 'stock', '--to', 'east'));

  await eventually('the owner is alerted', async () => {
    const answer = await ground.admin.call('alertList', { query: {} });
    return (
      answer.ok && answer.value.alerts.some((one) => one.name === 'sendsFail' && one.owner === 'team-shop')
    );
  });
  assert.match(await said(shop.pollux('flows', 'local')), /^warning: Sends to topic local have been failing/);
  const browser = await startBrowser();
  t.after(() => browser.close());
  const user = await signedInUser(browser, `${ground.tier.urls[0]}/`, shop.token);
  await user.visit('#/topics/default/local', /Sends to this topic keep failing.*noWritableGroup.*Keeping up/);
  await user.check();
  await user.visit('#/topics/default/stock', 'stock is complete only since');

  await said(shop.pollux('consumer-group', 'pause', 'counter', '--reason', 'for the test'));
  await consumers[0]?.close();
  await producer.sendBatch('stock', orders);
  await user.visit('#/applications', 'picker is 40 behind in stock');
  await reads(user.main, 'Sends fail');
});
