import assert from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { type TestContext, test } from 'node:test';
import { proxyFor } from '../../../src/net/outbound/proxy-environment.ts';
import { leftOutIf } from '../../support/left-out.ts';

type Route = 'direct' | 'proxy';

const EXEMPTIONS: readonly (readonly [noProxy: string, host: string, route: Route])[] = [
  ['', 'hooks.test', 'proxy'],
  ['*', 'hooks.test', 'direct'],
  ['hooks.test', 'hooks.test', 'direct'],
  ['hooks.test', 'a.b.hooks.test', 'direct'],
  ['hooks.test', 'myhooks.test', 'proxy'],
  ['a.hooks.test', 'hooks.test', 'proxy'],
  ['.hooks.test', 'hooks.test', 'direct'],
  ['.hooks.test', 'a.hooks.test', 'direct'],
  ['HOOKS.test.', 'hooks.test', 'direct'],
  ['hooks.test', 'hooks.test.', 'direct'],
  ['other.test ,, hooks.test', 'hooks.test:8443', 'direct'],
  ['192.0.2.5', '192.0.2.5', 'direct'],
  ['192.0.2.5', '192.0.2.50', 'proxy'],
  ['2.5', '192.0.2.5', 'proxy'],
  ['192.0.2.0/25', '192.0.2.127', 'direct'],
  ['192.0.2.0/25', '192.0.2.128', 'proxy'],
  ['192.0.2.9/24', '192.0.2.5', 'direct'],
  ['192.0.2.5/33', '192.0.2.5', 'proxy'],
  ['192.0.2.0/24', 'hooks.test', 'proxy'],
  ['2001:db8::5', '[2001:db8::5]', 'direct'],
  ['2001:db8:1::/48', '[2001:db8:2::5]', 'proxy'],
];

/**
 * Listens on a loopback port, and returns its address. It passes the first bytes of each connection to
 * `onBytes`, and then closes the connection.
 */
async function listen(t: TestContext, onBytes: (text: string) => void): Promise<string> {
  const server = createServer((socket) =>
    socket.once('data', (bytes) => {
      onBytes(String(bytes));
      socket.destroy();
    }),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const withCurl = leftOutIf(spawnSync('curl', ['--version']).error ? 'curl is not installed' : null);

test('takes the same route as the real curl', withCurl, async (t) => {
  const routesOfCurl: string[] = [];
  const receiver = await listen(t, () => routesOfCurl.push('direct'));
  const proxy = await listen(t, (text) => routesOfCurl.push(text.startsWith('CONNECT') ? 'proxy' : text));
  const bothTake = async (route: Route, url: string, variables: NodeJS.ProcessEnv): Promise<void> => {
    const label = `${url} with ${JSON.stringify(variables)}`;
    const env = { PATH: process.env['PATH'], ...variables };
    // With --connect-to, a direct call goes to loopback whatever the URL says.
    await once(execFile('curl', ['--disable', '--connect-to', `::${receiver}`, url], { env }), 'close');
    assert.deepEqual(routesOfCurl.splice(0), [route], `curl: ${label}`);
    assert.equal(
      proxyFor(new URL(url), variables)?.origin,
      route === 'proxy' ? `http://${proxy}` : undefined,
      label,
    );
  };
  for (const [noProxy, host, route] of EXEMPTIONS)
    await bothTake(route, `https://${host}/`, { HTTPS_PROXY: proxy, NO_PROXY: noProxy });
  const url = 'https://hooks.test/';
  await bothTake('proxy', url, { HTTPS_PROXY: `HTTP://ann:word@${proxy}/` });
  await bothTake('proxy', url, { HTTPS_PROXY: `ann:word@${proxy}` });
  await bothTake('proxy', url, { ALL_PROXY: proxy });
  await bothTake('proxy', url, { HTTPS_PROXY: proxy, all_proxy: receiver });
  await bothTake('proxy', url, { https_proxy: proxy, HTTPS_PROXY: receiver });
  await bothTake('proxy', url, { https_proxy: proxy, no_proxy: 'other.test', NO_PROXY: '*' });
  await bothTake('direct', url, { http_proxy: proxy });
  await bothTake('direct', 'http://hooks.test/', { https_proxy: proxy });
});

test('also reads ports, wildcards, IPv6 ranges and HTTP_PROXY, and calls loopback directly', () => {
  const isDirect = (noProxy: string, host: string): boolean =>
    proxyFor(new URL(`http://${host}/`), { HTTP_PROXY: 'proxy.test:3128', NO_PROXY: noProxy }) === null;
  assert.equal(isDirect('hooks.test:80', 'hooks.test'), true);
  assert.equal(isDirect('hooks.test:80', 'hooks.test:81'), false);
  assert.equal(isDirect('other.test *.hooks.test', 'a.hooks.test'), true);
  assert.equal(isDirect('[2001:db8::5]:80', '[2001:db8::5]'), true);
  assert.equal(isDirect('2001:db8::/33', '[2001:db8:7fff::5]'), true);
  assert.equal(isDirect('2001:db8::/33', '[2001:db8:8000::5]'), false);
  assert.equal(isDirect('', 'localhost'), true);
});

test('names the variable of an unusable proxy, and not its password', () => {
  for (const value of ['socks5://ann:word@proxy.test', 'ann:word@proxy.test:port'])
    assert.throws(() => proxyFor(new URL('https://hooks.test/'), { ALL_PROXY: value }), {
      message: 'the proxy in ALL_PROXY is neither HOST:PORT nor an http or https URL',
    });
});
