/** Processor time of another process, which tells a server that is slow from one that was not let run. */
import { readdirSync, readFileSync } from 'node:fs';

/** Linux counts in hundredths of a second for whoever reads `/proc`, whatever the kernel's own tick is. */
const MILLISECONDS_PER_TICK = 10;
/** Places of user and system time behind the name of the program, which may hold spaces itself. */
const USER_TIME = 11;
const SYSTEM_TIME = 12;

/** Milliseconds of user and system time so far; NaN where the system does not say. */
export const processorTimeMs = (pid: number): number => timeIn(`/proc/${pid}/stat`);

/** The same for the main thread alone. */
export const mainThreadTimeMs = (pid: number): number => timeIn(`/proc/${pid}/task/${pid}/stat`);

const NANOSECONDS_PER_MILLISECOND = 1e6;

/**
 * The time of the threads that are alive, from the scheduler. It is exact, where an idle process gets only a few ticks in a
 * window. Throws if the process has ended.
 */
export function scheduledTimeMs(pid: number): number {
  let nanoseconds = 0;
  for (const thread of readdirSync(`/proc/${pid}/task`))
    nanoseconds += Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'latin1'), 10);
  return nanoseconds / NANOSECONDS_PER_MILLISECOND;
}

function timeIn(file: string): number {
  try {
    const line = readFileSync(file, 'latin1');
    const fields = line.slice(line.lastIndexOf(')') + 2).split(' ');
    return (Number(fields[USER_TIME]) + Number(fields[SYSTEM_TIME])) * MILLISECONDS_PER_TICK;
  } catch {
    return Number.NaN;
  }
}
