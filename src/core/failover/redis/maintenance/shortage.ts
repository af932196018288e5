/** The alert that too few slaves are left for a group's policy. The master's progress overrules what probes suggest. */

import { aboutGroup } from '../../../alerts/subject.ts';
import type { Context } from '../../../leader/context.ts';
import type { GroupRun } from '../../../leader/group-run.ts';
import { commandFor } from '../../../primitives/command-line.ts';
import type { Instant } from '../../../primitives/instant.ts';
import type { ChangeStep } from '../../../promotion/change-view.ts';
import { acknowledgingCount, activeSyncSet } from '../../../state/queries.ts';
import type { BrokerGroup, SyncSet } from '../../../state/state.ts';
import { REMOVE_AFTER_AT_LEAST_MS } from '../detection/dead-slave.ts';
import { progressOf, recordProgress } from '../detection/progress.ts';
import { absencesOf } from './absence-state.ts';
import { absencesText } from './absences.ts';

/** Whether the master's report proves that its writes are acknowledged, for example by a slave that no node reaches. */
function isAcknowledging(context: Context, group: BrokerGroup, set: SyncSet, now: Instant): boolean {
  const watch = recordProgress(context, group, now)?.acknowledgements;
  return watch?.verdict === 'inTime' && !set.members.some(({ replica }) => watch.isLagging(replica));
}

/** The planner reports too few members with a `hold` step, but not if the epoch began with too few. */
function causeOf(
  group: BrokerGroup,
  run: GroupRun,
  set: SyncSet,
  step: ChangeStep,
  now: Instant,
): string | null {
  if (step.kind === 'hold') return step.detail;
  if (acknowledgingCount(set) <= set.members.length) return null;
  if (now.monotonicMs - run.phaseSinceMs < REMOVE_AFTER_AT_LEAST_MS) return null;
  return `the policy ${group.policy} cannot be met with the slaves that are left`;
}

function remedyOf(group: BrokerGroup): string {
  const repair = 'Writes go on by themselves once enough slaves acknowledge.';
  if (group.onShortage !== 'block') return `${repair} See: ${commandFor(group, 'group show')}`;
  const degrade = commandFor(group, 'group set', { 'on-shortage': 'degrade' });
  return `${repair} If the writes cannot wait, accept fewer copies: ${degrade}`;
}

/** Only some steps report a shortage, so any other step clears the alert only if enough members are present. */
export function alertOnShortage(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  step: ChangeStep,
  now: Instant,
): void {
  const subject = aboutGroup(group.key);
  const set = activeSyncSet(group);
  if (set === null || isAcknowledging(context, group, set, now)) {
    context.alerts.clear('shortage', subject);
    return;
  }
  const cause = causeOf(group, run, set, step, now);
  if (cause !== null) {
    const absences = absencesText(run, now);
    const why = absences === null ? cause : `${cause}: ${absences}`;
    const message = `Clients of ${group.key} get no write acknowledged, because ${why}. ${remedyOf(group)}`;
    context.alerts.raise('shortage', subject, message, now);
    return;
  }
  // A link that has come up again need not carry anything.
  if (progressOf(context, group).acknowledgements.verdict === 'late') return;
  const present = set.members.filter(
    ({ replica }) => absencesOf(run).get(replica)?.seenMs !== now.monotonicMs,
  );
  if (present.length >= acknowledgingCount(set)) context.alerts.clear('shortage', subject);
}
