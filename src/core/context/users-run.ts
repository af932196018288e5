/** What a leader remembers of the users on the servers of one group. `core/groups/users-watch.ts` works with it. */

import type { Incarnation, ReplicaId } from '../primitives/identifiers.ts';
import type { ServerUser, UserRecord } from '../state/groups/user-record.ts';

/** What the last check of one process found. */
export type UsersLook = {
  readonly replica: ReplicaId;
  readonly incarnation: Incarnation;
  /** The revision of the record that it was given, and the one that this leader had written into its file. */
  readonly revision: number;
  readonly fileRevision: number;
  /** Null if they are too many. */
  readonly users: readonly ServerUser[] | null;
  /** Its users have changed since this leader first saw it, or had its file written. */
  readonly isUnsaved: boolean;
  /** The users of another server have changed since, so its own may have changed too. */
  isStale: boolean;
  /** It has just replaced another process, and may have lost a change that the record does not have yet. */
  isJustRestarted: boolean;
};

export type UsersRun = {
  readonly looks: Map<ReplicaId, UsersLook>;
  /** When former passwords end, by user. */
  readonly countdowns: Map<string, { readonly passwordsRevision: number; readonly endsMs: number }>;
  /** The record that the fields below belong to. */
  record: UserRecord | undefined;
  dueMs: number;
  proposedUntilMs: number;
  /** How often the leader has proposed to learn the servers' users, and when it does so again. */
  learning: { readonly attempts: number; readonly againMs: number };
  /** The slaves whose files lack something. */
  unsaved: readonly ReplicaId[];
};

export const newUsersRun = (): UsersRun => ({
  looks: new Map(),
  countdowns: new Map(),
  record: undefined,
  dueMs: 0,
  proposedUntilMs: 0,
  learning: { attempts: 0, againMs: 0 },
  unsaved: [],
});
