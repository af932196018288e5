/**
 * Computes the age of a Stream entry by the pollux nodes' clock. An entry id holds the master's clock at the time of
 * XADD, or more if the Stream already had a higher id. So an id is too early while that clock is behind, and too late
 * after any id from the future. Every rule here errs towards a younger entry, so that retention never deletes too soon.
 */

import { entryIdAfter, HIGHEST_ENTRY_ID, isLater } from './entry-ids.ts';

export const MASTER_CLOCK_LIMITS = {
  /** A master's clock may move this far against the nodes' time before the leader records a new offset. */
  toleranceMs: 1_000,
  /** The most periods of a slow clock that the record keeps. Beyond this, the two oldest are merged. */
  lags: 16,
  /**
   * Old records of a Stream's last id (`StreamSightings`) are thinned out, so an age computed from them may be too low by up
   * to this fraction.
   */
  sightingErrorShare: 1 / 16,
  sightingPauseMs: { shortest: 1_000, longest: 60_000 },
} as const;

/**
 * The history of a master's clock error. It is kept on the master, so that it survives failovers and elections. A
 * master whose clock was always right has none.
 */
export type ClockRecord = {
  /** How far the master's clock is ahead of the nodes' time. Negative is behind. */
  readonly offsetMs: number;
  /** Past periods in which the master's clock was behind, oldest first. */
  readonly lags: readonly { readonly behindMs: number; readonly untilMs: number }[];
};

export const RIGHT_CLOCK: ClockRecord = { offsetMs: 0, lags: [] };

/** A clock record with the current time. `nowMs` is the master's time minus its recorded offset. */
export type MasterTime = ClockRecord & { readonly nowMs: number };

/**
 * A reading of the master's clock: it showed `masterMs` at some moment between the two other fields, which
 * are in the nodes' time.
 */
export type ClockReading = {
  readonly masterMs: number;
  readonly askedMs: number;
  readonly answeredMs: number;
};

/** Updates the record for a new reading. Returns the same object if the reading agrees with it. */
export function recordAfter(
  record: ClockRecord,
  { masterMs, askedMs, answeredMs }: ClockReading,
): ClockRecord {
  const { toleranceMs, lags: mostLags } = MASTER_CLOCK_LIMITS;
  const fits = (offsetMs: number): boolean =>
    masterMs - offsetMs >= askedMs - toleranceMs && masterMs - offsetMs <= answeredMs + toleranceMs;
  if (fits(record.offsetMs)) return record;
  const ended = record.offsetMs < 0 ? [{ behindMs: -record.offsetMs, untilMs: answeredMs }] : [];
  const lags = [...record.lags, ...ended];
  const [oldest, next] = lags;
  if (lags.length > mostLags && oldest !== undefined && next !== undefined)
    lags.splice(0, 2, {
      behindMs: Math.max(oldest.behindMs, next.behindMs),
      untilMs: Math.max(oldest.untilMs, next.untilMs),
    });
  return { offsetMs: fits(0) ? 0 : masterMs - askedMs, lags };
}

/**
 * A sighting records the Stream's last id at a given time, which proves a minimum age for all entries up to
 * that id. Oldest first.
 */
export type StreamSightings = readonly { readonly id: string; readonly atMs: number }[];

/**
 * Whether the timestamp in an entry id lies in the future. Such an id says nothing about the age of its entry, or of
 * the entries after it.
 */
export const isFromFuture = ({ nowMs, offsetMs }: MasterTime, id: string): boolean =>
  Number.parseInt(id, 10) > nowMs + Math.min(0, offsetMs) + MASTER_CLOCK_LIMITS.toleranceMs;

/**
 * Adds a record of the Stream's last id, and thins out old ones. Returns the same list if no new record is due.
 * `keepMs` is the shortest age that will be asked for.
 */
export function withSighting(
  sightings: StreamSightings,
  seen: StreamSightings[number],
  keepMs: number,
): StreamSightings {
  const { sightingErrorShare: share, sightingPauseMs } = MASTER_CLOCK_LIMITS;
  const last = sightings.at(-1);
  // Ids never decrease, so a higher id in the list belongs to a deleted Stream of the same name.
  if (last === undefined || isLater(last.id, seen.id)) return [seen];
  const pauseMs = Math.min(sightingPauseMs.longest, Math.max(sightingPauseMs.shortest, keepMs * share));
  if (last.id === seen.id || seen.atMs - last.atMs < pauseMs) return sightings;
  const kept: StreamSightings[number][] = [];
  for (const [at, one] of sightings.entries()) {
    const nextMs = (sightings[at + 1] ?? seen).atMs;
    if (nextMs - (kept.at(-1)?.atMs ?? -Infinity) > (seen.atMs - nextMs) * share) kept.push(one);
  }
  return [...kept, seen];
}

/** A lower bound for the age of the entry. */
export function ageOf(time: MasterTime, sightings: StreamSightings, id: string): number {
  const idMs = Number.parseInt(id, 10);
  const byIdMs = Math.max(
    idMs - Math.min(0, time.offsetMs),
    ...time.lags.map(({ behindMs, untilMs }) => Math.min(idMs + behindMs, untilMs)),
  );
  const seenMs = sightings.find((one) => !isLater(id, one.id))?.atMs ?? Infinity;
  return Math.max(0, time.nowMs - Math.min(byIdMs, seenMs));
}

/** An entry id below which all entries are at least `ageMs` old. */
export function idAtAge(time: MasterTime, sightings: StreamSightings, ageMs: number): string {
  if (ageMs === 0) return HIGHEST_ENTRY_ID;
  const limitMs = time.nowMs - ageMs;
  const lags = time.lags.filter(({ untilMs }) => untilMs > limitMs).map(({ behindMs }) => behindMs);
  const byTime = String(Math.max(0, limitMs - Math.max(0, -time.offsetMs, ...lags) + 1));
  const seen = sightings.findLast(({ atMs }) => atMs <= limitMs);
  return seen === undefined || isLater(`${byTime}-0`, seen.id) ? byTime : entryIdAfter(seen.id);
}
