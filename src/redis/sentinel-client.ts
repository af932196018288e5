/**
 * A client of real Sentinels (6.2 or newer), for adoption: it lists their masters and removes them. Each
 * request has a connection of its own. Answers are bounded before they are used, because they may not come
 * from a Sentinel.
 */
import type { ConnectionOptions } from 'node:tls';
import { z } from 'zod';
import {
  type MasterSeen,
  SENTINEL_OPTIONS,
  type SentinelPort,
  type SentinelSeen,
  type ServerIds,
  type SlaveSeen,
} from '../core/adoption/sentinel-port.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import {
  type Credentials,
  type OpenConnection,
  openConnection,
  type RedisCommand,
  type RedisConnection,
} from './connections.ts';
import { parseInfo, serverReport } from './info-report.ts';
import { REDIS_LIMITS } from './limits.ts';
import type { CallFailure } from './outcome.ts';
import type { DriverLogger } from './redis-driver.ts';

/** Two fields of an answer as `host:port`; null if they are no address. */
const addressIn = (host: string | undefined, port: string | undefined): string | null => {
  if (host === undefined || !/^[A-Za-z0-9._:-]{1,255}$/.test(host) || !/^[1-9]\d{0,4}$/.test(port ?? ''))
    return null;
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
};

type Account = { readonly owner: Credentials; readonly tls: ConnectionOptions | null };

export const slavesOf = (
  open: OpenConnection,
  account: Account,
  master: string,
): Promise<Result<readonly string[]>> =>
  ask(open, account, master, ['INFO', 'replication'], (text) => slavesIn(master, text));

/** The ids of the Sentinels connected to a server. A Sentinel names its connections `sentinel-<id>-…`. */
const watchersOf = (
  open: OpenConnection,
  account: Account,
  server: string,
): Promise<Result<readonly string[]>> =>
  ask(open, account, server, ['CLIENT', 'LIST'], (text) => {
    const ids = new Set([...text.matchAll(/ name=sentinel-([0-9a-f]{1,40})-/g)].map(([, id = '']) => id));
    return accepted([...ids].slice(0, LIMITS.sentinelsPerMaster));
  });

const idsOf = (open: OpenConnection, account: Account, server: string): Promise<Result<ServerIds>> =>
  ask(open, account, server, ['INFO'], (text) => {
    const report = serverReport(parseInfo(text));
    return report === null
      ? refused('brokerRefused', `${server} is no data server.`)
      : accepted({ incarnation: report.incarnation, lineage: report.lineage });
  });

async function ask<Value>(
  open: OpenConnection,
  { owner, tls }: Account,
  address: string,
  command: RedisCommand,
  read: (text: string) => Result<Value>,
): Promise<Result<Value>> {
  const timeoutMs = REDIS_LIMITS.controlConnectTimeoutMs;
  const opened = await open({ address, tls, timeoutMs, credentials: owner });
  if (!opened.ok) return undeclaredRefusal(address, opened);
  try {
    const answer = await opened.value.call(command, REDIS_LIMITS.controlCommandTimeoutMs);
    return answer.ok ? read(String(answer.value)) : undeclaredRefusal(address, answer);
  } finally {
    opened.value.close();
  }
}

/** Ends `detail` with exactly one full stop. */
const withDot = (detail: string): string => `${detail.trim().replace(/\.+$/, '')}.`;

function undeclaredRefusal(master: string, { kind, detail }: CallFailure) {
  return kind === 'answeredError'
    ? refused('brokerRefused', `${master} answers: ${withDot(detail)}`)
    : refused('brokerUnreachable', `${master} does not answer: ${withDot(detail)}`);
}

/** Lines such as `slave0:ip=10.1.0.2,port=6379,state=online,offset=1,lag=0`. */
function slavesIn(master: string, text: string): Result<readonly string[]> {
  const fields = parseInfo(text);
  if (fields.get('role') === 'slave') {
    const upstream = addressIn(fields.get('master_host'), fields.get('master_port'));
    return refused(
      'brokerRefused',
      `${master} is a slave of ${upstream ?? 'another server'}: name its master.`,
    );
  }
  if (fields.get('role') !== 'master') return refused('brokerRefused', `${master} is no data server.`);
  const slaves: string[] = [];
  for (const [name, value] of fields) {
    if (!/^slave\d+$/.test(name)) continue;
    const parts = new Map(
      value.split(',').map((part) => [part.split('=')[0] ?? '', part.split('=')[1] ?? '']),
    );
    const address = addressIn(parts.get('ip'), parts.get('port'));
    if (address === null || slaves.length >= LIMITS.slavesPerMaster)
      return refused('brokerRefused', `${master} returned an invalid list of slaves.`);
    slaves.push(address);
  }
  // Valkey lists a slave twice while it fetches a snapshot on a second channel.
  return accepted([...new Set(slaves)]);
}

export type SentinelClientOptions = {
  /** The login at the Sentinels; null if they need no password. */
  readonly login: Credentials;
  /** The operator's account, used on data servers that have no pollux users yet. */
  readonly owner: Credentials;
  readonly tls: ConnectionOptions | null;
};

type SentinelClientPorts = {
  readonly logger: DriverLogger;
  /** Opens connections to Sentinels and servers. The default uses real sockets. */
  readonly openConnection?: OpenConnection;
};

/** Rejects control characters, which a terminal would interpret. */
const word = z
  .string()
  .max(LIMITS.opaqueCharacters)
  .regex(/^\P{C}*$/u);
/** Parses one record of a SENTINEL reply, a flat list of alternating field names and values, into a map. */
const recordSchema = z
  .array(word)
  .max(256)
  .transform((words) => {
    const fields = new Map<string, string>();
    for (let at = 0; at + 1 < words.length; at += 2) fields.set(words[at] ?? '', words[at + 1] ?? '');
    return fields;
  });
type Fields = z.output<typeof recordSchema>;

const recordsSchema = (most: number) => z.array(recordSchema).max(most);
/**
 * A record begins with the master's name. Any name is accepted, so that one invalid name does not hide the
 * rest.
 */
const masterNameSchema = z
  .tuple([z.literal('name'), z.string()], z.unknown())
  .transform(([, name]) => name.slice(0, LIMITS.opaqueCharacters));
/** Masters beyond the limit are counted in `leftOff`, but not parsed. */
const mastersSchema = z
  .array(z.unknown())
  .transform((all) => ({ first: all.slice(0, LIMITS.mastersPerSentinel), leftOff: all.length }))
  .pipe(z.object({ first: z.array(masterNameSchema), leftOff: z.number() }))
  .transform(({ first, leftOff }) => ({ first, leftOff: leftOff - first.length }));
const idSchema = z.string().regex(/^[0-9a-f]{40}$/);

const ownAddress = (fields: Fields): string | null => addressIn(fields.get('ip'), fields.get('port'));
const flagsIn = (fields: Fields): readonly string[] => (fields.get('flags') ?? '').split(',');

function slaveIn(fields: Fields): SlaveSeen | null {
  const address = ownAddress(fields);
  const priority = Number(fields.get('slave-priority'));
  if (address === null || !Number.isSafeInteger(priority) || priority < 0) return null;
  return {
    address,
    flags: flagsIn(fields),
    follows: addressIn(fields.get('master-host'), fields.get('master-port')),
    linkUp: fields.get('master-link-status') === 'ok',
    priority,
  };
}

function otherIn(fields: Fields): SentinelSeen | null {
  const address = ownAddress(fields);
  const id = idSchema.safeParse(fields.get('runid'));
  return address === null || !id.success ? null : { address, id: id.data };
}

/** Reads all records; null if any of them is invalid. */
function allOf<Value>(records: readonly Fields[], read: (fields: Fields) => Value | null): Value[] | null {
  const values = records.flatMap((fields) => read(fields) ?? []);
  return values.length === records.length ? values : null;
}

const NO_SUCH_MASTER = /No such master with that name/;

export function sentinelRefusal(sentinel: string, master: string | null, failure: CallFailure) {
  const { kind, detail } = failure;
  if (kind !== 'answeredError')
    return refused('brokerUnreachable', `Sentinel ${sentinel} does not answer: ${withDot(detail)}`);
  if (NO_SUCH_MASTER.test(detail))
    return refused('unknownMaster', `Sentinel ${sentinel} watches no master ${master}.`, { field: 'master' });
  if (/NOAUTH|WRONGPASS|invalid password/.test(detail)) {
    return refused(
      'brokerRefused',
      `Sentinel ${sentinel} asks for another password. Set it as redis.sentinels in the configuration of every node.`,
    );
  }
  if (/NOPERM/.test(detail))
    return refused(
      'brokerRefused',
      `Sentinel ${sentinel} does not let this account do it: ${withDot(detail)}`,
    );
  if (/unknown command/i.test(detail))
    return refused(
      'brokerRefused',
      `${sentinel} is no Sentinel: it does not know the SENTINEL command. It may be a data server.`,
    );
  return refused('brokerRefused', `Sentinel ${sentinel} answers: ${withDot(detail)}`);
}

const unreadable = (sentinel: string, command: string) =>
  refused('brokerRefused', `${sentinel} gave an answer to ${command} that a Sentinel would not give.`);

export function createSentinelClient(
  options: SentinelClientOptions,
  ports: SentinelClientPorts,
): SentinelPort {
  const open = ports.openConnection ?? openConnection;

  const ask = async <Schema extends z.ZodType>(
    connection: RedisConnection,
    sentinel: string,
    command: readonly [name: string, master?: string],
    schema: Schema,
  ): Promise<Result<z.output<Schema>>> => {
    const [name, master = null] = command;
    const words = ['SENTINEL', name, ...(master === null ? [] : [master])];
    const answer = await connection.call(words, REDIS_LIMITS.controlCommandTimeoutMs);
    if (!answer.ok) return sentinelRefusal(sentinel, master, answer);
    const parsed = schema.safeParse(answer.value);
    return parsed.success ? accepted(parsed.data) : unreadable(sentinel, `SENTINEL ${name}`);
  };

  const during = async <Value>(
    sentinel: string,
    work: (connection: RedisConnection) => Promise<Result<Value>>,
  ): Promise<Result<Value>> => {
    const timeoutMs = REDIS_LIMITS.controlConnectTimeoutMs;
    const opened = await open({ address: sentinel, tls: options.tls, timeoutMs, credentials: options.login });
    if (!opened.ok) return sentinelRefusal(sentinel, null, opened);
    try {
      return await work(opened.value);
    } finally {
      opened.value.close();
    }
  };

  const lookWith = async (
    connection: RedisConnection,
    sentinel: string,
    name: string,
  ): Promise<Result<MasterSeen>> => {
    const id = await ask(connection, sentinel, ['MYID'], idSchema);
    if (!id.ok) return id;
    const master = await ask(connection, sentinel, ['MASTER', name], recordSchema);
    if (!master.ok) return master;
    const slaves = await ask(connection, sentinel, ['SLAVES', name], recordsSchema(LIMITS.slavesPerMaster));
    if (!slaves.ok) return slaves;
    const others = await ask(
      connection,
      sentinel,
      ['SENTINELS', name],
      recordsSchema(LIMITS.sentinelsPerMaster),
    );
    if (!others.ok) return others;
    const seen = masterIn({ id: id.value, address: sentinel }, master.value, slaves.value, others.value);
    return seen === null ? unreadable(sentinel, `SENTINEL MASTER ${name}`) : accepted(seen);
  };

  return {
    masters: (sentinel) =>
      during(sentinel, async (connection) => {
        const records = await ask(connection, sentinel, ['MASTERS'], mastersSchema);
        if (!records.ok) return records;
        const { first, leftOff } = records.value;
        return accepted({ names: first.sort(), leftOff });
      }),
    slavesOf: (master) => slavesOf(open, options, master),
    watchersOf: (server) => watchersOf(open, options, server),
    idsOf: (server) => idsOf(open, options, server),
    look: (sentinel, name) => during(sentinel, (connection) => lookWith(connection, sentinel, name)),
    remove: (sentinel, name) =>
      during(sentinel, async (connection) => {
        const removed = await ask(connection, sentinel, ['REMOVE', name], z.literal('OK'));
        const isGone = removed.ok || removed.refusal.code === 'unknownMaster';
        ports.logger.info({ sentinel, master: name, isGone }, 'a Sentinel was told to stop watching');
        return isGone ? accepted(null) : removed;
      }),
  };
}

function masterIn(
  sentinel: SentinelSeen,
  fields: Fields,
  slaveRecords: readonly Fields[],
  otherRecords: readonly Fields[],
): MasterSeen | null {
  const address = ownAddress(fields);
  const quorum = Number(fields.get('quorum'));
  const slaves = allOf(slaveRecords, slaveIn);
  const others = allOf(otherRecords, otherIn);
  if (address === null || slaves === null || others === null) return null;
  if (!Number.isSafeInteger(quorum) || quorum < 1) return null;
  const settings = SENTINEL_OPTIONS.flatMap((name) => {
    const value = fields.get(name);
    return value === undefined || value === '' ? [] : [[name, value] as const];
  });
  return { sentinel, address, flags: flagsIn(fields), quorum, settings, slaves, others };
}
