/**
 * The scripts by which a topic's queues change. `governance/brokers/streams/changes/README.md` says why messages with the same key
 * stay in order.
 *
 * KEYS[1] is the topic's route fence: a hash that rejects writes made with an outdated route. Its `index` is the oldest
 * route revision that may still write, and its `tier` is the id of the pollux installation that issued it. ARGV begins
 * with the same id, as the caller knows it, and a log index. Indexes only grow, so a late script from a former leader
 * has no effect.
 */
import { CUT_FIELDS } from './keys.ts';

export const routeFenceKey = (cluster: string, topic: string): string => `pollux:${cluster}:{${topic}}:fence`;

/** The prefix of the error for a write whose route revision is older than the topic still accepts. */
export const OUTDATED_ROUTE = 'OUTDATEDROUTE';

/**
 * A producer may write without the server's check for an outdated route only for this long after pollux last confirmed
 * its route.
 */
export const ROUTE_TRUSTED_MS = 6_000;

const FENCE = `local fence = redis.call('HMGET', KEYS[1], 'tier', 'index')
local fenceIndex, index = fence[1] == ARGV[1] and tonumber(fence[2]) or 0, tonumber(ARGV[2])
`;

/** Runs `script` with the remaining keys and arguments, unless the route of the caller is outdated. */
export const behindFence = (
  script: string,
): string => `${FENCE}if index < fenceIndex then return {err = '${OUTDATED_ROUTE} the queues of the topic have changed'} end
local KEYS, ARGV = {KEYS[2]}, {(table.unpack or unpack)(ARGV, 3)}
${script}`;

/** Appends one entry. KEYS[1]: the Stream. ARGV: the fields of the entry. */
export const APPEND_SCRIPT = `return redis.call('XADD', KEYS[1], '*', (table.unpack or unpack)(ARGV))`;

/** The same for an entry whose body is given in hexadecimal, because a node's own connections carry only text. */
export const APPEND_HEX_SCRIPT = `
local bytes = {}
for code = 0, 255 do bytes[string.format('%02x', code)] = string.char(code) end
for at = 1, #ARGV, 2 do
  if ARGV[at] == 'body' then ARGV[at + 1] = string.gsub(ARGV[at + 1], '..', bytes) end
end
${APPEND_SCRIPT}`;

/**
 * Rejects writes with older routes from now on. Further KEYS: pairs of a Stream and its `cutKey`, in which the Stream's
 * last entry id is recorded in the same step. The script always writes, so that a WAIT after it covers an earlier run
 * too.
 */
export const SEAL_SCRIPT = `#!lua flags=allow-oom
${FENCE}if index > fenceIndex then
  for at = 2, #KEYS, 2 do
    local last = redis.call('XREVRANGE', KEYS[at], '+', '-', 'COUNT', '1')[1]
    redis.call('DEL', KEYS[at + 1])
    redis.call('HSET', KEYS[at + 1], '${CUT_FIELDS.id}', last and last[1] or '0-0')
  end
end
return redis.call('HSET', KEYS[1], 'tier', ARGV[1], 'index', index > fenceIndex and ARGV[2] or fence[2])`;

/**
 * Lets a consumer group read beyond the entry ids that `SEAL_SCRIPT` recorded. Further KEYS: the queues' `cutKey`
 * hashes. ARGV[3]: the group's field in them.
 */
export const PASS_CUTS_SCRIPT = `#!lua flags=allow-oom
${FENCE}if index < fenceIndex then return 0 end
for at = 2, #KEYS do
  if redis.call('EXISTS', KEYS[at]) == 1 then redis.call('HSET', KEYS[at], ARGV[3], '1') end
end
return 1`;

/** Deletes the read limits that `SEAL_SCRIPT` recorded. Further KEYS: the queues' `cutKey` hashes. */
export const CLEAR_CUTS_SCRIPT = `#!lua flags=allow-oom
${FENCE}if index < fenceIndex then return 0 end
for at = 2, #KEYS do redis.call('DEL', KEYS[at]) end
return 1`;

const DELAYED_PER_PAGE = { members: 256, bytes: 1024 * 1024 } as const;

/**
 * Finds the delayed messages of some queues. KEYS[1]: their sorted set. ARGV: a cursor, then the member prefixes of the
 * wanted queues. Answers the next cursor, and member and score of each match. A page that is too large is answered in
 * part, with the same cursor.
 */
export const FIND_DELAYED_SCRIPT = `local isWanted, found, bytes = {}, {}, 0
for at = 2, #ARGV do isWanted[ARGV[at]] = true end
local page = redis.call('ZSCAN', KEYS[1], ARGV[1], 'COUNT', '${DELAYED_PER_PAGE.members}')
for at = 1, #page[2], 2 do
  local member = page[2][at]
  local _, colon, length = string.find(member, '^(%d+):')
  if colon and isWanted[string.sub(member, 1, colon + tonumber(length))] then
    if bytes >= ${DELAYED_PER_PAGE.bytes} then return {ARGV[1], found} end
    found[#found + 1], bytes = {member, page[2][at + 1]}, bytes + #member
  end
end
return {page[1], found}`;

/**
 * Runs the command ARGV[1] on KEYS[1] with the further arguments. The node's client encodes each byte above
 * 127 as two bytes of UTF-8. The script reverses that, so binary bodies arrive unchanged.
 */
export const WITH_BYTES_SCRIPT = `#!lua flags=allow-oom
local words = {}
for at = 2, #ARGV do
  words[at - 1] = string.gsub(ARGV[at], '([\\194\\195])(.)', function(lead, rest)
    return string.char((string.byte(lead) - 194) * 64 + string.byte(rest))
  end)
end
return redis.call(ARGV[1], KEYS[1], (table.unpack or unpack)(words))`;
