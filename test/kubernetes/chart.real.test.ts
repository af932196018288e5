/** Runs the Helm chart under real kubelets by its guide, under a stock Sentinel client that reads every write back. */
import { after, before, describe, test } from 'node:test';
import { lookEvery } from '../support/eventually.ts';
import { leftOutIf } from '../support/left-out.ts';
import { longFile } from '../support/long.ts';
import { Cluster, whyNoCluster } from './cluster/cluster.ts';
import { Installation } from './installation.ts';
import { clusterOfCompany } from './trials/company.ts';
import { upgradeOfFormerRelease } from './trials/former-release.ts';
import { lossesOfPods } from './trials/pods.ts';
import type { Step, Trial } from './trials/trial.ts';
import { changesOfValues } from './trials/values.ts';
import { lossesOfZones } from './trials/zones.ts';

longFile('kubernetes');

const TRIALS: Record<string, Trial> = {
  values: changesOfValues,
  zones: lossesOfZones,
  upgrade: upgradeOfFormerRelease,
  company: clusterOfCompany,
  pods: lossesOfPods,
};

const startedMs = performance.now();

function say(line: string): void {
  const seconds = ((performance.now() - startedMs) / 1_000).toFixed(0);
  process.stderr.write(`${seconds.padStart(6)} s  ${line}\n`);
}

describe('the chart under real kubelets', leftOutIf(whyNoCluster()), () => {
  let cluster: Cluster;
  before(() => {
    lookEvery(1_000);
    cluster = new Cluster();
    return cluster.start(say);
  });
  after(() => cluster.close());

  for (const [name, trial] of Object.entries(TRIALS))
    test(name, async (t) => {
      const installation = new Installation(cluster);
      const report = async (error: unknown): Promise<never> => {
        say(`${name}: ${String(error)}\n${await installation.describe()}`);
        throw error;
      };
      const step: Step = (what, run) =>
        t.test(`${name}: ${what}`, () => {
          say(`${name}: ${what}`);
          return run().catch(report);
        });
      t.after(() => installation.remove());
      say(`${name}: installing`);
      const traffic = await trial(installation, step).catch(report);
      const { readBack } = await traffic.assertWritesFlow().catch(report);
      say(`${name}: all ${readBack} acknowledged writes were read back`);
    });
});
