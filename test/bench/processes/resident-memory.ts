/** Memory of another process that is in the machine's, whatever runtime it is of. */
import { readFileSync } from 'node:fs';

const BYTES_PER_KILOBYTE = 1_024;
const LOOK_EVERY_MS = 20;

/** NaN where the system does not say. */
export function residentBytes(pid: number, field: 'VmRSS' | 'VmHWM' = 'VmRSS'): number {
  try {
    const page = readFileSync(`/proc/${pid}/status`, 'latin1');
    return (
      Number(new RegExp(`^${field}:\\s+(\\d+) kB$`, 'm').exec(page)?.[1] ?? Number.NaN) * BYTES_PER_KILOBYTE
    );
  } catch {
    return Number.NaN;
  }
}

/** The highest resident memory since the process started. */
export const peakMegabytes = (pid: number): number => residentBytes(pid, 'VmHWM') / 1e6;

/** The same for a process that ends by itself, as last seen before its end. */
export async function peakMegabytesOf({
  pid,
  ended,
}: {
  pid: number;
  ended: Promise<unknown>;
}): Promise<number> {
  let peak = Number.NaN;
  const timer = setInterval(() => {
    peak = peakMegabytes(pid) || peak;
  }, LOOK_EVERY_MS);
  await ended;
  clearInterval(timer);
  return peak;
}
