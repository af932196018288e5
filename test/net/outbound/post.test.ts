/**
 * Each request is sent from a child process, because the proxy and the trusted CA certificates are set by
 * environment variables.
 */
import assert from 'node:assert/strict';
import { execFile, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { startReceiver } from '../../support/webhook-receiver.ts';

const PROGRAM = `
  const { post } = await import(${JSON.stringify(new URL('../../../src/net/outbound/post.js', import.meta.url))});
  const body = JSON.stringify({ type: 'test', timestamp: new Date(), data: { name: 'one' } });
  const posted = post({ url: new URL(process.argv[1]), headers: {}, body }, AbortSignal.timeout(30_000));
  process.stdout.write(String(await posted.then(({ status }) => status, (error) => error.code ?? error.message)));`;

const posted = async (url: string, env: NodeJS.ProcessEnv): Promise<string> =>
  (await promisify(execFile)(process.execPath, ['--input-type=module', '-e', PROGRAM, url], { env })).stdout;

test('posts directly and through a proxy with a login, and only to a certificate that it trusts', async (t) => {
  const words =
    'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 1 -subj /CN=hook -addext subjectAltName=IP:127.0.0.1,DNS:hooks.test -keyout -';
  const pem = execFileSync('openssl', words.split(' '), { stdio: 'pipe', encoding: 'utf8' });
  const folder = mkdtempSync(join(tmpdir(), 'pollux-post-'));
  writeFileSync(join(folder, 'ca.pem'), pem);
  const receiver = await startReceiver({ key: pem, cert: pem });
  const asked: unknown[] = [];
  const proxy = createServer(({ url }, response) => response.writeHead(202).end(String(asked.push(url))));
  proxy.on('connect', ({ url, headers }, socket) => {
    if (headers['proxy-authorization'] !== `Basic ${btoa('ann:p@ss')}`)
      return void socket.end('HTTP/1.1 407 Login\r\n\r\n');
    asked.push(url);
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    pipeline(socket, connect(Number(new URL(receiver.url).port), '127.0.0.1'), socket, () => undefined);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  t.after(() => [proxy.close(), receiver.close(), rmSync(folder, { recursive: true })]);
  const at = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const env = {
    NODE_EXTRA_CA_CERTS: join(folder, 'ca.pem'),
    HTTPS_PROXY: `http://ann:p%40ss@${at}`,
    http_proxy: at,
  };

  assert.match(await posted(receiver.url, {}), /SELF_SIGNED/);
  assert.equal(await posted(receiver.url, env), '204');
  assert.equal(await posted('https://hooks.test/a', env), '204');
  assert.match(await posted('https://other.test/a', env), /ALTNAME/);
  assert.equal(await posted('http://hooks.test/a?b#secret=c', env), '202');
  assert.deepEqual(asked, ['hooks.test:443', 'other.test:443', 'http://hooks.test/a?b']);
  assert.equal(
    await posted('https://hooks.test/a', { HTTPS_PROXY: at }),
    `the proxy ${at} refused the connection to hooks.test with status 407`,
  );
});
