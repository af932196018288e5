/** Parsers for option values. An invalid value is a usage error that shows the expected format. */
import { InvalidArgumentError } from 'commander';
import type { ReplicaDeclaration } from '../contract/groups.ts';
import type { TopicDeclaration } from '../contract/topics.ts';
import { parseBytes, parseDurationMs } from '../core/primitives/quantities.ts';

const REPLICA_FORM = '[ID=]HOST:PORT@SITE[,priority=N][,replication=HOST:PORT][,announced=HOST:PORT]';
const QUEUES_FORM = 'GROUP=QUEUES or GROUP=READ/WRITE';

const wrong = (found: string, form: string): InvalidArgumentError =>
  new InvalidArgumentError(`'${found}' is not of the form ${form}.`);

/** Turns a parser of one value into the parser of a repeatable option, which collects all values in a list. */
export const collect =
  <Value>(read: (text: string) => Value) =>
  (text: string, earlier: readonly Value[] | undefined): Value[] => [...(earlier ?? []), read(text)];

export function readReplica(text: string): ReplicaDeclaration {
  const [place = '', ...settings] = text.split(',');
  const match = /^(?:([^=@]+)=)?([^=@]+)@([^=@]+)$/.exec(place);
  if (match === null) throw wrong(text, REPLICA_FORM);
  const [, id, client = '', site = ''] = match;
  const known = new Map<string, string>();
  for (const setting of settings) {
    const [name = '', value = '', ...rest] = setting.split('=');
    const expected = ['priority', 'replication', 'announced'].includes(name) && !known.has(name);
    if (!expected || value === '' || rest.length > 0) throw wrong(text, REPLICA_FORM);
    known.set(name, value);
  }
  const priority = known.get('priority');
  if (priority !== undefined && !/^\d{1,4}$/.test(priority)) throw wrong(text, REPLICA_FORM);
  const replication = known.get('replication');
  const announced = known.get('announced');
  return {
    ...(id === undefined ? {} : { id }),
    site,
    endpoints: {
      client,
      ...(replication === undefined ? {} : { replication }),
      ...(announced === undefined ? {} : { announced }),
    },
    ...(priority === undefined ? {} : { priority: Number(priority) }),
  };
}

/** Parses a topic's queues on one group: `orders-a=8` (8 queues) or `orders-a=8/4` (8 to read, 4 to write). */
export function readTopicQueues(text: string): TopicDeclaration['queues'][number] {
  const match = /^([^=]+)=(\d{1,6})(?:\/(\d{1,6}))?$/.exec(text);
  if (match === null) throw wrong(text, QUEUES_FORM);
  const [, group = '', read = '', write = read] = match;
  return { group, readQueues: Number(read), writeQueues: Number(write) };
}

export type Pair = readonly [name: string, value: string];

export function readPair(text: string): Pair {
  const at = text.indexOf('=');
  if (at < 1) throw wrong(text, 'NAME=VALUE');
  return [text.slice(0, at), text.slice(at + 1)];
}

const PLACE_FORM = 'ADDRESS=IDC, where ADDRESS is HOST:PORT or HOST';

/** Parses an address and its IDC: `10.1.0.5:6379=idc-a`, or `10.1.0.5=idc-a` for all servers of a host. */
export function readPlace(text: string): Pair {
  const match = /^([^=\s]+)=([^=\s]+)$/.exec(text);
  if (match === null) throw wrong(text, PLACE_FORM);
  const [, address = '', site = ''] = match;
  return [address, site];
}

/** Parses a consumer and its IDC: `m1@idc-a`, or `m1` if its IDC is unknown. */
export function readMember(text: string): { readonly member: string; readonly idc: string | null } {
  const match = /^([^@,\s]+)(?:@([^@,\s]+))?$/.exec(text);
  if (match === null) throw wrong(text, 'MEMBER@IDC');
  const [, member = '', idc = null] = match;
  return { member, idc };
}

/** Returns a parser for a whole number of at least `minimum`. */
export const readCount =
  (minimum: number) =>
  (text: string): number => {
    if (!/^\d{1,9}$/.test(text) || Number(text) < minimum) {
      throw new InvalidArgumentError(`'${text}' is not a whole number of at least ${minimum}.`);
    }
    return Number(text);
  };

/**
 * Parses a duration such as `90s` or `1h30m` into milliseconds. It also takes `1.5h` and `3 days`, because its options
 * were released with those forms. A new option uses `readDurationIn`.
 */
export function readDuration(text: string): number {
  const totalMs = parseDurationMs(text);
  if (!(totalMs >= 1)) throw wrong(text, 'NUMBER above 0 followed by ms, s, m, h, d or w, such as 2h');
  return Math.round(totalMs);
}

/** Parses a size such as `512MB` into bytes. */
export function readSize(text: string): number {
  const bytes = Math.round(parseBytes(text));
  if (!Number.isSafeInteger(bytes) || bytes < 1)
    throw wrong(text, 'NUMBER above 0 followed by B, KB, MB, GB or TB, such as 512MB');
  return bytes;
}

/**
 * The paths that a node's URL may have. Requests always go to `/v1` at the host's root, so any other path would be
 * ignored, and the token sent to whichever service answers at the root.
 */
const ROOT_PATH = /^\/*(?:v1(?:\/.*)?)?$/;

export function readNodeUrl(text: string): string {
  const url = URL.canParse(text) ? new URL(text) : null;
  if (url === null || !['http:', 'https:'].includes(url.protocol)) {
    throw new InvalidArgumentError(`'${text}' is not a URL of a node, such as http://127.0.0.1:7400.`);
  }
  if (url.username !== '' || url.password !== '')
    throw new InvalidArgumentError('A URL of a node has no user and no password; use --token-file.');
  if (!ROOT_PATH.test(url.pathname))
    throw new InvalidArgumentError(
      `A node cannot be asked below the path ${url.pathname}; name it as ${url.origin}.`,
    );
  return url.href;
}
