/**
 * The scripts that trim a Stream and measure its backlog. Each decides and acts in one step, so one that arrives late is as
 * safe as any other. Their first write frees memory, so they run at `maxmemory`. They write nothing where nothing is due.
 *
 * KEYS[1] is the Stream. The last arguments name the topic's known consumer groups. A group that does not
 * exist on the Stream counts as having acknowledged nothing.
 *
 * A bound without a sequence number is a time in the past. If the server's clock has not reached it, that clock has jumped back
 * since the leader read it, and new entries have ids below the bound. The scripts then remove nothing by age.
 */

/** Limits for one run of a script, because a script blocks the server. */
const PER_SCRIPT = {
  trimmedEntries: 10_000,
  readEntries: 2_000,
  readBytes: 4 * 1024 * 1024,
  page: 16,
} as const;

/**
 * Lua that compares entry ids and finds each consumer group's position. Ids are compared as text, because their parts
 * have 64 bits, which a Lua number cannot hold.
 */
const POSITIONS = `
local stream = KEYS[1]
local function isBefore(one, other)
  local a, b = string.match(one, '^%d+'), string.match(other, '^%d+')
  if a == b then a, b = one, other end
  if #a ~= #b then return #a < #b end
  return a < b
end
local function firstFrom(from)
  local entry = redis.call('XRANGE', stream, from, '+', 'COUNT', '1')[1]
  return entry and entry[1] or false
end
local function lastId()
  local entry = redis.call('XREVRANGE', stream, '+', '-', 'COUNT', '1')[1]
  return entry and entry[1] or '0-0'
end
local function positions(first, namesFrom)
  local all, isFound = {}, {}
  for _, fields in ipairs(redis.call('XINFO', 'GROUPS', stream)) do
    local group = {}
    for at = 1, #fields, 2 do group[fields[at]] = fields[at + 1] end
    group.unread = firstFrom('(' .. group['last-delivered-id'])
    group.oldest = group.unread
    local pending = group.pending > 0 and redis.call('XPENDING', stream, group.name, first, '+', '1')[1]
    if pending and (not group.oldest or isBefore(pending[1], group.oldest)) then group.oldest = pending[1] end
    all[#all + 1] = group
    isFound[group.name] = true
  end
  for at = namesFrom, #ARGV do
    if not isFound[ARGV[at]] then all[#all + 1] = {name = ARGV[at], pending = 0, unread = first, oldest = first} end
  end
  return all
end`;

/**
 * Lua that trims in bounded steps. XTRIM accepts LIMIT only with approximate trimming, so an exact XTRIM follows once
 * few entries are left.
 */
const TRIMMING = `${POSITIONS}
local function bound(text)
  if string.find(text, '-', 1, true) then return text end
  local time = redis.call('TIME')
  return tonumber(text) <= time[1] * 1e3 + time[2] / 1e3 + 1 and text .. '-0' or '0-0'
end
local function oldestHeld(first, namesFrom)
  local groups = positions(first, namesFrom)
  local oldest, holder = #groups == 0 and first, false
  for _, group in ipairs(groups) do
    if group.oldest and (not oldest or isBefore(group.oldest, oldest)) then
      oldest, holder = group.oldest, group.name
    end
  end
  return oldest, holder
end
local function trim(first, before)
  if not isBefore(first, before) then return 0, 0 end
  local removed = redis.call('XTRIM', stream, 'MINID', '~', before, 'LIMIT', '${PER_SCRIPT.trimmedEntries}')
  if removed >= ${PER_SCRIPT.trimmedEntries / 2} then return removed, 1 end
  return removed + redis.call('XTRIM', stream, 'MINID', before), 0
end`;

/** Reads entries until they add up to `wantedBytes`. Returns their count and size, and the id of the next one. */
const WALKING = `
local function walk(from, to, wantedBytes)
  local count, bytes = 0, 0
  while true do
    local page = redis.call('XRANGE', KEYS[1], from, to, 'COUNT', '${PER_SCRIPT.page}')
    for _, entry in ipairs(page) do
      if count >= ${PER_SCRIPT.readEntries} or bytes >= math.min(wantedBytes, ${PER_SCRIPT.readBytes}) then
        return count, bytes, entry[1]
      end
      count = count + 1
      for _, text in ipairs(entry[2]) do bytes = bytes + #text + 2 end
    end
    if #page < ${PER_SCRIPT.page} then return count, bytes, false end
    from = '(' .. page[#page][1]
  end
end`;

/**
 * Removes what every group has acknowledged, below the id ARGV[1]. A Stream without any group keeps all.
 * Answers: entries removed, 1 if more are due, the oldest unacknowledged id, the group that holds it, and the last id.
 */
export const TRIM_SCRIPT = `${TRIMMING}
local first = firstFrom('-')
if not first then return {0, 0, false, false, '0-0'} end
local oldest, holder = oldestHeld(first, 2)
local before = bound(ARGV[1])
if oldest and isBefore(oldest, before) then before = oldest end
local removed, more = trim(first, before)
return {removed, more, oldest, holder, lastId()}`;

/**
 * Removes entries whether acknowledged or not: those below the id ARGV[1], or the oldest ARGV[2] bytes. The newest entry is
 * never dropped for its size. KEYS[2] counts the entries from the oldest unacknowledged one on.
 * Answers: entries counted, 1 if more are due, and the bytes that are still to go.
 */
export const DROP_SCRIPT = `${TRIMMING}${WALKING}
local first = firstFrom('-')
if not first then return {0, 0, 0} end
local before, bytesLeft = bound(ARGV[1]), tonumber(ARGV[2])
if bytesLeft > 0 then
  local _, bytes, following = walk('-', '+', bytesLeft)
  bytesLeft = following and math.max(0, bytesLeft - bytes) or 0
  following = following or lastId()
  if isBefore(before, following) then before = following else bytesLeft = 0 end
end
local oldest = oldestHeld(first, 3)
if not oldest or isBefore(before, oldest) then oldest = before end
local _, more = trim(first, oldest)
if more == 1 then return {0, 1, bytesLeft} end
local dropped
dropped, more = trim(oldest, before)
if dropped > 0 then redis.call('HINCRBY', KEYS[2], 'messages', string.format('%d', dropped)) end
return {dropped, bytesLeft > 0 and 1 or more, bytesLeft}`;

/**
 * Answers nil for an empty Stream. Else its length, its first and last id, and for each group: its name, its pending
 * entries, the first id that it has not read, and the first that it has not acknowledged.
 */
export const POSITIONS_SCRIPT = `${POSITIONS}
local first = firstFrom('-')
if not first then return false end
local rows = {}
for at, group in ipairs(positions(first, 1)) do rows[at] = {group.name, group.pending, group.unread, group.oldest} end
return {redis.call('XLEN', stream), first, lastId(), rows}`;

/** Counts entries from ARGV[1] to ARGV[2]. Answers the count, the id to go on from, and the Stream's length. */
export const COUNT_SCRIPT = `${WALKING}
local count, _, following = walk(ARGV[1], ARGV[2], math.huge)
return {count, following, redis.call('XLEN', KEYS[1])}`;

/** Answers nil for a missing Stream. Else its length, the count of all entries ever added, its first id and its last ever. */
export const EXTENT_SCRIPT = `
if redis.call('EXISTS', KEYS[1]) == 0 then return false end
local about, fields = {}, redis.call('XINFO', 'STREAM', KEYS[1])
for at = 1, #fields, 2 do about[fields[at]] = fields[at + 1] end
return {about.length, about['entries-added'], about['first-entry'] and about['first-entry'][1], about['last-generated-id']}`;

/** Runs HSET or HINCRBY, also at `maxmemory`. ARGV: the command, the field and the value. */
export const WRITE_FIELD_SCRIPT = `#!lua flags=allow-oom
return redis.call(ARGV[1], KEYS[1], ARGV[2], ARGV[3])`;
