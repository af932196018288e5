/**
 * Imported into a node's process before anything else: times every piece of work on a snapshot in the node's loop, and keeps
 * the figures in a file beside the configuration. The production code knows nothing of this.
 */
import { renameSync, writeFileSync } from 'node:fs';
import { Snapshots } from '../../../src/core/node/snapshots.ts';

/** How many pieces took how many milliseconds, rounded up. */
export type LoopTimes = Readonly<Record<number, number>>;

const WRITE_EVERY_MS = 200;
const file = `${process.argv[process.argv.indexOf('--config') + 1]}.loop-times`;
const times: Record<number, number> = {};

for (const name of ['beginIfDue', 'slice', 'persist', 'restore', 'compactIfStaged'] as const) {
  const method = Snapshots.prototype[name];
  Snapshots.prototype[name] = function (this: Snapshots, ...parameters: unknown[]): void {
    const startedMs = performance.now();
    Reflect.apply(method, this, parameters);
    const tookMs = Math.ceil(performance.now() - startedMs);
    // The others are called with every batch, and mostly have nothing to do.
    if (name === 'slice' || tookMs > 1) times[tookMs] = (times[tookMs] ?? 0) + 1;
  };
}

setInterval(() => {
  writeFileSync(`${file}.new`, JSON.stringify(times));
  renameSync(`${file}.new`, file);
}, WRITE_EVERY_MS).unref();
