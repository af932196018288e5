/** The dialog of every action. It shows the plan, then the equivalent command, and then asks for the token. */

import { useSignal } from '@preact/signals';
import type { ComponentChildren, VNode } from 'preact';
import { grantText, type Permission, permits, rolesText } from '../../core/access/roles.ts';
import { mayHaveTakenEffect } from '../../core/primitives/refusal.ts';
import { closeDialog, openDialog } from '../navigation.ts';
import type { CallOutcome, RequestFailure } from '../tier/client.ts';
import { actionsDone, caller, isStale, origin, token } from '../tier/store.ts';
import { Callout, Command, Dialog } from './basics.tsx';
import { signIn, TokenField, WRONG_TOKEN } from './sign-in.tsx';

export const ActionButton = (props: {
  readonly opens: () => VNode;
  readonly isMain?: boolean;
  readonly isDisabled?: boolean;
  readonly children: string;
}) => (
  <button
    type="button"
    class={props.isMain ? 'main' : ''}
    disabled={props.isDisabled}
    onClick={() => openDialog(props.opens())}
  >
    {props.children}
  </button>
);

function Refusal({ failure }: { readonly failure: RequestFailure }) {
  const isUnknown = failure.code === 'unanswered' || mayHaveTakenEffect({ code: failure.code });
  if (!isUnknown) return <Callout tone="critical" title={failure.message} />;
  return (
    <Callout tone="warning" title={failure.message}>
      <p>
        The outcome is unknown: the action may have been carried out anyway. Close this dialog and check
        before you try again.
      </p>
    </Callout>
  );
}

/** Why the user's role does not allow an action; null if it does, or if the user has not signed in yet. */
export function denial(
  application: string | null | undefined,
  permission: Permission = application === undefined ? 'operate' : 'own',
): string | null {
  // Only the node knows which broker groups an operator's scope selects.
  if (permission === 'operate' && caller.value?.role === 'operator') return null;
  if (caller.value === null || permits(caller.value, permission, application ?? caller.value.scope[0] ?? ''))
    return null;
  const scope = application == null ? '' : `, with ${application} in its scope`;
  return `As ${grantText(caller.value)} you may look, but not do this. It needs the role ${rolesText(permission)}${scope}.`;
}

function showResult(title: string, result: ComponentChildren): void {
  if (!result) closeDialog();
  else
    openDialog(
      <Dialog title={title}>
        <div class="flow" role="status">
          {result}
        </div>
        <div class="confirm">
          <button type="button" class="main" onClick={closeDialog}>
            Done
          </button>
        </div>
      </Dialog>,
    );
}

type ActionProps<Value> = {
  /** The `cluster/name` of the application whose owner may do this too. With null, the node finds out which. */
  readonly application?: string | null | undefined;
  readonly permission?: Permission;
  readonly title: string;
  readonly confirm: string;
  readonly command: string;
  /** Sends the action's request, once per click. Null while there is no plan, or the plan cannot be carried out. */
  readonly run: ((origin: string, token: string | null) => Promise<CallOutcome<Value>>) | null;
  /** Returns the link to open once the action has succeeded, such as the page that shows its progress. */
  readonly next?: (value: Value) => string;
  /** What the answer says was done, where the page itself would not show it. */
  readonly result?: (value: Value) => ComponentChildren;
  readonly children: ComponentChildren;
};

export function Action<Value>(props: ActionProps<Value>) {
  const typed = useSignal('');
  const failure = useSignal<RequestFailure | null>(null);
  const isSending = useSignal(false);
  const denied = denial(props.application, props.permission);
  const run = denied === null ? props.run : null;
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (run === null || isSending.value) return;
    isSending.value = true;
    const refused = caller.value === null ? await signIn(typed.value.trim()) : null;
    const outcome =
      refused === null ? await run(origin.value, token.value) : ({ ok: false, failure: refused } as const);
    isSending.value = false;
    actionsDone.value += 1;
    if (!outcome.ok) {
      const isWrong = outcome.failure.code === 'unauthorized';
      if (isWrong) void signIn(null);
      failure.value = isWrong ? WRONG_TOKEN : outcome.failure;
      return;
    }
    showResult(props.title, props.result?.(outcome.value));
    if (props.next !== undefined) location.hash = props.next(outcome.value);
  };
  return (
    <Dialog title={props.title}>
      <div class="flow">{props.children}</div>
      <h3>The same at the command line</h3>
      <Command line={props.command} />
      {isStale.value && (
        <Callout tone="warning" title="The page is not current, so this plan may not be either." />
      )}
      <div role="alert">
        {denied === null ? (
          failure.value !== null && <Refusal failure={failure.value} />
        ) : (
          <Callout tone="warning" title={denied} />
        )}
      </div>
      <form class="confirm" onSubmit={submit}>
        {run !== null && caller.value === null && (
          <TokenField
            value={typed.value}
            onInput={(value) => {
              typed.value = value;
            }}
          />
        )}
        <button type="button" onClick={closeDialog}>
          Cancel
        </button>
        <button type="submit" class="main" disabled={run === null} aria-busy={isSending.value}>
          {isSending.value ? 'Sending…' : props.confirm}
        </button>
      </form>
    </Dialog>
  );
}

/** The `application` of an action on a topic or a consumer group. What has no owner is for operators. */
export const ownedBy = ({
  cluster,
  application,
}: {
  readonly cluster: string;
  readonly application: string | null;
}): string | undefined => (application === null ? undefined : `${cluster}/${application}`);
