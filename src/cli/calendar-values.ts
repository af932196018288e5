/** Reads days, dates and windows as people type them. Ambiguous input is refused, never guessed. */
import { InvalidArgumentError } from 'commander';
import { WEEKDAYS, type Weekday } from '../core/primitives/calendar.ts';
import { readDuration } from './option-values.ts';

const DAY_NAMES = ['monday', 'tuesday', 'wednesday', 'thursday', 'friday', 'saturday', 'sunday'];
const MONTH_NAMES =
  'january february march april may june july august september october november december'.split(' ');
const DAY_MS = 86_400_000;

const SETS_OF_DAYS: readonly (readonly [spellings: RegExp, days: readonly Weekday[]])[] = [
  [/^(daily|all|every ?day)$/, WEEKDAYS],
  [/^(week|work|working )days?$/, WEEKDAYS.slice(0, 5)],
  [/^weekends?$/, WEEKDAYS.slice(5)],
];

const LIST = /\s*(?:[,;]|\band\b)\s*/;
const UP_TO = /\s*(?:\.\.+|[–—]|(?<![a-z])(?:to|until|through)(?![a-z]))\s*/;

/** Replaces every spelling of a range ("to", "until", "..") with a hyphen. */
const rangesOf = (text: string): string =>
  text
    .split(UP_TO)
    .join('-')
    .replace(/\s*-\s*/g, '-');

const itemsOf = (text: string): string[] =>
  text
    .trim()
    .toLowerCase()
    // The comma of "Dec 24, 2027" is not a list separator.
    .replace(/([a-z]\.? \d{1,2}(?:st|nd|rd|th)?),\s*(\d{4})(?![-/\d])/g, '$1 $2')
    .split(LIST)
    .filter((item) => item !== '');

/**
 * Returns the weekday that `word` names (Monday is 0), or -1. Accepts any prefix of at least two letters, and the
 * plural.
 */
const dayNumber = (word: string): number =>
  word.length < 2 ? -1 : DAY_NAMES.findIndex((name) => `${name}s`.startsWith(word.replace(/\.$/, '')));

/** Returns the weekdays that `item` names, or null if it names none. A range may wrap around, as `fri-mon` does. */
function daysOf(item: string): readonly Weekday[] | null {
  const set = SETS_OF_DAYS.find(([spellings]) => spellings.test(item));
  if (set !== undefined) return set[1];
  const days: Weekday[] = [];
  for (const range of rangesOf(item).split(/\s+/)) {
    const [first = -1, last = first, ...more] = range.split('-').map(dayNumber);
    if (first < 0 || last < 0 || more.length > 0) return null;
    days.push(...WEEKDAYS.filter((_, day) => (day - first + 7) % 7 <= (last - first + 7) % 7));
  }
  return days;
}

const inOrder = (days: readonly Weekday[]): Weekday[] => WEEKDAYS.filter((day) => days.includes(day));

/** Parses weekdays such as `sat,sun`, `Mon-Fri` or `weekends`. A repeated option adds to the `earlier` days. */
export function readWeekdays(text: string, earlier: readonly Weekday[] = []): Weekday[] {
  const items = itemsOf(text);
  const days = (items.length === 0 ? [''] : items).flatMap((item) => {
    const named = daysOf(item);
    if (named !== null) return named;
    throw new InvalidArgumentError(
      `'${item}' is no day of the week. Write them as sat,sun or mon-fri or weekends.`,
    );
  });
  return inOrder([...earlier, ...days]);
}

/** The accepted spellings of a date. Each pattern has the named groups `year`, `month` and `day`. */
const DATE_FORMS = [
  /^(?<year>\d{4})[-/.](?<month>\d\d?)[-/.](?<day>\d\d?)$/,
  /^(?<day>\d\d?)\. ?(?<month>\d\d?)\. ?(?<year>\d{4})$/,
  /^(?<day>\d\d?)(?:st|nd|rd|th|\.)? ?(?<month>[a-z]{3,})\.? ?(?<year>\d{4})$/,
  /^(?<month>[a-z]{3,})\.? (?<day>\d\d?)(?:st|nd|rd|th)? (?<year>\d{4})$/,
];

/** Parses a date into YYYY-MM-DD. Returns null if the text does not look like a date. */
export function dateOf(text: string): string | null {
  const parts = DATE_FORMS.map((form) => form.exec(text)?.groups).find((groups) => groups !== undefined);
  if (parts === undefined) return null;
  const { year = '', month = '', day = '' } = parts;
  const monthNumber = /^\d/.test(month)
    ? month
    : String(MONTH_NAMES.findIndex((name) => name.startsWith(month)) + 1);
  const date = `${year}-${monthNumber.padStart(2, '0')}-${day.padStart(2, '0')}`;
  const parsed = new Date(`${date}T00:00:00Z`);
  if (Number.isNaN(parsed.getTime()) || !parsed.toISOString().startsWith(date))
    throw new InvalidArgumentError(`The calendar has no day '${text}'.`);
  return date;
}

function whyNoDate(item: string): string {
  if (/\d\d?[/-]\d\d?[/-]\d{4}/.test(item)) return 'does not say which number is the month';
  return /\d/.test(item) && !/\d{4}/.test(item) ? 'lacks its year' : 'is no date and no day of the week';
}

function datesOf(item: string): string {
  const single = dateOf(item);
  if (single !== null) return single;
  // Dates have hyphens of their own, so each one is tried as the middle of a range.
  const text = rangesOf(item);
  for (const { index } of text.matchAll(/-/g)) {
    const first = dateOf(text.slice(0, index));
    const last = dateOf(text.slice(index + 1));
    if (first === null || last === null) continue;
    if (last < first) throw new InvalidArgumentError(`The range '${item}' ends before it begins.`);
    return `${first}..${last}`;
  }
  throw new InvalidArgumentError(
    `'${item}' ${whyNoDate(item)}. Write 2027-12-24, 2027-12-24..2028-01-02 or fri.`,
  );
}

export type QuietDays = { readonly weekdays: readonly Weekday[]; readonly dates: readonly string[] };

/** Parses the days on which no drill may run: dates, ranges of dates and weekdays. A repeated option adds to them. */
export function readQuietDays(text: string, earlier: QuietDays = { weekdays: [], dates: [] }): QuietDays {
  const items = itemsOf(text);
  if (items.length === 0) throw new InvalidArgumentError('It names no day.');
  const dates = items.filter((item) => daysOf(item) === null).map(datesOf);
  return {
    weekdays: inOrder([...earlier.weekdays, ...items.flatMap((item) => daysOf(item) ?? [])]),
    dates: [...new Set([...earlier.dates, ...dates])],
  };
}

const WINDOW_FORM = 'Write it as 02:00-05:00, 22-2 or 10pm-2am.';
const NAMED_TIMES = new Map([
  ['midnight', '00:00'],
  ['24', '00:00'],
  ['24:00', '00:00'],
  ['noon', '12:00'],
]);

/** Parses a time of day into HH:MM. Returns null if the text is not a time of day. */
export function timeOf(text: string): string | null {
  const named = NAMED_TIMES.get(text);
  if (named !== undefined) return named;
  const [, hours, minutes = '00', half] =
    /^(\d\d?)(?:[:.h]?([0-5]\d)|h)? ?(?:([ap])\.?m\.?)?$/.exec(text) ?? [];
  const hour = Number(hours);
  if (!(half === undefined ? hour < 24 : hour >= 1 && hour <= 12)) return null;
  const ofDay = half === undefined ? hour : (hour % 12) + (half === 'p' ? 12 : 0);
  return `${String(ofDay).padStart(2, '0')}:${minutes}`;
}

function windowEndOf(text: string): string {
  const time = timeOf(text);
  if (time === null) throw new InvalidArgumentError(`'${text}' is no time of day. ${WINDOW_FORM}`);
  return time;
}

/** Parses a daily time window, such as `02:00-05:00`, `22-2` or `10pm to 2:30am`. */
export function readWindow(text: string): { readonly from: string; readonly until: string } {
  const ends = rangesOf(
    text
      .trim()
      .toLowerCase()
      .replace(/^from /, ''),
  ).split('-');
  const [from = '', until = ''] = ends;
  if (ends.length !== 2)
    throw new InvalidArgumentError(`A window has a beginning and an end. ${WINDOW_FORM}`);
  const window = { from: windowEndOf(from), until: windowEndOf(until) };
  const hasHalf = (end: string): boolean => /[ap]\.?m\.?$/.test(end);
  const unclear = ends.find((end) => !hasHalf(end) && /^([1-9]|1[0-2])(?!\d)/.test(end));
  if (unclear !== undefined && ends.some(hasHalf))
    throw new InvalidArgumentError(`'${unclear}' needs am or pm too. ${WINDOW_FORM}`);
  return window;
}

/** Parses an interval such as `14d`, `4 weeks` or `week` into a number of days. */
export function readEveryDays(text: string): number {
  if (/month/i.test(text)) throw new InvalidArgumentError('Months differ in length. Write 4w, or 30d.');
  const named = /^\s*(?:(day|daily)|week(?:ly)?)\s*$/i.exec(text);
  if (named !== null) return named[1] === undefined ? 7 : 1;
  const days = readDuration(text) / DAY_MS;
  if (!Number.isInteger(days))
    throw new InvalidArgumentError(`'${text}' is no whole number of days. Write 14d, or 4w.`);
  return days;
}
