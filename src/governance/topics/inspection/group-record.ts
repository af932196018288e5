/** What one node remembers of one broker group's probes and rates, and the health that follows from it. */
import { INSPECTION_LIMITS } from './limits.ts';
import type { InspectedGroup, Probe, Usage } from './probes.ts';
import type { GroupHealth, Light, ProbeRow, Rate } from './views.ts';

const { sustainedMs, windowMs } = INSPECTION_LIMITS;

/** The worst first. */
export const LIGHTS: readonly Light[] = ['failed', 'slow', 'ok', 'unknown'];

export const worstLight = (all: readonly { readonly light: Light }[]): Light =>
  LIGHTS.find((light) => all.some((one) => one.light === light)) ?? 'unknown';

/** The last minute of one rate, and the highest level that it has held for a minute with healthy probes. */
class RateRecord {
  readonly #points: { readonly atMs: number; readonly perSecond: number; readonly isHealthy: boolean }[] = [];
  #proven: number | null = null;

  note(atMs: number, perSecond: number | null, isHealthy: boolean): void {
    const points = this.#points;
    if (perSecond === null) points.length = 0;
    else points.push({ atMs, perSecond, isHealthy });
    // The first point that is kept is the newest one that is at least a minute old.
    while (atMs - (points[1]?.atMs ?? atMs) >= sustainedMs) points.shift();
    if (this.#spanMs() >= sustainedMs && points.every((point) => point.isHealthy))
      this.#proven = Math.max(this.#proven ?? 0, Math.min(...points.map((point) => point.perSecond)));
  }

  rate(): Rate {
    const first = this.#points[0];
    const last = this.#points.at(-1);
    return {
      perSecond: last?.perSecond ?? null,
      provenPerSecond: this.#proven,
      changePerMinute:
        first && last && this.#spanMs() >= sustainedMs ? last.perSecond - first.perSecond : null,
    };
  }

  #spanMs(): number {
    return (this.#points.at(-1)?.atMs ?? 0) - (this.#points[0]?.atMs ?? 0);
  }
}

export type Judging = {
  readonly nowMs: number;
  readonly slowMs: number;
  /** An older probe says nothing about the present. */
  readonly freshMs: number;
  /** For each IDC, why it sends no probes; null if no reason is known. */
  readonly idcs: ReadonlyMap<string, string | null>;
};

type Rates = { readonly writtenPerSecond: number | null; readonly consumedPerSecond: number | null };

type LastProbe = {
  readonly probe: Probe;
  readonly atMs: number;
  failingSinceMs: number | null;
  /** Whether the probe before this one had the same result. */
  readonly isRepeat: boolean;
};

export class GroupRecord {
  readonly #last = new Map<string, LastProbe>();
  readonly #written = new RateRecord();
  readonly #consumed = new RateRecord();
  readonly #times: { readonly atMs: number; readonly tookMs: number }[] = [];
  #usage: { readonly atMs: number; readonly usage: Usage } | null = null;

  noteProbe(idc: string, probe: Probe, atMs: number, freshMs: number): void {
    const before = this.#last.get(idc);
    const continued = before !== undefined && atMs - before.atMs <= freshMs ? before.failingSinceMs : null;
    const failingSinceMs = probe.error === null ? null : (continued ?? atMs);
    this.#last.set(idc, { probe, atMs, failingSinceMs, isRepeat: before?.probe.error === probe.error });
    if (probe.usage !== null) this.#usage = { atMs, usage: probe.usage };
    if (probe.tookMs !== null) this.#times.push({ atMs, tookMs: probe.tookMs });
    while (atMs - (this.#times[0]?.atMs ?? atMs) > windowMs) this.#times.shift();
  }

  noteRates(rates: Rates | undefined, judging: Judging): void {
    const isHealthy = worstLight(this.#probes(judging)) === 'ok';
    this.#written.note(judging.nowMs, rates?.writtenPerSecond ?? null, isHealthy);
    this.#consumed.note(judging.nowMs, rates?.consumedPerSecond ?? null, isHealthy);
  }

  /** The failures so far have a known cause, so they do not count towards an alert. */
  excuse(idc: string): void {
    const last = this.#last.get(idc);
    if (last !== undefined) last.failingSinceMs = null;
  }

  hasSucceededSince(sinceMs: number): boolean {
    return this.#times.some(({ atMs }) => atMs >= sinceMs);
  }

  repeatsItsError(idc: string): boolean {
    return this.#last.get(idc)?.isRepeat === true;
  }

  /** The last error, if all probes from the IDC have failed for at least `forMs`. */
  lastingError(idc: string, forMs: number, { nowMs, freshMs }: Judging): string | null {
    const last = this.#last.get(idc);
    if (last === undefined || last.failingSinceMs === null || nowMs - last.atMs > freshMs) return null;
    return last.atMs - last.failingSinceMs >= forMs ? last.probe.error : null;
  }

  /** `sampled` is the usage of a master that reports it to samples, and not to probes. */
  health(
    { kind, cluster, group, idc, brokers, isProbed }: InspectedGroup,
    judging: Judging,
    sampled: Usage | null = null,
  ): GroupHealth {
    const { nowMs, slowMs, freshMs } = judging;
    const probes = isProbed ? this.#probes(judging) : [];
    const times = this.#times
      .flatMap(({ atMs, tookMs }) => (nowMs - atMs <= windowMs ? tookMs : []))
      .sort((one, other) => one - other);
    const median = times[times.length >> 1];
    const worst = times.at(-1);
    const usage = this.#usage !== null && nowMs - this.#usage.atMs <= freshMs ? this.#usage.usage : sampled;
    const slowProbes = times.filter((tookMs) => tookMs > slowMs).length;
    return {
      kind,
      cluster,
      group,
      idc,
      brokers,
      probes,
      light: worstLight(probes),
      written: this.#written.rate(),
      consumed: this.#consumed.rate(),
      answerMs: median === undefined || worst === undefined ? null : { median, worst },
      slowShare: usage?.slowShare ?? (times.length === 0 ? null : slowProbes / times.length),
      memory: usage?.memory ?? null,
      disk: usage?.disk ?? null,
    };
  }

  #probes({ nowMs, slowMs, freshMs, idcs }: Judging): ProbeRow[] {
    return [...idcs].map(([idc, problem]): ProbeRow => {
      const last = this.#last.get(idc);
      const ageMs = last === undefined ? null : Math.max(0, Math.round(nowMs - last.atMs));
      if (last === undefined || nowMs - last.atMs > freshMs) {
        const error = problem ?? `No node in ${idc} has sent a probe recently.`;
        return { idc, light: 'unknown', tookMs: null, ageMs, error, isDryRun: false };
      }
      const { tookMs, error, isDryRun } = last.probe;
      const light = tookMs === null ? 'failed' : tookMs > slowMs ? 'slow' : 'ok';
      return { idc, light, tookMs, ageMs, error, isDryRun };
    });
  }
}
