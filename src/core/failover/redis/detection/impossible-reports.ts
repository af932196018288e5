/**
 * Raises alerts about brokers whose heartbeats report something that cannot be true. The driver in `src/heartbeat`
 * detects such reports, and marks them as `impossible`.
 */

import { aboutServer } from '../../../alerts/subject.ts';
import type { Impossibility } from '../../../detection/evidence.ts';
import type { Context } from '../../../leader/context.ts';
import { statePerReplica } from '../../../leader/feature-state.ts';
import type { GroupRun } from '../../../leader/group-run.ts';
import { commandFor } from '../../../primitives/command-line.ts';
import type { Instant } from '../../../primitives/instant.ts';
import type { BrokerGroup, Replica } from '../../../state/state.ts';

/** A former master that returns is fenced well within this time. */
const FENCED_WITHIN_MS = 8_000;

/** For each broker other than the group's master, the time since which it has reported that it is a master. */
const rivalsOf = statePerReplica<number>();

export function alertOnImpossibleReports(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  now: Instant,
): void {
  if (group.kind !== 'http') return;
  const rivals = rivalsOf(run);
  for (const broker of group.replicas) {
    const { id } = broker;
    const report = context.freshReport(group, id, now);
    const subject = aboutServer(group.key, id);
    const message =
      report?.impossible === undefined ? null : impossibleText(group, broker, report.impossible);
    context.alerts.set('impossibleReport', subject, message, now);

    if (group.phase.kind !== 'active' || id === group.master || report?.role !== 'master') {
      rivals.delete(id);
      context.alerts.clear('secondMaster', subject);
      continue;
    }
    const sinceMs = rivals.get(id) ?? now.monotonicMs;
    rivals.set(id, sinceMs);
    if (context.lateness.elapsed(sinceMs, now.monotonicMs) >= FENCED_WITHIN_MS)
      context.alerts.raise('secondMaster', subject, rivalText(group, broker), now);
  }
}

const rivalText = ({ master }: BrokerGroup, { id, endpoints }: Replica): string =>
  `${id} (${endpoints.client}) keeps reporting that it is a master, although ${master} is the group's master. Writes that ${id} takes are lost. Stop that broker, and correct its adapter.`;

function impossibleText(
  group: BrokerGroup,
  { id, endpoints }: Replica,
  { kind, detail }: Impossibility,
): string {
  const finding = `${id} (${endpoints.client}) is not believed, as ${detail}.`;
  if (id === group.master) {
    const plan = commandFor(group, 'group failover', { unsafe: true, plan: true });
    return `${finding} It may lack acknowledged writes. Correct its adapter, and replace it as the master. To compare the choices: ${plan}`;
  }
  return kind === 'ahead' || kind === 'frozen'
    ? `${finding} Compare the offsets that this broker and its master report with the real lengths of their logs. Correct the broker that is wrong, and restart it.`
    : `${finding} Correct its adapter, and restart it.`;
}
