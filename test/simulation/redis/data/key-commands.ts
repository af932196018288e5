/** Hashes, sorted sets, and what works on every key. */
import { type AnyReply, OK } from '../reply.ts';
import { byName, type DataCommands, hasOption, integerOf, type Run } from './data-command.ts';

type Words = readonly string[];

const EMPTY: ReadonlyMap<string, string> = new Map();
const hashOf = ({ keyspace }: Run, key = '') => keyspace.hashes.get(key) ?? EMPTY;
const scoresOf = ({ keyspace }: Run, key = '') => keyspace.sortedSets.get(key) ?? EMPTY;

function setFields(run: Run, [key = '', ...words]: Words): number {
  const before = hashOf(run, key).size;
  for (let at = 0; at < words.length; at += 2)
    run.change(['HSET', key, words[at] ?? '', words[at + 1] ?? '']);
  return hashOf(run, key).size - before;
}

function increment(run: Run, [key = '', field = '', by]: Words): number {
  const value = integerOf(hashOf(run, key).get(field) ?? '0') + integerOf(by);
  run.change(['HSET', key, field, String(value)]);
  return value;
}

function addMember(run: Run, [key = '', ...words]: Words): number {
  const [score = '', member = ''] = words.slice(-2);
  const isNew = !scoresOf(run, key).has(member);
  if (isNew || !hasOption(words.slice(0, -2), 'NX'))
    run.change(['ZADD', key, member, String(integerOf(score))]);
  return Number(isNew);
}

const remove =
  (effect: 'HDEL' | 'ZREM', mapOf: typeof hashOf) =>
  (run: Run, [key = '', ...names]: Words): number => {
    const known = [...new Set(names)].filter((name) => mapOf(run, key).has(name));
    for (const name of known) run.change([effect, key, name]);
    return known.length;
  };

const scoreOf = (word: string): number => Number(word.replace('inf', 'Infinity'));

function membersByScore(run: Run, [key, from = '', to = '', ...options]: Words): string[] {
  const members = [...scoresOf(run, key)]
    .filter(([, score]) => Number(score) >= scoreOf(from) && Number(score) <= scoreOf(to))
    .sort((one, other) => Number(one[1]) - Number(other[1]) || byName(one, other))
    .map(([member]) => member);
  return hasOption(options, 'LIMIT')
    ? members.slice(integerOf(options[1])).slice(0, integerOf(options[2]))
    : members;
}

function deleteKeys(run: Run, keys: Words): number {
  const known = [...new Set(keys)].filter((key) => run.keyspace.has(key));
  for (const key of known) run.change(['DEL', key]);
  return known.length;
}

/** Of a sorted set only. */
function rename(run: Run, [from = '', to = '']: Words): AnyReply {
  deleteKeys(run, [to]);
  for (const [member, score] of [...scoresOf(run, from)]) run.change(['ZADD', to, member, score]);
  deleteKeys(run, [from]);
  return OK;
}

/** Only `SCAN 0 MATCH PREFIX* ... TYPE stream`, which ends in one step. */
const scanStreams = ({ keyspace }: Run, [, , pattern = '']: Words): AnyReply => [
  '0',
  [...keyspace.streams.keys()].filter((key) => key.startsWith(pattern.slice(0, -1))),
];

/** Only the text of a Stream's entries counts. */
function bytesOf({ keyspace }: Run, [key = '']: Words): AnyReply {
  return keyspace.has(key) ? [...(keyspace.streams.get(key)?.entries ?? [])].join().length : null;
}

export const KEY_COMMANDS: DataCommands = {
  hset: { words: 4, isWrite: true, run: setFields },
  hincrby: { words: 4, isWrite: true, run: increment },
  hdel: { words: 3, isWrite: true, run: remove('HDEL', hashOf) },
  hget: { words: 3, run: (run, [key, field = '']) => hashOf(run, key).get(field) ?? null },
  hmget: { words: 3, run: (run, [key, ...fields]) => fields.map((one) => hashOf(run, key).get(one) ?? null) },
  hgetall: { words: 2, run: (run, [key]) => [...hashOf(run, key)].flat() },
  zadd: { words: 4, isWrite: true, run: addMember },
  zrem: { words: 3, isWrite: true, run: remove('ZREM', scoresOf) },
  zcard: { words: 2, run: (run, [key]) => scoresOf(run, key).size },
  zscore: { words: 3, run: (run, [key, member = '']) => scoresOf(run, key).get(member) ?? null },
  zcount: { words: 4, run: (run, words) => membersByScore(run, words).length },
  /** One page has all members. */
  zscan: { words: 3, run: (run, [key]) => ['0', [...scoresOf(run, key)].flat().map(String)] },
  zrangebyscore: { words: 4, run: membersByScore },
  del: { words: 2, isWrite: true, run: deleteKeys },
  rename: { words: 3, isWrite: true, run: rename },
  scan: { words: 2, run: scanStreams },
  'memory|usage': { words: 3, run: bytesOf },
  time: {
    words: 1,
    run: ({ nowMs }) => [String(Math.floor(nowMs / 1_000)), String((nowMs % 1_000) * 1_000)],
  },
};
