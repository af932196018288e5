/** Streams and their consumer groups. */
import { type AnyReply, OK } from '../reply.ts';
import {
  byName,
  CommandError,
  type DataCommands,
  hasOption,
  indexOfOption,
  integerOf,
  numberAfter,
  type Run,
} from './data-command.ts';
import { compareIds, type Group, type Pending, type Stream } from './keyspace.ts';

type Words = readonly string[];

const LARGEST = Number.MAX_SAFE_INTEGER;

function idOf(word: string, sequence = 0): string {
  if (word === '-') return '0-0';
  if (word === '+') return `${LARGEST}-${LARGEST}`;
  if (!/^\d+(-\d+)?$/.test(word))
    throw new CommandError('ERR Invalid stream ID specified as stream command argument');
  return word.includes('-') ? word : `${word}-${sequence}`;
}

/** Takes the ids between two bounds; `(` leaves a bound out. */
function within(from: string, to: string): (item: readonly [string, unknown]) => boolean {
  const isFromOpen = Number(from.startsWith('('));
  const isToOpen = Number(to.startsWith('('));
  const first = idOf(from.slice(isFromOpen));
  const last = idOf(to.slice(isToOpen), LARGEST);
  return ([id]) => compareIds(id, first) >= isFromOpen && compareIds(last, id) >= isToOpen;
}

const entriesOf = ({ keyspace }: Run, key: string, from: string, to = '+'): [string, Words][] =>
  [...(keyspace.streams.get(key)?.entries ?? [])].filter(within(from, to));

const pendingOf = ({ pending }: Group, from = '-', to = '+'): [string, Pending][] =>
  [...pending].filter(within(from, to)).sort(([one], [other]) => compareIds(one, other));

function streamOf({ keyspace }: Run, key: string): Stream {
  const stream = keyspace.streams.get(key);
  if (stream === undefined) throw new CommandError('ERR no such key');
  return stream;
}

function groupOf({ keyspace }: Run, key: string, name: string): Group {
  const group = keyspace.streams.get(key)?.groups.get(name);
  if (group === undefined) throw new CommandError(`NOGROUP No such key '${key}' or consumer group '${name}'`);
  return group;
}

const lastIdOf = ({ keyspace }: Run, key: string): string => keyspace.streams.get(key)?.lastId ?? '0-0';

function add(run: Run, [key = '', wanted = '', ...fields]: Words): AnyReply {
  const last = lastIdOf(run, key);
  const [lastMs = 0, sequence = 0] = last.split('-').map(Number);
  const next = run.nowMs > lastMs ? `${run.nowMs}-0` : `${lastMs}-${sequence + 1}`;
  const id = wanted === '*' ? next : idOf(wanted);
  if (fields.length % 2 === 1) throw new CommandError("ERR wrong number of arguments for 'xadd' command");
  if (compareIds(id, last) <= 0)
    throw new CommandError(
      'ERR The ID specified in XADD is equal or smaller than the target stream top item',
    );
  run.change(['XADD', key, id, ...fields]);
  return id;
}

/** With `~` a server may keep more. The model removes all that it may, which is the harder case. */
function trim(run: Run, [key = '', ...words]: Words): AnyReply {
  const [, bound = ''] = words.filter((word) => word !== '~' && word !== '=');
  const all = entriesOf(run, key, '-').map(([id]) => id);
  const old = hasOption(words, 'MINID')
    ? all.filter((id) => compareIds(id, idOf(bound)) < 0)
    : all.slice(0, Math.max(0, all.length - integerOf(bound)));
  const ids = old.slice(0, numberAfter(words, 'LIMIT') || LARGEST);
  if (ids.length > 0) run.change(['XTRIM', key, ...ids]);
  return ids.length;
}

/** The options of a read, and its keys with their ids. */
export function partsOfRead(words: Words): { options: Words; keys: Words; ids: Words } {
  const at = indexOfOption(words, 'STREAMS');
  const middle = (at + 1 + words.length) / 2;
  if (at < 0 || !Number.isInteger(middle)) throw new CommandError('ERR syntax error');
  return { options: words.slice(0, at), keys: words.slice(at + 1, middle), ids: words.slice(middle) };
}

/** `of` answers null for a key that the reply leaves out. */
function readEach(words: Words, of: (key: string, id: string, count: number) => AnyReply): AnyReply {
  const { options, keys, ids } = partsOfRead(words);
  const count = numberAfter(options, 'COUNT') || LARGEST;
  const found = keys
    .map((key, at) => [key, of(key, ids[at] ?? '', count)])
    .filter(([, some]) => some !== null);
  return found.length === 0 ? null : found;
}

const read = (run: Run, words: Words): AnyReply =>
  readEach(words, (key, id, count) => {
    const entries = id === '$' ? [] : entriesOf(run, key, `(${id}`).slice(0, count);
    return entries.length === 0 ? null : entries;
  });

function readGroup(run: Run, [, name = '', consumer = '', ...words]: Words): AnyReply {
  for (const key of partsOfRead(words).keys) groupOf(run, key, name);
  return readEach(words, (key, from, count) => {
    const group = groupOf(run, key, name);
    if (from !== '>') {
      const own = pendingOf(group, `(${from}`).filter(([, one]) => one.consumer === consumer);
      return own.slice(0, count).map(([id, pending]) => {
        const fields = streamOf(run, key).entries.get(id) ?? null;
        // A server counts this delivery and does not replicate it.
        if (fields !== null) group.pending.set(id, { consumer, atMs: run.nowMs, count: pending.count + 1 });
        return [id, fields];
      });
    }
    const entries = entriesOf(run, key, `(${group.lastId}`).slice(0, count);
    for (const [id] of entries) {
      run.change(['XCLAIM', key, name, id, consumer, String(run.nowMs), '1']);
      run.change(['SETID', key, name, id]);
    }
    return entries.length === 0 ? null : entries;
  });
}

function listPending(run: Run, [key = '', name = '', ...words]: Words): AnyReply {
  const group = groupOf(run, key, name);
  if (words.length === 0) {
    const all = pendingOf(group);
    const counts = new Map<string, number>();
    for (const [, { consumer }] of all) counts.set(consumer, (counts.get(consumer) ?? 0) + 1);
    const holders = [...counts].sort(byName).map((pair) => pair.map(String));
    return [all.length, all[0]?.[0] ?? null, all.at(-1)?.[0] ?? null, all.length === 0 ? null : holders];
  }
  const idleMs = numberAfter(words, 'IDLE');
  const [from, to, count, wanted] = words.slice(idleMs === null ? 0 : 2);
  return pendingOf(group, from, to)
    .map(([id, one]) => [id, one.consumer, Math.max(0, run.nowMs - one.atMs), one.count] as const)
    .filter(([, consumer, idle]) => idle >= (idleMs ?? 0) && consumer === (wanted ?? consumer))
    .slice(0, integerOf(count));
}

function claim(run: Run, [key = '', name = '', consumer = '', idleMs, ...words]: Words): AnyReply[] {
  const group = groupOf(run, key, name);
  const firstOption = words.findIndex((word) => !/^\d/.test(word));
  const isJustId = hasOption(words, 'JUSTID');
  const atMs = Math.min(
    run.nowMs,
    numberAfter(words, 'TIME') ?? run.nowMs - (numberAfter(words, 'IDLE') ?? 0),
  );
  return words.slice(0, firstOption < 0 ? LARGEST : firstOption).flatMap((word) => {
    const id = idOf(word);
    const pending = group.pending.get(id);
    const fields = streamOf(run, key).entries.get(id);
    if (pending === undefined) return [];
    if (fields === undefined) run.change(['XACK', key, name, id]);
    if (fields === undefined || Math.max(0, run.nowMs - pending.atMs) < integerOf(idleMs)) return [];
    const count = numberAfter(words, 'RETRYCOUNT') ?? pending.count + Number(!isJustId);
    run.change(['XCLAIM', key, name, id, consumer, String(atMs), String(count)]);
    return [isJustId ? id : [id, fields]];
  });
}

function claimIdle(run: Run, words: Words): AnyReply {
  const [key = '', name = '', , , from, ...options] = words;
  const claimed: AnyReply[] = [];
  const deleted: string[] = [];
  for (const [id] of pendingOf(groupOf(run, key, name), from)) {
    if (claimed.length + deleted.length === (numberAfter(options, 'COUNT') ?? 100))
      return [id, claimed, deleted];
    if (!streamOf(run, key).entries.has(id)) deleted.push(id);
    claimed.push(...claim(run, [...words.slice(0, 4), id, ...options]));
  }
  return ['0-0', claimed, deleted];
}

function acknowledge(run: Run, [key = '', name = '', ...ids]: Words): number {
  const pending = run.keyspace.streams.get(key)?.groups.get(name)?.pending;
  const known = [...new Set(ids.map((id) => idOf(id)))].filter((id) => pending?.has(id));
  for (const id of known) run.change(['XACK', key, name, id]);
  return known.length;
}

function createGroup(run: Run, [key = '', name = '', id = '', ...options]: Words): AnyReply {
  const stream = hasOption(options, 'MKSTREAM') ? run.keyspace.streams.get(key) : streamOf(run, key);
  if (stream?.groups.has(name)) throw new CommandError('BUSYGROUP Consumer Group name already exists');
  run.change(['SETID', key, name, id === '$' ? lastIdOf(run, key) : idOf(id)]);
  return OK;
}

const heldBy = (group: Group, consumer: string): string[] =>
  pendingOf(group).flatMap(([id, one]) => (one.consumer === consumer ? id : []));

function deleteConsumer(run: Run, [key = '', name = '', consumer = '']: Words): AnyReply {
  const group = groupOf(run, key, name);
  if (group.consumers.has(consumer)) run.change(['DELCONSUMER', key, name, consumer]);
  return acknowledge(run, [key, name, ...heldBy(group, consumer)]);
}

const pairs = (fields: Readonly<Record<string, AnyReply>>): AnyReply => Object.entries(fields).flat();

function describeStream(run: Run, [key = '']: Words): AnyReply {
  const stream = streamOf(run, key);
  const entries = [...stream.entries];
  return pairs({
    length: entries.length,
    'radix-tree-keys': Math.min(1, entries.length),
    'radix-tree-nodes': Math.min(1, entries.length) + 1,
    'last-generated-id': stream.lastId,
    'max-deleted-entry-id': stream.lastDeletedId,
    'entries-added': stream.added,
    'recorded-first-entry-id': entries[0]?.[0] ?? '0-0',
    groups: stream.groups.size,
    'first-entry': entries[0] ?? null,
    'last-entry': entries.at(-1) ?? null,
  });
}

/** A server may not know `entries-read` and `lag`. The model never does. */
const describeGroups = (run: Run, [key = '']: Words): AnyReply =>
  [...streamOf(run, key).groups].sort(byName).map(([name, { consumers, pending, lastId }]) =>
    pairs({
      name,
      consumers: consumers.size,
      pending: pending.size,
      'last-delivered-id': lastId,
      'entries-read': null,
      lag: null,
    }),
  );

function describeConsumers(run: Run, [key = '', groupName = '']: Words): AnyReply {
  const group = groupOf(run, key, groupName);
  return [...group.consumers]
    .sort()
    .map((name) => pairs({ name, pending: heldBy(group, name).length, idle: 0 }));
}

export const STREAM_COMMANDS: DataCommands = {
  xadd: { words: 5, isWrite: true, run: add },
  xtrim: { words: 4, isWrite: true, run: trim },
  xdel: {
    words: 3,
    isWrite: true,
    run: (run, [key = '', ...ids]) => {
      const known = [...new Set(ids)].filter((id) => run.keyspace.streams.get(key)?.entries.has(id));
      if (known.length > 0) run.change(['XDEL', key, ...known]);
      return known.length;
    },
  },
  xlen: { words: 2, run: ({ keyspace }, [key = '']) => keyspace.streams.get(key)?.entries.size ?? 0 },
  xrange: {
    words: 4,
    run: (run, [key = '', from = '', to, ...options]) =>
      entriesOf(run, key, from, to).slice(0, numberAfter(options, 'COUNT') ?? LARGEST),
  },
  xrevrange: {
    words: 4,
    run: (run, [key = '', to, from = '', ...options]) =>
      entriesOf(run, key, from, to)
        .reverse()
        .slice(0, numberAfter(options, 'COUNT') ?? LARGEST),
  },
  xread: { words: 4, run: read },
  xreadgroup: { words: 7, isWrite: true, run: readGroup },
  xack: { words: 4, isWrite: true, run: acknowledge },
  xpending: { words: 3, run: listPending },
  xclaim: { words: 6, isWrite: true, run: claim },
  xautoclaim: { words: 6, isWrite: true, run: claimIdle },
  'xgroup|create': { words: 5, isWrite: true, run: createGroup },
  'xgroup|delconsumer': { words: 5, isWrite: true, run: deleteConsumer },
  'xinfo|stream': { words: 3, run: describeStream },
  'xinfo|groups': { words: 3, run: describeGroups },
  'xinfo|consumers': { words: 4, run: describeConsumers },
};
