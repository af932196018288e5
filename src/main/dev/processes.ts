/**
 * Starts and stops the child processes of `pollux dev`, and checks that Redis is installed and that the ports
 * are free.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { ConfigurationError } from '../config.ts';

export const HOST = '127.0.0.1';
const OLDEST_REDIS = 7;
const STOP_TIMEOUT_MS = 3_000;
const LOG_LINES_SHOWN = 3;

/** The program of Redis or Valkey, or null if the PATH has none that is new enough. */
export const findRedis = (): string | null =>
  ['redis-server', 'valkey-server'].find(
    (program) =>
      Number(/v=(\d+)/.exec(String(spawnSync(program, ['--version']).stdout))?.[1]) >= OLDEST_REDIS,
  ) ?? null;

export function missingRedisText(): string {
  const advice =
    process.platform === 'darwin'
      ? '`brew install valkey`'
      : '`sudo apt-get install redis-server` or `sudo dnf install valkey`';
  return `redis-server or valkey-server ${OLDEST_REDIS} or newer on the PATH. Install one with ${advice}.`;
}

export async function checkPortIsFree(port: number): Promise<void> {
  const server = createServer();
  try {
    await once(server.listen(port, HOST), 'listening');
  } catch (error) {
    throw new ConfigurationError(
      error instanceof RangeError
        ? `port ${port} does not exist. Choose other ports, as with --port 7600.`
        : `port ${port} is taken, perhaps by another \`pollux dev\`. End the process that \`lsof -i :${port}\` shows, or choose other ports, as with --port 7600. Other ports need a new folder for --data.`,
    );
  }
  await once(server.close(), 'close');
}

/**
 * A shell script that kills the process with the id `$0` when the script's standard input closes. That
 * happens whenever `pollux dev` ends, even by SIGKILL. The script sends SIGKILL after three seconds, because
 * Redis may refuse SIGTERM while it writes its first append-only file.
 */
const WATCHDOG_SCRIPT =
  'read -r _; kill "$0"; for _ in 1 2 3; do sleep 1; kill -0 "$0" || exit; done; kill -9 "$0"';

/**
 * Starts a watchdog for the child, and resolves when the watchdog has exited. The watchdog is killed when the
 * child exits, because another process may then get the child's process id.
 */
function watchOver(child: ChildProcess): Promise<unknown> {
  if (child.pid === undefined) return Promise.resolve();
  const watchdog = spawn('/bin/sh', ['-c', WATCHDOG_SCRIPT, String(child.pid)], {
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  child.once('exit', () => watchdog.kill('SIGKILL'));
  return new Promise((ended) => watchdog.once('exit', ended).once('error', ended));
}

export class Child {
  readonly name: string;
  readonly site: string;
  /** If the process has exited unexpectedly, this is a message with the last lines of its log. */
  failure: string | null = null;
  readonly #line: readonly [string, ...string[]];
  readonly #logFile: string;
  #process: ChildProcess | null = null;
  #watchdogEnded: Promise<unknown> = Promise.resolve();

  constructor(name: string, site: string, line: readonly [string, ...string[]], logFile: string) {
    this.name = name;
    this.site = site;
    this.#line = line;
    this.#logFile = logFile;
  }

  get isRunning(): boolean {
    return this.#process !== null;
  }

  start(): void {
    if (this.isRunning) return;
    const [program, ...words] = this.#line;
    const log = openSync(this.#logFile, 'a');
    // A node accepts `--dev` only while it has an IPC channel to its parent process.
    const child = spawn(program, words, { stdio: ['ignore', log, log, 'ipc'] });
    closeSync(log);
    this.#process = child;
    this.#watchdogEnded = watchOver(child);
    this.failure = null;
    const onEnd = (): void => {
      this.#process = null;
      if (child.killed) return;
      const lines = readFileSync(this.#logFile, 'utf8').trimEnd().split('\n').slice(-LOG_LINES_SHOWN);
      this.failure = [`${this.name} has ended:`, ...lines].join('\n');
    };
    child.once('exit', onEnd).once('error', onEnd);
  }

  async kill(signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL'): Promise<void> {
    const child = this.#process;
    if (child === null) return;
    const timer = setTimeout(() => child.kill('SIGKILL'), STOP_TIMEOUT_MS);
    child.kill(signal);
    await once(child, 'exit');
    clearTimeout(timer);
    await this.#watchdogEnded;
  }
}
