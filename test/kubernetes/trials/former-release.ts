/** An installation with the chart and the image of the last release is upgraded, with the values that it has. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { IMAGES } from '../cluster/images.ts';
import { printed } from '../guide.ts';
import { Traffic } from '../traffic.ts';
import type { Trial } from './trial.ts';

export const upgradeOfFormerRelease: Trial = async (installation, step) => {
  await installation.createSecrets();
  await installation.run(`
    helm install pollux ${installation.cluster.releases.former}/deploy/kubernetes -n pollux --wait --wait-for-jobs \\
      --set image=${IMAGES.former},sites.a.zone=a,sites.b.zone=b,sites.w.zone=w \\
      --set redis.enabled=true,redis.image=${IMAGES.redis} \\
      --set-string configuration.operatorTokenSha256=${hash('sha256', installation.read('pollux-tier/operator-token'))}`);
  await installation.awaitHealth();
  const traffic = await Traffic.start(installation);
  await step('the new chart and image replace one pod at a time', async () => {
    await installation.run(
      `helm upgrade pollux deploy/kubernetes -n pollux --reuse-values --set image=${IMAGES.pollux} --wait`,
    );
    await installation.run(printed('Replace the pods', 0));
    const pods = await installation.kubectl(
      "get pods -l 'app in (pollux, pollux-redis)' -o jsonpath={..spec}",
    );
    assert.ok(!pods.includes(IMAGES.former), 'a pod still has the former image');
    await installation.pollux('tier upgrade finish');
    await installation.helmTest();
  });
  return traffic;
};
