/** The page of the requests that wait for approval. Those that the signed-in user can approve come first. */
import { useState } from 'preact/hooks';
import { grantsText } from '../../contract/application-text.ts';
import type { AnswerOf } from '../../contract/endpoints.ts';
import { permits, permitsAll } from '../../core/access/roles.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { groupBy } from '../../core/primitives/lists.ts';
import { LIVE } from '../limits.ts';
import { Action, ActionButton } from '../parts/action.tsx';
import { Changes, Consents, shortfallOf } from '../parts/apply.tsx';
import { Ago, Callout, Card, Loaded, PageHead, TextField, Time } from '../parts/basics.tsx';
import { PagedTable } from '../parts/filters.tsx';
import { request } from '../tier/client.ts';
import { useAnswer } from '../tier/hooks.ts';
import { caller } from '../tier/store.ts';
import { capitalized, UNKNOWN } from '../words.ts';

type Request = AnswerOf<'requestList'>['requests'][number];

function waitsForMe({ consents }: Request): boolean {
  const me = caller.value;
  return (
    me !== null &&
    consents.some(
      ({ approver, approvedBy }) =>
        approvedBy === undefined &&
        (approver === null ? permitsAll(me, 'operate') : permits(me, 'own', approver)),
    )
  );
}

function Approved({ answer: { state, changes, grants } }: { readonly answer: AnswerOf<'requestDecide'> }) {
  if (state !== 'open' && state !== 'approved')
    return <Callout tone="warning" title={`The request is ${state}.`} />;
  const shortfall = shortfallOf(changes);
  const done =
    state === 'open'
      ? 'Your part is approved. Nothing changes until the others approve too.'
      : 'Approved and applied.';
  return (
    <>
      {shortfall ? (
        <Callout tone={shortfall.tone} title={`The request is approved. ${shortfall.title}`} />
      ) : (
        <Callout tone="ok" title={done} />
      )}
      <Changes changes={changes} />
      {[...groupBy(grants, ({ owner }) => owner)].map(([owner, own]) => (
        <div key={owner} class="flow">
          <p>Add these lines to the file of {owner}, or its next apply withdraws the grant:</p>
          <pre class="file">{grantsText(own)}</pre>
        </div>
      ))}
    </>
  );
}

function Decide({
  of: { id, application, consents, changes },
  decision,
}: {
  readonly of: Request;
  readonly decision: 'approve' | 'decline';
}) {
  const [reason, setReason] = useState('');
  return (
    <Action
      application={null}
      title={`${capitalized(decision)} the request of ${application}`}
      confirm={capitalized(decision)}
      command={commandLine(
        decision === 'approve' ? 'application requests approve' : 'application requests decline',
        [id],
        { reason: reason || 'TEXT' },
      )}
      run={
        reason.trim() === ''
          ? null
          : (origin, token) =>
              request(origin, 'requestDecide', { parameters: { id }, body: { decision, reason } }, token)
      }
      result={(answer) => decision === 'approve' && <Approved answer={answer} />}
    >
      <Consents consents={consents} />
      <Changes changes={changes} />
      <TextField label="Reason" hint="For the requester and the history" value={reason} onText={setReason} />
    </Action>
  );
}

function Open({ of }: { readonly of: Request }) {
  const buttons = (
    <div class="buttons">
      <ActionButton opens={() => <Decide of={of} decision="decline" />}>Decline…</ActionButton>
      <ActionButton isMain={waitsForMe(of)} opens={() => <Decide of={of} decision="approve" />}>
        Approve…
      </ActionButton>
    </div>
  );
  return (
    <Card title={`${of.cluster}/${of.application} waits${waitsForMe(of) ? ' for you' : ''}`} aside={buttons}>
      <p>
        {of.reason}
        <span class="muted small block">
          Asked by {of.by} <Ago wallMs={of.wallMs} /> · open until <Time wallMs={of.expiresWallMs} />
        </span>
      </p>
      <Consents consents={of.consents} />
      <Changes changes={of.changes} />
    </Card>
  );
}

const endedRow = ({ id, cluster, application, reason, state, decision }: Request) => ({
  key: id,
  cells: [
    <b>{`${cluster}/${application}`}</b>,
    reason,
    capitalized(state),
    decision?.by ?? UNKNOWN,
    decision?.reason ?? UNKNOWN,
  ],
});

export function Requests() {
  return (
    <>
      <PageHead
        title="Requests"
        about="Applies that wait for the consent of a topic's owner or of an operator."
      />
      <Loaded answer={useAnswer('requestList', {}, LIVE)}>
        {({ requests }) => {
          const open = requests
            .filter(({ state }) => state === 'open')
            .sort((one, other) => Number(waitsForMe(other)) - Number(waitsForMe(one)));
          const ended = requests.filter(({ state }) => state !== 'open');
          return (
            <>
              {open.length === 0 && <Callout tone="quiet" title="No request is open." />}
              {open.map((one) => (
                <Open key={one.id} of={one} />
              ))}
              {ended.length > 0 && (
                <Card title="Ended">
                  <PagedTable
                    headings={['Application', 'Asked because', 'Outcome', 'By', 'Reason']}
                    items={ended}
                    row={endedRow}
                  />
                </Card>
              )}
            </>
          );
        }}
      </Loaded>
    </>
  );
}
