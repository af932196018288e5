/**
 * A real tier: three node processes from the built `dist`, on loopback or each on a machine of its own. Each has a directory
 * for its configuration, data and log. Every process is started, stopped and killed by its own process id, and nothing
 * outlives the test.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { type NodeAccess, requestPartsOf } from '../../src/sdk/node-http.ts';
import { ANSWER_TIMEOUT_MS, eventually } from './eventually.ts';
import { LOOPBACK, type Machine } from './machine.ts';
import { polluxEntry, runPollux, unbundledEntry } from './pollux-process.ts';
import { freePort } from './ports.ts';
import { LAB_RANGE } from './sites.ts';

/**
 * A busy machine can leave a node without a processor for longer than the default election timeout, and another leader is
 * elected then. Most tests are not about that, so their nodes wait longer.
 */
export const PATIENT_CONSENSUS = { electionTimeoutMs: 1_500 } as const;

/** For a load that one process of a test sends in the place of many clients. */
export const UNLIMITED_RATES = {
  access: { rates: { perAddress: 10_000_000, perToken: 10_000_000 } },
} as const;

/** A node that stands still does not say who leads; the others are asked again by then. */
const STATUS_WITHIN_MS = 2_000;

export type TierOptions = {
  /** `default`: the product's own consensus settings, for whoever measures times or tries faults. */
  readonly timing?: 'patient' | 'default';
  /** Merged over each node's configuration. */
  readonly configuration?: Readonly<Record<string, unknown>> & { readonly rocketmq?: object };
  /** Added to that of the test, for every node. */
  readonly environment?: Readonly<Record<string, string>>;
  readonly logLevel?: 'debug' | 'info' | 'warn' | 'error';
  /** Where each node runs; loopback without it. */
  readonly machineFor?: (site: string, name: string) => Promise<Machine>;
  /** Further options of the process that runs a node, such as a module to import first. */
  readonly processOptions?: (name: string) => readonly string[];
  /** All ports enforce TLS, and reads need a token. */
  readonly isSecured?: boolean;
  /** Runs before all three nodes are started, and has to leave them stopped. */
  readonly beforeStart?: (nodes: readonly TierNode[]) => Promise<void>;
};

export type TierNode = {
  readonly name: string;
  readonly site: string;
  readonly httpUrl: string;
  readonly peerPort: number;
  /** Of its Sentinel listener. */
  readonly sentinelPort: number;
  /** Of its RocketMQ listener. */
  readonly rocketmqPort: number;
  readonly configFile: string;
  readonly dataDirectory: string;
  readonly logFile: string;
  pid(): number;
  isRunning(): boolean;
  /** With further parameters of `serve` where they are given. */
  start(parameters?: readonly string[]): Promise<void>;
  /** SIGTERM: leadership is handed over, everything is closed. */
  stop(): Promise<number | null>;
  /** SIGKILL. */
  kill(): Promise<void>;
  signal(name: 'SIGSTOP' | 'SIGCONT'): void;
};

export type Tier = {
  readonly directory: string;
  readonly nodes: readonly [TierNode, TierNode, TierNode];
  readonly token: string;
  readonly urls: readonly string[];
  /** The authority of the nodes' certificates; null for a tier without TLS. */
  readonly caFile: string | null;
  leader(): Promise<TierNode>;
  /** One HTTP call to a node; the first that runs, unless another is named. */
  call(
    method: string,
    path: string,
    body?: unknown,
    node?: TierNode,
    timeoutMs?: number,
  ): Promise<{ readonly status: number; readonly body: unknown }>;
  close(): Promise<void>;
};

export type TierAccess = Pick<Tier, 'urls' | 'token' | 'caFile'>;

export const PLACES = [
  { name: 'pollux-a', site: 'idc-a' },
  { name: 'pollux-b', site: 'idc-b' },
  { name: 'pollux-w', site: 'witness' },
] as const;

const running = new Set<ChildProcess>();
const directories = new Set<string>();

process.once('exit', () => {
  for (const child of running) child.kill('SIGKILL');
  for (const directory of directories) rmSync(directory, { recursive: true, force: true });
});

export const TEST_TOKEN = 'an-operator-token-for-tests-only';

/** A temporary folder that ends with the tier, or with this process. */
export function tierDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'pollux-tier-'));
  directories.add(directory);
  return directory;
}

/** The options with which the SDK trusts the tier's certificates. */
export const trustOf = ({ caFile }: Pick<Tier, 'caFile'>): NodeAccess =>
  caFile === null ? {} : { nodeTls: { ca: readFileSync(caFile) } };

/** What the command line needs to manage the tier. */
export const environmentOf = ({ urls, token, caFile }: TierAccess): Record<string, string> => ({
  POLLUX_NODES: urls.join(','),
  POLLUX_TOKEN: token,
  POLLUX_CA_FILE: caFile ?? '',
});

/** Runs the steps of `pollux secure` on the nodes' files, and returns the authority's certificate. */
async function secure(directory: string, nodes: readonly TierNode[]): Promise<string> {
  const run = async (...line: readonly string[]): Promise<void> => {
    const { code, stderr } = await runPollux(['secure', ...line]);
    if (code !== 0) throw new Error(stderr);
  };
  await run('authority', '--out', directory);
  for (const { configFile } of nodes)
    for (const step of [['certificate', '--authority', directory], ['enforce-tls'], ['require-tokens']])
      await run(...step, '--config', configFile);
  return join(directory, 'ca.pem');
}

export async function startTier(options: TierOptions = {}): Promise<Tier> {
  const { nodes, directory, token, caFile } = await stoppedTier(options);
  await options.beforeStart?.(nodes);
  return foundTier(nodes, { directory, token, caFile });
}

/** Writes the nodes' files, and starts no node. */
export async function stoppedTier(options: TierOptions = {}): Promise<Tier> {
  const directory = tierDirectory();
  const scheme = options.isSecured ? 'https' : 'http';
  const members = [];
  for (const place of PLACES) {
    const machine = (await options.machineFor?.(place.site, place.name)) ?? LOOPBACK;
    const peer = await freePort();
    const http = await freePort();
    const sentinel = await freePort();
    members.push({ ...place, machine, peer, http, sentinel, rocketmq: await freePort() });
  }
  const writeSecret = (name: string, text: string): void =>
    writeFileSync(join(directory, name), `${text}\n`, { mode: 0o600 });
  writeSecret('peer-secret', 'a-peer-secret-of-the-test-tier-0123456789');
  writeSecret('steering-secret', 'a-steering-secret-of-the-test-tier-0123456789');
  writeSecret('operator-token', TEST_TOKEN);
  const shared = {
    sites: PLACES.map(({ site }) => ({ name: site, kind: site === 'witness' ? 'witness' : 'idc' })),
    nodes: members.map(({ name, site, machine, peer, http, sentinel, rocketmq }) => ({
      name,
      site,
      peer: `${machine.address}:${peer}`,
      http: `http://${machine.address}:${http}`,
      sentinel: `${machine.address}:${sentinel}`,
      rocketmq: `${machine.address}:${rocketmq}`,
    })),
    peerSecret: { file: 'peer-secret' },
    operatorToken: { file: 'operator-token' },
    redis: { steeringSecret: { file: 'steering-secret' } },
  };
  const nodes = members.map(({ name, site, machine, peer, http, sentinel, rocketmq }) => {
    const configFile = join(directory, `${name}.yaml`);
    const logFile = join(directory, `${name}.log`);
    const configuration = {
      node: name,
      dataDirectory: name,
      listen: {
        http: `${machine.address}:${http}`,
        peer: `${machine.address}:${peer}`,
        sentinel: `${machine.address}:${sentinel}`,
        rocketmq: `${machine.address}:${rocketmq}`,
      },
      log: { level: options.logLevel ?? 'info', file: logFile },
      ...shared,
      ...(options.timing === 'default' ? {} : { consensus: PATIENT_CONSENSUS }),
      ...options.configuration,
      ...(machine !== LOOPBACK && {
        rocketmq: { brokerRanges: [LAB_RANGE], ...options.configuration?.rocketmq },
      }),
    };
    mkdirSync(join(directory, name), { recursive: true, mode: 0o700 });
    writeFileSync(configFile, stringify(configuration));
    const place = {
      name,
      site,
      httpUrl: `${scheme}://${machine.address}:${http}`,
      peerPort: peer,
      sentinelPort: sentinel,
      rocketmqPort: rocketmq,
      configFile,
      logFile,
      dataDirectory: join(directory, name),
    };
    return tierNode(place, machine, options.processOptions?.(name) ?? [], options.environment ?? {});
  });
  const caFile = options.isSecured ? await secure(directory, nodes) : null;
  return tierOf(nodes, { directory, token: TEST_TOKEN, caFile });
}

type Founded = Pick<Tier, 'directory' | 'token' | 'caFile'>;

/** Starts the nodes, and waits until they have founded their tier. */
export async function foundTier(nodes: readonly TierNode[], founded: Founded): Promise<Tier> {
  await Promise.all(nodes.map((node) => node.start()));
  const tier = tierOf(nodes, founded);
  await tier.leader();
  for (const node of nodes) {
    await eventually(
      `${node.name} knows the tier`,
      async () => (await tier.call('GET', '/readyz', undefined, node)).status === 200,
    );
    await eventually(`${node.name} uses all features of its release`, async () => {
      const { status, body } = await tier.call('GET', '/v1/upgrade', undefined, node);
      // 793f217 has no such page.
      return status === 404 || (body as { finished?: boolean }).finished === true;
    });
  }
  return tier;
}

export function tierNode(
  place: Pick<
    TierNode,
    | 'name'
    | 'site'
    | 'httpUrl'
    | 'peerPort'
    | 'sentinelPort'
    | 'rocketmqPort'
    | 'configFile'
    | 'logFile'
    | 'dataDirectory'
  >,
  machine: Machine,
  processOptions: readonly string[],
  environment: Readonly<Record<string, string>>,
): TierNode {
  // A module that is imported first can reach the node's own modules only where they are files.
  const entry = processOptions.length > 0 ? unbundledEntry : polluxEntry;
  let child: ChildProcess | null = null;
  const end = async (signal: 'SIGTERM' | 'SIGKILL'): Promise<number | null> => {
    if (child === null || child.exitCode !== null || child.signalCode !== null)
      return child?.exitCode ?? null;
    const gone = once(child, 'exit');
    child.kill(signal);
    await gone;
    return child.exitCode;
  };
  return {
    ...place,
    pid: () => child?.pid ?? -1,
    isRunning: () => child !== null && child.exitCode === null && child.signalCode === null,
    start: async (more = []) => {
      const [command = process.execPath, ...parameters] = machine.command([
        // No source maps, as in production: reading them is a third of a node's start.
        ...[process.execPath, ...processOptions],
        ...[entry, 'serve', '--config', place.configFile, ...more],
      ]);
      const started = spawn(command, parameters, {
        stdio: ['ignore', 'pipe', 'pipe'],
        env: { ...process.env, ...environment },
      });
      child = started;
      running.add(started);
      started.once('exit', () => running.delete(started));
      await new Promise<void>((done, fail) => {
        let printed = '';
        const collect = (chunk: Buffer): void => {
          if (printed.length < 64_000) printed += chunk.toString();
          if (printed.includes('listens on')) done();
        };
        started.stdout.on('data', collect);
        started.stderr.on('data', collect);
        started.once('exit', (code) =>
          fail(new Error(`${place.name} ended with ${code}: ${printed}${tail(place.logFile)}`)),
        );
      });
    },
    stop: () => end('SIGTERM'),
    kill: async () => {
      await end('SIGKILL');
    },
    signal: (name) => {
      child?.kill(name);
    },
  };
}

function tail(path: string): string {
  try {
    return `\n${readFileSync(path, 'utf8').split('\n').slice(-20).join('\n')}`;
  } catch {
    return '';
  }
}

function tierOf(nodes: readonly TierNode[], founded: Founded): Tier {
  const [first, second, third] = nodes;
  if (first === undefined || second === undefined || third === undefined) throw new Error('three nodes');
  const { directory, token, caFile } = founded;
  const send = caFile === null ? fetch : requestPartsOf(trustOf(founded)).fetch;
  const anyRunning = (): TierNode => {
    const node = nodes.find((one) => one.isRunning());
    if (node === undefined) throw new Error('no node of the tier runs');
    return node;
  };
  const call: Tier['call'] = async (method, path, body, node, timeoutMs = ANSWER_TIMEOUT_MS) => {
    const response = await send(`${(node ?? anyRunning()).httpUrl}${path}`, {
      method,
      headers: {
        authorization: `Bearer ${token}`,
        ...(body === undefined ? {} : { 'content-type': 'application/json' }),
      },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
      signal: AbortSignal.timeout(timeoutMs),
    });
    const text = await response.text();
    return {
      status: response.status,
      body: text.startsWith('{') || text.startsWith('[') ? JSON.parse(text) : text,
    };
  };
  return {
    ...founded,
    nodes: [first, second, third],
    urls: nodes.map(({ httpUrl }) => httpUrl),
    call,
    leader: () =>
      eventually('a leader is elected', () => {
        const asked = nodes
          .filter((one) => one.isRunning())
          .map(async (node) => {
            const { body } = await call('GET', '/v1/status', undefined, node, STATUS_WITHIN_MS);
            const { role } = (body as { node?: { role?: string } }).node ?? {};
            return role === 'leader' ? node : Promise.reject(new Error(`${node.name} does not lead`));
          });
        return Promise.any(asked).catch(() => null);
      }),
    close: async () => {
      await Promise.all(nodes.map((node) => node.kill()));
      rmSync(directory, { recursive: true, force: true });
      directories.delete(directory);
    },
  };
}
