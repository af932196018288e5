/** A topic's rate of writes, each queue's share of it, and the consumer groups that read it. */
import type { TopicRateAnswer } from '../../contract/flows.ts';
import { isKnownKind, KINDS } from '../../core/primitives/broker-kinds.ts';
import { DEFAULT_CLUSTER } from '../../core/primitives/command-line.ts';
import { completenessText } from '../../core/primitives/message-life.ts';
import { reachText } from '../../reports/message-life.ts';
import { applicationLink } from '../../reports/places.ts';
import { LIVE } from '../limits.ts';
import { zone } from '../preferences.ts';
import { useAnswer } from '../tier/hooks.ts';
import { bytesText, perSecondText, shareText, spanText, timeText, UNKNOWN } from '../words.ts';
import { Bar, Callout, Card, Empty, Figures, GroupLink, Loaded } from './basics.tsx';
import { TopicDetailCards } from './details.tsx';
import { PagedTable } from './filters.tsx';
import { FlowTable } from './flow-table.tsx';
import { clockText, TimePlot } from './time-plot.tsx';
import { NewestMessages, Writers } from './topic-work.tsx';

/** The written rate looks healthy while brokers refuse everything beyond it, so the alert stands right beneath that figure. */
function RefusedSends({ topic, cluster }: { readonly topic: string; readonly cluster: string }) {
  const alert = useAnswer('alertList', {}, LIVE).value?.alerts.find(
    ({ name, subject }) => name === 'sendsRefused' && subject.topic === topic && subject.cluster === cluster,
  );
  if (alert === undefined) return null;
  return (
    <Callout tone="warning" title="Sends to this topic were refused.">
      <p>{alert.message}</p>
      <p>Slow those producers down, or raise the limit in the application's file.</p>
    </Callout>
  );
}

/** Consumer groups keep up easily while no send arrives, so this stands above all figures. */
function FailingSends({ topic, cluster }: { readonly topic: string; readonly cluster?: string }) {
  const alerts = (useAnswer('alertList', {}, LIVE).value?.alerts ?? []).filter(
    ({ name, subject }) =>
      name === 'sendsFail' && subject.topic === topic && (cluster ?? subject.cluster) === subject.cluster,
  );
  if (alerts.length === 0) return null;
  return (
    <Callout tone="critical" title="Sends to this topic keep failing.">
      {alerts.map(({ id, message }) => (
        <p key={id}>{message}</p>
      ))}
    </Callout>
  );
}

const DAY_SECONDS = 86_400;

function Reach({ of }: { readonly of: TopicRateAnswer }) {
  const { topic, cluster, writtenPerSecond, meanBytes } = of;
  const { retention, completeSinceWallMs } =
    useAnswer('topicGet', { parameters: { topic }, query: { cluster } }).value ?? {};
  if (retention === undefined) return null;
  const dayBytes = Math.round((writtenPerSecond ?? 0) * (meanBytes ?? 0) * DAY_SECONDS);
  return (
    <Card title="How far back it reaches">
      <p>{reachText(retention)}</p>
      {completeSinceWallMs !== undefined && (
        <p>{completenessText(topic, timeText(completeSinceWallMs, zone.value))}</p>
      )}
      <p class="muted">
        {dayBytes === 0
          ? 'The memory that a day of messages would take is shown here while the topic is written to.'
          : `At the present rate, a day of messages would take about ${bytesText(dayBytes)} of its masters' memory, plus Redis' overhead. Each slave needs as much as its master.`}
      </p>
    </Card>
  );
}

function WritesPlot({ history }: { readonly history: NonNullable<TopicRateAnswer['history']> }) {
  const newest = history.at(-1);
  if (newest === undefined) return <Empty>The plot begins once two samples are known.</Empty>;
  const points = [...history, { ...newest, agoMs: 0 }].map(({ agoMs, writtenPerSecond }) => ({
    agoMs,
    value: writtenPerSecond,
  }));
  const peak = perSecondText(Math.max(...points.map(({ value }) => value ?? 0)));
  return (
    <TimePlot
      label={`Writes over time; the peak is ${peak}`}
      points={points}
      lowestTop={1}
      caption={(pointed) =>
        pointed === undefined
          ? `Messages a second. The peak is ${peak}.`
          : `${pointed.value === null ? 'Not sampled' : perSecondText(pointed.value)} at ${clockText(pointed.agoMs)}`
      }
    />
  );
}

function Writes({ topic }: { readonly topic: TopicRateAnswer }) {
  const { cluster, history } = topic;
  const application =
    topic.application === null ? (
      'none'
    ) : (
      <a href={applicationLink({ cluster, name: topic.application })}>{topic.application}</a>
    );
  return (
    <>
      <Figures
        figures={[
          ['Written', perSecondText(topic.writtenPerSecond)],
          ['Mean size of a message', bytesText(topic.meanBytes)],
          ['Delayed messages are late by', spanText(topic.overdueMs)],
          ['Application', application, topic.owner === null ? undefined : `of ${topic.owner}`],
        ]}
      />
      <RefusedSends topic={topic.topic} cluster={cluster} />
      {history && (
        <Card title="Writes over the last hour">
          <WritesPlot history={history} />
        </Card>
      )}
      <NewestMessages of={topic} />
      {isKnownKind(topic.kind) && KINDS[topic.kind].trimsAcknowledged && <Reach of={topic} />}
      <Writers of={topic} />
    </>
  );
}

function Shares({ topic }: { readonly topic: TopicRateAnswer }) {
  const { cluster, queues, hotKey } = topic;
  const largest = Math.max(0, ...queues.map(({ share }) => share ?? 0)) || 1;
  return (
    <Card title="Each queue's share of the writes">
      {hotKey !== null && (
        <Callout
          tone="warning"
          title={`Most new messages in queue ${hotKey.queue} of ${hotKey.group} have one key.`}
        >
          <p>
            The key is <code>{hotKey.key}</code>. A key always goes to the same queue, so choose one that
            varies.
          </p>
        </Callout>
      )}
      <PagedTable
        headings={['Queue', 'Master in', 'Written>', 'Share>', 'Against the busiest']}
        parameter="queues"
        items={queues}
        row={({ group, queue, idc, writtenPerSecond, share }) => ({
          key: `${group}/${queue}`,
          cells: [
            <>
              <GroupLink cluster={cluster} name={group} /> {queue}
            </>,
            idc ?? UNKNOWN,
            perSecondText(writtenPerSecond),
            shareText(share),
            <Bar share={(share ?? 0) / largest} />,
          ],
        })}
      />
    </Card>
  );
}

/** Without `cluster`, it shows the topic in every cluster, because a topic of RocketMQ may span several. */
export function TopicTraffic(query: { readonly topic: string; readonly cluster?: string }) {
  const rates = useAnswer('topicRateList', { query }, LIVE);
  const flows = useAnswer('flowList', { query }, LIVE);
  return (
    <>
      <FailingSends {...query} />
      <Loaded answer={rates}>
        {({ topics }) =>
          topics.length === 0 ? (
            <Empty>The topic has no sample yet. Its rates appear once its masters have answered.</Empty>
          ) : (
            topics.map((topic) => <Writes key={topic.cluster} topic={topic} />)
          )
        }
      </Loaded>
      <TopicDetailCards
        topic={query.topic}
        cluster={query.cluster ?? rates.value?.topics[0]?.cluster ?? DEFAULT_CLUSTER}
      >
        {rates.value?.topics.map((topic) => (
          <Shares key={topic.cluster} topic={topic} />
        ))}
        <Card title="Consumer groups">
          <Loaded answer={flows}>
            {(answer) => <FlowTable answer={answer} empty="No consumer group reads this topic." />}
          </Loaded>
        </Card>
      </TopicDetailCards>
    </>
  );
}
