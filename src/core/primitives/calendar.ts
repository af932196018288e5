/**
 * Dates, and times of day in a time zone. Every moment is an argument: nothing here reads a clock. Time zone data
 * depends on the runtime, so rules of the replicated state use only the functions that take no zone.
 */
import { must } from './assert.ts';
import { BoundedMap } from './bounded-map.ts';

export const WEEKDAYS = ['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun'] as const;
export type Weekday = (typeof WEEKDAYS)[number];

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
/** The index in `WEEKDAYS` of day 0: 1970-01-01 was a Thursday. */
const FIRST_WEEKDAY = 3;
/** The number of cached formatters. Creating one takes about a millisecond. */
const ZONES_KEPT = 64;

const isLeapYear = (year: number): boolean => year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0);
const leapYearsUpTo = (year: number): number =>
  Math.floor(year / 4) - Math.floor(year / 100) + Math.floor(year / 400);
const monthLengths = (year: number): readonly number[] =>
  [31, isLeapYear(year) ? 29 : 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31] as const;

/** The number of days from 1970-01-01 to this date. */
function dayOf(year: number, month: number, dayOfMonth: number): number {
  const beforeYear = 365 * (year - 1970) + leapYearsUpTo(year - 1) - leapYearsUpTo(1969);
  const beforeMonth = monthLengths(year)
    .slice(0, month - 1)
    .reduce((sum, days) => sum + days, 0);
  return beforeYear + beforeMonth + dayOfMonth - 1;
}

/** Parses a date such as 2027-12-24 into days since 1970-01-01. Null if there is no such date. */
export function parseDate(text: string): number | null {
  const [, year = 0, month = 0, dayOfMonth = 0] = /^(\d{4})-(\d\d)-(\d\d)$/.exec(text)?.map(Number) ?? [];
  const isReal = year >= 1970 && dayOfMonth >= 1 && dayOfMonth <= (monthLengths(year)[month - 1] ?? 0);
  return isReal ? dayOf(year, month, dayOfMonth) : null;
}

const twoDigits = (number: number): string => String(number).padStart(2, '0');

export function dateText(day: number): string {
  let year = 1970 + Math.floor(day / 366);
  while (dayOf(year + 1, 1, 1) <= day) year += 1;
  let month = 12;
  while (month > 1 && dayOf(year, month, 1) > day) month -= 1;
  return `${year}-${twoDigits(month)}-${twoDigits(day - dayOf(year, month, 1) + 1)}`;
}

export const weekdayOf = (day: number): Weekday =>
  must(WEEKDAYS.at((day + FIRST_WEEKDAY) % WEEKDAYS.length), 'a week has seven days');

/** Minutes since midnight of a time such as 02:30. */
export const parseTime = (text: string): number => Number(text.slice(0, 2)) * 60 + Number(text.slice(3));

export const timeText = (minute: number): string =>
  `${twoDigits(Math.floor(minute / 60))}:${twoDigits(minute % 60)}`;

const FORMATS = new BoundedMap<string, Intl.DateTimeFormat>(ZONES_KEPT);

function formatOf(timeZone: string): Intl.DateTimeFormat {
  const known = FORMATS.get(timeZone);
  if (known !== undefined) return known;
  const format = new Intl.DateTimeFormat('en-US', {
    timeZone,
    hourCycle: 'h23',
    year: 'numeric',
    month: 'numeric',
    day: 'numeric',
    hour: 'numeric',
    minute: 'numeric',
    second: 'numeric',
  });
  FORMATS.set(timeZone, format);
  return format;
}

/** Rejects abbreviations, although the runtime accepts some: it reads BST as Bangladesh time. */
export function isTimeZone(name: string): boolean {
  if (name.toUpperCase() !== 'UTC' && !name.includes('/')) return false;
  try {
    formatOf(name);
    return true;
  } catch (error) {
    if (error instanceof RangeError) return false;
    throw error;
  }
}

/** The zone's local time at `wallMs`, as milliseconds since 1970-01-01 00:00 local time. */
function shownMs(timeZone: string, wallMs: number): number {
  const parts = formatOf(timeZone).formatToParts(wallMs);
  const part = (type: Intl.DateTimeFormatPartTypes): number =>
    Number(parts.find((one) => one.type === type)?.value);
  const seconds = (part('hour') * 60 + part('minute')) * 60 + part('second');
  return dayOf(part('year'), part('month'), part('day')) * DAY_MS + seconds * 1_000;
}

export const dayAt = (timeZone: string, wallMs: number): number =>
  Math.floor(shownMs(timeZone, wallMs) / DAY_MS);

/**
 * The first moment at which the zone's clocks show the given day and time, or a later time. A time that
 * occurs twice at a change of daylight saving means its first occurrence, and a skipped time means the moment
 * of the jump.
 */
export function momentOf(timeZone: string, day: number, minute: number): number {
  const wantedMs = day * DAY_MS + minute * MINUTE_MS;
  const byOffsetAt = (wallMs: number): number => wantedMs - (shownMs(timeZone, wallMs) - wallMs);
  const candidates = [byOffsetAt(wantedMs - DAY_MS), byOffsetAt(wantedMs + DAY_MS)];
  let moment = Math.min(...candidates);
  while (moment < Math.max(...candidates) && shownMs(timeZone, moment) < wantedMs) moment += MINUTE_MS;
  return moment;
}
