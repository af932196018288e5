/** The topic pages: each topic's rate and queues, and the route that a client gets in each IDC. */

import type { PulseFrame } from '../../contract/pulse.ts';
import { commandLine, DEFAULT_CLUSTER } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { allowsWrites } from '../../core/primitives/permissions.ts';
import { rocketmqTopicLink, topicLink, topicLinkOf } from '../../reports/places.ts';
import { byName, idcNamesOf, type QualifiedGroupName } from '../groups.ts';
import { LIVE, PAGE_LIMITS } from '../limits.ts';
import { changeQuery, queryValue } from '../navigation.ts';
import {
  Callout,
  Card,
  Command,
  Empty,
  GroupLink,
  Loaded,
  PageHead,
  Problems,
  State,
  Table,
  TextField,
} from '../parts/basics.tsx';
import { chosenFilters, Filters, isFiltered, PagedTable } from '../parts/filters.tsx';
import { Owner } from '../parts/flow-table.tsx';
import { RocketmqConsumers } from '../parts/rocketmq-consumers.tsx';
import { TopicTraffic } from '../parts/topic-traffic.tsx';
import { useAnswer, useDeclaredTopics } from '../tier/hooks.ts';
import { bytesText, numberText, perSecondText, shareText, UNKNOWN } from '../words.ts';

type Share = { readonly group: string; readonly queues: number };

const STRIP_PARTS = 6;

function Strip({ shares }: { readonly shares: readonly Share[] }) {
  const rest = shares.slice(STRIP_PARTS);
  const more = { group: `${rest.length} more`, queues: rest.reduce((sum, { queues }) => sum + queues, 0) };
  return (
    <ul class="strip">
      {[...shares.slice(0, STRIP_PARTS), ...(rest.length > 0 ? [more] : [])].map(({ group, queues }) => (
        <li
          key={group}
          style={{ flexGrow: Math.max(queues, 1) }}
          title={`${group}: ${counted(queues, 'queue')}`}
        >
          {group} <b>{queues}</b>
        </li>
      ))}
    </ul>
  );
}

/** The declared topics of Streams and the registered ones of RocketMQ, each with its rate if it has a sample. */
function useTopics(frame: PulseFrame, wanted: string) {
  const filters = chosenFilters();
  const declared = useDeclaredTopics({ everySeconds: 30 });
  const call = frame.sums.byKind.rocketmq > 0 ? { query: { search: wanted } } : null;
  const registered = useAnswer('rocketmqTopicList', call, { everySeconds: 30, keepsLast: true }).value;
  const query = { ...filters, limit: String(PAGE_LIMITS.ratedTopics) };
  const rates = useAnswer('topicRateList', { query }, { ...LIVE, everySeconds: 5 }).value;
  const rateOf = new Map(rates?.topics.map((one) => [topicLinkOf(one), one]));
  const needsRate = filters.owner !== undefined || filters.businessLine !== undefined;
  const topics = [
    ...(declared.value?.topics ?? []).map((topic) => ({
      name: topic.name,
      href: topicLink(topic),
      cluster: topic.cluster,
      owner: topic.owner,
      note: [topic.cluster !== DEFAULT_CLUSTER && `cluster ${topic.cluster}`, `near: ${topic.near}`],
      shares: topic.queues.map(({ group, writeQueues }) => ({ group, queues: writeQueues })),
    })),
    ...(registered?.topics ?? []).map(({ name, queues }) => ({
      name,
      href: rocketmqTopicLink(name),
      cluster: null,
      owner: '',
      note: ['RocketMQ'],
      shares: queues.map(({ set, writeQueues }) => ({ group: set, queues: writeQueues })),
    })),
  ]
    .map((topic) => ({ ...topic, rate: rateOf.get(topic.href) }))
    .filter(({ name, owner, rate }) => `${name} ${rate?.owner ?? owner}`.toLowerCase().includes(wanted))
    // The list of RocketMQ's topics names no cluster, but the node has filtered the rates by it.
    .filter(
      ({ cluster, rate }) => filters.cluster === undefined || (cluster ?? rate?.cluster) === filters.cluster,
    )
    .filter(({ rate }) => !needsRate || rate !== undefined)
    .sort((one, other) => byName(one.name, other.name));
  return { declared, topics, hasMore: registered?.hasMore === true };
}

function topicRow({ name, href, note, owner, shares, rate }: ReturnType<typeof useTopics>['topics'][number]) {
  const known = rate?.queues.flatMap(({ share }) => share ?? []) ?? [];
  return {
    key: href,
    cells: [
      <>
        <a class="name" href={href} data-row>
          {name}
        </a>
        <span class="muted small block">{note.filter(Boolean).join(' · ')}</span>
      </>,
      rate?.application == null && owner !== '' ? owner : rate === undefined ? UNKNOWN : <Owner of={rate} />,
      perSecondText(rate?.writtenPerSecond ?? null),
      shareText(known.length === 0 ? null : Math.max(...known)),
      <Strip shares={shares} />,
    ],
  };
}

export function Topics({ frame }: { readonly frame: PulseFrame }) {
  const search = queryValue('search');
  const wanted = search.trim().toLowerCase();
  const { declared, topics, hasMore } = useTopics(frame, wanted);
  const headings = ['Topic', 'Application', 'Written>', 'Busiest queue>', 'Write queues on each group'];
  const empty =
    wanted === '' && !isFiltered()
      ? 'No topic is declared or registered. The file of an application declares one.'
      : 'No topic matches.';
  return (
    <>
      <PageHead
        title="Topics"
        about="Open one to see each queue's share, its consumers, and its route in each IDC."
      />
      <Filters clusters={declared.value?.topics}>
        <TextField
          label="Filter"
          hint="Name or owner"
          value={search}
          onText={(text) => changeQuery({ search: text, offset: '' })}
        />
      </Filters>
      <Loaded answer={declared}>
        {() => (
          <section class="card topics" aria-label="Topics">
            {topics.length === 0 ? (
              <Empty>{empty}</Empty>
            ) : (
              <PagedTable headings={headings} items={topics} row={topicRow} />
            )}
            {hasMore && <Empty>RocketMQ has more topics. The filter finds them.</Empty>}
          </section>
        )}
      </Loaded>
    </>
  );
}

type Hop = QualifiedGroupName & {
  readonly idc: string | null;
  readonly near: boolean;
  readonly writable: boolean;
  readonly withheld?: boolean | undefined;
  readonly writeQueues: number;
  readonly address: string | null;
};

const RouteTable = ({ hops }: { readonly hops: readonly Hop[] }) => (
  <Table
    headings={['Group', 'Master', 'Queues>', 'Writes']}
    rows={hops.map((hop) => ({
      key: hop.name,
      cells: [
        <GroupLink {...hop} isRow />,
        <>
          {hop.idc ?? UNKNOWN} {hop.near && <b class="tag leads">near</b>}
          <span class="muted small block">{hop.address ?? 'none'}</span>
        </>,
        hop.writeQueues,
        hop.withheld ? (
          <span class="muted">go to other sets</span>
        ) : (
          <State tone={hop.writable ? 'ok' : 'critical'}>{hop.writable ? 'taken' : 'not taken'}</State>
        ),
      ],
    }))}
  />
);

function StreamsRoute({
  topic: { cluster, name },
  idc,
}: {
  readonly topic: QualifiedGroupName;
  readonly idc: string;
}) {
  const answer = useAnswer('route', { parameters: { topic: name }, query: { cluster, idc } });
  // The clients of an external cluster ask its own brokers where to write.
  if (answer.value?.external !== undefined && answer.value.groups.length === 0) return null;
  return (
    <Card title={`As seen from ${idc}`}>
      <Loaded answer={answer}>
        {({ groups, permission }) => (
          <RouteTable
            hops={groups.map((one) => ({
              ...one,
              cluster,
              writable: one.writable && allowsWrites(permission),
              name: one.group,
              address: one.master?.address ?? null,
            }))}
          />
        )}
      </Loaded>
      <Command line={commandLine('topic route', [name], { idc, cluster })} />
    </Card>
  );
}

function RocketmqRoute({ topic, idc }: { readonly topic: string; readonly idc: string }) {
  const answer = useAnswer('rocketmqRoute', { parameters: { topic }, query: { idc } });
  return (
    <Card title={`As seen from ${idc}`}>
      <Loaded answer={answer}>
        {({ sets, fellBack }) => (
          <>
            {fellBack && (
              <Callout
                tone="warning"
                title={`No broker set in ${idc} takes writes, so its producers write to another IDC.`}
              />
            )}
            <RouteTable hops={sets.map((one) => ({ ...one, name: one.set, address: one.masterAddress }))} />
          </>
        )}
      </Loaded>
      <Command line={commandLine('topic route', [topic], { idc })} />
    </Card>
  );
}

function Stored({ topic: { cluster, name } }: { readonly topic: QualifiedGroupName }) {
  const answer = useAnswer('backlogList', { query: { cluster, topic: name } }, { everySeconds: 10 });
  return (
    <Card title="What its queues hold">
      <Loaded answer={answer}>
        {({ backlogs, problems }) => (
          <>
            {backlogs.length > 0 && (
              <Table
                headings={['Group', 'Messages>', 'Size>']}
                rows={backlogs.map(({ group, kind, messages, bytes }) => ({
                  key: group,
                  cells: [
                    <GroupLink cluster={cluster} name={group} />,
                    numberText(messages),
                    kind === 'streams' ? bytesText(bytes) : UNKNOWN,
                  ],
                }))}
              />
            )}
            {backlogs.length + problems.length === 0 && <Empty>Its queues hold nothing.</Empty>}
            <Problems problems={problems} />
          </>
        )}
      </Loaded>
    </Card>
  );
}

export function Topic({ topic, frame }: { readonly topic: QualifiedGroupName; readonly frame: PulseFrame }) {
  const { cluster, name } = topic;
  return (
    <>
      <PageHead title={name} about={`Topic of cluster ${cluster}. A route names the near groups first.`} />
      <TopicTraffic topic={name} cluster={cluster} />
      <Stored topic={topic} />
      <div class="pair">
        {idcNamesOf(frame).map((idc) => (
          <StreamsRoute key={idc} topic={topic} idc={idc} />
        ))}
      </div>
    </>
  );
}

export function RocketmqTopic({ topic, frame }: { readonly topic: string; readonly frame: PulseFrame }) {
  const { near, queues = [] } = useAnswer('rocketmqTopicGet', { parameters: { topic } }).value ?? {};
  const cluster = queues[0]?.cluster ?? null;
  const rule = near === undefined ? '' : `, near: ${near}`;
  return (
    <>
      <PageHead
        title={topic}
        about={`Topic of RocketMQ${rule}. The routes are those of clients without zone mode.`}
      />
      <TopicTraffic topic={topic} />
      <div class="pair">
        {idcNamesOf(frame).map((idc) => (
          <RocketmqRoute key={idc} topic={topic} idc={idc} />
        ))}
      </div>
      {cluster !== null && <RocketmqConsumers topic={topic} cluster={cluster} />}
    </>
  );
}
