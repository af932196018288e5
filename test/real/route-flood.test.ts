/** One address floods the leader with route requests, at the product's own timing and default rates. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { eventually } from '../support/eventually.ts';
import { prepareGround, TOPIC, TWO_GROUPS, taken } from '../support/ground.ts';
import { longFile } from '../support/long.ts';

longFile('limits');

const PATH = `/v1/routes/${TOPIC}?idc=idc-a`;
const PER_SECOND = 20_000;
const SECONDS = 15;

test('20,000 route requests a second cause no election and no suspicion, and other clients are served', async (t) => {
  const ground = await prepareGround({ layout: TWO_GROUPS, tier: { timing: 'default' } });
  t.after(() => ground.close());
  const { tier, admin } = ground;
  // The witness would hand over by itself.
  const leader = await eventually(
    'a node in an IDC leads',
    async () => [await tier.leader()].find(({ site }) => site !== 'witness') ?? null,
  );
  const facts = async () => ({
    term: taken(await admin.call('status', {}), 'status').node.term,
    records: taken(await admin.call('historyList', {}), 'history').records.length,
    suspicions: tier.nodes.map(
      ({ logFile }) => readFileSync(logFile, 'utf8').match(/"event":"[^"]*suspect/gi)?.length ?? 0,
    ),
  });
  const before = await facts();
  const line = [
    join(import.meta.dirname, 'processes/route-flood.js'),
    new URL(leader.httpUrl).port,
    PATH,
    PER_SECOND,
    SECONDS,
  ];
  const flood = promisify(execFile)(process.execPath, line.map(String));
  const waitsMs: number[] = [];
  while (flood.child.exitCode === null) {
    const askedMs = performance.now();
    assert.equal((await tier.call('GET', PATH, undefined, leader)).status, 200);
    assert.equal(
      (await tier.call('POST', '/v1/key-values', { key: 'during', value: 'the flood' }, leader)).status,
      200,
    );
    waitsMs.push(Math.round(performance.now() - askedMs));
    await pause(50);
  }
  const counts: { sent: number; served: number; refused: number; tookMs: number } = JSON.parse(
    (await flood).stdout,
  );
  process.stdout.write(
    `${JSON.stringify(counts)}; a route and a commit of another client took at most ${Math.max(...waitsMs)} ms\n`,
  );
  // A fast machine refuses the excess by its rate. A slow one closes the connections, whose requests pile up.
  assert.ok(counts.tookMs < 1_100 * SECONDS && counts.served > 0 && counts.served < 0.6 * counts.sent);
  assert.deepEqual(await facts(), before);
});
