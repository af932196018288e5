/**
 * Detects from failed probe messages that a master refuses the writes of every producer. Neither a broker's heartbeats
 * nor a Redis server's `INFO` show this condition.
 */
import { OUTAGE_TIMES } from '../../../core/primitives/paging-times.ts';
import type { GroupRecord, Judging } from './group-record.ts';

/** The phrase that a probe's error contains if the writes of a Redis master are paused. */
export const HOLDS_WRITES = 'answers reads, but no write';
/** The phrase for a RocketMQ master that leaves a send unanswered until a producer would give up. */
export const NO_SEND_OK = 'accepts connections, but acknowledges no message';

/**
 * The error texts (remarks) of a RocketMQ broker which mean that it refuses all sends, each with its remedy. The text
 * is matched instead of the response code, because a closed master and a refused account give the same code. Any other
 * error may affect only the nodes' probes, and raises `probeFails`.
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
    remark: /\[REJECTREQUEST\]|\[PC_SYNCHRONIZED\]|\[(TIMEOUT|PCBUSY)_CLEAN_QUEUE\]/,
    remedy: "Check the broker's disk and load, and read in its log whether it has taken the role of master.",
  },
  { remark: /in-sync replicas not enough/, remedy: 'Start the slaves of the broker set.' },
  {
    remark: new RegExp(NO_SEND_OK),
    remedy: "Check the master's process and disk, its slaves, and the line to them.",
  },
  // FLUSH_DISK_TIMEOUT, SLAVE_NOT_AVAILABLE and FLUSH_SLAVE_TIMEOUT come without a remark.
  { remark: /: code 10\.$/, remedy: 'The master cannot flush messages in time. Check its disk.' },
  {
    remark: /: code 1[12]\.$/,
    remedy: 'No slave confirms messages in time. Check the slaves, and the line to them.',
  },
];

/**
 * Returns the master's error with its remedy, if the master keeps refusing the probes from one IDC and has recently
 * accepted no probe from any IDC. Otherwise returns null.
 */
export function lastingRefusal(record: GroupRecord, isRaised: boolean, judging: Judging): string | null {
  if (record.hasSucceededSince(judging.nowMs - OUTAGE_TIMES.refusingMs)) return null;
  for (const idc of judging.idcs.keys()) {
    const held = record.lastingError(idc, isRaised ? 0 : OUTAGE_TIMES.holdingMs, judging);
    // In a burst, one probe may wait for the slaves, and the next may run out of time just as it writes.
    if (held?.includes(HOLDS_WRITES) === true && (isRaised || record.repeatsItsError(idc)))
      return `${held} If somebody has paused the master with CLIENT PAUSE, send it CLIENT UNPAUSE.`;
    const error = record.lastingError(idc, isRaised ? 0 : OUTAGE_TIMES.refusingMs, judging);
    const known = REFUSALS.find(({ remark }) => remark.test(error ?? ''));
    if (known !== undefined) return `${error} ${known.remedy}`;
  }
  return null;
}
