/**
 * Resolves names with `getaddrinfo`, so that hosts files, search domains and name services all apply.
 *
 * Such a lookup cannot be cancelled, and a process has only two threads for all of them. A silent name server
 * blocks a thread for ten seconds. So this process makes one lookup at a time, and lookups that would have to
 * wait go to a child process with many threads.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { lookup } from 'node:dns/promises';
import { basename } from 'node:path';

/** The result of a DNS lookup: at least one address, or the code of the system's error. */
export type Found = { readonly addresses: readonly string[] } | { readonly code: string };
/**
 * Resolves a host name, and never rejects. A caller must wait for the answer before it asks for the same name
 * again.
 */
export type LookUp = (name: string) => Promise<Found>;

export const LOOKUPS_AT_ONCE = 128;
/** A lookup that has waited this long for its turn goes to the child process. */
const TURN_WITHIN_MS = 100;
const CHILD_IDLE_MS = 30_000;
/** A child that has failed is not started again for this long. */
const CHILD_RETRY_MS = 10_000;

/**
 * The child's source is a string, so that it survives an application's bundler. It kills itself, because an
 * ordinary exit would wait for pending lookups.
 */
const CHILD_PROGRAM = `
process.title = 'pollux-lookups';
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));
process.on('message', (name) => require('node:dns').lookup(name, { all: true }, (error, all) =>
  process.send([name, error ? { code: error.code } : { addresses: all.map((one) => one.address) }])));`;

async function lookUpHere(name: string): Promise<Found> {
  try {
    return { addresses: (await lookup(name, { all: true })).map(({ address }) => address) };
  } catch (error) {
    return { code: error instanceof Error && 'code' in error ? String(error.code) : 'ENOTFOUND' };
  }
}

/**
 * Starts the child process for lookups. Null where no child may be started, or where the executable is an
 * application with Node built in.
 */
function startChild(): ChildProcess | null {
  if (!/^node(js)?[-\d]*(\.exe)?$/.test(basename(process.execPath))) return null;
  // libuv gives half of its threads to lookups.
  const env = { ...process.env, NODE_OPTIONS: '', UV_THREADPOOL_SIZE: String(2 * LOOKUPS_AT_ONCE) };
  try {
    return spawn(process.execPath, ['-e', CHILD_PROGRAM], {
      env,
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    });
  } catch {
    return null;
  }
}

/**
 * Resolves names in a child process. Lookups in the child never keep this process alive. If there is no child, they
 * are made in this process.
 */
function lookupsInChild(): LookUp {
  const waiting = new Map<string, (found: Found) => void>();
  let child: ChildProcess | null = null;
  let idle: NodeJS.Timeout | undefined;
  let retryAtMs = 0;

  const dismiss = (): void => {
    if (child?.connected === true) child.disconnect();
    child = null;
  };
  const answered = ([name, found]: [string, Found]): void => {
    waiting.get(name)?.(found);
    waiting.delete(name);
    if (waiting.size === 0) idle = setTimeout(dismiss, CHILD_IDLE_MS).unref();
  };
  const start = (): ChildProcess | null => {
    const started = startChild();
    const failed = (): void => {
      if (child !== started) return;
      dismiss();
      retryAtMs = performance.now() + CHILD_RETRY_MS;
      for (const [name, settle] of waiting) void lookUpHere(name).then(settle);
      waiting.clear();
    };
    started?.on('message', answered).on('error', failed).on('exit', failed).unref();
    started?.channel?.unref();
    return started;
  };

  return (name) => {
    clearTimeout(idle);
    if (performance.now() >= retryAtMs) child ??= start();
    if (child?.connected !== true) return lookUpHere(name);
    child.send(name);
    return new Promise((settle) => waiting.set(name, settle));
  };
}

/**
 * Resolves names one at a time, and passes those that wait too long to a child process. It uses at most one of this
 * process's two lookup threads, and leaves the other to the application.
 */
export function lookupsInTurn(): LookUp {
  const inChild = lookupsInChild();
  const turns = new Set<() => void>();
  let isBusy = false;

  const here: LookUp = async (name) => {
    isBusy = true;
    const found = await lookUpHere(name);
    isBusy = false;
    const [next] = turns;
    next?.();
    return found;
  };

  return (name) => {
    if (!isBusy) return here(name);
    return new Promise((settle) => {
      const begin = (lookUp = here): void => {
        clearTimeout(timer);
        turns.delete(begin);
        settle(lookUp(name));
      };
      const timer = setTimeout(() => begin(inChild), TURN_WITHIN_MS);
      turns.add(begin);
    });
  };
}
