/** One search box for messages, and the life of each that it finds. */
import { useState } from 'preact/hooks';
import { commandLine } from '../../core/primitives/command-line.ts';
import type { DeliveryStatus, MessageLife } from '../../core/primitives/message-life.ts';
import { openTable } from '../../core/primitives/unknown-values.ts';
import {
  DELIVERY_WORDS,
  deliveryText,
  NO_DELAYED_TEXT,
  NOT_FOUND_TEXT,
  sentText,
  storedText,
} from '../../reports/message-life.ts';
import { topicLinkOf } from '../../reports/places.ts';
import { changeQuery, queryValue } from '../navigation.ts';
import { Action, ActionButton } from '../parts/action.tsx';
import {
  Bar,
  Callout,
  Card,
  Notes,
  PageHead,
  Select,
  State,
  TextField,
  Time,
  TimeField,
} from '../parts/basics.tsx';
import { Contents } from '../parts/contents.tsx';
import { AccountButton } from '../parts/sign-in.tsx';
import { requestAtIdc } from '../tier/hooks.ts';
import { type SearchState, useMessageSearch } from '../tier/message-search.ts';
import { bytesText, capitalized, spaced, type Tone } from '../words.ts';

const RANGES = [
  ['', 'Any time for an id, else the last hour'],
  ['5', 'The last 5 minutes'],
  ['60', 'The last hour'],
  ['1440', 'The last day'],
  ['10080', 'The last week'],
  ['range', 'Between two times'],
  ['delayed', 'Delayed, and not due yet'],
] as const;

const SEARCHED_PARTS = [
  ['', 'Ids, keys and traces'],
  ['yes', 'Bodies too'],
] as const;

const FATE_TONES: Readonly<Record<MessageLife['fate'], Tone>> = openTable(
  {
    stored: 'ok',
    survived: 'ok',
    cutOff: 'warning',
    delayed: 'busy',
    removed: 'quiet',
  },
  () => 'warning',
);
const DELIVERY_TONES: Readonly<Record<DeliveryStatus['state'], Tone>> = openTable(
  {
    waiting: 'busy',
    held: 'busy',
    retrying: 'warning',
    dead: 'critical',
    acknowledged: 'ok',
    skipped: 'quiet',
    unknown: 'quiet',
  },
  () => 'warning',
);

function Resend({
  life,
  position,
  to,
}: {
  readonly life: MessageLife;
  readonly position: string;
  readonly to: string;
}) {
  const { id, topic, cluster, group, queue } = life;
  const call = {
    parameters: { topic, consumerGroup: to },
    query: { cluster },
    body: { id, group, queue, position },
  };
  return (
    <Action
      application={null}
      title={`Send the message to ${to} again`}
      confirm="Send again"
      command={commandLine('message resend', [id], { topic, to, cluster })}
      run={(_origin, token) => requestAtIdc('messageResend', call, token)}
    >
      <p>
        Only {to} gets the copy. It has the same id, and comes after the messages that were written since.
      </p>
    </Action>
  );
}

function Cancel({
  life,
  delay: { dueWallMs, position },
  onCancelled,
}: {
  readonly life: MessageLife;
  readonly delay: NonNullable<MessageLife['delay']>;
  readonly onCancelled: () => void;
}) {
  const { id, topic, cluster, group, queue } = life;
  const call = { parameters: { topic }, query: { cluster }, body: { id, group, queue, position } };
  return (
    <Action
      application={null}
      title="Cancel the delayed message"
      confirm="Remove the message"
      command={commandLine('message cancel', [id], { topic, cluster })}
      run={async (_origin, token) => {
        const outcome = await requestAtIdc('messageCancel', call, token);
        if (outcome.ok) onCancelled();
        return outcome;
      }}
      result={() => <Callout tone="ok" title="The message is cancelled." />}
    >
      <p>
        It is due at <Time wallMs={dueWallMs} />. No consumer group of {topic} will get it. This cannot be
        undone.
      </p>
    </Action>
  );
}

function Life({ life, onCancelled }: { readonly life: MessageLife; readonly onCancelled: () => void }) {
  const { content, position, delay } = life;
  const when = (wallMs: number | null) => wallMs !== null && <Time wallMs={wallMs} />;
  return (
    <Card title={life.id || 'A message without an id'} aside={<a href={topicLinkOf(life)}>{life.topic}</a>}>
      <ol class="life">
        <li>
          <State tone="ok">Sent</State>
          <span>
            {when(life.sentWallMs)} {sentText(life)}
          </span>
        </li>
        <li>
          <State tone={FATE_TONES[life.fate]}>
            {life.fate === 'cutOff' || !Object.hasOwn(FATE_TONES, life.fate)
              ? capitalized(spaced(life.fate))
              : 'Stored'}
          </State>
          <span>
            {when(life.storedWallMs)} {storedText(life)}. {life.fateText}
          </span>
          {delay && (
            <ActionButton opens={() => <Cancel life={life} delay={delay} onCancelled={onCancelled} />}>
              Cancel it…
            </ActionButton>
          )}
        </li>
        {life.deliveries.map((one) => (
          <li key={one.consumerGroup}>
            <State tone={DELIVERY_TONES[one.state]}>{one.consumerGroup}</State>
            <span>
              <b>{DELIVERY_WORDS[one.state]}</b> {when(one.consumedWallMs ?? null)} {deliveryText(one)}
            </span>
            {position !== null && (
              <ActionButton opens={() => <Resend life={life} position={position} to={one.consumerGroup} />}>
                Send again…
              </ActionButton>
            )}
          </li>
        ))}
      </ol>
      {content === null ? (
        <p class="muted">Only the topic's owner and operators may read its contents.</p>
      ) : (
        <details>
          <summary>Contents, {bytesText(content.bodyBytes)}</summary>
          <Contents content={content} />
        </details>
      )}
    </Card>
  );
}

function Progress({
  search,
  absence,
  stop,
}: {
  readonly absence: string;
  readonly search: SearchState;
  readonly stop: () => void;
}) {
  const { phase, progress, messages, failure, isPartial } = search;
  if (failure?.code === 'unauthorized')
    return <Callout tone="warning" title="A search needs a token." aside={<AccountButton />} />;
  if (failure !== null) return <Callout tone="warning" title={failure.message} />;
  if (phase === 'done' && messages.length === 0)
    return (
      <Callout
        tone="quiet"
        title={isPartial ? 'Nothing was found, but not every broker could be searched.' : absence}
      />
    );
  return (
    <div class="searching" role="status">
      <span>
        {messages.length} found{phase !== 'done' && `, ${Math.floor(100 * progress)}% searched`}
        {phase === 'stopped' && '; the search has stopped'}
      </span>
      {phase === 'running' && <Bar share={progress} />}
      {phase === 'running' && (
        <button type="button" onClick={stop}>
          Stop
        </button>
      )}
    </div>
  );
}

type Asked = Readonly<Record<'text' | 'bodies' | 'topic' | 'minutes' | 'from' | 'until', string>>;

const wallMsOf = (time: string): number | undefined => Date.parse(time) || undefined;

function searchOf({ text, bodies, topic, minutes, from, until }: Asked, nowMs: number) {
  const range =
    minutes === 'range'
      ? { fromWallMs: wallMsOf(from) ?? 0, untilWallMs: wallMsOf(until) }
      : Number(minutes) > 0 && { fromWallMs: Math.max(0, nowMs - 60_000 * Number(minutes)) };
  return text + topic + minutes === ''
    ? null
    : {
        text: text || undefined,
        inBodies: (text !== '' && bodies !== '') || undefined,
        topic: topic || undefined,
        delayed: minutes === 'delayed' || undefined,
        ...range,
      };
}

function SearchForm({ asked, onAsked }: { readonly asked: Asked; readonly onAsked: () => void }) {
  const [typed, setTyped] = useState(asked);
  const submit = (event: Event): void => {
    event.preventDefault();
    changeQuery({ ...typed, text: typed.text.trim(), topic: typed.topic.trim() });
    onAsked();
  };
  return (
    <form class="fields ends" onSubmit={submit}>
      <TextField
        label={typed.bodies === '' ? 'Id, key or trace id' : 'Text'}
        hint="Empty for all messages of a time"
        value={typed.text}
        onText={(value) => setTyped({ ...typed, text: value })}
      />
      <Select
        label="Look in"
        value={typed.bodies}
        choices={SEARCHED_PARTS}
        onChoice={(value) => setTyped({ ...typed, bodies: value })}
      />
      <TextField
        label="Topic"
        hint="All topics"
        value={typed.topic}
        onText={(value) => setTyped({ ...typed, topic: value })}
      />
      <Select
        label="When"
        value={typed.minutes}
        choices={RANGES}
        onChoice={(value) => setTyped({ ...typed, minutes: value })}
      />
      {typed.minutes === 'range' &&
        (['from', 'until'] as const).map((end) => (
          <TimeField
            key={end}
            label={capitalized(end)}
            wallMs={wallMsOf(typed[end]) ?? null}
            onTime={(wallMs) =>
              setTyped({ ...typed, [end]: wallMs === null ? '' : new Date(wallMs).toISOString() })
            }
          />
        ))}
      <button type="submit" class="main">
        Find
      </button>
    </form>
  );
}

export function Messages() {
  const asked = {
    text: queryValue('text'),
    bodies: queryValue('bodies'),
    topic: queryValue('topic'),
    minutes: queryValue('minutes'),
    from: queryValue('from'),
    until: queryValue('until'),
  };
  const [askedWallMs, setAskedWallMs] = useState(Date.now);
  const body = searchOf(asked, askedWallMs);
  const [search, stop] = useMessageSearch(body, askedWallMs);
  const searchAgain = (): void => setAskedWallMs(Date.now());
  return (
    <>
      <PageHead title="Messages" about="Where a message is, and what each consumer group has done with it." />
      <SearchForm asked={asked} onAsked={searchAgain} />
      {search && (
        <Progress search={search} absence={body?.delayed ? NO_DELAYED_TEXT : NOT_FOUND_TEXT} stop={stop} />
      )}
      <Notes notes={search?.notes ?? []} />
      {search?.messages.map((life, at) => (
        <Life key={at} life={life} onCancelled={searchAgain} />
      ))}
    </>
  );
}
