/** Streams, consumer groups, hashes and sorted sets, and the Lua scripts that ship. */
import { seededRandom } from '../../../../src/core/primitives/seeded-random.ts';
import {
  CLOCK_JUMPED_SCRIPT,
  COUNT_DUE_SCRIPT,
  MOVE_DUE_SCRIPT,
  RESCHEDULE_SCRIPT,
  SCHEDULE_SCRIPT,
} from '../../../../src/core/streams/delayed.ts';
import {
  ACKNOWLEDGE_LATE,
  ADOPT,
  CLAIM,
  FIND_GROUP,
  LIST_PENDING,
  NOTE_ATTEMPTS,
  PUT_ASIDE,
  RECORD_START,
  RELEASE,
  RENEW,
  TAKE,
} from '../../../../src/core/streams/ownership-scripts.ts';
import {
  COUNT_SCRIPT,
  DROP_SCRIPT,
  POSITIONS_SCRIPT,
  TRIM_SCRIPT,
} from '../../../../src/core/streams/trimming.ts';
import { Dice } from '../../profiles/dice.ts';
import { type Line, linked, type Script, type Step } from './script.ts';

type Values = readonly (string | number)[];

const HOUR_MS = 3_600_000;
const DELAYED = ['later', 'aside', 'clock'];
/** Beyond the 32 bits of fengari's integers. */
const GENERATION = 5_000_000_001;

const lua = (source: string, keys: readonly string[] = [], ...values: Values): Line =>
  ['EVAL', source, keys.length, ...keys, ...values].map(String);
const add = (ms: number): Line => `XADD q ${ms}-0 id m${ms} born 0 body text`;
const on = (server: string, ...send: readonly Line[]): Step => ({ on: server, send });
const expect = (server: string, line: Line, reply: unknown): Step => ({
  on: server,
  send: [line],
  is: [reply],
});

const claim = (session: string, mark = '', lowest = GENERATION): Line =>
  lua(CLAIM, ['q', 'owner'], 'g', session, 'pod', lowest, mark, 'first 0');
const asOwner = (source: string, session: string, generation: number, ...values: Values): Line =>
  lua(source, ['q', 'owner', source === PUT_ASIDE ? 'dead' : 'cut'], 'g', session, generation, ...values);
const take = (acknowledged: string): Line => asOwner(TAKE, 'a', GENERATION, acknowledged, 2, 1_000, '', '');

const late = (order: string, ...ids: readonly string[]): Line =>
  lua(
    ACKNOWLEDGE_LATE,
    ['q', 'owner'],
    'g',
    '',
    order,
    ...ids.flatMap((id) => [id, `m${id.split('-')[0]}`, 0]),
  );

const STATE: readonly Line[] = [
  'XRANGE q - +',
  'XPENDING q g - + 100',
  'HGETALL owner',
  'XRANGE dead - +',
  lua(POSITIONS_SCRIPT, ['q']),
];

/** One owner after the other runs every script with arguments by chance, beside a consumer that uses plain commands. */
function byChance(seed: number): Step[] {
  const dice = new Dice(seededRandom(seed));
  let newestMs = 0;
  let generation = GENERATION;
  const count = (): number => dice.random.integer(1, 5);
  const id = (): string => `${Math.max(1, newestMs - dice.random.integer(0, 8))}-0`;
  const owned = (source: string, ...values: Values): Line =>
    asOwner(source, 'a', generation - Number(dice.chance(0.1)), ...values);
  const draw = (): readonly Line[] =>
    dice.pick<() => readonly Line[]>([
      () => Array.from({ length: count() }, () => add(++newestMs)),
      () => [owned(TAKE, `${id()} ${id()}`, count(), dice.pick([1, 1_000]), '', dice.pick(['', 'ordered']))],
      () => [owned(TAKE, '', count(), 1_000, dice.pick(['', `${id()} ${id()}`]), '', 'newest')],
      () => [dice.pick([`HSET cut id ${id()}`, 'HSET cut passed:g 1', 'DEL cut'])],
      () => [owned(NOTE_ATTEMPTS, id(), count()), owned(LIST_PENDING, id(), count())],
      () => [owned(PUT_ASIDE, id(), 0, 3, 'why', 'pod', 3, 1_000_000)],
      () => [late(dice.pick(['', 'ordered']), id(), id())],
      () => [owned(RENEW, `${id()} ${id()}`), claim('b')],
      () => [asOwner(RELEASE, 'a', generation++), claim('a')],
      () => [`XREADGROUP GROUP g ${dice.pick(['pod', 'old'])} COUNT 1 STREAMS q >`],
      () => [owned(ADOPT, 'pod', dice.pick([0, HOUR_MS]), count())],
      () => [
        lua(TRIM_SCRIPT, ['q'], id(), dice.pick(['g', 'g', 'absent'])),
        lua(COUNT_SCRIPT, ['q'], id(), '+'),
      ],
      () => [lua(DROP_SCRIPT, ['q', 'dropped'], id(), dice.pick([0, 0, 40])), 'HGET dropped messages'],
    ])();
  return [on('m', claim('a')), ...Array.from({ length: 300 }, () => on('m', ...draw(), ...STATE))];
}

export const STREAMS: readonly Script[] = [
  {
    name: 'a consumer group keeps what it has read pending, also beyond a trim',
    steps: [
      { launch: 'm' },
      on(
        'm',
        'XINFO GROUPS q',
        'XGROUP CREATE q g 0',
        'XPENDING q g',
        'XACK q g 1-0',
        'XLEN q',
        'XRANGE q x +',
      ),
      on('m', ...[1, 2, 3, 10, 10].map(add), 'XGROUP CREATE q g 0', 'XGROUP CREATE q g $', 'XPENDING q g'),
      on('m', 'XREADGROUP GROUP g c COUNT 3 STREAMS q >', 'XACK q g 2-0 2-0 9-0', 'XTRIM q MINID 2'),
      expect('m', 'XPENDING q g', [2, '1-0', '3-0', [['c', '2']]]),
      on('m', 'XREADGROUP GROUP g c STREAMS q 0', 'XAUTOCLAIM q g d 0 0', 'XCLAIM q g e 0 3-0', ...STATE),
      on(
        'm',
        'XGROUP DELCONSUMER q g e',
        'XDEL q 3-0 4-0',
        'XREVRANGE q + (2-0',
        'XTRIM q MAXLEN 0',
        ...STATE,
      ),
      on(
        'm',
        'HSET h a 1 b 2',
        'HINCRBY h a 2',
        'HMGET h a c',
        'HDEL h a b c',
        'EXISTS h q',
        'DEL q h',
        'DBSIZE',
      ),
    ],
  },
  {
    name: 'a blocking read ends with an entry, with its time, or when its master becomes a slave',
    steps: [
      { launch: 'm' },
      expect('m', 'XREAD BLOCK 10 STREAMS q $', null),
      { on: 'm', by: 'reader', send: ['XREAD COUNT 1 BLOCK 0 STREAMS p q 0 0'], promise: 'woken' },
      { on: 'm', until: { blocked_clients: '1' } },
      on('m', lua("return redis.call('XADD', KEYS[1], '1-0', 'a', 'b')", ['q'])),
      { collect: 'woken', is: [[['q', [['1-0', ['a', 'b']]]]]] },
      { on: 'm', by: 'reader', send: ['XREAD BLOCK 0 STREAMS q $'], promise: 'deposed' },
      { on: 'm', until: { blocked_clients: '1' } },
      { launch: 'b' },
      on('m', 'REPLICAOF 127.0.0.1 $b'),
      { collect: 'deposed', is: ['!UNBLOCKED'] },
    ],
  },
  {
    name: 'a script computes in doubles, keeps what it wrote before an error, and has the rights of its user',
    steps: [
      { launch: 'm' },
      on(
        'm',
        lua("return {tonumber('70000') * 70000, 7 / 2, 4 / 2 .. '', 1e15 .. '', string.format('%d', 2^40)}"),
      ),
      on(
        'm',
        lua("return {true, false, {}, {ok = 'FINE'}, nil, 1}"),
        lua('return missing'),
        lua('leak = 1'),
        lua(''),
      ),
      on('m', lua("redis.call('HSET', 'h', 'a', 2^40) redis.call('XPENDING', 'q', 'g')"), 'HGET h a'),
      on(
        'm',
        lua("return type(redis.pcall('XPENDING', 'q', 'g').err)"),
        lua("redis.call('HGET', 'h', false)"),
      ),
      on('m', lua('return 1'), 'EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0', 'SCRIPT FLUSH'),
      expect('m', 'EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0', '!NOSCRIPT'),
      on('m', 'CONFIG SET min-replicas-to-write 1', claim('a'), lua(TRIM_SCRIPT, ['q'], '1-0')),
      on('m', 'ACL SETUSER u on nopass ~p:* +eval +@stream', 'AUTH u x', 'XLEN p:q', 'XLEN q', 'HGET p:h a'),
      expect('m', lua("return type(redis.pcall('HGET', 'p:h', 'a'))"), 'table'),
    ],
  },
  {
    name: 'the effects of scripts reach a slave by snapshot and by stream, and are lost with a tail',
    steps: [
      { launch: 'm' },
      { launch: 'b' },
      on('m', ...[1, 2, 3, 4, 5].map(add), claim('a'), take('')),
      on('b', 'REPLICAOF 127.0.0.1 $m'),
      linked('b'),
      on('m', take('1-0'), asOwner(PUT_ASIDE, 'a', GENERATION, '2-0', 0, 3, 'why', 'pod', 9, 1_000_000)),
      on('m', asOwner(NOTE_ATTEMPTS, 'a', GENERATION, '3-0', 5), lua(TRIM_SCRIPT, ['q'], '9-0'), 'WAIT 1 0'),
      on('b', ...STATE, take(''), 'REPLICAOF NO ONE'),
      on('m', take('3-0 4-0'), ...STATE),
      expect('b', claim('b', `${GENERATION}/1`), [['expired', String(GENERATION + 1), '']]),
      on('m', 'REPLICAOF 127.0.0.1 $b'),
      linked('m'),
      expect('m', 'XPENDING q g', [2, '3-0', '4-0', [['pollux:owner', '2']]]),
      expect('b', take('3-0'), '!STALEGENERATION'),
    ],
  },
  {
    name: 'WAIT behind a script that wrote nothing waits for nothing',
    from: '7.2',
    steps: [
      { launch: 'm' },
      { launch: 'b' },
      on('b', 'REPLICAOF 127.0.0.1 $m'),
      on('m', add(1), 'WAIT 1 0'),
      { freeze: 'b' },
      on('m', claim('a')),
      expect('m', 'WAIT 1 50', 0),
      { on: 'm', by: 'other', send: [claim('b'), 'WAIT 1 50'], is: [[['held', `${GENERATION}/1`]], 1] },
      { thaw: 'b' },
    ],
  },
  {
    name: 'a delayed message moves into its queue when it is due',
    steps: [
      { launch: 'm' },
      on('m', ...[0, 0, HOUR_MS].map((ms) => lua(SCHEDULE_SCRIPT, ['later'], ms, 'q', 'id', `é:${ms}`))),
      expect('m', lua(COUNT_DUE_SCRIPT, DELAYED, 0), [0, 0]),
      expect('m', lua(CLOCK_JUMPED_SCRIPT, DELAYED, 0, -5, -5, 0, 0, 'record', '{}'), 1),
      expect('m', lua(COUNT_DUE_SCRIPT, DELAYED, ''), [0, 2]),
      expect('m', lua(RESCHEDULE_SCRIPT, DELAYED), 0),
      expect('m', lua(COUNT_DUE_SCRIPT, DELAYED, ''), [1, 0]),
      on('m', lua(MOVE_DUE_SCRIPT, DELAYED, ''), 'ZCARD later', 'SCAN 0 MATCH q* COUNT 100 TYPE stream'),
      expect('m', 'XRANGE q - +', [['now', ['id', 'é:0']]]),
    ],
  },
  {
    name: 'a group is created at the point that was recorded first',
    steps: [
      { launch: 'm' },
      on('m', ...[1, 2, 3].map(add)),
      expect('m', lua(FIND_GROUP, ['q', 'owner'], 'g'), 0),
      on('m', ...['at 3 3', 'ago 0 0'].map((start) => lua(RECORD_START, ['q', 'owner'], 'g', '', start))),
      expect('m', claim('a'), [['free', String(GENERATION), '2-0']]),
      expect('m', lua(FIND_GROUP, ['q', 'owner'], 'g'), 1),
    ],
  },
  { name: 'the scripts that ship answer alike in any order', steps: [{ launch: 'm' }, ...byChance(1)] },
];
