/** A real tier warns of the certificate that its Redis servers present, and the chart's script makes them load a new one. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { createAuthority, issueCertificate } from '../../src/cli/security/authority.ts';
import { eventually } from '../support/eventually.ts';
import { longFile } from '../support/long.ts';
import { runPollux } from '../support/pollux-process.ts';
import { freePort } from '../support/ports.ts';
import { serverFor } from '../support/redis-group.ts';
import { repositoryRoot } from '../support/repository.ts';
import { startTier } from '../support/tier.ts';

longFile('operations');

const SCRIPT = join(repositoryRoot, 'deploy/kubernetes/files/reload-certificate.sh');
const PASSWORD = 'password-of-orders';
/** A certificate is backdated by an hour, so with 14 minutes left it is in the last fifth of its lifetime. */
const SHORT_DAYS = 0.01;

/** Starts a server, and beside it the chart's script. Returns the server's TLS address. */
async function startPod(t: TestContext, directory: string): Promise<string> {
  const port = await freePort();
  const config = [
    `requirepass ${PASSWORD}`,
    'repl-diskless-sync-delay 0',
    `tls-port ${port}`,
    'tls-replication yes',
    'tls-auth-clients no',
    `tls-ca-cert-file ${directory}/ca.crt`,
    `tls-cert-file ${directory}/tls.crt`,
    `tls-key-file ${directory}/tls.key`,
  ];
  await serverFor(t, { config });
  const script = spawn('sh', [SCRIPT, 'redis-cli', String(port), directory, '1'], { stdio: 'ignore' });
  t.after(() => script.kill());
  return `127.0.0.1:${port}`;
}

test('an expiring certificate raises an alert and fails the doctor, until its files are renewed', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'pollux-renewal-'));
  t.after(() => rmSync(directory, { recursive: true }));
  const authority = await createAuthority(directory);
  const writeCertificate = async (days: number): Promise<void> => {
    const { certificate, key } = await issueCertificate(authority, 'redis', ['127.0.0.1'], days);
    writeFileSync(join(directory, 'tls.crt'), certificate);
    writeFileSync(join(directory, 'tls.key'), key);
  };
  writeFileSync(join(directory, 'ca.crt'), authority.certificate);
  writeFileSync(join(directory, 'REDIS_PASSWORD'), PASSWORD, { mode: 0o600 });
  await writeCertificate(SHORT_DAYS);
  const servers = `--server ${await startPod(t, directory)}@idc-a --server ${await startPod(t, directory)}@idc-b`;
  const tier = await startTier();
  t.after(() => tier.close());
  const pollux = (line: string) =>
    runPollux(line.split(' '), { POLLUX_NODES: tier.urls.join(), POLLUX_TOKEN: tier.token });
  const added = await pollux(
    `group add orders ${servers} --password-file ${directory}/REDIS_PASSWORD --tls-ca-file ${directory}/ca.crt`,
  );
  assert.equal(added.code, 0, added.stderr);
  const alerts = async () => JSON.stringify((await tier.call('GET', '/v1/alerts')).body);
  await eventually('the alert is raised', async () => (await alerts()).includes('serverCertificateExpires'));
  assert.match(
    (await pollux('doctor')).stdout,
    /PROBLEM +certificates +The server \S+ of default\/orders presents a certificate that expires/,
  );

  await writeCertificate(90);
  await eventually('the alert is cleared', async () => !(await alerts()).includes('serverCertificate'));
  await eventually('the doctor is content', async () =>
    /ok +certificates/.test((await pollux('doctor')).stdout),
  );
});
