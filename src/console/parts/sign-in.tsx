/** Signing in with a token, and what its role allows. */
import { useSignal } from '@preact/signals';
import { grantText, ROLE_MEANINGS } from '../../core/access/roles.ts';
import { openTable } from '../../core/primitives/unknown-values.ts';
import { closeDialog, openDialog } from '../navigation.ts';
import { zone } from '../preferences.ts';
import { type RequestFailure, request } from '../tier/client.ts';
import { caller, lockedOut, origin, token } from '../tier/store.ts';
import { timeText } from '../words.ts';
import { Callout, Card, Dialog, PageHead } from './basics.tsx';

/** Characters that are valid in an HTTP header. Others make `fetch` throw, which would look like a dead node. */
const TOKEN_PATTERN = /^[\x21-\x7e]+$/;

export const WRONG_TOKEN: RequestFailure = {
  code: 'unauthorized',
  message: 'This tier does not know that token, or it has expired or was revoked. Nothing was changed.',
};

/** Asks the node whose token this is, and keeps it if it is valid. Null signs out, and finds the token of a login proxy. */
export async function signIn(presented: string | null): Promise<RequestFailure | null> {
  if (presented !== null && !TOKEN_PATTERN.test(presented)) return WRONG_TOKEN;
  if (presented === null) [token.value, caller.value] = [null, null];
  const answer = await request(origin.peek(), 'caller', {}, presented);
  if (!answer.ok) return answer.failure.code === 'unauthorized' ? WRONG_TOKEN : answer.failure;
  if (presented !== null || token.peek() === null)
    [token.value, caller.value] = [presented, answer.value.token];
  return null;
}

export const TokenField = (props: { readonly value: string; readonly onInput: (value: string) => void }) => (
  <label class="field wide">
    <span>Token, kept until this tab is closed</span>
    <input
      type="password"
      required
      autocomplete="current-password"
      value={props.value}
      onInput={(event) => props.onInput(event.currentTarget.value)}
    />
  </label>
);

function SignInForm() {
  const typed = useSignal('');
  const failure = useSignal<RequestFailure | null>(null);
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    failure.value = await signIn(typed.value.trim());
    if (failure.value === null) closeDialog();
  };
  const onInput = (value: string): void => {
    typed.value = value;
  };
  return (
    <>
      <div role="alert">
        {failure.value !== null && <Callout tone="critical" title={failure.value.message} />}
      </div>
      <form class="confirm" onSubmit={submit}>
        <TokenField value={typed.value} onInput={onInput} />
        <button type="submit" class="main">
          Sign in
        </button>
      </form>
    </>
  );
}

/** Takes the place of every page while the node shows nothing without another token. */
export const SignInPage = () => (
  <>
    <PageHead title="Sign in" about="This tier shows its state only to the holders of a token." />
    {lockedOut.value !== '' && <Callout tone="warning" title={lockedOut.value ?? ''} />}
    <Card title="Your token">
      <p class="muted">
        An admin makes one with <code>pollux tier token add NAME --role reader --out FILE</code>.
      </p>
      <SignInForm />
    </Card>
  </>
);

function Account() {
  const known = caller.value;
  if (known === null)
    return (
      <Dialog title="Sign in">
        <p>You may read without a token. Actions need one.</p>
        <SignInForm />
      </Dialog>
    );
  return (
    <Dialog title={known.by}>
      <p>
        You are signed in as <b>{grantText(known)}</b>, and may{' '}
        {openTable(ROLE_MEANINGS, () => 'do what that role allows')[known.role]}.
      </p>
      <p class="muted">
        {known.expiresWallMs === null
          ? 'The token does not expire.'
          : `The token expires at ${timeText(known.expiresWallMs, zone.value)}.`}
      </p>
      {token.value !== null && (
        <div class="confirm">
          <button type="button" onClick={() => signIn(null).then(closeDialog)}>
            Forget the token
          </button>
        </div>
      )}
    </Dialog>
  );
}

export const AccountButton = () => (
  <button type="button" class="plain account" onClick={() => openDialog(<Account />)}>
    {caller.value === null ? (
      'Sign in'
    ) : (
      <>
        <span title={caller.value.by}>{caller.value.by}</span> <span>·</span> {caller.value.role}
      </>
    )}
  </button>
);
