/**
 * Saves the unreplicated writes of an old master that returns and still acts as a master. They are its "tail": the part
 * of its replication stream beyond the "cut", the offset at which the new master took over. No policy acknowledged
 * them, but its clients may want them, and they are lost once it follows its successor. So one attempt, with a timeout,
 * saves them to a file. The server is then fenced in any case, and the history says why if the attempt failed.
 */

import type { ServerReport } from '../../detection/evidence.ts';
import type { Context } from '../../leader/context.ts';
import type { ControlDone } from '../../leader/control-dispatcher.ts';
import { statePerReplica } from '../../leader/feature-state.ts';
import type { GroupRun } from '../../leader/group-run.ts';
import type { Epoch, Incarnation, ReplicaId } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import { tailFailureStep } from '../../primitives/stored-details.ts';
import { forkAtRestore, type StreamFork } from '../../promotion/unreplicated-writes.ts';
import type { BrokerGroup, EpochRecord, KeptTail } from '../../state/state.ts';
import { findMove } from '../../state/tier/history.ts';
import { addStep } from './detection/records.ts';

const CAVEAT = 'extra bytes do not prove that writes were lost: pings and expiries also advance the offset';

/**
 * For each old master, the last attempt to save its unreplicated writes: the process's run id, and the epoch that
 * replaced it. The same process may become the master again, and then be replaced with new writes.
 */
const tailsTriedOf = statePerReplica<{ readonly incarnation: Incarnation; readonly epoch: Epoch }>();

/**
 * The epoch that replaced this process as the master. Null unless the process still acts as a master, and its offset is
 * beyond the one at which its successor took over.
 */
function cutOffBy(group: BrokerGroup, replica: ReplicaId, report: ServerReport): EpochRecord | null {
  const own = group.reigns.findLastIndex(
    (epochRecord) =>
      epochRecord.master === replica &&
      epochRecord.incarnation === report.incarnation &&
      epochRecord.lineage === report.lineage,
  );
  const next = own < 0 ? undefined : group.reigns[own + 1];
  return next !== undefined && report.role === 'master' && report.offset > next.cut ? next : null;
}

/** Like {@link cutOffBy}, for a master of the tier that this one has replaced. */
function cutOffByRestore(group: BrokerGroup, id: ReplicaId, report: ServerReport): StreamFork | null {
  const fork = forkAtRestore(group, id, report);
  return fork !== null && report.role === 'master' && report.offset > fork.cut ? fork : null;
}

/** Starts saving an old master's unreplicated writes, if it has any. Returns true if its fence must wait for that. */
export function keepsTail(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  replica: ReplicaId,
  now: Instant,
): boolean {
  // Another node may see the server return first. The leader's own last report is then from before the writes.
  const report = context.freshReport(group, replica, now);
  if (group.kind !== 'redis' || report === null) return false;
  const epochRecord = cutOffBy(group, replica, report) ?? cutOffByRestore(group, replica, report);
  if (epochRecord === null) return false;
  const tried = tailsTriedOf(run).get(replica);
  if (tried?.incarnation === report.incarnation && tried.epoch === epochRecord.epoch) return false;
  const { incarnation: expectedIncarnation, lineage } = report;
  const action = {
    kind: 'keepTail',
    expectedIncarnation,
    lineage,
    cut: epochRecord.cut,
    epoch: epochRecord.epoch,
  } as const;
  context.control(group, run, replica, action, now);
  return true;
}

function textOf(tail: KeptTail): string {
  const { replica, node, file, bytes, cut, offset, writes, perhapsExpiries, others, complete } = tail;
  const whole = complete ? '' : ` of ${offset - cut}`;
  return (
    `${replica} held ${bytes}${whole} bytes beyond offset ${cut}, where its successor took over: ` +
    `${writes} writes, ${perhapsExpiries} deletions that may be expiries, ` +
    `${others} other commands; kept on ${node} as ${file} (${CAVEAT})`
  );
}

/** Records whether the unreplicated writes were saved. There is no second attempt, even after a failure. */
export function onTailControlDone(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  { ref, action, outcome }: ControlDone,
  now: Instant,
): void {
  if (action.kind !== 'keepTail') return;
  tailsTriedOf(run).set(ref.replica, { incarnation: action.expectedIncarnation, epoch: action.epoch });
  const record = findMove(context.state(), group.key, action.epoch);
  if (outcome.kind === 'tailKept') {
    const { tail } = outcome;
    context.log('warn', 'failover.tailKept', { group: group.key, epoch: action.epoch, ...tail });
    if (record === null) return;
    const detail = textOf(tail);
    context.emit({
      kind: 'propose',
      command: { type: 'history.keepTail', recordId: record.id, tail, detail, wallMs: now.wallMs },
      requester: null,
    });
    return;
  }
  const why = outcome.kind === 'failed' ? outcome.detail : 'no reason was given';
  const line = { ...tailFailureStep({ replica: ref.replica, why }, action.cut), measuredLossBytes: null };
  addStep(context, record, line, now);
}
