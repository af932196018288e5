/** A consumer group whose handler fails, as the command line and the console show it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Consumer, Producer } from '../../src/sdk/index.ts';
import { runLine } from '../cli/run-against.ts';
import { startBrowser } from '../support/browser.ts';
import { signedInUser } from '../support/console-user.ts';
import { eventually } from '../support/eventually.ts';
import { prepareGround, taken } from '../support/ground.ts';
import { headOf } from './teams.ts';

test('a group that fails every message once is not shown as keeping up', async (t) => {
  const ground = await prepareGround({ layout: [{ group: 'orders-a', sites: ['idc-a', 'idc-b'] }] });
  const { admin, tier } = ground;
  const client = { nodes: tier.urls, token: tier.token, idc: 'idc-a', onEvent: () => undefined };
  const producer = new Producer(client);
  const consumer = new Consumer({
    ...client,
    topic: 'paid',
    consumerGroup: 'ledger',
    handler: ({ attempt }) => assert.ok(attempt > 1, 'fails on purpose'),
  });
  let sending: NodeJS.Timeout | undefined;
  t.after(async () => {
    clearInterval(sending);
    await Promise.all([producer.close(), consumer.close()]).finally(() => ground.close());
  });
  const application = {
    ...headOf('shop'),
    topics: [{ name: 'paid', queues: { 'orders-a': 2 } }],
    consumerGroups: [{ name: 'ledger', topics: ['paid'] }],
  };
  taken(await admin.call('applicationApply', { body: { application } }), 'the application');
  consumer.start();
  sending = setInterval(() => void producer.send('paid', { body: 'order' }), 200);

  const env = { POLLUX_NODES: tier.urls.join(), POLLUX_TOKEN: tier.token };
  await eventually('the retries are the cause', async () => {
    const { stdout } = await runLine(['flows', 'paid', '--consumer-group', 'ledger'], { env });
    assert.match(stdout, /cause: +retrying failed messages.*retries: +\d+ % of attempts fail/s);
    return true;
  });
  const browser = await startBrowser();
  t.after(() => browser.close());
  const user = await signedInUser(browser, `${tier.urls[0]}/`, tier.token);
  await user.visit('#/consumers', 'Retrying failed messages');
  await user.visit(
    '#/consumers/default/paid/ledger',
    /Retrying failed messages.*Failed attempts [\d.]+\/s \d+ % of attempts fail/,
  );
  await user.check();
});
