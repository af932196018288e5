/** The scripts by which an operator reads and resends dead letters. KEYS[1] is their Stream. */
import { DEAD_LETTER_FIELDS, ONLY_FOR_FIELD } from './keys.ts';

/** One request lists, resends or drops at most this many dead letters. */
export const DEAD_LETTERS_PER_REQUEST = 200;

const READ_BYTES_PER_SCRIPT = 4 * 1024 * 1024;

/**
 * Reads at most ARGV[3] entries from ARGV[1] to ARGV[2], and fewer if they are large. Answers for each its id, the size of
 * its body, and its fields cut to ARGV[4] bytes; -1 leaves them whole.
 */
export const READ_DEAD_LETTERS_SCRIPT = `
local rows, from, bytes = {}, ARGV[1], 0
while #rows < tonumber(ARGV[3]) and bytes < ${READ_BYTES_PER_SCRIPT} do
  local entry = redis.call('XRANGE', KEYS[1], from, ARGV[2], 'COUNT', '1')[1]
  if not entry then break end
  local fields, bodyBytes = entry[2], 0
  for at = 2, #fields, 2 do
    if fields[at - 1] == 'body' then bodyBytes = #fields[at] end
    bytes = bytes + #fields[at]
    fields[at] = string.sub(fields[at], 1, tonumber(ARGV[4]))
  end
  rows[#rows + 1] = {entry[1], bodyBytes, fields}
  from = '(' .. entry[1]
end
return rows`;

const LEFT_OUT = [...Object.values(DEAD_LETTER_FIELDS), ONLY_FOR_FIELD].map((name) => `${name} = true`);

/** Copies the entry ARGV[1] to the end of the queue KEYS[2], for the consumer group ARGV[2]. Answers 0 if it is gone. */
const COPY = `
local entry = redis.call('XRANGE', KEYS[1], ARGV[1], ARGV[1])[1]
if not entry then return 0 end
local isLeftOut, fields = {${LEFT_OUT.join(', ')}}, {'${ONLY_FOR_FIELD}', ARGV[2]}
for at = 1, #entry[2], 2 do
  if not isLeftOut[entry[2][at]] then
    fields[#fields + 1] = entry[2][at]
    fields[#fields + 1] = entry[2][at + 1]
  end
end
redis.call('XADD', KEYS[2], '*', (table.unpack or unpack)(fields))`;

/** Sends an entry of a queue to one consumer group again, and answers 1. */
export const COPY_SCRIPT = `${COPY}
return 1`;

/** Moves a dead letter into a queue, and answers 1. It adds before it deletes, so a refused write keeps the letter. */
export const RESEND_SCRIPT = `${COPY}
return redis.call('XDEL', KEYS[1], ARGV[1])`;

/** The newest resent and dropped dead letters that a search can tell from acknowledged messages. */
export const SETTLED_LETTERS_KEPT = 10_000;

/**
 * Adds ARGV[1] to the sorted set KEYS[1] (`settledLettersKey`), with the server's time as its score, and answers 0. A full
 * server refuses that, which must not keep an operator from dropping letters.
 */
export const NOTE_SETTLED_SCRIPT = `
local time = redis.call('TIME')
redis.pcall('ZADD', KEYS[1], time[1] .. string.format('%03d', math.floor(time[2] / 1000)), ARGV[1])
redis.call('ZREMRANGEBYRANK', KEYS[1], '0', '-${SETTLED_LETTERS_KEPT + 1}')
return 0`;
