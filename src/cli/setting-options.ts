/**
 * Options that topics and consumer groups share: owner and labels, and settings that a word such as `default` unsets.
 */

import type { Command } from 'commander';
import { LIMITS } from '../core/primitives/limits.ts';
import { collect, readDuration, readPair } from './option-values.ts';
import type { OptionsOf } from './register.ts';

/** Marks a setting that is to be unset. Null cannot be used, because commander turns it into an empty string. */
const UNSET = 'unset';
export type Setting = number | typeof UNSET;

/** Parses a value. `default` and each of `words` unset the setting instead. */
export const orUnset =
  (read: (text: string) => number, ...words: readonly string[]) =>
  (text: string): Setting =>
    ['default', ...words].includes(text.trim().toLowerCase()) ? UNSET : read(text);

export const NO_LIMIT = ['none', 'off', 'unlimited'] as const;

/** In a change, null unsets a setting and undefined keeps it. A declaration omits both. */
export const inChange = (setting: Setting | undefined): number | null | undefined =>
  setting === UNSET ? null : setting;
export const inDeclaration = (setting: Setting | undefined): number | undefined =>
  inChange(setting) ?? undefined;

/** Returns `values`, or undefined if none is set, so that the request omits the field. */
export const ifAnySet = <Values extends object>(values: Values): Values | undefined =>
  Object.values(values).some((value) => value !== undefined) ? values : undefined;

/** How long acknowledged messages are kept: a duration, `0` or `forever`. */
export function readKeepTime(text: string): number {
  if (/^\s*0\s*[a-z]*\s*$/.test(text)) return 0;
  return text.trim().toLowerCase() === 'forever' ? LIMITS.longestRetentionMs : readDuration(text);
}

export type OwnerOptions = OptionsOf<typeof withOwnerChange>;

export const withOwner = (command: Command) =>
  command
    .option('--owner <text>', 'the responsible team or person')
    .option('--label <name=value>', 'a label of your choice, repeatable', collect(readPair));

export const withOwnerChange = (command: Command) =>
  withOwner(command).option('--remove-label <name>', 'remove a label, repeatable', collect(String));

export const ownerChangeOf = ({ owner, label = [], removeLabel = [] }: OwnerOptions) => ({
  owner,
  labels: ifAnySet(
    Object.fromEntries<string | null>([...removeLabel.map((name) => [name, null] as const), ...label]),
  ),
});

export const pairsText = (values: Readonly<Record<string, string>>): string =>
  Object.entries(values)
    .map(([name, value]) => `${name}=${value}`)
    .join(', ') || '-';

const TIME_UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1_000],
] as const;

/** Formats a configured duration without rounding, in a form that the command line accepts again. */
export function exactDurationText(durationMs: number): string {
  if (durationMs === LIMITS.longestRetentionMs) return 'forever';
  const [unit, unitMs] = TIME_UNITS.find(([, unitMs]) => durationMs > 0 && durationMs % unitMs === 0) ?? [
    'ms',
    1,
  ];
  return `${durationMs / unitMs} ${unit}`;
}

/** Describes how long messages are kept once all consumer groups have acknowledged them. */
export function keepText(keepMs: number): string {
  if (keepMs === LIMITS.longestRetentionMs) return 'kept forever';
  return keepMs === 0 ? 'trimmed at once' : `trimmed when they are ${exactDurationText(keepMs)} old`;
}
