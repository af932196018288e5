/** Reads a moment in the past as people type it. Ambiguous input is refused, never guessed. */
import { InvalidArgumentError } from 'commander';
import type { BodyInputOf } from '../contract/endpoints.ts';
import { dayAt, isTimeZone, momentOf, parseDate, parseTime } from '../core/primitives/calendar.ts';
import { dateOf, timeOf } from './calendar-values.ts';
import { readDuration } from './option-values.ts';

export type Moment = BodyInputOf<'consumerGroupRewind'>['to'];

/** Supplies the date and the time zone if the text omits them. */
type Defaults = { readonly nowMs: number; readonly timeZone: string };

const ZONE =
  /(?:(?<=[\d ])z| ?\b(?:utc|gmt)| (?<name>[a-z_]+\/[\w/+-]+)|(?<=:\d\d(?:[.,]\d+)?) ?(?:utc|gmt)?(?<sign>[+-])(?<hours>[01]\d)(?::?(?<minutes>[0-5]\d))?)$/;
/** `mqadmin` joins date and time by `#`, and puts a colon before the milliseconds. */
const TIME =
  /(?:^|(?<=\d)[t#]|,? (?:at )?)(?<clock>noon|midnight|\d\d?:\d\d|\d\d?(?= ?[ap]m$))(?::(?<seconds>[0-5]\d)(?:[.,:](?<fraction>\d{1,9}))?)? ?(?<half>[ap]m)?$/;
const DAYS_BACK = new Map([
  ['', 0],
  ['today', 0],
  ['yesterday', 1],
]);

function wallMsOf(text: string, defaults: Defaults): number | null {
  const zone = ZONE.exec(text);
  const { name = 'UTC', sign = '+', hours = 0, minutes = 0 } = zone?.groups ?? {};
  if (!isTimeZone(name)) return null;
  const timeZone = zone === null ? defaults.timeZone : name;
  const offsetMs = Number(`${sign}1`) * (Number(hours) * 60 + Number(minutes)) * 60_000;
  const local = text.slice(0, zone?.index).trim();
  const time = TIME.exec(local);
  const { clock = '00:00', seconds = 0, fraction = 0, half = '' } = time?.groups ?? {};
  const date = local.slice(0, time?.index).replace(',', '');
  const daysBack = local === '' ? undefined : DAYS_BACK.get(date);
  const day =
    daysBack === undefined
      ? parseDate(dateOf(date) ?? '')
      : dayAt(timeZone, defaults.nowMs + offsetMs) - daysBack;
  const minute = timeOf(clock + half);
  if (day === null || minute === null) return null;
  return (
    momentOf(timeZone, day, parseTime(minute)) -
    offsetMs +
    Math.floor(Number(`${seconds}.${fraction}`) * 1_000 + 0.5)
  );
}

/**
 * Parses a moment: `earliest`, `now`, `2h ago`, `14:30`, `yesterday 9pm`, `2027-03-01T14:30:00+01:00`, or seconds or
 * milliseconds since 1970.
 */
export function readMoment(
  typed: string,
  defaults: Defaults = { nowMs: Date.now(), timeZone: new Intl.DateTimeFormat().resolvedOptions().timeZone },
): Moment {
  const text = typed.trim().toLowerCase().replace(/\s+/g, ' ');
  if (text === 'earliest') return 'earliest';
  if (text === 'now' || text === 'latest') return 'now';
  if (/^\d{10}$|^\d{13}$/.test(text)) return { wallMs: Number(text.padEnd(13, '0')) };
  const wallMs = wallMsOf(text, defaults);
  if (wallMs !== null && wallMs >= 0) return { wallMs };
  try {
    return { agoMs: readDuration(typed.trim().replace(/^(now ?)?-|\s+ago$/i, '')) };
  } catch {
    throw new InvalidArgumentError(
      `'${typed}' is no time. Write earliest, now, 2h, 14:30, 2027-03-01T14:30Z or "2027-03-01 14:30 Europe/Berlin".`,
    );
  }
}

/** Resolves a moment by this machine's clock. */
export function wallMsOfMoment(moment: Moment | undefined): number | undefined {
  if (moment === undefined) return undefined;
  if (typeof moment === 'string') return moment === 'now' ? Date.now() : 0;
  return Math.max(0, 'agoMs' in moment ? Date.now() - moment.agoMs : moment.wallMs);
}
