/** How a command joins the command line: it declares its arguments and options, and a body that returns an outcome. */
import type { Command } from 'commander';
import type { AdminClient, AdminClientOptions } from '../sdk/admin-client.ts';
import type { Ask } from './ask.ts';
import type { Interruption } from './interruption.ts';
import type { Outcome } from './outcome.ts';
import type { CliIo, Confirm, Paint, Progress } from './terminal.ts';

export type Invocation = {
  readonly ask: Ask;
  /** For requests whose failure the command handles itself. */
  readonly client: AdminClient;
  /** The client's options, for commands that make their own requests, such as streamed downloads. */
  readonly connection: AdminClientOptions;
  readonly cluster: string;
  readonly environment: CliIo['env'];
  readonly recoverNode?: CliIo['recoverNode'];
  readonly paint: Paint;
  readonly progress: Progress;
  readonly confirm: Confirm | null;
  readonly interruption: Pick<Interruption, 'say' | 'during'>;
};

export type CommandLine<Options = unknown> = {
  /** Positional arguments; commander has made sure that the required ones are there. */
  readonly positionals: readonly string[];
  /** The parsed options of this command. An option that was not given and has no default is absent. */
  readonly options: Options;
};

/** Gives `command` its body. `Options` is the type of its parsed options, which the compiler cannot check. */
export type Register = <Options extends object>(
  command: Command,
  body: (invocation: Invocation, line: CommandLine<Options>) => Promise<Outcome>,
) => Command;

/** Completes a command that `command-tree.ts` has named: with arguments, options and a body, or with subcommands. */
export type Complete = (command: Command, register: Register) => void;

export const subcommands =
  (...all: readonly ((register: Register) => Command)[]): Complete =>
  (command, register) => {
    for (const one of all) command.addCommand(one(register));
  };

const DEFAULT_SUBCOMMANDS = new WeakMap<Command, Command>();

/** Adds the subcommand that runs when none is named. Commander keeps that private, and completion needs to know it. */
export function addDefaultSubcommand(command: Command, subcommand: Command): void {
  command.addCommand(subcommand, { isDefault: true });
  DEFAULT_SUBCOMMANDS.set(command, subcommand);
}

export const defaultSubcommandOf = (command: Command): Command | undefined =>
  DEFAULT_SUBCOMMANDS.get(command);
