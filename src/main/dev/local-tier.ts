/**
 * A local tier on loopback, with three nodes and two broker groups. Each group has three Redis servers, and
 * each IDC has one group's master.
 */

import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { follow } from '../../cli/ask.ts';
import { failureText } from '../../cli/outcome.ts';
import { FEATURE_LEVEL } from '../../core/state/state-parts.ts';
import { type AdminAnswer, AdminClient } from '../../sdk/admin-client.ts';
import { ConfigurationError } from '../config.ts';
import { Child, checkPortIsFree, findRedis, HOST, missingRedisText } from './processes.ts';

const NODES = [
  { name: 'pollux-a', site: 'idc-a' },
  { name: 'pollux-b', site: 'idc-b' },
  { name: 'pollux-w', site: 'witness' },
] as const;

/** The sites of each group's servers. The first server of a group is its initial master. */
const LAYOUTS = [
  ['idc-a', 'idc-a', 'idc-b'],
  ['idc-b', 'idc-b', 'idc-a'],
] as const;

/** The offset from `--port` at which the ports of each kind of listener begin. */
const PORT_OFFSETS = { http: 0, peer: 10, sentinel: 20, rocketmq: 30, redis: 40, gateway: 80 } as const;
export type Listener = keyof typeof PORT_OFFSETS;
export const portsFrom = (first: number) => (listener: Listener, nth: number) =>
  first + PORT_OFFSETS[listener] + nth;

/** The only hosts whose webhooks the nodes call, so that a rehearsal pages nobody. */
export const WEBHOOK_HOSTS: readonly string[] = [HOST, 'localhost'];

const START = { everyMs: 100, forMs: 90_000 } as const;
const ANSWER_TIMEOUT_MS = 15_000;

export type LocalSettings = {
  /** The path of the script that runs the command `pollux`. */
  readonly command: string;
  readonly directory: string;
  readonly cluster: string;
  /** The names of the two Redis groups, or null for a tier without Redis. */
  readonly groups: readonly [string, string] | null;
  /** Whether Redis writes messages to disk, so that they survive a restart of all servers. */
  readonly isDurable: boolean;
  portOf(listener: Listener, nth: number): number;
};

/**
 * Writes a file unless it exists, and returns its content. The files of an earlier run are kept, because
 * Redis has rewritten its configuration, and the stored data works only with the same secrets.
 */
function writeOnce(file: string, text: string): string {
  if (!existsSync(file)) writeFileSync(file, text, { mode: 0o600 });
  return readFileSync(file, 'utf8');
}

/** Unless it is told otherwise, Alibaba Sentinel announces its machine's address in the network, and not loopback. */
function serviceRanges(): string[] {
  const own = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  const outer = own.filter(({ family, internal }) => family === 'IPv4' && !internal);
  return ['127.0.0.0/8', ...outer.map(({ address }) => `${address}/32`)];
}

function prepareNodes({ command, directory, portOf }: LocalSettings): Child[] {
  const listenOf = (nth: number) => {
    const at = (listener: Listener): string => `${HOST}:${portOf(listener, nth)}`;
    return { http: at('http'), peer: at('peer'), sentinel: at('sentinel'), rocketmq: at('rocketmq') };
  };
  const secret = (file: string) => {
    writeOnce(join(directory, file), randomBytes(32).toString('base64url'));
    return { file };
  };
  const shared = {
    sites: NODES.map(({ site }) => ({ name: site, kind: site === 'witness' ? 'witness' : 'idc' })),
    nodes: NODES.map((node, nth) => ({ ...node, ...listenOf(nth), http: `http://${listenOf(nth).http}` })),
    peerSecret: secret('peer-secret'),
    operatorToken: secret('admin-token'),
    redis: { steeringSecret: secret('steering-secret') },
    governance: {
      // Every heartbeat comes from loopback, whichever address it announces, as if it had passed a NAT gateway.
      services: { allowedRanges: serviceRanges(), natRanges: ['127.0.0.0/8'] },
      webhooks: { allowedHosts: WEBHOOK_HOSTS },
    },
  };
  return NODES.map(({ name, site }, nth) => {
    const file = join(directory, `${name}.yaml`);
    writeFileSync(
      file,
      JSON.stringify({ node: name, dataDirectory: name, listen: listenOf(nth), ...shared }, null, 2),
    );
    return new Child(
      name,
      site,
      [process.execPath, command, 'serve', '--dev', '--config', file],
      join(directory, `${name}.log`),
    );
  });
}

function prepareGroups({ directory, groups, isDurable, portOf }: LocalSettings) {
  if (groups === null) return [];
  const program = findRedis();
  if (program === null) throw new ConfigurationError(`it needs ${missingRedisText()}`);
  const prepare = <Site extends string>(id: string, site: Site, port: number) => {
    const folder = join(directory, id);
    const file = join(folder, 'redis.conf');
    mkdirSync(folder, { recursive: true });
    const lines = [
      `port ${port}`,
      `bind ${HOST}`,
      'save ""',
      'repl-diskless-sync-delay 0',
      'shutdown-timeout 0',
    ];
    const kept = writeOnce(
      file,
      [...lines, ...(isDurable ? ['appendonly yes', 'appendfsync always'] : []), ''].join('\n'),
    );
    // Remove the `dir` line. Redis writes its folder's absolute path there, and would not start once that
    // folder has been moved.
    writeFileSync(file, kept.replace(/^dir .*\n/m, ''));
    return { id, site, port, child: new Child(id, site, [program, file, '--dir', folder], `${folder}.log`) };
  };
  return groups.map((name, nth) => ({
    name,
    servers: (LAYOUTS[nth] ?? []).map((site, at, { length }) =>
      prepare(`${name}-${at + 1}`, site, portOf('redis', nth * length + at)),
    ),
  }));
}

export class LocalTier {
  readonly nodes: readonly Child[];
  readonly groups: ReturnType<typeof prepareGroups>;
  readonly children: readonly Child[];
  readonly urls: readonly string[];
  readonly admin: AdminClient;
  readonly settings: LocalSettings;
  #isStopped = false;

  /**
   * Throws ConfigurationError if the groups need a Redis that this machine lacks, or if the folder's data was created with another
   * port or cluster.
   */
  constructor(settings: LocalSettings) {
    const { directory, cluster, portOf } = settings;
    const wanted = `--port ${portOf('http', 0)} and the cluster ${cluster}`;
    const kept = writeOnce(join(directory, 'made-with'), wanted);
    if (kept !== wanted)
      throw new ConfigurationError(
        `the data in ${directory} was made with ${kept}. Keep these, or name another folder.`,
      );
    this.settings = settings;
    this.nodes = prepareNodes(settings);
    this.groups = prepareGroups(settings);
    this.children = [
      ...this.nodes,
      ...this.groups.flatMap(({ servers }) => servers.map(({ child }) => child)),
    ];
    this.urls = NODES.map((_, nth) => `http://${HOST}:${portOf('http', nth)}`);
    this.admin = new AdminClient({ nodes: this.urls, token: null, timeoutMs: ANSWER_TIMEOUT_MS });
  }

  static async checkPorts(portOf: LocalSettings['portOf']): Promise<void> {
    const counts: Partial<Record<Listener, number>> = { gateway: 1, redis: LAYOUTS.flat().length };
    for (const listener of Object.keys(PORT_OFFSETS) as Listener[])
      for (let nth = 0; nth < (counts[listener] ?? NODES.length); nth += 1)
        await checkPortIsFree(portOf(listener, nth));
  }

  /**
   * Starts all processes, and declares the groups. Resolves once all slaves are in sync, so that killing a
   * master loses no writes.
   */
  async start(): Promise<void> {
    // Kill the child processes on every exit, even if this process crashes because of a bug.
    process.prependOnceListener('exit', () => void Promise.all(this.children.map((child) => child.kill())));
    for (const child of this.children) child.start();
    await this.#until(
      'the nodes have founded no tier',
      () => this.admin.call('upgrade', {}),
      ({ featureLevel }) => featureLevel === FEATURE_LEVEL,
    );
    await this.#until(
      'the nodes have no leader',
      () => this.admin.call('groupList', {}),
      ({ stale }) => !stale,
    );
    await Promise.all(this.groups.map((group) => this.#declare(group)));
  }

  group(name: string) {
    return this.admin.call('groupGet', {
      parameters: { group: name },
      query: { cluster: this.settings.cluster },
    });
  }

  /**
   * Stops the nodes before the Redis servers, so that the nodes start no failover. Killing a node is safe,
   * because its Raft log survives that.
   */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.nodes.map((node) => node.kill()));
    await Promise.all(
      this.children.map((child) => child.kill(this.settings.isDurable ? 'SIGTERM' : 'SIGKILL')),
    );
  }

  async #declare({ name, servers }: LocalTier['groups'][number]): Promise<void> {
    const replicas = servers.map(({ id, site, port }) => ({
      id,
      site,
      endpoints: { client: `${HOST}:${port}` },
    }));
    const body = {
      name,
      replicas,
      preferredMaster: replicas[0]?.id ?? null,
      policy: 'cross-idc',
      onShortage: 'degrade',
      cooldownMs: 0,
    } as const;
    const declared = async (): Promise<AdminAnswer<unknown>> => {
      const found = await this.group(name);
      return found.ok
        ? found
        : this.admin.call('groupAdd', { query: { cluster: this.settings.cluster }, body });
    };
    await this.#until(`${name} cannot be declared`, declared, () => true);
    // After a restart, the stored sync set is still that of the previous run, and proves nothing. So first
    // wait until a switchover can be planned, which needs live slaves.
    const query = { cluster: this.settings.cluster };
    await this.#until(
      `${name} is not in sync`,
      () => this.admin.call('movePlan', { parameters: { group: name }, query }),
      () => true,
    );
    await this.#until(
      `${name} is not in sync`,
      () => this.group(name),
      ({ syncSets }) => syncSets.length === 1 && syncSets[0]?.members.length === servers.length - 1,
    );
  }

  async #until<Value>(
    otherwise: string,
    ask: () => Promise<AdminAnswer<Value>>,
    holds: (value: Value) => boolean,
  ): Promise<void> {
    let why = '';
    for await (const answer of follow(ask, START)) {
      const failure = this.children.find((child) => child.failure !== null)?.failure;
      if (failure || this.#isStopped) throw new ConfigurationError(failure ?? 'it was stopped');
      if (answer.ok && holds(answer.value)) return;
      why = answer.ok ? '' : ` ${failureText(answer.failure)}`;
    }
    throw new ConfigurationError(`${otherwise} after ${START.forMs / 1_000} s.${why}`);
  }
}
