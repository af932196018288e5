/** A tier of one node on a given data directory, run by the `pollux` command of a given build. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { StatusAnswer } from '../../src/contract/status.ts';
import { eventually } from '../support/eventually.ts';
import { freePort } from '../support/ports.ts';

export const TOKEN = 'an-operator-token-of-a-released-tier';
const MOST_OUTPUT_CHARACTERS = 64_000;
/** The first answer about external clusters waits for Kafka's client to load, which is slow on a busy machine. */
const CALL_TIMEOUT_MS = 120_000;

const running = new Set<ChildProcess>();
/** A node that a failed test left running would keep the test's process from ending. */
export function killRunningNodes(): void {
  for (const child of running) child.kill('SIGKILL');
}
process.once('exit', killRunningNodes);

export type OneNodeOptions = {
  /** `dist/src/main/pollux.js` of the build. */
  readonly entry: string;
  /** Gets the configuration file; the node keeps its data in `data` below it. */
  readonly directory: string;
  readonly entriesBeforeSnapshot?: number;
  /** Further sections of the configuration. */
  readonly sections?: object;
  /** Sets the node's wall clock ahead. */
  readonly aheadMs?: number;
  /** Runs once the node listens, for a node that needs an operator to become ready. */
  readonly beforeReady?: (node: OneNode) => Promise<void>;
};

export type OneNode = {
  readonly httpUrl: string;
  readonly rocketmqPort: number;
  call(
    method: string,
    path: string,
    body?: unknown,
    token?: string,
  ): Promise<{ readonly status: number; readonly body: unknown }>;
  /** SIGTERM; answers the exit code. */
  stop(): Promise<number | null>;
};

/** Options of `node`. pollux reads the wall clock only by `Date.now`, and worker threads inherit these options. */
const clockAhead = (aheadMs: number): string[] =>
  aheadMs === 0 ? [] : ['--import', `data:text/javascript,const{now}=Date;Date.now=()=>now()+${aheadMs}`];

/** Resolves once the node leads and is ready; rejects with what it printed where it ends before. */
export async function startOneNode(options: OneNodeOptions): Promise<OneNode> {
  const { entry, directory, entriesBeforeSnapshot = 50_000, sections, aheadMs = 0 } = options;
  const http = await freePort();
  const peer = await freePort();
  const rocketmq = await freePort();
  const httpUrl = `http://127.0.0.1:${http}`;
  // The founding keeps the token in the state; from then on it has to be known from there.
  const founds = !existsSync(join(directory, 'data'));
  const configuration = {
    node: 'pollux-a',
    dataDirectory: 'data',
    sites: [
      { name: 'idc-a', kind: 'idc' },
      { name: 'idc-b', kind: 'idc' },
    ],
    nodes: [{ name: 'pollux-a', site: 'idc-a', peer: `127.0.0.1:${peer}`, http: httpUrl }],
    listen: {
      http: `127.0.0.1:${http}`,
      peer: `127.0.0.1:${peer}`,
      rocketmq: `127.0.0.1:${rocketmq}`,
    },
    peerSecret: { environment: 'RELEASED_PEER_SECRET' },
    ...(founds ? { operatorToken: { environment: 'RELEASED_OPERATOR_TOKEN' } } : {}),
    redis: { steeringSecret: { environment: 'RELEASED_STEERING_SECRET' } },
    consensus: { entriesBeforeSnapshot },
    ...sections,
    log: { level: 'warn' },
  };
  // YAML takes JSON as it is.
  const configFile = join(directory, 'node.yaml');
  writeFileSync(configFile, JSON.stringify(configuration));
  const child = spawn(process.execPath, [...clockAhead(aheadMs), entry, 'serve', '--config', configFile], {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: {
      ...process.env,
      RELEASED_PEER_SECRET: 'a-peer-secret-of-a-released-tier-0123456789',
      RELEASED_STEERING_SECRET: 'a-steering-secret-of-a-released-tier-0123456789',
      RELEASED_OPERATOR_TOKEN: TOKEN,
    },
  });
  running.add(child);
  let printed = '';
  const ended = once(child, 'exit').then(() => running.delete(child));
  const listens = new Promise<boolean>((resolve) => {
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (chunk: Buffer) => {
        printed = `${printed}${chunk.toString()}`.slice(-MOST_OUTPUT_CHARACTERS);
        if (printed.includes('listens on')) resolve(true);
      });
    void ended.then(() => resolve(false));
  });
  const call: OneNode['call'] = async (method, path, body, token = TOKEN) => {
    const response = await fetch(`${httpUrl}${path}`, {
      method,
      headers: {
        authorization: `Bearer ${token}`,
        ...(body === undefined ? {} : { 'content-type': 'application/json' }),
      },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
      signal: AbortSignal.timeout(CALL_TIMEOUT_MS),
    });
    const text = await response.text();
    return { status: response.status, body: /^[[{]/.test(text) ? JSON.parse(text) : text };
  };
  const stop = async (): Promise<number | null> => {
    child.kill('SIGTERM');
    await ended;
    return child.exitCode;
  };
  if (!(await listens)) throw new Error(`the node ended with ${child.exitCode}: ${printed}`);
  const node = { httpUrl, rocketmqPort: rocketmq, call, stop };
  await options.beforeReady?.(node);
  const isReady = async (): Promise<boolean> => (await call('GET', '/readyz')).status === 200;
  await eventually('the node is ready', async () => !running.has(child) || (await isReady()));
  if (!running.has(child)) throw new Error(`the node ended with ${child.exitCode}: ${printed}`);
  return node;
}

/** Refuses to go on after a refusal: what was not taken would be missing from the fixture. */
export async function taken(node: OneNode, method: string, path: string, body?: unknown): Promise<unknown> {
  const answer = await node.call(method, path, body);
  if (answer.status >= 300) throw new Error(`${method} ${path}: ${JSON.stringify(answer)}`);
  return answer.body;
}

/** Commits a command as the step of a restore. It is repeated while the node has no leadership. */
export const commitStep = (
  node: OneNode,
  step: { readonly type: string } & Record<string, unknown>,
): Promise<boolean> =>
  eventually(`${step.type} is committed`, async () => {
    const { tierId } = (await taken(node, 'GET', '/v1/status')) as StatusAnswer;
    const { refusals } = (await taken(node, 'POST', '/v1/restore', { tierId, steps: [step] })) as {
      refusals: unknown[];
    };
    if (refusals[0] !== null) throw new Error(JSON.stringify(refusals));
    return true;
  });
