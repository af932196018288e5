/** Judges the speed of this node's disk by its newest writes. Every commit of a leader waits for one of them. */

/** A failover waits for three commits, so slower writes add more than half a second to it. */
const SLOW_WRITE_MS = 200;
/** The verdict is the median of so many writes, so that a single stall does not decide it. */
const WRITES_KEPT = 5;
/** An idle tier writes nothing, so a verdict has to expire. */
const KEPT_FOR_MS = 300_000;

export class DiskPace {
  #writes: { readonly tookMs: number; readonly atMs: number }[] = [];

  written(tookMs: number, atMs: number): void {
    if (this.#writes.push({ tookMs, atMs }) > WRITES_KEPT) this.#writes.shift();
  }

  /** How long a write takes if the disk is slow, and else null. */
  slowMs(nowMs: number): number | null {
    const slow = this.#writes.filter(
      ({ tookMs, atMs }) => tookMs >= SLOW_WRITE_MS && nowMs - atMs < KEPT_FOR_MS,
    );
    return slow.length * 2 > WRITES_KEPT ? Math.round(Math.min(...slow.map(({ tookMs }) => tookMs))) : null;
  }
}
