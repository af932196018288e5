/**
 * Runs the pods of a rendered chart with podman, in place of a kubelet. Each start of a pod gets a new network namespace and address,
 * and the pod's name is published in DNS.
 */

import assert from 'node:assert/strict';
import { chownSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseAllDocuments } from 'yaml';
import type { ClusterDns } from './cluster-dns.ts';
import { type Podman, run, ULIMITS } from './container-image.ts';
import { eventually } from './eventually.ts';
import { repositoryRoot } from './repository.ts';
import type { Sites } from './sites.ts';

export const NAMESPACE = 'pollux';
/** The site of `sites.ts` that holds all pods. */
export const POD_SITE = 'zone';

type Files = Readonly<Record<string, string>>;
type Probe = { httpGet?: { path: string; port: number }; exec?: { command: string[] } };
type Source = { name: string; items?: { key: string; path: string }[] };
type Container = {
  image: string;
  command?: string[];
  args?: string[];
  env?: { name: string; value?: string }[];
  volumeMounts: { name: string; mountPath: string }[];
  securityContext: { readOnlyRootFilesystem: boolean; capabilities: { drop: string[] } };
  readinessProbe?: Probe;
  livenessProbe?: Probe;
};
type PodSpec = {
  securityContext: { runAsUser: number; fsGroup: number };
  initContainers?: Container[];
  containers: [Container];
  volumes: {
    name: string;
    projected?: { defaultMode: number; sources: { configMap?: Source; secret?: Source }[] };
  }[];
};
export type Manifest = {
  apiVersion: string;
  kind: string;
  metadata: { name: string };
  data?: Files;
  spec?: { replicas?: number; serviceName?: string; template?: { spec: PodSpec } };
};
export type Pod = {
  readonly name: string;
  readonly host: string;
  readonly kind: string;
  readonly spec: PodSpec;
};

/** Renders the Helm chart with `helm template`. Each of `settings` is passed as an argument of `--set`. */
export async function renderChart(...settings: readonly string[]): Promise<Manifest[]> {
  const text = await run(
    'helm',
    'template',
    'pollux',
    join(repositoryRoot, 'deploy/kubernetes'),
    '--namespace',
    NAMESPACE,
    ...settings.flatMap((one) => ['--set', one]),
  );
  return parseAllDocuments(text, { version: '1.1' }).flatMap((document) => document.toJS() ?? []);
}

export const podsOf = (manifests: readonly Manifest[]): Pod[] =>
  manifests.flatMap(({ kind, metadata: { name }, spec = {} }): Pod[] => {
    if (kind === 'Pod') return [{ name, host: name, kind, spec: spec as PodSpec }];
    const { template, replicas = 1, serviceName = name } = spec;
    if (template === undefined) return [];
    return Array.from({ length: replicas }, (_, nth) => ({
      name: `${name}-${nth}`,
      host: `${name}-${nth}.${serviceName}.${NAMESPACE}.svc`,
      kind,
      spec: template.spec,
    }));
  });

type Cluster = {
  readonly directory: string;
  readonly podman: Podman;
  readonly sites: Sites;
  readonly dns: ClusterDns;
  readonly manifests: readonly Manifest[];
  readonly secrets: Readonly<Record<string, Files>>;
};

export class Kubelet {
  readonly #cluster: Cluster;
  readonly #addresses = new Map<string, string>();
  /** Maps each pod's name to the id of the host (a network namespace of `sites`) in which the pod runs now. */
  readonly #ids = new Map<string, string>();
  #starts = 0;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  addressOf = ({ host }: Pod): string => this.#addresses.get(host) ?? assert.fail(`${host} does not run`);

  /**
   * Starts a pod. For the pod of a Job or of `helm test`, it also waits until the pod has ended. `onAddress` gets the
   * pod's address before any container runs.
   */
  async start(pod: Pod, onAddress?: (address: string) => void): Promise<string> {
    const { sites, podman, dns } = this.#cluster;
    this.#starts += 1;
    const id = `pod${this.#starts}`;
    const { address } = await sites.host(POD_SITE, id);
    this.#ids.set(pod.name, id);
    this.#publish(pod, address);
    onAddress?.(address);
    const { runAsUser, fsGroup } = pod.spec.securityContext;
    const lineOf = ({
      image,
      command,
      args = [],
      env = [],
      volumeMounts,
      securityContext,
    }: Container): string[] => [
      '--network',
      `ns:/run/netns/pollux${address.split('.')[2]}-${id}`,
      '--hostname',
      pod.name,
      '--http-proxy=false',
      '--dns',
      'none',
      '--no-hosts',
      '--volume',
      `${dns.resolverFile}:/etc/resolv.conf:ro`,
      '--image-volume=ignore',
      '--no-healthcheck',
      '--pull=never',
      ...ULIMITS,
      '--user',
      `${runAsUser}:${fsGroup}`,
      `--read-only=${securityContext.readOnlyRootFilesystem}`,
      '--read-only-tmpfs=false',
      '--cap-drop',
      securityContext.capabilities.drop.join(),
      '--security-opt',
      'no-new-privileges',
      ...env.flatMap(({ name, value = address }) => ['--env', `${name}=${value}`]),
      ...volumeMounts.flatMap(({ name, mountPath }) => [
        '--volume',
        `${this.#volume(pod, id, name)}:${mountPath}`,
      ]),
      ...(command === undefined ? [] : ['--entrypoint', JSON.stringify(command)]),
      image,
      ...args.map((word) => word.replace('$(POD_IP)', address)),
    ];
    for (const container of pod.spec.initContainers ?? []) await podman('run', '--rm', ...lineOf(container));
    return podman(
      'run',
      pod.kind === 'Job' || pod.kind === 'Pod' ? '--rm' : '--detach',
      '--name',
      pod.name,
      ...lineOf(pod.spec.containers[0]),
    );
  }

  /**
   * Kills the processes of all these pods at once. The pods' names still resolve, as they do until Kubernetes notices
   * the loss.
   */
  async kill(pods: readonly Pod[]): Promise<void> {
    const pids = await this.#cluster.podman(
      'inspect',
      '--format={{.State.Pid}}',
      ...pods.map(({ name }) => name),
    );
    for (const pid of pids.trim().split('\n').map(Number)) {
      assert.ok(pid > 0, 'a pod has ended by itself');
      process.kill(pid, 'SIGKILL');
    }
  }

  /** Deletes a pod. Afterwards nothing answers at the pod's address, and its name does not resolve. */
  async remove(pod: Pod, graceSeconds: number): Promise<void> {
    const { podman, sites } = this.#cluster;
    await podman('rm', '--force', '--time', String(graceSeconds), pod.name);
    await sites.cut(this.#ids.get(pod.name) ?? '', POD_SITE);
    this.#publish(pod, null);
  }

  async ready(pod: Pod): Promise<void> {
    const { podman } = this.#cluster;
    const [{ readinessProbe, livenessProbe }] = pod.spec.containers;
    for (const { httpGet, exec } of [readinessProbe ?? [], livenessProbe ?? []].flat())
      await eventually(`${pod.name} passes its probe`, async () =>
        exec
          ? podman('exec', pod.name, ...exec.command).then(() => true)
          : (await fetch(`http://${this.addressOf(pod)}:${httpGet?.port}${httpGet?.path}`)).ok,
      ).catch(async (error: unknown) =>
        assert.fail(`${error}\n${await podman('logs', '--tail', '20', pod.name)}`),
      );
  }

  #publish({ host }: Pod, address: string | null): void {
    if (address === null) this.#addresses.delete(host);
    else this.#addresses.set(host, address);
    this.#cluster.dns.publish(this.#addresses);
  }

  /**
   * Prepares the folder of a volume, and returns its path. The folder of a persistent volume claim is reused when the
   * pod restarts. A projected volume belongs to root, so the containers can only read it.
   */
  #volume({ name: pod, spec }: Pod, id: string, name: string): string {
    const { directory, manifests, secrets } = this.#cluster;
    const volume = spec.volumes.find((one) => one.name === name);
    const folder = join(directory, `${volume === undefined ? pod : id}-${name}`);
    const { runAsUser, fsGroup } = spec.securityContext;
    mkdirSync(folder, { recursive: true });
    if (volume?.projected === undefined) chownSync(folder, runAsUser, fsGroup);
    for (const { configMap, secret } of volume?.projected?.sources ?? []) {
      const files =
        (secret
          ? secrets[secret.name]
          : manifests.find((one) => one.data && one.metadata.name === configMap?.name)?.data) ??
        assert.fail(`${pod} lacks a source`);
      for (const { key, path } of secret?.items ??
        Object.keys(files).map((one) => ({ key: one, path: one }))) {
        writeFileSync(join(folder, path), files[key] ?? assert.fail(`no key ${key}`), {
          mode: volume?.projected?.defaultMode,
        });
        chownSync(join(folder, path), 0, fsGroup);
      }
    }
    return folder;
  }
}
