/** The queries of `deploy/observe`, and what each asks of `/metrics` that a page does not have. */

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { z } from 'zod';
import { ALERTS, type AlertEntry } from '../../src/core/alerts/catalogue.ts';
import { CAUSES } from '../../src/core/primitives/backlog-causes.ts';
import { METRICS } from '../../src/platform/metrics.ts';
import { repositoryRoot } from '../support/repository.ts';

const FOLDER = join(repositoryRoot, 'deploy/observe');
const read = (file: string): unknown => parse(readFileSync(join(FOLDER, file), 'utf8'));

/** `texts` may name labels of the result: a legend, or the annotations of an alert. */
export type Query = { readonly of: string; readonly expression: string; readonly texts: string };

const rulesSchema = z.object({
  groups: z.array(
    z.object({
      rules: z.array(
        z.object({
          alert: z.string(),
          expr: z.string(),
          /** A rule without a severity passes on that of pollux's own alert. */
          labels: z.object({ severity: z.enum(['warning', 'critical']).optional() }).optional(),
          /** The description is the next step. */
          annotations: z.object({ summary: z.string().min(1), description: z.string().min(1) }),
        }),
      ),
    }),
  ),
});

/** Only recording rules are allowed, because a forecast must never page. */
const forecastsSchema = z.object({
  groups: z.array(
    z.object({
      interval: z.string(),
      rules: z.array(
        z.strictObject({
          record: z.string(),
          expr: z.string(),
          labels: z.record(z.string(), z.string()).default({}),
        }),
      ),
    }),
  ),
});

export const forecastGroups = () => forecastsSchema.parse(read('forecasts.yml')).groups;
const forecastRules = () => forecastGroups().flatMap(({ rules }) => rules);

const dashboardSchema = z.object({
  templating: z.object({
    list: z.array(z.object({ name: z.string(), type: z.string(), query: z.string() })),
  }),
  panels: z.array(
    z.union([
      z.object({ type: z.literal('row') }),
      z.object({
        title: z.string(),
        targets: z.array(z.object({ expr: z.string(), legendFormat: z.string().default('') })).min(1),
      }),
    ]),
  ),
});

function queriesOfDashboard(file: string): Query[] {
  const { templating, panels } = dashboardSchema.parse(read(file));
  const variables = templating.list.filter(({ type }) => type === 'query');
  return [
    ...variables.map(({ name, query }) => {
      const [, expression = query, label] = /^label_values\((.*), (\w+)\)$/.exec(query) ?? [];
      return { of: `variable ${name}`, expression, texts: `{{${label}}}` };
    }),
    ...panels
      .filter((panel) => 'targets' in panel)
      .flatMap(({ title, targets }) =>
        targets.map(({ expr, legendFormat }) => ({ of: title, expression: expr, texts: legendFormat })),
      ),
  ];
}

export function shippedQueries(): Query[] {
  const rules = rulesSchema.parse(read('alerts.yml')).groups.flatMap((group) => group.rules);
  return [
    ...rules.map(({ alert, expr, annotations }) => ({
      of: alert,
      expression: expr,
      texts: Object.values(annotations).join(),
    })),
    ...forecastRules().map(({ record, expr }) => ({ of: record, expression: expr, texts: '' })),
    ...readdirSync(FOLDER)
      .filter((file) => file.endsWith('.json'))
      .flatMap(queriesOfDashboard),
  ];
}

type Series = { readonly name: string; readonly labels: ReadonlyMap<string, string> };

/** Prometheus adds these labels to every series, and the series `up`. */
const OF_PROMETHEUS = ['job', 'instance'];
const MATCHER = /(\w+)(=~|!~|!=|=)"([^"]*)"/g;
const GROUPING = /\b(?:by|on) \(([^)]*)\)/g;
const OPERATORS = ['and', 'or', 'unless', 'bool', 'offset'];

export function seriesOf(page: string): Series[] {
  const lines = [...page.matchAll(/^(\w+)(\{.*\})? \S+$/gm)];
  const series = lines.map(([, name = '', labels = '']) => ({
    name,
    labels: new Map([...labels.matchAll(MATCHER)].map(([, label = '', , value = '']) => [label, value])),
  }));
  return [...series, { name: 'up', labels: new Map() }];
}

/** These metrics have a series only while an alert is up. These stand for all that the catalogue allows. */
const seriesOfAlerts = (
  metric: 'pollux_alert' | 'pollux_alert_lost_idc' | 'pollux_alert_cut_line',
): Series[] =>
  Object.entries<AlertEntry>(ALERTS).flatMap(([name, { severity, subjects }]) =>
    subjects.map((subject) => ({
      name: metric,
      labels: new Map([
        ...METRICS[metric].labels.map((label) => [label, ''] as const),
        ...Object.entries({ name, severity, subject }),
      ]),
    })),
  );

/** The series that only a tier with applications has. `owner-alerts.test.ts` reads real ones. */
const seriesOfOwners = (): Series[] => [
  ...['true', 'false'].map((silenced) => ({
    name: 'pollux_alert',
    labels: new Map([['silenced', silenced]]),
  })),
  ...Object.entries(METRICS)
    .filter(([name]) => name.startsWith('pollux_flow_'))
    .flatMap(([name, { labels }]) =>
      CAUSES.map((cause) => ({
        name,
        labels: new Map(labels.map((label) => [label, label === 'cause' ? cause : ''])),
      })),
    ),
];

export const seriesOfCatalogue = (): Series[] => [
  ...seriesOfAlerts('pollux_alert'),
  ...seriesOfAlerts('pollux_alert_lost_idc'),
  ...seriesOfAlerts('pollux_alert_cut_line'),
  ...seriesOfOwners(),
  // Only a real RocketMQ broker reports its disk. `interop/governance` reads this series from one.
  { name: 'pollux_master_disk_used_ratio', labels: new Map([['group', '']]) },
];

/** Adds the series that the forecasts record. They have the labels of the rule, and those of the series that it reads. */
export function withRecordedSeries(scraped: readonly Series[]): Series[] {
  const all = [...scraped];
  for (const { record, expr, labels } of forecastRules()) {
    const sources = new Set(selectorsOf(expr).map(({ name }) => name));
    for (const source of all.filter(({ name }) => sources.has(name)))
      all.push({ name: record, labels: new Map([...source.labels, ...Object.entries(labels)]) });
  }
  return all;
}

/** Every word that is no function, operator, label or duration is a metric. */
function selectorsOf(expression: string): { readonly name: string; readonly matchers: string }[] {
  const bare = expression.replace(GROUPING, '').replace(/\[[^\]]*\]/g, '');
  return [...bare.matchAll(/\b([a-z_][\w:]*)(\{[^}]*\})?(\s*\()?/g)]
    .filter(([, name = '', , call]) => call === undefined && !OPERATORS.includes(name))
    .map(([, name = '', matchers = '']) => ({ name, matchers }));
}

/** The metrics, labels and values of labels that the query names, and no series has. */
export function missingOf({ of, expression, texts }: Query, all: readonly Series[]): string[] {
  const missing: string[] = [];
  const labels = new Set(OF_PROMETHEUS);
  for (const { name, matchers } of selectorsOf(expression)) {
    const series = all.filter((one) => one.name === name);
    if (series.length === 0) missing.push(name);
    for (const one of series) for (const label of one.labels.keys()) labels.add(label);
    for (const [, label = '', , values = ''] of matchers.matchAll(MATCHER)) {
      if (OF_PROMETHEUS.includes(label)) continue;
      const shown = series.flatMap((one) => one.labels.get(label) ?? []);
      const isShown = (value: string): boolean =>
        value.startsWith('$') ? shown.length > 0 : shown.includes(value);
      missing.push(
        ...values
          .split('|')
          .filter((value) => !isShown(value))
          .map((value) => `${name}{${label}="${value}"}`),
      );
    }
  }
  const grouped = [...expression.matchAll(GROUPING)].flatMap(([, names = '']) => names.split(', '));
  const named = [...texts.matchAll(/\{\{(?: \$labels\.)?(\w+) ?\}\}/g)].map(([, label = '']) => label);
  missing.push(
    ...[...grouped, ...named].filter((label) => !labels.has(label)).map((label) => `label ${label}`),
  );
  return missing.map((what) => `${of}: ${what}`);
}
