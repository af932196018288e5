/** How a command joins the command line: it declares its arguments and options, and a body that returns an outcome. */
import type { Command, CommandUnknownOpts, OptionValues } from 'commander';
import type { AdminClient, AdminClientOptions } from '../sdk/admin-client.ts';
import type { Ask } from './ask.ts';
import type { Interruption } from './interruption.ts';
import type { Outcome } from './outcome.ts';
import type { CliIo, Confirm, Paint, ProgressDisplay } from './terminal.ts';

export type Invocation = {
  readonly ask: Ask;
  /** For requests whose failure the command handles itself. */
  readonly client: AdminClient;
  /** The client's options, for commands that make their own requests, such as streamed downloads. */
  readonly connection: AdminClientOptions;
  readonly cluster: string;
  /** Whether the command line has `--cluster`. */
  readonly isClusterNamed?: boolean;
  readonly environment: CliIo['env'];
  readonly recoverNode?: CliIo['recoverNode'];
  readonly stopSignal?: CliIo['stopSignal'];
  /** For commands that connect with the SDK. */
  readonly caFile?: string | undefined;
  readonly paint: Paint;
  readonly progress: ProgressDisplay;
  /** Prints a line before the command ends, and returns false once nobody reads the output. Null under `--json`. */
  readonly printLine: ((line: string) => boolean) | null;
  readonly confirm: Confirm | null;
  readonly interruption: Pick<Interruption, 'say' | 'during'>;
};

/** A command whose arguments and options do not matter to the code at hand. */
export type AnyCommand = CommandUnknownOpts;

export type CommandLine<Positionals, Options> = {
  /** The parsed arguments, in the order of their declaration. One such as `[names...]` is an array. */
  readonly positionals: Positionals;
  /** The parsed options of this command. An option that was not given and has no default is absent. */
  readonly options: Options;
};

/** Gives `command` its body. The compiler infers the types of its line from the calls of `argument` and `option`. */
export type Register = <Positionals extends unknown[], Options extends OptionValues>(
  command: Command<Positionals, Options>,
  body: (invocation: Invocation, line: CommandLine<Positionals, Options>) => Promise<Outcome>,
) => AnyCommand;

/** The parsed options of the command that a function declares, such as `OptionsOf<typeof withOwner>`. */
export type OptionsOf<Declare extends (...given: never[]) => AnyCommand> = ReturnType<
  ReturnType<Declare>['opts']
>;

/**
 * Applies a function that adds shared options, such as `withOwner`, to a command that has arguments or options
 * already. A plain call does the same at run time, but such a function is typed for an empty command.
 */
export function extend<Positionals extends unknown[], Own extends OptionValues, Added extends OptionValues>(
  command: Command<Positionals, Own>,
  addOptions: (command: Command) => Command<[], Added>,
): Command<Positionals, Own & Added> {
  addOptions(command as AnyCommand as Command);
  return command as AnyCommand as Command<Positionals, Own & Added>;
}

/** Declares a subcommand, and gives it its body. */
export type Subcommand = (register: Register) => AnyCommand;

/** Completes a command that `command-tree.ts` has named: with arguments, options and a body, or with subcommands. */
export type Complete = (command: Command, register: Register) => void;

export const subcommands =
  (...all: readonly Subcommand[]): Complete =>
  (command, register) => {
    for (const one of all) {
      const subcommand = one(register);
      // A command that only groups others is not registered. Without the program's settings it would end the process by itself.
      if (subcommand.commands.length > 0) subcommand.copyInheritedSettings(command);
      command.addCommand(subcommand);
    }
  };

const DEFAULT_SUBCOMMANDS = new WeakMap<AnyCommand, AnyCommand>();

/** Adds the subcommand that runs when none is named. Commander keeps that private, and completion needs to know it. */
export function addDefaultSubcommand(command: AnyCommand, subcommand: AnyCommand): void {
  command.addCommand(subcommand, { isDefault: true });
  DEFAULT_SUBCOMMANDS.set(command, subcommand);
}

export const defaultSubcommandOf = (command: AnyCommand): AnyCommand | undefined =>
  DEFAULT_SUBCOMMANDS.get(command);
