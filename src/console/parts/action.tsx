/** The dialog of every operator action. It shows the plan, then the equivalent command, and then asks for the token. */
import { useSignal } from '@preact/signals';
import type { ComponentChildren, VNode } from 'preact';
import { closeDialog, openDialog } from '../navigation.ts';
import type { Failure, Outcome } from '../tier/client.ts';
import { isStale, origin, token } from '../tier/store.ts';
import { Callout, Command, Dialog } from './basics.tsx';

/** Characters that are valid in an HTTP header. Others make `fetch` throw, which would look like a dead node. */
const TOKEN_PATTERN = /^[\x21-\x7e]+$/;

const WRONG_TOKEN: Failure = {
  code: 'unauthorized',
  message: 'This tier does not know that token, or it was revoked. Nothing was changed.',
};

export const ActionButton = (props: {
  readonly opens: () => VNode;
  readonly isMain?: boolean;
  readonly children: string;
}) => (
  <button type="button" class={props.isMain ? 'main' : ''} onClick={() => openDialog(props.opens())}>
    {props.children}
  </button>
);

function Refusal({ failure }: { readonly failure: Failure }) {
  if (failure.code !== 'unanswered') return <Callout tone="critical" title={failure.message} />;
  return (
    <Callout tone="warning" title={failure.message}>
      <p>The action may have been carried out anyway. Close this dialog and check before you try again.</p>
    </Callout>
  );
}

export function Action<Value>(props: {
  readonly title: string;
  readonly confirm: string;
  readonly command: string;
  /** Sends the action's request, once per click. Null while there is no plan, or the plan cannot be carried out. */
  readonly run: ((origin: string, token: string) => Promise<Outcome<Value>>) | null;
  /** Returns the link to open once the action has succeeded, such as the page that shows its progress. */
  readonly next?: (value: Value) => string;
  readonly children: ComponentChildren;
}) {
  const typed = useSignal('');
  const failure = useSignal<Failure | null>(null);
  const isSending = useSignal(false);
  const { run } = props;
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (run === null || isSending.value) return;
    const presented = token.value ?? typed.value.trim();
    isSending.value = true;
    const outcome = TOKEN_PATTERN.test(presented)
      ? await run(origin.value, presented)
      : ({ ok: false, failure: WRONG_TOKEN } as const);
    isSending.value = false;
    const isWrong = !outcome.ok && outcome.failure.code === 'unauthorized';
    if (outcome.ok || isWrong) token.value = isWrong ? null : presented;
    if (!outcome.ok) {
      failure.value = isWrong ? WRONG_TOKEN : outcome.failure;
      return;
    }
    closeDialog();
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
      <div role="alert">{failure.value !== null && <Refusal failure={failure.value} />}</div>
      <form class="confirm" onSubmit={submit}>
        {run !== null && token.value === null && (
          <label class="field wide">
            <span>Operator token, kept in the memory of this tab only</span>
            <input
              type="password"
              required
              autocomplete="off"
              value={typed.value}
              onInput={(event) => {
                typed.value = event.currentTarget.value;
              }}
            />
          </label>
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
