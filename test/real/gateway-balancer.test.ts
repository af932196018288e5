/**
 * Tests two gateways behind nginx, which balances requests round-robin. The gateways' certificate contains
 * neither of their addresses.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { test } from 'node:test';
import { issue } from '../support/certificates.ts';
import { eventually } from '../support/eventually.ts';
import { post, startGateway } from '../support/gateway.ts';
import { prepareGround } from '../support/ground.ts';
import { longFile } from '../support/long.ts';
import { startNginx } from '../support/nginx.ts';
import { repositoryRoot } from '../support/repository.ts';
import { addTeam } from './teams.ts';

longFile('operations');

const KEYS = 40;
const PER_ROUND = 600;
const QUEUES = 8;

test('twenty Python threads get no refusal and no repeat, and lose nothing with a killed gateway', async (t) => {
  const ground = await prepareGround({ layout: [{ group: 'orders-a', sites: ['idc-a', 'idc-b'] }] });
  t.after(() => ground.close());
  const { token, apply } = await addTeam(ground, 'shop');
  await apply({
    topics: { jobs: { queues: { 'orders-a': QUEUES }, order: true } },
    consumerGroups: { workers: { topics: ['jobs'] } },
  });
  const { directory } = ground.tier;
  issue(directory, 'ca');
  issue(directory, 'node', 'ca');
  const gateways = await Promise.all(
    [1, 2].map(() =>
      startGateway(
        ground.tier,
        '--certificate-file',
        join(directory, 'node.pem'),
        '--key-file',
        join(directory, 'node.key'),
      ),
    ),
  );
  t.after(() => Promise.all(gateways.map(({ process }) => process.kill())));
  const servers = gateways.map(({ url }) => `server ${new URL(url).host};`).join(' ');
  const url = `${await startNginx(t, { http: `upstream gateways { ${servers} }`, location: 'proxy_pass https://gateways;' })}/v1/topics/jobs`;
  const send = async (from: number): Promise<void> => {
    const messages = Array.from({ length: PER_ROUND }, (_, nth) => ({ key: nth % KEYS, body: from + nth }));
    assert.equal((await post(`${url}/messages`, token, { messages })).status, 200);
  };
  await send(0);
  const python = spawn('python3', [
    join(repositoryRoot, 'test/real/processes/consumers.py'),
    `${url}/consumer-groups/workers`,
    token,
  ]);
  t.after(() => python.kill('SIGKILL'));
  const lines: string[] = [];
  createInterface(python.stdout).on('line', (line) => lines.push(line));
  const all = (word: string): string[] => lines.filter((line) => line.startsWith(word));
  await eventually(
    'all are acknowledged',
    () => all('acknowledged').length >= PER_ROUND || all('failed').length > 0,
  );
  assert.deepEqual([all('failed'), all('got').length, new Set(all('got')).size], [[], PER_ROUND, PER_ROUND]);
  let held = 0;
  let mostHeld = 0;
  for (const line of lines) {
    held += line.startsWith('got') ? 1 : -1;
    mostHeld = Math.max(mostHeld, held);
  }
  assert.ok(mostHeld >= QUEUES, 'as with the SDK, every ordered queue has a handler');

  await send(PER_ROUND);
  await eventually('the second round is under way', () => all('got').length > PER_ROUND + 50);
  await gateways[0]?.process.kill();
  await eventually('nothing is lost', () => new Set(all('got')).size === 2 * PER_ROUND);
  for (let key = 0; key < KEYS; key += 1) {
    const numbers = [...new Set(all(`got ${key} `))].map((line) => Number(line.split(' ')[2]));
    assert.deepEqual(
      numbers,
      numbers.toSorted((one, other) => one - other),
    );
  }
  t.diagnostic(
    `after the kill: ${all('got').length - 2 * PER_ROUND} repeats, ${all('failed').length} failed requests`,
  );
});
