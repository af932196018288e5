/** The backlog of a RocketMQ topic, and which consumer holds which of its queues. */
import type { AnswerOf } from '../../contract/endpoints.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { counted, runsText } from '../../core/primitives/figure-text.ts';
import { PAGE_LIMITS } from '../limits.ts';
import { useAnswer } from '../tier/hooks.ts';
import { numberText, spanText, UNKNOWN } from '../words.ts';
import { Callout, Card, Command, Empty, GroupLink, Loaded, State, Table } from './basics.tsx';

type Place = { readonly topic: string; readonly cluster: string };
type Queues = AnswerOf<'backlogList'>['backlogs'][number]['consumerGroups'][number]['queues'];

function Readers({ queues = [] }: { readonly queues: Queues }) {
  const withReaders = (test: (count: number) => boolean): number[] =>
    queues.flatMap(({ queue, readers }) => (readers !== null && test(readers.length) ? queue : []));
  const [none, several] = [withReaders((count) => count === 0), withReaders((count) => count > 1)];
  if (none.length > 0) return <State tone="warning">none for {runsText(none)}</State>;
  if (several.length > 0) return <State tone="warning">several for {runsText(several)}</State>;
  return queues.some(({ readers }) => readers === null) ? (
    <span>{UNKNOWN}</span>
  ) : (
    <State tone="ok">one each</State>
  );
}

function Backlogs({
  cluster,
  answer: { backlogs, problems },
}: {
  readonly cluster: string;
  readonly answer: AnswerOf<'backlogList'>;
}) {
  const rows = backlogs.flatMap(({ group, consumerGroups }) =>
    consumerGroups.map(({ consumerGroup, unread, pending, oldestAgeMs, queues }) => ({
      key: `${consumerGroup}/${group}`,
      cells: [
        <b>{consumerGroup}</b>,
        <GroupLink cluster={cluster} name={group} />,
        numberText(unread + pending),
        oldestAgeMs === null ? UNKNOWN : spanText(oldestAgeMs),
        <Readers queues={queues} />,
      ],
    })),
  );
  const messages = counted(
    backlogs.reduce((sum, one) => sum + one.messages, 0),
    'message',
  );
  const headings = ['Consumer group', 'Broker set', 'Not acknowledged>', 'Oldest>', 'Readers of the queues'];
  return (
    <>
      {rows.length > 0 && (
        <Table headings={headings} rows={rows.sort((one, other) => (one.key < other.key ? -1 : 1))} />
      )}
      {rows.length + problems.length === 0 && (
        <Empty>It holds {messages}, and no consumer group reads it.</Empty>
      )}
      {problems.map(({ message }) => (
        <Callout key={message} tone="warning" title={message} />
      ))}
    </>
  );
}

function Members({ topic, answer }: { readonly topic: string; readonly answer: AnswerOf<'clientList'> }) {
  const rows = answer.clients.flatMap(({ kind, topics, idc, version, consumer }) => {
    if (kind !== 'rocketmq' || consumer === null || !topics.includes(topic)) return [];
    const { consumerGroup, member, held, isPaused, areQueuesKnown, allocationRule } = consumer;
    const queues = held
      .filter((one) => one.topic === topic)
      .map((one) => `${one.group}: ${runsText(one.queues)}`);
    return {
      key: `${consumerGroup}/${member}`,
      cells: [
        <>
          <b>{consumerGroup}</b>
          <span class="muted small block">{member}</span>
        </>,
        idc ?? UNKNOWN,
        `${version}${allocationRule === 0 ? '' : ', with the library'}`,
        isPaused ? (
          <State tone="warning">paused</State>
        ) : areQueuesKnown ? (
          queues.join('; ') || 'none'
        ) : (
          UNKNOWN
        ),
      ],
    };
  });
  if (rows.length === 0) return <Empty>No consumer is connected.</Empty>;
  return (
    <>
      <Table headings={['Member', 'IDC', 'Client', 'Queues']} rows={rows.slice(0, PAGE_LIMITS.listRows)} />
      {rows.length > PAGE_LIMITS.listRows && <Empty>The command lists all {rows.length} members.</Empty>}
    </>
  );
}

export function RocketmqConsumers({ topic, cluster }: Place) {
  const backlogs = useAnswer('backlogList', { query: { cluster, topic } }, { everySeconds: 10 });
  const clients = useAnswer('clientList', { query: { cluster } }, { everySeconds: 10 });
  return (
    <>
      <Card title="Backlog">
        <Loaded answer={backlogs}>{(answer) => <Backlogs answer={answer} cluster={cluster} />}</Loaded>
        <Command line={commandLine('topic backlog', [topic], { cluster })} />
      </Card>
      <Card title="Consumers">
        <Loaded answer={clients}>{(answer) => <Members answer={answer} topic={topic} />}</Loaded>
        <Command line={commandLine('topic clients', [], { queues: true, cluster })} />
      </Card>
    </>
  );
}
