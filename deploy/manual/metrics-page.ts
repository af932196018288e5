/** The manual's page of metrics, made from the list that `/metrics` is served from. */
import { METRICS } from '../../src/platform/metrics.ts';
import { code, pageTitle, table } from './markdown.ts';

const INTRODUCTION = `Every node serves these metrics at \`/metrics\`, in Prometheus' text format, along with the usual \`process_*\` and \`nodejs_*\`
metrics. Scrape each node at its own address, the witness too. [Monitoring](../guides/monitoring.md) says which metrics to
watch, and [deploy/observe](../guides/monitoring.md) has alert rules and dashboards.

- A node that is cut off reports its last known state. Prefer the nodes on which \`pollux_node_current\` is 1.
- Only the leader counts failovers, elections and clients. Sum the increases of such counters over all nodes.
- The label \`replica\` names a server, which may be the master. The label \`vantage\` names the node that observed it.
- The \`nodejs_eventloop_lag_*\` statistics cover the time since the previous scrape.
`;

/** A metric belongs to the first section whose pattern matches its name. */
const SECTIONS: readonly (readonly [heading: string, pattern: RegExp])[] = [
  ['Health and alerts', /^pollux_(health|alert|node_alerts|servers|automatic)/],
  ['Redis groups and failovers', /^pollux_(group|move|confirmations|suspicions)/],
  ['Redis servers', /^pollux_replica/],
  ['RocketMQ', /^pollux_(broker|registered|sync_state)/],
  ['IDCs, topics and clients', /^pollux_(idc|cluster|topic|client|consumer)/],
  ['Inspection of masters', /^pollux_(inspection|master)/],
  ['Listeners', /^pollux_(listener|cut|refused)/],
  ['Nodes', /^pollux_/],
];

const headingOf = (name: string): string | undefined =>
  SECTIONS.find(([, pattern]) => pattern.test(name))?.[0];

function section(heading: string): string[] {
  const rows = Object.entries(METRICS)
    .filter(([name]) => headingOf(name) === heading)
    .map(([name, { kind, labels, help }]) => [code(name), kind, labels.join(', '), help]);
  return [`## ${heading}\n`, table(['name', 'type', 'labels', 'meaning'], rows)];
}

export const metricsPage = (): string =>
  [
    pageTitle('Metrics', 'the list of metrics'),
    INTRODUCTION,
    ...SECTIONS.flatMap(([heading]) => section(heading)),
  ].join('\n');
