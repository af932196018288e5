/**
 * A host of `sites.ts` with its own `/etc`, `/usr` and `/var`, so that a test can run the manual's commands as
 * they are printed. What it writes there goes into overlays in a temporary folder. It needs root.
 */
import { type ChildProcess, execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Host } from './sites.ts';

const OWN_FOLDERS = ['/etc', '/usr', '/var'];

export type OwnHost = {
  readonly address: string;
  /** The working directory of its commands. */
  readonly home: string;
  /** Runs a script to its end, on the caller's network, so that it can install packages. Returns standard output. */
  run(script: string): Promise<string>;
  /** Starts a script on the host's network. */
  start(script: string, environment?: Readonly<Record<string, string>>): ChildProcess;
  close(): Promise<void>;
};

export async function ownHost(host: Host, folder: string): Promise<OwnHost> {
  const home = join(folder, 'home');
  mkdirSync(home, { recursive: true });
  const mounts = OWN_FOLDERS.map((path, nth) => {
    const upper = join(folder, `upper-${nth}`);
    const work = join(folder, `work-${nth}`);
    for (const made of [upper, work]) mkdirSync(made);
    return `mount -t overlay overlay -o lowerdir=${path},upperdir=${upper},workdir=${work} ${path}`;
  });
  // This process keeps the mounts alive, and ends with its input.
  const keeper = host.spawn(
    ['unshare', '--mount', 'sh', '-ec', [...mounts, 'echo mounted', 'exec cat'].join('\n')],
    {
      stdio: ['pipe', 'pipe', 'inherit'],
    },
  );
  const ended = once(keeper, 'exit');
  await Promise.race([once(keeper.stdout ?? keeper, 'data'), ended]);
  if (keeper.exitCode !== null) throw new Error(`the folders of ${host.name} cannot be mounted`);
  const inside = (script: string) => [
    `--mount=/proc/${keeper.pid}/ns/mnt`,
    'bash',
    '-ec',
    `cd ${home}\n${script}`,
  ];
  return {
    address: host.address,
    home,
    run: async (script) => (await promisify(execFile)('nsenter', inside(script), { maxBuffer: 1e8 })).stdout,
    start: (script, environment = {}) =>
      host.spawn(['nsenter', ...inside(script)], {
        stdio: ['ignore', 'pipe', 'pipe'],
        env: { PATH: process.env['PATH'], ...environment },
      }),
    close: async () => {
      keeper.kill('SIGKILL');
      await ended;
    },
  };
}
