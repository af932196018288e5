/** The topic pages: each topic's number of queues on each group, and the route that a client gets in each IDC. */

import type { AnswerOf } from '../../contract/endpoints.ts';
import type { PulseFrame } from '../../contract/pulse.ts';
import { commandLine, DEFAULT_CLUSTER } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { byName, type GroupName, idcNamesOf } from '../groups.ts';
import { PAGE_LIMITS } from '../limits.ts';
import { changeQuery, queryValue } from '../navigation.ts';
import {
  Callout,
  Card,
  Command,
  Empty,
  GroupLink,
  Loaded,
  PageHead,
  Pager,
  State,
  Table,
  TextField,
} from '../parts/basics.tsx';
import { RocketmqConsumers } from '../parts/rocketmq-consumers.tsx';
import { rocketmqTopicLink, topicLink } from '../places.ts';
import { useAnswer } from '../tier/hooks.ts';
import { bytesText, numberText, spanText, UNKNOWN } from '../words.ts';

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

export function Topics({ frame }: { readonly frame: PulseFrame }) {
  const search = queryValue('search');
  const wanted = search.trim().toLowerCase();
  const offset = Math.max(Number.parseInt(queryValue('offset'), 10) || 0, 0);
  const declared = useAnswer('topicList', {}, { everySeconds: 30 });
  const call = frame.sums.byKind.rocketmq > 0 ? { query: { search: wanted } } : null;
  const registered = useAnswer('rocketmqTopicList', call, { everySeconds: 30, keepsLast: true }).value;
  const topics = [
    ...(declared.value?.topics ?? [])
      .filter(({ name, owner }) => `${name} ${owner}`.toLowerCase().includes(wanted))
      .map((topic) => ({
        ...{ name: topic.name, href: topicLink(topic) },
        note: [
          topic.cluster !== DEFAULT_CLUSTER && `cluster ${topic.cluster}`,
          `near: ${topic.near}`,
          topic.owner,
        ],
        shares: topic.queues.map(({ group, writeQueues }) => ({ group, queues: writeQueues })),
      })),
    ...(registered?.topics ?? []).map(({ name, queues }) => ({
      ...{ name, href: rocketmqTopicLink(name), note: ['RocketMQ'] },
      shares: queues.map(({ set, writeQueues }) => ({ group: set, queues: writeQueues })),
    })),
  ].sort((one, other) => byName(one.name, other.name));
  const rows = topics.slice(offset, offset + PAGE_LIMITS.listRows).map(({ name, href, note, shares }) => ({
    key: href,
    cells: [
      <>
        <a class="name" href={href} data-row>
          {name}
        </a>
        <span class="muted small block">{note.filter(Boolean).join(' · ')}</span>
      </>,
      <Strip shares={shares} />,
    ],
  }));
  return (
    <>
      <PageHead title="Topics" about="Open one to see the route that its clients get in each IDC." />
      <div class="fields">
        <TextField
          label="Filter"
          hint="Name or owner"
          value={search}
          onText={(text) => changeQuery({ search: text, offset: '' })}
        />
      </div>
      <Loaded answer={declared}>
        {() => (
          <section class="card topics" aria-label="Topics">
            {rows.length === 0 ? (
              <Empty>{wanted === '' ? 'No topic is declared or registered.' : 'No topic matches.'}</Empty>
            ) : (
              <Table headings={['Topic', 'Write queues on each group']} rows={rows} />
            )}
            {registered?.hasMore === true && <Empty>RocketMQ has more topics. The filter finds them.</Empty>}
            <Pager
              offset={offset}
              size={PAGE_LIMITS.listRows}
              total={topics.length}
              onOffset={(at) => changeQuery({ offset: String(at) })}
            />
          </section>
        )}
      </Loaded>
    </>
  );
}

type Hop = GroupName & {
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
  readonly topic: GroupName;
  readonly idc: string;
}) {
  const answer = useAnswer('route', { parameters: { topic: name }, query: { cluster, idc } });
  return (
    <Card title={`As seen from ${idc}`}>
      <Loaded answer={answer}>
        {({ groups }) => (
          <RouteTable
            hops={groups.map((one) => ({
              ...one,
              cluster,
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

function Backlogs({
  answer: { backlogs, problems },
  cluster,
}: {
  readonly answer: AnswerOf<'backlogList'>;
  readonly cluster: string;
}) {
  const rows = backlogs.map(({ group, messages, bytes, consumerGroups }) => ({
    key: group,
    cells: [
      <GroupLink cluster={cluster} name={group} />,
      numberText(messages),
      bytesText(bytes),
      consumerGroups.length === 0
        ? UNKNOWN
        : consumerGroups.map(({ consumerGroup, unread, isEstimate, oldestAgeMs, deadLetters }) => (
            <span key={consumerGroup} class="block">
              <b>{consumerGroup}</b>: {isEstimate && 'about '}
              {numberText(unread)} unread
              {oldestAgeMs !== null && `, the oldest for ${spanText(oldestAgeMs)}`}
              {deadLetters > 0 && `, ${counted(deadLetters, 'dead letter')}`}
            </span>
          )),
    ],
  }));
  return (
    <>
      {rows.length > 0 && <Table headings={['Group', 'Messages>', 'Size>', 'Consumer groups']} rows={rows} />}
      {rows.length + problems.length === 0 && <Empty>Its queues hold nothing.</Empty>}
      {problems.map(({ message }) => (
        <Callout key={message} tone="warning" title={message} />
      ))}
    </>
  );
}

export function Topic({ topic, frame }: { readonly topic: GroupName; readonly frame: PulseFrame }) {
  const { cluster, name } = topic;
  const backlogs = useAnswer('backlogList', { query: { cluster, topic: name } }, { everySeconds: 10 });
  return (
    <>
      <PageHead title={name} about={`Topic of cluster ${cluster}. A route names the near groups first.`} />
      <div class="pair">
        {idcNamesOf(frame).map((idc) => (
          <StreamsRoute key={idc} topic={topic} idc={idc} />
        ))}
      </div>
      <Card title="What its queues hold">
        <Loaded answer={backlogs}>{(answer) => <Backlogs answer={answer} cluster={cluster} />}</Loaded>
      </Card>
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
        about={`Topic of RocketMQ${rule}. These are the routes of clients without zone mode.`}
      />
      <div class="pair">
        {idcNamesOf(frame).map((idc) => (
          <RocketmqRoute key={idc} topic={topic} idc={idc} />
        ))}
      </div>
      {cluster !== null && <RocketmqConsumers topic={topic} cluster={cluster} />}
    </>
  );
}
