/**
 * CLIENT and its subcommands, which client libraries call when they connect and operators call for diagnosis.
 */

import { LIMITS } from '../../core/primitives/limits.ts';
import { bulk, error, integer, NULL_BULK, OK, printable, type SentinelReply, verbatim } from '../reply.ts';
import { type SentinelSession, subscriptionsOf } from '../users.ts';
import {
  MANY,
  NO_PERMISSION,
  type SentinelCall,
  type SentinelCommand,
  unknownSubcommand,
  wrongNumber,
} from './command.ts';

/** Filters of CLIENT LIST and CLIENT KILL, as names and values. A client has to match all of them. */
type ClientFilter = {
  readonly fits: (session: SentinelSession) => boolean;
  /** True leaves out the calling client. */
  readonly skipsRequester: boolean;
};

type Fits = ClientFilter['fits'];

export const LONGEST_PAUSE_MS = 60_000;

const SYNTAX = error('ERR syntax error');
const isPositive = (text: string): boolean => /^[1-9]\d{0,18}$/.test(text);

/**
 * The filter for a client type. `master` and `replica` match nothing, because no server ever connects to this
 * listener.
 */
function fitsType(type: string): Fits | SentinelReply {
  switch (type.toLowerCase()) {
    case 'normal':
      return (session) => subscriptionsOf(session) === 0;
    case 'pubsub':
      return (session) => subscriptionsOf(session) > 0;
    case 'master':
    case 'primary':
    case 'replica':
    case 'slave':
      return () => false;
    default:
      return error(`ERR Unknown client type '${type.slice(0, 128)}'`);
  }
}

function fitsOne(name: string, value: string): Fits | SentinelReply {
  switch (name.toLowerCase()) {
    case 'id':
      if (!isPositive(value)) return error('ERR client-id should be greater than 0');
      return (session) => String(session.id) === value;
    case 'addr':
      return (session) => session.address === value;
    case 'laddr':
      return (session) => session.localAddress === value;
    case 'type':
      return fitsType(value);
    case 'user':
      return (session) => session.user?.name === value;
    default:
      return SYNTAX;
  }
}

/** Parses the words behind CLIENT KILL. */
function killFilter(words: readonly string[]): ClientFilter | SentinelReply {
  let skipsRequester = true;
  const all: Fits[] = [];
  for (let at = 0; at < words.length; at += 2) {
    const [name = '', value] = words.slice(at, at + 2);
    if (value === undefined) return SYNTAX;
    if (name.toLowerCase() === 'skipme') {
      if (!/^(yes|no)$/i.test(value)) return SYNTAX;
      skipsRequester = /^yes$/i.test(value);
      continue;
    }
    const fits = fitsOne(name, value);
    if (typeof fits !== 'function') return fits;
    all.push(fits);
  }
  return { fits: (session) => all.every((fits) => fits(session)), skipsRequester };
}

/** Parses the words behind CLIENT LIST: none, a type, or any number of ids. */
function listFilter([name, ...values]: readonly string[]): ClientFilter | SentinelReply {
  const of = (fits: Fits): ClientFilter => ({ fits, skipsRequester: false });
  if (name === undefined) return of(() => true);
  const [first] = values;
  if (first === undefined) return SYNTAX;
  if (name.toLowerCase() === 'type' && values.length === 1) {
    const fits = fitsType(first);
    return typeof fits === 'function' ? of(fits) : fits;
  }
  if (name.toLowerCase() !== 'id') return SYNTAX;
  if (!values.every(isPositive)) return error('ERR Invalid client ID');
  const wanted = new Set(values);
  return of((session) => wanted.has(String(session.id)));
}

export const UNFIT_NAME = error('ERR Client names cannot contain spaces, newlines or special characters.');

/**
 * True if a client name is printable, without blanks and of limited length, so that a list of clients stays
 * readable.
 */
export const isFitName = (name: string): boolean =>
  name.length <= LIMITS.sentinelNameCharacters && /^[!-~]*$/.test(name);

type Subcommand = (call: SentinelCall, rest: readonly string[]) => SentinelReply;

const SUBCOMMANDS: Readonly<Record<string, Subcommand>> = {
  setname: ({ session }, rest) => {
    const [name] = rest;
    if (name === undefined || rest.length !== 1) return wrongNumber('client|setname');
    if (!isFitName(name)) return UNFIT_NAME;
    session.name = name;
    return OK;
  },
  getname: ({ session }) => (session.name === '' ? NULL_BULK : bulk(session.name)),
  id: ({ session }) => integer(session.id),
  setinfo: ({ session }, [attribute = '', value = '', ...more]) => {
    if (more.length > 0) return wrongNumber('client|setinfo');
    if (!/^lib-(name|ver)$/i.test(attribute)) return error(`ERR Unrecognized option '${attribute}'`);
    if (!isFitName(value))
      return error(`ERR ${attribute} cannot contain spaces, newlines or special characters.`);
    if (/name$/i.test(attribute)) session.library = value;
    else session.libraryVersion = value;
    return OK;
  },
  info: ({ listener, session }) => verbatim(`${line(session, listener.clock.now().monotonicMs)}\n`),
  list: ({ listener, session, user }, rest) => {
    const filter = listFilter(rest);
    if ('kind' in filter) return filter;
    const nowMs = listener.clock.now().monotonicMs;
    const visible = user.operator === null ? [session] : [...listener.sessions()];
    return verbatim(
      visible
        .filter(filter.fits)
        .map((one) => `${line(one, nowMs)}\n`)
        .join(''),
    );
  },
  kill: (call, rest) => kill(call, rest),
  pause: (call, rest) => pause(call, rest),
  unpause: ({ listener }) => {
    listener.pause.untilMs = 0;
    return OK;
  },
  'no-evict': (_call, rest) => onOrOff(rest),
  'no-touch': (_call, rest) => onOrOff(rest),
  // Accepted, because no key here can change.
  tracking: (_call, rest) => onOrOff(rest.slice(0, 1)),
  getredir: () => integer(-1),
  // Accepted, because no command here blocks its client.
  unblock: (_call, [id = '']) =>
    /^\d{1,19}$/.test(id) ? integer(0) : error('ERR value is not an integer or out of range'),
  reply: (_call, [mode = '']) =>
    /^on$/i.test(mode) ? OK : error('ERR this listener always replies; CLIENT REPLY ON is all there is'),
  help: () => bulk(`CLIENT ${Object.keys(SUBCOMMANDS).join(', ').toUpperCase()}`),
};

const onOrOff = ([mode = '', ...more]: readonly string[]): SentinelReply =>
  more.length === 0 && /^(on|off)$/i.test(mode) ? OK : error('ERR syntax error');

/**
 * CLIENT PAUSE delays the commands of all clients except operators, who must be able to end the pause. Only
 * operators can change anything here, so the mode WRITE delays nothing.
 */
function pause({ listener }: SentinelCall, [time, mode = 'all', ...more]: readonly string[]): SentinelReply {
  if (time === undefined || more.length > 0) return wrongNumber('client|pause');
  if (!/^(all|write)$/i.test(mode)) return error('ERR CLIENT PAUSE mode must be WRITE or ALL');
  if (!/^-?\d{1,15}$/.test(time)) return error('ERR timeout is not an integer or out of range');
  if (Number(time) < 0) return error('ERR timeout is negative');
  if (Number(time) > LONGEST_PAUSE_MS)
    return error(`ERR a pause may last ${LONGEST_PAUSE_MS} ms at this listener`);
  if (/^all$/i.test(mode))
    listener.pause.untilMs = Math.max(
      listener.pause.untilMs,
      listener.clock.now().monotonicMs + Number(time),
    );
  return OK;
}

/** CLIENT KILL, by address or by filters. A read-only user cannot close the connections of others. */
function kill(call: SentinelCall, rest: readonly string[]): SentinelReply {
  const { listener, session, user } = call;
  const [address, ...more] = rest;
  if (address === undefined) return wrongNumber('client|kill');
  const isBare = more.length === 0;
  const filter = isBare ? killFilter(['addr', address, 'skipme', 'no']) : killFilter(rest);
  if ('kind' in filter) return filter;
  const found = [...listener.sessions()].filter(
    (one) => filter.fits(one) && !(filter.skipsRequester && one.id === session.id),
  );
  if (user.operator === null && found.some(({ id }) => id !== session.id)) return NO_PERMISSION;
  for (const one of found) {
    if (one.id === session.id) session.isEnding = true;
    else listener.end(one);
  }
  if (!isBare) return integer(found.length);
  return found.length === 0 ? error('ERR No such client') : OK;
}

function line(session: SentinelSession, nowMs: number): string {
  const seconds = (sinceMs: number): number => Math.max(0, Math.floor((nowMs - sinceMs) / 1_000));
  return [
    `id=${session.id}`,
    `addr=${session.address}`,
    `laddr=${session.localAddress}`,
    'fd=-1',
    `name=${session.name}`,
    `age=${seconds(session.sinceMs)}`,
    `idle=${seconds(session.lastCommandMs)}`,
    `flags=${subscriptionsOf(session) > 0 ? 'P' : 'N'}`,
    'db=0',
    `sub=${session.channels.size}`,
    `psub=${session.patterns.size}`,
    // Parsers of client libraries expect these numbers. Buffers are not measured for each client.
    'ssub=0 multi=-1 qbuf=0 qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=0 omem=0 tot-mem=0 events=r',
    `cmd=${session.lastCommand}`,
    `user=${printable(session.user?.name ?? '(none)')}`,
    'redir=-1',
    `resp=${session.protocol}`,
    `lib-name=${session.library}`,
    `lib-ver=${session.libraryVersion}`,
  ].join(' ');
}

export const client: SentinelCommand = {
  name: 'client',
  words: [1, MANY],
  run: (call) => {
    const [name = '', ...rest] = call.words;
    const subcommand = Object.hasOwn(SUBCOMMANDS, name.toLowerCase())
      ? SUBCOMMANDS[name.toLowerCase()]
      : undefined;
    return subcommand === undefined ? unknownSubcommand('CLIENT', name) : subcommand(call, rest);
  },
};
