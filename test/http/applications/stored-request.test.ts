import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { afterEach, test } from 'node:test';
import { must, TOKEN } from '../fake-node.ts';
import { closeListeners } from '../listener-fixture.ts';
import { beforeNextCommit, openTeams, QUEUES, refusalOf, SHOP, succeeded } from './tier-fixture.ts';

afterEach(closeListeners);

const ASKS_BOTH = { ...SHOP, writesTo: ['goods'] };
const hook = (path: string): string => `https://chat.example.com/${path}`;

test('a repeated apply keeps its request and the approvals, although notes and the reason differ', async () => {
  const { shop, pay, stock, views, mayRead } = await openTeams();
  await succeeded(shop.apply({ name: 'shop', webhook: hook('a') }));
  const file = {
    name: 'shop',
    webhook: hook('a'),
    consumerGroups: { mailer: { topics: ['payments', 'goods'] } },
  };
  const id = await shop.request(file, 'run 1');
  assert.match(await succeeded(pay.approve(id)), /your part is approved/);
  assert.equal(mayRead('shop', 'payments'), false);
  views.set('webhookObjection', 'its host is unknown');
  const repeated = await succeeded(shop.apply(file, '--request', 'run 2'));
  assert.match(repeated, new RegExp(`its host is unknown.*approved by pay.*left as request ${id}`, 's'));
  assert.match(await succeeded(stock.approve(id)), /approved and applied/);
  assert.equal(mayRead('shop', 'payments'), true);
});

test('a file that differs only in the secret of its webhook is a new request', async () => {
  const { shop } = await openTeams();
  const first = await shop.request({ ...SHOP, webhook: hook('first') });
  assert.notEqual(await shop.request({ ...SHOP, webhook: hook('second') }), first);
});

for (const release of ['this release', 'an older release'])
  test(`a request of ${release} does not bring back a webhook that was replaced meanwhile`, async () => {
    const { node, shop, pay } = await openTeams();
    await succeeded(shop.apply({ name: 'shop', webhook: hook('old') }));
    const id = await shop.request({ ...SHOP, webhook: hook('first') });
    if (release === 'an older release')
      for (const [key, request] of node.store.requests) {
        const apply = JSON.stringify({ ...JSON.parse(request.apply ?? ''), webhookDigest: undefined });
        node.store.requests.set(key, { ...request, apply });
      }
    await succeeded(shop.apply({ name: 'shop', webhook: hook('second') }));
    assert.match(await refusalOf(pay.approve(id)), /has changed: it would replace a newer webhook of shop/);
    assert.equal(node.store.applications.get('default/shop')?.webhook, hook('second'));
  });

test("a request for another cluster's topic is refused, because the grant would go to a namesake", async () => {
  const { admin, requests } = await openTeams();
  const bank = (grants: object) => ({
    name: 'bank',
    cluster: 'live',
    topics: { cards: { queues: { 'live-a': 1 }, grants } },
  });
  await succeeded(admin.apply(bank({})));
  const file = { name: 'billing', cluster: 'test', writesTo: ['cards'] };
  assert.match(
    await refusalOf(admin.apply(file, '--request', 'needed')),
    /live\/bank.*its own cluster.*: writesTo/s,
  );
  assert.deepEqual(await requests(), []);
  await succeeded(admin.apply(bank({ write: 'all' })));
  await succeeded(admin.apply(file));
});

for (const verb of ['revoke', 'rotate'] as const)
  test(`token ${verb} ends the requests and the approvals of that token, and no others`, async () => {
    const { node, shop, pay, stock, user, requests } = await openTeams();
    const ofShop = await shop.request(SHOP);
    const ofAudit = await user('audit').request({ ...ASKS_BOTH, name: 'audit' });
    await succeeded(stock.approve(ofAudit));
    for (const id of ['shop', 'stock']) {
      const change = { id, by: { id: 'token-1', sha256: hash('sha256', TOKEN) }, wallMs: 1 };
      must(
        node.apply(
          verb === 'revoke'
            ? { type: 'token.revoke', ...change }
            : { type: 'token.rotate', ...change, sha256: `new-${id}` },
        ),
      );
    }
    assert.match(
      await refusalOf(pay.approve(ofShop)),
      /was declined .*the token shop was revoked or rotated/,
    );
    assert.match(await succeeded(pay.approve(ofAudit)), /goods: needs the owner of default\/stock/);
    assert.deepEqual(
      (await requests()).map(({ state }) => state),
      ['open', 'declined'],
    );
  });

test('a token that is revoked during its plan leaves no request', async () => {
  const { node, admin, shop, requests } = await openTeams();
  beforeNextCommit(node, () => admin.pollux('tier', 'token', 'revoke', 'shop'));
  assert.match(await refusalOf(shop.apply(SHOP, '--request', 'needed')), /revoked or rotated meanwhile/);
  assert.deepEqual(await requests(), []);
});

test("a revoked token's request that an earlier release has left open is not approved", async () => {
  const { node, admin, shop, pay } = await openTeams();
  const id = await shop.request(SHOP);
  const open = new Map(node.store.requests);
  await succeeded(admin.pollux('tier', 'token', 'revoke', 'shop'));
  for (const [key, request] of open) node.store.requests.set(key, request);
  assert.match(await refusalOf(pay.approve(id)), /the token shop was revoked or rotated after/);
});

test('an approval whose apply is refused is not spent', async () => {
  const { node, admin, shop, pay, mayRead } = await openTeams();
  const id = await shop.request({ ...SHOP, topics: { carts: { queues: QUEUES } } });
  beforeNextCommit(node, () => admin.pollux('consumer-group', 'add', 'mailer'));
  assert.match(await refusalOf(pay.approve(id)), /mailer exists already/);
  assert.equal(mayRead('shop', 'payments'), false);
  assert.equal(node.store.topics.has('default/carts'), false);
  await succeeded(admin.pollux('consumer-group', 'remove', 'mailer'));
  assert.match(await succeeded(pay.approve(id)), /approved and applied/);
});

test('the plan refuses a request that is too large to be stored', async () => {
  const { shop } = await openTeams();
  const topic = { queues: QUEUES, labels: { note: 'x'.repeat(100) } };
  const topics = Object.fromEntries(Array.from({ length: 200 }, (_, number) => [`t${number}`, topic]));
  assert.match(
    await refusalOf(shop.apply({ ...SHOP, topics }, '--request', 'needed', '--plan')),
    /fewer changes/,
  );
});
