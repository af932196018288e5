/** The control plane and the DNS server of the test cluster. Their computer is also the router between the machines. */
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../../support/eventually.ts';
import type { Computer } from './computer.ts';

/** The address of the API server and of the DNS server. */
export const CONTROL_ADDRESS = '10.200.0.1';

function writeFiles({ home }: Computer, kubeconfig: string): void {
  const token = randomUUID();
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2_048 });
  writeFileSync(join(home, 'accounts.key'), privateKey.export({ type: 'pkcs1', format: 'pem' }));
  writeFileSync(join(home, 'tokens.csv'), `${token},operator,1,system:masters\n`);
  const server = {
    server: `https://${CONTROL_ADDRESS}:6443`,
    'certificate-authority': join(home, 'certificates/apiserver.crt'),
  };
  const configuration = {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name: 'test', cluster: server }],
    users: [{ name: 'test', user: { token } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
    'current-context': 'test',
  };
  writeFileSync(kubeconfig, JSON.stringify(configuration), { mode: 0o600 });
  // Answers live for 30 s, as in a cluster of kubeadm. No name outside the cluster exists.
  const corefile = `
cluster.local {
  bind ${CONTROL_ADDRESS}
  kubernetes {
    kubeconfig ${kubeconfig} test
    ttl 30
  }
  cache 30
}
. {
  bind ${CONTROL_ADDRESS}
  template ANY ANY {
    rcode NXDOMAIN
  }
}
`;
  writeFileSync(join(home, 'Corefile'), corefile);
}

export async function startControlPlane(control: Computer, kubeconfig: string): Promise<void> {
  writeFiles(control, kubeconfig);
  await control.powerOn();
  // Packets to a machine without power vanish, instead of being refused.
  await control.run(`ip address add ${CONTROL_ADDRESS}/32 dev lo; ip route add blackhole 10.0.0.0/8`);
  control.start('etcd', '--data-dir=etcd', '--unsafe-no-fsync', '--log-level=warn');
  control.start(
    'kube-apiserver',
    '--etcd-servers=http://127.0.0.1:2379',
    `--advertise-address=${CONTROL_ADDRESS}`,
    '--cert-dir=certificates',
    '--token-auth-file=tokens.csv',
    '--authorization-mode=RBAC',
    '--service-cluster-ip-range=10.202.0.0/16',
    '--kubelet-preferred-address-types=InternalIP',
    '--service-account-issuer=test',
    '--service-account-key-file=accounts.key',
    '--service-account-signing-key-file=accounts.key',
    // This feature needs a newer etcd than conda-forge has.
    '--feature-gates=SizeBasedListCostEstimate=false',
  );
  await eventually('the API server is ready', () => control.run('kubectl get --raw /readyz'));
  const alone = [`--kubeconfig=${kubeconfig}`, '--leader-elect=false', '--secure-port=0'];
  control.start('kube-scheduler', ...alone);
  control.start(
    'kube-controller-manager',
    ...alone,
    '--service-account-private-key-file=accounts.key',
    '--root-ca-file=certificates/apiserver.crt',
    '--flex-volume-plugin-dir=/run/volume-plugins',
  );
  control.start('coredns', '-conf', 'Corefile');
  await eventually('the controllers run', () => control.run('kubectl get serviceaccount default'));
}
