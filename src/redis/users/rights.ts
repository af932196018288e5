/**
 * What the rules of a user allow, whatever their wording. Redis 7.0 lists rules that it computes anew, in an order that
 * changes with each start. Later servers list the rules as they were typed, and add flags of their own.
 */

import { createHash } from 'node:crypto';
import { HARMLESS_ADMIN_COMMANDS, MAY_NOT_REPLICATE, restrictedRules } from '../access-rules.ts';
import { COMMANDS_BY_RULE_NAME } from './command-categories.ts';

const DIGEST_CHARACTERS = 16;

/** Words that only some servers list, and that no application notices. */
const isNoise = (word: string): boolean => word === 'resetchannels' || word.endsWith('sanitize-payload');
const isCommandRule = (word: string): boolean => word.startsWith('+') || word.startsWith('-');

/** Splits rules into the user's own words and its selectors, each with its parentheses. */
function splitRules(rules: string): { readonly own: string[]; readonly selectors: string[] } {
  const [own = '', ...selectors] = rules.split(/ (?=\()/);
  return { own: own.split(' '), selectors };
}

/**
 * The names of the commands that the rules allow. A rule about a name that Redis 7.0 does not know, such as a
 * module's command, is included as it is, with its `+` or `-`.
 */
function allowedBy(words: readonly string[]): ReadonlySet<string> {
  const allowed = new Set<string>();
  const others = new Map<string, string>();
  for (const rule of words.filter(isCommandRule).map((word) => word.toLowerCase())) {
    const name = rule.slice(1);
    const commands = COMMANDS_BY_RULE_NAME.get(name);
    // `+@all` also allows the commands of modules and of later versions.
    if (commands === undefined || name === '@all') others.set(name, rule);
    for (const command of commands ?? []) {
      if (rule.startsWith('+')) allowed.add(command);
      else allowed.delete(command);
    }
  }
  for (const [name, rule] of others) {
    // `+select|0` adds nothing to `+select`.
    if (!allowed.has(name.replace(/\|.*/, ''))) allowed.add(rule);
  }
  return allowed;
}

/** The user's own rules, followed by the restrictions that pollux adds on a managed server. */
function restricted(name: string, own: readonly string[]): readonly string[] {
  if (name !== 'default') return [...own, ...MAY_NOT_REPLICATE];
  const allowed = allowedBy(own);
  const kept = HARMLESS_ADMIN_COMMANDS.filter((command) => allowed.has(command.join('|')));
  return [...own, ...restrictedRules(kept)];
}

const meaningOf = (words: readonly string[]): string =>
  [...words.filter((word) => !isCommandRule(word) && !isNoise(word)), ...allowedBy(words)].sort().join(' ');

/** A digest that is equal for users with the same effective rights on a managed server. */
export function digestRights(name: string, rules: string): string {
  const { own, selectors } = splitRules(rules);
  const ofSelectors = selectors.map((selector) => meaningOf(selector.slice(1, -1).split(' '))).sort();
  const meaning = [meaningOf(restricted(name, own)), ...ofSelectors].join('\n');
  return createHash('sha256').update(meaning).digest('base64url').slice(0, DIGEST_CHARACTERS);
}

/** The arguments of `ACL SETUSER` that give these rights. On a managed server they never allow replication. */
export function rightsArguments(name: string, rules: string, isManaged: boolean): readonly string[] {
  const { own, selectors } = splitRules(rules);
  return ['reset', ...(isManaged ? restricted(name, own) : own), ...selectors];
}
