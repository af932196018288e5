/**
 * One client's connection. It turns bytes into requests and replies into bytes, strictly in order. A slow
 * command delays only the later requests of its own connection. While a client does not read its replies, the
 * connection reads no further requests. If too many bytes queue up for the client, it is disconnected.
 */

import type { Socket } from 'node:net';
import { auditedName } from '../core/access/audit.ts';
import { SENTINEL_OPERATIONS } from '../core/access/operations.ts';
import { hasPermission, type Permission, permitsAll } from '../core/access/roles.ts';
import { must } from '../core/primitives/assert.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { grantOf } from '../core/state/tier/tokens.ts';
import type { Account } from '../net/inbound/budget.ts';
import { LONGEST_PAUSE_MS } from './commands/client.ts';
import {
  NO_PERMISSION,
  type SentinelCall,
  type SentinelCommand,
  type SentinelListenerView,
  unknownSubcommand,
  wrongNumber,
} from './commands/command.ts';
import { COMMANDS, SUBCOMMANDS } from './commands/command-table.ts';
import { error, type SentinelReply } from './reply.ts';
import { encodeReply, type Subscriber, subscriberKey } from './reply-codec.ts';
import { RequestReader } from './request-reader.ts';
import { isRevoked, runWithCurrentTokens } from './token-logins.ts';
import { type SentinelSession, type SentinelUser, subscriptionsOf } from './users.ts';

/** The user of a client that has not logged in. It may only call commands that need no login. */
const NOBODY: SentinelUser = { name: '', groups: [], idc: null, operator: null };
const NO_LOGIN = error('NOAUTH Authentication required.');
/** How much of an unknown command an error repeats. */
const SHOWN_CHARACTERS = 128;

/** Keyed by the word after `SENTINEL`, so that no request has to concatenate names. */
const BARE_SUBCOMMANDS: ReadonlyMap<string, SentinelCommand> = new Map(
  [...SUBCOMMANDS].map(([name, command]) => [name.slice('sentinel|'.length), command]),
);

type Found = { readonly command: SentinelCommand; readonly words: readonly string[] };

const OPERATIONS: ReadonlyMap<string, Permission> = new Map(Object.entries(SENTINEL_OPERATIONS));

const permissionOf = ({ command: { name }, words: [first = ''] }: Found): Permission =>
  (name === 'client' ? OPERATIONS.get(`client|${first.toLowerCase()}`) : undefined) ??
  must(OPERATIONS.get(name), 'every command has a row in the table of operations');

/** A user of the configuration has the role of a client. */
const isPermitted = ({ token }: SentinelUser, permission: Permission): boolean =>
  token === undefined ? hasPermission('client', permission) : permitsAll(grantOf(token), permission);

/** Only the first word is logged, because later ones may be a password. */
function audited(
  operation: string,
  { listener, session, words }: SentinelCall,
  running: SentinelReply | Promise<SentinelReply>,
): SentinelReply | Promise<SentinelReply> {
  const record = (reply: SentinelReply): SentinelReply => {
    listener.audit(session, {
      operation,
      target: auditedName(words[0] ?? ''),
      outcome: reply.kind === 'error' ? 'failed' : 'done',
    });
    return reply;
  };
  return running instanceof Promise ? running.then(record) : record(running);
}

/** Finds the command of a request and runs it, if this client may call it now and with this number of words. */
export function dispatch(
  listener: SentinelListenerView,
  session: SentinelSession,
  request: readonly string[],
): SentinelReply | Promise<SentinelReply> {
  const found = find(request);
  if ('kind' in found) return session.user === null ? NO_LOGIN : found;
  const { command, words } = found;
  session.lastCommand = command.name;
  session.hasQueried ||= SUBCOMMANDS.has(command.name);
  session.lastCommandMs = listener.clock.now().monotonicMs;
  const permission = permissionOf(found);
  if (session.user === null && permission !== 'none') return NO_LOGIN;
  const [least, most] = command.words;
  if (words.length < least || words.length > most) return wrongNumber(command.name);
  if (session.protocol === 2 && subscriptionsOf(session) > 0 && command.whileSubscribed !== true) {
    return error(
      `ERR Can't execute '${command.name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context`,
    );
  }
  const call: SentinelCall = { listener, session, user: session.user ?? NOBODY, words };
  const { pause, held, clock, totals } = listener;
  totals.commands += 1;
  if (!isPermitted(call.user, permission)) return NO_PERMISSION;
  if (permission === 'operate')
    return audited(command.name, call, runWithCurrentTokens(command, permission, call));
  if (session.lastCommandMs >= pause.untilMs || call.user.operator !== null || permission === 'none')
    return runWithCurrentTokens(command, permission, call);
  return held
    .until(() => clock.now().monotonicMs >= pause.untilMs, LONGEST_PAUSE_MS)
    .then(() => runWithCurrentTokens(command, permission, call));
}

function find(request: readonly string[]): Found | SentinelReply {
  const name = request[0] ?? '';
  const lower = name.toLowerCase();
  if (lower === 'sentinel') return findSubcommand(request);
  const words = request.slice(1);
  const command = COMMANDS.get(lower);
  if (command !== undefined) return { command, words };
  const shown = words.map((word) => `'${word.slice(0, SHOWN_CHARACTERS)}' `);
  let arguments_ = '';
  for (const word of shown) if (arguments_.length < SHOWN_CHARACTERS) arguments_ += word;
  return error(
    `ERR unknown command '${name.slice(0, SHOWN_CHARACTERS)}', with args beginning with: ${arguments_}`,
  );
}

function findSubcommand(request: readonly string[]): Found | SentinelReply {
  const name = request[1];
  if (name === undefined) return wrongNumber('sentinel');
  const command = BARE_SUBCOMMANDS.get(name.toLowerCase());
  return command === undefined ? unknownSubcommand('SENTINEL', name) : { command, words: request.slice(2) };
}

/** How long a client may take to read its remaining replies when its connection ends. */
const ENDING_MS = 5_000;
/**
 * How many subscriptions of a client are not counted against the listener's memory limit. Client libraries need
 * fewer than this. Each further one is counted at the maximum name length.
 */
const FREE_SUBSCRIPTIONS = 16;
const BUG = error('ERR this node met a bug of its own; its log says more');

type ConnectionPorts = {
  readonly account: Account;
  readonly listener: SentinelListenerView;
  readonly onBug: (error: Error, command: string) => void;
  readonly onEnd: () => void;
};

export class SentinelConnection {
  readonly session: SentinelSession;
  readonly #socket: Socket;
  readonly #ports: ConnectionPorts;
  readonly #reader = new RequestReader();
  /** This connection's entry in the listener's resource limits. */
  readonly #account: Account;
  /** A command is under way. */
  #isBusy = false;
  /** Backpressure: the client has not yet read the last write. */
  #isFull = false;
  #subscriber: (Subscriber & { readonly key: string }) | null = null;

  constructor(socket: Socket, session: SentinelSession, ports: ConnectionPorts) {
    this.session = session;
    this.#socket = socket;
    this.#ports = ports;
    this.#reader.trust(session.user !== null);
    this.#account = ports.account;
    socket.on('data', (piece: Buffer) => {
      ports.listener.totals.bytesIn += piece.length;
      if (session.isEnding) return;
      this.#reader.push(piece);
      this.#serve();
    });
    socket.on('drain', () => {
      this.#isFull = false;
      this.#serve();
    });
    // An error concerns this client only; `close` follows.
    socket.on('error', () => undefined);
    socket.on('close', () => ports.onEnd());
  }

  heldBytes(): number {
    const counted = Math.max(0, subscriptionsOf(this.session) - FREE_SUBSCRIPTIONS);
    return this.#reader.heldBytes + counted * LIMITS.sentinelNameCharacters;
  }

  awaitsRest(): boolean {
    return this.#reader.hasBegun && !this.#isBusy && !this.#isFull;
  }

  /** The client's subscriptions, with a key that clients with identical ones share; null while it has none. */
  subscriber(): (Subscriber & { readonly key: string }) | null {
    const { protocol, user, channels, patterns } = this.session;
    if (user === null || subscriptionsOf(this.session) === 0) return null;
    if (this.#subscriber === null) {
      const subscriber = { protocol, user, channels, patterns };
      this.#subscriber = { ...subscriber, key: subscriberKey(subscriber) };
    }
    return this.#subscriber;
  }

  /** Sends pub/sub messages. A client that lets too many bytes queue up is disconnected. */
  push(bytes: Buffer): void {
    if (isRevoked(this.#ports.listener, this.session.user ?? NOBODY)) this.end();
    else if (this.#socket.writableLength + bytes.length > LIMITS.sentinelClientBytes)
      this.#account.cut('slowReader');
    else {
      this.#ports.listener.totals.bytesOut += bytes.length;
      this.#socket.write(bytes);
    }
    this.#account.measure();
  }

  end(): void {
    this.#socket.destroy();
  }

  #serve(): void {
    let text = '';
    while (!this.#isBusy && !this.#isFull && !this.session.isEnding && !this.#socket.destroyed) {
      const outcome = this.#reader.next();
      if (outcome.kind === 'incomplete') break;
      if (outcome.kind === 'broken') {
        text += encodeReply(error(outcome.text), this.session.protocol);
        this.session.isEnding = true;
        break;
      }
      this.#account.requested();
      const reply = this.#run(outcome.words);
      if (reply instanceof Promise) this.#await(reply);
      else text += this.#encoded(reply);
      if (text.length > LIMITS.sentinelClientBytes) {
        this.#write(text);
        text = '';
      }
    }
    this.#write(text);
    this.#settle();
    this.#account.measure();
  }

  #run(words: readonly string[]): SentinelReply | Promise<SentinelReply> {
    const { rates } = this.#ports.listener;
    const token = this.session.user?.token;
    const excess =
      rates.takeForAddress(this.#socket.remoteAddress ?? '') ??
      (token === undefined ? null : rates.takeForToken(token.id));
    if (excess !== null) return rates.pause().then(() => error(`ERR rateLimited: ${excess}`));
    try {
      return dispatch(this.#ports.listener, this.session, words);
    } catch (cause) {
      return this.#bug(cause, words[0]);
    }
  }

  #await(reply: Promise<SentinelReply>): void {
    this.#isBusy = true;
    reply
      .catch((cause: unknown) => this.#bug(cause, this.session.lastCommand))
      .then((done) => {
        this.#isBusy = false;
        this.#write(done.kind === 'encoded' ? done.bytes : this.#encoded(done));
        this.#serve();
      });
  }

  #bug(cause: unknown, command = ''): SentinelReply {
    this.#ports.onBug(cause instanceof Error ? cause : new Error(String(cause)), command);
    return BUG;
  }

  /**
   * Encodes a reply, and refreshes the cached state: the command may have changed the login or the
   * subscriptions.
   */
  #encoded(reply: SentinelReply): string {
    if (reply.kind === 'error') this.#ports.listener.totals.errors += 1;
    // A user without a password accepts any, so a wrong token shows only here.
    if (reply === NO_PERMISSION)
      this.#ports.listener.onRefusedLogin(this.session, 'a change without an operator token');
    this.#reader.trust(this.session.user !== null);
    this.#subscriber = null;
    return encodeReply(reply, this.session.protocol);
  }

  #write(text: string | Buffer): void {
    this.#ports.listener.totals.bytesOut += text.length;
    if (text.length > 0 && !this.#socket.destroyed && !this.#socket.write(text, 'latin1'))
      this.#isFull = true;
  }

  /** Closes, pauses or resumes the socket. Reading resumes only when the earlier requests are served. */
  #settle(): void {
    if (this.session.isEnding && !this.#isBusy) {
      this.#socket.setTimeout(ENDING_MS, () => this.#socket.destroy());
      this.#socket.destroySoon();
    } else if (this.#isBusy || this.#isFull) this.#socket.pause();
    else this.#socket.resume();
  }
}
