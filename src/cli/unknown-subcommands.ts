/**
 * Names a mistyped subcommand of a command that also runs without one, as in `pollux tier upgrade finsh`. Commander takes
 * that word for a surplus argument, and says only how many arguments it expected.
 */
import type { CommandUnknownOpts } from 'commander';
import { defaultSubcommandOf } from './register.ts';

export function refuseUnknownSubcommands(command: CommandUnknownOpts): void {
  for (const subcommand of command.commands) refuseUnknownSubcommands(subcommand);
  if (command.commands.length === 0 || command.registeredArguments.length > 0) return;
  command.allowExcessArguments().hook('preAction', (_parent, running) => {
    const [word] = command.args;
    if (running === command && word !== undefined) refuse(command, word);
  });
  // A default subcommand that takes an argument gets the word as that argument.
  if (defaultSubcommandOf(command)?.registeredArguments.length !== 0) return;
  command.hook('preSubcommand', (_parent, chosen) => {
    const [word] = command.args;
    if (word === undefined || word.startsWith('-')) return;
    if (word !== chosen.name()) refuse(command, word);
  });
}

function refuse(command: CommandUnknownOpts, word: string): never {
  const known = command.createHelp().visibleCommands(command);
  const names = known.map((subcommand) => subcommand.name()).join(', ');
  return command.error(
    `error: unknown command '${word}'. '${command.name()}' has these subcommands: ${names}`,
    {
      code: 'commander.unknownCommand',
    },
  );
}
