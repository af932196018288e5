import type { TimeFence } from '../core/promotion/control.ts';
import type { RedisCommand } from './connections.ts';
import { MIN_REPLICAS_OUT_OF_REACH } from './limits.ts';

/** Seconds between the pings of a master to its slaves, while it runs and while its writes are held back. */
export const PING_PERIOD = { running: '1', heldBack: '3600' } as const;

/** Settings of every managed server. Preflight checks them, and preparing a server sets them. */
export const MANAGED_SETTINGS: readonly (readonly [name: string, value: string])[] = [
  // Otherwise the replication id of a master without slaves changes after an hour, and its members need a full
  // resync.
  ['repl-backlog-ttl', '0'],
  // A slave measures how long ago it last heard from its master. A ping every second keeps that time short.
  ['repl-ping-replica-period', PING_PERIOD.running],
  // With 0, `min-replicas-to-write` would have no effect. A master gets the value of its group instead.
  ['min-replicas-max-lag', '1'],
  ['replica-read-only', 'yes'],
  // Otherwise a slave evicts keys by itself, and then lacks data that its offset claims it has.
  ['replica-ignore-maxmemory', 'yes'],
  // A fenced server has no link to a master, and still has to answer reads.
  ['replica-serve-stale-data', 'yes'],
];

/** True if a setting of {@link MANAGED_SETTINGS} has an accepted value for a managed server of any role. */
export const isAsManaged = (name: string, wanted: string, found: string | undefined): boolean =>
  found === wanted || (name === 'min-replicas-max-lag' && Number(found) >= 1);

/**
 * Settings that make a server refuse writes, by demanding more slaves than can exist. Every server but the master
 * has them.
 */
export const FENCED_SETTINGS = [
  ['min-replicas-to-write', MIN_REPLICAS_OUT_OF_REACH],
  ['min-replicas-max-lag', '1'],
] as const;

/**
 * The settings that make a master refuse writes when too few slaves have acknowledged recently. With null, the
 * master never refuses writes for that reason.
 */
export const timeFenceSettings = (fence: TimeFence | null): readonly (readonly [string, string])[] => [
  ['min-replicas-to-write', String(fence?.minimumSlaves ?? 0)],
  ['min-replicas-max-lag', String(fence?.maximumLagSeconds ?? 1)],
];

export const setCommand = (settings: readonly (readonly [string, string])[]): RedisCommand => [
  'CONFIG',
  'SET',
  ...settings.flat(),
];
