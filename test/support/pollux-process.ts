/** The built `pollux` command as a process of its own: what it printed and the code it ended with. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { WAIT_LIMIT_MS } from './eventually.ts';

/** POLLUX_UNDER_TEST names the command of another build, to see that a test fails on a release with the fault. */
const underTest = process.env['POLLUX_UNDER_TEST'];
const built = resolve(import.meta.dirname, import.meta.dirname.includes('/dist/') ? '../..' : '../../dist');
export const unbundledEntry = resolve(import.meta.dirname, underTest ?? resolve(built, 'src/main/pollux.js'));
const bundle = resolve(built, 'command/pollux.js');
/** The command that ships. A copy of the build with a planted bug has no bundle, and runs its own files. */
export const polluxEntry = underTest === undefined && existsSync(bundle) ? bundle : unbundledEntry;
const running = new Set<ChildProcess>();

process.once('exit', () => {
  for (const child of running) child.kill('SIGKILL');
});

export type Ended = { readonly code: number | null; readonly stdout: string; readonly stderr: string };

export type PolluxProcess = {
  readonly pid: number;
  /** Everything printed so far, both streams. */
  printed(): string;
  readonly ended: Promise<Ended>;
  kill(): Promise<void>;
};

export function startPollux(
  line: readonly string[],
  environment: Readonly<Record<string, string>> = {},
  /** A command line that runs ours, such as a tracer. */
  under: readonly string[] = [],
  /** The command's file, which may be that of another release. */
  entry = polluxEntry,
): PolluxProcess {
  const [command = process.execPath, ...parameters] = [...under, process.execPath, entry, ...line];
  const child = spawn(command, parameters, {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { PATH: process.env['PATH'] ?? '', NO_COLOR: '1', ...environment },
  });
  running.add(child);
  let stdout = '';
  let stderr = '';
  child.stdout.on('data', (chunk: Buffer) => {
    stdout += chunk.toString();
  });
  child.stderr.on('data', (chunk: Buffer) => {
    stderr += chunk.toString();
  });
  const ended = once(child, 'close').then((): Ended => {
    running.delete(child);
    return { code: child.exitCode, stdout, stderr };
  });
  return {
    pid: child.pid ?? -1,
    printed: () => stdout + stderr,
    ended,
    kill: async () => {
      child.kill('SIGKILL');
      await ended;
    },
  };
}

/** Runs one command line to its end. One that does not end is killed, and its code is null. */
export async function runPollux(
  line: readonly string[],
  environment?: Readonly<Record<string, string>>,
): Promise<Ended> {
  const started = startPollux(line, environment);
  const timer = setTimeout(() => void started.kill(), WAIT_LIMIT_MS);
  const ended = await started.ended;
  clearTimeout(timer);
  return ended;
}
