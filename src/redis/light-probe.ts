/**
 * The leader's light probes of a steady group's master. `INFO replication` costs about as much as a `PING`, and also
 * shows whether writes flow and whether the slaves acknowledge them. The answer is only compared with the last one. It
 * becomes no observation, so it costs the node's loop nothing.
 */
import { isFlowing, type OffsetTrend, type ProbePace } from '../core/detection/evidence.ts';
import { flowAfter } from '../core/detection/evidence-store.ts';

export const LIGHT_PROBE: readonly string[] = ['INFO', 'replication'];

/** The size of the `PING` that an idle master adds to its replication stream. */
const REPLICATION_PING_BYTES = 14n;
/** After so many samples in a row with new writes, the offset is sampled at every probe interval. */
const RISES_BEFORE_QUICK_SAMPLES = 2;

const OFFSET = /\nmaster_repl_offset:(\d{1,19})\r/;
const SLAVE = /,offset=(\d{1,19}),lag=(\d+)/g;
/** A slave acknowledges once a second. With this lag it has missed its turn. */
const LATE_LAG_SECONDS = 2;

/** Follows the offset of a master through light and full probes. */
export class OffsetSamples {
  #flow: OffsetTrend | null = null;
  /** The offset after the last write, which pings do not move. */
  #written: bigint | null = null;
  #offset: bigint | null = null;
  #hasNewWrites = false;
  #slaves: string | null = null;

  /** `quickMs` is the longest distance between two samples that can prove a steady flow. */
  note(offset: bigint, atMs: number, quickMs: number): void {
    const grownBytes = offset - (this.#offset ?? offset);
    this.#offset = offset;
    if (this.#written === null || (grownBytes !== 0n && grownBytes !== REPLICATION_PING_BYTES)) {
      this.#written = offset;
      this.#hasNewWrites = true;
    }
    const isQuick = atMs - (this.#flow?.atMs ?? atMs) <= quickMs;
    const flow = flowAfter(this.#flow, this.#written, atMs);
    this.#flow = isQuick ? flow : { ...flow, rises: Math.min(flow.rises, RISES_BEFORE_QUICK_SAMPLES) };
  }

  /**
   * Takes the answer to a light probe. `changed`: the server's role, its slaves or their lag differ from the last
   * answer. `unacknowledged`: a slave has not acknowledged writes that the last sample already showed.
   */
  read(text: string, atMs: number, quickMs: number): 'same' | 'changed' | 'unacknowledged' {
    const offset = OFFSET.exec(text)?.[1];
    if (offset === undefined || !text.includes('\nrole:master\r')) return 'changed';
    const written = this.#written ?? 0n;
    let slaves = '';
    let isBehind = false;
    for (const [, acknowledged = '0', lag] of text.matchAll(SLAVE)) {
      const isLate = Number(lag) >= LATE_LAG_SECONDS;
      slaves += isLate ? 'late ' : 'current ';
      isBehind ||= !isLate && BigInt(acknowledged) < written;
    }
    this.note(BigInt(offset), atMs, quickMs);
    const before = this.#slaves ?? slaves;
    this.#slaves = slaves;
    return before !== slaves ? 'changed' : isBehind ? 'unacknowledged' : 'same';
  }

  wantsQuickSamples(): boolean {
    return (this.#flow?.rises ?? 0) >= RISES_BEFORE_QUICK_SAMPLES;
  }

  newest(): Pick<ProbePace, 'isFlowing' | 'sampledOffset'> {
    return { isFlowing: isFlowing(this.#flow), sampledOffset: this.#offset ?? 0n };
  }

  /** Whether the master has taken writes since this was last asked. */
  takeNewWrites(): boolean {
    const hasNewWrites = this.#hasNewWrites;
    this.#hasNewWrites = false;
    return hasNewWrites;
  }
}
