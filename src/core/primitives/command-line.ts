/**
 * The command lines that operators are shown to copy. Names come from brokers and applications, so every printed command
 * is made here, and a shell hands each value to the command exactly as it was given.
 */

/** The cluster that is meant where none is named. */
export const DEFAULT_CLUSTER = 'default';

/**
 * Quotes a value for the shell if necessary. Double quotes are preferred, because messages enclose whole commands
 * in single quotes, and inner single quotes would cancel those for somebody who copies them too.
 */
export function shellWord(text: string): string {
  if (/^[\w@%+:,./-][\w@%+=:,./-]*$/.test(text)) return text;
  return /["$`\\!]/.test(text) ? `'${text.replaceAll("'", `'\\''`)}'` : `"${text}"`;
}

type OptionValue = string | number | boolean | undefined;

/** An option that is false, empty or undefined is left out. One that is true has no value, and a list repeats it. */
export type CommandOptions = Readonly<Record<string, OptionValue | readonly string[]>>;

function optionWords(option: string, value: OptionValue): string[] {
  if (value === undefined || value === false || value === '') return [];
  if (option === 'cluster' && value === DEFAULT_CLUSTER) return [];
  if (value === true) return [`--${option}`];
  const text = String(value);
  return [`--${option}${text.startsWith('-') ? '=' : ' '}${shellWord(text)}`];
}

/** Options alone, for advice such as "try again with --from FILE". */
export const optionsText = (options: CommandOptions): string =>
  Object.entries(options)
    .flatMap(([option, values]) => [values].flat().flatMap((value) => optionWords(option, value)))
    .join(' ');

/**
 * Builds a `pollux` command line. `verb` is constant text, such as `group show`. Everything that varies belongs
 * into `names` or `options`.
 */
export function commandLine(
  verb: string,
  names: readonly string[] = [],
  options: CommandOptions = {},
): string {
  const flags = optionsText(options);
  const words = names.map(shellWord);
  // A name may begin with a hyphen, and would be taken for an option.
  const rest = names.some((name) => name.startsWith('-')) ? [flags, '--', ...words] : [...words, flags];
  return ['pollux', verb, ...rest].filter((part) => part !== '').join(' ');
}

/** The command for a group, topic or consumer group of any cluster. Strings of `rest` are further names. */
export function commandFor(
  { name, cluster }: { readonly name: string; readonly cluster: string },
  verb: string,
  ...rest: readonly (string | CommandOptions)[]
): string {
  const names = rest.filter((part) => typeof part === 'string');
  const options: CommandOptions = Object.assign({}, ...rest.filter((part) => typeof part !== 'string'));
  return commandLine(verb, [name, ...names], { ...options, cluster });
}
