/**
 * What the leader may ask of a driver, and what comes back. Every action is idempotent: a new leader that
 * resumes a phase issues it again. A driver performs actions on one server one after the other, in order, and
 * none of a term, or of a path to the server, older than the newest that the server was controlled by.
 *
 * "Done" means that every part of the action was confirmed by the server; anything else is `failed`, and the
 * server may be in any state between.
 */

import type { ReplicaRef, ServerReport } from '../detection/evidence.ts';
import type { Epoch, Incarnation, Lineage, ReplicaId, Term } from '../primitives/identifiers.ts';
import type { ServerAccounts } from '../state/groups/accounts.ts';
import type { ServerAsFound } from '../state/groups/as-found.ts';
import type { FileAction, FileOutcome, ReleaseOrder } from '../state/groups/control-by-file.ts';
import type { MemoryLimit, SettingValues } from '../state/groups/server-notes-state.ts';
import type { KeptTail } from '../state/state.ts';
import type { ServerIdentity } from './identity.ts';
import type { Carry, ServerProfile } from './server-profile.ts';
import type { Audience, MaintenanceAction, MaintenanceOutcome } from './maintenance.ts';

/** An address that refuses connections. A fenced Redis server follows it. */
export const BLACKHOLE = { host: '127.0.0.1', port: 1 } as const;

/** Where an action goes: everything that the driver needs to know of the server. */
export type ControlTarget = ReplicaRef & {
  readonly address: string;
  /** Left out, it means version 1, as a leader of 793f217 does. */
  readonly accounts?: ServerAccounts | undefined;
  /** Of a fresh probe: it reads only which sync set the server grants. */
  readonly readsGrant?: true | undefined;
};

/** It refuses writes once fewer slaves than these have confirmed anything for so long, in whole seconds. */
export type TimeFence = { readonly minimumSlaves: number; readonly maximumLagSeconds: number };

/**
 * Who may write with a published acknowledgement count: Redis user `w-<version>`; and when the master stops for
 * everybody, those that do not wait included (null: never).
 */
export type ProducerGrant = { readonly syncSetVersion: number; readonly timeFence: TimeFence | null };

/** What a candidate gets before its promotion: aligned settings that it has missed, and at least the last master's memory. */
export type Inheritance = { readonly missed: SettingValues; readonly memoryLimit: MemoryLimit | null };

export type DeclaredServer = {
  readonly replica: ReplicaId;
  readonly client: string;
  readonly replication: string;
};

export type ControlAction =
  | MaintenanceAction
  /**
   * Stops every acknowledgement that this server could give or help to give: inbound replication users deleted,
   * producers' users deleted, it follows nobody (Redis: the blackhole), clients that wrote are cut off when
   * `killClients`. Makes the server's file safe first where it is not yet (`prepare`: adoption only). The report
   * is read after revoking.
   */
  | { readonly kind: 'revoke'; readonly killClients: boolean; readonly prepare: boolean }
  /**
   * Makes the server a master. Inbound users become exactly those of `members`; `expected` is verified before
   * and the role, incarnation and offset after. The report carries the new lineage.
   */
  | {
      readonly kind: 'promote';
      readonly epoch: Epoch;
      readonly expectedIncarnation: Incarnation;
      readonly minimumOffset: bigint;
      readonly inheritance?: Inheritance | undefined;
      readonly members: readonly ReplicaId[];
      readonly producer: ProducerGrant;
    }
  /**
   * On a running master (or a member that an observer is chained below): inbound users become exactly those of
   * `members`, the producers' users become exactly `producer`, and its time fence holds (null: none, and the fence stays).
   * Refused when the server is another incarnation.
   */
  | {
      readonly kind: 'grant';
      readonly expectedIncarnation: Incarnation;
      readonly members: readonly ReplicaId[];
      readonly producer: ProducerGrant | null;
      /** The master sets the time fence by itself, once enough slaves are attached or a moment has passed. */
      readonly awaitsJoiner?: true | undefined;
    }
  /** Follow `master`, as this replica's own inbound user there. Refused when the server is another incarnation. */
  | { readonly kind: 'attach'; readonly expectedIncarnation: Incarnation; readonly masterAddress: string }
  /** Look only: whose server is this? With `isRequested` an operator asks, whose login may then be sent. */
  | { readonly kind: 'identify'; readonly isRequested: boolean }
  /**
   * Gives the identified process this replica's users. Unless it `keepsRole`, it is also fenced and prepared. On request the
   * keepers of `formerNames` are tried, too.
   */
  | {
      readonly kind: 'take';
      readonly expectedIncarnation: Incarnation;
      readonly keepsRole: boolean;
      readonly isRequested: boolean;
      readonly formerNames: readonly ReplicaRef[];
    }
  /** Hold back writes for at most `forMs` (planned moves); `resume` ends that. */
  | { readonly kind: 'pauseWrites'; readonly forMs: number }
  | { readonly kind: 'resumeWrites' }
  /**
   * Look only: is this server fit to be adopted? With `proveWritable` its file, unless it is prepared, is written as
   * the server runs, because nothing else tells whether it can be; nothing else is changed. With `readGrant` a
   * managed Redis server is only asked for its report, and for the version of the sync set whose producers it lets in.
   * With `carry` the server is aligned in memory first, because an operator has asked for that.
   */
  | {
      readonly kind: 'inspect';
      readonly proveWritable?: boolean;
      readonly readGrant?: true | undefined;
      /** The servers of its group, which it has to be able to follow. Older nodes ignore them. */
      readonly servers?: readonly DeclaredServer[] | undefined;
      readonly carry?: Carry | undefined;
    }
  /** Gives a managed server `carry` in memory, and reads its profile, with the settings `names` in it. */
  | {
      readonly kind: 'align';
      readonly expectedIncarnation: Incarnation;
      readonly carry: Carry | null;
      readonly names: readonly string[];
    }
  /**
   * Has the server of a running group the settings that its promise relies on? Wrong ones in memory are corrected. `master`:
   * what the master confirmed last; null for any other server. With `writeFile` a slave's file is written as it was when the
   * server was adopted. Refused when the server is another incarnation.
   */
  | {
      readonly kind: 'check';
      readonly expectedIncarnation: Incarnation;
      readonly master: { readonly members: readonly ReplicaId[]; readonly producer: ProducerGrant } | null;
      readonly writeFile: boolean;
      /** The alignment that its file lacks, and the settings of it that its memory lacks too. */
      readonly alignment?: { readonly id: string; readonly missed: SettingValues } | undefined;
    }
  /**
   * Put aside what an old master wrote on `lineage` beyond `cut`, where the epoch of `epoch` began, in a file of the node
   * that acts. It takes no write from then on. Bounded in bytes and time; refused when the server is another incarnation.
   */
  | {
      readonly kind: 'keepTail';
      readonly expectedIncarnation: Incarnation;
      readonly lineage: Lineage;
      readonly cut: bigint;
      readonly epoch: Epoch;
    }
  /** Give the server back as an ordinary one (group removed): grants gone, users of pollux gone. */
  | { readonly kind: 'release'; readonly order?: ReleaseOrder | undefined }
  | FileAction;

/** What preflight found on one server. */
export type Inspection = {
  readonly report: ServerReport;
  readonly version: string;
  readonly profile?: ServerProfile | undefined;
  /** Path of the server's configuration file; null when it was started without one. */
  readonly configFile: string | null;
  /** The file already boots it fenced and holds the standing users. */
  readonly prepared: boolean;
  /** For its release; only of a server that pollux has not changed yet. */
  readonly asFound?: ServerAsFound | undefined;
  readonly keys: bigint;
  readonly audience?: Audience | undefined;
  readonly persistence: 'none' | 'rdb' | 'aof' | 'both';
  readonly watchedBySentinel: boolean;
  /** Stable codes with a sentence each: why it can't be adopted. Empty when it is fit. */
  readonly problems: readonly { readonly code: string; readonly message: string }[];
  /** The same for what its operator should know, and what refuses nothing. */
  readonly warnings?: readonly { readonly code: string; readonly message: string }[] | undefined;
  /** What adopting it would change, a line each, in order. */
  readonly changes: readonly string[];
};

/** Something about a server that is not as it should be. */
export type Finding = {
  readonly what: string;
  readonly expected: string;
  readonly found: string;
  /** It is right again, in memory. */
  readonly mended: boolean;
  readonly advice: string;
};

export type ServerCheck = {
  readonly profile?: ServerProfile | undefined;
  readonly findings: readonly Finding[];
  /** Users outside the tier that may administrate: whether one of them is new is for the leader to say. */
  readonly administrators: readonly string[];
  /** The revision of the group's users that it was given before it was read; left out where that failed. */
  readonly usersRevision?: number | undefined;
  /** How many commands this process has refused with OOM. Nodes before 0.2.0 send none. */
  readonly outOfMemoryErrors?: number | undefined;
  /** How often this process was told to write its file. */
  readonly fileWrites: number;
  /** It was written by this look. */
  readonly fileWritten: boolean;
};

export type ControlOutcome =
  | MaintenanceOutcome
  | (FileOutcome & {
      readonly kind: 'done';
      readonly report: ServerReport | null;
      readonly syncSetVersion?: number | undefined;
      /** The settings that a promotion has changed. */
      readonly inherited?: SettingValues | undefined;
    })
  | { readonly kind: 'identified'; readonly identity: ServerIdentity }
  | { readonly kind: 'inspected'; readonly inspection: Inspection }
  | { readonly kind: 'profiled'; readonly profile: ServerProfile }
  | { readonly kind: 'checked'; readonly check: ServerCheck }
  | { readonly kind: 'tailKept'; readonly tail: KeptTail }
  /** `unreachable`: perhaps not even sent. `mismatch`: the server is not what was expected. `refused`: it answered with an error. */
  | {
      readonly kind: 'failed';
      /** The process that refused an inspection, where it said which it is. */
      readonly incarnation?: Incarnation | undefined;
      readonly reason: 'unreachable' | 'mismatch' | 'refused' | 'superseded';
      readonly detail: string;
    };

export type ControlRequest = {
  readonly steerId: number;
  readonly term: Term;
  /**
   * Number of the path to the server that the leader uses, counted in its term. A greater number cancels what is still under way
   * on earlier paths, however long a node or a network delays that.
   */
  readonly path: number;
  readonly target: ControlTarget;
  readonly action: ControlAction;
};

export type ControlResult = {
  readonly steerId: number;
  readonly term: Term;
  readonly ref: ReplicaRef;
  readonly outcome: ControlOutcome;
};
