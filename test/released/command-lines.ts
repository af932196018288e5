/** Command lines as somebody typed them, run to their first question to the tier, which refuses it. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { CommandUnknownOpts } from 'commander';
import { selfSignedPem } from '../support/self-signed.ts';

const REFUSAL = { code: 'unauthorized', message: 'this tier refuses everything' } as const;

type World = {
  readonly stdout: { write(text: string): unknown };
  readonly stderr: { write(text: string): unknown };
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly isTTY: boolean;
  readonly fetch: typeof fetch;
  readonly version: string;
  readonly recoverNode?: (order: object) => Promise<{ readonly ok: false; readonly refusal: typeof REFUSAL }>;
};

/** The command line of a build. */
export type Cli = {
  runCli(argv: readonly string[], io: World, services: readonly CommandUnknownOpts[]): Promise<number>;
  /** Make the commands `dev`, `serve` and `gateway`, which have no action yet. */
  readonly services: readonly (() => CommandUnknownOpts)[];
};

/** The first request of a command line, its order to recover a node, what it starts a service with, or else its exit code. */
export type Asked =
  | { readonly method: string; readonly path: string; readonly body: unknown }
  | { readonly recovery: object }
  | { readonly arguments: readonly string[]; readonly options: object }
  | { readonly exitCode: number };

const WRONG_USAGE = 2;
/** Stands for a folder without an archive. A search there asks no node, and ends with a refusal. */
const EMPTY_ARCHIVE = 'EMPTY_ARCHIVE';

const APPLICATION = `
name: checkout
owner: team-checkout
contact: checkout@example.com
businessLine: retail
class: S1
bounds: { age: 2m, imbalance: off }
topics:
  payments: { queues: { orders-a: 4, orders-b: 4 }, order: true, limits: { perSecond: 5000 } }
  clicks: { queues: { events: 6 }, bounds: { productionIdle: 10m } }
consumerGroups:
  billing: { topics: [payments], bounds: { backlog: 5000 } }
environments:
  production: { cluster: retail, webhook: https://alerts.example.com/checkout }
`;

const SERVICE = `
name: checkout
owner: team-checkout
contact: checkout@example.com
class: S2
service:
  bounds: { breakerOpen: 30s, callsBlocked: 10m, blockedShare: 0.25, hostsUnreadable: off }
`;

const GROUPS = `
cluster: default
groups:
  orders-a:
    use: queue
    owner: team-shop
    labels: { class: gold }
    servers: [10.1.0.11:6379@idc-a, "b=10.2.0.11:6379@idc-b,priority=10"]
  sessions:
    servers: [10.1.0.21:6379@idc-a, 10.2.0.21:6379@idc-b]
    policy: any-one
    onShortage: degrade
    timeFenceSeconds: 0
    detectionMs: 2000
    patienceMs: 5000
    cooldownMs: 60000
    usersIn: main-file
`;

const WHOLE_GROUPS = `
groups:
  orders-a:
    kind: redis
    servers: [10.1.0.11:6379@idc-a, 10.2.0.11:6379@idc-b]
    redis: { maxmemory: 2gb, maxmemory-policy: noeviction, appendfsync: everysec }
`;

/** The files that words in capitals stand for. `--ca-file` replaces the injected `fetch`, so only a line that asks nothing may have it. */
const CONTENTS = new Map([
  ['TOKEN_FILE', () => 'sesame\n'],
  ['SECRET_FILE', () => 'a-secret-of-a-released-tier-0123456789\n'],
  ['PEM_FILE', selfSignedPem],
  ['APPLICATION_FILE', () => APPLICATION],
  ['SERVICE_FILE', () => SERVICE],
  ['BROKERS_FILE', () => JSON.stringify({ password: 'sesame' })],
  ['GROUPS_FILE', () => GROUPS],
  ['WHOLE_GROUPS_FILE', () => WHOLE_GROUPS],
  ['SENTINEL_FILE', () => 'sentinel monitor orders 10.1.0.5 6379 2\nsentinel auth-pass orders sesame\n'],
]);

/** A file is made anew for each line. What a line writes below `FOLDER/` stays for the lines that follow. */
function wordFor(word: string, directory: string, backup: string): string {
  if (word === 'BACKUP_FILE') return backup;
  if (word === EMPTY_ARCHIVE) return mkdtempSync(path.join(directory, 'archive-'));
  const file = path.join(directory, word);
  const contents = CONTENTS.get(word);
  if (contents !== undefined) writeFileSync(file, contents(), { mode: 0o600 });
  else if (word === 'NEW_FILE') rmSync(file, { force: true });
  else if (!word.startsWith('FOLDER/')) return word;
  return file;
}

/**
 * What the line asks for first; an error with what was said where it fails before that. `cli` is that of the build in
 * question, `directory` takes the files that the line names, and `backup` stands for BACKUP_FILE.
 */
export async function askedBy(cli: Cli, line: string, directory: string, backup: string): Promise<Asked> {
  let said = '';
  let first: Asked | null = null;
  const keep = { write: (text: string) => (said += text) };
  const refuse: typeof fetch = async (input, init) => {
    const request = new Request(input, init);
    const { pathname, search } = new URL(request.url);
    const text = await request.text();
    first ??= {
      method: request.method,
      path: `${pathname}${search}`,
      body: text === '' ? null : JSON.parse(text),
    };
    return Response.json({ error: REFUSAL }, { status: 401 });
  };
  const words = line.split(' ').map((word) => wordFor(word, directory, backup));
  const env = { POLLUX_TOKEN: 'sesame', NEW_PASSWORD: 'a-new-password' };
  const services = cli.services.map((make) => {
    const service = make();
    return service.action(() => {
      first ??= { arguments: service.args, options: service.opts() };
    });
  });
  const world: World = {
    stdout: keep,
    stderr: keep,
    env,
    isTTY: false,
    fetch: refuse,
    version: 'any',
    recoverNode: async (order) => {
      first ??= { recovery: { ...order, config: undefined } };
      return { ok: false, refusal: REFUSAL };
    },
  };
  const code = await cli.runCli(words, world, services);
  const mayBeRefused = first !== null || line.includes(EMPTY_ARCHIVE);
  if (mayBeRefused ? code === WRONG_USAGE : code !== 0)
    throw new Error(`${line}: exit code ${code}: ${said}`);
  return first ?? { exitCode: code };
}
