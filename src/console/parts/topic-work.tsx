/**
 * The parts of a topic's page that show its newest messages and its producers, send a test message, and stop
 * its writes.
 */
import { useState } from 'preact/hooks';
import type { AnswerOf } from '../../contract/endpoints.ts';
import type { TopicRateAnswer } from '../../contract/flows.ts';
import type { TopicUse } from '../../core/primitives/applications.ts';
import { isKnownKind, KINDS, whyNot } from '../../core/primitives/broker-kinds.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { groupBy } from '../../core/primitives/lists.ts';
import { linkTo } from '../../reports/places.ts';
import { durationWord } from '../commands.ts';
import { LIVE, PAGE_LIMITS } from '../limits.ts';
import { changeQuery, openDialog, queryValue } from '../navigation.ts';
import { request } from '../tier/client.ts';
import { requestAtIdc, useAnswer } from '../tier/hooks.ts';
import { listed, UNKNOWN } from '../words.ts';
import { Action, ActionButton, ownedBy } from './action.tsx';
import {
  Callout,
  Card,
  Dialog,
  Empty,
  Facts,
  Loaded,
  Notes,
  Problems,
  Select,
  Table,
  TextField,
  Time,
} from './basics.tsx';
import { Contents, IfPermitted, previewOf } from './contents.tsx';

type Props = { readonly of: TopicRateAnswer };

const callFor = ({ topic, cluster }: TopicRateAnswer) => ({ parameters: { topic }, query: { cluster } });

function Send({ of }: Props) {
  const { topic, cluster, consumerGroups } = of;
  const [body, setBody] = useState('');
  const [key, setKey] = useState('');
  const [tag, setTag] = useState('');
  const call = { ...callFor(of), body: { bodies: [body], key: key || undefined, tag: tag || undefined } };
  return (
    <Action
      application={null}
      permission="use"
      title={`Send a message to ${topic}`}
      confirm="Send"
      command={commandLine('topic send', [topic, body || 'BODY'], { key, tag, cluster })}
      run={body === '' ? null : (_origin, token) => requestAtIdc('messageSend', call, token)}
      result={({ ids: [text = ''], group, queue }) => (
        <Callout tone="ok" title={`The message is stored in queue ${queue} of ${group}.`}>
          <p>
            <a href={linkTo(['messages'], { text, topic })}>See what becomes of it</a>
          </p>
        </Callout>
      )}
    >
      <p>
        It is a real message
        {consumerGroups.length > 0 && `, which ${listed(consumerGroups)} will handle like any other`}.
      </p>
      <label class="field">
        <span>Body</span>
        <textarea rows={5} value={body} onInput={(event) => setBody(event.currentTarget.value)} />
      </label>
      <div class="fields">
        <TextField label="Key" hint="Optional" value={key} onText={setKey} />
        <TextField label="Tag" hint="Optional" value={tag} onText={setTag} />
      </div>
    </Action>
  );
}

function Tail({ of }: Props) {
  const answer = useAnswer(
    'messageTail',
    { ...callFor(of), body: { last: PAGE_LIMITS.newestMessages } },
    LIVE,
  );
  return (
    <Loaded answer={answer}>
      {({ messages, problems }) => {
        const rows = messages.toReversed().map((one, at) => ({
          key: `${at}`,
          cells: [
            <Time wallMs={one.wallMs} />,
            `${one.group} ${one.queue}`,
            <span class="anywhere">{one.key ?? UNKNOWN}</span>,
            <button
              type="button"
              class="preview"
              onClick={() =>
                openDialog(
                  <Dialog title={`Message ${one.id}`}>
                    <Contents content={one} />
                  </Dialog>,
                )
              }
            >
              {previewOf(one)}
            </button>,
          ],
        }));
        return (
          <>
            <Problems problems={problems} />
            {rows.length === 0 ? (
              <Empty>No message was found.</Empty>
            ) : (
              <Table headings={['Stored at', 'Queue', 'Key', 'Body']} rows={rows} />
            )}
          </>
        );
      }}
    </Loaded>
  );
}

/**
 * Shows a topic's newest messages. They are fetched only after the user asks for them, because every read of
 * message contents adds a line to the audit log.
 */
export function NewestMessages({ of }: Props) {
  const isLive = queryValue('live') !== '';
  const buttons = (
    <div class="buttons">
      <button type="button" onClick={() => changeQuery({ live: isLive ? '' : 'yes' })}>
        {isLive ? 'Stop watching' : 'Watch the newest'}
      </button>
      <a class="button" href={linkTo(['messages'], { topic: of.topic })}>
        Search
      </a>
      {whyNot(of.kind, 'manageDelayed') === null && (
        <a class="button" href={linkTo(['messages'], { topic: of.topic, minutes: 'delayed' })}>
          List the delayed
        </a>
      )}
      <ActionButton opens={() => <Send of={of} />}>Send a test message…</ActionButton>
    </div>
  );
  return (
    <Card title="Messages" aside={buttons}>
      {isLive && (
        <IfPermitted permission="use">
          <Tail of={of} />
        </IfPermitted>
      )}
    </Card>
  );
}

const STOPS = [
  ['300000', '5 minutes'],
  ['3600000', 'An hour'],
  ['86400000', 'A day'],
  ['0', 'No longer: resume them now'],
] as const;

function StopWrites({ of, isStopped }: Props & { readonly isStopped: boolean }) {
  const { topic, cluster, kind } = of;
  const [forMs, setForMs] = useState(isStopped ? 0 : Number(STOPS[0][0]));
  const verb = forMs === 0 ? 'Resume' : 'Stop';
  return (
    <Action
      application={ownedBy(of)}
      title={`${verb} the writes to ${topic}`}
      confirm={`${verb} the writes`}
      command={commandLine(forMs === 0 ? 'topic resume-writes' : 'topic stop-writes', [topic], {
        for: forMs > 0 && durationWord(forMs),
        cluster,
      })}
      run={(origin, token) => request(origin, 'writeStopSet', { ...callFor(of), body: { forMs } }, token)}
      result={({ notes = [] }) => (
        <>
          <Callout
            tone="ok"
            title={forMs === 0 ? 'The stop has ended.' : `The stop is set for ${durationWord(forMs)}.`}
          />
          <Notes notes={notes} />
        </>
      )}
    >
      <div class="fields">
        <Select
          label="Stop them for"
          value={String(forMs)}
          choices={STOPS}
          onChoice={(one) => setForMs(Number(one))}
        />
      </div>
      <p>
        {forMs === 0
          ? 'Producers may send again.'
          : `Consumers go on. ${isKnownKind(kind) ? KINDS[kind].reach.stopWrites : ''}`}
      </p>
    </Action>
  );
}

function granteesText(
  { declaration, approvedGrants = [] }: AnswerOf<'applicationGet'>,
  topic: string,
  use: TopicUse,
): string {
  const listed = declaration.topics.find(({ name }) => name === topic)?.grants?.[use] ?? [];
  if (listed === 'all') return 'every application';
  const approved = approvedGrants
    .filter((grant) => grant.topic === topic && grant.use === use)
    .map(({ application }) => `${application} (approved)`);
  return [...listed, ...approved].join(', ') || 'no other application';
}

export function Writers({ of }: Props) {
  const { topic, cluster, application } = of;
  const sessions = useAnswer('clientList', { query: { cluster } }, { everySeconds: 10 });
  const owner = useAnswer(
    'applicationGet',
    application === null ? null : { parameters: { application }, query: { cluster } },
    { everySeconds: 30 },
  ).value;
  const stop = useAnswer('alertList', {}, LIVE).value?.alerts.find(
    ({ name, subject }) => name === 'writesStopped' && subject.topic === topic && subject.cluster === cluster,
  );
  const button = (
    <ActionButton opens={() => <StopWrites of={of} isStopped={stop !== undefined} />}>
      {stop ? 'Resume its writes…' : 'Stop its writes…'}
    </ActionButton>
  );
  return (
    <Card title="Writers and grants" aside={button}>
      {stop && <Callout tone="warning" title={stop.message} />}
      <Loaded answer={sessions}>
        {({ clients, isComplete, leftOff }) => {
          const producers = clients.filter(
            ({ consumer, topics }) => consumer === null && topics.includes(topic),
          );
          const rows = [...groupBy(producers, (one) => one.application ?? 'not named')].map(
            ([key, alike]) => ({
              key,
              cells: [
                <b>{key}</b>,
                [...new Set(alike.map(({ idc }) => idc ?? UNKNOWN))].sort().join(', '),
                alike.length,
              ],
            }),
          );
          return (
            <>
              {rows.length > 0 && <Table headings={['Application', 'From', 'Producers>']} rows={rows} />}
              <p class="muted">
                {rows.length === 0
                  ? 'No producer writes through the SDK or a gateway.'
                  : 'These write through the SDK or a gateway.'}
                {(!isComplete || leftOff > 0) && ' The list of sessions is incomplete.'}
              </p>
            </>
          );
        }}
      </Loaded>
      {owner && (
        <Facts
          facts={[
            ['Writing is granted to', granteesText(owner, topic, 'write')],
            ['Reading is granted to', granteesText(owner, topic, 'read')],
          ]}
        />
      )}
    </Card>
  );
}
