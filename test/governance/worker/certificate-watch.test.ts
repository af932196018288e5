/** The watch at real TLS listeners. `real/server-certificates.test.ts` has a real tier and Redis servers. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { createServer } from 'node:tls';
import { createAuthority, issueCertificate } from '../../../src/cli/security/authority.ts';
import type { AlertFinding } from '../../../src/core/alerts/board.ts';
import {
  CERTIFICATE_LIMITS,
  CertificateWatch,
} from '../../../src/governance/worker/certificates/certificate-watch.ts';
import type { ServerPorts } from '../../../src/governance/worker/certificates/tls-servers.ts';

const DAY_MS = 86_400_000;

/** Returns the state of a tier that has a server of every kind at one address. Kafka's is not among its declared ones. */
const stateWith = (address: string) => ({
  groups: new Map([['', { key: 'c/redis', kind: 'redis', replicas: [{ endpoints: { client: address } }] }]]),
  externalClusters: new Map([
    ['c/kafka', { key: 'c/kafka', kind: 'kafka', addresses: [] }],
    ['c/proxy', { key: 'c/proxy', kind: 'rocketmq', addresses: [{ address }] }],
  ]),
});

async function watching(t: TestContext) {
  const directory = mkdtempSync(join(tmpdir(), 'pollux-authority-'));
  const authority = await createAuthority(directory);
  rmSync(directory, { recursive: true });
  const server = createServer((socket) => socket.resume()).listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const access = { tls: { ca: authority.certificate } };
  let passedMs = 0;
  let alerts: readonly AlertFinding[] = [];
  const watch = new CertificateWatch({
    node: {
      registeredBrokers: async () => [{ cluster: 'c', name: 'set', address }],
      setAlerts: async (_: unknown, found: typeof alerts) => {
        alerts = found;
      },
    },
    mirror: { state: () => stateWith(address), refresh: async () => undefined },
    brokers: {
      redis: access,
      accessOfCluster: () => access,
      kafkaLogins: new Map([['c/kafka', access]]),
      clock: { now: () => ({ monotonicMs: passedMs, wallMs: Date.now() + passedMs }) },
    },
    discoveredAt: () => [address],
  } as unknown as ServerPorts);
  return {
    watch,
    async present(days: number): Promise<void> {
      const { certificate: cert, key } = await issueCertificate(authority, 'server', ['127.0.0.1'], days);
      server.setSecureContext({ cert, key });
    },
    async alertsAfter(durationMs: number): Promise<readonly AlertFinding[]> {
      passedMs += durationMs;
      await watch.tick(true);
      return alerts;
    },
  };
}

const groupsWith = (name: string, alerts: readonly AlertFinding[]): string =>
  alerts
    .flatMap((one) => (one.name === name ? one.subject.group : []))
    .sort()
    .join();

test('every kind of server raises the warning in the last fifth of its certificate, until it presents a new one', async (t) => {
  const { present, alertsAfter } = await watching(t);
  await present(90);
  assert.deepEqual(await alertsAfter(71 * DAY_MS), []);
  assert.equal(
    groupsWith('serverCertificateExpires', await alertsAfter(2 * DAY_MS)),
    'c/kafka,c/proxy,c/redis,c/set',
  );
  await present(5_000);
  assert.deepEqual(await alertsAfter(CERTIFICATE_LIMITS.readEveryMs.urgent), []);
  assert.match(String((await alertsAfter(3_560 * DAY_MS))[0]?.message), /whose authority expires/);
});

test('an expired certificate is read, and is critical where it is verified', async (t) => {
  const { present, alertsAfter } = await watching(t);
  await present(-0.01);
  const alerts = await alertsAfter(0);
  assert.equal(groupsWith('serverCertificateExpired', alerts), 'c/kafka,c/redis,c/set');
  assert.equal(groupsWith('serverCertificateExpires', alerts), 'c/proxy');
});

test('the doctor hears of servers whose certificate cannot be read', async (t) => {
  const { watch, alertsAfter } = await watching(t);
  assert.deepEqual(await alertsAfter(0), []);
  assert.equal((await watch.views.serverCertificates(null)).unread, 3);
});
