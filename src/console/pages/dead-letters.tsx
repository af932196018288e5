/**
 * The page that lists a consumer group's dead letters in one topic, with their ids, keys, reasons and bodies. The user
 * can select some, and resend or drop them.
 */
import { useState } from 'preact/hooks';
import type { AnswerOf } from '../../contract/endpoints.ts';
import type { FlowDetailAnswer } from '../../contract/flows.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { deadLettersLink, flowLink, type LinkedFlow } from '../../reports/places.ts';
import { PAGE_LIMITS } from '../limits.ts';
import { changeQuery, openDialog, queryValue } from '../navigation.ts';
import { Action, ActionButton, ownedBy } from '../parts/action.tsx';
import { Callout, Card, Dialog, Empty, Loaded, PageHead, Problems, Table, Time } from '../parts/basics.tsx';
import { Contents, IfPermitted, previewOf } from '../parts/contents.tsx';
import { requestAtIdc, useAnswer } from '../tier/hooks.ts';
import { capitalized } from '../words.ts';

type Props = { readonly flow: FlowDetailAnswer };
type Letter = AnswerOf<'deadLetterGet'>;

const SETTLEMENTS = {
  resend: {
    endpoint: 'deadLetterResend',
    done: 'Resent',
    plan: 'Only this consumer group gets them again, outside their original order.',
  },
  drop: {
    endpoint: 'deadLetterDrop',
    done: 'Dropped',
    plan: 'They leave this list for good, and the consumer group never handles them.',
  },
} as const;

function Settle({
  flow,
  verb,
  ids,
}: Props & { readonly verb: keyof typeof SETTLEMENTS; readonly ids: string[] }) {
  const { topic, consumerGroup, cluster } = flow;
  const { endpoint, done, plan } = SETTLEMENTS[verb];
  const letters = counted(ids.length, 'dead letter');
  return (
    <Action
      application={ownedBy(flow)}
      title={`${capitalized(verb)} ${letters} of ${consumerGroup}`}
      confirm={capitalized(verb)}
      command={commandLine(
        verb === 'drop' ? 'topic dead-letters drop' : 'topic dead-letters resend',
        [topic, consumerGroup, ...ids],
        { cluster },
      )}
      run={(_origin, token) =>
        requestAtIdc(
          endpoint,
          { parameters: { topic, consumerGroup }, query: { cluster }, body: { ids } },
          token,
        )
      }
      result={({ count }) => (
        <Callout tone={count === ids.length ? 'ok' : 'warning'} title={`${done} ${count} of ${letters}.`} />
      )}
    >
      <p>{plan}</p>
    </Action>
  );
}

/**
 * The dialog for one dead letter. It fetches the letter again, because the list has only the beginning of
 * each body.
 */
function WholeLetter({ flow: { topic, consumerGroup, cluster }, id }: Props & { readonly id: string }) {
  const answer = useAnswer(
    'deadLetterGet',
    { parameters: { topic, consumerGroup, id }, query: { cluster } },
    { everySeconds: Infinity },
  );
  return (
    <Dialog title={`Dead letter ${id}`}>
      <Loaded answer={answer}>{(content) => <Contents content={content} />}</Loaded>
    </Dialog>
  );
}

const cellsOf = (flow: FlowDetailAnswer, letter: Letter) => [
  <>
    <span class="anywhere">{letter.messageId}</span>
    {letter.key !== null && <span class="muted small block anywhere">key {letter.key}</span>}
  </>,
  <>
    <span class="anywhere">{letter.reason || 'not recorded'}</span>
    <span class="muted small block">
      after {counted(letter.attempts, 'attempt')}
      {letter.member && ` at ${letter.member}`}
    </span>
  </>,
  <button
    type="button"
    class="preview"
    onClick={() => openDialog(<WholeLetter flow={flow} id={letter.id} />)}
  >
    {previewOf(letter)}
  </button>,
];

function List({
  flow,
  answer: { deadLetters, total, next, problems },
}: Props & { readonly answer: AnswerOf<'deadLetterList'> }) {
  const [chosen, setChosen] = useState<readonly string[]>([]);
  const all = deadLetters.map(({ id }) => id);
  const ids = all.filter((id) => chosen.includes(id));
  const isAll = ids.length === all.length;
  const buttons = all.length > 0 && (
    <div class="buttons">
      <button type="button" class="plain" onClick={() => setChosen(isAll ? [] : all)}>
        {isAll ? 'Select none' : `Select these ${all.length}`}
      </button>
      {(['resend', 'drop'] as const).map((verb) => (
        <ActionButton
          key={verb}
          isDisabled={ids.length === 0}
          opens={() => <Settle flow={flow} verb={verb} ids={ids} />}
        >{`${capitalized(verb)}…`}</ActionButton>
      ))}
    </div>
  );
  const toggle = (id: string): void =>
    setChosen(ids.includes(id) ? ids.filter((one) => one !== id) : [...ids, id]);
  const rows = deadLetters.map((letter) => ({
    key: letter.id,
    cells: [
      <label class="tick">
        <input type="checkbox" checked={ids.includes(letter.id)} onChange={() => toggle(letter.id)} />
        <Time wallMs={letter.deadWallMs} />
      </label>,
      ...cellsOf(flow, letter),
    ],
  }));
  return (
    <Card title={counted(total, 'dead letter')} aside={buttons}>
      <Problems problems={problems} />
      {rows.length === 0 ? (
        <Empty>A message comes here when its last attempt has failed.</Empty>
      ) : (
        <Table headings={['Failed at', 'Message id', 'Reason', 'Body']} rows={rows} />
      )}
      <div class="pager">
        {queryValue('after') !== '' && (
          <a class="button" href={deadLettersLink(flow)}>
            First page
          </a>
        )}
        {next !== null && (
          <button type="button" onClick={() => changeQuery({ after: next })}>
            Next
          </button>
        )}
      </div>
    </Card>
  );
}

function Letters({ flow }: Props) {
  const { topic, consumerGroup, cluster } = flow;
  const query = { cluster, after: queryValue('after') || undefined, limit: String(PAGE_LIMITS.deadLetters) };
  const answer = useAnswer(
    'deadLetterList',
    { parameters: { topic, consumerGroup }, query },
    { everySeconds: 10 },
  );
  return <Loaded answer={answer}>{(value) => <List flow={flow} answer={value} />}</Loaded>;
}

export function DeadLetters({ name }: { readonly name: LinkedFlow }) {
  const answer = useAnswer('flowGet', { query: name }, { everySeconds: 60 });
  return (
    <>
      <PageHead
        title="Dead letters"
        about={
          <>
            Of <a href={flowLink(name)}>{name.consumerGroup}</a> in topic {name.topic}, the oldest first.
          </>
        }
      />
      <IfPermitted permission="own">
        <Loaded answer={answer}>{(flow) => <Letters flow={flow} />}</Loaded>
      </IfPermitted>
    </>
  );
}
