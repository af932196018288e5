/**
 * What a leader knows of one group beyond the replicated state: what it has asked for, and what came back. It is
 * forgotten with the term; a new leader starts from the committed phase and from evidence, and asks again.
 */

import type { ConfirmedDeath, Round } from '../detection/confirmation.ts';
import type { ReplicaRef, ServerReport } from '../detection/evidence.ts';
import type { Doubt } from '../detection/notes.ts';
import { unreachable } from '../primitives/assert.ts';
import type { Incarnation, ReplicaId } from '../primitives/identifiers.ts';
import type { ControlProgress } from '../promotion/change-view.ts';
import type { ServerProfile } from '../promotion/server-profile.ts';
import type { Finding, ControlOutcome } from '../promotion/control.ts';
import type { CommandType } from '../state/command.ts';
import type { AccountsVersion } from '../state/groups/accounts.ts';
import type { Checkpoint } from '../state/groups/restart-state.ts';
import type { ServerNotes } from '../state/groups/server-notes-state.ts';
import type { BrokerGroup, HistoryCandidate, PendingServer, SuspicionOutcome } from '../state/state.ts';
import type { HistoryEvidence } from '../state/state-parts.ts';
import type { Requester } from './effects.ts';
import type { ErrorWatch, MoveProgress } from './move-run.ts';
import { newMaintenanceRun, type MaintenanceRun } from './maintenance-run.ts';
import { newUsersRun, type UsersRun } from './users-run.ts';

/** A server that may be dead, and the process that is asked about. */
export type Suspect = { readonly ref: ReplicaRef; readonly incarnation: Incarnation };

/** A planned move of mastership between its request and the commit of FENCING. */
export type PlannedMove = MoveProgress & {
  readonly to: ReplicaId;
  readonly by: string;
  /** Null: a drill made it, and reads off the group what came of it. */
  readonly requester: Requester | null;
  /** The slave was still connecting to the master when the move was asked for. */
  readonly awaitsLink?: boolean;
  readonly startedMs: number;
  /** When the master confirmed that it holds writes back, and its place since then. */
  held: { readonly atMs: number; readonly offset: bigint } | null;
  /** When the slave was last probed because it has to catch up. */
  probedMs: number | null;
};

export type ChainGrant = { readonly incarnation: Incarnation; readonly inbound: readonly ReplicaId[] };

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

/** What a leader remembers to compare the slaves with their master. Each map has at most one entry a replica. */
type Comparison = {
  /** The epoch whose master they were last compared with. */
  epoch: number;
  dueMs: number;
  noteDueMs: number;
  readonly profiles: Map<
    ReplicaId,
    { readonly incarnation: Incarnation; readonly profile: ServerProfile; isCompared: boolean }
  >;
  readonly evictedAlone: Map<ReplicaId, Incarnation>;
  readonly clockReadings: Map<ReplicaId, readonly { readonly atMs: number; readonly aheadMs: number }[]>;
  /** What the committed notes are to become. */
  readonly notes: Map<ReplicaId, ServerNotes>;
};

/** What a leader remembers of asking who answers at one address. */
export type IdentityWatch = {
  dueMs: number;
  /** Since the doubt began. */
  questions: number;
  proposeDueMs: number;
  /** The process that was last found to be in order. */
  managed: Incarnation | null;
  /** It has refused an action for the mark of another tier. */
  isDisputed: boolean;
};

/** What came of a suspicion that moved nothing. */
export type Noted = {
  readonly outcome: SuspicionOutcome;
  readonly reason: 'masterLost' | 'masterRestarted';
  readonly detail: string;
  readonly evidence: readonly HistoryEvidence[];
  readonly candidates: readonly HistoryCandidate[];
  readonly predictedLossBytes: bigint | null;
};

/** What the history says of the doubt about the running epoch. */
export type OpenNote = Doubt<SuspicionOutcome> & {
  readonly recordId: string;
  readonly answersAgain: boolean;
};

export type Return = {
  /** Of the sync set that let it in. */
  readonly version: number;
  /** How often in a row it was let in and never came. */
  readonly failedTimes: number;
  /** It is not let in again before then. */
  readonly untilMs: number;
};

/** How far this leader is with the task of a pending server. */
export type PendingRun = {
  readonly pending: PendingServer;
  actionsDone: number;
  failures: number;
  dueMs: number;
  outcome: ControlOutcome | null;
  /** The last error that the server itself answered with. */
  refusal: string | null;
};

export type GroupRun = {
  /** Phase and epoch that the fields below belong to. */
  phaseKey: string;
  phaseSinceMs: number;
  /** A command of this group is on its way through consensus: decide nothing on the state that it will change. */
  proposedAtMs: number | null;
  /** Which kind it is: another one that is applied meanwhile (a client's, say) does not stand for it. */
  proposedType: CommandType | null;
  round: Round<Suspect> | null;
  /** The next round of confirmation may start then. */
  nextRoundMs: number;
  /** Rounds in a row that found nobody dead. */
  emptyRounds: number;
  /** Evidence of a confirmed death that waits until promotion can be proven. */
  confirmed:
    | (ConfirmedDeath & {
        readonly replica: ReplicaId;
        /** What was written down of it already. */
        readonly noted: SuspicionOutcome | null;
      })
    | null;
  /** Replicas revoked and read in this phase, by what they said after the revocation. */
  readonly reads: Map<ReplicaId, ServerReport>;
  /**
   * Replicas that were seen in a full resync shortly before they were revoked, with their place at that time: their
   * data may be half, unless they have left it.
   */
  readonly wasSyncing: Map<ReplicaId, Pick<ServerReport, 'lineage' | 'offset'>>;
  /** Replicas known to be fenced in this epoch, with the process that was fenced. */
  readonly fenced: Map<ReplicaId, Incarnation>;
  /** The newest grant, or promotion, that the master confirmed. */
  granted: ControlProgress['granted'];
  /** Inbound users that members confirmed for those that catch up below them; gone with the member's process. */
  readonly chainGrants: Map<ReplicaId, ChainGrant>;
  /** Whom a replica was told to follow not long ago: evidence needs a probe to show it. */
  readonly attached: Map<ReplicaId, { readonly address: string; readonly atMs: number }>;
  /** Not to be controlled again before then, after a failure. */
  readonly retryAtMs: Map<ReplicaId, number>;
  readonly identities: Map<ReplicaId, IdentityWatch>;
  /** Failures in a row, by server. */
  readonly failures: Map<ReplicaId, number>;
  /** Replicas that were let in under this leader; see `waitsForItsTurn`. */
  readonly returns: Map<ReplicaId, Return>;
  readonly maintenance: MaintenanceRun;
  readonly pendingServers: Map<ReplicaId, PendingRun>;
  /** What the running masters of a restored group were granted by the lost tier. */
  readonly grantsRead: Map<
    ReplicaId,
    Pick<ServerReport, 'lineage'> & { readonly syncSetVersion: number | null }
  >;
  /** Old masters whose tail was asked for, with the process that was. */
  readonly tailsTried: Map<ReplicaId, Incarnation>;
  /** When each restarted process is next asked to restore its saved users. */
  readonly userRestores: Map<ReplicaId, { readonly incarnation: Incarnation; dueMs: number }>;
  /** What the slow looks at each server found. */
  readonly watches: Map<ReplicaId, ServerWatch>;
  readonly users: UsersRun;
  readonly comparison: Comparison;
  /** Highest offset seen to be held by an acknowledging set in this epoch. */
  floor: bigint;
  /** The newest checkpoint, the reports that it was made of, and when one may be committed again. */
  readonly checkpoint: { seen: Checkpoint | null; reports: readonly ServerReport[]; dueMs: number };
  /** When a remedy for a master that does not serve may be tried again. */
  readonly unable: { dueMs: number };
  move: PlannedMove | null;
  /** Why the last planned move of this epoch ended before FENCING was proposed. */
  abortedMove: string | null;
  /** The master may hold writes that no move needs held. */
  owesResume: boolean;
  errorWatch: ErrorWatch | null;
  /** The newest epoch for which this leader has decided whether it needs an error watch. */
  errorWatchEpoch: number | null;
  /** What the history says of the doubt about the running epoch. */
  note: OpenNote | null;
  /** No quorum found it dead so far; written down once the doubt ends like that, or lasts. */
  undecided: { readonly noted: Noted; readonly sinceMs: number } | null;
};

export const newGroupRun = (nowMs: number): GroupRun => ({
  phaseKey: '',
  phaseSinceMs: nowMs,
  proposedAtMs: null,
  proposedType: null,
  round: null,
  nextRoundMs: 0,
  emptyRounds: 0,
  confirmed: null,
  reads: new Map(),
  wasSyncing: new Map(),
  fenced: new Map(),
  granted: null,
  chainGrants: new Map(),
  attached: new Map(),
  retryAtMs: new Map(),
  identities: new Map(),
  failures: new Map(),
  returns: new Map(),
  userRestores: new Map(),
  maintenance: newMaintenanceRun(),
  pendingServers: new Map(),
  watches: new Map(),
  comparison: {
    epoch: 0,
    dueMs: 0,
    noteDueMs: 0,
    profiles: new Map(),
    evictedAlone: new Map(),
    clockReadings: new Map(),
    notes: new Map(),
  },
  grantsRead: new Map(),
  tailsTried: new Map(),
  users: newUsersRun(),
  floor: 0n,
  checkpoint: { seen: null, reports: [], dueMs: nowMs },
  unable: { dueMs: 0 },
  move: null,
  abortedMove: null,
  owesResume: false,
  errorWatch: null,
  errorWatchEpoch: null,
  note: null,
  undecided: null,
});

export const phaseKeyOf = (group: BrokerGroup): string =>
  group.phase.kind === 'active' ? `active:${group.epoch}` : `${group.phase.kind}:${group.phase.epoch}`;

/**
 * Forgets what belonged to an earlier phase. What is fenced stays fenced until a new epoch grants anything; the floor is
 * that of the last epoch until the next one is active, for it is while fencing that it is asked for.
 */
export function enterPhase(run: GroupRun, group: BrokerGroup, nowMs: number): void {
  const key = phaseKeyOf(group);
  if (run.phaseKey === key) return;
  run.phaseKey = key;
  run.phaseSinceMs = nowMs;
  run.round = null;
  run.confirmed = null;
  run.emptyRounds = 0;
  run.abortedMove = null;
  run.owesResume = false;
  run.retryAtMs.clear();
  run.failures.clear();
  run.attached.clear();
  switch (group.phase.kind) {
    case 'active':
      // From here on servers follow somebody again: whether one is in a resync must be noted anew.
      run.reads.clear();
      run.floor = 0n;
      // An epoch that was only seen to begin had no fencing before it.
      run.note = null;
      run.undecided = null;
      return;
    case 'fencing':
      run.reads.clear();
      run.fenced.clear();
      run.granted = null;
      run.chainGrants.clear();
      run.move = null;
      run.note = null;
      run.undecided = null;
      return;
    case 'promoting':
      return;
    default:
      unreachable(group.phase);
  }
}

/**
 * Remembers a full resync that is seen, for a revocation may cut it short; a link that is up shows that it is over. A
 * server that boots from its own file loads, too, and is in none. What was revoked and read is judged by that alone.
 */
export function noteResync(run: GroupRun, replica: ReplicaId, report: ServerReport): void {
  if (run.reads.has(replica)) return;
  if (report.follows?.syncing === true) run.wasSyncing.set(replica, report);
  else if (report.follows?.linkUp === true) run.wasSyncing.delete(replica);
}

/**
 * Whether a full resync that was seen may have been cut short. A server takes its master's lineage, or a further place on
 * its own, only once it has everything; so the probe that would have shown the finished resync need not have come.
 */
export function mayBeCutShort(run: GroupRun, replica: ReplicaId, report: ServerReport): boolean {
  const before = run.wasSyncing.get(replica);
  if (before === undefined) return false;
  if (report.lineage === before.lineage) return report.offset <= before.offset;
  // Made a master by hand it goes on from the lineage that it had.
  return report.secondLineage === before.lineage;
}
