/**
 * Works out which commands an ACL user gets back when pollux stops managing its server (a release). Redis 7.0
 * rewords a user's rules after every change, so rules are compared by the commands that they allow.
 */
import {
  type AccessEntry,
  DANGEROUS_TO_REPLICATION,
  HARMLESS_ADMIN_COMMANDS,
  MAY_NOT_REPLICATE,
  restrictedRules,
} from './access-rules.ts';
import type { ControlConnection } from './control-connection.ts';
import { type ActionStep, taken } from './outcome.ts';

/** Rules such as `+@all` and `-config|set`. The last one that covers a command decides. */
export type CommandRules = readonly string[];

/** The commands of each ACL category, such as `@admin`. */
export type Categories = ReadonlyMap<string, ReadonlySet<string>>;

const subjectOf = (rule: string): string => rule.slice(1);
const parentOf = (command: string): string => command.split('|')[0] ?? command;

const REPLICATION_COMMANDS = MAY_NOT_REPLICATE.map(subjectOf);
const REPLICATION_CATEGORIES: Categories = new Map(
  ['@admin', '@slow', '@dangerous'].map((name) => [name, new Set(REPLICATION_COMMANDS)]),
);

/** The user's `+` and `-` rules, without its selectors (the rules in parentheses), which pollux never changes. */
export function commandRulesOf({ rules }: AccessEntry): CommandRules {
  const selector = rules.findIndex((rule) => rule.startsWith('('));
  return rules.slice(0, selector < 0 ? rules.length : selector).filter((rule) => /^[+-]/.test(rule));
}

function allows(rules: CommandRules, command: string, categories: Categories): boolean {
  const names = ['@all', command, parentOf(command)];
  const covers = (subject: string): boolean =>
    names.includes(subject) || categories.get(subject)?.has(command) === true;
  return rules.findLast((rule) => covers(subjectOf(rule)))?.startsWith('+') === true;
}

export const mayReplicate = (rules: CommandRules): boolean =>
  ['psync', 'replconf'].every((command) => allows(rules, command, REPLICATION_CATEGORIES));

/** True if the rules allow a replication command, or forbid one by name as pollux does. */
export const concernReplication = (rules: CommandRules): boolean =>
  REPLICATION_COMMANDS.some(
    (command) => rules.includes(`-${command}`) || allows(rules, command, REPLICATION_CATEGORIES),
  );

/** Reads the categories that the rules name. It always reads `@fast` and `@slow`, which together list every command. */
export async function readCategories(
  session: ControlConnection,
  rules: CommandRules,
): Promise<ActionStep<Categories>> {
  const named = rules.map(subjectOf).filter((subject) => subject.startsWith('@') && subject !== '@all');
  const asked = [...new Set(['@fast', '@slow', '@admin', ...named])].map(
    async (name) => [name, await session.askForStrings(['ACL', 'CAT', name.slice(1)])] as const,
  );
  const categories = new Map<string, ReadonlySet<string>>();
  for (const [name, commands] of await Promise.all(asked)) {
    // The category no longer exists if the module that defined it was unloaded.
    if (!commands.ok && /unknown category/i.test(commands.detail)) continue;
    if (!commands.ok) return commands;
    categories.set(name, new Set(commands.value));
  }
  return taken(categories);
}

/** All commands in which the rules can differ. `@all` stands for those of modules, which no category lists. */
function commandsFor(rules: CommandRules, categories: Categories): readonly string[] {
  const listed = [...categories.values()].flatMap((commands) => [...commands]);
  const parents = new Set(listed.filter((command) => command.includes('|')).map(parentOf));
  const named = rules.map(subjectOf).filter((subject) => !subject.startsWith('@'));
  return [...new Set(['@all', ...listed, ...named])].filter((command) => !parents.has(command));
}

const allowTheSame = (one: CommandRules, other: CommandRules, categories: Categories): boolean =>
  commandsFor([...one, ...other], categories).every(
    (command) => allows(one, command, categories) === allows(other, command, categories),
  );

const harmlessAmong = (rules: CommandRules, categories: Categories) =>
  HARMLESS_ADMIN_COMMANDS.filter((command) => allows(rules, command.join('|'), categories));

/** The rules that the user has after pollux has restricted it. */
const asManaged = (name: string, rules: CommandRules, categories: Categories): CommandRules => [
  ...rules,
  ...(name === 'default' ? restrictedRules(harmlessAmong(rules, categories)) : MAY_NOT_REPLICATE),
];

function fromRecord(
  name: string,
  now: CommandRules,
  found: CommandRules,
  categories: Categories,
): CommandRules {
  const managed = asManaged(name, found, categories);
  if (allowTheSame(now, managed, categories)) return found;
  // The operator has changed the user since adoption. Keep that change, and add only what pollux removed.
  const administrative = [...(categories.get('@admin') ?? [])];
  const administrates = (rules: CommandRules): boolean =>
    administrative.some((command) => allows(rules, command, categories));
  const wasDemoted = administrates(managed) && !administrates(now);
  if (wasDemoted) return now;
  const missing = commandsFor(found, categories).filter(
    (command) =>
      allows(found, command, categories) &&
      !allows(managed, command, categories) &&
      !allows(now, command, categories),
  );
  return [...now, ...missing.map((command) => `+${command}`)];
}

/**
 * Guesses the original rules of `default`. pollux leaves it the harmless administrative commands only if it
 * had them before, so these are the only hint that it was an administrator.
 */
function defaultWithoutRecord(now: CommandRules, categories: Categories): CommandRules {
  if (harmlessAmong(now, categories).length < HARMLESS_ADMIN_COMMANDS.length) return now;
  if (allowTheSame(now, asManaged('default', ['+@all'], categories), categories)) return ['+@all'];
  return [...now, ...DANGEROUS_TO_REPLICATION.map((rule) => `+${subjectOf(rule)}`)];
}

/**
 * The rules after a release for a user whose original rules were not recorded. It lifts pollux's ban on replication
 * only where that adds no privilege: the user may run `ACL SETUSER` anyway, or its other rules do not allow
 * replication.
 */
function otherWithoutRecord(now: CommandRules, categories: Categories): CommandRules {
  const unrestricted = now.filter((rule) => !MAY_NOT_REPLICATE.includes(rule));
  const isSafe = allows(now, 'acl|setuser', categories) || !concernReplication(unrestricted);
  return isSafe ? unrestricted : now;
}

/** The user's rules for commands after a release. `found` is null if none were recorded. */
export function rulesGivenBack(
  user: AccessEntry,
  found: CommandRules | null,
  categories: Categories,
): CommandRules {
  const now = commandRulesOf(user);
  if (found !== null) return fromRecord(user.name, now, found, categories);
  return user.name === 'default'
    ? defaultWithoutRecord(now, categories)
    : otherWithoutRecord(now, categories);
}
