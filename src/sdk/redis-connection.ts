/**
 * One connection to one Redis server, which is never reopened. After a reconnect, a new master could answer the WAIT
 * for a write that only the old master took. So a reply always comes from the connection that took the command.
 */

import type { Socket } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import { AbstractConnector, Redis, ReplyError } from 'ioredis';
import { splitAddress } from '../core/primitives/address.ts';
import { messageOf } from '../core/primitives/error-message.ts';
import { resolver } from '../net/outbound/resolver.ts';
import { SDK_LIMITS } from './limits.ts';

type ConnectionTarget = {
  /** `host:port`, or `[address]:port`. */
  readonly address: string;
  readonly username: string;
  /** Empty where the user needs none. */
  readonly password: string;
  readonly tls: ConnectionOptions | null;
  /** Shown by CLIENT LIST. */
  readonly name: string | null;
};

export type ClientConnection = {
  readonly redis: Redis;
  isOpen(): boolean;
  /** How often ioredis has connected. More than once means that a reply may come from another TCP connection. */
  sessions(): number;
  /** Called once, when the connection is gone for whatever reason. */
  onClose(listener: () => void): void;
  /** Closes the connection without waiting for the other side; replies under way are lost. */
  close(): void;
};

type Opened =
  | { readonly kind: 'opened'; readonly connection: ClientConnection }
  /** `reply` is the server's error if it refused the login. */
  | { readonly kind: 'failed'; readonly detail: string; readonly reply: string | null };

/** A connector that dials through pollux's own DNS resolver. ioredis accepts no resolver, but it accepts a socket. */
const connectorTo = ({ address, tls }: ConnectionTarget): (new () => AbstractConnector) =>
  class extends AbstractConnector {
    constructor() {
      super(SDK_LIMITS.connectMs);
    }

    override async connect(): Promise<Socket> {
      const { host, port } = splitAddress(address);
      const socket = resolver.dial({ host, port: Number(port), tls });
      this.stream = socket;
      return socket.once('error', (error) => {
        this.firstError = error;
      });
    }
  };

/** Connects and logs in. Never rejects. */
export async function openConnection(target: ConnectionTarget): Promise<Opened> {
  const redis = new Redis({
    Connector: connectorTo(target),
    username: target.username,
    password: target.password,
    ...(target.name === null ? {} : { connectionName: target.name }),
    ...(target.tls === null ? {} : { tls: target.tls }),
    lazyConnect: true,
    connectTimeout: SDK_LIMITS.connectMs,
    protocol: 2,
    enableReadyCheck: false,
    disableClientInfo: true,
    enableOfflineQueue: false,
    // These two settings are essential: ioredis must neither resend a command nor reconnect.
    autoResendUnfulfilledCommands: false,
    retryStrategy: null,
    maxRetriesPerRequest: 0,
  });
  let lastError = 'the connection was closed';
  let sessions = 0;
  let open = true;
  const listeners: (() => void)[] = [];
  redis.on('error', (error: Error) => {
    lastError = messageOf(error);
  });
  redis.on('connect', () => {
    sessions += 1;
  });
  const gone = (): void => {
    if (!open) return;
    open = false;
    for (const listener of listeners) listener();
  };
  redis.on('close', gone);
  redis.on('end', gone);
  const close = (): void => {
    gone();
    redis.disconnect();
    // Destroy the socket, because a suspended server would never complete a graceful close.
    redis.stream?.destroy();
  };

  const timer = setTimeout(() => {
    lastError = `no answer within ${2 * SDK_LIMITS.connectMs} ms`;
    close();
  }, 2 * SDK_LIMITS.connectMs);
  try {
    await redis.connect();
  } catch (error) {
    close();
    const detail = error instanceof Error && !/closed/.test(error.message) ? messageOf(error) : lastError;
    return {
      kind: 'failed',
      reply: isDenial(detail) ? detail : null,
      detail: `${target.address} as ${target.username}: ${resolver.whyUnresolved(redis.stream) ?? detail}`,
    };
  } finally {
    clearTimeout(timer);
  }
  return {
    kind: 'opened',
    connection: {
      redis,
      isOpen: () => open,
      sessions: () => sessions,
      onClose: (listener) => {
        if (open) listeners.push(listener);
        else listener();
      },
      close,
    },
  };
}

export type PipelineReply = readonly [error: Error | null, value: unknown];

type FlatCommand = { readonly command: string; readonly words: readonly (string | Buffer)[] };

/** The RESP headers of bulk strings, precomputed for lengths below 256. */
const WORD_HEADS = Array.from({ length: 256 }, (_, bytes) => `\r\n$${bytes}\r\n`);

function encode(commands: readonly FlatCommand[]): string | Buffer {
  const chunks: Buffer[] = [];
  let text = '';
  for (const { command, words } of commands) {
    text += `*${words.length + 1}${WORD_HEADS[command.length]}${command}`;
    for (const word of words) {
      const bytes = Buffer.byteLength(word);
      text += WORD_HEADS[bytes] ?? `\r\n$${bytes}\r\n`;
      if (typeof word === 'string') text += word;
      else {
        chunks.push(Buffer.from(text), word);
        text = '';
      }
    }
    text += '\r\n';
  }
  return chunks.length === 0 ? text : Buffer.concat([...chunks, Buffer.from(text)]);
}

/**
 * Sends one or more commands in one write, and resolves with their replies in order. If the connection ends, the missing
 * replies are errors. Never rejects.
 *
 * The pipeline of ioredis converts every argument and makes several promises for each command, which is a large part of
 * a producer's work. So ioredis only reads the replies here, and passes each to the next entry of its `commandQueue`.
 */
export function sendTogether(
  { redis }: ClientConnection,
  commands: readonly FlatCommand[],
): Promise<readonly PipelineReply[]> {
  const { stream, status, commandQueue } = redis;
  if (status !== 'ready' || !stream.writable)
    return Promise.resolve(commands.map(() => [new Error('the connection was closed'), null]));
  const encoded = encode(commands);
  return new Promise((resolve) => {
    const replies: PipelineReply[] = [];
    const take = (reply: PipelineReply): void => {
      if (replies.push(reply) === commands.length) resolve(replies);
    };
    const command = {
      name: 'batch',
      args: [],
      resolve: (value: unknown) => take([null, Buffer.isBuffer(value) ? value.toString() : value]),
      reject: (error: Error) => take([error, null]),
    };
    const entry = { command, stream, select: 0 };
    for (let left = commands.length; left > 0; left -= 1) commandQueue.push(entry);
    stream.write(encoded);
  });
}

/** The meaning of a failed Redis command for a client, which decides whether and where to retry. */
type RedisFailure =
  /** The server did not answer: what was sent may have been carried out. */
  | 'lost'
  /** The server is no longer the master for this user, or cannot take writes. Refresh the route. */
  | 'deposed'
  /** NOREPLICAS: the master refuses writes until more slaves follow it. For a deposed master, that never happens. */
  | 'short'
  /** The command itself is wrong, so another attempt would get the same answer. */
  | 'rejected';

/**
 * MASTERDOWN, LOADING: a replica, or a restarted server. UNBLOCKED: a
 * blocked command ended because the server became a replica. MISCONF, OOM: it cannot take writes for now.
 */
const DEPOSED =
  /^(?:NOAUTH|WRONGPASS|NOPERM|READONLY|MASTERDOWN|LOADING|UNBLOCKED|MISCONF|OOM|ERR WAIT cannot be used)/;

/** Whether a server's error says that the user may not log in, or may not do this. */
export const isDenial = (reply: string): boolean => /^(?:NOAUTH|WRONGPASS|NOPERM)/.test(reply);

export function classifyError(error: unknown): RedisFailure {
  if (!(error instanceof ReplyError)) return 'lost';
  const message = error instanceof Error ? error.message : '';
  if (/^NOREPLICAS/.test(message)) return 'short';
  return DEPOSED.test(message) ? 'deposed' : 'rejected';
}
