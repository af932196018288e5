/** The options of `pollux serve`. `src/main` adds its action, because the command line never imports the server. */
import { Command } from 'commander';

export const serveCommand = (): Command =>
  new Command('serve')
    .description('run one node of the tier')
    .requiredOption(
      '--config <file>',
      'configuration file of this node (see docs/reference/configuration.md)',
    )
    .option('--rejoin', 'rejoin the tier with an empty data directory, after the old one was lost; use once')
    .option('--check', 'check the configuration on this machine, and exit without starting')
    .option(
      '--keep-steering-secret',
      'accept a weak steeringSecret when creating a new tier, to keep the secret of a former one; use once',
    )
    .option('--auto-declare', 'allow undeclared consumer groups (for development)');
