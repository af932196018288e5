/** Reads how far a master's timer wheel has got. It holds the timer messages, and the checkpoints of POP consumers. */
import { accepted, type Result, refused } from '../../../../core/primitives/refusal.ts';
import type { AdminConnection } from '../../../../rocketmq/client/admin-connection.ts';
import { ADMIN_REQUEST } from '../../../../rocketmq/wire/codes.ts';
import {
  timerFiledOffsetOf,
  timerMetricsSchema,
  timerReadWallMsOf,
} from '../../../../rocketmq/wire/messages/admin.ts';

/** A broker stores each timer in this topic first, and files it in the wheel a moment later. */
export const TIMER_TOPIC = 'rmq_sys_wheel_timer';

/** Java's hash codes of the tags of POP's checkpoints and acknowledgements, which are timers too. */
export const POP_TAGS_CODES = { ck: 3_176, ack: 96_393, bAck: 2_985_159 } as const;

export type TimerWheel = {
  /** The time, by the broker's clock, up to which the wheel has delivered. */
  readonly readWallMs: number;
  /** The offset in `TIMER_TOPIC` before which all timers are filed. */
  readonly filedOffset: number;
  /**
   * The filed timers of a topic, or null if it never had any. The count can be too low: after a change of master, and before
   * RocketMQ 5.3.2 by one for each timer that was due before it was filed.
   */
  countOf(topic: string): number | null;
};

export async function readTimerWheel(master: AdminConnection): Promise<Result<TimerWheel>> {
  // Read the checkpoint first, so that the counts include every timer before its offset.
  const checkpoint = await master.ask({ code: ADMIN_REQUEST.getTimerCheckpoint });
  if (!checkpoint.ok) return checkpoint;
  const readWallMs = timerReadWallMsOf(checkpoint.value);
  const filedOffset = timerFiledOffsetOf(checkpoint.value);
  if (readWallMs === null || filedOffset === null)
    return refused('brokerRefused', `The timer checkpoint of ${master.address} has an unknown form.`);
  const metrics = await master.read(timerMetricsSchema, { code: ADMIN_REQUEST.getTimerMetrics });
  if (!metrics.ok) return metrics;
  const countOf = (topic: string): number | null => metrics.value.timingCount.get(topic)?.count ?? null;
  return accepted({ readWallMs, filedOffset, countOf });
}
