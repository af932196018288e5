/** Compares a master's clock with the nodes' time, and records on the master when it has jumped. */
import { z } from 'zod';
import type { ClockPort } from '../../../core/node/ports.ts';
import { accepted, type Result } from '../../../core/primitives/refusal.ts';
import { CLOCK_JUMPED_SCRIPT, delayedKeys, jumpValues } from '../../../core/streams/delayed.ts';
import { clockNote } from '../../../core/streams/keys.ts';
import {
  type ClockRecord,
  type MasterTime,
  RIGHT_CLOCK,
  recordAfter,
} from '../../../core/streams/master-clock.ts';
import { integerReply, type MasterSession, script } from './master-session.ts';
import { readNote } from './notes.ts';

const clockRecordSchema: z.ZodType<ClockRecord> = z.object({
  offsetMs: z.int(),
  lags: z.array(z.object({ behindMs: z.int(), untilMs: z.int() })),
});

const timeOf = (record: ClockRecord, masterMs: number): MasterTime => ({
  ...record,
  nowMs: masterMs - record.offsetMs,
});

async function readClock(session: MasterSession): Promise<Result<{ record: ClockRecord; masterMs: number }>> {
  const [masterMs, record] = await Promise.all([
    session.wallMs(),
    readNote(session, clockNote(session.group.cluster), clockRecordSchema, RIGHT_CLOCK),
  ]);
  if (!masterMs.ok) return masterMs;
  return record.ok ? accepted({ record: record.value, masterMs: masterMs.value }) : record;
}

/**
 * The master's time corrected by its recorded offset, for callers that do not have the nodes' time. It is
 * wrong between a clock jump and the leader's next round.
 */
export async function recordedTime(session: MasterSession): Promise<Result<MasterTime>> {
  if (!session.hasKeys) return accepted(timeOf(RIGHT_CLOCK, 0));
  const read = await readClock(session);
  return read.ok ? accepted(timeOf(read.value.record, read.value.masterMs)) : read;
}

export class ClockWatch {
  readonly #clock: ClockPort;
  /** When the master's clock last agreed with its recorded offset; 0 at a new leader, which does not know. */
  #agreedMs = 0;

  constructor(clock: ClockPort) {
    this.#clock = clock;
  }

  /** Returns the master's corrected time, and records a jump of its clock on the master. */
  async read(session: MasterSession): Promise<Result<MasterTime>> {
    const askedMs = Math.floor(this.#clock.now().wallMs);
    const read = await readClock(session);
    if (!read.ok) return read;
    const { record, masterMs } = read.value;
    const answeredMs = Math.max(askedMs, Math.ceil(this.#clock.now().wallMs));
    const next = recordAfter(record, { masterMs, askedMs, answeredMs });
    if (next === record) this.#agreedMs = askedMs;
    else {
      const values = jumpValues(record, next, { fromMs: this.#agreedMs, untilMs: answeredMs });
      const command = script(CLOCK_JUMPED_SCRIPT, delayedKeys(session.group.cluster), values);
      const recorded = await session.ask(command, integerReply);
      if (!recorded.ok) return recorded;
      if (recorded.value === 1) this.#agreedMs = askedMs;
    }
    return accepted(timeOf(next, masterMs));
  }
}
