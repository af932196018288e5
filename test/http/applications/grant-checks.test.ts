import assert from 'node:assert/strict';
import { afterEach, test } from 'node:test';
import { closeListeners } from '../listener-fixture.ts';
import { beforeNextCommit, openTeams, PAY, QUEUES, refusalOf, SHOP, succeeded } from './tier-fixture.ts';

afterEach(closeListeners);

const WITHDRAWAL = ['--remove-grant', 'payments:read:shop'];
const granting = (read: unknown) => ({ ...PAY, topics: { payments: { queues: QUEUES, grants: { read } } } });

async function withApprovedGrant() {
  const teams = await openTeams();
  const approved = await succeeded(teams.pay.approve(await teams.shop.request(SHOP)));
  assert.doesNotMatch(approved, /Add these lines/);
  return teams;
}

test('an approved grant outlasts applies, stands in the plan and the export, and ends by --remove-grant', async () => {
  const { pay, mayRead } = await withApprovedGrant();
  assert.match(
    await succeeded(pay.apply(PAY, '--detailed-exitcode')),
    /= approved grant: shop may read topic payments/,
  );
  const exported = await succeeded(pay.pollux('application', 'export', 'pay'));
  assert.match(exported, /\n# approved grant: .* --remove-grant payments:read:shop withdraws it\n$/);
  const withoutTopic = { name: 'pay', contact: 'new' };
  for (const file of [PAY, exported, granting('all'), granting(['stock']), withoutTopic, PAY]) {
    await succeeded(pay.apply(file));
    assert.equal(mayRead('shop', 'payments'), true);
  }
  const withdrawn = await succeeded(pay.apply(PAY, ...WITHDRAWAL));
  assert.match(
    withdrawn,
    /- approvedGrants\.payments\.read: shop\n.*reads of shop in payments stop.*\n1 change applied/,
  );
  assert.equal(mayRead('shop', 'payments'), false);
  assert.match(await succeeded(pay.apply(PAY, ...WITHDRAWAL)), /no approved grant payments:read:shop/);
  assert.equal((await pay.apply(PAY, '--remove-grant', 'shop')).exit, 2);
});

test('a grant that the file has listed ends when it is taken out, and no option withdraws it', async () => {
  const { pay, mayRead } = await withApprovedGrant();
  for (const read of ['all', ['shop']])
    assert.match(await refusalOf(pay.apply(granting(read), ...WITHDRAWAL)), /The file itself lets shop read/);
  assert.doesNotMatch(await succeeded(pay.apply(granting(['shop']))), /Warning|approved grant/);
  assert.match(
    await succeeded(pay.apply(PAY)),
    /the reads of shop stop .* SDK or a gateway\. Grants do not bind stock clients/,
  );
  assert.equal(mayRead('shop', 'payments'), false);
});

test("a grant that is approved during the owner's apply stays", async () => {
  const { node, pay, shop, mayRead } = await openTeams();
  const id = await shop.request(SHOP);
  beforeNextCommit(node, () => pay.approve(id));
  await succeeded(pay.apply({ ...PAY, contact: 'new' }));
  assert.equal(mayRead('shop', 'payments'), true);
});

test('`read: [all]` gets a warning at every apply, and its correction is a change', async () => {
  const { pay, mayRead } = await openTeams();
  await succeeded(pay.apply(granting(['all'])));
  assert.match(
    await succeeded(pay.apply(granting(['all']))),
    /Warning: .*`read: all` without brackets\.\nnothing to change/,
  );
  assert.match(await succeeded(pay.apply(granting('all'))), /grants\.read: \[all\] -> all/);
  assert.equal(mayRead('shop', 'payments'), true);
});

test('a grant to an unknown application gets a warning with its likely cause', async () => {
  const { admin, pay } = await openTeams();
  await succeeded(admin.apply({ name: 'bank', cluster: 'live' }));
  const output = await succeeded(pay.apply(granting(['stock', 'Stock', 'bank', 'later'])));
  assert.equal(output.match(/Warning/g)?.length, 3);
  assert.match(output, /"Stock".*Did you mean stock\?\n.*does not reach live\/bank.*\n.*"later"/);
});

test('the list of unowned topics shows their stock producers only to operators', async () => {
  const { node, admin, user, views } = await openTeams();
  // Without a current state, the node does not ask the leader for the SDK's producers.
  node.isCurrent = () => false;
  const writers = new Map([['old-live', ['10.1.0.7']]]);
  views.set('inventory', { consumerGroups: [], undeclaredTopics: [], problems: [], writers });
  const line = ['application', 'unowned', '--cluster', 'live'];
  assert.match(await succeeded(admin.pollux(...line)), /10\.1\.0\.7/);
  assert.doesNotMatch(await succeeded(user('rita', [], 'reader').pollux(...line)), /10\.1\.0\.7/);
});
