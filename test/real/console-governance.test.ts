/** The pages of applications, consumers, topics and the inspection, in a real browser over real traffic. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { after, afterEach, before, describe, it } from 'node:test';
import type { Browser } from 'playwright-core';
import { runLine } from '../cli/run-against.ts';
import {
  barriersOf,
  DESKTOP,
  goTo,
  openTab,
  PHONE,
  reads,
  startBrowser,
  type Tab,
  textOf,
} from '../support/browser.ts';
import { type Ground, prepareGround, TWO_GROUPS, taken } from '../support/ground.ts';
import { longFile } from '../support/long.ts';
import { startOwnedTraffic } from '../support/owned-traffic.ts';

longFile('operations');

const OWNER = '<img src=x onerror=alert(1)>';
const CONTACT = `javascript:alert(2)//"><b id=planted>${'long'.repeat(25)}`;

let ground: Ground;
let browser: Browser;
let tab: Tab;
let stopTraffic: () => Promise<void>;

const main = () => tab.page.getByRole('main');
const card = (title: string) =>
  tab.page.locator('.card').filter({ has: tab.page.getByRole('heading', { name: title, exact: true }) });
const field = (label: string) => tab.page.getByLabel(label, { exact: true });
const click = (name: string) => tab.page.getByRole('button', { name, exact: true }).click();
const row = (name: RegExp) => tab.page.getByRole('row', { name });

async function visit(hash: string, text: RegExp | string): Promise<void> {
  await goTo(tab.page, hash);
  await reads(main(), text);
}

/** The page as it is now has no barrier in either theme, fits a phone, and has made no element of an owner's text. */
async function checkPage(): Promise<void> {
  const { page } = tab;
  assert.deepEqual(await barriersOf(page), [], page.url());
  assert.equal(await page.locator('img, #planted, a[href^=javascript]').count(), 0, page.url());
  await page.setViewportSize(PHONE);
  assert.equal(await page.evaluate('document.documentElement.scrollWidth'), PHONE.width, page.url());
  await page.setViewportSize(DESKTOP.viewport);
}

describe("the console's pages for owners", () => {
  before(async () => {
    const starting = startBrowser().then((started) => {
      browser = started;
    });
    ground = await prepareGround({ layout: TWO_GROUPS }).finally(() => starting);
    stopTraffic = await startOwnedTraffic(ground, { owner: OWNER, contact: CONTACT });
    tab = await openTab(browser, ground.tier.nodes[0].httpUrl);
  });
  after(async () => {
    await browser?.close();
    await stopTraffic?.();
    await ground?.close();
  });
  afterEach(() => assert.deepEqual(tab.mishaps, []));

  it("list applications with owners' texts as text, filter them, and remember which are mine", async () => {
    await visit('#/applications', `${OWNER} ${CONTACT}`);
    await tab.page.getByLabel('My team').selectOption(OWNER);
    await tab.page.reload();
    assert.doesNotMatch(await reads(card('Mine'), 'audit'), /checkout/);
    await field('Business line').selectOption('retail');
    assert.doesNotMatch(await reads(card('2 applications'), 'shipping'), /audit/);
    await field('Business line').selectOption('');
    await reads(card('Mine'), 'audit');
    await checkPage();
  });

  it('write a file that `pollux apply` takes, and show its plan without a change', async () => {
    const { page } = tab;
    await page.getByRole('link', { name: 'New application' }).click();
    await reads(card('The plan'), 'Name: fill this in.');
    const typed = { Name: 'returns', Contact: 'no: #1' };
    for (const [label, text] of Object.entries(typed)) await field(label).fill(text);
    await click('Add a topic');
    await field('Name').last().fill('refunds');
    await field('Add queues on').selectOption('orders-a');
    await field('Queues on orders-a').fill('99999');
    await reads(card('The plan').locator('.callout'), 'queues');
    await field('Queues on orders-a').fill('2');
    await reads(card('The plan'), /Create application returns.*Create topic refunds/);
    await checkPage();
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      page.getByRole('link', { name: 'Download' }).click(),
    ]);
    assert.equal(download.suggestedFilename(), 'returns.yaml');
    const file = await download.path();
    assert.equal(await readFile(file, 'utf8'), await page.locator('pre').textContent());
    const get = () => ground.admin.call('applicationGet', { parameters: { application: 'returns' } });
    assert.equal((await get()).ok, false);

    const env = { POLLUX_NODES: ground.tier.urls.join(), POLLUX_TOKEN: ground.tier.token };
    const { exit, stdout, stderr } = await runLine(['apply', file], { env });
    assert.equal(exit, 0, `${stdout}${stderr}`);
    const { owner, contact, topicCount } = taken(await get(), 'the application');
    assert.deepEqual([owner, contact, topicCount], [OWNER, typed.Contact, 1]);
  });

  it("keep the settings of an application's file that nobody has touched", async () => {
    await visit('#/applications/default/shipping/file', /Everything is already as the file says.*maxAge: 1d/);
    await tab.page.getByText('Bounds set').click();
    await field('Backlog').fill('off');
    await reads(card('The plan'), /Update application shipping.*20 → off/);
  });

  it('show the probes, and the rates and contents of topics', async () => {
    await visit('#/', /Probe messages from idc-a (slow, )?[\d.]+ m?s.*from idc-b (slow, )?[\d.]+ m?s/);
    await checkPage();
    await visit('#/inspection', /Brokers present 6 of 6.*orders-a master in idc-a (slow, )?[\d.]+ m?s/);
    await checkPage();
    await visit('#/topics', /payments.{1,30} checkout of team-checkout [1-9][\d.]*\/s [\d.]+ %/);
    await checkPage();
    await visit('#/topics/default/payments', /Each queue's share.*archiver.*ledger/);
    await reads(card('What its queues hold'), /orders-a [1-9][\d,]* [\d.]+ (B|KiB)/);
    await checkPage();
  });

  it('name the cause of each backlog, and show who reads which queue', async () => {
    await visit('#/consumers', 'Time to zero');
    await reads(row(/^ledger/), 'Keeping up');
    await reads(row(/^archiver/), `audit of ${OWNER} Nobody reads the queue`);
    await reads(row(/^labels/), 'Its reader is stuck');
    await checkPage();
    const grid = tab.page.getByRole('region', { name: 'Queues by members' });
    await tab.page.getByRole('link', { name: 'labels' }).click();
    await reads(
      grid,
      /labels-idc-a\S* idc-a A A labels-idc-b\S* idc-b B B Cause keeping up keeping up its reader is stuck/,
    );
    await visit('#/consumers/default/payments/archiver', 'Backlog over the last hour');
    await reads(grid, 'Nobody ! ! ! !');
    await checkPage();
  });

  it("leave the alerts of teams out of the operators' headline", async () => {
    await visit('#/alerts', 'archiver');
    await goTo(tab.page, '#/');
    await reads(
      tab.page.getByRole('region', { name: 'State of the tier' }),
      /^All well.*Teams have \d+ alerts? of their own/,
    );
    await checkPage();
  });

  it('lead from an alert to its application, where it can be silenced', async () => {
    const { page } = tab;
    await visit('#/applications', 'Mine');
    await reads(
      row(/^audit/),
      /Backlog too large Nobody reads the queue archiver is [\d,]+ behind in payments/,
    );
    await reads(row(/^checkout/), 'No alerts Keeping up');
    await visit('#/alerts', 'backlogTooLarge on audit, archiver in payments');
    assert.doesNotMatch(await textOf(main()), /\(tier\)/);
    await reads(page.locator('.command'), 'pollux flows payments --consumer-group archiver Copy');
    await page.getByRole('link', { name: 'audit', exact: true }).click();
    await reads(main(), `Owner ${OWNER} · contact ${CONTACT}`);

    await click('Silence…');
    await page.getByLabel('Reason').fill(OWNER);
    await reads(
      page.getByRole('dialog'),
      `pollux silence add audit --alert backlogTooLarge --topic payments --consumer-group archiver --for 30m --reason "${OWNER}"`,
    );
    await page.getByLabel('Token, kept').fill(ground.tier.token);
    await click('Silence');
    await reads(card('Silences'), `backlogTooLarge of archiver in payments ${OWNER}`);
    await reads(page.locator('.callout'), 'silenced');
    await checkPage();
    await click('End it…');
    await click('End the silence');
    await reads(card('Silences'), 'No silence is in force.');
    assert.deepEqual(taken(await ground.admin.call('silenceList', { query: {} }), 'silences').silences, []);
  });
});
