/**
 * Tokens, kept as their hashes. The id of a token is its name, which records show as their author.
 *
 * Only admins manage tokens, and no command leaves the tier without one. Each command names its author's token,
 * which must still be valid at apply time, and no token can revoke itself. So if two admins revoke each
 * other at once, one token survives.
 */

import { z } from 'zod';
import { ADMIN_GRANT, type Grant } from '../../access/roles.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { endRequestsOf } from '../applications/revoked-requests.ts';
import { commandRule } from '../command-rule.ts';
import { EARLIER_TOKENS, heldFewerTokens } from '../earlier/rules.ts';
import {
  grantSchema,
  type MetadataState,
  type MutableMetadata,
  type OperatorToken,
  operatorTokenSchema,
} from '../state.ts';
import { opaqueSchema, type Replicated, textSchema, wallMsSchema } from '../state-parts.ts';
import { addChange } from './history.ts';

/**
 * The token that authorised a request. It includes the hash, because the id alone stays the same after a
 * rotation.
 */
export const presentedTokenSchema = operatorTokenSchema.pick({ id: true, sha256: true });
export type PresentedToken = Replicated<typeof presentedTokenSchema>;

export const isTokenValid = (
  { tokens }: Pick<MetadataState, 'tokens'>,
  { id, sha256 }: PresentedToken,
): boolean => tokens.get(id)?.sha256 === sha256;

export const grantOf = ({ grant }: OperatorToken): Grant => grant ?? ADMIN_GRANT;

type Tokens = MetadataState['tokens'];

/** Token ids by hash. An entry is only a hint, which is checked against the state at each use. */
const IDS_BY_HASH = new WeakMap<Tokens, Map<string, string>>();

/** Finds a token by its SHA-256. The duration may depend on the hash, because a hash does not give the token away. */
export function findToken(tokens: Tokens, sha256: string): OperatorToken | null {
  const ids = IDS_BY_HASH.get(tokens) ?? new Map<string, string>();
  const hinted = tokens.get(ids.get(sha256) ?? '');
  if (hinted?.sha256 === sha256) return hinted;
  if (ids.size >= LIMITS.operatorTokens) ids.clear();
  for (const token of tokens.values()) {
    if (token.sha256 !== sha256) continue;
    IDS_BY_HASH.set(tokens, ids.set(sha256, token.id));
    return token;
  }
  return null;
}

export const TOKEN_REVOKED = refused(
  'unauthorized',
  'The operator token was revoked or rotated meanwhile; nothing was changed.',
);

const unknownToken = (id: string): Result<null> =>
  refused('unknownToken', `No token is named ${id}; \`pollux tier token list\` shows all.`, {
    field: 'name',
  });

/** Refuses a token that is already stored under another name, because revoking one name would leave it valid. */
function checkUnused({ tokens }: MutableMetadata, sha256: string): Result<null> {
  const same = findToken(tokens, sha256);
  return same === null
    ? accepted(null)
    : refused('duplicateName', `The tier has this token already, as ${same.id}.`, { field: 'token' });
}

const changeSchema = z.strictObject({
  id: opaqueSchema,
  by: presentedTokenSchema,
  /** The author for the history, if it is more than the token's name: the user that a login proxy has named. */
  author: textSchema.optional(),
  wallMs: wallMsSchema,
});
type TokenChange = Replicated<typeof changeSchema>;
const changeShape = changeSchema.shape;

function recorded(
  store: MutableMetadata,
  change: 'tokenAdded' | 'tokenRotated' | 'tokenRevoked',
  { id, by, author = by.id, wallMs }: TokenChange,
): Result<null> {
  addChange(store, { scope: { kind: 'all' }, change, by: author, detail: id, wallMs });
  return accepted(null);
}

/** Adds a token without an author's token. A node proposes it to recover from the loss of all admins' tokens. */
const tokenAddSchema = z.strictObject({
  type: z.literal('token.add'),
  token: operatorTokenSchema,
  /** The nodes whose configurations ask for this token. With them, the history records it, and the limit is waived. */
  recoveredBy: textSchema.optional(),
});
type TokenAdd = Replicated<typeof tokenAddSchema>;

function tokenAdd(store: MutableMetadata, { token, recoveredBy }: Omit<TokenAdd, 'type'>): Result<null> {
  const { id, createdWallMs: wallMs } = token;
  if (store.tokens.has(id))
    return refused('duplicateName', `Token ${id} exists already.`, { field: 'token.id' });
  const most = heldFewerTokens(store) ? EARLIER_TOKENS : LIMITS.operatorTokens;
  if (store.tokens.size >= most && recoveredBy === undefined)
    return refused('limitReached', `The tier holds ${most} tokens already; revoke one.`);
  store.tokens.set(id, token);
  if (recoveredBy !== undefined)
    addChange(store, { scope: { kind: 'all' }, change: 'tokenAdded', by: recoveredBy, detail: id, wallMs });
  return accepted(null);
}

/** An admin adds a token. */
const tokenIssueSchema = z.strictObject({
  type: z.literal('token.issue'),
  ...changeShape,
  sha256: opaqueSchema,
  grant: grantSchema.optional(),
});

function tokenIssue(store: MutableMetadata, command: Replicated<typeof tokenIssueSchema>): Result<null> {
  const { id, sha256, grant, by, wallMs } = command;
  if (!isTokenValid(store, by)) return TOKEN_REVOKED;
  const unused = checkUnused(store, sha256);
  if (!unused.ok) return unused;
  const added = tokenAdd(store, {
    token: { id, sha256, role: 'operator', createdWallMs: wallMs, ...(grant && { grant }) },
  });
  return added.ok ? recorded(store, 'tokenAdded', command) : added;
}

/** Replaces the token of a name. The old token becomes invalid in the same command. */
const tokenRotateSchema = z.strictObject({
  type: z.literal('token.rotate'),
  ...changeShape,
  sha256: opaqueSchema,
  /** Without it, the token keeps its expiry. */
  expiresWallMs: wallMsSchema.optional(),
});

function tokenRotate(store: MutableMetadata, command: Replicated<typeof tokenRotateSchema>): Result<null> {
  const { id, sha256, expiresWallMs, by, wallMs } = command;
  if (!isTokenValid(store, by)) return TOKEN_REVOKED;
  const former = store.tokens.get(id);
  if (former === undefined) return unknownToken(id);
  const unused = checkUnused(store, sha256);
  if (!unused.ok) return unused;
  const renewed =
    expiresWallMs === undefined ? {} : { grant: { ...(former.grant ?? ADMIN_GRANT), expiresWallMs } };
  store.tokens.set(id, { ...former, ...renewed, sha256, createdWallMs: wallMs });
  endRequestsOf(store, id, command.author ?? by.id, wallMs);
  return recorded(store, 'tokenRotated', command);
}

const tokenRevokeSchema = z.strictObject({ type: z.literal('token.revoke'), ...changeShape });

function tokenRevoke(store: MutableMetadata, command: Replicated<typeof tokenRevokeSchema>): Result<null> {
  const { id, by } = command;
  if (!isTokenValid(store, by)) return TOKEN_REVOKED;
  if (id === by.id) {
    return refused(
      'ownToken',
      `${id} is the token of this request, and you could lock yourself out. Revoke it with another token, or replace it with \`pollux tier token rotate\`.`,
      { field: 'name' },
    );
  }
  if (!store.tokens.delete(id)) return unknownToken(id);
  endRequestsOf(store, id, command.author ?? by.id, command.wallMs);
  return recorded(store, 'tokenRevoked', command);
}

export const TOKEN_COMMANDS = [
  commandRule(tokenAddSchema, tokenAdd, 'nothing'),
  commandRule(tokenIssueSchema, tokenIssue, 'nothing'),
  commandRule(tokenRotateSchema, tokenRotate, 'nothing'),
  commandRule(tokenRevokeSchema, tokenRevoke, 'nothing'),
] as const;
