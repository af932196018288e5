/**
 * Names a mistyped subcommand of a command that also runs by itself, as in `pollux tier upgrade finsh`. Commander takes
 * that word for a surplus argument, and says only how many arguments it expected.
 */
import type { CommandUnknownOpts } from 'commander';

export function refuseUnknownSubcommands(command: CommandUnknownOpts): void {
  for (const subcommand of command.commands) refuseUnknownSubcommands(subcommand);
  if (command.commands.length === 0 || command.registeredArguments.length > 0) return;
  command.allowExcessArguments().hook('preAction', (_parent, running) => {
    const [word] = command.args;
    if (running !== command || word === undefined) return;
    const known = command.createHelp().visibleCommands(command);
    const names = known.map((subcommand) => subcommand.name()).join(', ');
    command.error(`error: unknown command '${word}'. '${command.name()}' has these subcommands: ${names}`, {
      code: 'commander.unknownCommand',
    });
  });
}
