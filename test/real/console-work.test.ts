/**
 * Tests a team's daily work in the console, with a real browser and topics on Redis Streams. The owner opens
 * the console at the witness node, which does not handle messages itself.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, type TestContext, test } from 'node:test';
import type { Browser } from 'playwright-core';
import { Consumer, Producer } from '../../src/sdk/index.ts';
import { reads, startBrowser, textOf } from '../support/browser.ts';
import { type ConsoleUser, signedInUser } from '../support/console-user.ts';
import { eventually } from '../support/eventually.ts';
import { type Ground, operate, prepareGround, TWO_GROUPS, taken } from '../support/ground.ts';
import { long } from '../support/long.ts';

const FLOW = '#/consumers/default/carts/cart-mailer';
const TOPIC = '#/topics/default/carts';

let ground: Ground;
let browser: Browser;
let owner: ConsoleUser;
let producer: Producer;
let consumer: Consumer;
const handled: string[] = [];
let isRepaired = false;

async function userWith(name: string, role: string): Promise<ConsoleUser> {
  const file = join(ground.tier.directory, `${name}.token`);
  await operate(ground, `tier token add ${name} --role ${role} --out ${file}`);
  return signedInUser(browser, ground.tier.nodes[2].httpUrl, readFileSync(file, 'utf8').trim());
}

const declared = async (application: string) =>
  taken(await ground.admin.call('applicationGet', { parameters: { application } }), application).declaration;
const times = (body: string): number => handled.filter((one) => one === body).length;

async function send(...bodies: string[]): Promise<void> {
  for (const body of bodies)
    assert.equal((await producer.send('carts', { body, key: 'k' })).kind, 'acknowledged');
}

async function fill({ field }: ConsoleUser, texts: Record<string, string>): Promise<void> {
  for (const [label, text] of Object.entries(texts)) await field(label).fill(text);
}

/**
 * The accessibility check is a long test, because axe-core is slow. `console.test.ts` already runs axe-core
 * in `--all`.
 */
const checkPage = (t: TestContext) =>
  t.test('the page has no barrier, and fits a phone', long('operations'), () => owner.check());

before(async () => {
  browser = await startBrowser();
  ground = await prepareGround({
    layout: TWO_GROUPS,
    tier: { configuration: { access: { enforceGrants: true } } },
  });
  // An owner cannot create a consumer group until the tier knows which consumer groups exist on the brokers.
  await eventually(
    'the brokers are sampled',
    async () =>
      taken(await ground.admin.call('unownedList', { query: {} }), 'the inventory').problems.length === 0,
  );
  owner = await userWith('ann', 'owner --scope shop');
  const client = { nodes: ground.tier.urls, idc: 'idc-a', application: 'shop', onEvent: () => undefined };
  producer = new Producer(client);
  consumer = new Consumer({
    ...client,
    topic: 'carts',
    consumerGroup: 'cart-mailer',
    handler: ({ body }) => {
      if (!isRepaired && String(body).startsWith('poison')) throw new Error('no such customer');
      handled.push(String(body));
    },
  });
});
after(async () => {
  await Promise.all([browser?.close(), producer?.close(), consumer?.close()]);
  await ground?.close();
});

test("an owner starts on the team's side, stays signed in, and applies the form", async (t) => {
  const { page, main, click, field } = owner;
  const open = (section: string) => page.locator('summary', { hasText: section }).last().click();
  await reads(main, 'No application is declared yet');
  await page.reload();
  await page.getByRole('link', { name: 'New application' }).click();
  await fill(owner, { Name: 'shop', Owner: 'team-shop', Contact: '#shop' });
  await click('Add a topic');
  await field('Add queues on').selectOption('orders-a');
  await field('Order').selectOption('true');
  for (const section of ['Retention', 'Limits', 'Grants']) await open(section);
  await fill(owner, { Name: 'carts', 'Max age': '2d', 'Per second': '500', Write: 'web' });
  await click('Add a consumer group');
  await open('Retry');
  await fill(owner, { Name: 'cart-mailer', Topics: 'carts', 'Max attempts': '1' });
  await field('When ordered').selectOption('putAside');
  await reads(main, 'Create consumer group');
  await checkPage(t);
  await click('Apply…');
  await owner.confirm('Apply', /Create topic carts.*pollux apply shop.yaml/, 'Applied.');
  const {
    topics: [topic],
    consumerGroups: [group],
  } = await declared('shop');
  assert.deepEqual(
    [
      topic?.queues,
      topic?.order,
      topic?.retention?.maxAgeMs,
      topic?.limits,
      topic?.grants,
      group?.retry?.maxAttempts,
    ],
    [{ 'orders-a': 4 }, true, 172_800_000, { perSecond: 500 }, { write: ['web'] }, 1],
  );
  consumer.start();
});

test('a topic shows its newest messages and its users, takes a test message, and stops its writes', async (t) => {
  const { main, click, confirm } = owner;
  await owner.visit(TOPIC, 'Writing is granted to web');
  await click('Watch the newest');
  await send('first');
  await reads(main, /first.*shop idc-a 1.*cart-mailer/);
  await click('Send a test message…');
  await fill(owner, { Body: '<b>größe</b>', Key: 'k' });
  await confirm('Send', 'pollux topic send carts "<b>größe</b>" --key k', 'is stored in queue');
  await reads(main, '<b>größe</b>');
  await eventually('it is handled', () => times('<b>größe</b>') === 1);
  await click('Stop its writes…');
  await confirm('Stop the writes', 'stop-writes carts --for 5m', 'The stop is set');
  const outcome = async () => (await producer.send('carts', { body: 'try', key: 'k' })).kind;
  await eventually('sends are refused', async () => (await outcome()) === 'refused');
  await checkPage(t);
  await click('Resume its writes…');
  await confirm('Resume the writes', 'resume-writes carts', 'The stop has ended');
  await eventually('sends are taken', async () => (await outcome()) === 'acknowledged');
});

test(
  'a message whose answer is lost goes to no second node, and its outcome is shown as unknown',
  long('operations'),
  async () => {
    const user = await userWith('bob-of-shop', 'owner --scope shop');
    let stored = 0;
    await user.page.route('**/test-messages*', async (route) => {
      const response = await route.fetch();
      if (!response.ok()) return route.fulfill({ response });
      stored += 1;
      return route.abort();
    });
    await user.visit(TOPIC, 'Writing is granted to web');
    await user.click('Send a test message…');
    await fill(user, { Body: 'only once', Key: 'k' });
    await user.click('Send');
    await reads(user.dialog, 'The outcome is unknown');
    assert.equal(stored, 1);
    await eventually('it is handled', () => times('only once') === 1);
    await user.page.close();
  },
);

test(
  'a consumer group is paused, skipped, resumed, and rewound to a time on its plot',
  long('operations'),
  async () => {
    const { page, main, click, confirm, field } = owner;
    await owner.visit(FLOW, 'Backlog 0');
    await click('Pause…');
    await confirm('Pause', 'pollux consumer-group pause cart-mailer');
    await reads(main, 'ann paused all members');
    await eventually('its member has stopped', async () =>
      taken(await ground.admin.call('clientList', { query: {} }), 'clients').clients.some(
        (one) => one.consumer?.isDrained,
      ),
    );
    await send('skipped', 'skipped');
    await click('Rewind or skip…');
    await field('Direction').selectOption('skip');
    await field('To').selectOption('end');
    await reads(owner.dialog, '2 messages would be skipped');
    await owner.check();
    await confirm('Skip', '--to now', '2 messages will be skipped');
    await click('Resume…');
    await confirm('Resume', 'pollux consumer-group resume cart-mailer');
    await send('later');
    await eventually('the group goes on', () => times('later') === 1);
    assert.equal(times('skipped'), 0);
    await page.locator('.picks').click({ position: { x: 1, y: 50 } });
    await confirm('Rewind', /messages would be delivered again.*--to \d{4}-/, 'will be delivered again');
    await eventually('the messages come again', () => times('skipped') === 2 && times('later') === 2);
  },
);

test('a reader sees no contents, and changes nothing', long('operations'), async () => {
  await send('poison 1', 'poison 2', 'poison 3');
  const reader = await userWith('bob', 'reader');
  for (const [hash, text] of [
    [`${TOPIC}?live=yes`, 'need the role'],
    [`${FLOW}/dead-letters`, 'need the role'],
    ['#/messages?topic=carts', 'may read its contents'],
  ] as const) {
    await reader.visit(hash, text);
    assert.doesNotMatch(await reader.page.content(), /poison/);
  }
  for (const [hash, action] of [
    [FLOW, 'Pause…'],
    [FLOW, 'Rewind or skip…'],
    [TOPIC, 'Send a test message…'],
    [TOPIC, 'Stop its writes…'],
    ['#/applications/default/shop/file', 'Apply…'],
    ['#/unowned?to=default/shop', 'Give them…'],
  ] as const) {
    await reader.visit(hash, action);
    await reader.click(action);
    await reads(reader.dialog, 'you may look, but not do this');
    assert.ok(await reader.dialog.locator('[type=submit]').isDisabled());
    await reader.click('Cancel');
  }
  await reader.page.close();
});

test(
  'dead letters show their reason and body, and are dropped singly and resent together',
  long('operations'),
  async () => {
    const { page, main, click, confirm } = owner;
    await page.getByRole('link', { name: 'Open the dead letters' }).click();
    await reads(main, /3 dead letters.*Message id.*key k.*no such customer.*poison 1/);
    await owner.check();
    await click('poison 1');
    await reads(owner.dialog, /Key k.*poison 1/);
    await click('Close');
    await page.getByRole('checkbox').first().check();
    await click('Drop…');
    await confirm('Drop', 'pollux topic dead-letters drop carts cart-mailer orders-a:', 'Dropped 1 of 1');
    isRepaired = true;
    await click('Select these 2');
    await click('Resend…');
    await confirm('Resend', 'Resend 2 dead letters', 'Resent 2 of 2');
    await eventually('they are handled', () => times('poison 3') === 1);
    assert.deepEqual([times('poison 1'), times('poison 2')], [0, 1]);
  },
);

test(
  'messages are found between two times, beside how far back the topic reaches',
  long('operations'),
  async () => {
    const minute = (offsetMs: number): string => new Date(Date.now() + offsetMs).toISOString().slice(0, 16);
    await owner.visit('#/messages?topic=carts&minutes=range', 'Retention has removed nothing of carts');
    await fill(owner, { 'From (UTC)': minute(-7_200_000), 'Until (UTC)': minute(-3_600_000) });
    await owner.click('Find');
    await owner.main.locator('.callout.quiet').waitFor();
    await fill(owner, { 'Until (UTC)': minute(60_000) });
    await owner.click('Find');
    await reads(owner.main, /[1-9]\d* found/);
    await owner.check();
  },
);

test("another team's form leaves a request, which the owner first declines and then approves", async (t) => {
  const other = await userWith('eve', 'owner --scope audit');
  await other.visit('#/applications/new', 'Settings');
  await fill(other, { Name: 'audit', Owner: 'team-audit', Contact: '#audit' });
  await other.click('Add a consumer group');
  await fill(other, { Name: 'archiver', Topics: 'carts' });
  for (const [decision, result] of [
    ['Decline', undefined],
    ['Approve', /Approved and applied.*consumer group archiver/],
  ] as const) {
    await other.click('Apply…');
    await fill(other, { Reason: 'for the yearly audit' });
    await other.confirm(
      'Leave the request',
      /needs the consent.*--request "for the/,
      'Nothing changes until',
    );
    await owner.visit(
      '#/requests',
      /audit waits for you.*for the yearly audit.*Create consumer group archiver/,
    );
    await checkPage(t);
    await owner.click(`${decision}…`);
    await fill(owner, { Reason: 'as agreed' });
    await owner.confirm(decision, 'pollux application requests', result);
    await reads(owner.main, new RegExp(`No request is open.*${decision}d ann`));
  }
  assert.equal((await declared('audit')).consumerGroups[0]?.name, 'archiver');
  await other.page.close();
});

test('an operator gives topics to an application by a pattern', long('operations'), async () => {
  for (const name of ['hotel_rooms', 'hotel_rates'])
    await operate(ground, `topic add ${name} --queues orders-b=1`);
  const operator = await userWith('olga', 'operator');
  await operator.page.getByRole('link', { name: 'Unowned' }).click();
  await fill(operator, { Patterns: 'hotel_*' });
  await operator.field('Give them to').selectOption('default/shop');
  await reads(operator.main, '2 topics and 0 consumer groups');
  await operator.check();
  await operator.click('Give them…');
  await operator.confirm('Apply', 'Adopt topic hotel_r', 'Applied.');
  assert.deepEqual((await declared('shop')).topics.map(({ name }) => name).sort(), [
    'carts',
    'hotel_rates',
    'hotel_rooms',
  ]);
});

test('an operator moves a master, after the console has shown the plan', async () => {
  const operator = await userWith('omar', 'operator');
  await operator.visit('#/groups/default/orders-b', 'Move the master…');
  await operator.click('Move the master…');
  await operator.dialog.getByLabel('New master').selectOption('orders-b-3');
  await operator.confirm('Move the master', 'The plan: from orders-b-1 to orders-b-3');
  await eventually(
    'the master has moved',
    async () => (await ground.group('orders-b')).master?.replica === 'orders-b-3',
  );
  await operator.page.close();
});

test('no link is dead', long('operations'), async () => {
  const { page, main } = owner;
  const links = new Set(['#/', '#/applications']);
  for (const link of links) {
    await page.goto(`${ground.tier.nodes[2].httpUrl}/${link}`);
    await reads(page.locator('.page'), /^(?!.*Asking the tier).+$/);
    assert.doesNotMatch(
      await textOf(main),
      /No such page|has no (group|topic) (of|\w+;)|No application \S+ is/,
      link,
    );
    for (const found of await page.evaluate<string[]>(
      `[...document.querySelectorAll('a[href^="#"]')].map(({ hash }) => hash)`,
    ))
      links.add(found);
  }
  assert.ok(links.has(`${FLOW}/dead-letters`));
});
