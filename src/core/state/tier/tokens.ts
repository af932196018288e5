/**
 * Operator tokens, kept as their hashes. The id of a token is its name, which records show as their author.
 *
 * The tier always keeps at least one token that an operator holds. Each command names its author's token,
 * which must still be valid at apply time, and no token can revoke itself. So if two operators revoke each
 * other at once, one token survives.
 */
import { z } from 'zod';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import { type MetadataState, type MutableMetadata, operatorTokenSchema } from '../state.ts';
import { opaqueSchema, type Replicated, wallMsSchema } from '../state-parts.ts';
import { addChange } from './history.ts';

/**
 * The token that authorised a request. It includes the hash, because the id alone stays the same after a
 * rotation.
 */
const presentedTokenSchema = operatorTokenSchema.pick({ id: true, sha256: true });
export type PresentedToken = Replicated<typeof presentedTokenSchema>;

export const isTokenValid = (
  { tokens }: Pick<MetadataState, 'tokens'>,
  { id, sha256 }: PresentedToken,
): boolean => tokens.get(id)?.sha256 === sha256;

const TOKEN_REVOKED = refused(
  'unauthorized',
  'The operator token was revoked or rotated meanwhile; nothing was changed.',
);

const unknownToken = (id: string): Result<null> =>
  refused('unknownToken', `No token is named ${id}; \`pollux tier token list\` shows all.`, {
    field: 'name',
  });

/** Refuses a token that is already stored under another name, because revoking one name would leave it valid. */
function checkUnused({ tokens }: MutableMetadata, sha256: string): Result<null> {
  const same = [...tokens.values()].find((token) => token.sha256 === sha256);
  return same === undefined
    ? accepted(null)
    : refused('duplicateName', `The tier has this token already, as ${same.id}.`, { field: 'token' });
}

type TokenChange = { readonly id: string; readonly by: PresentedToken; readonly wallMs: number };
const changeShape = { id: opaqueSchema, by: presentedTokenSchema, wallMs: wallMsSchema };

function recorded(
  store: MutableMetadata,
  change: 'tokenAdded' | 'tokenRotated' | 'tokenRevoked',
  { id, by, wallMs }: TokenChange,
): Result<null> {
  addChange(store, { scope: { kind: 'all' }, change, by: by.id, detail: id, wallMs });
  return accepted(null);
}

/** Adds a token without naming who did. No node proposes it, but it belongs to the released format of the log. */
const tokenAddSchema = z.strictObject({ type: z.literal('token.add'), token: operatorTokenSchema });
type TokenAdd = Replicated<typeof tokenAddSchema>;

function tokenAdd(store: MutableMetadata, { token }: Pick<TokenAdd, 'token'>): Result<null> {
  if (store.tokens.has(token.id)) {
    return refused('duplicateName', `Token ${token.id} exists already.`, { field: 'token.id' });
  }
  if (store.tokens.size >= LIMITS.operatorTokens) {
    return refused('limitReached', `The tier holds ${LIMITS.operatorTokens} tokens already; revoke one.`);
  }
  store.tokens.set(token.id, token);
  return accepted(null);
}

/** An operator adds a token. */
const tokenIssueSchema = z.strictObject({
  type: z.literal('token.issue'),
  ...changeShape,
  sha256: opaqueSchema,
});

function tokenIssue(store: MutableMetadata, command: Replicated<typeof tokenIssueSchema>): Result<null> {
  const { id, sha256, by, wallMs } = command;
  if (!isTokenValid(store, by)) return TOKEN_REVOKED;
  const unused = checkUnused(store, sha256);
  if (!unused.ok) return unused;
  const added = tokenAdd(store, { token: { id, sha256, role: 'operator', createdWallMs: wallMs } });
  return added.ok ? recorded(store, 'tokenAdded', command) : added;
}

/** Replaces the token of a name. The old token becomes invalid in the same command. */
const tokenRotateSchema = z.strictObject({
  type: z.literal('token.rotate'),
  ...changeShape,
  sha256: opaqueSchema,
});

function tokenRotate(store: MutableMetadata, command: Replicated<typeof tokenRotateSchema>): Result<null> {
  const { id, sha256, by, wallMs } = command;
  if (!isTokenValid(store, by)) return TOKEN_REVOKED;
  const former = store.tokens.get(id);
  if (former === undefined) return unknownToken(id);
  const unused = checkUnused(store, sha256);
  if (!unused.ok) return unused;
  store.tokens.set(id, { ...former, sha256, createdWallMs: wallMs });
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
  return store.tokens.delete(id) ? recorded(store, 'tokenRevoked', command) : unknownToken(id);
}

export const TOKEN_COMMANDS = [
  commandRule(tokenAddSchema, tokenAdd, 'nothing'),
  commandRule(tokenIssueSchema, tokenIssue, 'nothing', { command: 2 }),
  commandRule(tokenRotateSchema, tokenRotate, 'nothing', { command: 2 }),
  commandRule(tokenRevokeSchema, tokenRevoke, 'nothing', { command: 2 }),
] as const;
