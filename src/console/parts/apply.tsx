/**
 * Shows the plan for an application's declaration, and the dialog that applies the declaration or submits it
 * as a request for approval.
 */
import { useState } from 'preact/hooks';
import { applicationText } from '../../contract/application-text.ts';
import type { ApplicationChange, ApplicationDeclaration } from '../../contract/applications.ts';
import { hasUnknownOutcome, outcomeOfChange } from '../../contract/change-outcome.ts';
import type { AnswerOf } from '../../contract/endpoints.ts';
import { withoutSharedNotes } from '../../contract/shared-notes.ts';
import { approverText, consentText, namedGrantText } from '../../core/primitives/applications.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { openTable } from '../../core/primitives/unknown-values.ts';
import { applicationLink, linkTo } from '../../reports/places.ts';
import { request } from '../tier/client.ts';
import { type PolledAnswer, useAnswer, useSettled } from '../tier/hooks.ts';
import { capitalized, spaced } from '../words.ts';
import { Action } from './action.tsx';
import { Callout, Loaded, State, TextField } from './basics.tsx';

export type Declared = { readonly cluster: string; readonly application: ApplicationDeclaration };
type PlanAnswer = AnswerOf<'applicationPlan'>;

const OUTCOME_TONES = openTable(
  {
    done: 'ok',
    begun: 'busy',
    stored: 'busy',
    failed: 'critical',
    unknown: 'warning',
    skipped: 'warning',
  },
  () => 'warning',
);

/**
 * Returns the tone and title of the notice for an apply that is incomplete or has an unknown outcome. Returns
 * null if the apply succeeded.
 */
export function shortfallOf(changes: readonly ApplicationChange[]) {
  const outcomes = changes.map(outcomeOfChange);
  if (outcomes.includes('unknown') || changes.some(hasUnknownOutcome))
    return {
      tone: 'warning',
      title: 'The outcome of the apply is unknown. It is safe to apply again.',
    } as const;
  if (outcomes.includes('failed'))
    return { tone: 'critical', title: 'The apply is incomplete. Another apply continues it.' } as const;
  if (outcomes.includes('stored'))
    return {
      tone: 'busy',
      title: 'Everything is stored, and the tier brings it to the masters by itself.',
    } as const;
  return null;
}

function Change({ change }: { readonly change: ApplicationChange }) {
  const { action, kind, name, fields, notes, refusal } = change;
  const outcome = outcomeOfChange(change);
  return (
    <li>
      <b class={action === 'keep' ? 'tag' : 'tag leads'}>{capitalized(action)}</b> {spaced(kind)}{' '}
      <b>{name}</b> {outcome && <b class={`tag ${OUTCOME_TONES[outcome]}`}>{outcome}</b>}
      {fields.map(({ field, from, to }) => (
        <p key={field} class="muted small">
          {field}: {action !== 'create' && `${from ?? 'not set'} → `}
          <b>{to ?? 'not set'}</b>
        </p>
      ))}
      {[...notes, ...(refusal ? [refusal.message] : [])].map((note) => (
        <p key={note} class="small">
          {capitalized(note)}
        </p>
      ))}
    </li>
  );
}

export function Changes(props: { readonly changes: readonly ApplicationChange[] }) {
  const { changes, notesByTopics } = withoutSharedNotes(props.changes);
  return (
    <ul class="changes">
      {changes.map((change) => (
        <Change key={`${change.action} ${change.kind} ${change.name}`} change={change} />
      ))}
      {[...notesByTopics].map(([topics, notes]) => (
        <li key={topics}>
          For the topics <b>{topics}</b>
          {notes.map((note) => (
            <p key={note} class="small">
              {note}
            </p>
          ))}
        </li>
      ))}
    </ul>
  );
}

export const Consents = ({ consents }: Pick<NonNullable<PlanAnswer['request']>, 'consents'>) => (
  <ul>
    {consents.map((one) => (
      <li key={`${one.kind} ${one.name}`}>
        <State tone={one.approvedBy ? 'ok' : 'busy'}>
          {`To ${consentText(one)}: ${one.approvedBy ? `approved by ${one.approvedBy}` : `needs the consent of ${approverText(one.approver)}`}`}
        </State>
      </li>
    ))}
  </ul>
);

/**
 * Fetches the plan. It passes a placeholder as the reason in `request`, so that the node lists any missing
 * consents instead of refusing the plan.
 */
export const usePlan = ({ cluster, application }: Declared): PolledAnswer<PlanAnswer> =>
  useAnswer('applicationPlan', useSettled({ query: { cluster }, body: { application, request: 'plan' } }), {
    everySeconds: 10,
  });

export const Plan = ({ answer }: { readonly answer: PolledAnswer<PlanAnswer> }) => (
  <Loaded answer={answer}>
    {({ changes, request: waits, approvedGrants = [], warnings = [] }) => (
      <>
        {changes.length === 0 ? (
          <State tone="ok">Everything is already as the file says.</State>
        ) : (
          <Changes changes={changes} />
        )}
        {waits && <Consents consents={waits.consents} />}
        {approvedGrants.map((grant) => (
          <p key={namedGrantText(grant)} class="muted small">
            {grant.application} keeps its approved grant to{' '}
            {consentText({ kind: grant.use, name: grant.topic })}.
          </p>
        ))}
        {warnings.map((warning) => (
          <Callout key={warning} tone="warning" title={warning} />
        ))}
      </>
    )}
  </Loaded>
);

export const Download = ({ cluster, application }: Declared) => (
  <a
    class="button"
    download={`${application.name}.yaml`}
    href={`data:application/yaml,${encodeURIComponent(applicationText(application, cluster))}`}
  >
    Download
  </a>
);

function Applied({
  answer: { changes, request: waits },
  ...declared
}: Declared & { readonly answer: PlanAnswer }) {
  const { name } = declared.application;
  const shortfall = shortfallOf(changes);
  return (
    <>
      {waits ? (
        <Callout
          tone="busy"
          title={`Request ${waits.id} is left. Nothing changes until it is approved.`}
          aside={<a href={linkTo(['requests'])}>See the requests</a>}
        />
      ) : (
        <Callout
          tone={shortfall?.tone ?? 'ok'}
          title={shortfall?.title ?? 'Applied.'}
          aside={<a href={applicationLink({ ...declared, name })}>Open {name}</a>}
        />
      )}
      <Changes changes={changes} />
      <Callout
        tone="quiet"
        title="If the file is kept with your code, change it there too, or its next apply undoes this."
        aside={<Download {...declared} />}
      />
    </>
  );
}

export function Apply(declared: Declared) {
  const { cluster, application } = declared;
  const plan = usePlan(declared);
  const [typed, setTyped] = useState('');
  const reason = plan.value?.request && typed.trim();
  const call = { query: { cluster }, body: { application, request: reason } };
  return (
    <Action
      application={`${cluster}/${application.name}`}
      title={`Apply ${application.name}`}
      confirm={reason === undefined ? 'Apply' : 'Leave the request'}
      command={commandLine('apply', [`${application.name}.yaml`], {
        request: reason === '' ? 'REASON' : reason,
      })}
      run={
        plan.value === null || reason === ''
          ? null
          : (origin, token) => request(origin, 'applicationApply', call, token)
      }
      result={(answer) => <Applied answer={answer} {...declared} />}
    >
      <Plan answer={plan} />
      {reason !== undefined && (
        <TextField label="Reason" hint="For those who approve" value={typed} onText={setTyped} />
      )}
    </Action>
  );
}
