/** State of the periodic check of servers (`settings-watch.ts`). Other features use it to make a check due. */
import { statePerReplica } from '../../leader/feature-state.ts';
import type { Incarnation } from '../../primitives/identifiers.ts';
import type { SettingDeviation } from '../../promotion/control.ts';

/** The results and schedule of the periodic checks of one server. */
export type ServerWatch = {
  dueMs: number;
  /** The process that the fields below describe. */
  incarnation: Incarnation;
  /** The baseline from the first check. Null before that check. */
  first: { readonly administrators: readonly string[]; readonly fileWrites: number } | null;
  isFileSuspect: boolean;
  /** The server's count of changed settings and users at the last check. */
  changeCount?: number | undefined;
  /** From this time on, a probe that shows further changes makes the next check due. */
  recheckMs: number;
  /** The revision of the group's ACL users that the last check was to install. */
  askedUsersRevision: number;
  /** Consecutive failures to rewrite the configuration file, and when the next attempt is allowed. */
  fileFailures: number;
  fileDueMs: number;
  findings: readonly SettingDeviation[];
};

export const serverWatchesOf = statePerReplica<ServerWatch>();
