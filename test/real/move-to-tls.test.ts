/**
 * A tier in plain text is moved to TLS under traffic, by the commands that its status names. Then its
 * certificates are renewed, and a lost admin's token is recovered. The cases build on each other.
 */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { connect } from 'node:tls';
import { parseDocument } from 'yaml';
import { createAuthority, issueCertificate, readAuthority } from '../../src/cli/security/authority.ts';
import { AdminClient } from '../../src/sdk/admin-client.ts';
import { Producer } from '../../src/sdk/producer.ts';
import { ANSWER_TIMEOUT_MS, eventually } from '../support/eventually.ts';
import { taken } from '../support/ground.ts';
import { longFile } from '../support/long.ts';
import { polluxEntry, runPollux } from '../support/pollux-process.ts';
import { readBack } from '../support/read-back.ts';
import { type TierNode, tierDirectory, trustOf } from '../support/tier.ts';
import { startWriteLoad, type WriteLoad } from '../support/write-load.ts';
import { GROUP, UpgradedTier } from './upgraded-tier.ts';

longFile('operations');

const RECOVERY_TOKEN = 'a-token-for-the-recovery-0123456789-abcdef';

let upgraded: UpgradedTier;
let load: WriteLoad | undefined;

const folder = (): string => upgraded.ground.tier.directory;
const caFile = (): string => join(folder(), 'ca.pem');
const secureUrl = ({ httpUrl }: TierNode): string => httpUrl.replace('http', 'https');

const adminAt = (nodes: readonly TierNode[], token = upgraded.ground.tier.token): AdminClient =>
  new AdminClient({
    ...trustOf({ caFile: caFile() }),
    nodes: nodes.map(secureUrl),
    token,
    timeoutMs: ANSWER_TIMEOUT_MS,
  });

async function secure(...line: readonly string[]): Promise<void> {
  const { code, stderr } = await runPollux(['secure', ...line]);
  assert.equal(code, 0, stderr);
}

const gapsOf = async (node: TierNode): Promise<string[]> =>
  taken(await adminAt([node]).call('checks', {}), 'checks').securityGaps.map(({ name }) => name);

async function writesOn(): Promise<void> {
  const counts = () => load?.idcs.map(({ acknowledged }) => acknowledged.size) ?? assert.fail();
  const from = counts();
  await eventually('both IDCs write', () => counts().every((count, at) => count >= (from[at] ?? 0) + 10));
}

/** The two other nodes have to commit while this one is down, whichever settings each of them has. */
async function restart(node: TierNode): Promise<void> {
  await node.stop();
  const others = adminAt(upgraded.nodes.filter((other) => other !== node));
  await eventually(
    'the others commit',
    async () => (await others.call('keyValueSet', { body: { key: 'down', value: node.name } })).ok,
  );
  await node.start();
  await eventually(
    `${node.name} is current`,
    async () => !taken(await adminAt([node]).call('status', {}), 'status').stale,
  );
  await writesOn();
}

async function serialAt(node: TierNode): Promise<string | undefined> {
  const socket = connect({ host: '127.0.0.1', port: node.sentinelPort, ca: readFileSync(caFile()) });
  await once(socket, 'secureConnect');
  const serial = socket.getPeerX509Certificate()?.serialNumber;
  socket.destroy();
  return serial;
}

before(async () => {
  upgraded = await UpgradedTier.start(polluxEntry);
  await upgraded.startTraffic([Producer]);
});

after(async () => {
  await load?.stop();
  await upgraded.close();
});

test("the status names the commands that close the tier's security gaps", async () => {
  const { stdout } = await upgraded.pollux('status');
  for (const step of ['certificate', 'require-tokens', 'require-session-secrets'])
    assert.match(stdout, new RegExp(`pollux secure ${step} --config FILE`));
  assert.match(readFileSync(upgraded.nodes[0].logFile, 'utf8'), /"security.gap"/);
  assert.match((await upgraded.pollux('tier', 'token', 'list')).stdout, / admin .* never /);
});

test('node by node the tier accepts TLS, while clients go on in plain text', async () => {
  await secure('authority', '--out', folder());
  for (const node of upgraded.nodes) {
    await secure('certificate', '--config', node.configFile, '--authority', folder());
    await upgraded.replace(node, polluxEntry);
    if (node === upgraded.nodes[0]) assert.ok((await gapsOf(node)).includes('plainLink'));
  }
  for (const node of upgraded.nodes)
    await eventually(
      `the links of ${node.name} are encrypted`,
      async () => !(await gapsOf(node)).includes('plainLink'),
    );
  const access = { ...trustOf({ caFile: caFile() }), token: upgraded.ground.tier.token };
  load = startWriteLoad(upgraded.nodes.map(secureUrl), Producer, access);
  await writesOn();
  await upgraded.assertNothingLost();
});

test('node by node it refuses plain text and callers without a token', async () => {
  for (const node of upgraded.nodes) {
    for (const step of ['enforce-tls', 'require-tokens', 'require-session-secrets'])
      await secure(step, '--config', node.configFile);
    await restart(node);
    assert.deepEqual(await gapsOf(node), ['unsignedOperators']);
    assert.equal((await fetch(`${node.httpUrl}/v1/status`)).status, 400);
  }
});

test('a certificate that is about to expire is an alert, and a renewal ends it without a restart', async () => {
  const [node] = upgraded.nodes;
  const expiring = async () => taken(await adminAt([node]).call('checks', {}), 'checks').expiringCertificates;
  const { certificate, key } = await issueCertificate(
    readAuthority(folder()),
    node.name,
    ['127.0.0.1'],
    10 / 1_440,
  );
  writeFileSync(join(folder(), `${node.name}.key`), key);
  writeFileSync(join(folder(), `${node.name}.pem`), certificate);
  await eventually('the alert is raised', async () =>
    /^tls.certificateFile .* expires at/.test((await expiring()).join()),
  );
  const pids = upgraded.nodes.map((one) => one.pid());
  for (const one of upgraded.nodes) {
    await secure('certificate', '--config', one.configFile, '--authority', folder());
    const { serialNumber } = new X509Certificate(readFileSync(join(folder(), `${one.name}.pem`)));
    await eventually(
      `${one.name} shows its new certificate`,
      async () => (await serialAt(one)) === serialNumber,
    );
    await writesOn();
  }
  await eventually('the alert has ended', async () => (await expiring()).length === 0);
  assert.deepEqual(
    upgraded.nodes.map((one) => one.pid()),
    pids,
  );
});

test('the authority is replaced without a restart, and the nodes find each other with its certificates', async () => {
  const other = tierDirectory();
  const { certificate } = await createAuthority(other);
  const early = await runPollux([
    'secure',
    'certificate',
    '--config',
    upgraded.nodes[0].configFile,
    '--authority',
    other,
  ]);
  assert.match(early.stderr, /lacks this authority/);
  appendFileSync(caFile(), certificate);
  for (const { configFile } of upgraded.nodes)
    await secure('certificate', '--config', configFile, '--authority', other);
  writeFileSync(caFile(), certificate);
  await restart(upgraded.nodes[2]);
});

test('root on a majority of the nodes recovers an admin token, and root on one does not', async () => {
  writeFileSync(join(folder(), 'recovery-token'), RECOVERY_TOKEN, { mode: 0o600 });
  const isValid = async () => (await adminAt(upgraded.nodes, RECOVERY_TOKEN).call('tokenList', {})).ok;
  for (const node of upgraded.nodes.slice(1)) {
    assert.equal(await isValid(), false);
    const document = parseDocument(readFileSync(node.configFile, 'utf8'));
    document.setIn(['access', 'recoveryToken'], { file: 'recovery-token' });
    writeFileSync(node.configFile, String(document));
    await restart(node);
  }
  await eventually('the token is valid', isValid);
  const { changes } = taken(await adminAt(upgraded.nodes).call('changeList', {}), 'changes');
  assert.equal(changes.find(({ kind }) => kind === 'tokenAdded')?.by, 'root of pollux-b, pollux-w');
});

test('nothing that was acknowledged is lost', async () => {
  const acknowledged = load?.acknowledged() ?? assert.fail();
  const group = async () =>
    taken(await adminAt(upgraded.nodes).call('groupGet', { parameters: { group: GROUP } }), GROUP);
  const kept = await readBack({ groups: upgraded.ground.groups, group });
  assert.deepEqual(
    acknowledged.filter((id) => !kept.has(id)),
    [],
  );
});
