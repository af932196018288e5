/**
 * What the owner of a broker group decides about it: declared with the group, and changed while it runs. Whatever carries
 * the settings (commands, the group itself, requests, peers' messages) takes them from here. A setting that is added
 * later is `.optional()` in both shapes, because older logs and snapshots lack it.
 */
import { z } from 'zod';
import { DEFAULT_BUSY_TIMEOUT_MS, GROUP_DEFAULTS, LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { detectionMsSchema, onShortageSchema, type Replicated } from '../state-parts.ts';
import { usersInSchema } from './as-found.ts';

const writePolicySchema = z.enum(['async', 'any-one', 'majority', 'cross-idc', 'all']);

const timeFenceSecondsSchema = z.int().min(0).max(LIMITS.timeFenceSeconds);
const cooldownMsSchema = z.int().min(0).max(LIMITS.longestCooldownMs);
const busyTimeoutMsSchema = z.int().min(LIMITS.shortestDetectionMs).max(LIMITS.longestBusyTimeoutMs);

/** The feature level from which a group can have `patienceMs`. */
export const BUSY_TIMEOUT_LEVEL = 4;

export const groupSettingsShape = {
  policy: writePolicySchema,
  onShortage: onShortageSchema,
  /** A master whose rule is not met for so long stops for clients that do not wait, too; 0: it does not. */
  timeFenceSeconds: timeFenceSecondsSchema,
  /** Silence after which the master is suspected. */
  detectionMs: detectionMsSchema,
  /** How long a master may be busy: its host accepts connections, and the server does not answer. */
  patienceMs: busyTimeoutMsSchema.optional(),
  /** How long the group is left alone after an automatic failover; 0: not at all. */
  cooldownMs: cooldownMsSchema,
  usersIn: usersInSchema.optional(),
};

/** The same in a change; null leaves a setting as it is. */
export const groupChangeShape = {
  policy: writePolicySchema.nullable(),
  onShortage: onShortageSchema.nullable(),
  timeFenceSeconds: timeFenceSecondsSchema.nullable(),
  detectionMs: detectionMsSchema.nullable(),
  patienceMs: busyTimeoutMsSchema.optional(),
  cooldownMs: cooldownMsSchema.nullable(),
  usersIn: usersInSchema.optional(),
} satisfies Record<keyof typeof groupSettingsShape, z.ZodType>;

const groupSettingsSchema = z.strictObject(groupSettingsShape);
const groupChangeSchema = z.strictObject(groupChangeShape);

export type GroupSettings = Replicated<typeof groupSettingsSchema>;
type GroupChange = Replicated<typeof groupChangeSchema>;

/** How long a group waits for a master that does not serve. */
export type BusyTimeout = {
  /** Its host is there, and it does not answer. */
  readonly busyMs: number;
  /** It answers, and cannot serve. */
  readonly unableMs: number;
  /** A host that is gone under traffic is given up before the detection time. */
  readonly hurriesWhenGone: boolean;
};

/**
 * A detection time that somebody has chosen holds for every kind of silence, unless a patience is set too. Released
 * clients fill the default in, so only another value counts as chosen.
 */
export function busyTimeoutOf({
  detectionMs,
  patienceMs,
}: Pick<GroupSettings, 'detectionMs' | 'patienceMs'>): BusyTimeout {
  const isChosen = detectionMs !== GROUP_DEFAULTS.detectionMs;
  return {
    busyMs: Math.max(detectionMs, patienceMs ?? (isChosen ? detectionMs : DEFAULT_BUSY_TIMEOUT_MS)),
    unableMs: Math.max(detectionMs, patienceMs ?? DEFAULT_BUSY_TIMEOUT_MS),
    hurriesWhenGone: !isChosen,
  };
}

/** For requests that may reach a leader of an older release. */
export const checkBusyTimeout = (featureLevel: number, patienceMs: number | undefined): Result<null> =>
  patienceMs === undefined || featureLevel >= BUSY_TIMEOUT_LEVEL
    ? accepted(null)
    : refused('upgradeUnfinished', 'Run `pollux tier upgrade finish` before you give a group a patience.', {
        field: 'patienceMs',
      });

const names = groupSettingsSchema.keyof().options;

/** An optional setting without a value is left out, so that older releases can read the result. */
const eachSetting = (valueFor: (name: keyof GroupSettings) => unknown): object =>
  Object.fromEntries(names.map((name) => [name, valueFor(name)]).filter(([, value]) => value !== undefined));

/** The settings out of a value that holds more than them. */
export const settingsOf = (from: GroupSettings): GroupSettings =>
  eachSetting((name) => from[name]) as GroupSettings;

/** A change of the settings that are named. */
export const changeOf = (
  wanted: {
    readonly [Name in keyof GroupSettings]?: GroupSettings[Name] | undefined;
  },
): GroupChange =>
  eachSetting(
    (name) => wanted[name] ?? (groupChangeShape[name] instanceof z.ZodOptional ? undefined : null),
  ) as GroupChange;

/** The settings once the change is made. */
export const settingsAfter = (settings: GroupSettings, change: GroupChange): GroupSettings =>
  eachSetting((name) => change[name] ?? settings[name]) as GroupSettings;

/** In words, from what to what. */
export const changeText = (settings: GroupSettings, change: GroupChange): string =>
  names
    .filter((name) => (change[name] ?? null) !== null)
    .map((name) => `${name} ${settings[name] ?? 'unset'} -> ${change[name]}`)
    .join(', ');
