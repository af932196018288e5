/** A program that loads its script only at its start breaks with a move. The evacuation sees that, and spares the next group. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Redis } from 'ioredis';
import { eventually } from '../support/eventually.ts';
import { prepareGround } from '../support/ground.ts';
import { longFile } from '../support/long.ts';
import { runPollux } from '../support/pollux-process.ts';

longFile('operations');

const SCRIPT = "return redis.call('incr', 'calls')";

test('a script that the new master lacks pauses an evacuation, and loading it ends the alert', async (t) => {
  const layout = ['orders', 'stock'].map((group) => ({ group, sites: ['idc-a', 'idc-b', 'idc-b'] as const }));
  const ground = await prepareGround({ layout, policy: 'any-one' });
  t.after(() => ground.close());
  const { tier } = ground;
  const evacuate = () =>
    runPollux(['idc', 'evacuate', 'idc-a'], { POLLUX_NODES: tier.urls.join(','), POLLUX_TOKEN: tier.token });
  const alert = async () =>
    (await ground.group('orders')).alerts.find(({ cause }) => cause === 'errorsAfterMove');

  const sentinels = tier.nodes.map(({ sentinelPort: port }) => ({ host: '127.0.0.1', port }));
  const program = new Redis({ sentinels, name: 'orders' }).on('error', () => undefined);
  t.after(() => program.disconnect());
  const digest = String(await program.script('LOAD', SCRIPT));
  const calling = setInterval(() => program.evalsha(digest, 0).catch(() => undefined), 20);
  t.after(() => clearInterval(calling));

  const paused = await evacuate();
  t.diagnostic(paused.stderr);
  assert.equal(paused.code, 1);
  assert.match(paused.stderr, /evacuation of idc-a is paused, .*default\/orders .* NOSCRIPT \d+ times/);
  assert.equal((await ground.group('stock')).master?.replica, 'stock-1');
  assert.match((await eventually('the alert', async () => (await alert()) ?? null)).message, /SCRIPT LOAD/);

  await program.script('LOAD', SCRIPT);
  const resumed = await evacuate();
  assert.equal(resumed.code, 0, resumed.stderr);
  await eventually('the alert ends', async () => (await alert()) === undefined);
});
