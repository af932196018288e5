/**
 * A team searches the console for the messages about a customer's order, by an order number that occurs only
 * in their bodies.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Producer } from '../../src/sdk/index.ts';
import { reads, startBrowser, textOf } from '../support/browser.ts';
import { signedInUser } from '../support/console-user.ts';
import { eventually } from '../support/eventually.ts';
import { prepareGround, taken } from '../support/ground.ts';
import { long } from '../support/long.ts';
import { addTeam, headOf, tokenOf } from './teams.ts';

test('only the owner finds an order by its body, and cancels its reminder', long('governance'), async (t) => {
  const ground = await prepareGround({ layout: [{ group: 'orders-a', sites: ['idc-a', 'idc-b'] }] });
  t.after(() => ground.close());
  const { admin, tier } = ground;
  const application = { ...headOf('shop'), topics: [{ name: 'paid', queues: { 'orders-a': 2 } }] };
  taken(await admin.call('applicationApply', { body: { application } }), 'the apply');
  await Promise.all([addTeam(ground, 'shop'), addTeam(ground, 'spy')]);
  const producer = new Producer({ nodes: tier.urls, idc: 'idc-a' });
  t.after(() => producer.close());
  for (const message of [{ id: 'payment' }, { id: 'reminder', delayMs: 86_400_000 }])
    assert.equal((await producer.send('paid', { ...message, body: '{"order":4711}' })).kind, 'acknowledged');
  const browser = await startBrowser();
  t.after(() => browser.close());
  const userOf = (team: string) => signedInUser(browser, `${tier.urls[0]}/`, tokenOf(team));

  const spy = await userOf('spy');
  await spy.visit('#/messages?text=4711&bodies=yes&topic=paid', /No such message.*only ids were compared/);
  await spy.visit('#/messages?topic=paid&minutes=delayed', 'reminder');
  await spy.click('Cancel it…');
  await spy.click('Remove the message');
  await reads(spy.dialog, /scope/);
  await spy.page.close();

  const owner = await userOf('shop');
  await owner.visit('#/messages?text=4711&topic=paid', /No such message.*Bodies were not searched/);
  await owner.field('Look in').selectOption('Bodies too');
  await owner.click('Find');
  await reads(owner.main, /2 found.*reminder.*payment/);
  await owner.check();

  await owner.visit('#/topics/default/paid', 'until they are 10m old');
  await eventually('the page says what a day would cost', async () => {
    await producer.send('paid', { body: 'another order' });
    return /a day of messages would take about \d/.test(await textOf(owner.main));
  });
  await owner.check();
  await owner.main.getByRole('link', { name: 'List the delayed' }).click();
  await owner.click('Cancel it…');
  await owner.confirm('Remove the message', 'message cancel reminder', 'The message is cancelled.');
  await reads(owner.main, 'No such delayed message');
});
