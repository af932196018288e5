/** Writes a declaration as the text of an application's file. It loads no schema, so the console can use it. */
import { DEFAULT_CLUSTER } from '../core/primitives/command-line.ts';
import { exactDuration, exactSize, parseBytes, parseDurationMs } from '../core/primitives/quantities.ts';
import { visibleJson } from '../core/primitives/visible-text.ts';
import type { ApplicationDeclaration } from './applications.ts';

/** In a file, this word switches an alert off, or leaves something out of one environment. */
export const OFF = 'off';

const DURATION = {
  name: 'duration',
  parse: parseDurationMs,
  text: exactDuration,
  expected: 'a duration such as 90s, 5m or 2h',
};
const SIZE = { name: 'size', parse: parseBytes, text: exactSize, expected: 'a size such as 512MiB or 2GiB' };
export type Unit = typeof DURATION;

/** How a file writes a numeric field of the HTTP interface. Null for a plain number. */
export const unitOf = (field: string): Unit | null =>
  field.endsWith('Ms') ? DURATION : field.endsWith('Bytes') ? SIZE : null;

/** A duration in a file carries its unit, so `ageMs` is `age` there. */
export const fileKeyOf = (field: string): string => field.replace(/Ms$/, '');

type Section = Readonly<Record<string, unknown>>;

export const isSection = (value: unknown): value is Section =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Quotes every text that YAML 1.1 or 1.2 could read as something else. */
export function scalarText(value: unknown): string {
  if (typeof value !== 'string') return String(value);
  const isPlain = /^(?:[A-Za-z][\w./@-]*(?: [\w./@-]+)*|\d+(?:ms|[smhd]|[KMGT]iB))$/.test(value);
  return isPlain && !/^(?:y|n|yes|no|on|off|true|false|null)$/i.test(value) ? value : visibleJson(value);
}

export function sectionLines(section: Section): string[] {
  return Object.entries(section).flatMap(([name, value]) => {
    const key = scalarText(name);
    if (value === undefined) return [];
    if (Array.isArray(value)) return [`${key}: [${value.map(scalarText).join(', ')}]`];
    if (!isSection(value)) return [`${key}: ${value === null ? OFF : scalarText(value)}`];
    const inner = sectionLines(value).map((line) => `  ${line}`);
    return inner.length === 0 ? [`${key}: {}`] : [`${key}:`, ...inner];
  });
}

const unlessEmpty = (section: Section | undefined): Section | undefined =>
  Object.values(section ?? {}).some((value) => value !== undefined) ? section : undefined;

function withUnits(section: Section = {}): Section | undefined {
  const entries = Object.entries(section).map(([field, value]) => [
    fileKeyOf(field),
    typeof value === 'number' ? (unitOf(field)?.text(value) ?? value) : value,
  ]);
  return unlessEmpty(Object.fromEntries(entries));
}

const rulesOf = (rules: Readonly<Record<string, Section>> = {}): Section | undefined =>
  unlessEmpty(
    Object.fromEntries(Object.entries(rules).map(([resource, rule]) => [resource, withUnits(rule)])),
  );

function topicsSection(topics: ApplicationDeclaration['topics']): Section {
  const entries = topics.map(({ name, ...topic }) => [
    name,
    {
      ...topic,
      attributes: unlessEmpty(topic.attributes),
      labels: unlessEmpty(topic.labels),
      retention: withUnits(topic.retention),
      bounds: withUnits(topic.bounds),
      limits: withUnits(topic.limits),
    },
  ]);
  return { topics: unlessEmpty(Object.fromEntries(entries)) };
}

/** The lines of an application's file that declare these topics. */
export const topicLines = (topics: ApplicationDeclaration['topics']): string[] =>
  sectionLines(topicsSection(topics));

/** `cluster` is written unless it is the default one. */
export function applicationText(declaration: ApplicationDeclaration, cluster = DEFAULT_CLUSTER): string {
  const { name, owner, contact, businessLine, webhook, service } = declaration;
  const consumerGroups = declaration.consumerGroups.map(({ name, ...group }) => [
    name,
    {
      ...group,
      labels: unlessEmpty(group.labels),
      retry: withUnits(group.retry),
      bounds: withUnits(group.bounds),
      limits: withUnits(group.limits),
    },
  ]);
  const paragraphs: readonly Section[] = [
    {
      name,
      cluster: cluster === DEFAULT_CLUSTER ? undefined : cluster,
      owner,
      contact,
      businessLine: businessLine || undefined,
      class: declaration.class,
      webhook,
    },
    { bounds: withUnits(declaration.bounds) },
    topicsSection(declaration.topics),
    { consumerGroups: unlessEmpty(Object.fromEntries(consumerGroups)) },
    { writesTo: declaration.writesTo },
    {
      service: service && {
        ...service,
        flowRules: rulesOf(service.flowRules),
        breakers: rulesOf(service.breakers),
        bounds: withUnits(service.bounds),
      },
    },
  ];
  const texts = paragraphs.map((paragraph) => sectionLines(paragraph).join('\n'));
  return `${texts.filter((text) => text !== '').join('\n\n')}\n`;
}

/** The part of an application's file that holds these topics' grants. */
export const grantsText = (topics: readonly { readonly topic: string; readonly grants: Section }[]): string =>
  sectionLines({ topics: Object.fromEntries(topics.map(({ topic, grants }) => [topic, { grants }])) }).join(
    '\n',
  );
