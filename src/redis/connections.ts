/**
 * One connection to one server. It never reconnects, resends or queues. So a command was either sent on the
 * connection that it was meant for, or it failed. A connection that did not answer in time is closed, because
 * its command may still take effect. The connection is also closed if an answer exceeds its limit, or if the
 * server sends data that was not requested.
 */

import type { Socket } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import { messageOf } from '../core/primitives/error-message.ts';
import { resolver } from '../net/outbound/resolver.ts';
import { type AnswerLimit, AnswerReader, type WholeAnswer } from './answer-reader.ts';
import { followDial } from './dial-failures.ts';
import { REDIS_LIMITS } from './limits.ts';
import type { CallFailure, RedisAnswer } from './outcome.ts';
import { isDelivered } from './tcp-table.ts';

export type RedisReply = WholeAnswer['value'];
export type RedisCommand = readonly string[];

/** `null` skips the login. Such a client is `default`, if the server asks for no password. */
export type Credentials = { readonly username: string; readonly password: string } | null;

export type ConnectionSettings = {
  readonly address: string;
  readonly credentials: Credentials;
  readonly tls: ConnectionOptions | null;
  readonly timeoutMs: number;
  /** Which of the host name's IP addresses is tried first; by default the one that worked last. */
  readonly addressIndex?: number | undefined;
  /** Answers carry application data: they get a larger limit, and strings are decoded as latin1. */
  readonly readsData?: boolean;
};

export type RedisConnection = {
  call(command: RedisCommand, timeoutMs: number): Promise<RedisAnswer<RedisReply>>;
  /** MULTI, the commands, EXEC. An error in any of them is a failure that names the command, never its arguments. */
  transaction(
    commands: readonly RedisCommand[],
    timeoutMs: number,
  ): Promise<RedisAnswer<readonly RedisReply[]>>;
  isOpen(): boolean;
  /** True if the server's host has acknowledged, at the TCP level, every byte that was sent. */
  isDelivered?(): Promise<boolean>;
  /**
   * Called once when the other side ends the connection, or at once if it has ended. Not called for {@link
   * Connection.close}.
   */
  onLost(handler: (error: string) => void): void;
  close(): void;
};

/** Opens a connection. A real node uses {@link openConnection}; the simulator connects to its model servers instead. */
export type OpenConnection = (settings: ConnectionSettings) => Promise<RedisAnswer<RedisConnection>>;

/** `host:port` or `[v6]:port`; null for anything else. */
export function parseAddress(address: string): { readonly host: string; readonly port: number } | null {
  const match = /^(?:\[([0-9a-fA-F:.]+)\]|([^\s:[\]]+)):(\d{1,5})$/.exec(address);
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3]);
  return host === undefined || !(port >= 1 && port <= 65_535) ? null : { host, port };
}

export const failure = (kind: CallFailure['kind'], detail: string): CallFailure => ({
  ok: false,
  kind,
  // Redis echoes the arguments of an unknown command, including passwords, so they are cut off.
  detail: detail.replace(/, with args beginning with.*/s, '').slice(0, REDIS_LIMITS.errorCharacters),
});

/** Null if the address is not `host:port`. */
export function openSocket({
  address,
  tls,
  addressIndex,
}: Pick<ConnectionSettings, 'address' | 'tls' | 'addressIndex'>): Socket | null {
  const endpoint = parseAddress(address);
  if (endpoint === null) return null;
  return resolver.dial({ ...endpoint, tls, addressIndex }).setNoDelay();
}

export const encodeCommand = (words: RedisCommand): string =>
  `*${words.length}\r\n${words.map((word) => `$${Buffer.byteLength(word)}\r\n${word}\r\n`).join('')}`;

const ONE_LINE: AnswerLimit = { bytes: REDIS_LIMITS.answerLineBytes, values: 0 };
const LONG_ANSWERS: ReadonlyMap<string, AnswerLimit> = new Map<string, AnswerLimit>([
  ['ACL LIST', REDIS_LIMITS.listAnswer],
  ['SENTINEL MASTERS', REDIS_LIMITS.listAnswer],
  ['CLIENT LIST', REDIS_LIMITS.clientsAnswer],
]);

const limitOf = (command: RedisCommand): AnswerLimit =>
  (command.length === 2 ? LONG_ANSWERS.get(command.join(' ')) : undefined) ?? REDIS_LIMITS.answer;

/** A command's name and subcommand, for error messages. Arguments may hold passwords, so no message contains them. */
const nameOf = (command: RedisCommand): string => {
  const [name = '', subcommand] = command;
  return /^(ACL|CLIENT|CONFIG|PUBSUB|SENTINEL)$/.test(name) ? `${name} ${subcommand ?? ''}` : name;
};

/** After a stall of this process, timers run before sockets are read. An answer that has already arrived counts as in time. */
const timeoutAfterReads = (timeoutMs: number, timeOut: () => void): NodeJS.Timeout =>
  setTimeout(() => setImmediate(timeOut), timeoutMs);

/** Resolves with null if the promise takes longer than `timeoutMs`. */
function within<Value>(promise: Promise<Value>, timeoutMs: number): Promise<Value | null> {
  return new Promise((resolve) => {
    const timer = timeoutAfterReads(timeoutMs, () => resolve(null));
    promise.then((value) => {
      clearTimeout(timer);
      resolve(value);
    });
  });
}

function connectFailure(error: Error | null, timeoutMs: number): CallFailure {
  const code = error !== null && 'code' in error ? String(error.code) : '';
  const detail =
    error === null ? 'connection closed while it was opened' : `${code} ${messageOf(error)}`.trim();
  if (error === null || code === 'ECONNREFUSED' || code === 'ECONNRESET' || code === 'EPIPE') {
    return failure('connectionRefused', detail);
  }
  return failure('silent', code === 'ETIMEDOUT' ? `no connection within ${timeoutMs} ms` : detail);
}

/** Commands that were sent together, and their answers so far. */
type Batch = {
  readonly commands: readonly RedisCommand[];
  readonly answers: WholeAnswer[];
  readonly timeout: NodeJS.Timeout;
  settle(result: RedisAnswer<readonly WholeAnswer[]>): void;
};

const disconnected = (commands: readonly RedisCommand[], why: string): CallFailure =>
  failure('disconnected', `${nameOf(commands.at(-1) ?? [])}: ${why}`);

/** Pairs the commands on one socket with their answers. */
class Exchange {
  readonly #socket: Socket;
  readonly #reader: AnswerReader;
  readonly #limitOf: typeof limitOf;
  readonly #batches: Batch[] = [];
  #unsent = '';
  #ended: { readonly why: string; readonly isLost: boolean } | null = null;
  #onLost: ((error: string) => void) | null = null;

  constructor(socket: Socket, readsData: boolean) {
    this.#reader = new AnswerReader(readsData ? 'latin1' : 'utf8');
    this.#limitOf = readsData ? () => REDIS_LIMITS.dataAnswer : limitOf;
    this.#socket = socket;
    socket.on('data', (chunk: Buffer) => this.#read(chunk));
    socket.on('error', ({ message }) => this.#end(message, true));
    socket.on('end', () => this.#end('closed by the server', true));
  }

  isOpen(): boolean {
    return this.#ended === null;
  }

  onLost(handler: (error: string) => void): void {
    if (this.#ended?.isLost === true) handler(this.#ended.why);
    else this.#onLost = handler;
  }

  close(): void {
    this.#flush();
    this.#end('closed by this node', false);
  }

  send(commands: readonly RedisCommand[], timeoutMs: number): Promise<RedisAnswer<readonly WholeAnswer[]>> {
    return new Promise((settle) => {
      if (this.#ended !== null) return settle(disconnected(commands, this.#ended.why));
      const timeOut = (): void => {
        if (!this.#batches.includes(batch)) return;
        settle(failure('silent', `no answer within ${timeoutMs} ms`));
        this.close();
      };
      const batch: Batch = { commands, answers: [], settle, timeout: timeoutAfterReads(timeoutMs, timeOut) };
      this.#batches.push(batch);
      this.#write(commands.map(encodeCommand).join(''));
    });
  }

  /** An action pipelines dozens of commands. They share one system call, and wake the server once. */
  #write(text: string): void {
    if (this.#unsent === '') process.nextTick(() => this.#flush());
    this.#unsent += text;
  }

  #flush(): void {
    if (this.#unsent !== '' && this.#ended === null) this.#socket.write(this.#unsent);
    this.#unsent = '';
  }

  #read(chunk: Buffer): void {
    this.#reader.take(chunk);
    for (let [batch] = this.#batches; batch !== undefined; [batch] = this.#batches) {
      const { commands, answers } = batch;
      // Before EXEC, Redis answers each command of a transaction with a single line.
      const isQueued = answers.length < commands.length - 1;
      const reading = this.#reader.next(isQueued ? ONE_LINE : this.#limitOf(commands.at(-1) ?? []));
      if (reading.kind === 'broken') this.#end(reading.why, true);
      if (reading.kind !== 'whole') return;
      if (answers.push(reading) < commands.length) continue;
      this.#batches.shift();
      clearTimeout(batch.timeout);
      batch.settle({ ok: true, value: answers });
    }
    if (this.#reader.hasUnread()) this.#end('the server sent an answer that was not requested', true);
  }

  #end(why: string, isLost: boolean): void {
    if (this.#ended !== null) return;
    this.#ended = { why, isLost };
    this.#socket.destroy();
    for (const { commands, timeout, settle } of this.#batches.splice(0)) {
      clearTimeout(timeout);
      settle(disconnected(commands, why));
    }
    if (isLost) this.#onLost?.(why);
  }
}

function connectionOn(socket: Socket, { readsData = false }: ConnectionSettings): RedisConnection {
  const exchange = new Exchange(socket, readsData);
  return {
    call: async (command, timeoutMs) => {
      const sent = await exchange.send([command], timeoutMs);
      if (!sent.ok) return sent;
      const { value = null, error = null } = sent.value[0] ?? {};
      return error === null
        ? { ok: true, value }
        : failure('answeredError', `${nameOf(command)}: ${error.text}`);
    },
    transaction: async (commands, timeoutMs) => {
      const sent = await exchange.send([['MULTI'], ...commands, ['EXEC']], timeoutMs);
      if (!sent.ok) return sent;
      // EXEC only says that a transaction was discarded. The first error before it is the reason.
      const [error] = sent.value.flatMap((answer) => answer.error ?? []);
      if (error !== undefined) {
        const name = error.position === null ? 'EXEC' : nameOf(commands[error.position] ?? []);
        return failure('answeredError', `${name}: ${error.text}`);
      }
      const replies = sent.value.at(-1)?.value;
      return typeof replies === 'object' && replies?.length === commands.length
        ? { ok: true, value: replies }
        : failure('answeredError', 'EXEC: answer is incomplete');
    },
    isOpen: () => exchange.isOpen(),
    isDelivered: () => isDelivered(socket),
    onLost: (handler) => exchange.onLost(handler),
    close: () => exchange.close(),
  };
}

async function connectAndLogIn(
  socket: Socket,
  settings: ConnectionSettings,
): Promise<RedisAnswer<RedisConnection>> {
  const notConnected = await new Promise<CallFailure | null>((resolve) => {
    socket.once(settings.tls === null ? 'connect' : 'secureConnect', () => resolve(null));
    socket.on('error', (error) => resolve(connectFailure(error, settings.timeoutMs)));
    socket.once('close', () => resolve(connectFailure(null, settings.timeoutMs)));
  });
  if (notConnected !== null) return notConnected;
  const connection = connectionOn(socket, settings);
  const { credentials, tls, timeoutMs } = settings;
  if (credentials === null && tls === null) return { ok: true, value: connection };
  // With TLS 1.3 only the first answer shows whether the server has accepted this node's certificate.
  const first =
    credentials === null ? ['INFO', 'server'] : ['AUTH', credentials.username, credentials.password];
  const login = await connection.call(first, timeoutMs);
  if (login.ok || (credentials === null && login.kind === 'answeredError'))
    return { ok: true, value: connection };
  connection.close();
  // A connection that closes before the login is answered was accepted only to be dropped: a refusal.
  return login.kind === 'disconnected' ? failure('connectionRefused', login.detail) : login;
}

/** Connects and logs in within `timeoutMs`. */
export const openConnection: OpenConnection = async (settings) => {
  const socket = openSocket(settings);
  if (socket === null) return failure('silent', `badAddress: ${settings.address} is not host:port`);
  const explain = followDial(socket, settings.tls !== null);
  const opened = await within(connectAndLogIn(socket, settings), settings.timeoutMs);
  if (opened?.ok === true) return opened;
  socket.destroy();
  return explain(opened ?? failure('silent', `no connection within ${settings.timeoutMs} ms`));
};
