/**
 * The scripts by which an operator rewinds or skips a consumer group on one queue. KEYS are the Stream and its owner key, and
 * ARGV begins with the consumer group. The *target* is the last entry before the operator's time, or `0-0`. It is never an
 * id beyond the end of the Stream, because such a position would hide later messages.
 */

/**
 * The most pending entries that a rewind or skip handles. It acknowledges them within one script, which blocks the
 * server. The SDK never holds this many.
 */
export const MOST_PENDING_ENTRIES = 100_000;

const PENDING_PER_PAGE = 1_000;

/** The scripts also run at `maxmemory`, because a skip may be the only way to let a full server trim. */
const COMMON = `#!lua flags=allow-oom
local call, unpack = redis.call, unpack or table.unpack
local stream, owner, group = KEYS[1], KEYS[2], ARGV[1]
local function field(list, name)
  for index = 1, #list, 2 do if list[index] == name then return list[index + 1] end end
end
local function idOf(entry) return entry and entry[1] or false end
local function eachPending(from, to, visit)
  repeat
    local ids = {}
    for index, pending in ipairs(call('XPENDING', stream, group, from, to, '${PENDING_PER_PAGE}')) do ids[index] = pending[1] end
    if ids[1] then from = '(' .. ids[#ids]; visit(ids) end
  until #ids < ${PENDING_PER_PAGE}
end
local delivered = false
for _, found in ipairs(call('XINFO', 'GROUPS', stream)) do
  if field(found, 'name') == group then delivered = field(found, 'last-delivered-id') end
end
-- Until the first claim, a new group stands at the start that was recorded for it.
local noted = call('HMGET', owner, 'generation', 'start')
local current = delivered or not noted[1] and noted[2] ~= '0' and noted[2]
local about = call('XINFO', 'STREAM', stream)
local removed = field(about, 'entries-added') - field(about, 'length')
local first, last = idOf(field(about, 'first-entry')), idOf(field(about, 'last-entry'))
`;

/**
 * Finds where a rewind or skip would move the group, and changes nothing. ARGV[2] is the highest id before the
 * operator's time, or `+`; ARGV[3] is `rewind` or `skip`. Answers the target, the group's position, the pending entries
 * that a skip would acknowledge, how many entries the Stream has and has had removed, its first and last entry, and the
 * last id that it has given out.
 */
export const FIND_TARGET_SCRIPT = `${COMMON}
local target, settled = idOf(call('XREVRANGE', stream, ARGV[2], '-', 'COUNT', '1')[1]) or '0-0', 0
if delivered and ARGV[3] == 'skip' then eachPending('-', target, function(ids) settled = settled + #ids end) end
return {target, current, settled, field(about, 'length'), removed, first, last, field(about, 'last-generated-id')}`;

/**
 * Moves the consumer group's position. ARGV[2] is the target entry id, and ARGV[3] is `rewind` or `skip`. Answers 1 if
 * it changed anything.
 *
 * A rewind acknowledges the pending entries that will be delivered again, or the owner would get them twice and out of
 * order. The new generation makes the owner drop what it has fetched. The session stays, so the owner claims its queue
 * again at once, and no other member starts a handler beside those that still run.
 */
export const MOVE_SCRIPT = `${COMMON}
local target, isSettled = ARGV[2], false
local function settle(ids) isSettled = true; call('XACK', stream, group, unpack(ids)) end
local function firstBetween(after, upTo) return idOf(call('XRANGE', stream, '(' .. after, upTo, 'COUNT', '1')[1]) end
local passed
if ARGV[3] == 'rewind' then
  passed = current and firstBetween(target, current)
  if passed and delivered then eachPending(passed, '+', settle) end
else
  passed = firstBetween(current or '0-0', target)
  if delivered then eachPending('-', target, settle) end
end
if passed then
  call('XGROUP', delivered and 'SETID' or 'CREATE', stream, group, target)
  local position = target == '0-0' and removed or target == last and field(about, 'entries-added')
  if position then call('HSET', owner, 'position', string.format('%.0f', position), 'positionId', target)
  else call('HDEL', owner, 'position', 'positionId') end
elseif not isSettled then return 0 end
if call('HEXISTS', owner, 'generation') == 1 then call('HINCRBY', owner, 'generation', '1') end
return 1`;
