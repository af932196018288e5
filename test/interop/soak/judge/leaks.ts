/** Judges whether a process leaks memory or open files. */
import type { ResourceSample } from '../timeline.ts';

const MINUTE_MS = 60_000;
const PERIODS = 4;
const SHORTEST_PERIOD_MS = 150_000;
/** `step` is the growth from each period to the next that counts as a leak. */
const RESOURCES = [
  // The heap grows for so long because V8 still compiles rare paths, and the Raft log has not reached its full length.
  { figure: 'liveHeapMiB', name: 'live heap in MiB', step: 0.5, warmUpMs: 40 * MINUTE_MS },
  { figure: 'openFiles', name: 'open files', step: 3, warmUpMs: 5 * MINUTE_MS },
] as const;

type LeakVerdict = { readonly isLeak: boolean; readonly text: string };

/** Compares the minimum of each period, which a burst of requests or connections does not raise. */
export function leakVerdictsOf(samples: readonly ResourceSample[]): LeakVerdict[] {
  const first = samples[0];
  const last = samples.at(-1);
  if (first === undefined || last === undefined) return [];
  return RESOURCES.map(({ figure, name, step, warmUpMs }) => {
    const subject = `${first.node}, ${name}`;
    const warmMs = first.atMs + warmUpMs;
    const periodMs = (last.atMs - warmMs) / PERIODS;
    if (periodMs < SHORTEST_PERIOD_MS) {
      const minutes = (warmUpMs + PERIODS * SHORTEST_PERIOD_MS) / MINUTE_MS;
      return {
        isLeak: false,
        text: `${subject}: not judged, because that needs ${minutes} minutes of uptime`,
      };
    }
    const minima = Array.from({ length: PERIODS }, (_, index) => {
      const period = samples.filter(({ atMs }) => Math.floor((atMs - warmMs) / periodMs) === index);
      return Math.min(...period.flatMap((sample) => sample[figure] ?? []));
    });
    if (!minima.every(Number.isFinite))
      return { isLeak: false, text: `${subject}: not judged, because a period has no sample` };
    const isLeak = minima.slice(1).every((value, index) => value - (minima[index] ?? 0) >= step);
    const shown = minima.map((value) => Number(value.toFixed(1))).join(', ');
    return { isLeak, text: `${subject}: ${isLeak ? 'kept growing' : 'no steady growth'} (${shown})` };
  });
}
