/** Renders the Helm chart, without a cluster. */
import { join } from 'node:path';
import { parseAllDocuments } from 'yaml';
import { run } from './container-image.ts';
import { repositoryRoot } from './repository.ts';

export const NAMESPACE = 'pollux';
export const CHART = join(repositoryRoot, 'deploy/kubernetes');

type Container = { name: string; resources?: { requests?: object }; securityContext: object };
type PodSpec = {
  securityContext: Record<string, unknown>;
  initContainers?: Container[];
  containers: [Container, ...Container[]];
  volumes: { name: string }[];
  nodeSelector?: Record<string, string>;
  affinity?: object;
  tolerations?: object[];
  priorityClassName?: string;
};
type Metadata = { name: string; labels?: Record<string, string>; annotations?: Record<string, string> };
type Manifest = {
  apiVersion: string;
  kind: string;
  metadata: Metadata;
  data?: Readonly<Record<string, string>>;
  spec?: { replicas?: number; template?: { metadata: Metadata; spec: PodSpec } };
};
type Pod = { readonly name: string; readonly metadata: Metadata; readonly spec: PodSpec };

/** Each of `settings` is passed as an argument of `--set`. */
export async function renderChartAt(folder: string, ...settings: readonly string[]): Promise<Manifest[]> {
  const options = settings.flatMap((one) => ['--set', one]);
  const text = await run('helm', 'template', 'pollux', folder, '--namespace', NAMESPACE, ...options);
  return parseAllDocuments(text, { version: '1.1' }).flatMap((document) => document.toJS() ?? []);
}

export const renderChart = (...settings: readonly string[]): Promise<Manifest[]> =>
  renderChartAt(CHART, ...settings);

export const podsOf = (manifests: readonly Manifest[]): Pod[] =>
  manifests.flatMap(({ kind, metadata, spec = {} }): Pod[] => {
    if (kind === 'Pod') return [{ name: metadata.name, metadata, spec: spec as PodSpec }];
    const { template, replicas = 1 } = spec;
    if (template === undefined) return [];
    return Array.from({ length: replicas }, (_, nth) => ({ name: `${metadata.name}-${nth}`, ...template }));
  });
