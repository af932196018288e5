/**
 * Submits the manifests of the Helm chart to a real Kubernetes API server that enforces the `restricted` Pod
 * Security Standard. No pod is scheduled.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { parse } from 'yaml';
import { fetchThrough } from '../../src/net/outbound/fetch.ts';
import { resolver } from '../../src/net/outbound/resolver.ts';
import { readText } from '../manual/markdown.ts';
import { LAST_RELEASE } from '../released/releases.ts';
import { certificatesOf, issue } from '../support/certificates.ts';
import { CHART, NAMESPACE, podsOf, renderChart, renderChartAt } from '../support/chart.ts';
import { eventually } from '../support/eventually.ts';
import { leftOutIf } from '../support/left-out.ts';
import { long } from '../support/long.ts';
import { createSites } from '../support/sites.ts';
import { unpackFormer, whyNoFormer } from './former-build.ts';

const ZONES = 'sites.a.zone=a,sites.b.zone=b,sites.w.zone=w';
const EVERYTHING = 'redis.enabled=true,gateway.replicas=1,monitoring.enabled=true';
const TOKEN_HASH = `configuration.operatorTokenSha256=${'a'.repeat(64)}`;
const EXTRAS = [
  'extraEnv[0].name=NODE_EXTRA_CA_CERTS',
  'extraEnv[0].value=/etc/company/ca.crt',
  'extraVolumes[0].name=company',
  'extraVolumes[0].configMap.name=company-ca',
  'extraVolumeMounts[0].name=company',
  'extraVolumeMounts[0].mountPath=/etc/company',
]
  .flatMap((setting) => [setting, `gateway.${setting}`])
  .join();
const CUSTOM = /cert-manager|coreos/;

async function startApiServer(t: TestContext) {
  const cwd = mkdtempSync(join(tmpdir(), 'pollux-api-'));
  const token = randomUUID();
  const sites = await createSites();
  t.after(() => sites.close().then(() => rmSync(cwd, { recursive: true, force: true, maxRetries: 3 })));
  const host = await sites.host('zone', 'api');
  issue(cwd, 'ca');
  issue(cwd, 'server', 'ca');
  writeFileSync(join(cwd, 'tokens'), `${token},admin,1,system:masters\n`);
  const line = `kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address=${host.address} --token-auth-file=tokens
    --tls-cert-file=server.pem --tls-private-key-file=server.key --service-cluster-ip-range=10.0.0.0/24 --disable-admission-plugins=ServiceAccount
    --allow-privileged --service-account-issuer=test --service-account-key-file=ca.pem --service-account-signing-key-file=ca.key`;
  for (const words of [['etcd'], line.split(/\s+/)]) host.spawn(words, { cwd, stdio: 'ignore' });
  const fetch = fetchThrough(resolver, {
    tls: { ca: certificatesOf(cwd, 'server').ca, servername: 'server' },
  });
  const post = async (path: string, body: object): Promise<string> => {
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
    const answer = await fetch(`https://${host.address}:6443/${path}`, {
      method: 'POST',
      headers,
      body: JSON.stringify(body),
    });
    return `${answer.status} ${await answer.text()}`;
  };
  const metadata = { name: NAMESPACE, labels: { 'pod-security.kubernetes.io/enforce': 'restricted' } };
  await eventually('the namespace exists', async () =>
    /^(201|409)/.test(await post('api/v1/namespaces', { metadata })),
  );
  await eventually('it is ready', async () =>
    (await fetch(`https://${host.address}:6443/readyz`, { headers: { authorization: `Bearer ${token}` } }))
      .text()
      .then((text) => text === 'ok'),
  );
  return (object: { apiVersion: string; kind: string }): Promise<string> => {
    const plural = `${object.kind.toLowerCase().replace(/y$/, 'ie')}s`;
    return post(
      `${object.apiVersion === 'v1' ? 'api' : 'apis'}/${object.apiVersion}/namespaces/${NAMESPACE}/${plural}?dryRun=All&fieldValidation=Strict`,
      object,
    );
  };
}

test(
  'an API server accepts every object and a Pod of each template, and refuses a privileged one',
  long('operations'),
  async (t) => {
    const create = await startApiServer(t);
    for (const settings of [
      `tls.issuerRef.name=company,storageClass=fast,extraSecrets={hooks},redis.tls=true,${TOKEN_HASH},${EXTRAS}`,
      'tls.mode=disabled',
    ]) {
      const manifests = await renderChart(ZONES, EVERYTHING, settings);
      for (const manifest of manifests.filter(({ apiVersion }) => !CUSTOM.test(apiVersion)))
        assert.match(await create(manifest), /^201/);
      assert.equal(podsOf(manifests).length, 13);
      for (const { name, spec } of podsOf(manifests)) {
        const volumes = [...spec.volumes, { name: 'data', persistentVolumeClaim: { claimName: name } }];
        const podWith = (containers: readonly object[]) => ({
          apiVersion: 'v1',
          kind: 'Pod',
          metadata: { name },
          spec: { ...spec, volumes, containers },
        });
        assert.match(await create(podWith(spec.containers)), /^201/);
        assert.match(
          await create(podWith([{ ...spec.containers[0], securityContext: { privileged: true } }])),
          /^403.*violates PodSecurity/s,
        );
      }
    }
  },
);

test('the custom resources are rendered, with our rules', async () => {
  const manifests = await renderChart(ZONES, EVERYTHING, 'tls.issuerRef.name=company,redis.tls=true');
  const specsOf = (wanted: string) => manifests.filter(({ kind }) => kind === wanted).map(({ spec }) => spec);
  assert.deepEqual([specsOf('Certificate').length, specsOf('ServiceMonitor').length], [6, 1]);
  assert.deepEqual(specsOf('PrometheusRule'), [
    parse(readText('deploy/observe/alerts.yml')),
    parse(readText('deploy/observe/forecasts.yml')),
  ]);
});

test('a value can switch a setting off, and the schema refuses a missing zone and a mistyped key', async () => {
  const manifests = await renderChart(ZONES, 'configuration.access.readsNeedToken=false');
  assert.match(manifests.find(({ data }) => data)?.data?.['site.yaml'] ?? '', /readsNeedToken: false/);
  await assert.rejects(renderChart(), /zone/);
  await assert.rejects(renderChart(ZONES, 'redis.enable=true'), /enable/);
});

async function podsWith(pattern: RegExp, ...settings: readonly string[]): Promise<string[]> {
  const pods = podsOf(await renderChart(ZONES, ...settings));
  return pods
    .filter(({ spec }) => pattern.test(JSON.stringify(spec)))
    .map(({ name }) => name)
    .sort();
}

test('the witness gets the first token only if the chart is not given its hash', async () => {
  assert.deepEqual(await podsWith(/OPERATOR_TOKEN/, TOKEN_HASH), [
    'pollux-a-0',
    'pollux-b-0',
    'pollux-change-0',
    'pollux-test',
  ]);
  assert.ok((await podsWith(/OPERATOR_TOKEN/)).includes('pollux-w-0'));
  await assert.rejects(renderChart(ZONES, 'configuration.operatorTokenSha256=token'), /operatorTokenSha256/);
});

test('nodes and gateways get further variables and volumes', async () => {
  assert.deepEqual(await podsWith(/NODE_EXTRA_CA_CERTS.*"\/etc\/company".*company-ca/, EVERYTHING, EXTRAS), [
    'pollux-a-0',
    'pollux-b-0',
    'pollux-gateway-a-0',
    'pollux-gateway-b-0',
    'pollux-w-0',
  ]);
});

test("every container has resources, and every pod and object gets a company's values", async () => {
  const manifests = await renderChart(
    ZONES,
    EVERYTHING,
    'redis.tls=true,commonLabels.team=shop,commonAnnotations.contact=ops,podLabels.app=other,podAnnotations.mesh=no',
    'tolerations[0].key=dedicated,priorityClassName=high,redis.priorityClassName=higher,nodeSelector.disk=ssd',
    'podSecurityContext.runAsUser=null,podSecurityContext.runAsGroup=null,podSecurityContext.fsGroup=null',
    'securityContext.runAsNonRoot=true',
  );
  for (const { metadata } of manifests)
    assert.deepEqual([metadata.labels?.['team'], metadata.annotations?.['contact']], ['shop', 'ops']);
  for (const { name, metadata, spec } of podsOf(manifests)) {
    assert.match(metadata.labels?.['app'] ?? '', /^pollux/, 'a label must not replace that of the selectors');
    assert.equal(metadata.annotations?.['mesh'], 'no');
    assert.deepEqual([spec.tolerations, spec.nodeSelector?.['disk']], [[{ key: 'dedicated' }], 'ssd']);
    assert.equal(spec.priorityClassName, /^pollux-redis-.-/.test(name) ? 'higher' : 'high');
    assert.doesNotMatch(JSON.stringify(spec.securityContext), /runAsUser|runAsGroup|"fsGroup"/);
    for (const { resources, securityContext } of [...(spec.initContainers ?? []), ...spec.containers]) {
      assert.deepEqual(Object.keys(resources?.requests ?? {}), ['cpu', 'memory'], name);
      assert.match(JSON.stringify(securityContext), /"readOnlyRootFilesystem":true,"runAsNonRoot":true/);
    }
  }
});

test("an affinity from the values does not let a pod with the first token onto the witness's machines", async () => {
  const terms = 'affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms';
  const pools = ['one', 'two'].flatMap((pool, at) => [
    `${terms}[${at}].matchExpressions[0].key=${pool}`,
    `${terms}[${at}].matchExpressions[0].operator=Exists`,
  ]);
  const inAnIdc = /"one".*"values":\["a","b"\].*"two".*"values":\["a","b"\]/;
  assert.deepEqual(await podsWith(inAnIdc, ...pools), ['pollux-change-0', 'pollux-test']);
});

test('the file of groups has the policy from the values, and a mistyped setting is refused', async () => {
  const manifests = await renderChart(
    ZONES,
    'redis.enabled=true,redis.policy=majority,redis.onShortage=degrade',
  );
  const { main } = parse(
    manifests.find(({ data }) => data?.['groups.yaml'])?.data?.['groups.yaml'] ?? '',
  ).groups;
  assert.deepEqual([main.policy, main.onShortage, main.servers.length], ['majority', 'degrade', 4]);
  await assert.rejects(
    renderChart(ZONES, 'redis.enabled=true,redis.settings.maxmemory-polcy=noeviction'),
    /"maxmemory-polcy".*maxmemory-policy/,
  );
});

// `helm upgrade --reuse-values` replaces the new chart's defaults with those of the installed one.
test(
  `the defaults of ${LAST_RELEASE.version} give the same objects as the present ones`,
  leftOutIf(whyNoFormer(LAST_RELEASE.commit)),
  async (t) => {
    const { source, remove } = unpackFormer(LAST_RELEASE.commit, 'deploy/kubernetes/values.yaml');
    t.after(remove);
    const mixed = join(source, 'deploy/kubernetes');
    cpSync(CHART, mixed, { recursive: true, force: false });
    const settings = [ZONES, EVERYTHING, 'image=pollux:any'];
    assert.deepEqual(await renderChartAt(mixed, ...settings), await renderChart(...settings));
  },
);
