/** What pollux changes in commander's help, and adds to it. Texts that commander does not wrap fit into 80 columns. */
import { Help } from 'commander';
import { AUDIENCES, type HelpAudience } from './audiences.ts';
import { EXIT } from './outcome.ts';
import type { AnyCommand } from './register.ts';

/** `dev` and `gateway` are declared outside the tree of commands, and join this section of it. */
export const APPLICATIONS_HEADING = 'Applications:';

const DEFAULT_COLUMNS = 80;
const LIST_INDENT = '    ';

/** Joins the spellings with commas, and breaks lines only between them. */
function listLines(spellings: readonly string[], columns: number): string[] {
  const lines: string[] = [];
  for (const [at, spelling] of spellings.entries()) {
    const item = at < spellings.length - 1 ? `${spelling},` : spelling;
    const last = lines.at(-1);
    if (last === undefined || last.length + 1 + item.length > columns) lines.push(LIST_INDENT + item);
    else lines[lines.length - 1] = `${last} ${item}`;
  }
  return lines;
}

function firstCommandsText(columns: number): string {
  const lines = AUDIENCES.flatMap(({ name, title, commands }) => [
    `  ${title} ('pollux help ${name}'):`,
    ...listLines(
      commands.map(([spelling]) => spelling),
      columns,
    ),
  ]);
  return ['Start with the dozen commands for your work:', ...lines].join('\n');
}

function audienceText({ title, startPage, commands }: HelpAudience): string {
  const width = Math.max(...commands.map(([spelling]) => spelling.length));
  return [
    `${title}. These commands do most of your work:`,
    '',
    ...commands.map(([spelling, purpose]) => `  pollux ${spelling.padEnd(width)}  ${purpose}`),
    '',
    "Add --help to a command to see its options. 'pollux --help' lists all commands.",
    `To try pollux on one machine, follow ${startPage}.`,
    '',
  ].join('\n');
}

/** Adds the pages that `pollux help redis` and its like print. To commander, each of them is a hidden command. */
export function addAudiencePages(program: AnyCommand): void {
  for (const audience of AUDIENCES)
    program
      .command(audience.name, { hidden: true })
      .configureHelp({ formatHelp: () => audienceText(audience) });
}

export const isAudiencePage = (command: AnyCommand): boolean =>
  command.parent?.parent === null && AUDIENCES.some(({ name }) => name === command.name());

const standard = new Help();

/** The help omits the `help` command. */
export const HELP = {
  commandDescription(this: Help, command: AnyCommand): string {
    if (command.parent !== null) return command.description();
    return `${command.description()}\n\n${firstCommandsText(this.helpWidth ?? DEFAULT_COLUMNS)}`;
  },
  subcommandTerm: (command: AnyCommand) => standard.subcommandTerm(command).replace(' [options]', ''),
  visibleCommands: (command: AnyCommand) =>
    standard.visibleCommands(command).filter((one) => one.name() !== 'help'),
};

/** A terminal shows only the end of a long help, so its last lines lead to the short pages again. */
export const PROGRAM_NOTES = `
Exit codes:
  ${EXIT.done} done, ${EXIT.refused} refused by the tier, ${EXIT.usage} wrong usage, ${EXIT.unreachable} no node answered,
  ${EXIT.outcomeUnknown} outcome unknown, ${EXIT.differs} the tier differs from the file (--detailed-exitcode).

Environment:
  POLLUX_NODES (URLs, separated by commas), POLLUX_TOKEN or POLLUX_TOKEN_FILE,
  POLLUX_CA_FILE, NO_COLOR.

To see only the commands for your work, run one of these:
${AUDIENCES.map(({ name }) => `    pollux help ${name}`).join('\n')}`;

export const GLOBAL_OPTIONS_NOTE = `
Every command also takes --node, --token-file, --ca-file, --cluster, --timeout
and --json; 'pollux --help' explains them.`;
