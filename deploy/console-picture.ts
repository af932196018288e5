/** Takes `docs/console.png`: the console, after a real master was killed under traffic. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { openTab, reads, startBrowser } from '../test/support/browser.ts';
import { prepareGround, TWO_GROUPS } from '../test/support/ground.ts';
import { repositoryRoot } from '../test/support/repository.ts';
import { startWriteLoad } from '../test/support/write-load.ts';

/** So that the plots have something to show. */
const TRAFFIC_SECONDS = 40;

const say = (line: string): void => void process.stderr.write(`${line}\n`);

async function takePicture(
  nodes: readonly string[],
  master: { kill(): Promise<void>; start(): Promise<void> },
) {
  const browser = await startBrowser();
  const load = startWriteLoad(nodes);
  try {
    const options = { viewport: { width: 1_320, height: 600 }, colorScheme: 'dark' } as const;
    const { page } = await openTab(browser, nodes[0] ?? '', options);
    say(`traffic in both IDCs for ${TRAFFIC_SECONDS} s`);
    await pause(1_000 * TRAFFIC_SECONDS);
    say('the master of orders-a is killed');
    await master.kill();
    await reads(page.locator('.story'), 'Nothing that was acknowledged was lost.');
    say('it is started again, and becomes a slave');
    await master.start();
    await reads(page.getByRole('main'), /All well\. Any one site.*Old master is a slave/);
    const path = join(repositoryRoot, 'docs/console.png');
    await page.screenshot({ path, fullPage: true });
    say(`docs/console.png: ${Math.round(statSync(path).size / 1_000)} kB`);
  } finally {
    await load.stop();
    await browser.close();
  }
}

const ground = await prepareGround({ layout: TWO_GROUPS, progress: say });
try {
  const master = ground.groups[0]?.servers[0]?.redis;
  if (master === undefined) throw new Error('the ground has no group');
  await takePicture(ground.tier.urls, master);
} finally {
  await ground.close();
}
