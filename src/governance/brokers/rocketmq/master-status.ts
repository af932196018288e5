/**
 * Reads a RocketMQ master's settings and runtime information for its sample. Both are costly, so a sample usually
 * reuses those of the previous sample. To report its runtime information a broker walks all 1.2 million slots of its
 * timer wheel, even if they are empty.
 */

import type { AdminConnection } from '../../../rocketmq/client/admin-connection.ts';
import { ADMIN_REQUEST } from '../../../rocketmq/wire/codes.ts';
import { runtimeInfoSchema, timerReadWallMsOf } from '../../../rocketmq/wire/messages/admin.ts';
import type { MasterSettings } from '../../topics/broker-settings.ts';
import { GOVERNANCE_LIMITS } from '../../topics/limits.ts';
import type { Aged, SetSample } from '../../topics/samples.ts';
import { topicsWithTimers } from './traffic.ts';

const { masterStatus: STATUS, overdue: OVERDUE } = GOVERNANCE_LIMITS;

type Runtime = SetSample['runtime'];
type MasterStatus = MasterSettings & { readonly runtime: Runtime };

/**
 * Returns the share of writes that took 500 ms or longer. `histogram` has the broker's write times of the last minute,
 * such as `[<=0ms]:7 [0~10ms]:2 … [500ms~1s]:0 [1~2s]:0`.
 */
function slowShareOf(histogram: string): number | null {
  let all = 0;
  let slow = 0;
  for (const [, bucket = '', count] of histogram.matchAll(/\[([^\]]{1,16})\]:(\d{1,15})/g)) {
    all += Number(count);
    if (!bucket.endsWith('ms')) slow += Number(count);
  }
  return all === 0 ? null : slow / all;
}

export async function readRuntimeInfo(
  master: AdminConnection,
): Promise<Pick<Runtime, 'usage' | 'timerLagMs'>> {
  const info = await master.read(runtimeInfoSchema, { code: ADMIN_REQUEST.getRuntimeInfo });
  if (!info.ok) return { usage: null, timerLagMs: 0 };
  const { commitLogDiskRatio = '', putMessageDistributeTime = '', timerReadBehind } = info.value.table;
  const usedShare = Number.parseFloat(commitLogDiskRatio);
  return {
    timerLagMs: 1_000 * timerReadBehind,
    usage: {
      memory: null,
      disk: usedShare >= 0 && usedShare <= 1 ? { usedBytes: null, usedShare } : null,
      slowShare: slowShareOf(putMessageDistributeTime),
    },
  };
}

/**
 * Reads the master's settings and runtime information. A failed request only leaves its values unknown, because
 * pollux's account may lack the right to read them.
 */
async function readStatus(master: AdminConnection): Promise<MasterStatus> {
  const config = await master.ask({ code: ADMIN_REQUEST.getBrokerConfig });
  const lines = new Set(config.ok ? config.value.toString().split(/\s*\n/) : []);
  const info = await readRuntimeInfo(master);
  const runtime = { ...info, ageMs: 0, hasTimerWheel: lines.has('timerWheelEnable=true') };
  if (!config.ok) return { runtime };
  const [, inSyncReplicas = '1'] = /^inSyncReplicas=(\d{1,4})$/m.exec(config.value.toString()) ?? [];
  return {
    runtime,
    createsTopics: lines.has('autoCreateTopicEnable=true'),
    acknowledgesEarly: lines.has('enableControllerMode=true') && lines.has('allAckInSyncStateSet=false'),
    inSyncReplicas: Number(inSyncReplicas),
  };
}

/**
 * Whether the broker's timer wheel may be late in delivering timer messages. The wheel's checkpoint is cheap to read,
 * but it is only a hint: it is as old as the wheel's last flush, and the broker's clock may differ from this node's.
 */
async function mayTimerWheelLag(master: AdminConnection, last: Runtime, wallMs: number): Promise<boolean> {
  if (last.timerLagMs > OVERDUE.graceMs) return true;
  // Do not ask a broker without a timer wheel for the checkpoint, because it would log an error.
  if (!last.hasTimerWheel) return false;
  const checkpoint = await master.ask({ code: ADMIN_REQUEST.getTimerCheckpoint });
  const readWallMs = checkpoint.ok ? timerReadWallMsOf(checkpoint.value) : null;
  return readWallMs === null || wallMs - readWallMs > STATUS.checkpointLagMs;
}

/**
 * Returns the status in `before`, the previous sample of the same master, unless that status is too old or timer messages of
 * `topics` may be overdue.
 */
export async function masterStatusOf(
  master: AdminConnection,
  before: Aged<SetSample> | null,
  topics: Pick<ReadonlySet<string>, 'has'>,
  wallMs: number,
): Promise<MasterStatus> {
  if (before === null) return readStatus(master);
  const { createsTopics, acknowledgesEarly, inSyncReplicas, runtime } = before.value;
  const ageMs = before.ageMs + runtime.ageMs;
  if (ageMs >= STATUS.periodMs) return readStatus(master);
  if (ageMs >= STATUS.shortestPauseMs && (await mayTimerWheelLag(master, runtime, wallMs))) {
    const waiting = await topicsWithTimers(master);
    if (waiting.some((topic) => topics.has(topic))) return readStatus(master);
  }
  return { createsTopics, acknowledgesEarly, inSyncReplicas, runtime: { ...runtime, ageMs } };
}
