/**
 * The version of pollux's accounts on each Redis server, which determines the logins that may be sent to its
 * address. Version 1 has the same passwords on all servers. Version 2 has separate passwords for each server,
 * and lets the keeper (pollux's ACL admin user) probe.
 *
 * Invariant: once the version of a server's file is committed, no older password is sent there, whatever answers.
 */

import { z } from 'zod';
import type { ReplicaId } from '../../primitives/identifiers.ts';
import { accepted, type Result } from '../../primitives/refusal.ts';
import { groupCommandRule } from '../command-rule.ts';
import { sharedAccounts } from '../earlier/rules.ts';
import { findReplica, isAwaySinceRestore, isBeingRestored } from '../queries.ts';
import {
  accountsVersionSchema,
  type BrokerGroup,
  type MetadataState,
  type MutableMetadata,
  type Replica,
} from '../state.ts';
import { groupKeySchema, type Replicated, replicaIdSchema } from '../state-parts.ts';
import { findRecord } from '../tier/history.ts';
import { rankOf } from '../tier/succession.ts';
import { predecessorsSchema, tierRankSchema } from '../tier/succession-state.ts';
import type { GroupAccess } from './access-state.ts';
import type { UsersIn } from './as-found.ts';
import { refuseUnknownReplica, requireGroup } from './group-changes.ts';
import { usersInOf } from './releases.ts';
import { currentIpOf } from './resolved-addresses.ts';
import type { UserRecord } from './user-record.ts';

export type AccountsVersion = Replicated<typeof accountsVersionSchema>;
export const SHARED_ACCOUNTS = 1;
export const OWN_ACCOUNTS = 2;

/**
 * For this long after `group add`, the adoption may use the operator's login. The `group add` command waits half as
 * long.
 */
export const ADOPTION_REQUEST_MS = 120_000;

/**
 * The pollux tier that controls the server. `claim` says why it may take over a server that carries the identity of
 * another tier, provided that tier is gone.
 */
export const controllingTierSchema = z.object({
  id: z.string(),
  claim: z.enum(['adoption', 'restore']).nullable(),
  /** Set for the servers of a restored group. `wasAway`: see {@link isAwaySinceRestore}. */
  succession: z
    .object({ rank: tierRankSchema, predecessors: predecessorsSchema, wasAway: z.boolean() })
    .optional(),
});
export type ControllingTier = Replicated<typeof controllingTierSchema>;

type Upstream = {
  readonly replica: ReplicaId;
  readonly address: string;
  /** The IP address behind the host name. Slaves may still follow it, but are given it only while it `isCurrent`. */
  readonly resolved?: { readonly ip: string; readonly isCurrent: boolean } | undefined;
};

function asUpstream(server: Replica): Upstream {
  const upstream = { replica: server.id, address: server.endpoints.replication };
  if (server.resolved === undefined) return upstream;
  return { ...upstream, resolved: { ip: server.resolved.ip, isCurrent: currentIpOf(server) !== null } };
}

/** What a driver has to know to log in at one server. */
export type ServerAccounts = {
  /** The version of pollux's accounts that the server should have. */
  readonly version: AccountsVersion;
  /** The version of the accounts in the server's configuration file, which it has again after a restart. */
  readonly fileVersion: AccountsVersion;
  /** The operator's ACL users, as recorded for the server's group. */
  readonly users?: UserRecord | undefined;
  /** Where the operator's users are declared. Left out for a server that pollux does not manage. */
  readonly usersIn?: UsersIn | 'unknown' | undefined;
  /** The time until which the operator's own login may be sent to the server. Null outside of an adoption. */
  readonly requestedUntilWallMs: number | null;
  /** The servers that this server may replicate from. It uses a different password at each. */
  readonly upstreams: readonly Upstream[];
  /** Whether a raised `maxclients` is recorded by a marker ACL user. It is left out for a server that pollux does not manage. */
  readonly marksRoom?: boolean | undefined;
  /** The pollux tier that controls the server. Left out until the tier is founded. */
  readonly tier?: ControllingTier | undefined;
  /** The group's own login and TLS settings. */
  readonly access?: GroupAccess | undefined;
  /** Tells a node of 0.6.0 that carries out the action that it may create an administrator. */
  readonly keepsAdministrator?: boolean | undefined;
};

export const fileVersionOf = (replica: Replica): AccountsVersion =>
  replica.accountsVersion ?? SHARED_ACCOUNTS;

/** The state of a server at the start of its adoption, which writes the current version of accounts to its file. */
export function beingAdopted(state: MetadataState, replica: Omit<Replica, 'incarnation'>): Replica {
  return {
    ...replica,
    incarnation: null,
    ...(sharedAccounts(state) ? {} : { accountsVersion: OWN_ACCOUNTS }),
  };
}

function requestedUntil(state: MetadataState, { phase, restored }: BrokerGroup): number | null {
  // A restored group's servers are already prepared, and their addresses may belong to other servers by now.
  // So the operator's login is not sent.
  if (restored !== undefined) return null;
  if (phase.kind !== 'fencing' || phase.reason !== 'adoption') return null;
  const began = findRecord(state, phase.recordId)?.steps[0];
  return began === undefined ? null : began.wallMs + ADOPTION_REQUEST_MS;
}

/** Whether the group's adoption is still fencing, so that its servers may lack pollux's users and settings. */
export const isBeingAdopted = ({ master, phase, restored }: BrokerGroup): boolean =>
  master === null && phase.kind === 'fencing' && restored === undefined;

function tierOf(
  state: MetadataState,
  group: BrokerGroup | null,
  replica: Replica | null,
): Pick<ServerAccounts, 'tier'> {
  const rank = rankOf(state);
  if (rank === null) return {};
  const { id } = rank;
  if (group?.restored === undefined || replica === null)
    return { tier: { id, claim: group !== null && isBeingAdopted(group) ? 'adoption' : null } };
  const { predecessors } = state;
  const succession = { rank, predecessors, wasAway: isAwaySinceRestore(group, replica) };
  const claim = isBeingRestored(group) ? 'restore' : null;
  return { tier: { id, claim, ...(predecessors.length > 0 && { succession }) } };
}

/** The data that a driver needs to log in at a server. `group` is null for a server that is not declared. */
export function accountsOf(state: MetadataState, group: BrokerGroup | null, id: ReplicaId): ServerAccounts {
  const replica = group === null || group.watchOnly ? null : findReplica(group, id);
  const logins = {
    ...(group?.access && { access: group.access }),
    keepsAdministrator: true,
  };
  if (group === null || replica === null)
    return {
      version: OWN_ACCOUNTS,
      fileVersion: OWN_ACCOUNTS,
      requestedUntilWallMs: null,
      upstreams: [],
      ...tierOf(state, null, null),
      ...logins,
    };
  return {
    version: OWN_ACCOUNTS,
    fileVersion: fileVersionOf(replica),
    ...(group.users === undefined ? {} : { users: group.users }),
    usersIn: usersInOf(group, id),
    marksRoom: true,
    requestedUntilWallMs: requestedUntil(state, group),
    upstreams: group.replicas.map(asUpstream),
    ...tierOf(state, group, replica),
    ...logins,
  };
}

/** The servers whose files still hold older accounts than the tier uses. */
export const withOlderFiles = (group: BrokerGroup): readonly Replica[] =>
  group.kind !== 'redis' || group.watchOnly
    ? []
    : group.replicas.filter((replica) => fileVersionOf(replica) < OWN_ACCOUNTS);

/** Records that a server's configuration file now has this version of accounts. Accepted even during a failover. */
const noteAccountsSchema = z.strictObject({
  type: z.literal('group.noteAccounts'),
  key: groupKeySchema,
  replica: replicaIdSchema,
  version: accountsVersionSchema,
});

function noteAccounts(store: MutableMetadata, command: Replicated<typeof noteAccountsSchema>): Result<null> {
  const found = requireGroup(store, command.key);
  if (!found.ok) return found;
  const group = found.value;
  const noted = findReplica(group, command.replica);
  if (noted === null) return refuseUnknownReplica(group, command.replica, 'replica');
  if (command.version <= fileVersionOf(noted)) return accepted(null);
  const replicas = group.replicas.map((one) =>
    one === noted ? { ...one, accountsVersion: command.version } : one,
  );
  store.groups.set(group.key, { ...group, replicas });
  return accepted(null);
}

export const ACCOUNTS_COMMANDS = [groupCommandRule(noteAccountsSchema, noteAccounts, 'nothing')] as const;
