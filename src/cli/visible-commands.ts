/** Reads what help shows out of a tree of commands, for shell completion and for the reference page. */

import type { Option } from 'commander';
import type { AnyCommand } from './register.ts';

export const visibleSubcommands = (command: AnyCommand): AnyCommand[] =>
  command.createHelp().visibleCommands(command);

/** The command's own options, without `--help` and without hidden options. */
export const visibleOptions = (command: AnyCommand): Option[] =>
  command.options.filter(({ hidden }) => !hidden);

/** `command` and all commands below it, in the order of the help. */
export const visibleTree = (command: AnyCommand): AnyCommand[] => [
  command,
  ...visibleSubcommands(command).flatMap(visibleTree),
];

/** The words that invoke a command, such as `pollux group show`. */
export const spellingOf = (command: AnyCommand): string =>
  command.parent === null ? command.name() : `${spellingOf(command.parent)} ${command.name()}`;
