/** What a node does at a group's servers and Sentinels by itself, on an operator's request and without the leader. */

import type { ServerTest } from '../../contract/backup.ts';
import type { GroupKey, Incarnation } from '../primitives/identifiers.ts';
import type { Result } from '../primitives/refusal.ts';
import type { ControlTarget } from '../promotion/control.ts';
import type { FenceLifted } from '../state/groups/access.ts';
import type { GroupAccess } from '../state/groups/access-state.ts';
import type { FromSentinels } from '../state/groups/from-sentinels.ts';
import type { BrokerGroup } from '../state/state.ts';
import type { SentinelPort } from './sentinel-port.ts';

/** The time fence as it was found: `min-replicas-to-write`, and the slaves that count for it. */
export type FenceFound = { readonly minimumSlaves: number; readonly goodSlaves: number };

export type TakeoverTest = Pick<ServerTest, 'result' | 'detail'>;

export type ServerPort = {
  /** A Sentinel client that uses this login at the servers, and these TLS settings at servers and Sentinels. */
  sentinelsOf(group: GroupKey, access: GroupAccess | undefined): SentinelPort;
  /** Why these PEM texts cannot be used for TLS; null if they can. */
  flawOfTls(files: { readonly ca?: string; readonly cert?: string; readonly key?: string }): string | null;
  /** The run id of the process that accepts the logins of this server at the target's address. */
  identify(target: ControlTarget & { readonly watchOnly: boolean }): Promise<Result<Incarnation>>;
  /** Makes a Sentinel monitor the master of a released group. Returns the settings that it refused. */
  monitor(
    group: BrokerGroup,
    sentinel: FromSentinels['sentinels'][number],
  ): Promise<Result<readonly string[]>>;
  /** Reads the time fence of a master that still runs as `incarnation`, and with `isApplied` turns it off. */
  liftTimeFence(
    target: ControlTarget,
    incarnation: Incarnation,
    isApplied: boolean,
  ): Promise<Result<FenceFound>>;
  /** Tests whether a restore could take the server over with this node's secrets. It leaves the server as it is. */
  testTakeover(target: ControlTarget): Promise<TakeoverTest>;
  /** Keeps the command on this node's disk, and proposes it once there is a leader. */
  recordLater(command: FenceLifted): Promise<Result<null>>;
};
