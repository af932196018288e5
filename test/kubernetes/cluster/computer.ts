/**
 * A computer of the test cluster: network, mount and PID namespaces of its own, and a part of one subtree of cgroups. It has no
 * route out and cannot change a setting of the host. It ends with this process at the latest.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { accessSync, closeSync, constants, existsSync, mkdirSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { repositoryRoot } from '../../support/repository.ts';

const SCRIPT = join(repositoryRoot, 'test/kubernetes/cluster/computer.sh');
const CGROUP_ROOT = '/sys/fs/cgroup';
/** Helm waits five minutes for each of an upgrade's two hooks. */
const COMMAND_TIMEOUT_MS = 660_000;

/** The subtree lies below this process's own cgroups, so that their limits hold for the cluster too. */
function cgroupsOf(computer: string): Map<string, string> {
  const lines = readFileSync('/proc/self/cgroup', 'utf8').matchAll(/^\d+:(?:name=)?([^:]*):(.*)$/gm);
  const cgroups = new Map<string, string>();
  for (const [, controllers = '', own = ''] of lines) {
    const hierarchy = controllers || 'unified';
    if (existsSync(join(CGROUP_ROOT, hierarchy)))
      cgroups.set(hierarchy, join(CGROUP_ROOT, hierarchy, own, `pollux-test-${process.pid}`, computer));
  }
  return cgroups;
}

/** Why this host cannot run such computers, or null. */
export function whyNoComputers(): string | null {
  if (process.getuid?.() !== 0) return 'it needs root';
  try {
    accessSync(join(CGROUP_ROOT, 'pids'), constants.W_OK);
  } catch {
    return 'it needs writable cgroups of version 1';
  }
  const { status } = spawnSync('unshare', ['--net', '--mount', '--pid', '--cgroup', '--fork', 'true']);
  return status === 0 ? null : 'it needs the right to create namespaces';
}

export class Computer {
  readonly name: string;
  /** Its files, which outlive a power cut. The programs' logs are in `log`. */
  readonly home: string;
  readonly #env: NodeJS.ProcessEnv;
  readonly #cgroups: Map<string, string>;
  #running: { readonly script: ChildProcess; readonly firstPid: string } | null = null;

  /** Programs get only the variables of `env`, so that none of them uses a proxy. */
  constructor(name: string, home: string, env: NodeJS.ProcessEnv) {
    this.name = name;
    this.home = home;
    this.#env = env;
    this.#cgroups = cgroupsOf(name);
    mkdirSync(home, { recursive: true });
  }

  get isOn(): boolean {
    return this.#running !== null;
  }

  /** The id that its first process has on the host. */
  get pid(): string {
    return this.#running?.firstPid ?? assert.fail(`${this.name} has no power`);
  }

  async powerOn(): Promise<void> {
    const cgroups = [...this.#cgroups].map((pair) => pair.join('='));
    // The script has a process group of its own, so that it can remove the cgroups after the test was interrupted.
    const script = spawn('bash', [SCRIPT, this.name, this.home, ...cgroups], {
      env: this.#env,
      detached: true,
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    const [said] = await Promise.race([once(script.stdout, 'data'), once(script, 'exit')]);
    assert.equal(String(said), 'ready\n', `${this.name} has not started`);
    const pids = readFileSync(`${this.#cgroups.get('pids')}/cgroup.procs`, 'utf8')
      .trim()
      .split('\n');
    const firstPid = pids.find((pid) => /^NSpid:.*\t1$/m.test(readFileSync(`/proc/${pid}/status`, 'utf8')));
    this.#running = { script, firstPid: firstPid ?? assert.fail(`${this.name} has no first process`) };
  }

  async powerOff(): Promise<void> {
    if (this.#running === null) return;
    const { script } = this.#running;
    this.#running = null;
    script.stdin?.end();
    if (script.exitCode === null) await once(script, 'exit');
  }

  /** Starts a program that runs until the power is cut. */
  start(program: string, ...words: readonly string[]): void {
    const log = openSync(join(this.home, 'log', `${program}.log`), 'a');
    spawn('sh', this.#inside(this.home, [program, ...words]), {
      env: this.#env,
      stdio: ['ignore', log, log],
    });
    closeSync(log);
  }

  /** Runs a script of bash, which ends at its first failure. Returns its standard output. The error has both outputs. */
  async run(script: string, folder = this.home): Promise<string> {
    const line = this.#inside(folder, ['bash', '-ec', script]);
    const options = { env: this.#env, timeout: COMMAND_TIMEOUT_MS, maxBuffer: 2 ** 26 };
    try {
      return (await promisify(execFile)('sh', line, options)).stdout;
    } catch (error) {
      const { stdout = '', stderr = '' } = error as { stdout?: string; stderr?: string };
      throw new Error(`this failed on ${this.name}: ${script}\n${stdout}${stderr}`);
    }
  }

  /** The arguments with which `sh` joins the computer's cgroups, and runs a command in its namespaces. */
  #inside(folder: string, command: readonly string[]): string[] {
    const joins = [...this.#cgroups.values()].map((cgroup) => `echo $$ >'${cgroup}/cgroup.procs'`);
    const namespaces = ['--net', '--mount', '--pid', '--uts', '--ipc', '--cgroup'];
    const enter = ['nsenter', '--target', this.pid, ...namespaces, `--wdns=${folder}`];
    return ['-ec', `${joins.join('; ')}; exec "$@"`, 'enter', ...enter, ...command];
  }
}
