/** The scripts by which a node looks for messages in Streams. */
import { SEARCH_LIMITS } from '../primitives/message-life.ts';
import { PARTS } from './delayed.ts';

const { perScript, shownBytes } = SEARCH_LIMITS;

/**
 * Lua that both scans share. ARGV[4] to ARGV[7] are the id, the key, the part of `properties` and the part of the body of which one
 * has to match; an empty id matches all, and the key is empty or equals the id. `look` adds a match to `found`, with its fields cut
 * short. Like `spend`, it returns whether the scan is over, which it is when its budget or ARGV[8] matches are reached.
 *
 * `look` runs for every entry, and so decides how long a search takes. In a search for only an id or a key, it reads the names of
 * an entry's fields only if one of the values equals the text.
 */
const SCAN = `
local id, key, inProperties, inBody, mostFound = ARGV[4], ARGV[5], ARGV[6], ARGV[7], tonumber(ARGV[8])
local needsEqualValue = id ~= '' and inProperties == '' and inBody == ''
local found, entries, bytes, largest = {}, 0, 0, 1
local function spend(size)
  entries = entries + 1
  bytes = bytes + size
  if size > largest then largest = size end
  return entries >= ${perScript.entries} or bytes >= ${perScript.bytes} or #found >= mostFound
end
-- The size of an entry shows only once it is read.
local function chunkSize()
  if entries == 0 then return 4 end
  return math.min(128, ${perScript.entries} - entries, math.ceil(${perScript.bytes / 4} / largest))
end
local function keepIfMatch(queue, position, fields)
  local bodyBytes, isMatch = 0, id == ''
  for at = 1, #fields - 1, 2 do
    local name, value = fields[at], fields[at + 1]
    if name == 'body' then
      bodyBytes = #value
      isMatch = isMatch or (inBody ~= '' and string.find(value, inBody, 1, true) ~= nil)
    elseif name == 'id' then isMatch = isMatch or value == id
    elseif name == 'key' then isMatch = isMatch or (key ~= '' and value == key)
    elseif name == 'properties' then isMatch = isMatch or (inProperties ~= '' and string.find(value, inProperties, 1, true) ~= nil) end
  end
  if not isMatch then return end
  for at = 2, #fields, 2 do fields[at] = string.sub(fields[at], 1, ${shownBytes}) end
  found[#found + 1] = {queue, position, bodyBytes, fields}
end
local function look(queue, position, fields)
  local size, mayMatch, text = 0, not needsEqualValue, id
  for at = 2, #fields, 2 do
    local value = fields[at]
    size = size + #value
    if value == text then mayMatch = true end
  end
  if mayMatch then keepIfMatch(queue, position, fields) end
  return spend(size)
end`;

/**
 * Scans the Streams KEYS in turn. ARGV: the first and last id of the range, where to begin in the first Stream, and those of
 * `SCAN`. Answers the number of finished Streams, the last id seen in the next one, and for each match its Stream's position, its
 * id, the size of its body and its fields.
 */
export const SCAN_SCRIPT = `${SCAN}
for position, stream in ipairs(KEYS) do
  local from = position == 1 and ARGV[3] or ARGV[1]
  repeat
    local count = chunkSize()
    local chunk = redis.call('XRANGE', stream, from, ARGV[2], 'COUNT', string.format('%.0f', count))
    for at = 1, #chunk do
      local entry = chunk[at]
      if look(position - 1, entry[1], entry[2]) then return {position - 1, entry[1], found} end
    end
    if chunk[1] then from = '(' .. chunk[#chunk][1] end
  until #chunk < count
end
return {#KEYS, '', found}`;

/**
 * Scans the delayed messages KEYS[1] in the order of their due times. ARGV: the lowest and highest score, how many members of the
 * lowest score were seen before, those of `SCAN`, and the key of the topic's queues without its number. Answers the next ARGV[3]
 * and ARGV[1], which is empty at the end, and for each match its queue, its score, the size of its body and its fields.
 */
export const SCAN_DELAYED_SCRIPT = `${SCAN}
${PARTS}
local score, seen, prefix = ARGV[1], tonumber(ARGV[3]), ARGV[9]
repeat
  local count = chunkSize()
  local chunk = redis.call('ZRANGEBYSCORE', KEYS[1], score, ARGV[2], 'WITHSCORES', 'LIMIT', seen, count)
  for at = 1, #chunk, 2 do
    local own = string.format('%.0f', chunk[at + 1])
    seen = own == score and seen + 1 or 1
    score = own
    local fields = partsOf(chunk[at])
    local stream = table.remove(fields, 1) or ''
    local queue = string.sub(stream, 1, #prefix) == prefix and tonumber(string.sub(stream, #prefix + 1))
    local isOver
    if queue then isOver = look(queue, score, fields) else isOver = spend(#chunk[at]) end
    if isOver then return {seen, score, found} end
  end
until #chunk < 2 * count
return {0, '', found}`;

/**
 * Reads up to ARGV[2] entries of the Stream KEYS[1]: those after the id ARGV[1], or the newest if that is empty. Answers, oldest
 * first, each one's id, the size of its body and its fields, cut short.
 */
export const TAIL_SCRIPT = `
local found, bytes, isNewest = {}, 0, ARGV[1] == ''
local from = isNewest and '+' or '(' .. ARGV[1]
while #found < tonumber(ARGV[2]) and bytes < ${perScript.bytes} do
  local entry = redis.call(isNewest and 'XREVRANGE' or 'XRANGE', KEYS[1], from, isNewest and '-' or '+', 'COUNT', 1)[1]
  if not entry then break end
  local fields, bodyBytes = entry[2], 0
  for at = 2, #fields, 2 do
    bytes = bytes + #fields[at]
    if fields[at - 1] == 'body' then bodyBytes = #fields[at] end
    fields[at] = string.sub(fields[at], 1, ${shownBytes})
  end
  table.insert(found, isNewest and 1 or #found + 1, {entry[1], bodyBytes, fields})
  from = '(' .. entry[1]
end
return found`;
