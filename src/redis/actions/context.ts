/** What every action gets: the server, the settings, and the control connection of its term. */

import type { ServerReport } from '../../core/detection/evidence.ts';
import type { TailPort, TimerPort } from '../../core/node/ports.ts';
import type { GroupKey, Incarnation, ReplicaId } from '../../core/primitives/identifiers.ts';
import type { ProducerGrant } from '../../core/promotion/control.ts';
import {
  type AccountScope,
  closeOtherAccounts,
  derivePassword,
  isGrant,
  isReaderUser,
  producerRules,
  producerUser,
  replicationRules,
  replicationUser,
} from '../access-rules.ts';
import { type ClientEntry, killCommand, listClients } from '../client-list.ts';
import type { RedisCommand } from '../connections.ts';
import type { ControlConnection, ControlConnectionSettings, SessionTarget } from '../control-connection.ts';
import { type ActionStep, stop, taken } from '../outcome.ts';
import type { ReadStream } from '../replication-stream.ts';
import { producerPasswordRules } from '../users/renewal.ts';

export type Blackhole = { readonly host: string; readonly port: number };

export type DriverSettings = ControlConnectionSettings & {
  /**
   * The operator's own administrator, whose connections end when pollux prepares a server for management; null if
   * there is none.
   */
  readonly adminUsername: string | null;
  readonly applicationPassword: string | null;
  readonly blackhole: Blackhole;
};

export type ActionContext = {
  readonly group: GroupKey;
  readonly settings: DriverSettings;
  readonly target: SessionTarget;
  readonly replica: ReplicaId;
  readonly timers: TimerPort;
  /** Null on a node that does not store the unreplicated writes of old masters. */
  readonly tails: TailPort | null;
  readonly readStream: ReadStream;
  /** The control connection of this term. It is opened if there is none. */
  session(): Promise<ActionStep<ControlConnection>>;
};

export const blackholeAddress = ({ host, port }: Blackhole): string => `${host}:${port}`;

export const pause = (timers: TimerPort, delayMs: number): Promise<void> =>
  new Promise((resolve) => {
    timers.after(delayMs, resolve);
  });

/** The given report, provided that its run id is still the one that the leader expects. */
export function ofIncarnation(
  report: ActionStep<ServerReport>,
  expected: Incarnation,
): ActionStep<ServerReport> {
  if (!report.ok || report.value.incarnation === expected) return report;
  return stop('mismatch', 'otherIncarnation', `run id is ${report.value.incarnation}, expected ${expected}`);
}

export const expectIncarnation = async (
  session: ControlConnection,
  expected: Incarnation,
): Promise<ActionStep<ServerReport>> => ofIncarnation(await session.report(), expected);

/**
 * Runs a transaction and reads the server afterwards. Both are sent together, which saves a round trip. Commands of
 * one connection run in their order, so the report shows the state after the transaction.
 */
export async function transactAndReport(
  session: ControlConnection,
  commands: readonly RedisCommand[],
): Promise<ActionStep<ServerReport>> {
  const [ordered, report] = await Promise.all([session.transact(commands), session.report()]);
  return ordered.ok ? report : ordered;
}

/**
 * True for the replication, producer and reader users that a `grant` action replaces. An action without `producer`
 * goes to a slave, which keeps the users of its readers (outside replicas and backups).
 */
const isReplaced = (name: string, producer: ProducerGrant | null): boolean =>
  isGrant(name) && !(producer === null && isReaderUser(name));

/** The ACL commands that remove, and that create, the users that may replicate from a server or write to it. */
export type GrantChange = {
  readonly removals: readonly RedisCommand[];
  readonly additions: readonly RedisCommand[];
};

/**
 * Makes the replication users exactly those of `members` and the producers' users exactly `producer`. Nobody
 * else may replicate. Deleting a user resets its connections; setting an existing one keeps them.
 */
export function grantChange(
  { settings, target }: { readonly settings: DriverSettings; readonly target: AccountScope },
  users: readonly string[],
  members: readonly ReplicaId[],
  producer: ProducerGrant | null,
): GrantChange {
  const inbound = members.map(replicationUser);
  const writer = producer === null ? null : producerUser(producer.syncSetVersion);
  const stale = users.filter(
    (name) => isReplaced(name, producer) && !inbound.includes(name) && name !== writer,
  );
  return {
    removals: [...closeOtherAccounts(users), ...(stale.length === 0 ? [] : [['ACL', 'DELUSER', ...stale]])],
    additions: [
      ...inbound.map((name): RedisCommand => {
        const password = derivePassword(settings.steeringSecret, target, name);
        return ['ACL', 'SETUSER', name, ...replicationRules(password)];
      }),
      ...(writer === null
        ? []
        : [['ACL', 'SETUSER', writer, ...producerRules(producerPasswordRules({ settings, target }))]]),
    ],
  };
}

/** Reads the users back from the server, and fails unless its replication and producer users are the requested ones. */
export async function verifyGrants(
  session: ControlConnection,
  members: readonly ReplicaId[],
  producer: ProducerGrant | null,
): Promise<ActionStep<null>> {
  const users = await session.listUsers();
  if (!users.ok) return users;
  const wanted = members.map(replicationUser);
  if (producer !== null) wanted.push(producerUser(producer.syncSetVersion));
  const found = users.value.filter((name) => isReplaced(name, producer)).sort();
  const asked = [...new Set(wanted)].sort();
  return found.join(' ') === asked.join(' ')
    ? taken(null)
    : stop('mismatch', 'notVerified', `users are ${found.join(', ')}, expected ${asked.join(', ')}`);
}

/**
 * Returns the commands that disconnect unknown replicas, such as one that was attached by hand. A replica is known if
 * it logged in as one of `members`, or as a declared reader (an outside replica or a backup). To disconnect a reader,
 * pollux deletes its user instead.
 */
export function killingUnknown(
  replicas: readonly ClientEntry[],
  members: readonly ReplicaId[],
): readonly RedisCommand[] {
  const inbound = members.map(replicationUser);
  return replicas.filter(({ user }) => !inbound.includes(user) && !isReaderUser(user)).map(killCommand);
}

/** Lists the server's replicas, and returns the commands of {@link killingUnknown} for them. */
export async function killUnknownClients(
  session: ControlConnection,
  members: readonly ReplicaId[],
): Promise<ActionStep<readonly RedisCommand[]>> {
  const replicas = await listClients(session, 'replica');
  return replicas.ok ? taken(killingUnknown(replicas.value, members)) : replicas;
}
