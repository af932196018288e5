/**
 * Combines the commands of one `pollux apply` into one log entry, which takes effect as a whole or not at all. The last
 * approval of a request is in the same entry as the requested changes, so no crash and no election can come between the
 * two.
 */
import { z } from 'zod';
import { must } from '../../primitives/assert.ts';
import { accepted, type Result } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import { BROKER_SET_COMMANDS } from '../rocketmq/broker-set-command.ts';
import type { MutableMetadata } from '../state.ts';
import type { Replicated } from '../state-parts.ts';
import { CONSUMER_GROUP_COMMANDS } from '../tier/consumer-groups.ts';
import { QUEUE_CHANGE_COMMANDS } from '../tier/topic-changes.ts';
import { TOPIC_COMMANDS } from '../tier/topics.ts';
import { APPLICATION_COMMANDS } from './commands.ts';
import { REQUEST_COMMANDS } from './request-commands.ts';

/**
 * The command types that a transaction may contain. The coordinator is told only of the transaction, and not of the
 * commands inside it. So a leader feature that reacts to one of these types has to look into transactions too.
 */
const APPLY_COMMAND_TYPES = [
  'request.decide',
  'application.set',
  'topic.add',
  'topic.set',
  'topic.remove',
  'queueChange.begin',
  'rocketmqTopic.add',
  'rocketmqTopic.set',
  'rocketmqTopic.remove',
  'rocketmqQueueChange.begin',
  'naming.setTopicNear',
  'consumerGroup.add',
  'consumerGroup.set',
  'consumerGroup.remove',
] as const;

const ROWS = [
  ...REQUEST_COMMANDS,
  ...APPLICATION_COMMANDS,
  ...TOPIC_COMMANDS,
  ...QUEUE_CHANGE_COMMANDS,
  ...BROKER_SET_COMMANDS,
  ...CONSUMER_GROUP_COMMANDS,
] as const;

export type ApplyCommand = Extract<
  Replicated<(typeof ROWS)[number]['schema']>,
  { readonly type: (typeof APPLY_COMMAND_TYPES)[number] }
>;

/**
 * A command's schema and rule, with the command's type erased as in `command.ts`. The erasure is safe, because `apply`
 * is only called with commands of the schema's type.
 */
type Row = {
  readonly schema: z.ZodObject;
  apply(store: MutableMetadata, command: Replicated<(typeof ROWS)[number]['schema']>): Result<null>;
};

const ROWS_BY_TYPE: ReadonlyMap<string, Row> = new Map(ROWS.map((row) => [row.schema.shape.type.value, row]));
const rowOf = (type: ApplyCommand['type']): Row => must(ROWS_BY_TYPE.get(type), `${type} is no command`);

const [firstType, ...otherTypes] = APPLY_COMMAND_TYPES;
const applyCommandSchema: z.ZodType = z.discriminatedUnion('type', [
  rowOf(firstType).schema,
  ...otherTypes.map((type) => rowOf(type).schema),
]);

const transactionSchema = z.strictObject({
  type: z.literal('application.transaction'),
  commands: z.array(applyCommandSchema as z.ZodType<ApplyCommand>),
  /** Set by a restore, which has to bring back the backup's declarations even if their names collide at a broker. */
  allowsCollisions: z.literal(true).optional(),
});

export const isApplyCommand = (command: { readonly type: string }): command is ApplyCommand =>
  APPLY_COMMAND_TYPES.some((type) => type === command.type);

/** Stops at the first refusal. `StateBudget`, which keeps the journal, then rolls back the commands before it. */
function transact(store: MutableMetadata, { commands }: Replicated<typeof transactionSchema>): Result<null> {
  for (const command of commands) {
    const result = rowOf(command.type).apply(store, command);
    if (!result.ok) return result;
  }
  return accepted(null);
}

export const TRANSACTION_COMMANDS = [commandRule(transactionSchema, transact, 'routes')] as const;
