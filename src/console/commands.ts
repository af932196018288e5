/** The `pollux` command lines that the page shows. A shell gives each value to the command exactly as it was typed. */
import type { AlertAnswer } from '../contract/alerts.ts';
import { DEFAULT_CLUSTER } from '../core/primitives/command-line.ts';

export const shellWord = (text: string): string =>
  /^[\w@%+:,./-][\w@%+=:,./-]*$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;

/** An option that is false, empty or undefined is left out. One that is true has no value. */
type Options = Readonly<Record<string, string | number | boolean | undefined>>;

export function commandLine(verb: string, names: readonly string[] = [], options: Options = {}): string {
  const flags = Object.entries(options).flatMap(([option, value]) => {
    if (value === undefined || value === false || value === '') return [];
    if (option === 'cluster' && value === DEFAULT_CLUSTER) return [];
    if (value === true) return [`--${option}`];
    const text = String(value);
    return [`--${option}${text.startsWith('-') ? '=' : ' '}${shellWord(text)}`];
  });
  const words = names.map(shellWord);
  // A name may begin with a hyphen, and would be taken for an option.
  const rest = names.some((name) => name.startsWith('-')) ? [...flags, '--', ...words] : [...words, ...flags];
  return ['pollux', verb, ...rest].join(' ');
}

/** As the command line reads a duration. */
export function durationWord(durationMs: number): string {
  const units = [
    [86_400_000, 'd'],
    [3_600_000, 'h'],
    [60_000, 'm'],
    [1_000, 's'],
  ] as const;
  const [sizeMs, unit] = units.find(([one]) => durationMs >= one && durationMs % one === 0) ?? [1, 'ms'];
  return `${durationMs / sizeMs}${unit}`;
}

const WORD = String.raw`[\w%|@:=/#+-]+(?:\.[\w%|@:=/#+-]+)*`;
const NOUNS = 'group|replica|reader|broker-set|topic|consumer-group|history|drill|password|token|backlog';
const VERBS =
  'failover|switchover|acknowledge|stop-automatic|evacuate|return|status|tail|serve|upgrade(?: finish)?';
const VALUED = 'to|group|idc|cluster|on-shortage|policy|replica|from|epoch';

/**
 * The commands that a sentence of the tier names. Many stand in it without quotes, so a command ends at the first word
 * that is no option, no placeholder and no name. A name is one of `names`, or has a digit or a hyphen.
 */
export function commandsIn(text: string, names: readonly string[]): string[] {
  const known = names.map((name) => name.replace(/[^\w]/g, '\\$&'));
  const name = ['[A-Z]{2,}', String.raw`(?=[\w.]*[\d-])${WORD}`, ...known].join('|');
  const argument = `(?:--(?:${VALUED}) ${WORD}|--[a-z-]+|${name})(?![\\w-])`;
  const bare = `pollux (?:(?:${NOUNS}) [a-z-]+|${VERBS})(?![\\w-])(?: ${argument})*`;
  const found = [...text.matchAll(new RegExp(`\`(pollux [^\`]+)\`|${bare}`, 'g'))];
  // The sentence may quote what somebody has typed. Whatever a shell would act on is quoted.
  return [...new Set(found.map(([all, quoted = all]) => quoted.split(' ').map(shellWord).join(' ')))];
}

/** The commands that an alert names, or else the one that tells more. */
export function commandsOfAlert(alert: AlertAnswer, isBrokerSet: boolean): string[] {
  const named = commandsIn(alert.message, [alert.group]);
  if (named.length > 0) return named;
  if (alert.node !== undefined) return [commandLine('status')];
  if (isBrokerSet) return [commandLine('broker-set show', [alert.group])];
  return [commandLine('group show', [alert.group], { cluster: alert.cluster })];
}
