/** Reads what help shows out of a tree of commands, for shell completion and for the reference page. */
import type { Command, Option } from 'commander';

export const visibleSubcommands = (command: Command): Command[] =>
  command.createHelp().visibleCommands(command);

/** The command's own options, without `--help` and without former names. */
export const visibleOptions = (command: Command): Option[] => command.options.filter(({ hidden }) => !hidden);

/** `command` and all commands below it, in the order of the help. */
export const visibleTree = (command: Command): Command[] => [
  command,
  ...visibleSubcommands(command).flatMap(visibleTree),
];

/** The words that invoke a command, such as `pollux group show`. */
export const spellingOf = (command: Command): string =>
  command.parent === null ? command.name() : `${spellingOf(command.parent)} ${command.name()}`;
