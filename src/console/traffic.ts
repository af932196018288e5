/** The write rate of each IDC, one point per second. A second without a status update is a gap, not a zero. */
import type { PulseFrame, PulseStart } from '../contract/pulse.ts';
import { PAGE_LIMITS } from './limits.ts';

export type Traffic = {
  /** The time of the last point, in seconds since 1970. */
  readonly lastSecond: number;
  readonly byIdc: ReadonlyMap<string, readonly (number | null)[]>;
};

export const NO_TRAFFIC: Traffic = { lastSecond: 0, byIdc: new Map() };

export const trafficOf = ({ lastWallMs, idcs }: PulseStart['traffic']): Traffic => ({
  lastSecond: Math.floor(lastWallMs / 1_000),
  byIdc: new Map(idcs.map(({ name, writtenBytesPerSecond }) => [name, writtenBytesPerSecond])),
});

export function withFrame(before: Traffic, { wallMs, idcs }: Pick<PulseFrame, 'wallMs' | 'idcs'>): Traffic {
  const second = Math.floor(wallMs / 1_000);
  if (second <= before.lastSecond) return before;
  const missed = Math.min(second - before.lastSecond - 1, PAGE_LIMITS.trafficSeconds);
  const series = idcs.map(({ name, writtenBytesPerSecond: rate }) => {
    // Updates drift against the clock and sometimes skip a second. Fill a single missed second with the new rate.
    const gap = Array.from({ length: missed }, () => (missed === 1 ? rate : null));
    return [
      name,
      [...(before.byIdc.get(name) ?? []), ...gap, rate].slice(-PAGE_LIMITS.trafficSeconds),
    ] as const;
  });
  return { lastSecond: second, byIdc: new Map(series) };
}
