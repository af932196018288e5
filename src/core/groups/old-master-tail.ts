/**
 * Saves the unreplicated writes (the tail beyond the cut) of an old master that returns and still acts as a master. No
 * policy acknowledged them, but its clients may want them, and they are lost once it follows its successor. So one
 * attempt, with a timeout, saves them to a file. The server is then fenced in any case, and the history says why if the
 * attempt failed.
 */

import type { Context } from '../context/context.ts';
import type { ControlDone } from '../context/control-dispatcher.ts';
import { statePerReplica } from '../context/feature-state.ts';
import type { GroupRun } from '../context/group-run.ts';
import type { ServerReport } from '../detection/evidence.ts';
import type { Incarnation, ReplicaId } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import type { BrokerGroup, EpochRecord, KeptTail } from '../state/state.ts';
import { findMove } from '../state/tier/history.ts';
import { addStep } from './detection/records.ts';

const CAVEAT = 'an offset beyond the cut alone proves no loss: pings and expiry move it, too';

/** The process of each old master for which the one attempt has been made. */
const tailsTriedOf = statePerReplica<Incarnation>();

/** The epoch that replaced this process as the master, if the process holds writes beyond that epoch's cut. */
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

/** Starts saving the tail if there is one. Returns true if the server's fence has to wait for that. */
export function keepsTail(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  replica: ReplicaId,
  now: Instant,
): boolean {
  const report = context.evidenceStore.of({ group: group.key, replica })?.answered?.report;
  if (group.kind !== 'redis' || report === undefined) return false;
  const epochRecord = cutOffBy(group, replica, report);
  if (epochRecord === null || tailsTriedOf(run).get(replica) === report.incarnation) return false;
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
    `${replica} held ${bytes}${whole} bytes beyond the cut ${cut}: ${writes} writes, ${perhapsExpiries} deletions that may be ` +
    `expiries, ${others} other commands; kept on ${node} as ${file} (${CAVEAT})`
  );
}

/** Records the outcome. Even after a failure, the server is not asked for its tail again. */
export function onTailControlDone(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  { ref, action, outcome }: ControlDone,
  now: Instant,
): void {
  if (action.kind !== 'keepTail') return;
  tailsTriedOf(run).set(ref.replica, action.expectedIncarnation);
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
  const why = outcome.kind === 'failed' ? outcome.detail : 'it did not say';
  const detail = `the tail of ${ref.replica} beyond the cut ${action.cut} was not kept: ${why}; it was fenced all the same`;
  addStep(context, record, { step: 'tailNotKept', detail, measuredLossBytes: null }, now);
}
