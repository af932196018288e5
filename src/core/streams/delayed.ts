/**
 * Delayed messages. They wait in one sorted set on the servers of their broker group, and are replicated like any write. The
 * score is the due time in microseconds of the server's clock. The member is the key of the queue and the fields of the
 * entry, each as `<bytes>:<text>`. So a send that is repeated while its message waits replaces it.
 */

export const DELAYED_LIMITS = {
  longestDelayMs: 366 * 24 * 3_600_000,
  /** One move ends at either bound, because the server does nothing else meanwhile. */
  messagesPerMove: 256,
  bytesPerMove: 1024 * 1024,
  /** A message that its queue refuses is due again after this time, and holds no others up. */
  postponeMs: 10_000,
} as const;

/** KEYS[1] of every script here. */
export const delayedKey = (cluster: string): string => `pollux:${cluster}:delayed`;

const CLOCK = `local time = redis.call('TIME')
local function after(ms) return string.format('%.0f', time[1] * 1e6 + time[2] + ms * 1e3) end`;

/**
 * ARGV: the delay in milliseconds, the key of the queue, the fields. Answers an empty text: there is no entry id yet.
 * A repeated send writes a new score, because on newer servers a WAIT covers only what its own connection has changed.
 */
export const SCHEDULE_SCRIPT = `${CLOCK}
local parts = {}
for i = 2, #ARGV do parts[i - 1] = #ARGV[i] .. ':' .. ARGV[i] end
redis.call('ZADD', KEYS[1], after(ARGV[1]), table.concat(parts))
return ''`;

/** Only reads. Answers how many messages are due, and how many wait in all. */
export const COUNT_DUE_SCRIPT = `${CLOCK}
return {redis.call('ZCOUNT', KEYS[1], '-inf', after(0)), redis.call('ZCARD', KEYS[1])}`;

/**
 * Moves due messages into their queues, oldest first. Answers how many it moved, how many are still due, and the error of a
 * queue that refused one, or an empty text.
 *
 * A full server lets a script go on once it has begun to write, so the first ZREM removes nothing and only opens the way.
 */
export const MOVE_DUE_SCRIPT = `${CLOCK}
local spread = table.unpack or unpack
local moved, bytes, failure = 0, 0, ''
redis.call('ZREM', KEYS[1], '')
for _ = 1, ${DELAYED_LIMITS.messagesPerMove} do
  local member = redis.call('ZRANGEBYSCORE', KEYS[1], '-inf', after(0), 'LIMIT', '0', '1')[1]
  if not member then break end
  local parts, at = {}, 1
  while true do
    local _, colon, length = string.find(member, '^(%d+):', at)
    if not colon then break end
    at = colon + tonumber(length) + 1
    parts[#parts + 1] = string.sub(member, colon + 1, at - 1)
  end
  local added = redis.pcall('XADD', parts[1] or '', '*', spread(parts, 2))
  if type(added) == 'table' then
    failure = (parts[1] or '') .. ': ' .. added.err
    redis.call('ZADD', KEYS[1], after(${DELAYED_LIMITS.postponeMs}), member)
  else
    redis.call('ZREM', KEYS[1], member)
    moved = moved + 1
  end
  bytes = bytes + #member
  if bytes >= ${DELAYED_LIMITS.bytesPerMove} then break end
end
return {moved, redis.call('ZCOUNT', KEYS[1], '-inf', after(0)), failure}`;
