/** The tier on which `repeated-commands.test.ts` runs its command lines, and a picture of all that they can change. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { parseBackup } from '../../../src/backup/backup-file.ts';
import { downloadBackup } from '../../../src/cli/backup-download.ts';
import { ENDPOINTS, type EndpointName } from '../../../src/contract/endpoints.ts';
import { clusterName, nodeName } from '../../../src/core/primitives/identifiers.ts';
import type { MetadataState } from '../../../src/core/state/state.ts';
import { isNote } from '../../../src/core/state/tier/history.ts';
import { delayedKeys } from '../../../src/core/streams/delayed.ts';
import { openDiskLog } from '../../../src/platform/disk-log/disk-log.ts';
import { runLine, type Said } from '../../cli/run-against.ts';
import { ANSWER_TIMEOUT_MS, eventually } from '../../support/eventually.ts';
import { type Ground, isWhole, prepareGround, taken } from '../../support/ground.ts';
import { runPollux } from '../../support/pollux-process.ts';
import { type RedisServer, type RedisServerOptions, startRedis } from '../../support/redis-server.ts';
import type { TierNode } from '../../support/tier.ts';

/** The fields of the state, at any depth, that the nodes change by themselves, or that only record what was asked. */
const NOT_COMPARED: readonly string[] = [
  'appliedIndex',
  'appliedTerm',
  'changes',
  'notices',
  'checkpoint',
  'floor',
  'syncSets',
  'steps',
  'incarnation',
  'servers',
  'memoryLimit',
  'accountsVersion',
  'resolved',
  'notes',
  'pendingAlignment',
  'completeSinceWallMs',
];

/** The topic whose Streams are part of the picture. */
export const WATCHED_TOPIC = 'paid';

function endpointOf(method: string, { pathname }: URL): EndpointName {
  const found = Object.entries(ENDPOINTS).find(
    ([, one]) =>
      one.method === method && new RegExp(`^${one.path.replaceAll(/:\w+/g, '[^/]+')}$`).test(pathname),
  );
  return (found?.[0] ?? assert.fail(`${method} ${pathname} is no endpoint`)) as EndpointName;
}

/** Yields a line for each value inside `value`, so that a difference between two pictures names its field. */
function* linesOf(path: string, value: unknown, ignored: readonly string[]): Generator<string> {
  if (typeof value !== 'object' || value === null) yield `${path} = ${String(value)}`;
  else
    for (const [key, inner] of value instanceof Map ? value : Object.entries(value))
      if (!ignored.includes(key)) yield* linesOf(`${path}.${key}`, inner, ignored);
}

/** How many entries a Stream or a sorted set has, and how far each consumer group has read a Stream. */
async function contentsOf(client: Redis, key: string): Promise<unknown> {
  const type = await client.type(key);
  if (type === 'zset') return client.zcard(key);
  return type === 'stream' ? [await client.xlen(key), await client.xinfo('GROUPS', key)] : undefined;
}

/** A node that takes the tier's place for a command that the tier has no use for. */
type StandIn = { readonly url: string; readonly token: string; readonly state: MetadataState };

export class Scene {
  readonly ground: Ground;
  readonly folder: string;
  /** What the words in braces stand for in a command line. */
  readonly values = new Map<string, string>();
  /** The endpoints that command lines have called. */
  readonly called = new Set<EndpointName>();
  /** While this is set, the state is read from the first running node's own copy. */
  hasNoLeader = false;
  readonly #servers = new Map<string, RedisServer>();
  readonly #clients = new Map<RedisServer, Redis>();
  readonly #closers: (() => unknown)[] = [];
  #standIn: StandIn | null = null;

  private constructor(ground: Ground) {
    this.ground = ground;
    this.folder = join(ground.tier.directory, 'operator');
    mkdirSync(this.folder);
    this.values.set('folder', this.folder);
    for (const { id, redis } of ground.groups.flatMap(({ servers }) => servers)) this.#servers.set(id, redis);
  }

  static async open(): Promise<Scene> {
    const layout = [
      { group: 'orders-a', sites: ['idc-a', 'idc-a', 'idc-b'] },
      { group: 'orders-b', sites: ['idc-b', 'idc-a'] },
    ] as const;
    return new Scene(await prepareGround({ layout, policy: 'any-one' }));
  }

  async close(): Promise<void> {
    for (const close of this.#closers) await close();
    await this.ground.close();
  }

  closeLater(close: () => unknown): void {
    this.#closers.push(close);
  }

  /** Sends all further command lines to this node. */
  turnTo(standIn: StandIn): void {
    this.#standIn = standIn;
  }

  get #runningNodes(): TierNode[] {
    return this.ground.tier.nodes.filter((node) => node.isRunning());
  }

  async run(line: string, token = this.#standIn?.token ?? this.ground.tier.token): Promise<Said> {
    const words = line
      .split(' ')
      .map((word) =>
        word.replaceAll(/\{([\w-]+)\}/g, (_, name) => this.values.get(name) ?? assert.fail(name)),
      );
    const nodes = this.#standIn?.url ?? this.#runningNodes.map(({ httpUrl }) => httpUrl).join();
    const env = { POLLUX_NODES: nodes, POLLUX_TOKEN: token };
    // Only the real process can open a node's data directory.
    if (line.startsWith('member recover'))
      return runPollux(words, env).then(({ code, stdout, stderr }) => ({ exit: code ?? -1, stdout, stderr }));
    const recording: typeof fetch = (input, init) => {
      this.called.add(endpointOf(init?.method ?? 'GET', new URL(String(input))));
      return fetch(input, init);
    };
    return runLine(words, { env, fetch: recording });
  }

  /** Runs a command line that has to succeed, and returns what it prints. */
  async must(line: string, token?: string): Promise<string> {
    const { exit, stdout, stderr } = await this.run(line, token);
    assert.equal(exit, 0, `${line}: ${stdout}${stderr}`);
    return stdout;
  }

  write(file: string, text: string): void {
    writeFileSync(join(this.folder, file), text, { mode: 0o600 });
  }

  /** Starts a Redis server, whose address `{name}` then stands for. */
  async startServer(name: string, options: RedisServerOptions = {}): Promise<RedisServer> {
    const config = options.sentinel ? [] : ['repl-diskless-sync-delay 0'];
    const server = await startRedis({ ...options, config: [...config, ...(options.config ?? [])] });
    this.closeLater(() => server.stop());
    this.#servers.set(name, server);
    this.values.set(name, server.address);
    return server;
  }

  server(name: string): RedisServer {
    return this.#servers.get(name) ?? assert.fail(`no server ${name}`);
  }

  async isWhole(group: string): Promise<void> {
    await eventually(`${group} is whole`, async () => isWhole(await this.ground.group(group)));
  }

  async state(): Promise<MetadataState> {
    const nodes = this.#runningNodes.map(({ httpUrl }) => httpUrl);
    const connection = { nodes, token: this.ground.tier.token, timeoutMs: ANSWER_TIMEOUT_MS };
    const backup = taken(
      await downloadBackup(connection, nodes.length === 1 || this.hasNoLeader, parseBackup),
      'the state',
    );
    return backup.ok ? backup.value.state : assert.fail(backup.refusal.message);
  }

  /** The replicated state, the operator's files, and what the master of orders-a holds. */
  async picture(ignored: readonly string[]): Promise<string[]> {
    if (this.#standIn !== null) return [...linesOf('', this.#standIn.state, NOT_COMPARED)];
    const files = readdirSync(this.folder, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => join(parentPath, name))
      .map((path) => `${path} = ${hash('sha256', readFileSync(path))}`);
    if (this.#runningNodes.length === 0) return [...files, `tier = ${await this.#tierOfSurvivor()}`];
    const state = await this.state();
    const picture = {
      ...state,
      history: state.history.filter((record) => !isNote(record)).map(({ id }) => id),
      silences: [...state.silences.values()],
      master: await this.#masterPicture(state),
    };
    return [...files, ...linesOf('', picture, [...NOT_COMPARED, ...ignored])];
  }

  async #masterPicture({ groups }: MetadataState): Promise<object | null> {
    const master = [...groups.values()].find(({ name }) => name === 'orders-a')?.master ?? null;
    if (master === null) return null;
    const server = this.server(master);
    const client = this.#clients.get(server) ?? server.client();
    this.#clients.set(server, client);
    const keys = new Map<string, unknown>();
    for (const key of [
      ...(await client.keys(`*${WATCHED_TOPIC}*`)),
      ...delayedKeys(clusterName('default')),
    ]) {
      const contents = await contentsOf(client, key);
      if (contents !== undefined) keys.set(key, contents);
    }
    return {
      keys,
      maxmemory: /^maxmemory:(\d+)/m.exec(await client.info('memory'))?.[1],
      hasTimeFence: (await client.info('replication')).includes('min_slaves_good_slaves'),
    };
  }

  async #tierOfSurvivor(): Promise<string | null> {
    const { name, dataDirectory } = this.ground.tier.nodes[1];
    const log = await openDiskLog({ directory: dataDirectory, node: nodeName(name) });
    const { tierId } = log.identity();
    await log.close();
    return tierId;
  }
}
