/** Generates docs/reference/commands.md from the tree of commands that `pollux --help` shows. */
import { EventEmitter } from 'node:events';
import { isDeepStrictEqual } from 'node:util';
import type { Argument, Option } from 'commander';
import { EXIT } from '../../src/cli/outcome.ts';
import { type AnyCommand, defaultSubcommandOf } from '../../src/cli/register.ts';
import { COMPLETION_SETUP, wholeProgram } from '../../src/cli/run.ts';
import {
  spellingOf,
  visibleOptions,
  visibleSubcommands,
  visibleTree,
} from '../../src/cli/visible-commands.ts';

const EXIT_MEANINGS: Readonly<Record<keyof typeof EXIT, string>> = {
  done: 'The change was made, or the question was answered.',
  refused: 'The tier refused, a plan found problems, or a move did not end as requested.',
  usage: 'The command line, or a file that it names, is invalid. Nothing was changed.',
  unreachable: 'No node answered. Nothing was changed.',
  outcomeUnknown:
    'The outcome is unknown: the answer was lost, the wait timed out, a takeover broke off, or standard output could not be written. Check the state before you try again.',
  differs: 'Only with `--detailed-exitcode`: the tier differs from the file. Nothing was changed.',
};

const ENVIRONMENT = [
  ['`POLLUX_NODES`', 'URLs of nodes, separated by commas. Used when no `--node` is given.'],
  ['`POLLUX_TOKEN`', 'The token. Used when no `--token-file` is given.'],
  ['`POLLUX_TOKEN_FILE`', 'A file with the token. Used when neither of the two is given.'],
  ['`POLLUX_CA_FILE`', "The authority of the nodes' certificates. Used when no `--ca-file` is given."],
  ['`NO_COLOR`', 'Any non-empty value turns colours off.'],
];

const DURATIONS = `## Durations
A \`<duration>\` is a whole number and its unit, without a space: \`500ms\`, \`10s\`, \`2m\`, \`1h\`, \`7d\` or \`4w\`. Parts add up, as in \`1h30m\`.
Only \`--timeout\` and \`--time-fence\` also take a bare number, as seconds.`;

const SCRIPTS = `## Scripts
With \`--json\` a command writes exactly one JSON value to standard output: the tier's answer, or
\`{"error": {"code", "message", …}}\`. Only \`--help\` stays text. Progress goes to standard error. These commands add to the
tier's answer, most of them only while they wait for the end of what they started:

| command | value |
| --- | --- |
| \`group add\`, \`group take\` | \`{committed, group}\` |
| \`group adopt\` | \`{plans}\` with \`--plan\`, else \`{adopted}\`, with an entry for each master |
| \`group failover\`, \`group switchover\` | \`{started, record}\` |
| \`idc evacuate\`, \`idc return\` | \`{started, drill}\` |
| \`topic set --queues\`, \`topic move\`, \`group drain\` | \`{plans}\` |
| \`consumer-group pause\`, \`consumer-group resume\` | \`{committed, warnings}\` with \`--wait\` |
| \`consumer-group list\` | the answer, with \`undeclared\` and \`gaps\` |
| \`consumer-group adopt\` | \`{adopted, problems}\` |
| \`drill rotation\` | \`{started, report}\` |
| \`drill abort\` | \`{committed, report}\` |
| \`drill list\` | \`{drills, rotations}\` |

Ctrl-C and SIGTERM end the command, but abort nothing in the tier. A command that has requested a change first prints what
continues, and how to follow or abort it. With \`--json\` it also writes the error \`interrupted\`. A reader that closes the pipe
early, such as \`head\`, does not change the exit code.`;

const code = (text: string): string => `\`${text}\``;

/** Help is plain text, so whatever Markdown would interpret is escaped. */
const prose = (text: string): string => text.replace(/[*<[\\]/g, '\\$&');

const sentence = (text: string): string => `${prose(text.charAt(0).toUpperCase() + text.slice(1))}.`;

const table = (headings: readonly string[], rows: readonly (readonly string[])[]): string =>
  [headings, headings.map(() => '---'), ...rows]
    .map((cells) => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`)
    .join('\n');

const indented = (text: string): string => text.replace(/^(?=.)/gm, '    ');

function meaningOf({ description, argChoices, defaultValue, defaultValueDescription }: Argument | Option) {
  const shownDefault = defaultValueDescription ?? defaultValue;
  const details = [
    ...(argChoices === undefined ? [] : [`one of ${argChoices.map(code).join(', ')}`]),
    ...(shownDefault === undefined ? [] : [`default: ${code(String(shownDefault))}`]),
  ].join('; ');
  if (description === '' || details === '') return prose(description) + details;
  return `${prose(description)} (${details})`;
}

const optionRow = (option: Option): string[] => [
  code(option.flags),
  `${option.mandatory ? '**required:** ' : ''}${meaningOf(option)}`,
];

/** Descriptions of up to this length are repeated, because a link in their place would be no shorter. */
const REPEATED_CHARACTERS = 50;

/** The first of the commands that has this option with the same meaning and default. */
const firstWith = (option: Option, commands: readonly AnyCommand[]): AnyCommand | undefined =>
  commands.find((command) =>
    visibleOptions(command).some(
      (other) => other.flags === option.flags && isDeepStrictEqual(optionRow(other), optionRow(option)),
    ),
  );

/** Options that an earlier command has described share one row, which links to that command. */
function optionRows(command: AnyCommand, earlier: readonly AnyCommand[]): string[][] {
  const options = visibleOptions(command);
  const sources = options.map((option) => (option.mandatory ? undefined : firstWith(option, earlier)));
  const links = earlier
    .map((source) => ({ source, shared: options.filter((_, at) => sources[at] === source) }))
    .filter(({ shared }) => shared.map(meaningOf).join('').length > REPEATED_CHARACTERS);
  const own = options.filter((option) => !links.some(({ shared }) => shared.includes(option)));
  const linkRows = links.map(({ source, shared }) => [
    shared.map(({ flags }) => code(flags)).join(', '),
    `as for [${spellingOf(source)}](#${spellingOf(source).replaceAll(' ', '-')})`,
  ]);
  return [...own.map(optionRow), ...linkRows];
}

function termOf(argument: Argument): string {
  const name = `${argument.name()}${argument.variadic ? '...' : ''}`;
  return argument.required ? `<${name}>` : `[${name}]`;
}

/** The text that `addHelpText('after', …)` has added. Commander hands it out only through this event. */
function notesOf(command: AnyCommand): string {
  let notes = '';
  const write = (text: string): void => {
    notes += text;
  };
  if (command instanceof EventEmitter) command.emit('afterHelp', { error: false, command, write });
  return notes.trim();
}

function commandSection(command: AnyCommand, earlier: readonly AnyCommand[]): string {
  const spelling = spellingOf(command);
  const rows = [
    ...command.registeredArguments.map((argument) => [code(termOf(argument)), meaningOf(argument)]),
    ...optionRows(command, earlier),
  ].filter(([, meaning]) => meaning !== '');
  const options = visibleOptions(command).length === 0 ? [] : ['[options]'];
  const usage = [spelling, ...command.registeredArguments.map(termOf), ...options];
  const byDefault = defaultSubcommandOf(command);
  const notes = notesOf(command);
  return [
    `${command.parent?.parent === null ? '##' : '###'} ${spelling}\n${sentence(command.description())}`,
    ...(byDefault === undefined ? [] : [`Without a subcommand it runs ${code(byDefault.name())}.`]),
    ...(visibleSubcommands(command).length > 0 ? [] : [indented(usage.join(' '))]),
    ...(rows.length === 0 ? [] : [table(['argument or option', 'meaning'], rows)]),
    ...(notes === '' ? [] : [`\`\`\`text\n${notes}\n\`\`\``]),
  ].join('\n\n');
}

function overview(program: AnyCommand): string {
  const rows = visibleSubcommands(program).map((command) => [
    `[${command.name()}](#pollux-${command.name()})`,
    prose(command.description()),
  ]);
  return table(['command', 'purpose'], rows);
}

export async function commandsPage(): Promise<string> {
  const program = await wholeProgram();
  const commands = visibleTree(program).slice(1);
  const exitRows = Object.entries(EXIT_MEANINGS).map(([name, meaning]) => [
    String(Reflect.get(EXIT, name)),
    meaning,
  ]);
  const blocks = [
    '# Commands\nThis page is generated from the definitions of the commands. `pollux COMMAND --help` shows the same descriptions.',
    'Options that several commands share are described under the first of these commands, and the others link to it.',
    overview(program),
    `## Options of every command\n${table(['option', 'meaning'], visibleOptions(program).map(optionRow))}`,
    DURATIONS,
    `## Environment\n${table(['variable', 'meaning'], ENVIRONMENT)}`,
    'No option takes the token itself, because every user of a machine can read the command lines of its processes.',
    `## Exit codes\n${table(['code', 'meaning'], exitRows)}`,
    '`pollux status --check` has the exit codes of a monitoring plugin instead.',
    SCRIPTS,
    `## Shell completion\nAdd the line for your shell to the file that it names:\n\n${indented(COMPLETION_SETUP)}`,
    ...commands.map((command, at) => commandSection(command, commands.slice(0, at))),
  ];
  return `${blocks.join('\n\n')}\n`;
}
