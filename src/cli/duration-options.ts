/** Durations in options, such as `10s` or `2m`, within a range; and the options for them that commands share. */
import { InvalidArgumentError, Option } from 'commander';
import { LIMITS } from '../core/primitives/limits.ts';
import { exactDuration, parseDurationMs } from '../core/primitives/quantities.ts';
import { readCount } from './option-values.ts';

const PLAIN_DURATION = /^(?:0|(?:\d{1,12}(?:ms|s|m|h|d|w|y))+)$/;
const BARE_NUMBER = /^\d+$/;
/** Node.js fires a timer longer than 2^31 - 1 milliseconds, which is almost 25 days, after 1 millisecond. */
const LONGEST_TIMER_MS = 2 ** 31 - 1;
const LONGEST_WAIT_MS = 24 * 86_400_000;

function adviceFor(text: string): string {
  if (BARE_NUMBER.test(text)) return `The number needs a unit, such as ${text}ms, ${text}s or ${text}m.`;
  const meantMs = parseDurationMs(text);
  if (Number.isSafeInteger(meantMs)) return `Write it as ${exactDuration(meantMs)}.`;
  return 'Write a whole number and its unit, such as 500ms, 10s, 2m, 1h or 7d.';
}

/** Returns a parser of a duration in this range, into milliseconds. */
export const readDurationIn =
  (shortestMs: number, longestMs: number) =>
  (text: string): number => {
    if (!PLAIN_DURATION.test(text)) throw new InvalidArgumentError(adviceFor(text));
    const durationMs = text === '0' ? 0 : parseDurationMs(text);
    if (durationMs < shortestMs || durationMs > longestMs)
      throw new InvalidArgumentError(
        `It has to be between ${exactDuration(shortestMs)} and ${exactDuration(longestMs)}.`,
      );
    return durationMs;
  };

const readWait = readDurationIn(1, LONGEST_WAIT_MS);

/** Parses `--timeout` into milliseconds. A bare number counts seconds. */
export function readTimeout(text: string): number {
  if (!BARE_NUMBER.test(text)) return readWait(text);
  const timeoutMs = Number(text) * 1_000;
  // A number out of range gets the message for a duration with its unit.
  return timeoutMs > 0 && timeoutMs <= LONGEST_TIMER_MS ? timeoutMs : readWait(`${text}s`);
}

/**
 * Parses `--time-fence` (the master's `min-replicas-max-lag`) into whole seconds. `off` becomes 0. A bare number
 * counts seconds.
 */
export function readTimeFence(text: string): number {
  if (text === 'off') return 0;
  if (BARE_NUMBER.test(text)) return readCount(1)(text);
  const seconds = readDurationIn(1_000, LIMITS.timeFenceSeconds * 1_000)(text) / 1_000;
  if (!Number.isInteger(seconds)) throw new InvalidArgumentError('Redis counts this time in whole seconds.');
  return seconds;
}

/** `--max-wait`, in milliseconds, for a command that waits without a limit or not at all unless it is given. */
export const optionalMaxWait = (description: string) =>
  new Option('--max-wait <duration>', description).argParser(readWait);

/** `--max-wait`, in milliseconds. */
export const maxWaitOption = (
  defaultMs: number,
  description = 'the maximum time that this command waits; after that time, the tier continues the work by itself',
) => optionalMaxWait(description).default(defaultMs, exactDuration(defaultMs));

/** `--detection`, in milliseconds, of a Redis group or a RocketMQ broker set. */
export const detectionOption = (description: string) =>
  new Option('--detection <duration>', description).argParser(
    readDurationIn(LIMITS.shortestDetectionMs, LIMITS.longestDetectionMs),
  );
