/** Plain HTTP at a node and at a gateway that enforce TLS: health checks get their status, and nothing else is served. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, afterEach, describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { nodeName } from '../../../src/core/primitives/identifiers.ts';
import { Gateway } from '../../../src/gateway/server.ts';
import type { ListenerTls } from '../../../src/net/inbound/handshaker.ts';
import { must, TOKEN } from '../../http/fake-node.ts';
import { closeListeners, openListener } from '../../http/listener-fixture.ts';
import { certificatesOf, issue } from '../../support/certificates.ts';
import { roomyGuard } from './roomy-guard.ts';

const directory = mkdtempSync(join(tmpdir(), 'pollux-plain-health-'));
after(() => rmSync(directory, { recursive: true, force: true }));
issue(directory, 'ca');
issue(directory, 'node', 'ca');
const certificates = certificatesOf(directory, 'node');

const PASSES = 'HTTP/1.1 200 OK\r\ncontent-length: 0\r\nconnection: close\r\n\r\n';
const FAILS = PASSES.replace('200 OK', '503 Service Unavailable');
const REFUSED = /^HTTP\/1\.1 400 [^{]*\{"error":[^}]*accepts only TLS[^}]*\}+$/;

const request = (line: string): string =>
  `${line} HTTP/1.1\r\nhost: x\r\nauthorization: Bearer ${TOKEN}\r\n\r\n`;

/**
 * Sends the pieces, and returns everything received until the server closes the connection. The pauses put
 * the pieces into separate packets.
 */
async function answerTo(url: string, ...pieces: readonly string[]): Promise<string> {
  const socket = connect({
    port: Number(new URL(url).port),
    host: '127.0.0.1',
    noDelay: true,
    allowHalfOpen: true,
  });
  const chunks = socket.toArray();
  for (const piece of pieces) {
    if (socket.writable) socket.write(piece);
    await sleep(5);
  }
  return (await chunks).join('');
}

async function enforcingNode(clientCertificates: ListenerTls['clientCertificates']) {
  const refusedLogins: string[] = [];
  const guard = {
    ...roomyGuard(),
    onRefusedLogin: (_host: string, why: string) => void refusedLogins.push(why),
  };
  const tls = { mode: 'enforcing', clientCertificates, certificates: () => certificates } as const;
  return {
    ...(await openListener(undefined, undefined, undefined, undefined, { tls, guard })),
    refusedLogins,
  };
}

describe('plain HTTP where TLS is enforced', () => {
  afterEach(closeListeners);

  for (const clientCertificates of ['none', 'require'] as const)
    it(`gets only the status of a health check, with client certificates ${clientCertificates}`, async () => {
      const { url, node, refusedLogins } = await enforcingNode(clientCertificates);
      assert.equal(await answerTo(url, request('GET /healthz')), PASSES);
      assert.equal(await answerTo(url, request('GET /readyz')), FAILS);
      must(node.apply({ type: 'member.join', node: nodeName('node-a'), directoryId: 'directory-1' }));
      for (const method of ['GET', 'HEAD', 'OPTIONS'])
        assert.equal(await answerTo(url, `${method} /readyz HTTP/1.0\r\n\r\n`), PASSES);
      assert.equal(await answerTo(url, 'G', 'ET /rea', 'dyz HTTP/1.1\r\n', '\r\n'), PASSES);
      assert.deepEqual(refusedLogins, []);
    });

  it('is not suggested by the URL that the node announces', async () => {
    assert.match((await enforcingNode('none')).url, /^https:/);
  });

  it('is refused for everything else', async () => {
    const { url, refusedLogins } = await enforcingNode('none');
    const lines = [
      'GET /v1/status',
      'GET /metrics',
      'GET /',
      'POST /healthz',
      'GET /healthz/../metrics',
      'GET /readyz?x',
      'GET /healthzz',
    ];
    for (const line of lines) assert.match(await answerTo(url, request(line)), REFUSED, line);
    assert.match(await answerTo(url, 'GET /', 'v1/status HTTP/1.1\r\n\r\n'), REFUSED);
    assert.equal(refusedLogins.length, lines.length + 1);
  });

  it('gets no answer to a second request on the connection of a health check', async () => {
    const { url } = await enforcingNode('none');
    const check = request('GET /healthz');
    const second = request('GET /v1/status');
    assert.equal(await answerTo(url, check + second), PASSES);
    assert.equal(await answerTo(url, check, second), PASSES);
  });

  it('is treated alike by a gateway', async (t) => {
    const gateway = new Gateway({
      clients: { nodes: [(await openListener()).url], cluster: 'default' },
      audit: () => undefined,
      advertised: '127.0.0.1:1',
      tls: () => certificates,
      version: '0.0.0',
      onEvent: () => undefined,
      onBug: assert.ifError,
    });
    t.after(() => gateway.stop());
    const url = await gateway.listen('127.0.0.1', 0);
    assert.equal(await answerTo(url, request('GET /healthz') + request('GET /metrics')), PASSES);
    assert.match(await answerTo(url, request('GET /metrics')), REFUSED);
  });
});
