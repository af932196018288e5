/** Tests how a team is informed when a topic's owner withdraws the team's grant to read that topic. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Consumer, Producer } from '../../src/sdk/index.ts';
import { reads, startBrowser } from '../support/browser.ts';
import { signedInUser } from '../support/console-user.ts';
import { eventually } from '../support/eventually.ts';
import { prepareGround, taken } from '../support/ground.ts';
import { long } from '../support/long.ts';
import { headOf } from './teams.ts';

test(
  'a lost grant is an alert and the cause of the backlog, until the team gives the topic up',
  long('governance'),
  async (t) => {
    const ground = await prepareGround({
      layout: [{ group: 'orders-a', sites: ['idc-a', 'idc-b'] }],
      tier: { configuration: { access: { enforceGrants: true } } },
    });
    const { admin, tier } = ground;
    const client = { nodes: tier.urls, token: tier.token, idc: 'idc-a', onEvent: () => undefined };
    const producer = new Producer(client);
    const consumer = new Consumer({
      ...client,
      topic: 'paid',
      consumerGroup: 'ledger',
      handler: () => assert.fail('fails on purpose'),
    });
    t.after(() => Promise.all([producer.close(), consumer.close()]).finally(() => ground.close()));
    const apply = async (name: string, rest: object) =>
      taken(
        await admin.call('applicationApply', { body: { application: { ...headOf(name), ...rest } } }),
        name,
      );
    const grantTo = (read: string[]) =>
      apply('shop', { topics: [{ name: 'paid', queues: { 'orders-a': 2 }, grants: { read } }] });
    const subscribeTo = (topics: string[]) =>
      apply('audit', {
        consumerGroups: [{ name: 'ledger', topics, retry: { maxAttempts: 1 }, bounds: { deadLetters: 0 } }],
      });
    const ownersTold = async (wanted: string) =>
      taken(await admin.call('alertList', { query: {} }), 'the alerts')
        .alerts.filter(({ name }) => name === wanted)
        .map(({ subject }) => subject?.application)
        .join();
    await grantTo(['audit']);
    await subscribeTo(['paid']);
    consumer.start();
    assert.equal((await producer.send('paid', { body: 'first' })).kind, 'acknowledged');
    await eventually('the group has read', async () => (await ownersTold('deadLettersFound')) === 'audit');
    assert.equal(await ownersTold('grantLost'), '');

    await grantTo([]);
    await eventually('its owner is told', async () => (await ownersTold('grantLost')) === 'audit');
    await eventually('the grant is the cause', async () => {
      await producer.send('paid', { body: 'later' });
      const flow = await admin.call('flowGet', { query: { topic: 'paid', consumerGroup: 'ledger' } });
      return taken(flow, 'the flow').causeText.startsWith('no grant');
    });
    const browser = await startBrowser();
    t.after(() => browser.close());
    const user = await signedInUser(browser, `${tier.urls[0]}/`, tier.token);
    await user.visit('#/consumers', 'No grant to read the topic');
    await user.check();
    await user.visit('#/alerts', 'grantLost on audit');
    await user.check();
    await reads(user.main, 'pollux topic dead-letters list paid ledger Copy');
    await user.main.getByRole('link', { name: 'dead letters of ledger' }).click();
    await reads(user.main, 'fails on purpose');
    await user.page.close();

    await subscribeTo([]);
    await eventually('the alert is cleared', async () => (await ownersTold('grantLost')) === '');
  },
);
