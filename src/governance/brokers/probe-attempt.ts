/** What one probe has found so far. A probe that fails or times out still reports the master's usage. */

import type { ClockPort } from '../../core/node/ports.ts';
import type { Result } from '../../core/primitives/refusal.ts';
import type { Usage } from '../topics/inspection/probes.ts';

export class Attempt {
  usage: Usage | null = null;
  isDryRun = false;
  /** The duration of the last timed step. Connecting is not timed, because applications keep their connections. */
  tookMs = 0;
  /** The master has answered this probe's reads, and has not yet answered its write. */
  isWriteHeld = false;
  /** A RocketMQ master has accepted this probe's connection, and has not yet answered its message. */
  isSendUnanswered = false;
  /** The round no longer waits for this probe. */
  isOver = false;
  readonly #clock: ClockPort;

  constructor(clock: ClockPort) {
    this.#clock = clock;
  }

  async timed<Value>(step: () => Promise<Value>): Promise<Value> {
    const beganMs = this.#clock.now().monotonicMs;
    const value = await step();
    this.tookMs = Math.round((this.#clock.now().monotonicMs - beganMs) * 10) / 10;
    return value;
  }
}

/** Writes one probe message, and succeeds once it is acknowledged as a producer's would be. A dry run writes nothing. */
export type ProbeWriter = () => Promise<Result<'acknowledged' | 'dryRun'>>;
export type ProbeWork = (write: ProbeWriter) => Promise<Result<null>>;
/** Runs `work` on one connection to the present master. */
export type ProbeConnector = (work: ProbeWork) => Promise<Result<null>>;
