/**
 * Tests `pollux dev`, together with `topic send` and `topic tail`. `package.test.ts` also runs it from the
 * installed package, and `start-paths.test.ts` runs it as the manual describes.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { appendFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { openCommandPort } from '../support/command-port.ts';
import { freeDevPort, startDev } from '../support/dev.ts';
import { eventually } from '../support/eventually.ts';
import { longFile } from '../support/long.ts';
import { polluxEntry, runPollux, startPollux } from '../support/pollux-process.ts';
import { tierDirectory } from '../support/tier.ts';

longFile('operations');

const FILE = `name: shop
owner: team-shop
contact: shop@example.com
class: S1
consumerGroups:
  billing: { topics: [orders, of-another-team] }
topics:
  orders: { queues: { production-kafka: 5 }, order: true }
`;

const SERVICE_FILE = `name: checkout
owner: team-shop
contact: shop@example.com
class: S1
service:
  flowRules:
    pay: { perSecond: 20 }
`;

test("it runs production's file, follows its changes, loses an IDC, and keeps its data", async (t) => {
  const folder = tierDirectory();
  const port = await freeDevPort();
  const file = join(folder, 'shop.yaml');
  const env = { POLLUX_NODES: `http://127.0.0.1:${port},http://127.0.0.1:${port + 1}` };
  const start = () =>
    startDev(
      t,
      [process.execPath, polluxEntry, 'dev', file, '--port', String(port), '--data', 'my data'],
      folder,
    );
  const send = (input: string | Buffer, topic = 'orders') =>
    spawnSync(process.execPath, [polluxEntry, 'topic', 'send', topic, '--key', 'k'], {
      input,
      env,
      encoding: 'utf8',
    }).output.join('');
  writeFileSync(file, FILE);
  const dev = await start();
  t.diagnostic(dev.welcome);
  assert.match((await runPollux(['dev', '--port', String(port)])).stderr, /port \d+ is taken/);
  assert.match(
    (await runPollux(['dev', '--port', String(await freeDevPort())], { PATH: folder })).stderr,
    /Install one with/,
  );
  const tail = startPollux(['topic', 'tail', 'orders'], env);
  t.after(() => tail.kill());
  await eventually('the tail follows', () => tail.printed().includes('following'));
  const lines = Array.from({ length: 300 }, (_, nth) => `größe-${nth}`);
  assert.match(send(`\uFEFF${lines.slice(0, 250).join('\r\n')}`), /250 messages acknowledged/);
  assert.match(send(Buffer.from('größe', 'latin1')), /not UTF-8/);
  assert.match(send('x', 'of-another-team'), /acknowledged as/);

  const post = async (url: string, body: object, headers = {}) =>
    (
      await fetch(`http://127.0.0.1:${url}`, {
        method: 'POST',
        body: JSON.stringify(body),
        headers: { 'content-type': 'application/json', ...headers },
      })
    ).status;
  for (const [url, body] of [
    [`${port + 80}/v1/topics/orders/messages`, { body: 'x' }],
    [`${port}/v1/topics/orders/test-messages`, { bodies: ['x'] }],
  ] as const) {
    assert.equal(await post(url, body), 200);
    assert.match(
      String(await post(url, body, { origin: 'https://other.example' })),
      /40[13]/,
      'a web page is no developer',
    );
  }
  appendFileSync(file, '  refunds: { queues: 2, ordr: true }\n');
  await dev.says(/did you mean order/);
  writeFileSync(file, `${FILE}  refunds: { queues: 2 }\n`);
  await dev.says(/applied .*topic refunds/);

  dev.press('a');
  await dev.says(/local-a has the master local-a-3 in idc-b/);
  await dev.says(/local-b has the master .* 1 of 2/);
  assert.match(send(lines.slice(250).join('\n')), /50 messages acknowledged/);
  await eventually('the tail has all', () => tail.printed().includes('größe-299'));
  assert.deepEqual(tail.printed().match(/größe-\d+/g), lines);
  dev.press('r');
  for (const group of ['a', 'b']) await dev.says(new RegExp(`local-${group} has the master .* 2 of 2`));
  await dev.end();

  const again = await start();
  assert.match(send('afterwards'), /acknowledged as/);
  assert.match(
    (await runPollux(['topic', 'tail', 'orders', '--last', '2', '--no-follow'], env)).stdout,
    /^.*größe-299\n.*afterwards\n$/,
  );
  await again.end();
});

test('it stays away from the tier of the shell, adds tokens, shows refusals, and survives a kill and a move', async (t) => {
  const folder = tierDirectory();
  const port = await freeDevPort();
  const node = `http://127.0.0.1:${port}`;
  const shell = { POLLUX_NODES: `http://127.0.0.1:${port + 90}` };
  const pollux = async (...line: readonly string[]): Promise<string> => {
    const { code, stdout, stderr } = await runPollux(line, shell);
    assert.equal(code, 0, stderr);
    return stdout;
  };
  const start = (data: string) =>
    startDev(
      t,
      [process.execPath, polluxEntry, 'dev', 'shop.yaml', '--port', String(port), '--data', data],
      folder,
      { ...process.env, ...shell },
    );
  writeFileSync(join(folder, 'shop.yaml'), FILE);
  const dev = await start('before');
  assert.match(dev.welcome, /POLLUX_NODES names other nodes/);
  const [, hint = ''] = await dev.says(/pollux (topic send .*)/);
  assert.match(await pollux(...hint.split(' ')), /acknowledged/);

  await pollux(
    'tier',
    'token',
    'add',
    'dashboard',
    '--role',
    'reader',
    '--out',
    join(folder, 'token'),
    '--node',
    node,
  );
  assert.match(await pollux('tier', 'token', 'list', '--node', node), /dashboard +reader/);
  await pollux('tier', 'token', 'revoke', 'dashboard', '--node', node);

  await pollux('application', 'require', '--force', '--node', node);
  appendFileSync(join(folder, 'shop.yaml'), 'writesTo: [audit]\n');
  await dev.says(/shop uses the topic audit, which cannot be created/);

  await dev.kill();
  renameSync(join(folder, 'before'), join(folder, 'after'));
  const moved = await start('after');
  assert.match(await pollux('topic', 'tail', 'orders', '--no-follow', '--node', node), /hello/);
  await moved.end();
});

test('it gives a service its rules, and takes them back when they leave the file', async (t) => {
  const folder = tierDirectory();
  const port = await freeDevPort();
  const file = join(folder, 'checkout.yaml');
  writeFileSync(file, SERVICE_FILE);
  const dev = await startDev(t, [process.execPath, polluxEntry, 'dev', file, '--port', String(port)], folder);
  const [, node] = await dev.says(/java -Dproject.name=checkout -Dcsp.sentinel.dashboard.server=(\S+)/);
  const program = await openCommandPort(t);
  const body = new URLSearchParams({
    app: 'checkout',
    hostname: program.hostname,
    ip: '127.0.0.1',
    port: String(program.port),
  });
  await eventually('the heartbeat brings the rule', async () => {
    await fetch(`${node}/registry/machine`, { method: 'POST', body });
    return program.flowText() === 'pay=20';
  });
  writeFileSync(file, SERVICE_FILE.replace(/service:.*/s, ''));
  await eventually('the rule is gone', () => program.flowText() === '');
  await dev.end();
});
