/**
 * The configurations of the compose file and of the Kubernetes manifests, each on three hosts with the names that the
 * containers would have. No container engine takes part: the hosts run the image's command, with the image's user.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { parse } from 'yaml';
import type { StatusAnswer } from '../../src/contract/status.ts';
import { readText } from '../manual/markdown.ts';
import { eventually } from '../support/eventually.ts';
import { ownHost } from '../support/own-host.ts';
import { unbundledEntry } from '../support/pollux-process.ts';
import { createSites } from '../support/sites.ts';

const IMAGE = readText('deploy/container/Containerfile');
const { version } = JSON.parse(readText('package.json')) as { version: string };

type Container = { readonly hostname: string; readonly name: string; readonly image: string };
type Item = {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly namespace: string };
  readonly data: { readonly 'site.yaml': string };
  readonly spec: {
    readonly serviceName: string;
    readonly template: { readonly spec: { readonly containers: [{ readonly image: string }] } };
  };
};

async function formTier(
  t: TestContext,
  configuration: string,
  containers: readonly Container[],
): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'pollux-containers-'));
  chmodSync(directory, 0o755);
  const sites = await createSites();
  const hosts = [];
  for (const [nth, container] of containers.entries())
    hosts.push({
      ...container,
      ...(await ownHost(await sites.host(`zone-${nth}`, `host-${nth}`), join(directory, String(nth)))),
    });
  const closers = hosts.map(({ close }) => close);
  t.after(async () => {
    await Promise.all(closers.map((close) => close()));
    await sites.close();
    rmSync(directory, { recursive: true, force: true });
  });
  const secrets = ['PEER_SECRET', 'STEERING_SECRET', 'OPERATOR_TOKEN'].map((name) => [
    name,
    randomBytes(32).toString('hex'),
  ]);
  const command = (JSON.parse(/^CMD (.*)$/m.exec(IMAGE)?.[1] ?? '') as string[]).join(' ');
  const [, user, group] = /^USER (\d+):(\d+)$/m.exec(IMAGE) ?? [];
  for (const host of hosts) {
    assert.equal(host.image, `pollux:${version}`);
    writeFileSync(join(host.home, 'site.yaml'), configuration);
    writeFileSync(
      join(host.home, 'hosts'),
      hosts.map(({ address, name }) => `${address} ${name}\n`).join(''),
    );
    await host.run(
      `cp hosts /etc/hosts; install -D -m 644 site.yaml /etc/pollux/site.yaml; install -d -o ${user} -m 700 /var/lib/pollux`,
    );
    // The capability lets the user read a checkout in anybody's home directory.
    const asUser = `setpriv --reuid ${user} --regid ${group} --clear-groups --pdeathsig KILL --inh-caps +dac_read_search --ambient-caps +dac_read_search`;
    host.start(`exec ${asUser} node ${unbundledEntry} ${command} 2>log`, {
      ...Object.fromEntries(secrets),
      HOSTNAME: host.hostname,
    });
  }
  for (const { address, hostname } of hosts)
    await eventually(`${hostname} is one of three healthy nodes`, async () => {
      const { node, nodes, health } = (await (
        await fetch(`http://${address}:7400/v1/status`)
      ).json()) as StatusAnswer;
      assert.deepEqual([node.node, nodes.length, health?.level], [hostname, 3, 'ok']);
      return (await fetch(`http://${address}:7400/readyz`)).ok;
    });
}

test('the services of the compose file form a tier', (t) => {
  const { services } = parse(readText('deploy/container/compose.yaml'), { merge: true }) as {
    services: Record<string, Container>;
  };
  const containers = Object.entries(services).map(([name, service]) => ({ ...service, name }));
  return formTier(t, readText('deploy/container/site.yaml'), containers);
});

test('the pods of the Kubernetes manifests form a tier', (t) => {
  const { items } = parse(readText('deploy/kubernetes/pollux.yaml'), { merge: true }) as { items: Item[] };
  const pods = items
    .filter(({ kind }) => kind === 'StatefulSet')
    .map(({ metadata: { name, namespace }, spec }) => ({
      hostname: `${name}-0`,
      name: `${name}-0.${spec.serviceName}.${namespace}.svc`,
      image: spec.template.spec.containers[0].image,
    }));
  return formTier(t, items.find(({ kind }) => kind === 'ConfigMap')?.data['site.yaml'] ?? '', pods);
});
