/** Tells from probe messages that a master refuses every producer, which its heartbeats or its `INFO` do not show. */
import type { GroupRecord, Judging } from './group-record.ts';

/** Three probes in a row at the default period. A planned move closes a master for a shorter time. */
const REFUSING_MS = 8_000;
/** Two probes in a row. Each of them takes its whole timeout, so a third would come too late for the promised 20 s. */
const HOLDING_MS = 4_000;

/** Part of the error of a probe at a Redis master whose writes are paused. */
export const HOLDS_WRITES = 'answers reads, but no write';

/**
 * The remarks of a broker that concern all sends, each with its remedy. The response code cannot tell, because a closed
 * master and a refused account share one. Other errors may concern only the nodes, and raise `probeFails`.
 */
const REFUSALS: readonly { readonly remark: RegExp; readonly remedy: string }[] = [
  {
    remark: /broker unable to service/,
    remedy:
      'The master is closed to producers. Set its startAcceptSendRequestTimeStamp to 0 with mqadmin updateBrokerConfig.',
  },
  {
    remark: /service not available now|create mapped file failed/,
    remedy: "Free space on the master's disk. If the disk is not full, read the master's store.log.",
  },
  {
    remark: /\[REJECTREQUEST\]|\[PC_SYNCHRONIZED\]/,
    remedy: "Check the broker's disk and load, and read in its log whether it has taken the role of master.",
  },
  { remark: /in-sync replicas not enough/, remedy: 'Start the slaves of the broker set.' },
];

/** The master's error and its remedy, if it keeps refusing the probes of an IDC and has taken none from another. */
export function lastingRefusal(record: GroupRecord, isRaised: boolean, judging: Judging): string | null {
  if (record.hasSucceededSince(judging.nowMs - REFUSING_MS)) return null;
  for (const idc of judging.idcs.keys()) {
    const held = record.lastingError(idc, isRaised ? 0 : HOLDING_MS, judging);
    if (held?.includes(HOLDS_WRITES) === true)
      return `${held} If somebody has paused the master with CLIENT PAUSE, send it CLIENT UNPAUSE.`;
    const error = record.lastingError(idc, isRaised ? 0 : REFUSING_MS, judging);
    const known = REFUSALS.find(({ remark }) => remark.test(error ?? ''));
    if (known !== undefined) return `${error} ${known.remedy}`;
  }
  return null;
}
