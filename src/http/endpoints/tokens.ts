/** Tokens: list, add, rotate, revoke, and who the caller is. Only the hash of a token leaves the node that was asked. */
import { hash } from 'node:crypto';
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { whyNoScope } from '../../core/access/roles.ts';
import { must } from '../../core/primitives/assert.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { MAKE_SECRET_COMMAND, weaknessOfToken } from '../../core/primitives/secret-strength.ts';
import { grantOf, isTokenValid } from '../../core/state/tier/tokens.ts';
import {
  type Caller,
  type HttpListenerPorts,
  propose,
  serve,
  serveBody,
  withFieldNamed,
} from '../endpoint.ts';

/** The author that history records name for pollux's automatic actions. No token may have this name. */
const AUTOMATIC_AUTHOR = 'pollux';

function authorship({
  caller,
  ports,
}: {
  readonly caller: Caller | null;
  readonly ports: HttpListenerPorts;
}) {
  const { token: presented, by: author } = must(caller, 'the token was confirmed in this turn');
  // A command about tokens names the stored token that authorised it. In `pollux dev` an admin needs none, so a stored one stands in.
  const { tokens } = ports.nodeApi.state();
  const isDeveloper = ports.access?.isForDevelopment === true && !isTokenValid({ tokens }, presented);
  const standIn = isDeveloper ? [...tokens.values()].find((one) => grantOf(one).role === 'admin') : undefined;
  const token = standIn ?? presented;
  return {
    by: { id: token.id, sha256: token.sha256 },
    wallMs: ports.clock.now().wallMs,
    ...(author !== token.id && { author }),
  };
}

function hashOfNew(token: string): Result<string> {
  const weakness = weaknessOfToken(token);
  return weakness === null
    ? accepted(hash('sha256', token))
    : refused('invalidRequest', `The new token ${weakness}; \`${MAKE_SECRET_COMMAND}\` makes one.`, {
        field: 'token',
      });
}

export const caller = serve(ENDPOINTS.caller, ({ caller: known, ports }) =>
  accepted({
    token: known && { name: known.token.id, by: known.by, ...known.grant },
    readsNeedToken: ports.access?.readsNeedToken === true,
  }),
);

export const tokenList = serve(ENDPOINTS.tokenList, (call) =>
  accepted({
    tokens: [...call.ports.nodeApi.state().tokens.values()]
      .sort((one, other) => one.createdWallMs - other.createdWallMs)
      .map((token) => ({
        name: token.id,
        createdWallMs: token.createdWallMs,
        own: token.id === call.caller?.token.id,
        grant: grantOf(token),
      })),
  }),
);

export const tokenAdd = serveBody(ENDPOINTS.tokenAdd, async (call) => {
  const { name: id, token, role, scope, validForMs } = call.body;
  if (id === AUTOMATIC_AUTHOR) {
    const why = `The name ${AUTOMATIC_AUTHOR} is reserved for automatic actions in the history; choose another.`;
    return refused('duplicateName', why, { field: 'name' });
  }
  const wrongScope = whyNoScope({ role, scope });
  if (wrongScope !== null) return refused('invalidRequest', wrongScope, { field: 'scope' });
  const sha256 = hashOfNew(token);
  if (!sha256.ok) return sha256;
  const author = authorship(call);
  const expiresWallMs = validForMs === undefined ? null : author.wallMs + validForMs;
  // An admin's token without expiry is stored without a grant.
  const limited = role !== 'admin' || expiresWallMs !== null;
  const grant = { role, scope: [...new Set(scope)], expiresWallMs };
  const command = {
    type: 'token.issue',
    id,
    sha256: sha256.value,
    ...author,
    ...(limited && { grant }),
  } as const;
  return withFieldNamed(await propose(call.ports, command), 'token.id', 'name');
});

export const tokenRotate = serveBody(ENDPOINTS.tokenRotate, (call) => {
  const { token, validForMs } = call.body;
  const sha256 = hashOfNew(token);
  if (!sha256.ok) return sha256;
  const author = authorship(call);
  const renewal = validForMs === undefined ? {} : { expiresWallMs: author.wallMs + validForMs };
  return propose(call.ports, {
    type: 'token.rotate',
    id: call.parameters.name,
    sha256: sha256.value,
    ...author,
    ...renewal,
  });
});

export const tokenRevoke = serve(ENDPOINTS.tokenRevoke, (call) =>
  propose(call.ports, { type: 'token.revoke', id: call.parameters.name, ...authorship(call) }),
);
