/**
 * What a command is, and what all commands share. A command changes only its own client's session, and submits any
 * other change to the node.
 */

import type { AuditedAction } from '../../core/access/audit.ts';
import type { NodeApi } from '../../core/node/node-api.ts';
import type { ClockPort } from '../../core/node/ports.ts';
import type { TokenBarrier } from '../../core/node/token-barrier.ts';
import { must } from '../../core/primitives/assert.ts';
import type { Refusal } from '../../core/primitives/refusal.ts';
import type { BrokerGroup } from '../../core/state/state.ts';
import type { RequestRates } from '../../net/inbound/rates.ts';
import type { GroupDirectory } from '../group-directory.ts';
import type { HeldReplies } from '../held-replies.ts';
import type { SentinelListenerOptions, SentinelListenerPorts, ServerSightings } from '../ports.ts';
import { error, type SentinelReply } from '../reply.ts';
import type { SentinelSession, SentinelUser, UserRegistry } from '../users.ts';

/** What all commands share. */
export type SentinelListenerView = {
  readonly options: SentinelListenerOptions;
  readonly nodeApi: NodeApi;
  readonly clock: ClockPort;
  /** Reads the slaves of a master that is not declared yet, for SENTINEL MONITOR. */
  readonly sentinels: SentinelListenerPorts['sentinels'];
  readonly idcOfAddress: SentinelListenerPorts['idcOfAddress'];
  readonly users: UserRegistry;
  readonly tokenBarrier: TokenBarrier;
  readonly rates: RequestRates;
  readonly directory: GroupDirectory;
  readonly sightings: ServerSightings;
  readonly held: HeldReplies;
  /** Builds the replies about all groups one at a time; see `sharedJobs`. */
  readonly share: (key: string, build: () => Promise<SentinelReply>) => Promise<SentinelReply>;
  readonly startedMs: number;
  /** Counters since the listener started, shown by INFO. */
  readonly totals: {
    connections: number;
    rejected: number;
    commands: number;
    errors: number;
    bytesIn: number;
    bytesOut: number;
  };
  /** The monotonic time until which CLIENT PAUSE delays commands. */
  readonly pause: { untilMs: number };
  readonly mostConnections: () => number;
  /** The sessions of all connected clients. */
  readonly sessions: () => Iterable<SentinelSession>;
  /** Ends another client's connection. */
  readonly end: (session: SentinelSession) => void;
  readonly onRefusedLogin: (session: SentinelSession, why: string) => void;
  readonly audit: (session: SentinelSession, what: AuditedAction) => void;
};

export type SentinelCall = {
  readonly listener: SentinelListenerView;
  readonly session: SentinelSession;
  /** The calling user. Without a login only commands that need no permission may be called. */
  readonly user: SentinelUser;
  /** The words behind the name of the command and of its subcommand. */
  readonly words: readonly string[];
};

export type SentinelCommand = {
  /** In lower case; `sentinel|master` for a subcommand. */
  readonly name: string;
  /** The minimum and maximum number of arguments after the command's name. */
  readonly words: readonly [least: number, most: number];
  /** True for the few commands that a subscribed RESP2 client may call. */
  readonly whileSubscribed?: true;
  readonly run: (call: SentinelCall) => SentinelReply | Promise<SentinelReply>;
};

export const MANY = Number.POSITIVE_INFINITY;

export const wrongNumber = (command: string): SentinelReply =>
  error(`ERR wrong number of arguments for '${command}' command`);

export const NO_PERMISSION = error(
  'NOPERM this changes something; send AUTH <operator token> first, with a token of the role operator or admin, or run redis-cli with REDISCLI_AUTH set to one',
);

/** The author of a change. */
export const operatorOf = ({ user }: Pick<SentinelCall, 'user'>): string =>
  must(user.operator, 'the permission was checked');

/**
 * Clients react to `LOADING` by asking another Sentinel. Answering from stale state instead could lead them
 * to a deposed master.
 */
export const NOT_CURRENT = error('LOADING this node cannot confirm that it is current; ask another one');

/** Returns the reply, and has the connection closed once the reply is written. */
export function sendAway({ session }: SentinelCall, reply: SentinelReply): SentinelReply {
  session.isEnding = true;
  return reply;
}

/**
 * Wraps a command that needs the other nodes: it is refused unless this node can confirm that its state is up to
 * date.
 */
export const whileCurrent =
  (run: SentinelCommand['run']): SentinelCommand['run'] =>
  (call) =>
    call.listener.nodeApi.isCurrent() ? run(call) : sendAway(call, NOT_CURRENT);

export const unknownSubcommand = (command: string, name: string): SentinelReply =>
  error(`ERR unknown subcommand '${name.slice(0, 128)}'. Try ${command} HELP.`);

/** A refusal of the node as an error line. Its stable code is the second word. */
export const refusedBy = ({ code, message }: Refusal): SentinelReply => error(`ERR ${code}: ${message}`);

export const NO_SUCH_MASTER = error('ERR No such master with that name');

/** The group that the first word names, if this user may see it. */
export const namedGroup = ({ listener, user, words: [name = ''] }: SentinelCall): BrokerGroup | null =>
  listener.directory.find(listener.nodeApi.state(), user, name);

/** The Redis version that clients are told. This listener was compared with the Sentinel of that version. */
export const SERVER_VERSION = '7.0.15';
