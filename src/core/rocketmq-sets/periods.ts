/**
 * The periods of a broker that its `broker.conf` may change, and that it tells nobody: `brokerHeartbeatInterval` and
 * `syncBrokerMetadataPeriod`. Nodes measure them, and every time-out that depends on one follows from here.
 */

import type { BrokerPeriods } from '../context/messages.ts';
import { LIMITS } from '../primitives/limits.ts';

/** RocketMQ's defaults. */
export const DEFAULT_HEARTBEAT_MS = 1_000;
export const DEFAULT_ROLE_POLL_MS = 5_000;

/** A broker is suspected for silence only after so many heartbeats are missing. */
const HEARTBEATS_MISSED = 3;
/** Their median is the period, so two pauses among them change nothing. */
const GAPS_KEPT = 5;
/** What was held up by a pause arrives in a burst, with gaps below this. Periods are rounded to it too. */
const RESOLUTION_MS = 100;

/** When a recurring request came last, and the newest gaps between two of them. */
export type Rhythm = { readonly atMs: number; readonly gapsMs: readonly number[] };

export function withBeat(before: Rhythm | null, atMs: number): Rhythm {
  if (before === null) return { atMs, gapsMs: [] };
  const gapMs = atMs - before.atMs;
  return {
    atMs,
    gapsMs: gapMs < RESOLUTION_MS ? before.gapsMs : [...before.gapsMs, gapMs].slice(-GAPS_KEPT),
  };
}

/** Null before the second gap: a broker that starts sends one heartbeat out of turn, so the first gap may be too short. */
export function periodOf(rhythm: Rhythm | null): number | null {
  if (rhythm === null || rhythm.gapsMs.length < 2) return null;
  const sorted = rhythm.gapsMs.toSorted((one, other) => one - other);
  const medianMs = sorted[Math.floor(sorted.length / 2)] ?? 0;
  return Math.min(LIMITS.longestDetectionMs, Math.round(medianMs / RESOLUTION_MS) * RESOLUTION_MS);
}

/** The time of three heartbeats. Until their interval is measured, the broker's own time-out stands for it. */
export const missedHeartbeatsMs = ({ heartbeatMs, timeoutMs }: BrokerPeriods): number =>
  heartbeatMs === null ? Math.min(timeoutMs, LIMITS.longestDetectionMs) : HEARTBEATS_MISSED * heartbeatMs;

/** The measured interval, or the longest one that fits the broker's own time-out. */
export const heartbeatIntervalMs = (periods: BrokerPeriods): number =>
  periods.heartbeatMs ?? missedHeartbeatsMs(periods) / 2;

/**
 * The silence after which a broker is suspected: the set's detection time, or the broker's own time-out if that is shorter,
 * and never less than three heartbeats. `periods` is null where no node has had a heartbeat of it.
 */
export function detectionTimeMs(detectionMs: number, periods: BrokerPeriods | null): number {
  if (periods === null) return detectionMs;
  const wantedMs = Math.min(detectionMs, periods.timeoutMs);
  return Math.max(LIMITS.shortestDetectionMs, wantedMs, missedHeartbeatsMs(periods));
}

/** Of what several nodes know of one broker, each period by the first that has measured it. */
export function mergedPeriods(all: readonly BrokerPeriods[]): BrokerPeriods | null {
  const [first] = all;
  if (first === undefined) return null;
  return {
    timeoutMs: first.timeoutMs,
    heartbeatMs: all.find(({ heartbeatMs }) => heartbeatMs !== null)?.heartbeatMs ?? null,
    rolePollMs: all.find(({ rolePollMs }) => rolePollMs !== null)?.rolePollMs ?? null,
  };
}
