/**
 * Shows the details of a topic, a consumer group or a broker set. While the page is open, it polls a node,
 * which reads the details from the brokers.
 */
import type { ComponentChildren } from 'preact';
import { permitsAll } from '../../core/access/roles.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import {
  brokerTables,
  type DetailCell,
  type DetailTable,
  kafkaTables,
  memberTable,
  offsetTable,
  producerTable,
} from '../../reports/details.ts';
import type { LinkedFlow } from '../../reports/places.ts';
import { PAGE_LIMITS } from '../limits.ts';
import { changeQuery, queryValue } from '../navigation.ts';
import { useAnswer } from '../tier/hooks.ts';
import { caller } from '../tier/store.ts';
import { UNKNOWN } from '../words.ts';
import { Callout, Card, Command, Empty, Loaded, Notes, Problems, State, TextField, Time } from './basics.tsx';
import { PagedTable } from './filters.tsx';

const { detailsEverySeconds: EVERY } = PAGE_LIMITS;

function cellOf(cell: DetailCell, column: number): ComponentChildren {
  if (cell === null) return UNKNOWN;
  if (typeof cell === 'string')
    return <span class={column === 0 ? 'anywhere subject' : 'anywhere'}>{cell}</span>;
  return 'wallMs' in cell ? <Time wallMs={cell.wallMs} /> : <State tone="warning">{cell.warning}</State>;
}

/** Returns the name of the URL parameter that stores which page of the table is shown. */
const parameterOf = ({ title }: DetailTable): string =>
  title.toLowerCase().replace(/\W+/g, '-').concat('-from');

function DetailCard({
  table,
  aside,
  children,
}: {
  readonly table: DetailTable;
  readonly aside?: ComponentChildren;
  readonly children?: ComponentChildren;
}) {
  const { title, headings, rows, ifEmpty } = table;
  if (rows.length === 0 && ifEmpty === undefined && children === undefined) return null;
  return (
    <Card title={title} aside={aside}>
      {rows.length === 0 ? (
        ifEmpty && <Empty>{ifEmpty}</Empty>
      ) : (
        <PagedTable
          headings={headings}
          parameter={parameterOf(table)}
          items={[...rows.entries()]}
          row={([at, cells]) => ({ key: String(at), cells: cells.map(cellOf) })}
        />
      )}
      {children}
    </Card>
  );
}

const Unread = ({ problems }: { readonly problems: readonly string[] }) => (
  <Problems problems={problems.map((message) => ({ message }))} />
);

/**
 * Shows the details of a topic. `children` are rendered after the table of producers, and before the long
 * tables about Kafka.
 */
export function TopicDetailCards({
  topic,
  cluster,
  children,
}: {
  readonly topic: string;
  readonly cluster: string;
  readonly children: ComponentChildren;
}) {
  const answer = useAnswer(
    'topicDetails',
    { parameters: { topic }, query: { cluster } },
    { everySeconds: EVERY.topic },
  );
  return (
    <>
      <Loaded answer={answer}>
        {(details) => (
          <DetailCard table={producerTable(details)}>
            <Unread problems={details.problems} />
            <Notes notes={details.notes} />
            {details.producers !== null && (
              <Command line={commandLine('topic show', [topic], { details: true, cluster })} />
            )}
          </DetailCard>
        )}
      </Loaded>
      {children}
      {answer.value !== null &&
        kafkaTables(answer.value).map((table) => <DetailCard key={table.title} table={table} />)}
    </>
  );
}

export function ConsumerDetailCards({ name }: { readonly name: LinkedFlow }) {
  const { topic, consumerGroup, cluster } = name;
  const answer = useAnswer(
    'flowGet',
    { query: { ...name, details: 'true' } },
    { everySeconds: EVERY.consumers },
  );
  return (
    <Loaded answer={answer}>
      {({ queues, details }) =>
        details && (
          <>
            <Unread problems={details.problems} />
            <DetailCard table={offsetTable({ queues }, details)} />
            <DetailCard table={memberTable(details)}>
              <Notes notes={details.notes} />
              <Command
                line={commandLine('flows', [topic], {
                  'consumer-group': consumerGroup,
                  details: true,
                  cluster,
                })}
              />
            </DetailCard>
          </>
        )
      }
    </Loaded>
  );
}

function SettingsCard({
  table,
  children,
}: {
  readonly table: DetailTable;
  readonly children: ComponentChildren;
}) {
  const search = queryValue('setting');
  const rows = table.rows.filter(([name]) =>
    String(name).toLowerCase().includes(search.trim().toLowerCase()),
  );
  const filter = (
    <TextField
      label="Find a setting"
      value={search}
      onText={(setting) => changeQuery({ setting, [parameterOf(table)]: '' })}
    />
  );
  return (
    <DetailCard table={{ ...table, rows, ifEmpty: 'No setting was found.' }} aside={filter}>
      {children}
    </DetailCard>
  );
}

export function BrokerDetailCards({ brokerSet }: { readonly brokerSet: string }) {
  const isPermitted = caller.value !== null && permitsAll(caller.value, 'operate');
  const answer = useAnswer('brokerSetDetails', isPermitted ? { parameters: { brokerSet } } : null, {
    everySeconds: EVERY.brokers,
  });
  if (!isPermitted)
    return (
      <Callout
        tone="quiet"
        title="The brokers' own settings and figures are shown to operators of the whole tier."
      />
    );
  return (
    <Loaded answer={answer}>
      {(details) => {
        const [figures, settings] = brokerTables(details);
        return (
          <>
            <Unread problems={details.problems} />
            <DetailCard table={figures} />
            <SettingsCard table={settings}>
              <Notes notes={details.notes} />
              <Command line={commandLine('broker-set show', [brokerSet], { details: true })} />
            </SettingsCard>
          </>
        );
      }}
    </Loaded>
  );
}
