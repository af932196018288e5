/**
 * What the operators' pager gets while every server runs and every link is up: nothing under heavy but healthy load, and a
 * page when clients fail. Each server has a host of its own, so that its line can be narrowed.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { after, before, describe, it, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Redis } from 'ioredis';
import { must } from '../../src/core/primitives/assert.ts';
import { eventually } from '../support/eventually.ts';
import { type Ground, isWhole, operate, prepareGround } from '../support/ground.ts';
import { leftOutIf } from '../support/left-out.ts';
import { longFile } from '../support/long.ts';
import { createSites, type Sites, whyNoSites } from '../support/sites.ts';
import { startReceiver } from '../support/webhook-receiver.ts';

longFile('soak');

const GROUPS = ['degrades', 'blocks'] as const;
const HEALTHY = { forMs: 600_000, peakEveryMs: 15_000, lineKilobits: 100_000 } as const;
/** A peak keeps the healthy line full for about 3 s. */
const PEAK_BYTES = 30_000_000;
const IMPORTED = Buffer.alloc(20_000, 'x');

let sites: Sites;
let ground: Ground;
let pager: Awaited<ReturnType<typeof startReceiver>>;

function connect(group: string): Redis {
  const master = must(ground.groups.find(({ name }) => name === group)?.servers[0], 'a master');
  return master.redis.client({ retryStrategy: null }).on('error', () => undefined);
}

/** Returns a function that lists the critical calls which the pager has got since, without copies. */
function watchPages(): () => string[] {
  const from = pager.calls.length;
  return () => {
    const pages = pager.calls.slice(from).filter(({ data }) => data['severity'] === 'critical');
    return [
      ...new Map(pages.map(({ id, type, data }) => [id, `${type} ${data.name} ${data['group']}`])).values(),
    ];
  };
}

/** Repeats `step` ten times a second until the test ends, whether or not it fails. */
function repeat(t: TestContext, step: () => Promise<unknown>): void {
  let isOver = false;
  t.after(() => {
    isOver = true;
  });
  void (async () => {
    while (!isOver) await Promise.all([step().catch(() => undefined), sleep(100)]);
  })();
}

const importInto = (client: Redis, values: number) =>
  client.pipeline(Array.from({ length: values }, (_, at) => ['set', `import-${at % 10}`, IMPORTED])).exec();

/** Writes 16 Mbit/s to each group. */
function startImports(t: TestContext): void {
  for (const client of GROUPS.map(connect)) repeat(t, () => importInto(client, 10));
}

async function timed(t: TestContext, what: string, look: () => boolean | Promise<boolean>): Promise<void> {
  const fromMs = performance.now();
  await eventually(what, async () => look());
  t.diagnostic(`${what} after ${Math.round(performance.now() - fromMs)} ms`);
}

const syncSetOf = async (group: string) => must((await ground.group(group)).syncSets.at(-1), 'a sync set');
const versions = () => Promise.all(GROUPS.map(async (group) => (await syncSetOf(group)).version));
const raisedAndCleared = (name: string): string[] =>
  ['raised', 'cleared'].map((event) => `alert.${event} ${name} default/blocks`);

/** Each returns the function that repairs the line. */
const LINE_FAULTS = {
  async 'a narrow line'() {
    for (const group of GROUPS) await sites.narrow(`${group}-3`, 8_000);
    return () => sites.heal();
  },
  async 'a line that drops large packets'() {
    const [program = '', ...words] = sites.inRouter(['nft', '-f', '-']);
    const nft = (input: string) => execFileSync(program, words, { input });
    const rule = `ip saddr { ${sites.addressesAt('idc-a')} } ip daddr { ${sites.addressesAt('idc-b')} } meta length > 1400 drop`;
    nft(`table ip mtu {\nchain large { type filter hook forward priority 0; ${rule}; }\n}\n`);
    return async () => void nft('delete table ip mtu\n');
  },
};

async function prepare(): Promise<void> {
  pager = await startReceiver();
  sites = await createSites();
  ground = await prepareGround({
    layout: GROUPS.map((group) => ({ group, sites: ['idc-a', 'idc-a', 'idc-b'] })),
    machineFor: (site, id) => sites.host(site, id),
    // This is the longest detection time that leaves the limits for a lag at their defaults.
    detectionMs: 3_000,
    tier: {
      environment: { OPERATORS_WEBHOOK: pager.url },
      configuration: { governance: { webhooks: { operators: { environment: 'OPERATORS_WEBHOOK' } } } },
    },
  });
  await operate(ground, 'group set blocks --on-shortage block');
}

async function close(): Promise<void> {
  await ground.close();
  await sites.close();
  pager.close();
}

const withSites = leftOutIf(await whyNoSites());

describe('heavy but healthy load', withSites, () => {
  before(prepare);
  after(close);

  it('neither pages nor degrades in ten minutes, with bursts and large values', async (t) => {
    const pages = watchPages();
    const versionsBefore = await versions();
    for (const group of GROUPS) await sites.narrow(`${group}-3`, HEALTHY.lineKilobits);
    startImports(t);
    const waitsMs: number[] = [];
    for (const client of GROUPS.map(connect))
      repeat(t, async () => {
        const fromMs = performance.now();
        await client.incr('orders');
        if ((await client.wait(2, 0)) === 2) waitsMs.push(performance.now() - fromMs);
      });
    const clients = GROUPS.map(connect);
    const large = Buffer.alloc(PEAK_BYTES, 'x');
    for (let peak = 0; peak < HEALTHY.forMs / HEALTHY.peakEveryMs; peak += 1) {
      const writes = clients.map((client) =>
        peak % 2 === 0 ? client.set('large', large) : importInto(client, PEAK_BYTES / IMPORTED.length),
      );
      await Promise.all([...writes, sleep(HEALTHY.peakEveryMs)]);
      const calls = pager.calls.map(({ body }) => body).join('\n');
      assert.deepEqual([pages(), await versions()], [[], versionsBefore], `after peak ${peak}: ${calls}`);
    }
    const late = waitsMs.filter((waitMs) => waitMs > 2_000);
    t.diagnostic(
      `${waitsMs.length} writes waited, ${late.length} for over 2 s, at most ${Math.round(Math.max(...waitsMs))} ms`,
    );
    assert.ok(waitsMs.length > 0, 'writes were acknowledged');
  });
});

describe('a grey fault', withSites, () => {
  before(prepare);
  after(close);

  for (const [name, impair] of Object.entries(LINE_FAULTS))
    it(`${name} degrades one group and pages for the other, each once`, async (t) => {
      const pages = watchPages();
      const { version } = await syncSetOf('degrades');
      startImports(t);
      const repair = await impair();
      await Promise.all([
        timed(t, 'degraded', async () => (await syncSetOf('degrades')).degraded),
        timed(t, 'paged', () => pages().length > 0),
      ]);
      // A slave that flaps would rejoin within this time.
      await sleep(20_000);
      await repair();
      await Promise.all([
        timed(t, 'rejoined', async () => isWhole(await ground.group('degrades'))),
        timed(t, 'resolved', () => pages().length > 1),
      ]);
      assert.deepEqual(pages(), raisedAndCleared('shortage'));
      assert.equal((await syncSetOf('degrades')).version, version + 2);
    });

  it('a master at maxclients pages, although its connected clients go on', async (t) => {
    const pages = watchPages();
    await operate(ground, 'group align blocks --set maxclients=100');
    const leaked = Array.from({ length: 100 }, () => connect('blocks'));
    await Promise.allSettled(leaked.map((client) => client.ping()));
    repeat(t, () => {
      const client = connect('blocks');
      return client.ping().finally(() => client.disconnect());
    });
    await timed(t, 'paged', () => pages().length > 0);
    for (const client of leaked) client.disconnect();
    await timed(t, 'resolved', () => pages().length > 1);
    assert.deepEqual(pages(), raisedAndCleared('takesNoWrites'));
  });

  it('one refused value pages nobody, and a full master does', async (t) => {
    const pages = watchPages();
    await operate(ground, 'group align blocks --set maxmemory=25mb');
    const client = connect('blocks');
    repeat(t, () => client.incr('orders'));
    await assert.rejects(client.set('large', Buffer.alloc(PEAK_BYTES)), /OOM/);
    await sleep(15_000);
    assert.deepEqual(pages(), []);
    await client.setrange('large', PEAK_BYTES, 'x');
    await timed(t, 'paged', () => pages().length > 0);
    await client.del('large');
    await timed(t, 'resolved', () => pages().length > 1);
    assert.deepEqual(pages(), raisedAndCleared('masterFull'));
  });
});
