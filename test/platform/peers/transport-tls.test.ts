/** Mutual TLS between two nodes, in each mode that they pass through. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer as createPlainServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { connect, createServer } from 'node:tls';
import { nodeName } from '../../../src/core/primitives/identifiers.ts';
import type { PeerTls } from '../../../src/platform/peers/connection.ts';
import { callPeer } from '../../../src/platform/peers/roll-call.ts';
import { certificatesOf, issue, peerTlsOf } from '../../support/certificates.ts';
import { eventually } from '../../support/eventually.ts';
import { freePort } from '../../support/ports.ts';
import { recordingLogger } from '../recording-logger.ts';
import { LOOPBACK, SECRET, tcpNetwork } from '../tcp-peers.ts';
import { contractNodes } from '../transport-contract.ts';

const directory = mkdtempSync(join(tmpdir(), 'pollux-peer-tls-'));
after(() => rmSync(directory, { recursive: true, force: true }));
issue(directory, 'ca');
issue(directory, 'node', 'ca');
issue(directory, 'unknown');

const [A = nodeName(''), B = nodeName('')] = contractNodes;

const tlsOf = (mode: PeerTls['mode'] | null, name = 'node'): PeerTls | null =>
  mode && peerTlsOf(directory, mode, name);

async function pair(t: TestContext, ofA: PeerTls | null, ofB: PeerTls | null) {
  const network = tcpNetwork();
  t.after(network.dispose);
  const a = network.open(A, { tls: ofA });
  const b = network.open(B, { tls: ofB });
  await b.start();
  return { a, b, network, link: () => a.peers().get(B) };
}

for (const [ofA, ofB, isPlain] of [
  ['permissive', null, true],
  [null, 'permissive', false],
  ['permissive', 'permissive', false],
  ['enforcing', 'permissive', false],
  ['permissive', 'enforcing', false],
] as const)
  test(`${ofA ?? 'no TLS'} reaches ${ofB ?? 'no TLS'}`, async (t) => {
    const { a, link } = await pair(t, tlsOf(ofA), tlsOf(ofB));
    await a.start();
    await eventually('they are connected', () => link()?.connected === true);
    assert.equal(link()?.whyPlain !== undefined, isPlain);
  });

for (const [what, ofA, ofB, why] of [
  ['no TLS against enforcing', null, tlsOf('enforcing'), /needsTls/],
  ['enforcing against no TLS', tlsOf('enforcing'), null, /TLS failed/],
  [
    "the dialler's certificate of an unknown authority",
    tlsOf('enforcing', 'unknown'),
    tlsOf('enforcing'),
    /TLS failed/,
  ],
  [
    "the acceptor's certificate of an unknown authority",
    tlsOf('enforcing'),
    tlsOf('enforcing', 'unknown'),
    /self.signed/,
  ],
] as const)
  test(`refused: ${what}`, async (t) => {
    const { a, link } = await pair(t, ofA, ofB);
    await a.start();
    await eventually('the link says why', () => why.test(link()?.problem ?? ''));
  });

test('a roll call tells a node that refuses it from one that is gone', async (t) => {
  const { b } = await pair(t, null, tlsOf('enforcing'));
  const running = b.address() ?? assert.fail();
  const mute = { host: LOOPBACK, port: await freePort() };
  const muteServer = createPlainServer((socket) => socket.on('error', () => undefined).resume()).listen(mute);
  t.after(() => muteServer.close());
  const call = async (address: typeof running, tls: PeerTls | null, secret = SECRET) =>
    (await callPeer(B, address, { self: A, secret, tls, logger: recordingLogger() })).kind;
  const answers = await Promise.all([
    call(running, tlsOf('enforcing')),
    call(running, tlsOf('enforcing'), 'another secret'),
    call(running, tlsOf('enforcing', 'unknown')),
    call(running, null),
    call({ host: LOOPBACK, port: await freePort() }, tlsOf('enforcing')),
    call(mute, tlsOf('enforcing')),
  ]);
  assert.deepEqual(answers, ['proven', 'refusing', 'refusing', 'refusing', 'absent', 'silent']);
});

test('a relay with a certificate of the same authority cannot pass the proofs on', async (t) => {
  const { a, b, network, link } = await pair(t, tlsOf('enforcing'), tlsOf('enforcing'));
  const relay = createServer(certificatesOf(directory, 'node'), (stream) => {
    const onward = connect({ ...tlsOf('enforcing')?.dialOptions, ...b.address() });
    for (const one of [stream, onward]) one.on('error', () => undefined);
    stream.pipe(onward).pipe(stream);
  });
  t.after(() => void relay.close());
  const port = await freePort();
  await once(relay.listen(port, LOOPBACK), 'listening');
  network.peers.set(B, { host: LOOPBACK, port });
  await a.start();
  await eventually('the proof fails', () => /wrongSecret/.test(link()?.problem ?? ''));
});
