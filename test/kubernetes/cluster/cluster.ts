/** A real Kubernetes on this host: a control plane, two machines in each IDC's zone, and one in the witness's zone. */
import { spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { whyNoFormer } from '../../real/former-build.ts';
import { LAST_RELEASE } from '../../released/releases.ts';
import { eventually } from '../../support/eventually.ts';
import { polluxEntry } from '../../support/pollux-process.ts';
import { Computer, whyNoComputers } from './computer.ts';
import { startControlPlane } from './control-plane.ts';
import { buildImages, releaseFolders } from './images.ts';
import { Machine, startContainerd, ZONE_LABEL } from './machine.ts';

/** Each zone has the key of its site in the chart's values. */
export const ZONES = ['a', 'b', 'w'] as const;
export type Zone = (typeof ZONES)[number];

const MACHINE_NAMES = ['a1', 'a2', 'b1', 'b2', 'w1'];
/** A released volume is not used again, so this has to last for all trials. */
const VOLUMES_PER_ZONE = 30;
const PROGRAMS = 'kube-apiserver kubelet kubectl helm etcd coredns containerd podman iptables'.split(' ');

const { VALKEY_SERVER = '', KUBERNETES_KEEP } = process.env;

/** Why this host cannot run the cluster, or null. */
export function whyNoCluster(): string | null {
  const missing = PROGRAMS.filter((name) => spawnSync('sh', ['-c', `command -v ${name}`]).status !== 0);
  const lack = missing.length > 0 ? `it needs ${missing.join(', ')}` : null;
  const noValkey = VALKEY_SERVER === '' ? 'it needs VALKEY_SERVER' : null;
  return whyNoComputers() ?? lack ?? noValkey ?? whyNoFormer(LAST_RELEASE.commit);
}

/** Each volume is a folder that all machines of one zone can mount, as a cloud's disk is. */
function volumesIn(directory: string): object[] {
  const storageClass = {
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: { name: 'zonal', annotations: { 'storageclass.kubernetes.io/is-default-class': 'true' } },
    provisioner: 'kubernetes.io/no-provisioner',
    volumeBindingMode: 'WaitForFirstConsumer',
  };
  const volumeIn = (zone: Zone, name: string): object => {
    mkdirSync(join(directory, name), { recursive: true });
    const inZone = { key: ZONE_LABEL, operator: 'In', values: [zone] };
    const spec = {
      storageClassName: 'zonal',
      accessModes: ['ReadWriteOnce'],
      capacity: { storage: '10Gi' },
      local: { path: join(directory, name) },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [inZone] }] } },
    };
    return { apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name }, spec };
  };
  const volumes = ZONES.flatMap((zone) =>
    Array.from({ length: VOLUMES_PER_ZONE }, (_, nth) => volumeIn(zone, `${zone}-${nth}`)),
  );
  return [storageClass, ...volumes];
}

export class Cluster {
  readonly #kept = KUBERNETES_KEEP ?? mkdtempSync(join(tmpdir(), 'pollux-kubernetes-'));
  readonly directory = join(this.#kept, `run-${process.pid}`);
  readonly releases = releaseFolders(join(this.#kept, 'build'));
  readonly #kubeconfig = join(this.directory, 'kubeconfig');
  readonly control = this.#computer('control');
  readonly #machines = MACHINE_NAMES.map(
    (name, at) =>
      new Machine({
        computer: this.#computer(name),
        control: this.control,
        subnet: at + 1,
        zone: name.charAt(0),
        kubeconfig: this.#kubeconfig,
      }),
  );

  async start(say: (line: string) => void): Promise<void> {
    const imageStore = join(this.#kept, 'images');
    if (!existsSync(imageStore)) {
      say('building the images');
      await this.#importImages(imageStore);
    }
    say('starting Kubernetes');
    mkdirSync(join(this.directory, 'bin'));
    symlinkSync(polluxEntry, join(this.directory, 'bin/pollux'));
    await startControlPlane(this.control, this.#kubeconfig);
    await Promise.all(this.#machines.map((machine) => machine.install(imageStore)));
    await this.restorePower();
    // Only the tests' clients use a Service's address, and they run in the witness's zone.
    for (const machine of this.#machinesIn('w')) machine.startProxy();
    await this.apply(...volumesIn(join(this.directory, 'volumes')));
  }

  /** Creates or replaces objects of Kubernetes. */
  async apply(...items: readonly object[]): Promise<void> {
    const file = join(this.directory, `${randomUUID()}.json`);
    writeFileSync(file, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
    await this.control.run(`kubectl apply --server-side --force-conflicts -f ${file}`);
  }

  /** The cables go first, so that no peer is told of a closed connection. */
  async cutPower(zone: Zone): Promise<void> {
    const computers = this.#machinesIn(zone).map(({ computer }) => computer);
    await this.control.run(computers.map(({ name }) => `ip link delete ${name}`).join('\n'));
    await Promise.all(computers.map((computer) => computer.powerOff()));
  }

  hasPower(zone: Zone): boolean {
    return this.#machinesIn(zone).every(({ computer }) => computer.isOn);
  }

  /** Starts all machines that are off, and waits until Kubernetes counts them as ready. */
  async restorePower(): Promise<void> {
    await Promise.all(this.#machines.map((machine) => machine.powerOn()));
    await eventually('all machines are ready', () =>
      this.control.run(`kubectl wait --for condition=Ready --timeout 0 node ${MACHINE_NAMES.join(' ')}`),
    );
  }

  async close(): Promise<void> {
    await Promise.all(this.#machines.map(({ computer }) => computer.powerOff()));
    await this.control.powerOff();
    if (KUBERNETES_KEEP === undefined) rmSync(this.#kept, { recursive: true, force: true });
  }

  #machinesIn(zone: Zone): Machine[] {
    return this.#machines.filter((machine) => machine.zone === zone);
  }

  #computer(name: string): Computer {
    const PATH = `${join(this.directory, 'bin')}:${process.env['PATH']}`;
    const env = { PATH, HOME: this.directory, KUBECONFIG: this.#kubeconfig };
    return new Computer(name, join(this.directory, name), env);
  }

  /** Unpacks the images once, into a store of containerd that all machines share. */
  async #importImages(imageStore: string): Promise<void> {
    const build = join(this.#kept, 'build');
    rmSync(build, { recursive: true, force: true });
    const archives = await buildImages(build, VALKEY_SERVER);
    const importer = this.#computer('importer');
    await importer.powerOn();
    try {
      await startContainerd(importer);
      await Promise.all(archives.map((archive) => importer.run(`ctr -n k8s.io images import ${archive}`)));
    } finally {
      await importer.powerOff();
    }
    renameSync(join(importer.home, 'lib/containerd'), imageStore);
  }
}
