/** The options of `pollux serve`, `pollux gateway` and `pollux dev`. `src/main` adds their actions, because the command line imports no server. */

import { Command, Option } from 'commander';
import type { ConnectionOptions } from './connection.ts';
import { APPLICATIONS_HEADING } from './help.ts';
import { readCount } from './option-values.ts';

export const serveCommand = () =>
  new Command('serve')
    .description('run one node of the tier')
    .requiredOption(
      '--config <file>',
      'the configuration file of this node (see docs/reference/configuration.md)',
    )
    .option(
      '--rejoin',
      'rejoin the tier with an empty data directory, after the old directory was lost; give this option for one start only',
    )
    .option('--check', 'check the configuration on this machine, and exit without starting')
    .option(
      '--keep-steering-secret',
      'accept a weak redis.steeringSecret for a new tier, so that it can keep the secret of a former tier; give this option only at the first start',
    )
    .option('--auto-declare', 'allow undeclared consumer groups (for development)')
    .addOption(
      new Option(
        '--dev',
        'treat every caller as an admin; this works only in a child process of `pollux dev`',
      ).hideHelp(),
    );

export const BROKERS_FILE_HELP =
  "a JSON file with the SDK's options for connecting to the brokers: password, tls, kafka and rocketmq";

type GlobalOptions = ConnectionOptions & { readonly cluster: string };

export const gatewayCommand = () =>
  new Command<[], Record<never, never>, GlobalOptions>('gateway')
    .helpGroup(APPLICATIONS_HEADING)
    .description('run an HTTP gateway, through which programs in any language send and consume messages')
    .option('--listen <host:port>', 'the address to listen on', '127.0.0.1:7480')
    .option(
      '--advertise <host:port>',
      'the address at which other gateways reach this gateway (default: the address of --listen)',
    )
    .option(
      '--idc <name>',
      "the IDC in which this gateway runs (default: POLLUX_IDC, or else the IDC of the gateway's address)",
    )
    .option(
      '--certificate-file <file>',
      'serve TLS with the certificate in this file; the gateway reloads the file when it is renewed',
    )
    .option('--key-file <file>', 'the file with the private key for --certificate-file')
    .option('--brokers-file <file>', BROKERS_FILE_HELP);

export const devCommand = () =>
  new Command('dev')
    .helpGroup(APPLICATIONS_HEADING)
    .description(
      'run three nodes, Redis in two IDCs, a gateway and the console on this machine, without tokens',
    )
    .argument(
      '[files...]',
      'the YAML files of applications to apply; each file is applied again whenever you save it',
    )
    .option('--data <folder>', 'keep the data in this folder (default: a temporary one)')
    .option(
      '--port <number>',
      'the HTTP port of the first node; all other listeners use ports up to 80 above it',
      readCount(1_024),
      7_400,
    );
