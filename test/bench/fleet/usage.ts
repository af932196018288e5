/** Processor time and resident memory of the processes that watch servers, as medians of several windows. */
import { setTimeout as pause } from 'node:timers/promises';
import { must } from '../../../src/core/primitives/assert.ts';
import type { Progress } from '../benchmark.ts';
import { scheduledTimeMs } from '../processes/processor-time.ts';
import { residentBytes } from '../processes/resident-memory.ts';
import { median, rounded, sum } from '../samples.ts';
import { plainClient, type Servers } from './servers.ts';

const BYTES_PER_MEGABYTE = 2 ** 20;
const VALUE = 'x'.repeat(100);

/** `percent` is of one core. */
export type Usage = { readonly percent: number; readonly megabytes: number };

export type Windows = {
  readonly seconds: number;
  readonly rounds: number;
  /** Runs before the first window, under the same load. */
  settle(): Promise<void>;
};

type Measured = {
  readonly first: Usage;
  readonly others: readonly Usage[];
  /** Of all servers together. */
  readonly serversPercent: number;
  /** Acknowledged by all masters together. */
  readonly writesPerSecond: number;
};

/** A plain client at each master, which does not WAIT. */
function startWrites({ groups }: Servers, perSecond: number): { acknowledged(): number; stop(): void } {
  if (perSecond === 0) return { acknowledged: () => 0, stop: () => undefined };
  const clients = groups.map(({ first }) => plainClient(first.address));
  let acknowledged = 0;
  const count = (): void => {
    acknowledged += 1;
  };
  const timer = setInterval(() => {
    // A failed write shows in the rate that is reported.
    for (const client of clients) client.set('written', VALUE).then(count, () => undefined);
  }, 1_000 / perSecond);
  return {
    acknowledged: () => acknowledged,
    stop: () => {
      clearInterval(timer);
      for (const client of clients) client.disconnect();
    },
  };
}

/** Returns a function that gives each process's usage since this call. */
export function watchUsage(pids: readonly number[]): () => Usage[] {
  const startedMs = performance.now();
  const started = pids.map((pid) => ({ pid, timeMs: scheduledTimeMs(pid) }));
  return () =>
    started.map(({ pid, timeMs }) => ({
      percent: (100 * (scheduledTimeMs(pid) - timeMs)) / (performance.now() - startedMs),
      megabytes: residentBytes(pid) / BYTES_PER_MEGABYTE,
    }));
}

export const totalOf = (usages: readonly Usage[]): Usage => ({
  percent: sum(usages.map(({ percent }) => percent)),
  megabytes: sum(usages.map(({ megabytes }) => megabytes)),
});

export const describeUsage = ({ percent, megabytes }: Usage): string =>
  `${percent.toFixed(2)} % ${megabytes.toFixed(0)} MB`;

const medianOf = (usages: readonly Usage[]): Usage => ({
  percent: rounded(median(usages.map(({ percent }) => percent))),
  megabytes: Math.round(median(usages.map(({ megabytes }) => megabytes))),
});

export async function measureUsage(
  pids: readonly number[],
  servers: Servers,
  { writesPerSecond }: { readonly writesPerSecond: number },
  { seconds, rounds, settle }: Windows,
  progress: Progress,
): Promise<Measured> {
  const writes = startWrites(servers, writesPerSecond);
  try {
    await settle();
    progress(`measuring ${rounds} x ${seconds} s`);
    const windows: { watchers: Usage[]; servers: Usage; writesPerSecond: number }[] = [];
    while (windows.length < rounds) {
      const ofServers = watchUsage(servers.pids);
      const ofWatchers = watchUsage(pids);
      const before = writes.acknowledged();
      await pause(seconds * 1_000);
      const window = { watchers: ofWatchers(), servers: totalOf(ofServers()) };
      windows.push({ ...window, writesPerSecond: (writes.acknowledged() - before) / seconds });
      progress(
        `window ${windows.length}: ${window.watchers.map(describeUsage).join(', ')}; servers ${describeUsage(window.servers)}`,
      );
    }
    const [first, ...others] = pids.map((_, nth) =>
      medianOf(windows.flatMap(({ watchers }) => watchers[nth] ?? [])),
    );
    return {
      first: must(first, 'a process is measured'),
      others,
      serversPercent: medianOf(windows.map((window) => window.servers)).percent,
      writesPerSecond: Math.round(median(windows.map((window) => window.writesPerSecond))),
    };
  } finally {
    writes.stop();
  }
}
