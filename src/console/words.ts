/** Formats figures for the page. An unknown figure is shown as a dash, never as 0. */

import type { StopAnswer } from '../contract/stops.ts';
import { entryOf } from '../core/alerts/catalogue.ts';
import { counted, durationText } from '../core/primitives/figure-text.ts';
import { unknownValueText } from '../core/primitives/unknown-values.ts';

export const UNKNOWN = '–';

const DAY_MS = 86_400_000;

/**
 * The severity that picks a status's icon and colour. `busy`: planned work is under way, and nothing is wrong. `quiet`:
 * the status is unknown or neutral.
 */
export type Tone = 'ok' | 'busy' | 'warning' | 'critical' | 'quiet';

/** The tone of a level of health or of a severity. One that a later release has added is shown as a warning. */
export const toneOfLevel = (level: string): Tone =>
  level === 'ok' || level === 'critical' ? level : 'warning';

export function stopScopeText(scope: StopAnswer['scope']): string {
  if (scope.kind === 'all') return 'everywhere';
  if (scope.kind === 'idc') return `for ${scope.site}`;
  return `for ${scope.kind === 'group' ? scope.group : unknownValueText(scope)}`;
}

export const numberText = (count: number | bigint): string => count.toLocaleString('en-US');

/** Joins names for a sentence: `a`, `a and b`, or `a, b and 3 more`. */
export function listed(names: readonly string[], total = names.length): string {
  const shown = total > 3 ? names.slice(0, 2) : names;
  const all = total > shown.length ? [...shown, `${numberText(total - shown.length)} more`] : shown;
  return all.length < 2 ? all.join() : `${all.slice(0, -1).join(', ')} and ${all.at(-1)}`;
}

export const capitalized = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

/** Turns `coolingDown` into `cooling down`. The fallback for values that later releases add. */
export const spaced = (word: string): string =>
  word.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);

/** What an alert means, as a statement without a full stop. An alert of a later release is shown by its name. */
export const alertTitle = (name: string): string => entryOf(name)?.meaning ?? capitalized(spaced(name));

const rounded = (value: number): string => (value < 9.95 ? value.toFixed(1) : value.toFixed(0));

/** Formats a size with two or three digits, so that a figure that changes every second keeps its width. */
export function bytesText(bytes: number | string | null): string {
  if (bytes === null) return UNKNOWN;
  let value = Number(bytes);
  if (value < 999.5) return `${Math.round(value)} B`;
  for (const unit of ['KiB', 'MiB', 'GiB']) {
    value /= 1_024;
    if (value < 999.5) return `${rounded(value)} ${unit}`;
  }
  return `${rounded(value / 1_024)} TiB`;
}

export const rateText = (bytesPerSecond: number | null): string =>
  bytesPerSecond === null ? UNKNOWN : `${bytesText(bytesPerSecond)}/s`;

/** Formats a rate of messages. */
export const perSecondText = (perSecond: number | null): string =>
  perSecond === null ? UNKNOWN : `${numberText(Number(rounded(perSecond)))}/s`;

export const shareText = (share: number | null): string =>
  share === null ? UNKNOWN : `${Number(rounded(100 * share))} %`;

/** Formats a duration as the command line does, but rounded to 0.1 ms, because response times change every second. */
export const spanText = (durationMs: number | null): string =>
  durationMs === null ? UNKNOWN : durationText(Number(durationMs.toFixed(1)));

export function agoText(ageMs: number): string {
  if (ageMs < 2_000) return 'just now';
  if (ageMs < 120_000) return `${Math.floor(ageMs / 1_000)} s ago`;
  return `${ageMs < 2 * DAY_MS ? durationText(ageMs) : counted(Math.floor(ageMs / DAY_MS), 'day')} ago`;
}

export const offsetText = (offset: string | null): string =>
  offset === null ? UNKNOWN : numberText(BigInt(offset));

/** Formats a time as `2027-01-31 14:02:11`. */
export function timeText(wallMs: number, zone: 'utc' | 'local'): string {
  const shiftMs = zone === 'utc' ? 0 : new Date(wallMs).getTimezoneOffset() * 60_000;
  return new Date(wallMs - shiftMs).toISOString().slice(0, 19).replace('T', ' ');
}

/** Removes the repeated code from a Node.js connection error: `ECONNREFUSED connect ECONNREFUSED 10.1.0.5:6379`. */
export const errorText = (text: string): string => text.replace(/\b(E[A-Z]+) \w+ \1\b/g, '$1');
