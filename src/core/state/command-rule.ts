/**
 * A row of the table of commands: a command's schema, the rule that applies it, and what clients are told of
 * the change. Each row is declared next to its rule, and `command.ts` collects them.
 */
import type { z } from 'zod';
import type { GroupKey } from '../primitives/identifiers.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import type { MutableMetadata } from './state.ts';
import type { Replicated } from './state-parts.ts';

type CommandSchema = z.ZodObject<{ readonly type: z.ZodLiteral<string> }, z.core.$strict>;
type GroupCommandSchema = CommandSchema & z.ZodType<{ readonly key: GroupKey }>;

/**
 * What clients are notified of after a command. `phase`: the phase of its group changed, and so did routes.
 * `routes`: the routes or the list of groups changed. RocketMQ's routes are not covered here; they have their
 * own revision, `brokersRevision`.
 */
export type Announced = 'phase' | 'routes' | 'nothing';

/**
 * The feature level from which a command may be proposed, and the level of each field that was added later,
 * by its path, such as `topic.retention`. Only what the previous release does not know has an entry.
 */
type Levels<Field extends string = string> = {
  readonly command?: number;
  readonly fields?: { readonly [Path in Field | `${Field}.${string}`]?: number };
};

type CommandRule<Schema extends CommandSchema = CommandSchema> = {
  readonly schema: Schema;
  /** Checks everything first and then sets everything, so that a refusal changes nothing. */
  apply(store: MutableMetadata, command: Replicated<Schema>): Result<null>;
  readonly announces: Announced;
  /** True if the command changes the broker group that its `key` names. */
  readonly isOfGroup: boolean;
  readonly levels: Levels;
};

type LevelsOf<Schema extends CommandSchema> = Levels<keyof z.output<Schema> & string>;

export const commandRule = <const Schema extends CommandSchema>(
  schema: Schema,
  apply: CommandRule<Schema>['apply'],
  announces: Announced,
  levels: LevelsOf<Schema> = {},
): CommandRule<Schema> => ({ schema, apply, announces, isOfGroup: false, levels });

export const groupCommandRule = <const Schema extends GroupCommandSchema>(
  schema: Schema,
  apply: CommandRule<Schema>['apply'],
  announces: Announced,
  levels: LevelsOf<Schema> = {},
): CommandRule<Schema> => ({ schema, apply, announces, isOfGroup: true, levels });

/** Whether the value has the field at `path`. For a list, whether any item has it. */
function hasField(value: unknown, path: readonly string[]): boolean {
  const [step, ...rest] = path;
  if (step === undefined) return value !== undefined;
  if (Array.isArray(value)) return value.some((member) => hasField(member, path));
  return typeof value === 'object' && value !== null && hasField(Reflect.get(value, step), rest);
}

/** Refuses a command that a node of an older release could not decode, because that node would exit. */
export function checkLevels(
  command: { readonly type: string },
  { command: ofCommand = 0, fields = {} }: Levels,
  featureLevel: number,
): Result<null> {
  const tooNew = Object.entries(fields).find(
    ([field, level = 0]) => level > featureLevel && hasField(command, field.split('.')),
  );
  if (ofCommand <= featureLevel && tooNew === undefined) return accepted(null);
  const [field] = tooNew ?? [];
  const what = ofCommand > featureLevel || field === undefined ? command.type : `${field} of ${command.type}`;
  return refused(
    'upgradeUnfinished',
    `The tier does not use ${what} before its upgrade is finished: run \`pollux tier upgrade finish\`, then try again.`,
    field === undefined ? {} : { field },
  );
}
