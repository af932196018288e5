/**
 * The Redis settings that a file of groups can state. Redis validates a value only by setting it, which a plan must not do, so
 * each setting's values are described here. Every supported version of Redis and Valkey has all of these settings.
 */
import { parseRedisSize } from '../../core/primitives/quantities.ts';

export type RedisSettings = Readonly<Record<string, string>>;

type Form = {
  readonly expected: string;
  /**
   * Normalizes a value, so that equivalent spellings such as `1kb` and `1024` compare as equal. Returns null
   * if Redis would reject or alter the value.
   */
  canonical(text: string): string | null;
};

const LARGEST_INT = 2 ** 31 - 1;
const MEBIBYTE = 2 ** 20;
const INTEGER = /^(?:0|-?[1-9]\d*)$/;

const oneOf = (...words: readonly string[]): Form => ({
  expected: `one of ${words.join(', ')}`,
  canonical: (text) => words.find((word) => word === text.toLowerCase()) ?? null,
});

const integer = (least = 0, most = LARGEST_INT): Form => ({
  expected: `a whole number from ${least} to ${most}`,
  canonical: (text) => (INTEGER.test(text) && Number(text) >= least && Number(text) <= most ? text : null),
});

const size = (leastBytes = 0): Form => ({
  expected: `a size as Redis writes it, such as 512mb or 2gb${leastBytes > 0 ? `, of at least ${leastBytes} bytes` : ''}`,
  canonical(text) {
    const bytes = parseRedisSize(text);
    return bytes !== null && Number.isSafeInteger(bytes) && bytes >= leastBytes ? String(bytes) : null;
  },
});

const YES_OR_NO = oneOf('yes', 'no');

const SAVE_POINTS: Form = {
  expected: 'pairs of seconds and changes, such as "3600 1 300 100", or "" for no snapshots',
  canonical: (text) =>
    text === '' || /^(?: [1-9]\d{0,8} (?:0|[1-9]\d{0,8}))+$/.test(` ${text}`) ? text : null,
};

const KEYSPACE_EVENTS: Form = {
  expected: 'letters of AKEg$lshzxetdm, or "" for no events',
  canonical: (text) =>
    /^[AKEg$lshzxetdm]*$/.test(text)
      ? [...new Set(text.replaceAll('A', 'g$lshzxetd'))].sort().join('')
      : null,
};

export const REDIS_SETTING_FORMS: Readonly<Record<string, Form>> = {
  maxmemory: size(),
  'maxmemory-policy': oneOf(
    'noeviction',
    'allkeys-lru',
    'allkeys-lfu',
    'allkeys-random',
    'volatile-lru',
    'volatile-lfu',
    'volatile-random',
    'volatile-ttl',
  ),
  'maxmemory-samples': integer(1, 64),
  'maxmemory-eviction-tenacity': integer(0, 100),
  'maxmemory-clients': size(),
  'lfu-decay-time': integer(),
  'lfu-log-factor': integer(),
  'active-expire-effort': integer(1, 10),
  'lazyfree-lazy-eviction': YES_OR_NO,
  'lazyfree-lazy-expire': YES_OR_NO,
  'lazyfree-lazy-server-del': YES_OR_NO,
  'lazyfree-lazy-user-del': YES_OR_NO,
  'lazyfree-lazy-user-flush': YES_OR_NO,
  appendonly: YES_OR_NO,
  appendfsync: oneOf('always', 'everysec', 'no'),
  'no-appendfsync-on-rewrite': YES_OR_NO,
  'auto-aof-rewrite-percentage': integer(),
  'auto-aof-rewrite-min-size': size(),
  save: SAVE_POINTS,
  'stop-writes-on-bgsave-error': YES_OR_NO,
  'repl-backlog-size': size(16_384),
  'repl-timeout': integer(1),
  'repl-diskless-sync': YES_OR_NO,
  'repl-diskless-sync-delay': integer(),
  maxclients: integer(1),
  timeout: integer(),
  'tcp-keepalive': integer(),
  'proto-max-bulk-len': size(MEBIBYTE),
  'client-query-buffer-limit': size(MEBIBYTE),
  'busy-reply-threshold': integer(),
  'tracking-table-max-keys': integer(),
  'notify-keyspace-events': KEYSPACE_EVENTS,
  'stream-node-max-bytes': size(),
  'stream-node-max-entries': integer(),
  'slowlog-log-slower-than': integer(-1),
  'slowlog-max-len': integer(),
  'latency-monitor-threshold': integer(),
  loglevel: oneOf('debug', 'verbose', 'notice', 'warning'),
  hz: integer(1, 500),
};

export const canonicalValue = (name: string, text: string): string | null =>
  REDIS_SETTING_FORMS[name]?.canonical(text) ?? null;

/** Whether the value that a server reports (`found`) is equivalent to the value in the file (`wanted`). */
export const hasValue = (name: string, wanted: string, found: string | undefined): boolean =>
  found !== undefined && canonicalValue(name, wanted) === canonicalValue(name, found);
