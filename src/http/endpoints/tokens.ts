/** Operator tokens: list, add, rotate, revoke. Only the hash of a token leaves the node that was asked. */
import { createHash } from 'node:crypto';
import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { Committed } from '../../contract/scalars.ts';
import { must } from '../../core/primitives/assert.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { MAKE_SECRET_COMMAND, weaknessOfToken } from '../../core/primitives/secret-strength.ts';
import type { PresentedToken } from '../../core/state/tier/tokens.ts';
import { type HttpListenerPorts, propose, serve, serveBody, withFieldNamed } from '../endpoint.ts';

/** The author that history records name for pollux's automatic actions. No token may have this name. */
const AUTOMATIC_AUTHOR = 'pollux';

type Caller = { readonly by: string; readonly ports: HttpListenerPorts };

function authorship({ by, ports }: Caller): { readonly by: PresentedToken; readonly wallMs: number } {
  const { id, sha256 } = must(ports.nodeApi.state().tokens.get(by), 'the token was confirmed in this turn');
  return { by: { id, sha256 }, wallMs: ports.clock.now().wallMs };
}

async function proposeToken(
  type: 'token.issue' | 'token.rotate',
  { name, token }: { readonly name: string; readonly token: string },
  caller: Caller,
): Promise<Result<Committed>> {
  const weakness = weaknessOfToken(token);
  if (weakness !== null) {
    return refused('invalidRequest', `The new token ${weakness}; \`${MAKE_SECRET_COMMAND}\` makes one.`, {
      field: 'token',
    });
  }
  const sha256 = createHash('sha256').update(token).digest('hex');
  const result = await propose(caller.ports, { type, id: name, sha256, ...authorship(caller) });
  return withFieldNamed(result, 'token.id', 'name');
}

export const tokenList = serve(ENDPOINTS.tokenList, ({ by, ports }) =>
  accepted({
    tokens: [...ports.nodeApi.state().tokens.values()]
      .sort((one, other) => one.createdWallMs - other.createdWallMs)
      .map(({ id, createdWallMs }) => ({ name: id, createdWallMs, own: id === by })),
  }),
);

export const tokenAdd = serveBody(ENDPOINTS.tokenAdd, (call) =>
  call.body.name === AUTOMATIC_AUTHOR
    ? refused(
        'duplicateName',
        `The name ${AUTOMATIC_AUTHOR} is reserved for automatic actions in the history; choose another.`,
        {
          field: 'name',
        },
      )
    : proposeToken('token.issue', call.body, call),
);

export const tokenRotate = serveBody(ENDPOINTS.tokenRotate, (call) =>
  proposeToken('token.rotate', { ...call.parameters, ...call.body }, call),
);

export const tokenRevoke = serve(ENDPOINTS.tokenRevoke, (call) =>
  propose(call.ports, { type: 'token.revoke', id: call.parameters.name, ...authorship(call) }),
);
