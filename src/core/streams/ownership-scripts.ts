/**
 * The scripts by which a consumer owns a queue and reads it. The README of this folder gives the rules.
 * All of them run at `maxmemory`, because only consuming lets a full server trim.
 *
 * The hash `<stream>:owner:<consumer group>` has these fields:
 *
 *  - `session`, `member`: the owner. A release deletes both.
 *  - `generation`: rises with each owner, from {@link firstGenerationOf} in each epoch.
 *  - `renewals`: rises with each claim and renewal. While it and the generation (together, the *mark*) stay the same,
 *    the owner has not renewed its lease.
 *  - `position`, `positionId`: how many entries the group had read at that id. If more than that are gone,
 *    unread entries were trimmed.
 *  - `start`: the id after which a new group reads. Without it, a claim creates the group at the beginning.
 *  - `lateSuccesses`: how many entries were acknowledged without ownership.
 *  - `failure:N`: why an attempt has failed; see `failureField`.
 *
 * The delivery count of a pending entry encodes its attempts: 1 when it is fetched, 2n while attempt n runs
 * after a crash, and 2n + 1 after attempt n has failed.
 */
import { CUT_FIELDS, DEAD_LETTER_FIELDS, ONLY_FOR_FIELD } from './keys.ts';

/** All owners read under this Redis consumer name, so a hand-over moves nothing. No member's name has a colon. */
export const OWNER_CONSUMER = 'pollux:owner';

/** The prefix of the error that a script returns if its caller does not own the queue. */
export const STALE_GENERATION = 'STALEGENERATION';

/**
 * The number of owner generations reserved for each epoch. It is small enough that the highest epoch times this is
 * still a safe integer.
 */
const GENERATIONS_PER_EPOCH = 1_000_000;

/**
 * The lowest generation (the number that rises with each owner of a queue) in an epoch. A new master may lack the last
 * claims, so each epoch begins above all generations of the one before.
 */
export const firstGenerationOf = (epoch: number): number => epoch * GENERATIONS_PER_EPOCH + 1;

/**
 * How many entries `TAKE` reads at once. A message has at most 1 MiB, so it reads at most 15 MiB beyond its byte limit.
 */
const ENTRIES_PER_CHUNK = { first: 4, most: 16 } as const;

/**
 * How many bytes one script may read to find where a new consumer group starts. Each entry counts with its body and a
 * fixed size.
 */
const START_SEARCH = { bytes: 8 * 1024 * 1024, bytesPerEntry: 1024 } as const;

/**
 * Lua unpacks at most 8,000 values. Of an entry with more fields than this, a dead letter keeps only the
 * standard message fields.
 */
const FIELDS_PER_DEAD_LETTER = 1_000;

/** The Lua that all these scripts begin with. ARGV begins with the consumer group and the session. */
const COMMON = `#!lua flags=allow-oom
local call, unpack = redis.call, unpack or table.unpack
local group, session, reader = ARGV[1], ARGV[2], '${OWNER_CONSUMER}'
local function decimal(number) return string.format('%.0f', number) end
local function words(text)
  local list, count = {}, 0
  for word in string.gmatch(text, '[^ ]+') do count = count + 1; list[count] = word end
  return list
end
local function field(list, name)
  for index = 1, #list, 2 do if list[index] == name then return list[index + 1] end end
end
local function groupOf(stream)
  for _, found in ipairs(call('XINFO', 'GROUPS', stream)) do
    if field(found, 'name') == group then return found end
  end
end
local function owns(owner, generation)
  local found = call('HMGET', owner, 'session', 'generation')
  return found[1] == session and found[2] == generation
end
`;

/**
 * Lua that fails unless the caller owns the queue. KEYS begin with the Stream and its owner key. ARGV[3] is the
 * caller's generation.
 */
const AS_OWNER = `${COMMON}
local stream, owner = KEYS[1], KEYS[2]
if not owns(owner, ARGV[3]) then return {err = '${STALE_GENERATION} the queue has another owner'} end
`;

/**
 * Finds the id after which a new group reads. A start is `first`, `at MS WALL` or `ago MS WALL`, where WALL is the same moment
 * by the member's clock. The answer is the id of an entry, because an id beyond the end would hide later messages.
 *
 * Stream ids never decrease, so after one id from the future they no longer tell the time. The script then
 * searches the newest entries by their field `born`. If that search exceeds its budget, it falls back to the
 * id, which may repeat messages but skips none.
 */
const START_ID = `
local budget = ${START_SEARCH.bytes}
local function msOf(entry) return tonumber(string.match(entry[1], '^%d+')) end
local function newestUpTo(stream, id) return call('XREVRANGE', stream, id, '-', 'COUNT', '1')[1] end
local function startId(stream, text)
  local start = words(text)
  if start[1] == 'first' then return '0' end
  local time = call('TIME')
  local nowMs = tonumber(time[1]) * 1000.0 + math.floor(tonumber(time[2]) / 1000)
  local lastMs = math.max(start[1] == 'ago' and nowMs - tonumber(start[2]) or tonumber(start[2]) - 1, 0)
  local entry = newestUpTo(stream, '+')
  local isAhead = entry and msOf(entry) > nowMs
  while isAhead and entry and msOf(entry) > lastMs do
    if (tonumber(field(entry[2], 'born') or '') or 0) < tonumber(start[3]) then return entry[1] end
    budget = budget - ${START_SEARCH.bytesPerEntry} - #(field(entry[2], 'body') or '')
    if budget <= 0 then break end
    entry = newestUpTo(stream, '(' .. entry[1])
  end
  if entry and msOf(entry) > lastMs then entry = newestUpTo(stream, decimal(lastMs)) end
  return entry and entry[1] or '0'
end
`;

/**
 * Answers 1 if the consumer group reads, or has read, any of these queues. KEYS: Stream and owner key of each queue.
 */
export const FIND_GROUP = `${COMMON}
for index = 1, #KEYS, 2 do
  if call('HGET', KEYS[index + 1], 'generation') or (call('EXISTS', KEYS[index]) == 1 and groupOf(KEYS[index])) then return 1 end
end
return 0`;

/**
 * Records where a new consumer group starts to read, unless another member has done so. KEYS: Stream and owner key of
 * each queue. ARGV[3]: the start, as for `START_ID`.
 */
export const RECORD_START = `${COMMON}${START_ID}
for index = 1, #KEYS, 2 do
  if not call('HGET', KEYS[index + 1], 'start') then call('HSET', KEYS[index + 1], 'start', startId(KEYS[index], ARGV[3])) end
end
return 1`;

/**
 * Claims queues for a session. KEYS: Stream and owner key of each queue. ARGV: the member, then three values for each
 * queue: the lowest generation, the owner's `generation/renewals` if the caller has seen it unchanged for a whole
 * lease, and the start for a queue without a recorded one. Answers for each queue `held` with its
 * `generation/renewals`, or else `free|own|expired`, the generation, and the id at which the consumer group was
 * created.
 */
export const CLAIM = `${COMMON}${START_ID}
local function makeGroup(stream, recorded, start)
  if call('EXISTS', stream) == 1 and groupOf(stream) then return '' end
  local id = recorded or startId(stream, start)
  call('XGROUP', 'CREATE', stream, group, id, 'MKSTREAM')
  return id
end
local function claim(stream, owner, lowest, expired, start)
  local found = call('HMGET', owner, 'session', 'generation', 'renewals', 'start')
  local mark = (found[2] or '') .. '/' .. (found[3] or '')
  local was = not found[1] and 'free' or found[1] == session and 'own' or mark == expired and 'expired'
  if not was then return {'held', mark} end
  -- A group that existed once may have been anywhere.
  local madeAt = makeGroup(stream, found[2] and '0' or found[4], start)
  local generation = decimal(math.max(tonumber(found[2] or '0') + (was == 'own' and 0.0 or 1.0), lowest))
  call('HSET', owner, 'session', session, 'member', ARGV[3], 'generation', generation)
  call('HINCRBY', owner, 'renewals', '1')
  return {was, generation, madeAt}
end
local answers = {}
for index = 1, #KEYS / 2 do
  local at = 3 * index + 1
  answers[index] = claim(KEYS[2 * index - 1], KEYS[2 * index], tonumber(ARGV[at]), ARGV[at + 1], ARGV[at + 2])
end
return answers`;

/**
 * Renews the caller's leases on queues. KEYS: as for `CLAIM`. ARGV: for each queue the generation, and the entries that
 * the owner is working on. The script resets their idle time, so that no XAUTOCLAIM takes them. Answers 1 for each
 * queue that the caller still owns.
 */
export const RENEW = `${COMMON}
local answers = {}
for index = 1, #KEYS / 2 do
  answers[index] = 0
  if owns(KEYS[2 * index], ARGV[2 * index + 1]) then
    answers[index] = 1
    call('HINCRBY', KEYS[2 * index], 'renewals', '1')
    for _, id in ipairs(words(ARGV[2 * index + 2])) do
      call('XCLAIM', KEYS[2 * index - 1], group, reader, '0', id, 'JUSTID')
    end
  end
end
return answers`;

/**
 * Takes over what consumers without a claim left pending, and deletes their names. ARGV: the member, the idle
 * time, a count, and the idle time under the member's own name. Answers how many entries were adopted and trimmed, and
 * how many such consumers still have some.
 */
export const ADOPT = `${AS_OWNER}
local adopted, trimmed, others = 0, 0, 0
for _, consumer in ipairs(call('XINFO', 'CONSUMERS', stream, group)) do
  local name, room = field(consumer, 'name'), tonumber(ARGV[6]) - adopted - trimmed
  if name ~= reader and room > 0 then
    local left = call('XPENDING', stream, group, 'IDLE', name == ARGV[4] and ARGV[7] or ARGV[5], '-', '+', decimal(room), name)
    for _, pending in ipairs(left) do
      local claimed = call('XCLAIM', stream, group, reader, '0', pending[1], 'RETRYCOUNT', '1', 'JUSTID')
      if claimed[1] then adopted = adopted + 1 else trimmed = trimmed + 1 end
    end
    if #left == field(consumer, 'pending') then call('XGROUP', 'DELCONSUMER', stream, group, name)
    else others = others + 1 end
  end
end
return {adopted, trimmed, others}`;

/**
 * Lists one page of the owner's pending entries, as XPENDING does. ARGV: the id after which the page begins, and its
 * length.
 */
export const LIST_PENDING = `${AS_OWNER}
return call('XPENDING', stream, group, '(' .. ARGV[4], '+', ARGV[5], reader)`;

/**
 * Lua that packs entries into two strings, heads and bodies, because nested replies would cost more than all else in
 * `TAKE`. The heads have for each entry its id and a space. Then follows `!` for no message, `>` for another group's,
 * or the length of the body and the texts id, born, key and properties. A length ends with a colon. A text is its
 * length and its bytes, or `-` if it is missing. A `+` comes first for a message that was sent again.
 */
const PACK = `
local heads, bodies, packed, bytes, largest, rest = {}, {}, 0, 0, 1, {}
local lengths = setmetatable({}, {__index = function(known, length)
  known[length] = decimal(length) .. ':'
  return known[length]
end})
local function pack(entry)
  if bytes >= maxBytes then rest[#rest + 1] = entry[1]; return end
  local fields, id, born, body, key, properties, onlyFor, head = entry[2]
  -- The order in which producers write them.
  if fields[1] == 'id' and fields[3] == 'born' and fields[5] == 'body' then id, born, body = fields[2], fields[4], fields[6] end
  for index = id and 7 or 1, #fields, 2 do
    local name = fields[index]
    if name == 'id' then id = fields[index + 1]
    elseif name == 'born' then born = fields[index + 1]
    elseif name == 'body' then body = fields[index + 1]
    elseif name == 'key' then key = fields[index + 1]
    elseif name == 'properties' then properties = fields[index + 1]
    elseif name == '${ONLY_FOR_FIELD}' then onlyFor = fields[index + 1] end
  end
  if onlyFor and onlyFor ~= group then head, body = entry[1] .. ' >', ''
  elseif not (id and born and body) then head, body = entry[1] .. ' !', ''
  else
    head = entry[1] .. (onlyFor and ' +' or ' ') .. lengths[#body] .. lengths[#id] .. id .. lengths[#born] .. born
      .. (key and lengths[#key] or '-') .. (key or '') .. (properties and lengths[#properties] or '-') .. (properties or '')
  end
  local size = #head + #body
  if size > largest then largest = size end
  packed, bytes = packed + 1, bytes + size
  heads[packed], bodies[packed] = head, body
end
`;

/**
 * Counts the entries that the group has read, because Redis 7.0 does not replicate its own `entries-read`.
 * XINFO STREAM copies the whole first and last entry, so it is called only if the count is unknown or unread
 * entries may have been trimmed. Trimming starts at the oldest entry, so the group has missed nothing while
 * the last entry that it read still exists. A caller that wants the offset also learns of entries that XDEL has removed.
 */
const COUNT_PASSED = `
local function countPassed(before, first, last, read)
  local noted = call('HMGET', owner, 'position', 'positionId')
  local position = noted[2] == before and tonumber(noted[1])
  local mayHaveMissed
  if first then mayHaveMissed = not call('XRANGE', stream, before, before)[1]
  else mayHaveMissed = call('XLEN', stream) == 0 end
  if mayHaveMissed or (state == 'drained' and (not position or ARGV[10] == 'offset')) then
    local about = call('XINFO', 'STREAM', stream)
    local added, oldest = field(about, 'entries-added'), field(about, 'first-entry')
    if not oldest or oldest[1] == first then
      local removed = added - field(about, 'length')
      trimmed, position = math.max(removed - (position or removed), 0), removed
    end
    if state == 'drained' then position = added - read end
  end
  if position and (decimal(position + read) ~= noted[1] or last ~= noted[2]) then
    call('HSET', owner, 'position', decimal(position + read), 'positionId', last)
  end
  return position
end
`;

/**
 * Lua that reads new entries. The size of an entry shows only once it is read, so it reads in small chunks, sized by
 * the largest entry so far.
 */
const TAKE_NEW = `${COUNT_PASSED}
local function takeNew(cut)
  local before = field(groupOf(stream) or {}, 'last-delivered-id')
  local first, last, read, chunk = nil, before, 0, ${ENTRIES_PER_CHUNK.first}
  repeat
    local wanted = math.min(count - read, chunk)
    -- XREADGROUP takes no upper bound, so the entries up to the cut are counted first.
    local allowed = cut and last and #call('XRANGE', stream, '(' .. last, cut, 'COUNT', decimal(wanted)) or wanted
    local found = allowed > 0 and call('XREADGROUP', 'GROUP', group, reader, 'COUNT', decimal(allowed), 'STREAMS', stream, '>')
    local entries = found and found[1][2] or {}
    for index = 1, #entries do pack(entries[index]) end
    if entries[1] then first, last, read = first or entries[1][1], entries[#entries][1], read + #entries end
    state = allowed < wanted and 'blocked' or #entries < wanted and 'drained' or 'more'
    chunk = math.min(math.ceil((maxBytes - bytes) / largest), ${ENTRIES_PER_CHUNK.most})
  until state ~= 'more' or read >= count or bytes >= maxBytes
  newest = last
  if state ~= 'drained' and ARGV[9] == 'newest' then
    local entry = call('XREVRANGE', stream, '+', '-', 'COUNT', '1')[1]
    if entry and entry[1] ~= last then newest = entry[1] else state = 'drained' end
  end
  offset = countPassed(before, first, last, read)
end
`;

/**
 * Acknowledges entries, then fetches more. KEYS[3]: the hash that limits reading while an ordered topic's queues change
 * (`cutKey`). ARGV: the entries to acknowledge, a count, a number of bytes, the pending entries to take again (none:
 * new ones), `ordered`, `newest` to look at the end of the Stream, and `offset`. Answers heads, bodies, the pending entries
 * beyond the bytes, how many entries were trimmed unhandled, `drained|more|blocked`, the newest id seen, and the number of
 * entries that were written before the first new one, if that is known.
 */
export const TAKE = `${AS_OWNER}
if ARGV[4] ~= '' then call('XACK', stream, group, unpack(words(ARGV[4]))) end
local count, maxBytes, trimmed, state, newest, offset = tonumber(ARGV[5]), tonumber(ARGV[6]), 0, 'more', ''
${PACK}${TAKE_NEW}
local function takeAgain(id)
  if bytes >= maxBytes then rest[#rest + 1] = id; return end
  local entry = call('XRANGE', stream, id, id)[1]
  if not entry then
    trimmed = trimmed + 1
    call('XACK', stream, group, id)
  elseif call('XPENDING', stream, group, id, id, '1', reader)[1] then pack(entry) end
end
local function othersHaveEntries()
  for _, consumer in ipairs(call('XPENDING', stream, group)[4] or {}) do
    if consumer[1] ~= reader then return true end
  end
end
if ARGV[7] ~= '' then
  for _, id in ipairs(words(ARGV[7])) do takeAgain(id) end
elseif count > 0 then
  if ARGV[8] ~= 'ordered' then takeNew()
  elseif othersHaveEntries() then state = 'blocked'
  else
    local cut = call('HMGET', KEYS[3], '${CUT_FIELDS.id}', '${CUT_FIELDS.passedPrefix}' .. group)
    takeNew(not cut[2] and cut[1])
  end
end
return {table.concat(heads), table.concat(bodies), rest, trimmed, state, newest, offset and decimal(offset) or ''}`;

/** A message has at most 1 MiB, and Redis copies each entry that a script reads. */
const ENTRIES_PER_READ_BACK = 32;

/**
 * Answers the group's position, and the ids of the entries up to it, newest first. With an entry id in ARGV[4], the ids
 * are those before that entry.
 */
export const READ_BACK = `${AS_OWNER}
local noted, ids = call('HMGET', owner, 'position', 'positionId'), {}
if not noted[1] then return {'', ids} end
local last = ARGV[4] == '' and noted[2] or '(' .. ARGV[4]
for at, entry in ipairs(call('XREVRANGE', stream, last, '-', 'COUNT', '${ENTRIES_PER_READ_BACK}')) do ids[at] = entry[1] end
return {noted[1], ids}`;

/**
 * Records the attempts of pending entries. ARGV: pairs of an entry and its new delivery count. Answers the entries that
 * were trimmed meanwhile.
 */
export const NOTE_ATTEMPTS = `${AS_OWNER}
local trimmed = {}
for index = 4, #ARGV, 2 do
  local id = ARGV[index]
  local claimed = call('XCLAIM', stream, group, reader, '0', id, 'RETRYCOUNT', ARGV[index + 1], 'JUSTID')
  if not claimed[1] and not call('XRANGE', stream, id, id)[1] then trimmed[#trimmed + 1] = id end
end
return trimmed`;

/** Records why attempts have failed. ARGV: pairs of a field (`failureField`) and its value. */
export const NOTE_FAILURES = `${AS_OWNER}
return call('HSET', owner, unpack(ARGV, 4))`;

/**
 * Moves a pending entry to the dead letters, whose Stream is KEYS[3]. ARGV: entry, queue, attempts, reason, member, and
 * the most dead letters and bytes. Answers `putAside`, `full` (nothing was changed), `trimmed`, or `settled` for an
 * entry that is not pending.
 *
 * Without `SAMPLES 0`, Redis 7 and Valkey extrapolate a Stream's size from its first five blocks. The limit on the
 * count bounds the walk over all blocks to about 1 ms. A counter would miss what SDKs of earlier releases put aside.
 */
export const PUT_ASIDE = `${AS_OWNER}
local id = ARGV[4]
local entry = call('XRANGE', stream, id, id)[1]
if not entry then call('XACK', stream, group, id); return 'trimmed' end
if not call('XPENDING', stream, group, id, id, '1')[1] then return 'settled' end
if call('XLEN', KEYS[3]) >= tonumber(ARGV[9]) then return 'full' end
local bytes = redis.pcall('MEMORY', 'USAGE', KEYS[3], 'SAMPLES', '0')
if type(bytes) == 'number' and bytes >= tonumber(ARGV[10]) then return 'full' end
local fields = {}
local function add(name, value) fields[#fields + 1] = name; fields[#fields + 1] = value end
local beyond = {}
for index = 1, #entry[2], 2 do
  local name, value = entry[2][index], entry[2][index + 1]
  if index > ${2 * FIELDS_PER_DEAD_LETTER} then beyond[name] = value
  elseif name ~= '${ONLY_FOR_FIELD}' then add(name, value) end
end
for _, name in ipairs({'id', 'born', 'body', 'key', 'properties'}) do
  if beyond[name] then add(name, beyond[name]) end
end
add('${DEAD_LETTER_FIELDS.entryId}', id)
add('${DEAD_LETTER_FIELDS.queue}', ARGV[5])
add('${DEAD_LETTER_FIELDS.attempts}', ARGV[6])
add('${DEAD_LETTER_FIELDS.reason}', ARGV[7])
add('${DEAD_LETTER_FIELDS.member}', ARGV[8])
call('XADD', KEYS[3], '*', unpack(fields))
call('XACK', stream, group, id)
return 'putAside'`;

/**
 * Acknowledges messages after their queue has changed owner. It is the only script that needs no ownership,
 * because a handled message is done whoever owns the queue. KEYS: Stream and owner key. ARGV[3]: `ordered`;
 * then entry id, message id and `born` of each message, because a new master may have reused the entry id. In
 * an ordered queue only the oldest pending entry may be acknowledged, because repeating one message must
 * repeat all that follow.
 */
export const ACKNOWLEDGE_LATE = `${COMMON}
local oldest, count = call('XPENDING', KEYS[1], group)[2], 0
for index = 4, #ARGV, 3 do
  local id = ARGV[index]
  local entry = (ARGV[3] ~= 'ordered' or id == oldest) and call('XRANGE', KEYS[1], id, id)[1]
  if entry and field(entry[2], 'id') == ARGV[index + 1] and tonumber(field(entry[2], 'born') or '') == tonumber(ARGV[index + 2]) then
    count = count + call('XACK', KEYS[1], group, id)
  end
end
if count > 0 then call('HINCRBY', KEYS[2], 'lateSuccesses', decimal(count)) end
return count`;

/**
 * For an owner whose consumer group had gone from the Stream. Answers 1 if the entries that it knew are gone too, and then tells
 * the leader. KEYS[3]: the hash of `missedByConsumersNote`. ARGV: the newest id that it knew, the note's field, and how many
 * messages it had yet to handle.
 */
export const NOTE_DELETION = `${AS_OWNER}
if call('XRANGE', stream, '-', ARGV[4], 'COUNT', '1')[1] then return 0 end
if ARGV[6] ~= '0' then call('HINCRBY', KEYS[3], ARGV[5], ARGV[6]) end
return 1`;

/** Gives the queue up. The generation stays in the hash, so that the next owner's is higher. */
export const RELEASE = `${AS_OWNER}
return call('HDEL', owner, 'session', 'member')`;
