/** The details of topics, consumer groups and brokers as tables, for the command line and the console. */

import type { BrokerSetDetail } from '../contract/broker-sets.ts';
import type { BrokerDetails, ConsumerDetails, TopicDetails } from '../contract/details.ts';
import type { FlowDetailAnswer } from '../contract/flows.ts';
import { brokersText } from '../core/primitives/figure-text.ts';
import { groupBy, sortedBy } from '../core/primitives/lists.ts';
import { openTable } from '../core/primitives/unknown-values.ts';

/**
 * One cell of a table. Null means that the value is unknown. A time is formatted by the command line or the
 * console, which knows the user's time zone.
 */
export type DetailCell = string | null | { readonly warning: string } | { readonly wallMs: number };

export type DetailTable = {
  readonly title: string;
  readonly headings: readonly string[];
  readonly rows: readonly (readonly DetailCell[])[];
  /** The text to show if the table has no rows. Without such a text, an empty table is omitted. */
  readonly ifEmpty?: string | undefined;
};

const timeCell = (wallMs: number | null): DetailCell => (wallMs === null ? null : { wallMs });

/** Leaves out the columns for which this kind of broker has no value. */
function withKnownColumns(table: DetailTable): DetailTable {
  const isKnown = (_: unknown, column: number): boolean => table.rows.some((row) => row[column] !== null);
  return {
    ...table,
    headings: table.headings.filter(isKnown),
    rows: table.rows.map((row) => row.filter(isKnown)),
  };
}

export const producerTable = ({ producers }: TopicDetails): DetailTable =>
  withKnownColumns({
    title: 'Stock producers',
    headings: ['Host', 'Producer id', 'Name', 'IDC', 'Client', 'Brokers', 'Last write'],
    rows: (producers ?? []).map((one) => [
      one.host,
      one.id,
      one.names.join(', ') || null,
      one.idc,
      one.version,
      one.group,
      timeCell(one.lastWriteWallMs),
    ]),
    ifEmpty: producers === null ? undefined : 'No stock producer was found.',
  });

const transactionTable = ({ openTransactions }: TopicDetails): DetailTable => ({
  title: 'Open transactions',
  headings: ['Queue', 'Transactional id', 'Producer id', 'Open from offset', 'Last write'],
  rows: (openTransactions ?? []).map((one) => [
    `${one.group} ${one.queue}`,
    one.transactionalId,
    one.producerId,
    one.firstOffset,
    timeCell(one.lastWriteWallMs),
  ]),
  ifEmpty: openTransactions === null ? undefined : 'No open transaction was found.',
});

type Partition = TopicDetails['partitions'][number];

function replicaRow({ group, queue, replicas }: Partition): DetailCell[] {
  const brokersIn = (isWanted: (state: Partition['replicas'][number]['state']) => boolean): string =>
    replicas
      .filter(({ state }) => isWanted(state))
      .map(({ broker, idc, state }) => {
        const remark = state === 'down' ? 'down' : idc;
        return remark === null ? `broker ${broker}` : `broker ${broker} (${remark})`;
      })
      .join(', ');
  const lacking = brokersIn((state) => state !== 'leader' && state !== 'inSync');
  return [
    `${group} ${queue}`,
    brokersIn((state) => state === 'leader') || { warning: 'none' },
    brokersIn((state) => state === 'inSync') || 'none',
    lacking === '' ? 'none' : { warning: lacking },
  ];
}

function topicSettingTable({ settings }: TopicDetails): DetailTable {
  // A topic that moves between two Kafka clusters has settings on both.
  const isOnSeveral = new Set(settings.map(({ group }) => group)).size > 1;
  return withKnownColumns({
    title: 'Settings on Kafka',
    headings: ['Setting', 'Value', 'Set by', 'Brokers'],
    rows: sortedBy(settings, ({ isInherited }) => Number(isInherited)).map((one) => [
      one.name,
      one.value || '(empty)',
      one.isInherited ? 'the cluster' : 'the topic',
      isOnSeveral ? one.group : null,
    ]),
  });
}

/**
 * Returns the tables of transactions, replicas and settings. For a topic that is not on Kafka they are empty,
 * and so are not shown.
 */
export const kafkaTables = (details: TopicDetails): DetailTable[] => [
  transactionTable(details),
  {
    title: 'Replicas',
    headings: ['Queue', 'Leader', 'Followers in sync', 'Out of sync'],
    rows: details.partitions.map(replicaRow),
  },
  topicSettingTable(details),
];

export function offsetTable(
  { queues }: Pick<FlowDetailAnswer, 'queues'>,
  { offsets }: ConsumerDetails,
): DetailTable {
  const holders = new Map(queues.map(({ group, queue, readers }) => [`${group} ${queue}`, readers]));
  return {
    title: 'Offsets',
    headings: ['Queue', 'Start', 'Position', 'End', 'Held by'],
    rows: offsets.map(({ group, queue, start, position, end }) => {
      const names = holders.get(`${group} ${queue}`)?.map(({ member }) => member);
      return [
        `${group} ${queue}`,
        start,
        position ?? 'none',
        end,
        names === undefined ? 'not known' : names.join(', ') || 'nobody',
      ];
    }),
  };
}

export const memberTable = ({ members }: ConsumerDetails): DetailTable =>
  withKnownColumns({
    title: 'Members',
    headings: ['Member', 'IDC', 'Client', 'Subscribes to', 'Filter in this topic'],
    rows: members.map((one) => [
      one.member,
      one.idc,
      one.version ?? 'not known',
      one.topics?.join(', ') ?? 'not known',
      one.filter,
    ]),
    ifEmpty: 'No member was found.',
  });

const DIFFERENCES: Readonly<
  Record<
    BrokerDetails['settings'][number]['difference'],
    { readonly rank: number; readonly cell: DetailCell }
  >
> = openTable(
  {
    unexpected: { rank: 0, cell: { warning: 'differs' } },
    expected: { rank: 1, cell: "each broker's own" },
    none: { rank: 2, cell: 'same' },
  },
  (warning) => ({ rank: 0, cell: { warning } }),
);

export function brokerTables({
  brokers,
  figures,
  settings,
}: BrokerDetails): [figures: DetailTable, settings: DetailTable] {
  const columns = brokers.map(({ address, role }) => `${role === 'master' ? 'Master' : 'Slave'} ${address}`);
  const answering = brokers.filter((_, at) => settings.some(({ values }) => values[at] !== null));
  return [
    {
      title: 'Disk, flush and request queues',
      headings: ['Figure', ...columns],
      rows: figures.map(({ name, values }) => [name, ...values]),
    },
    withKnownColumns({
      title: "The brokers' settings",
      headings: ['Setting', ...columns, 'Within the set'],
      rows: sortedBy(settings, ({ difference }) => DIFFERENCES[difference].rank).map(
        ({ name, values, difference }) => [
          name,
          ...values,
          answering.length > 1 ? DIFFERENCES[difference].cell : null,
        ],
      ),
    }),
  ];
}

/** One recorded fact of a set's brokers, such as `yes (brokers 1, 2); no (broker 3)`. */
export function brokerFactText(
  { brokers }: BrokerSetDetail,
  fact: 'hasPlugIn' | 'minInSyncReplicas',
): string {
  const controlled = brokers.filter(({ id }) => id !== null);
  const byValue = groupBy(controlled, ({ [fact]: value = 'unknown' }) =>
    typeof value === 'boolean' ? (value ? 'yes' : 'no') : value,
  );
  return [...byValue]
    .map(([value, alike]) => `${value} (${brokersText(alike.flatMap(({ id }) => id ?? []))})`)
    .join('; ');
}
