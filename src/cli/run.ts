/**
 * The `pollux` command without its process: arguments and I/O go in, an exit code comes out. Under `--json`
 * exactly one JSON value is written to stdout, whatever happens, errors included.
 */

import { Argument, Command, CommanderError, Option } from 'commander';
import { DEFAULT_CLUSTER } from '../core/primitives/command-line.ts';
import { exactDuration } from '../core/primitives/quantities.ts';
import { askThrough, outcomeOf } from './ask.ts';
import { addCommands } from './command-tree.ts';
import { connectionOf } from './connection.ts';
import { readTimeout } from './duration-options.ts';
import { addAudiencePages, GLOBAL_OPTIONS_NOTE, HELP, isAudiencePage, PROGRAM_NOTES } from './help.ts';
import { InterruptibleClient, Interruption } from './interruption.ts';
import { collect, readNodeUrl } from './option-values.ts';
import { done, EXIT, failed, type Outcome } from './outcome.ts';
import type { AnyCommand, Register } from './register.ts';
import { devCommand, gatewayCommand, serveCommand } from './serve-command.ts';
import type { CliIo } from './terminal.ts';
import { confirmOn, forScreen, oneLine, paintFor, progressOn } from './terminal.ts';
import { refuseUnknownSubcommands } from './unknown-subcommands.ts';

const DEFAULT_TIMEOUT_MS = 15_000;

/**
 * Runs one command line (`process.argv.slice(2)`), and resolves with its exit code. Only a bug makes it reject.
 *
 * `extraCommands` are commands that do not talk to the tier, such as `serve`; they set `process.exitCode` themselves,
 * and their code is handed back.
 */
export async function runCli(
  argv: readonly string[],
  world: CliIo,
  extraCommands: readonly AnyCommand[] = [],
): Promise<number> {
  const io = { ...world, stdout: screened(world.stdout), stderr: screened(world.stderr) };
  const ended: { outcome: Outcome | null } = { outcome: null };
  const json = argv.slice(0, argv.includes('--') ? argv.indexOf('--') : undefined).includes('--json');
  const program = programFor(io, json);
  const end = (outcome: Outcome): void => {
    ended.outcome = outcome;
  };
  await addCommands(program, (word) => argv.includes(word), registerOn(program, world, end));
  addOfflineCommands(program, [...extraCommands, completionCommand(end)]);
  // Without the word `help`, a mistyped `pollux applications` has to stay an unknown command.
  if (argv.includes('help')) addAudiencePages(program);
  refuseUnknownSubcommands(program);
  try {
    await program.parseAsync([...argv], { from: 'user' });
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    if (error.exitCode === 0) return EXIT.done;
    // Commander prints the help as an error when a required subcommand is missing.
    const message = error.code === 'commander.help' ? 'a subcommand is missing' : error.message;
    if (json) io.stdout.write(`${JSON.stringify(failed('usage', message).json)}\n`);
    // Commander has written its own errors already; ours come from within an action.
    if (error.code.startsWith('pollux.')) io.stderr.write(`pollux: ${oneLine(error.message)}\n`);
    return error.code.startsWith('commander.') ? EXIT.usage : error.exitCode;
  }
  if (ended.outcome === null) return Number(process.exitCode ?? EXIT.done);
  print(io, ended.outcome, json);
  return ended.outcome.exit;
}

/** Escapes control characters in all output. The escapes are valid JSON, so `--json` values are unchanged. */
const screened = (stream: CliIo['stdout']): CliIo['stdout'] => ({
  write: (text) => stream.write(forScreen(text)),
});

function print(io: CliIo, outcome: Outcome, json: boolean): void {
  if (json) {
    io.stdout.write(`${JSON.stringify(outcome.json)}\n`);
    return;
  }
  if (outcome.shown !== undefined) io.stdout.write(`${outcome.shown.trimEnd()}\n`);
  const hasSucceeded = outcome.exit === EXIT.done || outcome.exit === EXIT.differs;
  const stream = hasSucceeded ? io.stdout : io.stderr;
  if (outcome.text !== '') stream.write(`${outcome.text.trimEnd()}\n`);
}

const programFor = (io: Pick<CliIo, 'stdout' | 'stderr' | 'version'>, json: boolean) =>
  new Command('pollux')
    .description('Name server and failover controller for Redis and RocketMQ across two datacentres (IDCs)')
    .version(
      json ? JSON.stringify({ version: io.version }) : io.version,
      '--version',
      'print the version of this program',
    )
    .option(
      '--node <url>',
      'the URL of a pollux node, repeatable (default: POLLUX_NODES, else http://127.0.0.1:7400)',
      collect(readNodeUrl),
    )
    .option(
      '--token-file <file>',
      'the file with your access token (default: POLLUX_TOKEN or POLLUX_TOKEN_FILE)',
    )
    .option(
      '--ca-file <file>',
      "the file with the CA certificate that verifies the nodes' certificates (default: POLLUX_CA_FILE)",
    )
    .option('--cluster <name>', 'the cluster that the named groups and topics belong to', DEFAULT_CLUSTER)
    .addOption(
      new Option('--timeout <duration>', "how long to wait for each node's answer")
        .argParser(readTimeout)
        .default(DEFAULT_TIMEOUT_MS, exactDuration(DEFAULT_TIMEOUT_MS)),
    )
    .option('--json', 'print exactly one JSON value, for scripts')
    .exitOverride()
    .configureOutput({ writeOut: (text) => io.stdout.write(text), writeErr: (text) => io.stderr.write(text) })
    .configureHelp(HELP)
    .showHelpAfterError('(add --help to see the usage)')
    .addHelpText('after', PROGRAM_NOTES)
    .addHelpText('afterAll', ({ command }) =>
      command.parent === null || isAudiencePage(command) ? '' : GLOBAL_OPTIONS_NOTE,
    );

type Program = ReturnType<typeof programFor>;

const interruptionOn = (io: CliIo, json: boolean): Interruption =>
  new Interruption((messageNow) =>
    io.onInterrupt?.(() => {
      const message = messageNow();
      for (const line of `pollux: interrupted: ${message}`.split('\n')) progressOn(io).note(line);
      if (json)
        io.stdout.write(forScreen(`${JSON.stringify({ error: { code: 'interrupted', message } })}\n`));
    }),
  );

/**
 * Returns the function that gives a command its action: connect to the nodes, run the body, and hand the outcome to
 * `end`.
 */
const registerOn =
  (program: Program, io: CliIo, end: (outcome: Outcome) => void): Register =>
  (command, body) =>
    command.copyInheritedSettings(program).action(async () => {
      const options = program.opts();
      const connection = connectionOf(io, options);
      const interruption = interruptionOn(io, options.json === true);
      const client = new InterruptibleClient(connection, interruption);
      const progress = progressOn(io);
      const invocation = {
        ask: askThrough(client, progress),
        client,
        interruption,
        connection,
        cluster: options.cluster,
        isClusterNamed: program.getOptionValueSource('cluster') === 'cli',
        environment: io.env,
        recoverNode: io.recoverNode,
        stopSignal: io.stopSignal,
        caFile: options.caFile ?? io.env['POLLUX_CA_FILE'],
        paint: paintFor(io.isTTY && options.json !== true && (io.env['NO_COLOR'] ?? '') === ''),
        progress,
        printLine:
          options.json === true
            ? null
            : (line: string) => {
                io.stdout.write(forScreen(`${line}\n`));
                return io.isOutputClosed?.() !== true;
              },
        confirm: options.json === true ? null : confirmOn(io),
      };
      end(
        await outcomeOf(() =>
          body(invocation, { positionals: command.processedArgs, options: command.opts() }),
        ),
      );
    });

/** Adds commands that contact no node to the section of the help that they name, or else to the last one. */
function addOfflineCommands(program: AnyCommand, commands: readonly AnyCommand[]): void {
  for (const command of commands) program.addCommand(command.copyInheritedSettings(program));
}

export const COMPLETION_SETUP = `source <(pollux completion bash)    # ~/.bashrc
source <(pollux completion zsh)     # ~/.zshrc, after compinit
pollux completion fish | source     # ~/.config/fish/config.fish`;

const completionCommand = (end: (outcome: Outcome) => void): AnyCommand =>
  new Command('completion')
    .description('print the script that completes commands and options in bash, zsh or fish')
    .addArgument(new Argument('<shell>', 'the shell that you use').choices(['bash', 'zsh', 'fish']))
    .addHelpText('after', `\nTo load it in every new shell:\n${COMPLETION_SETUP}`)
    .action(async (shell) => {
      const { completionScript } = await import('./completion.ts');
      const script = completionScript(shell, await wholeProgram());
      end(done({ shell, script }, script));
    });

/** The tree of all commands with every module loaded. It describes the commands, and cannot run them. */
export async function wholeProgram(): Promise<AnyCommand> {
  const nowhere = { write: () => undefined };
  const program = programFor({ stdout: nowhere, stderr: nowhere, version: '' }, false);
  const register: Register = (command) => command.copyInheritedSettings(program);
  await addCommands(program, () => true, register);
  addOfflineCommands(program, [
    devCommand(),
    serveCommand(),
    gatewayCommand(),
    completionCommand(() => undefined),
  ]);
  return program;
}
