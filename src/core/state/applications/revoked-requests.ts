/**
 * Cancels a token's requests and approvals when the token is revoked or rotated. The token may have leaked, so nothing
 * that is still pending may rely on it.
 */

import { keptRequestsOfRevokedTokens } from '../earlier/rules.ts';
import type { HistoryChange, MetadataState, MutableMetadata } from '../state.ts';
import { addChange } from '../tier/history.ts';
import { type ApplyRequest, isOpen } from './request.ts';

/**
 * Whether the author of a request or an approval used this token. An author is stored as the token's name, or as
 * `USER (TOKEN)` if the user of a login proxy presented the token.
 */
const isByToken = (author: string | undefined, token: string): boolean =>
  author === token || author?.endsWith(` (${token})`) === true;

/**
 * Declines the open requests that were made with the token, and removes the token's approvals from all other open
 * requests.
 */
export function endRequestsOf(store: MutableMetadata, token: string, by: string, wallMs: number): void {
  if (keptRequestsOfRevokedTokens(store)) return;
  const record = (detail: string): void =>
    addChange(store, { scope: { kind: 'all' }, change: 'requestDecided', by, detail, wallMs });
  const reason = `the token ${token} was revoked or rotated`;
  // The keys are sorted so that all nodes get the same order. A map's order depends on whether the node has loaded a
  // snapshot.
  for (const key of [...store.requests.keys()].sort()) {
    const request = store.requests.get(key);
    if (request === undefined || !isOpen(request, wallMs)) continue;
    if (isByToken(request.by, token)) {
      store.requests.set(key, {
        ...request,
        apply: null,
        decision: { isApproved: false, reason, by, wallMs },
      });
      record(`${request.id} of ${key}: declined: ${reason}`);
    } else if (request.consents.some(({ approvedBy }) => isByToken(approvedBy, token))) {
      const consents = request.consents.map((consent) => {
        const { approvedBy, ...unapproved } = consent;
        return isByToken(approvedBy, token) ? unapproved : consent;
      });
      store.requests.set(key, { ...request, consents });
      record(`${request.id} of ${key}: an approval is void: ${reason}`);
    }
  }
}

/**
 * Looks in the history for a later revocation or rotation of the token with which the request was made. Such a request
 * can still be open if the token was revoked before the tier's upgrade, or before a restore from a backup.
 */
export const findRevocation = (
  { changes }: MetadataState,
  request: ApplyRequest,
): HistoryChange | undefined =>
  changes.find(
    ({ change, detail: token, wallMs }) =>
      (change === 'tokenRevoked' || change === 'tokenRotated') &&
      wallMs > request.wallMs &&
      isByToken(request.by, token),
  );
