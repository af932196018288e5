/**
 * The settings of a broker group, which its owner declares and may change at run time. Commands, the group,
 * requests and peer messages all take their shape from here. A setting that is added later must be
 * `.optional()` in both shapes, because older logs and snapshots lack it.
 */
import { z } from 'zod';
import { DEFAULT_BUSY_TIMEOUT_MS, GROUP_DEFAULTS, LIMITS } from '../../primitives/limits.ts';
import { detectionMsSchema, onShortageSchema, type Replicated } from '../state-parts.ts';
import { usersInSchema } from './as-found.ts';

const writePolicySchema = z.enum(['async', 'any-one', 'majority', 'cross-idc', 'all']);

const timeFenceSecondsSchema = z.int().min(0).max(LIMITS.timeFenceSeconds);
const cooldownMsSchema = z.int().min(0).max(LIMITS.longestCooldownMs);
const busyTimeoutMsSchema = z.int().min(LIMITS.shortestDetectionMs).max(LIMITS.longestBusyTimeoutMs);

export const groupSettingsShape = {
  policy: writePolicySchema,
  onShortage: onShortageSchema,
  /**
   * After this long without the required slaves, the master also refuses writes of clients that do not use
   * WAIT. 0 turns that off.
   */
  timeFenceSeconds: timeFenceSecondsSchema,
  /** Silence after which the master is suspected. */
  detectionMs: detectionMsSchema,
  /** The busy timeout: how long the master may fail to answer while its host still accepts connections. */
  patienceMs: busyTimeoutMsSchema.optional(),
  /** The cool-down after an automatic failover. 0 turns it off. */
  cooldownMs: cooldownMsSchema,
  usersIn: usersInSchema.optional(),
};

/** The settings in a change. Null leaves a setting as it is. */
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
  /** The timeout for a master that does not answer although its host is up. */
  readonly busyMs: number;
  /** The timeout for a master that answers but cannot serve. */
  readonly unableMs: number;
  /**
   * Whether a master whose host disappears under traffic is replaced before the detection time has passed.
   */
  readonly hurriesWhenGone: boolean;
};

/**
 * A group's effective timeouts. If the operator chose a detection time and no busy timeout, the detection time also
 * applies to a master whose host is up. Older clients always send the default detection time, so only a different
 * value counts as chosen.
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

const names = groupSettingsSchema.keyof().options;

/** Builds an object of all settings. Undefined ones are left out, so that older releases can read the result. */
const eachSetting = (valueFor: (name: keyof GroupSettings) => unknown): object =>
  Object.fromEntries(names.map((name) => [name, valueFor(name)]).filter(([, value]) => value !== undefined));

/** Picks the settings out of a larger value. */
export const settingsOf = (from: GroupSettings): GroupSettings =>
  eachSetting((name) => from[name]) as GroupSettings;

/** Builds a change that sets only the settings given in `wanted`. */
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

/** Describes a change, with the old and new values. */
export const changeText = (settings: GroupSettings, change: GroupChange): string =>
  names
    .filter((name) => (change[name] ?? null) !== null)
    .map((name) => `${name} ${settings[name] ?? 'unset'} -> ${change[name]}`)
    .join(', ');
