#!/usr/bin/env node
import { createInterface } from 'node:readline';
import { isatty } from 'node:tty';
import { EXIT } from '../cli/outcome.ts';
import { runCli } from '../cli/run.ts';
import { devCommand, gatewayCommand, serveCommand } from '../cli/serve-command.ts';
import { fetchThrough } from '../net/outbound/fetch.ts';
import { resolver } from '../net/outbound/resolver.ts';
/**
 * The `pollux` command: `serve` runs a node of the tier, everything else talks to one. Only `serve` loads the server,
 * because the other commands are done in less time than that takes.
 */
import { setEngineFlag } from '../platform/engine-flags.ts';
import { polluxVersion } from './version.ts';

/** How long a finished command may take to end by itself. */
const EXIT_AFTER_MS = 20;

/** A node and a gateway decide themselves when their process ends. */
let isService = false;

const serve = serveCommand().action(async (options) => {
  isService = true;
  // Ignore SIGHUP until the real handler is installed. Otherwise a log rotation during start-up would end
  // the process.
  if (options.check !== true) process.on('SIGHUP', () => undefined);
  const { checkOnly, serveNode } = await import('./serve.ts');
  process.exitCode = await (options.check === true ? checkOnly(options) : serveNode(options));
});

const gateway = gatewayCommand().action(async (_options, command) => {
  isService = true;
  const { runGateway } = await import('./gateway.ts');
  process.exitCode = await runGateway(command.optsWithGlobals());
});

const dev = devCommand().action(async (files, options) => {
  const { runDev } = await import('./dev/dev.ts');
  // The gateway's clients would wait for the nodes that have just ended.
  process.exit(await runDev(files, options));
});

// `fetch` parses HTTP in WebAssembly. Optimising that parser takes more processor time than a whole command.
setEngineFlag('--liftoff-only');

let isOutputClosed = false;

// A closed pipe, as with `head`, is not an error. After any other write failure a script must not trust the
// output.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  isOutputClosed = true;
  if (error.code === 'EPIPE') return;
  process.stderr.write(`pollux: standard output cannot be written: ${error.message}\n`);
  process.once('exit', () => {
    process.exitCode ||= EXIT.outcomeUnknown;
  });
});
process.stderr.on('error', () => undefined);

/**
 * Runs `lastWords` on SIGINT or SIGTERM. The process then still ends by that signal, so that a shell sees the
 * interruption and stops its script.
 */
function onInterrupt(lastWords: () => void): void {
  for (const signal of ['SIGINT', 'SIGTERM'] as const)
    process.once(signal, () => {
      lastWords();
      process.kill(process.pid, signal);
    });
}

function stopSignal(): AbortSignal {
  const stop = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => stop.abort());
  return stop.signal;
}

async function readLine(signal?: AbortSignal): Promise<string> {
  const lines = createInterface({ input: process.stdin, signal });
  const { value = '', done } = await lines[Symbol.asyncIterator]().next();
  lines.close();
  // Ctrl-D echoes no line break.
  if (done) process.stderr.write('\n');
  return value;
}

process.exitCode = await runCli(
  process.argv.slice(2),
  {
    stdout: process.stdout,
    stderr: process.stderr,
    env: process.env,
    isTTY: process.stdout.isTTY === true,
    ...([0, 1, 2].every(isatty) && { readLine }),
    isOutputClosed: () => isOutputClosed,
    fetch: fetchThrough(resolver),
    version: polluxVersion(),
    onInterrupt,
    stopSignal,
    recoverNode: async (order) => (await import('./recover.ts')).recoverNode(order),
  },
  [dev, serve, gateway],
);

function exitWhenOutputIsWritten(): void {
  process.stdout.write('', () => process.stderr.write('', () => setImmediate(() => process.exit())));
}

// A command that asks several nodes at once leaves its requests to unreachable nodes pending. The timer fires only if
// something like that keeps the process alive.
if (!isService) setTimeout(exitWhenOutputIsWritten, EXIT_AFTER_MS).unref();
