/**
 * Every change of the replicated state, as one table. Time, ids and randomness are in the command, so that rules
 * are deterministic. Each subject declares its commands beside their rules, one row a command. A command's type,
 * its encoding and the notification that clients get follow from that row.
 */

import { z } from 'zod';
import { must } from '../primitives/assert.ts';
import type { GroupKey } from '../primitives/identifiers.ts';
import type { Result } from '../primitives/refusal.ts';
import { APPLICATION_COMMANDS } from './applications/commands.ts';
import { LANE_COMMANDS } from './applications/lanes.ts';
import { NOTIFICATION_COMMANDS } from './applications/notification-commands.ts';
import { ORPHAN_COMMANDS } from './applications/orphan-rules.ts';
import { REQUEST_COMMANDS } from './applications/request-commands.ts';
import { SERVICE_HOST_COMMANDS } from './applications/service-hosts.ts';
import { TRANSACTION_COMMANDS } from './applications/transaction.ts';
import { type Announced, checkLevels } from './command-rule.ts';
import { RETIRED_COMMANDS } from './earlier/retired-commands.ts';
import { ACCESS_COMMANDS } from './groups/access.ts';
import { ACCOUNTS_COMMANDS } from './groups/accounts.ts';
import { DECLARATION_COMMANDS } from './groups/declare.ts';
import { FAILOVER_COMMANDS } from './groups/failover.ts';
import { OBSERVATION_COMMANDS } from './groups/observe.ts';
import { READER_COMMANDS } from './groups/readers.ts';
import { RELEASE_COMMANDS } from './groups/releases.ts';
import { NOTE_ADDRESSES } from './groups/resolved-addresses.ts';
import { RESTART_COMMANDS } from './groups/restarts.ts';
import { SERVER_CHANGE_COMMANDS } from './groups/server-changes.ts';
import { SERVER_NOTES_COMMANDS } from './groups/server-notes.ts';
import { SYNC_SET_COMMANDS } from './groups/sync-set.ts';
import { UNKNOWN_SERVER_COMMANDS } from './groups/unknown-servers.ts';
import { USER_COMMANDS } from './groups/users.ts';
import { BROKER_SET_COMMANDS } from './rocketmq/broker-set-command.ts';
import { ROTATION_COMMANDS } from './rotations/rotations.ts';
import { SCHEDULE_COMMANDS } from './rotations/schedules.ts';
import { DRILL_COMMANDS } from './site-moves/drills.ts';
import type { MutableMetadata } from './state.ts';
import type { Replicated } from './state-parts.ts';
import { CONSUMER_GROUP_COMMANDS } from './tier/consumer-groups.ts';
import { EXTERNAL_CLUSTER_COMMANDS } from './tier/external-clusters.ts';
import { HISTORY_COMMANDS } from './tier/history-commands.ts';
import { LEFT_CLUSTER_COMMANDS } from './tier/left-clusters.ts';
import { MEMBER_COMMANDS } from './tier/members.ts';
import { RESTORE_COMMANDS } from './tier/restore.ts';
import { STOP_COMMANDS } from './tier/stops.ts';
import { SUCCESSION_COMMANDS } from './tier/succession.ts';
import { TIER_COMMANDS } from './tier/tier.ts';
import { TOKEN_COMMANDS } from './tier/tokens.ts';
import { QUEUE_CHANGE_COMMANDS } from './tier/topic-changes.ts';
import { TOPIC_COMMANDS } from './tier/topics.ts';
import { UPGRADE_COMMANDS } from './tier/upgrade.ts';

const [first, ...others] = [
  ...TIER_COMMANDS,
  ...MEMBER_COMMANDS,
  ...TOKEN_COMMANDS,
  ...DECLARATION_COMMANDS,
  ...RELEASE_COMMANDS,
  ...FAILOVER_COMMANDS,
  ...RESTART_COMMANDS,
  ...OBSERVATION_COMMANDS,
  ...READER_COMMANDS,
  ...SYNC_SET_COMMANDS,
  ...SERVER_CHANGE_COMMANDS,
  ...USER_COMMANDS,
  ...SERVER_NOTES_COMMANDS,
  ...ACCOUNTS_COMMANDS,
  ...ACCESS_COMMANDS,
  NOTE_ADDRESSES,
  ...UNKNOWN_SERVER_COMMANDS,
  ...HISTORY_COMMANDS,
  ...STOP_COMMANDS,
  ...TOPIC_COMMANDS,
  ...QUEUE_CHANGE_COMMANDS,
  ...LEFT_CLUSTER_COMMANDS,
  ...CONSUMER_GROUP_COMMANDS,
  ...APPLICATION_COMMANDS,
  ...EXTERNAL_CLUSTER_COMMANDS,
  ...LANE_COMMANDS,
  ...ORPHAN_COMMANDS,
  ...SERVICE_HOST_COMMANDS,
  ...NOTIFICATION_COMMANDS,
  ...REQUEST_COMMANDS,
  ...TRANSACTION_COMMANDS,
  ...DRILL_COMMANDS,
  ...ROTATION_COMMANDS,
  ...SCHEDULE_COMMANDS,
  ...RESTORE_COMMANDS,
  ...SUCCESSION_COMMANDS,
  ...BROKER_SET_COMMANDS,
  ...UPGRADE_COMMANDS,
  ...RETIRED_COMMANDS,
] as const;

export const commandSchema = z.discriminatedUnion('type', [
  first.schema,
  ...others.map(({ schema }) => schema),
]);

export type Command = Replicated<typeof commandSchema>;
export type CommandType = Command['type'];

/** A row with its command type erased, for look-up. It is only ever called with commands of its own type. */
type Row = {
  apply(store: MutableMetadata, command: Command): Result<null>;
  readonly announces: Announced;
  readonly isOfGroup: boolean;
  readonly levels: Parameters<typeof checkLevels>[1];
};

const ROWS: ReadonlyMap<string, Row> = new Map(
  [first, ...others].map((row) => [row.schema.shape.type.value, row]),
);

const rowOf = (type: CommandType): Row => must(ROWS.get(type), `${type} is no command`);

/** Applies the command by the rule of its type. Nodes call `StateBudget.apply`, which adds the budget and the rollback. */
export const applyRule = (store: MutableMetadata, command: Command): Result<null> =>
  rowOf(command.type).apply(store, command);

/** Checks that the tier's feature level allows the command. */
export function checkLevel(command: Command, featureLevel: number): Result<null> {
  for (const part of command.type === 'application.transaction' ? command.commands : []) {
    const checked = checkLevel(part, featureLevel);
    if (!checked.ok) return checked;
  }
  return checkLevels(command, rowOf(command.type).levels, featureLevel);
}

export const announcedBy = (type: CommandType): Announced => rowOf(type).announces;

/** The broker group that the command changes; null for one that changes none, or several. */
export const groupOf = (command: Command): GroupKey | null =>
  rowOf(command.type).isOfGroup && 'key' in command ? (command.key as GroupKey) : null;
