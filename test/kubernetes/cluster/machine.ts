/** A machine of the test cluster, with containerd and a kubelet. Kubernetes calls it a node, which here means a pollux node. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { run } from '../../support/container-image.ts';
import { eventually } from '../../support/eventually.ts';
import type { Computer } from './computer.ts';
import { CONTROL_ADDRESS } from './control-plane.ts';
import { IMAGES } from './images.ts';

export const ZONE_LABEL = 'topology.kubernetes.io/zone';
const POD_NETWORK = '10.201.0.0/16';

/** The host may lack the right to lower an OOM score or to raise a limit, so the cluster asks for neither. */
export async function startContainerd(computer: Computer): Promise<void> {
  const configuration = `
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]

[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "${IMAGES.pause}"
restrict_oom_score_adj = true
disable_apparmor = true

[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "/usr/lib/cni"
conf_dir = "${computer.home}/cni"
`;
  writeFileSync(join(computer.home, 'containerd.toml'), configuration);
  computer.start('containerd', '--config=containerd.toml');
  await eventually(`containerd answers on ${computer.name}`, () => computer.run('ctr version'));
}

const kubeletConfiguration = (maxOpenFiles: number) => ({
  apiVersion: 'kubelet.config.k8s.io/v1beta1',
  kind: 'KubeletConfiguration',
  authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
  authorization: { mode: 'AlwaysAllow' },
  clusterDNS: [CONTROL_ADDRESS],
  clusterDomain: 'cluster.local',
  resolvConf: '',
  cgroupDriver: 'cgroupfs',
  volumePluginDir: '/run/volume-plugins',
  // With these, the kubelet changes nothing on the host, and does not act on the host's swap or full disk.
  protectKernelDefaults: true,
  oomScoreAdj: 0,
  maxOpenFiles,
  failSwapOn: false,
  evictionHard: { 'memory.available': '1Mi' },
  imageGCLowThresholdPercent: 99,
  imageGCHighThresholdPercent: 100,
  // A changed Secret reaches its pods within this time.
  syncFrequency: '20s',
});

export type MachinePlan = {
  readonly computer: Computer;
  readonly control: Computer;
  /** The third byte of the machine's address and of its pods' addresses. */
  readonly subnet: number;
  readonly zone: string;
  readonly kubeconfig: string;
};

export class Machine {
  readonly computer: Computer;
  readonly zone: string;
  readonly #plan: MachinePlan;

  constructor(plan: MachinePlan) {
    this.computer = plan.computer;
    this.zone = plan.zone;
    this.#plan = plan;
  }

  /** The images are hard links into `imageStore`. Only containerd's databases, which it changes, are copied. */
  async install(imageStore: string): Promise<void> {
    const { home } = this.computer;
    for (const folder of ['lib', 'cni']) mkdirSync(join(home, folder));
    const copy = 'cp -al "$1" "$2"; cd "$1"; cp --parents --remove-destination ./*/*.db "$2"';
    await run('bash', '-ec', copy, 'copy', imageStore, join(home, 'lib/containerd'));
    const ipam = { type: 'host-local', subnet: this.#podSubnet(), routes: [{ dst: '0.0.0.0/0' }] };
    const network = { cniVersion: '0.4.0', name: 'pods', plugins: [{ type: 'ptp', ipam }] };
    writeFileSync(join(home, 'cni/pods.conflist'), JSON.stringify(network));
    const maxOpenFiles = Number(await run('bash', '-c', 'ulimit -Hn'));
    writeFileSync(join(home, 'kubelet.json'), JSON.stringify(kubeletConfiguration(maxOpenFiles)));
  }

  async powerOn(): Promise<void> {
    const { computer, control, subnet, zone, kubeconfig } = this.#plan;
    if (computer.isOn) return;
    const router = `10.200.${subnet}.1`;
    const address = `10.200.${subnet}.2`;
    await computer.powerOn();
    const cable = `link add ${computer.name} type veth peer name eth0 netns ${computer.pid}`;
    await run('nsenter', '--target', control.pid, '--net', 'ip', ...cable.split(' '));
    await control.run(`
      ip address add ${router}/24 dev ${computer.name}
      ip link set ${computer.name} up
      ip route add ${this.#podSubnet()} via ${address}`);
    // Packets to a deleted pod vanish, as they do in most clusters.
    await computer.run(`
      ip address add ${address}/24 dev eth0
      ip link set eth0 up
      ip route add default via ${router}
      ip route add blackhole ${this.#podSubnet()}`);
    await startContainerd(computer);
    computer.start(
      'kubelet',
      '--config=kubelet.json',
      `--kubeconfig=${kubeconfig}`,
      `--node-ip=${address}`,
      `--node-labels=${ZONE_LABEL}=${zone}`,
    );
  }

  /** Lets the pods of this machine reach Services by their cluster addresses. The zeros leave the host's settings alone. */
  startProxy(): void {
    this.computer.start(
      'kube-proxy',
      `--kubeconfig=${this.#plan.kubeconfig}`,
      `--cluster-cidr=${POD_NETWORK}`,
      '--oom-score-adj=0',
      '--conntrack-max-per-core=0',
      '--conntrack-tcp-timeout-established=0',
      '--conntrack-tcp-timeout-close-wait=0',
    );
  }

  #podSubnet(): string {
    return `10.201.${this.#plan.subnet}.0/24`;
  }
}
