/** Valkey with TLS, and gateways, in a cluster with a company's rules: tainted machines, a quota, and assigned user ids. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import { issueCertificate, readAuthority } from '../../../src/cli/security/authority.ts';
import { streamKey } from '../../../src/core/streams/keys.ts';
import { eventually } from '../../support/eventually.ts';
import { IMAGES } from '../cluster/images.ts';
import type { Installation } from '../installation.ts';
import { Traffic } from '../traffic.ts';
import type { Trial } from './trial.ts';

/** OpenShift assigns an id like this, which no image knows, and the group 0. */
const ASSIGNED_ID = 1_000_680_000;

const VALUES = {
  tolerations: [{ key: 'dedicated', value: 'brokers', effect: 'NoSchedule' }],
  priorityClassName: 'brokers',
  podSecurityContext: { runAsUser: ASSIGNED_ID, runAsGroup: null, fsGroup: ASSIGNED_ID },
  gateway: { replicas: 1, brokersSecret: 'brokers' },
  redis: { image: IMAGES.valkey, program: 'valkey', tls: true },
};

const secretOf = (name: string, stringData: Record<string, string>): object => ({
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: { name, namespace: 'pollux' },
  stringData,
});

/** Gives the servers a new certificate, and returns its serial number. */
async function certifyServers({ folder, cluster }: Installation): Promise<string> {
  const authority = readAuthority(join(folder, 'pollux-tier'));
  const { certificate, key } = await issueCertificate(authority, 'redis', ['*.pollux-redis.pollux.svc'], 90);
  const files = { 'ca.crt': authority.certificate, 'tls.crt': certificate, 'tls.key': key };
  await cluster.apply(secretOf('pollux-redis-tls', files));
  return new X509Certificate(certificate).serialNumber;
}

async function renewsCertificate(installation: Installation): Promise<void> {
  const serialNumber = await certifyServers(installation);
  for (const server of await installation.servers()) {
    const address = await installation.kubectl(`get pod ${server} -o jsonpath={.status.podIP}`);
    await eventually(`${server} presents the new certificate`, async () => {
      const presented = await installation.run(`openssl s_client -connect ${address}:6379 </dev/null`);
      return new X509Certificate(presented).serialNumber === serialNumber;
    });
  }
}

async function replacesGateways(installation: Installation): Promise<void> {
  await installation.pollux('topic add orders --queues main=1');
  const env = {
    GATEWAY: 'http://pollux-gateway-a:7480/v1/topics/orders/messages',
    GATEWAY_TOKEN: installation.read('pollux-tier/operator-token'),
    STREAM: streamKey('default', 'orders', 0),
  };
  const sender = await Traffic.start(installation, { name: 'sender', hasTls: true, env });
  const before = await sender.totals();
  const formerPods = (await installation.kubectl('get pods -l app=pollux-gateway -o name')).replaceAll(
    '\n',
    ' ',
  );
  await installation.upgrade({
    ...VALUES,
    gateway: { ...VALUES.gateway, podLabels: { generation: 'second' } },
  });
  await installation.kubectl(`wait --for delete --timeout 2m ${formerPods}`);
  const after = await sender.assertWritesFlow();
  assert.equal(after.failed, before.failed, after.lastError);
}

export const clusterOfCompany: Trial = async (installation, step) => {
  await installation.createSecrets();
  await certifyServers(installation);
  const logins = {
    password: installation.read('redis-password'),
    tls: { ca: installation.read('pollux-tier/ca.pem') },
  };
  await installation.cluster.apply(secretOf('brokers', { 'brokers.json': JSON.stringify(logins) }));
  await installation.run(`
    kubectl create priorityclass brokers --value 1000
    kubectl -n pollux create quota requests --hard requests.cpu=100,requests.memory=100Gi
    kubectl taint nodes --all dedicated=brokers:NoSchedule`);
  try {
    await installation.install(VALUES);
    const traffic = await Traffic.start(installation, { hasTls: true });
    await step('the servers load a renewed certificate', () => renewsCertificate(installation));
    await step('the gateways are replaced under load, and no send fails', () =>
      replacesGateways(installation),
    );
    await step("the master's pod is deleted", async () => {
      await installation.kubectl(`delete pod ${(await installation.master()).pod}`);
      await installation.awaitHealth();
    });
    return traffic;
  } finally {
    await installation.run('kubectl taint nodes --all dedicated-');
  }
};
