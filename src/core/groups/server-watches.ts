/** State of the periodic check of servers (`settings-watch.ts`). Other features use it to make a check due. */
import { statePerReplica } from '../context/feature-state.ts';
import type { AccountsVersion } from '../state/groups/accounts.ts';
import type { Finding } from '../promotion/control.ts';
import type { Incarnation } from '../primitives/identifiers.ts';

/** What a leader remembers of the looks at one server. */
export type ServerWatch = {
  dueMs: number;
  /** The process that the rest belongs to. */
  incarnation: Incarnation;
  /** At the first look; null before it. */
  first: { readonly administrators: readonly string[]; readonly fileWrites: number } | null;
  isFileSuspect: boolean;
  /** As of the last look; null before it. */
  outOfMemoryErrors: number | null;
  /** The version of accounts that the last look was to bring, and the one that a look has confirmed. */
  askedAccounts: AccountsVersion;
  confirmedAccounts: AccountsVersion | null;
  /** The revision of the group's users that the last look was to bring. */
  askedUsersRevision: number;
  /** Attempts in a row to write the file that failed, and when the next may be made. */
  fileFailures: number;
  fileDueMs: number;
  findings: readonly Finding[];
};

export const serverWatchesOf = statePerReplica<ServerWatch>();
