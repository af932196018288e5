/**
 * Runs jobs side by side, as many as the processors have room for. Tests with real processes wait for most of their time,
 * but not all of them do. A fixed number of lanes either leaves the machine idle or overloads it.
 */
import { cpus } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';

/** A job that has just begun shows its load within this time. */
const LOOK_MS = 1_500;
/** One more job begins while the processors are idle for this share of their time. */
const IDLE_ENOUGH = 0.3;

export type Lanes = { readonly least: number; readonly most: number };

function processorTimes(): { readonly idleMs: number; readonly allMs: number } {
  const times = cpus().map((processor) => processor.times);
  return {
    // Work of low priority gives way to the tests.
    idleMs: times.reduce((sum, { idle, nice }) => sum + idle + nice, 0),
    allMs: times.flatMap((one) => Object.values(one)).reduce((sum, ms) => sum + ms, 0),
  };
}

async function processorsHaveRoom(): Promise<boolean> {
  const before = processorTimes();
  await pause(LOOK_MS);
  const after = processorTimes();
  return after.idleMs - before.idleMs > IDLE_ENOUGH * (after.allMs - before.allMs);
}

/** Begins the jobs in their order, and ends when all have ended. */
export async function sideBySide<Job>(
  jobs: readonly Job[],
  { least, most }: Lanes,
  run: (job: Job) => Promise<void>,
  hasRoom: () => Promise<boolean> = processorsHaveRoom,
): Promise<void> {
  const running = new Set<Promise<void>>();
  for (const job of jobs) {
    while (running.size >= least) {
      if ((await Promise.race([...running, ...(running.size < most ? [hasRoom()] : [])])) === true) break;
    }
    const begun: Promise<void> = run(job).then(() => void running.delete(begun));
    running.add(begun);
  }
  await Promise.all(running);
}
