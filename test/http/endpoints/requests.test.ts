/**
 * Tests who may approve or decline a request, and the effects of the decision. Repeated and outdated requests
 * are tested in `../applications/stored-request.test.ts`.
 */
import assert from 'node:assert/strict';
import { afterEach, test } from 'node:test';
import { accepted } from '../../../src/core/primitives/refusal.ts';
import {
  beforeNextCommit,
  openTeams,
  QUEUES,
  refusalOf,
  SHOP,
  succeeded,
} from '../applications/tier-fixture.ts';
import { closeListeners } from '../listener-fixture.ts';

afterEach(closeListeners);

const WITH_TOPIC = { name: 'shop', topics: { carts: { queues: QUEUES } } };
const declining = (id: string) => ['application', 'requests', 'decline', id, '--reason', 'not now'];

test("only the topic's owner or an operator approves its use, and only once", async () => {
  const { shop, pay, stock, user, mayRead } = await openTeams();
  const id = await shop.request(SHOP);
  const others = [
    shop,
    stock,
    user('program', ['default/pay'], 'client'),
    user('scoped', ['default/pay'], 'operator'),
  ];
  for (const other of others) assert.match(await refusalOf(other.approve(id)), /notPermitted/);
  assert.equal(mayRead('shop', 'payments'), false);
  assert.match(await succeeded(user('olga', [], 'operator').approve(id)), /approved and applied/);
  assert.equal(mayRead('shop', 'payments'), true);
  assert.match(await refusalOf(pay.approve(id)), /was approved/);
});

test('the owner or the requester declines a request, and a third team cannot', async () => {
  const { node, shop, pay, stock } = await openTeams();
  for (const decider of [pay, shop]) {
    const id = await shop.request(SHOP);
    assert.match(await refusalOf(stock.pollux(...declining(id))), /notPermitted/);
    assert.match(await succeeded(decider.pollux(...declining(id))), /is declined/);
    assert.match(await refusalOf(pay.approve(id)), /was declined.*not now/);
  }
  assert.equal(node.store.applications.has('default/shop'), false);
});

test('the reasons for a request and for its decision stay text on the command line', async () => {
  const { shop, pay } = await openTeams();
  const text = '\u001b[31m\r\nFORGED\u202e';
  const escaped = String.raw`\u001b[31m\r\nFORGED\u202e`;
  const id = await shop.request(SHOP, `asked${text}`);
  const open = await succeeded(pay.pollux('application', 'requests'));
  assert.ok(open.includes(`asked${escaped}`), open);
  await succeeded(pay.pollux('application', 'requests', 'decline', id, '--reason', `declined${text}`));
  const decided = await succeeded(shop.pollux('application', 'requests'));
  assert.ok(decided.includes(`declined${escaped}`), decided);
  const refusal = await refusalOf(pay.approve(id));
  assert.ok(refusal.includes(`declined${escaped}`), refusal);
});

test("after `application require --approval`, an owner's new topic waits for an operator", async () => {
  const { node, admin, shop, user } = await openTeams();
  await succeeded(admin.pollux('application', 'require', '--approval', '--force'));
  assert.match(await refusalOf(shop.apply(WITH_TOPIC)), /consent of an operator to create topic carts/);
  const id = await shop.request(WITH_TOPIC);
  for (const owner of [shop, user('every-owner', ['*'])])
    assert.match(await refusalOf(owner.approve(id)), /notPermitted/);
  assert.equal(node.store.topics.has('default/carts'), false);
  await succeeded(admin.approve(id));
  assert.equal(node.store.topics.has('default/carts'), true);
  await succeeded(shop.apply({ ...WITH_TOPIC, class: 'S2' }));
});

test('a topic whose name exists on the brokers needs an operator, and so does one that cannot be checked', async () => {
  const { shop, views } = await openTeams();
  views.set('existingTopics', accepted(['carts']));
  assert.match(await refusalOf(shop.apply(WITH_TOPIC)), /consent of an operator to take over/);
  views.delete('existingTopics');
  assert.match((await shop.apply(WITH_TOPIC)).stderr, /not known whether these names exist/);
});

test('an approval applies nothing if the plan is no longer the one that the request shows', async () => {
  const { shop, pay, mayRead } = await openTeams();
  const id = await shop.request(SHOP);
  await succeeded(shop.apply({ name: 'shop', class: 'S1' }));
  assert.match(await refusalOf(pay.approve(id)), /has changed: .*class of application shop from S1 to S3/);
  assert.equal(mayRead('shop', 'payments'), false);
});

test('an expired request cannot be approved', async () => {
  const { node, shop, pay, requests } = await openTeams();
  const id = await shop.request(SHOP);
  for (const [key, request] of node.store.requests)
    node.store.requests.set(key, { ...request, expiresWallMs: request.wallMs });
  assert.match(await refusalOf(pay.approve(id)), /expired/);
  assert.equal((await requests())[0]?.state, 'expired');
});

test('a request that is withdrawn during its approval is not applied', async () => {
  const { node, shop, pay } = await openTeams();
  const id = await shop.request(SHOP);
  beforeNextCommit(node, () => succeeded(shop.pollux(...declining(id))));
  assert.match(await refusalOf(pay.approve(id)), /was declined/);
  assert.equal(node.store.applications.has('default/shop'), false);
});

test('two owners who approve at the same moment leave no request that waits for nobody', async () => {
  const { node, shop, pay, stock, mayRead } = await openTeams();
  const id = await shop.request({ ...SHOP, writesTo: ['goods'] });
  beforeNextCommit(node, () => succeeded(stock.approve(id)));
  assert.match(await refusalOf(pay.approve(id)), /have just changed.*next: 'pollux application requests'/s);
  assert.match(await succeeded(pay.approve(id)), /approved and applied/);
  assert.equal(mayRead('shop', 'payments'), true);
});
