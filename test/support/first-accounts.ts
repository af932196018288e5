import { type ServerAccounts, SHARED_ACCOUNTS } from '../../src/core/state/groups/accounts.ts';

/**
 * Makes a driver set a server up as the first release did: with passwords that are the same on every server, and without
 * a tier's mark. The operator's login may always be sent.
 */
export const FIRST_ACCOUNTS: ServerAccounts = {
  version: SHARED_ACCOUNTS,
  fileVersion: SHARED_ACCOUNTS,
  usersIn: 'main-file',
  requestedUntilWallMs: Number.MAX_SAFE_INTEGER,
  upstreams: [],
};
