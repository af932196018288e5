/** The connected consumers of a RocketMQ topic, with their client versions and their queues. */
import type { AnswerOf } from '../../contract/endpoints.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { runsText } from '../../core/primitives/figure-text.ts';
import { PAGE_LIMITS } from '../limits.ts';
import { useAnswer } from '../tier/hooks.ts';
import { UNKNOWN } from '../words.ts';
import { Card, Command, Empty, Loaded, State, Table } from './basics.tsx';

type Place = { readonly topic: string; readonly cluster: string };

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
  const clients = useAnswer('clientList', { query: { cluster } }, { everySeconds: 10 });
  return (
    <Card title="Connected clients">
      <Loaded answer={clients}>{(answer) => <Members answer={answer} topic={topic} />}</Loaded>
      <Command line={commandLine('topic clients', [], { queues: true, cluster })} />
    </Card>
  );
}
