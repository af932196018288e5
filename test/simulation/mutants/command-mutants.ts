/** Mistakes about servers that restart with a command renamed. */
import type { Mutant } from './mutant.ts';

export const COMMAND_MUTANTS: readonly Mutant[] = [
  {
    name: 'let-in-a-server-that-lacks-a-command',
    file: 'src/redis/needed-commands.ts',
    find: 'if (lacking.length === 0) return outcome;',
    replace: 'if (lacking.length >= 0) return outcome;',
    profile: 'renamed-commands',
    scenario: 'server-restarts-without-psync',
  },
];
