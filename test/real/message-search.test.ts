/** The search for messages as people meet it: who sees what, and hostile texts on the command line and in the console. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { Consumer, Producer } from '../../src/sdk/index.ts';
import { runLine, type Said } from '../cli/run-against.ts';
import { barriersOf, goTo, openTab, PHONE, reads, startBrowser } from '../support/browser.ts';
import { eventually } from '../support/eventually.ts';
import { type Ground, prepareGround, taken } from '../support/ground.ts';
import { longFile } from '../support/long.ts';

longFile('operations');

const HOSTILE = '<img src=x onerror=alert(1)>\u001b[31m\u202e';
const RESOURCE = '<img src=x onerror=alert(2)>';
const TOKENS = {
  reader: { role: 'reader', scope: [] },
  owner: { role: 'owner', scope: ['default/shop'] },
  stranger: { role: 'owner', scope: ['default/other'] },
} as const;

let ground: Ground;
let id: string;

const tokenOf = (name: string): string => `the-token-of-the-${name}-in-this-test`;
const as = (name: keyof typeof TOKENS | null, ...line: readonly string[]): Promise<Said> =>
  // The witness comes first, and has to send the caller on.
  runLine(line, {
    env: { POLLUX_NODES: ground.tier.urls.toReversed().join(), ...(name && { POLLUX_TOKEN: tokenOf(name) }) },
  });

before(async () => {
  ground = await prepareGround({ layout: [{ group: 'orders-a', sites: ['idc-a', 'idc-b'] }] });
  const { admin, tier } = ground;
  const application = {
    ...({ name: 'shop', owner: 'team-shop', contact: '#shop', class: 'S4' } as const),
    topics: [{ name: 'paid', queues: { 'orders-a': 2 } }],
    consumerGroups: [{ name: 'billing', topics: ['paid'], retry: { maxAttempts: 1 } }],
    service: { flowRules: { [RESOURCE]: { perSecond: 5 } } },
  };
  taken(await admin.call('applicationApply', { body: { application } }), 'the apply');
  for (const [name, { role, scope }] of Object.entries(TOKENS))
    taken(
      await admin.call('tokenAdd', { body: { name, token: tokenOf(name), role, scope: [...scope] } }),
      name,
    );
  const client = { nodes: tier.urls, idc: 'idc-a', onEvent: () => undefined };
  const handler = (): void => assert.fail(`reason ${HOSTILE}`);
  const producer = new Producer(client);
  const consumer = new Consumer({ ...client, topic: 'paid', consumerGroup: 'billing', handler });
  consumer.start();
  ({ id } = await producer.send('paid', { body: `body ${HOSTILE}`, key: `key ${HOSTILE}` }));
  await eventually('it is dead', async () =>
    /is dead/.test((await as('owner', 'message', 'find', id)).stdout),
  );
  await Promise.all([producer.close(), consumer.close()]);
});
after(() => ground?.close());

test('the owner finds it by its key, and sees its contents as text', async () => {
  const { exit, stdout } = await as('owner', 'message', 'find', `key ${HOSTILE}`);
  assert.equal(exit, 0);
  for (const part of ['key', 'reason', 'body'])
    assert.ok(stdout.includes(`${part} <img src=x onerror=alert(1)>\\u001b[31m\\u202e`), stdout);
  assert.doesNotMatch(stdout, /[^\n -~]/);
});

test('others see its states but nothing of its contents, and cannot guess its key', async () => {
  for (const name of ['reader', 'stranger'] as const) {
    const { stdout } = await as(name, 'message', 'find', id, '--json');
    assert.match(stdout, /"dead"/);
    assert.doesNotMatch(stdout, /img|bodyBase64/);
    const guessed = await as(name, 'message', 'find', `key ${HOSTILE}`);
    assert.deepEqual([guessed.exit, /only ids were compared/.test(guessed.stderr)], [1, true]);
    assert.match(
      (await as(name, 'message', 'resend', id, '--topic', 'paid', '--to', 'billing')).stderr,
      /notPermitted/,
    );
  }
  assert.match((await as(null, 'message', 'find', id)).stderr, /unauthorized/);
});

test('a mistake is named', async () => {
  for (const [line, wanted] of [
    [['find', id, '--topic', 'piad'], /unknownTopic/],
    [['find', '--from', 'yesterday-ish'], /--from/],
    [['resend', 'no-such-id', '--topic', 'paid', '--to', 'billing'], /No such message/],
  ] as const)
    assert.match((await as('owner', 'message', ...line)).stderr, wanted);
  const forged = await ground.tier.call(
    'POST',
    '/v1/message-searches',
    { cursor: 'forged' },
    ground.tier.nodes[0],
  );
  assert.equal(forged.status, 400);
});

test("the console tells its life, and makes no element of its contents or of a service's resource", async (t) => {
  const browser = await startBrowser();
  t.after(() => browser.close());
  const { page, mishaps } = await openTab(browser, `${ground.tier.urls.at(-1)}/#/messages`);
  const main = page.getByRole('main');
  await page.getByLabel('Id, key or trace id').fill(id);
  await page.keyboard.press('Enter');
  await main.getByRole('button', { name: 'Sign in' }).click();
  await page.getByRole('dialog').getByLabel('Token').fill(tokenOf('owner'));
  await page.keyboard.press('Enter');
  await reads(main, /billing is dead .*failed 1 time: .*reason <img/);
  await main.getByText(/^Contents/).click();
  await reads(main, 'body <img src=x onerror=alert(1)>\\u001b[31m');
  assert.deepEqual(await barriersOf(page), []);
  await page.setViewportSize(PHONE);
  assert.equal(await page.evaluate('document.documentElement.scrollWidth'), PHONE.width);
  assert.equal(await page.locator('img').count(), 0);
  await goTo(page, '#/applications/default/shop');
  await reads(main, `${RESOURCE} per second 5`);
  assert.deepEqual([await page.locator('img').count(), mishaps], [0, []]);
});
