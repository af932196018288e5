/** The scripts with which a sample reads Streams. They only read, and return no message bodies. */
import { z } from 'zod';
import { ownerKey } from '../../../../core/streams/keys.ts';
import { OWNER_CONSUMER } from '../../../../core/streams/ownership-scripts.ts';
import { GOVERNANCE_LIMITS } from '../../../topics/limits.ts';
import { textReply } from '../master-session.ts';

const { streams: STREAMS, hotQueue: HOT } = GOVERNANCE_LIMITS;

/** The script counts this many unread entries itself. That covers the backlog of a group that keeps up. */
const PAGE = 16;
const PLAIN_READERS = 8;

/**
 * Reads the Streams in KEYS until the byte limit is reached. It answers JSON, which is several times cheaper to parse
 * than nested replies. A missing key gives `false`, and one that is no Stream `true`.
 */
export const STREAMS_SCRIPT = `
local call, rows, bytes = redis.call, {}, 0
local function fieldsOf(flat)
  local fields = {}
  for at = 1, #flat, 2 do fields[flat[at]] = flat[at + 1] end
  return fields
end
local function sizeOf(entry)
  local size = 0
  for at = 2, #entry[2], 2 do size = size + #entry[2][at] end
  bytes = bytes + size
  return size
end
local function plainReaders(stream, group)
  local names, hasIdle = {}, false
  for _, flat in ipairs(call('XINFO', 'CONSUMERS', stream, group)) do
    local one = fieldsOf(flat)
    if one.name ~= '${OWNER_CONSUMER}' and #names < ${PLAIN_READERS} then
      if one.idle < ${STREAMS.plainReaderIdleMs} then names[#names + 1] = one.name else hasIdle = true end
    end
  end
  return #names > 0 and names, hasIdle
end
local function position(stream, group, first, last)
  local delivered, page = group['last-delivered-id'], {}
  if last and delivered ~= last[1] then page = call('XRANGE', stream, '(' .. delivered, '+', 'COUNT', ${PAGE}) end
  for _, entry in ipairs(page) do sizeOf(entry) end
  local pending = first and group.pending > 0 and call('XPENDING', stream, group.name, first[1], '+', 1)[1]
  local claim = call('HMGET', stream .. '${ownerKey('', '')}' .. group.name, 'member', 'renewals', 'session')
  local plain, hasIdle = false, false
  if group.consumers > (claim[1] and 1 or 0) then plain, hasIdle = plainReaders(stream, group.name) end
  return {group.name, group.pending, pending and pending[1] or false, page[1] and page[1][1] or false,
    #page < ${PAGE} and #page, claim[1], tonumber(claim[2]) or 0, plain, hasIdle, claim[3]}
end
for at, stream in ipairs(KEYS) do
  local about = call('EXISTS', stream) == 1 and redis.pcall('XINFO', 'STREAM', stream)
  rows[at] = about and true
  if about and not about.err then
    about = fieldsOf(about)
    local first, last, groups = about['first-entry'], about['last-entry'], {}
    for index, flat in ipairs(call('XINFO', 'GROUPS', stream)) do
      groups[index] = position(stream, fieldsOf(flat), first, last)
    end
    if first then sizeOf(first) end
    rows[at] = {about['entries-added'], about.length, first and first[1], last and last[1], last and sizeOf(last),
      #groups > 0 and groups}
  end
  if bytes >= ${STREAMS.perScript.bytes} then break end
end
return cjson.encode(rows)`;

/** Lua has `false` for a missing value, and JSON made by Lua cannot hold an empty list. */
const orNone = <Value>(schema: z.ZodType<Value>) =>
  z.preprocess((value) => (value === false ? null : value), schema.nullable());
const count = z.number();
const text = z.string();

const groupRow = z
  .tuple([
    text,
    count,
    orNone(text),
    orNone(text),
    orNone(count),
    orNone(text),
    count,
    orNone(z.array(text)),
    z.boolean(),
    orNone(text),
  ])
  .transform(
    ([
      name,
      pending,
      firstPending,
      firstUnread,
      unread,
      claimant,
      renewals,
      plainReaders,
      hasIdleReaders,
      session,
    ]) => ({
      name,
      pending,
      firstPending,
      firstUnread,
      unread,
      claimant,
      renewals,
      plainReaders,
      hasIdleReaders,
      session,
    }),
  );
/** A consumer group in one Stream. `unread` is null if there were too many entries for the script to count. */
export type GroupRow = z.output<typeof groupRow>;

const streamRow = z
  .tuple([count, count, orNone(text), orNone(text), orNone(count), orNone(z.array(groupRow))])
  .transform(([written, length, first, last, lastBytes, groups]) => ({
    written,
    length,
    first,
    last,
    lastBytes,
    groups: groups ?? [],
  }));
export type StreamRow = z.output<typeof streamRow>;

export const streamsReply = textReply
  .transform((json): unknown => {
    try {
      return JSON.parse(json);
    } catch {
      return null;
    }
  })
  .pipe(z.array(orNone(z.union([z.literal(true), streamRow]))).min(1));

/** Answers the length of each Stream in KEYS. A key that is no Stream counts as empty. */
export const LENGTHS_SCRIPT = `
local lengths = {}
for at, key in ipairs(KEYS) do lengths[at] = tonumber(redis.pcall('XLEN', key)) or 0 end
return lengths`;

/** Answers the key of each of the newest entries of KEYS[1], or an empty text for an entry without one. */
export const NEWEST_KEYS_SCRIPT = `
local keys = {}
for index, entry in ipairs(redis.call('XREVRANGE', KEYS[1], '+', '-', 'COUNT', ${HOT.newest})) do
  keys[index] = ''
  for at = 1, #entry[2], 2 do
    if entry[2][at] == 'key' then keys[index] = string.sub(entry[2][at + 1], 1, ${4 * HOT.keyCharacters}) end
  end
end
return keys`;
