/** A Java service with stock Alibaba Sentinel, whose rules are changed in a real browser, and whose owner is alerted. */
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Page } from 'playwright-core';
import { WarmUp } from '../../../../src/core/sessions/warm-up.ts';
import { barriersOf, openTab, reads, startBrowser } from '../../../support/browser.ts';
import { eventually } from '../../../support/eventually.ts';
import { taken } from '../../../support/ground.ts';
import type { Host } from '../../../support/sites.ts';
import { findSentinelJars, type Jars, SENTINEL, SENTINEL_CLASSES } from '../../rocketmq/jars.ts';
import { javaLine } from '../../rocketmq/java-process.ts';
import { settles } from '../checks.ts';
import type { Ground } from '../ground.ts';
import type { Check } from '../results.ts';
import { apply } from './files.ts';
import { unless } from './finding.ts';

const NAME = 'payments';
const TEAM = `team-${NAME}`;
const CURVE = { target: 900, seconds: 10 } as const;

const ALERTS = ['breakerOpen', 'callsBlocked'] as const;
const SECTION = {
  flowRules: { pay: { perSecond: 50 }, paay: { perSecond: 5 } },
  breakers: { recommend: { errorShare: 0.5 } },
  bounds: { breakerOpen: '3s', callsBlocked: '3s' },
};

/** The last line that the service has printed of each kind. */
type Service = { readonly printed: Map<string, readonly number[]>; kill(signal?: NodeJS.Signals): void };

function startService({ directory }: Ground, host: Host, jars: Jars, nodeUrl: string): Service {
  const line = javaLine({
    jars,
    version: SENTINEL.artifact,
    classes: SENTINEL_CLASSES,
    main: 'Service',
    says: '',
    parameters: Object.values(CURVE).map(String),
    home: join(directory, NAME),
    properties: {
      'project.name': NAME,
      'csp.sentinel.dashboard.server': new URL(nodeUrl).host,
      'csp.sentinel.heartbeat.client.ip': host.address,
    },
  });
  const child = host.spawn(line, { stdio: ['ignore', 'pipe', 'ignore'] });
  const printed = new Map<string, readonly number[]>();
  if (child.stdout !== null)
    createInterface({ input: child.stdout }).on('line', (text) => {
      const [kind = '', ...numbers] = text.split(' ');
      printed.set(kind, numbers.map(Number));
    });
  return { printed, kill: (signal = 'SIGKILL') => child.kill(signal) };
}

/** The service's own count decides. Its breaker lets one call in ten seconds through. */
const obeys = (what: string, { printed }: Service, perSecond: number): Promise<Check> =>
  settles(`service: ${what}`, async () => {
    const [paid = 0, recommended = 0] = printed.get('passed') ?? [];
    return Math.abs(paid - perSecond) <= 0.1 * perSecond && recommended <= 1
      ? []
      : [`${paid} and ${recommended} of 100 calls pass`];
  });

async function setInConsole(page: Page, token: string, perSecond: number): Promise<void> {
  await page
    .getByRole('row', { name: /^pay per second/ })
    .getByRole('button', { name: 'Change…' })
    .click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Per second').fill(String(perSecond));
  const field = dialog.getByLabel('Token, kept');
  if (await field.isVisible()) await field.fill(token);
  // The tier may be electing a leader.
  await eventually('the rule is taken', async () => {
    if (await dialog.isVisible())
      await dialog.getByRole('button', { name: 'Set the rule' }).click({ timeout: 5_000 });
    return !(await dialog.isVisible());
  });
}

function curveIsSentinels({ printed }: Service): Check {
  const curve = new WarmUp(CURVE.target, CURVE.seconds);
  const ours = Array.from({ length: CURVE.seconds + 2 }, () => {
    const passed = Math.floor(curve.perSecond);
    curve.advance(passed);
    return passed;
  });
  return {
    what: `service: our warm-up curve is that of Sentinel ${SENTINEL.version}`,
    wrong: unless('ours is', ours, printed.get('curve')),
  };
}

async function showsTraffic(page: Page, host: Host): Promise<Check> {
  const main = page.getByRole('main');
  // The page plots the busiest resource at first, and the service calls both equally often.
  await main.getByRole('combobox', { name: /^Resource/ }).selectOption('pay');
  await reads(
    main,
    new RegExp(`limit: 20 a second.* pay ${host.address}:\\d+ [1-9][\\d,]* [1-9].*Has the rules`),
  );
  await reads(main, /paay Unused: .* per second 5.* pay per second 20/);
  await reads(main, /A circuit breaker of a service stays open/);
  return {
    what: 'service: the console shows its calls under the limit, its alert and its unused rule',
    wrong: await barriersOf(page),
  };
}

const heardBy = ({ receiver }: Ground): string[] =>
  receiver.heard
    .filter(({ team, channel }) => team === TEAM && channel === 'webhook')
    .map(({ alert, isRaised }) => `${alert} ${isRaised ? 'raised' : 'cleared'}`)
    .sort();

const ownerIsAlerted = (ground: Ground): Promise<Check> =>
  settles("service: its owner's webhook hears of the open breaker and the blocked calls", async () => {
    const texts = ground.receiver.heard.map(({ text }) => text).join('\n');
    const { httpUrl } = await ground.tier.leader();
    const metrics = await (await fetch(`${httpUrl}/metrics`)).text();
    const expected = [
      [texts, /The breaker of recommend has been open.* at 1 of 1 host/],
      [texts, /Calls of pay have been blocked/],
      [metrics, /^pollux_service_open_breakers\{.*resource="recommend"\} 1$/m],
      [metrics, /^pollux_service_blocked_per_second\{.*resource="pay"\} [1-9]/m],
    ] as const;
    return expected.flatMap(([text, pattern]) => (pattern.test(text) ? [] : `nothing matches ${pattern}`));
  });

/** The service is frozen until the leader that saw the removal is gone, so its successor has to finish the work. */
async function losesRules(ground: Ground, service: Service, webhook: string): Promise<Check[]> {
  service.kill('SIGSTOP');
  await apply(ground, NAME, { webhook });
  const wanted = ALERTS.flatMap((name) => [`${name} cleared`, `${name} raised`]);
  const heard = await settles(
    'service: each alert was raised once, through a restart and an election, and is cleared',
    async () => unless('its owner heard', heardBy(ground), wanted),
  );
  await ground.elect();
  service.kill('SIGCONT');
  const { printed } = service;
  const lost = await settles(
    'service: it loses the rules of a removed section, and keeps its own',
    async () => [
      ...unless('of 100 calls pass', printed.get('passed'), [100, 100]),
      ...unless('its own rules are', printed.get('own'), [1]),
    ],
  );
  return [heard, lost];
}

export async function tryServices(ground: Ground): Promise<Check[]> {
  const { tier, sites, receiver, admin } = ground;
  const webhook = receiver.urlOf('webhook', TEAM);
  await apply(ground, NAME, { webhook, service: SECTION });
  const request = { parameters: { application: NAME }, query: {} };
  receiver.secrets.set(TEAM, taken(await admin.call('webhookSecret', request), 'the secret').secret);
  const jars = await findSentinelJars();
  const host = await sites.host('idc-a', NAME);
  const dying = await tier.leader();
  let service = startService(ground, host, jars, dying.httpUrl);
  const browser = await startBrowser('198.18.*');
  try {
    const survivor = tier.nodes.find((node) => node !== dying) ?? dying;
    const { page, mishaps } = await openTab(browser, `${survivor.httpUrl}/#/applications/default/${NAME}`);
    const checks = [
      await obeys('it gets the flow rule and the breaker of its file', service, 50),
      curveIsSentinels(service),
      await ownerIsAlerted(ground),
    ];
    await setInConsole(page, tier.token, 20);
    checks.push(
      await obeys('it obeys a rule that was changed in the console', service, 20),
      await showsTraffic(page, host),
    );
    await page.screenshot({ path: join(ground.directory, 'service.png'), fullPage: true });
    service.kill();
    service = startService(ground, host, jars, dying.httpUrl);
    checks.push(await obeys('it has that rule again after its restart', service, 20));
    await dying.kill();
    await setInConsole(page, tier.token, 70);
    const last = await obeys(
      'it obeys the next change while the node that takes its heartbeats is dead',
      service,
      70,
    );
    checks.push({ ...last, wrong: [...last.wrong, ...mishaps] });
    await dying.start();
    return [...checks, ...(await losesRules(ground, service, webhook))];
  } finally {
    service.kill();
    await browser.close();
  }
}
