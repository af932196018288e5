/** A form that writes an application's file and shows its plan. It changes nothing, because the file is the record. */
import { useEffect, useState } from 'preact/hooks';
import { applicationText } from '../../contract/application-text.ts';
import type { ApplicationChange, ApplicationDeclaration } from '../../contract/applications.ts';
import type { PulseFrame } from '../../contract/pulse.ts';
import { SERVICE_CLASSES, type ServiceClass } from '../../core/primitives/applications.ts';
import { commandLine, DEFAULT_CLUSTER } from '../../core/primitives/command-line.ts';
import {
  consumerGroupRow,
  type Draft,
  type DraftRow,
  declarationOf,
  draftOf,
  EMPTY_ROW,
  topicRow,
} from '../draft.ts';
import { byName, type GroupName } from '../groups.ts';
import { PAGE_LIMITS } from '../limits.ts';
import { queryValue } from '../navigation.ts';
import { Card, Command, Loaded, PageHead, Select, State, TextField } from '../parts/basics.tsx';
import { myOwner } from '../preferences.ts';
import { useAnswer, useDeclaredTopics } from '../tier/hooks.ts';
import { capitalized, spaced } from '../words.ts';

const CLASS_WORDS: Readonly<Record<ServiceClass, string>> = {
  S1: 'S1: recovers first, strict alerts',
  S2: 'S2: recovers next, moderate alerts',
  S3: 'S3: alerts only for large backlogs',
  S4: 'S4: no alerts by default',
};

function Rows<Kept extends { readonly name: string }>(props: {
  readonly noun: string;
  readonly listLabel: string;
  readonly listHint: string;
  readonly rows: readonly DraftRow<Kept>[];
  readonly unowned: readonly DraftRow<Kept>[];
  readonly onRows: (rows: readonly DraftRow<Kept>[]) => void;
}) {
  const { noun, rows, onRows } = props;
  const free = props.unowned.filter(({ name }) => !rows.some((row) => row.name === name));
  const adopt = (wanted: string): void =>
    onRows([...rows.filter((row) => row !== EMPTY_ROW), ...free.filter(({ name }) => name === wanted)]);
  return (
    <Card title={`${capitalized(noun)}s`}>
      {rows.map((row, at) => (
        <div key={at} class="fields ends">
          <TextField
            label={capitalized(noun)}
            value={row.name}
            onText={(name) => onRows(rows.with(at, { ...row, name }))}
          />
          <TextField
            label={props.listLabel}
            hint={props.listHint}
            value={row.list}
            onText={(list) => onRows(rows.with(at, { ...row, list }))}
          />
          <button
            type="button"
            class="plain"
            aria-label={`Leave out ${noun} ${row.name}`}
            onClick={() => onRows(rows.toSpliced(at, 1))}
          >
            Leave out
          </button>
        </div>
      ))}
      <div class="fields ends">
        <button type="button" onClick={() => onRows([...rows, EMPTY_ROW])}>
          Add a {noun}
        </button>
        {free.length > 0 && (
          <Select
            label={`Adopt a ${noun} without an owner`}
            value=""
            choices={[['', 'Choose one'], ...free.map(({ name }) => [name, name] as const)]}
            onChoice={adopt}
          />
        )}
      </div>
    </Card>
  );
}

function Change({ change: { action, kind, name, fields, notes } }: { readonly change: ApplicationChange }) {
  return (
    <li>
      <b class={action === 'keep' ? 'tag' : 'tag leads'}>{capitalized(action)}</b> {spaced(kind)}{' '}
      <b>{name}</b>
      {fields.map(({ field, from, to }) => (
        <p key={field} class="muted small">
          {field}: {action !== 'create' && `${from ?? 'not set'} → `}
          <b>{to ?? 'not set'}</b>
        </p>
      ))}
      {notes.map((note) => (
        <p key={note} class="small">
          {capitalized(note)}
        </p>
      ))}
    </li>
  );
}

function Plan({
  cluster,
  application,
}: {
  readonly cluster: string;
  readonly application: ApplicationDeclaration;
}) {
  const call = { query: { cluster }, body: { application } };
  const typed = JSON.stringify(call);
  // A plan costs the leader a read barrier, so the page waits for a pause in the typing.
  const [settled, setSettled] = useState(call);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(call), PAGE_LIMITS.typingPauseMs);
    return () => clearTimeout(timer);
  }, [typed]);
  const answer = useAnswer('applicationPlan', settled, { everySeconds: 10 });
  return (
    <Loaded answer={JSON.stringify(settled) === typed ? answer : { value: null, failure: null }}>
      {({ changes }) =>
        changes.length === 0 ? (
          <State tone="ok">Everything is already as the file says.</State>
        ) : (
          <ul class="changes">
            {changes.map((change) => (
              <Change key={`${change.kind} ${change.name}`} change={change} />
            ))}
          </ul>
        )
      }
    </Loaded>
  );
}

function FileAndPlan({ cluster, draft }: { readonly cluster: string; readonly draft: Draft }) {
  const { declaration, problems } = declarationOf(draft);
  const text = applicationText(declaration, cluster);
  const file = `${declaration.name || 'application'}.yaml`;
  const download = problems.length === 0 && (
    <a class="button" download={file} href={`data:application/yaml,${encodeURIComponent(text)}`}>
      Download
    </a>
  );
  return (
    <div class="flow">
      <Card title={file} aside={download}>
        <pre class="file">{text}</pre>
      </Card>
      <Card title="The plan">
        {problems.length === 0 ? (
          <>
            <Plan cluster={cluster} application={declaration} />
            <h3>Nothing changes until you save the file and apply it</h3>
            <Command line={commandLine('apply', [file])} />
          </>
        ) : (
          <ul class="plan muted">
            {problems.map((problem) => (
              <li key={problem}>{problem}</li>
            ))}
          </ul>
        )}
      </Card>
    </div>
  );
}

type FormProps = { readonly first: Draft; readonly cluster: string; readonly frame: PulseFrame };

function Form({ first, frame, cluster: firstCluster }: FormProps) {
  const [draft, setDraft] = useState(first);
  const [cluster, setCluster] = useState(firstCluster);
  const unowned = useAnswer('unownedList', { query: { cluster } }, { everySeconds: 30 }).value;
  const topics = useDeclaredTopics({ everySeconds: 60 }).value?.topics ?? [];
  const clusters = new Set([cluster, ...[...frame.groups, ...topics].map((one) => one.cluster)]);
  const groups = frame.groups
    .filter((one) => one.cluster === cluster)
    .map(({ name }) => name)
    .sort(byName);
  const change = (part: Partial<Draft>): void => setDraft((before) => ({ ...before, ...part }));
  const field = (
    name: 'name' | 'owner' | 'contact' | 'businessLine' | 'webhook' | 'backlog' | 'age',
    label: string,
    hint = '',
  ) => (
    <TextField label={label} hint={hint} value={draft[name]} onText={(text) => change({ [name]: text })} />
  );
  return (
    <div class="pair">
      <div class="flow">
        <Card title="Who answers for it">
          <div class="form">
            {field('name', 'Name')}
            <Select
              label="Cluster"
              value={cluster}
              choices={[...clusters].sort(byName).map((one) => [one, one])}
              onChoice={setCluster}
            />
            {field('owner', 'Owner', 'The team')}
            {field('contact', 'Contact', 'How to reach the team')}
            {field('businessLine', 'Business line', 'Optional')}
            <Select
              label="Class"
              value={draft.class}
              choices={SERVICE_CLASSES.map((one) => [one, CLASS_WORDS[one]])}
              onChoice={(wanted) =>
                change({ class: SERVICE_CLASSES.find((one) => one === wanted) ?? draft.class })
              }
            />
          </div>
        </Card>
        <Rows
          noun="topic"
          listLabel="Queues on each group"
          listHint={`Such as ${
            groups
              .slice(0, 2)
              .map((name) => `${name}=4`)
              .join(', ') || 'GROUP=4'
          }`}
          rows={draft.topics}
          unowned={unowned?.topics.map(({ declaration }) => topicRow(declaration)) ?? []}
          onRows={(rows) => change({ topics: rows })}
        />
        <Rows
          noun="consumer group"
          listLabel="Topics that it reads"
          listHint="Names, separated by commas"
          rows={draft.consumerGroups}
          unowned={unowned?.consumerGroups.map(({ declaration }) => consumerGroupRow(declaration)) ?? []}
          onRows={(rows) => change({ consumerGroups: rows })}
        />
        <Card title="When to alert the owner">
          <div class="form">
            {field('backlog', 'Largest backlog', 'As the class says; or 10000, or off')}
            {field('age', 'Oldest message', 'As the class says; or 5m, or off')}
          </div>
          {field('webhook', 'Webhook', 'Optional URL')}
        </Card>
      </div>
      <FileAndPlan cluster={cluster} draft={draft} />
    </div>
  );
}

const ABOUT = "The form writes the application's file. Keep the file with your code.";

export function NewApplication({ frame }: { readonly frame: PulseFrame }) {
  const blank = draftOf({
    name: '',
    owner: myOwner.peek(),
    contact: '',
    businessLine: '',
    class: 'S2',
    topics: [],
    consumerGroups: [],
  });
  const clusters = frame.groups.map(({ cluster }) => cluster);
  const usual = clusters.includes(DEFAULT_CLUSTER) ? DEFAULT_CLUSTER : (clusters[0] ?? DEFAULT_CLUSTER);
  return (
    <>
      <PageHead title="New application" about={ABOUT} />
      <Form
        first={{ ...blank, topics: [EMPTY_ROW], consumerGroups: [EMPTY_ROW] }}
        cluster={queryValue('cluster') || usual}
        frame={frame}
      />
    </>
  );
}

export function ApplicationFile({
  name: { cluster, name },
  frame,
}: {
  readonly name: GroupName;
  readonly frame: PulseFrame;
}) {
  const answer = useAnswer(
    'applicationGet',
    { parameters: { application: name }, query: { cluster } },
    { everySeconds: 60 },
  );
  return (
    <>
      <PageHead
        title={`The file of ${name}`}
        about={`${ABOUT} It describes this cluster only, without environments.`}
      />
      <Loaded answer={answer}>
        {({ declaration }) => <Form first={draftOf(declaration)} cluster={cluster} frame={frame} />}
      </Loaded>
    </>
  );
}
