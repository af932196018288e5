/** The manual's page of alerts, made from the catalogue. It has one section for each party that has to act. */
import { ALERTS, type AlertEntry, SEVERITIES } from '../../src/core/alerts/catalogue.ts';
import type { SubjectKind } from '../../src/core/alerts/subject.ts';
import { sortedBy } from '../../src/core/primitives/lists.ts';
import { awaitsOperators, isForOwners } from '../../src/governance/paging/alert-owners.ts';
import { code, pageTitle, table } from './markdown.ts';

const PARTIES = {
  tier: { heading: 'Operators of the tier', about: 'IDCs, nodes, and requests that need an approval' },
  redis: { heading: 'Redis operators', about: 'Redis groups and their servers, and external clusters' },
  rocketmq: { heading: 'RocketMQ operators', about: 'broker sets and their brokers' },
  queues: { heading: 'Operators of any broker', about: 'the queues of topics and of consumer groups' },
  owners: { heading: 'Application teams', about: 'their own topics, consumer groups and services' },
} as const;

type Party = keyof typeof PARTIES;

/** Who looks after each kind of subject. Links from outside the manual use `anchor`, so it must not change. */
const SUBJECTS: Readonly<Record<SubjectKind, { readonly party: Party; readonly anchor: string }>> = {
  idc: { party: 'tier', anchor: 'idcs' },
  node: { party: 'tier', anchor: 'nodes' },
  group: { party: 'redis', anchor: 'redis-groups' },
  server: { party: 'redis', anchor: 'redis-servers' },
  brokerSet: { party: 'rocketmq', anchor: 'rocketmq-broker-sets' },
  topic: { party: 'queues', anchor: 'topics' },
  consumerGroup: { party: 'queues', anchor: 'consumer-groups' },
  application: { party: 'owners', anchor: 'applications' },
};

const STAYS = 'stays until cleared';

const INTRODUCTION = `\`pollux alerts\` lists the raised alerts, and \`pollux alerts explain NAME\` prints one entry of this page.
[Monitoring](../guides/monitoring.md) explains severities, events and labels. Route and silence alerts by their name.
The column \`code\` is a coarser classification, which the HTTP interface and \`pollux_alerts\` also give.

Most alerts clear by themselves when their condition ends. The condition of an alert marked **${STAYS}** is visible only
at one moment, such as a server's start. Such an alert survives every change of leader, and clears when the tier sees the repair.

Each section lists the alerts on which one party has to act, the critical ones first. An alert that concerns several parties is
in each of their sections.
`;

type NamedEntry = readonly [name: string, entry: AlertEntry];

function partiesOf([name, { subjects }]: NamedEntry): Party[] {
  if (awaitsOperators(name)) return ['tier'];
  const parties = subjects.map((kind) => SUBJECTS[kind].party);
  return isForOwners(name) ? [...parties, 'owners'] : parties;
}

function entriesOf(party: string): NamedEntry[] {
  const own = Object.entries<AlertEntry>(ALERTS).filter((one) =>
    partiesOf(one).some((other) => other === party),
  );
  return sortedBy(own, ([, { severity }]) => SEVERITIES.indexOf(severity));
}

function row([name, entry]: NamedEntry): string[] {
  const { severity, meaning, remedy, page, recheckMs } = entry;
  const stays = recheckMs === Number.POSITIVE_INFINITY ? ` The alert **${STAYS}**.` : '';
  const more = page === undefined ? '' : ` [More](../${page})`;
  return [code(name), severity, `${meaning}.${stays}`, `${remedy}${more}`, entry.code ?? 'deviation'];
}

function contents(): string {
  const rows = Object.entries(PARTIES).map(([party, { heading, about }]) => {
    const entries = entriesOf(party);
    const critical = entries.filter(([, { severity }]) => severity === 'critical');
    const link = `[${heading}](#${heading.toLowerCase().replaceAll(' ', '-')})`;
    return [link, about, String(entries.length), String(critical.length)];
  });
  return table(['who has to act', 'on what', 'alerts', 'critical'], rows);
}

function section(party: string, heading: string): string[] {
  const anchors = Object.values(SUBJECTS)
    .filter((subject) => subject.party === party)
    .map(({ anchor }) => `<a id="${anchor}"></a>`);
  const head = ['name', 'severity', 'meaning', 'what to do', 'code'];
  return [`${anchors.join('')}\n`, `## ${heading}\n`, table(head, entriesOf(party).map(row))];
}

export const alertsPage = (): string =>
  [
    pageTitle('Alerts', 'the catalogue of alerts'),
    INTRODUCTION,
    contents(),
    ...Object.entries(PARTIES).flatMap(([party, { heading }]) => section(party, heading)),
  ].join('\n');
