/** One installation of the chart, which an operator runs by the guide from a folder with the release's files. */
import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { GroupDetail } from '../../src/contract/groups.ts';
import { eventually } from '../support/eventually.ts';
import { type Cluster, ZONES, type Zone } from './cluster/cluster.ts';
import { IMAGES } from './cluster/images.ts';
import { printed } from './guide.ts';

type Values = { readonly redis?: object } & Record<string, unknown>;

/** The guide's values stay as printed. A second file has the images of the test, and what a trial changes. */
const WITH_TRIAL_VALUES = { '-f values.yaml': '-f values.yaml -f trial.json' };

export class Installation {
  readonly cluster: Cluster;
  readonly folder: string;

  constructor(cluster: Cluster) {
    this.cluster = cluster;
    this.folder = mkdtempSync(join(cluster.directory, 'operator-'));
    cpSync(join(cluster.releases.present, 'deploy'), join(this.folder, 'deploy'), { recursive: true });
  }

  run(script: string): Promise<string> {
    return this.cluster.control.run(script, this.folder);
  }

  kubectl(words: string): Promise<string> {
    return this.run(`kubectl -n pollux ${words}`);
  }

  /** Runs the command line in the pod of an IDC's node that has power. */
  pollux(words: string): Promise<string> {
    const zone = ZONES.find((one) => this.cluster.hasPower(one));
    return this.kubectl(`exec pollux-${zone}-0 -- pollux ${words}`);
  }

  /** Runs the client of Redis in a server's pod. */
  ask(server: string, words: string, client = 'redis-cli'): Promise<string> {
    const line = `REDISCLI_AUTH=$(cat /etc/pollux/REDIS_PASSWORD) ${client} --user pollux-root ${words}`;
    return this.kubectl(`exec ${server} -c redis -- sh -c '${line}'`);
  }

  read(file: string): string {
    return readFileSync(join(this.folder, file), 'utf8').trim();
  }

  async createSecrets(): Promise<void> {
    await this.run(printed('Install', 0));
  }

  async install(values: Values = {}): Promise<void> {
    this.#writeValues(values);
    const places = { 'YOUR-IMAGE': IMAGES.pollux, 'ZONE-A': 'a', 'ZONE-B': 'b', 'ZONE-C': 'w' };
    await this.run(printed('Install', 1, { ...places, ...WITH_TRIAL_VALUES }));
  }

  /** `values` replace those of the last installation or upgrade. */
  upgrade(values: Values): Promise<string> {
    this.#writeValues(values);
    return this.run(printed('Change the values', 0, WITH_TRIAL_VALUES));
  }

  helmTest(): Promise<string> {
    return this.run('helm test pollux -n pollux --logs');
  }

  async group(): Promise<GroupDetail> {
    return JSON.parse(await this.pollux('group show main --json'));
  }

  async master(): Promise<{ readonly pod: string; readonly zone: Zone }> {
    const pod = (await this.group()).master?.replica ?? assert.fail('the group has no master');
    return { pod, zone: ZONES.find((zone) => pod.includes(`-${zone}-`)) ?? assert.fail(pod) };
  }

  async servers(): Promise<string[]> {
    return (await this.group()).replicas.map(({ id }) => id).sort();
  }

  async machineOf(pod: string): Promise<string> {
    return this.kubectl(`get pod ${pod} -o jsonpath={.spec.nodeName}`);
  }

  async awaitHealth(): Promise<void> {
    await eventually('the tier and all its pods are healthy', async () => {
      await this.kubectl("wait --for condition=Ready --timeout 0 pod -l 'app in (pollux, pollux-redis)'");
      await this.pollux('status --check --ignore-owners');
      return (await this.group()).replicas.every(({ role, caughtUp }) => role === 'master' || caughtUp);
    });
  }

  /** The state of the pods, for the report of a failed trial. */
  describe(): Promise<string> {
    return this.run(`set +e; exec 2>&1
      kubectl -n pollux get pods -o wide
      kubectl -n pollux logs --all-containers --prefix --tail 20 -l app=pollux-redis-apply
      for zone in a b; do timeout 20 kubectl -n pollux exec pollux-$zone-0 -- pollux status && break; done
      true`);
  }

  /** Leaves the cluster as the next trial expects it. */
  async remove(): Promise<void> {
    await this.cluster.restorePower();
    await this.run(`
      helm uninstall pollux -n pollux --ignore-not-found
      kubectl -n pollux delete pods --all --grace-period 1 --wait=false
      kubectl delete namespace pollux --ignore-not-found`);
  }

  #writeValues(values: Values): void {
    const all = { ...values, redis: { image: IMAGES.redis, ...values.redis } };
    writeFileSync(join(this.folder, 'trial.json'), JSON.stringify(all));
  }
}
