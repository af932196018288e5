import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, it } from 'node:test';
import { nodeName, siteName } from '../../src/core/primitives/identifiers.ts';
import { consolePolicy } from '../../src/http/browsers.ts';
import { type ConsoleFiles, readConsoleFiles } from '../../src/http/console-files.ts';
import { isOwnOrigin } from '../../src/main/console-settings.ts';
import { addressedNodes } from '../../src/main/node-addresses.ts';
import { closeListeners, openListener } from './listener-fixture.ts';

afterEach(closeListeners);

const PAGE = '<!doctype html><script type="module" src="assets/main-AB12.js"></script>';
const SCRIPT = 'console.log("pollux");\n'.repeat(100);
const BROWSER = { accept: 'text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8' };
const OTHER_NODE = 'http://127.0.0.1:7410';

/** The directory is gone before the first request: the listener has read it once. */
function builtConsole(): ConsoleFiles | null {
  const directory = mkdtempSync(join(tmpdir(), 'pollux-console-'));
  try {
    assert.equal(readConsoleFiles(directory), null);
    mkdirSync(join(directory, 'assets'));
    writeFileSync(join(directory, 'index.html'), PAGE);
    writeFileSync(join(directory, 'assets/main-AB12.js'), SCRIPT);
    return readConsoleFiles(directory);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

const open = (files = builtConsole()) =>
  openListener(undefined, undefined, undefined, undefined, {
    nodes: () => [{ name: nodeName('node-b'), site: siteName('idc-b'), httpUrl: `${OTHER_NODE}/` }],
    console: { files, isOwnHost: () => false, isOwnOrigin: (origin) => origin === OTHER_NODE },
  });

describe('serving the console', () => {
  it('gives a browser the page under a strict policy, and everybody else the line', async () => {
    const { fetch } = await open();
    const page = await fetch('/', { headers: BROWSER });
    assert.equal(await page.text(), PAGE);
    assert.equal(page.headers.get('content-type'), 'text/html; charset=utf-8');
    assert.equal(page.headers.get('cache-control'), 'no-cache');
    assert.equal(page.headers.get('x-content-type-options'), 'nosniff');
    assert.equal(page.headers.get('x-frame-options'), 'DENY');
    assert.equal(
      page.headers.get('content-security-policy'),
      `default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self' ${OTHER_NODE}; base-uri 'none'; form-action 'none'; frame-ancestors 'none'`,
    );
    for (const accept of ['*/*', 'application/json', 'text/html;q=0, */*']) {
      const line = await fetch('/', { headers: { accept } });
      assert.match(await line.text(), /^pollux: the interface is described at [^\n]+\n$/, accept);
      assert.match(line.headers.get('vary') ?? '', /^Accept,/);
    }
  });

  it('sends assets compressed and for keeps, and a page that has not changed not again', async () => {
    const { fetch, refusal } = await open();
    const asset = await fetch('/assets/main-AB12.js', { headers: { 'accept-encoding': 'gzip, br' } });
    assert.equal(await asset.text(), SCRIPT);
    assert.equal(asset.headers.get('content-encoding'), 'gzip');
    assert.ok(Number(asset.headers.get('content-length')) < SCRIPT.length / 10);
    assert.match(asset.headers.get('cache-control') ?? '', /immutable/);
    assert.match(asset.headers.get('content-type') ?? '', /^text\/javascript/);
    const plain = await fetch('/assets/main-AB12.js', { headers: { 'accept-encoding': 'identity' } });
    assert.equal(plain.headers.get('content-encoding'), null);
    assert.equal(await plain.text(), SCRIPT);
    await refusal('unknownPath', '/assets/main-OLD.js');

    const tag = (await fetch('/', { headers: BROWSER })).headers.get('etag') ?? '';
    const again = await fetch('/', { headers: { ...BROWSER, 'if-none-match': tag } });
    assert.equal(again.status, 304);
    assert.match(again.headers.get('content-security-policy') ?? '', /7410/);
  });

  it('serves everything else without its files, and tells a browser how to get them', async () => {
    const { fetch } = await open(null);
    assert.match(await (await fetch('/', { headers: BROWSER })).text(), /no console.*npm run build/);
    assert.equal((await fetch('/v1/status')).status, 200);
  });

  it('names only the port of a node whose host no policy can name', () => {
    const policy = consolePolicy([
      'http://[2001:db8::1]:7400',
      'http://node_b:7400',
      'https://w.example.com',
    ]);
    assert.match(policy, /connect-src 'self' http:\/\/\*:7400 https:\/\/w\.example\.com;/);
  });
});

describe('pages of other origins', () => {
  const PATHS = ['/v1/nodes', '/v1/routes/orders', '/v1/groups/none', '/v1/tokens', '/v1/events'];

  it('may read answers, refusals and streams if they are of the tier, and otherwise nothing', async () => {
    const { fetch } = await open();
    for (const path of PATHS) {
      for (const [origin, allowed] of [
        [OTHER_NODE, OTHER_NODE],
        ['http://127.0.0.1:7411', null],
        ['null', null],
      ] as const) {
        const { headers, body } = await fetch(path, { headers: { origin }, token: false });
        await body?.cancel();
        assert.equal(headers.get('access-control-allow-origin'), allowed, `${path} from ${origin}`);
        assert.equal(headers.get('access-control-allow-credentials'), null);
        assert.equal(headers.get('vary'), 'Origin');
      }
    }
  });

  it('may send an action with the token if they are of the tier', async () => {
    const { fetch } = await open();
    const preflight = (origin: string) =>
      fetch('/v1/automatic-stops', {
        method: 'OPTIONS',
        token: false,
        headers: { origin, 'access-control-request-method': 'POST' },
      });
    const { status, headers } = await preflight(OTHER_NODE);
    assert.equal(status, 204);
    assert.equal(headers.get('access-control-allow-origin'), OTHER_NODE);
    assert.equal(headers.get('access-control-allow-headers'), 'authorization, content-type');
    assert.match(headers.get('access-control-allow-methods') ?? '', /POST, PATCH, DELETE/);
    assert.equal((await preflight('https://example.com')).headers.get('access-control-allow-headers'), null);
  });

  it('are of the tier by the URL of a node, another name of its machine, or the configuration', () => {
    const configuration = {
      nodes: [
        { name: 'a', site: 'idc-a', http: 'http://Pollux-A.example.com:7400/', peer: '10.1.0.5:7401' },
        { name: 'b', site: 'idc-b', http: 'http://pollux-b.example.com', peer: '[2001:db8::5]:7401' },
        { name: 'w', site: 'witness', http: 'https://w.example.com:443', peer: '10.3.0.5:7401' },
      ],
      console: { origins: ['https://Pollux.example.com/#/groups'] },
    };
    const own = [
      'http://pollux-a.example.com:7400',
      'http://10.1.0.5:7400',
      'http://localhost:7400',
      'http://127.0.0.1:7400',
      'http://[::1]:7400',
      'http://pollux-b.example.com',
      'http://[2001:db8::5]',
      'https://w.example.com',
      'https://pollux.example.com',
    ];
    const foreign = [
      'http://10.1.0.5:7401',
      'http://localhost:3000',
      'https://pollux-a.example.com:7400',
      'http://pollux-a.example.com.example.org:7400',
      'http://pollux.example.com',
      'https://10.3.0.5',
    ];
    assert.deepEqual(
      [...own, ...foreign].filter((origin) =>
        isOwnOrigin(addressedNodes(configuration, { members: new Map() }), configuration, origin),
      ),
      own,
    );
  });
});
