/**
 * After a failover the new master is the model for its slaves, so a user or a setting that only the former master had would be
 * forgotten without a trace. This writes such differences into the failover's record.
 */
import { aboutServer } from '../../../alerts/subject.ts';
import type { Context } from '../../../leader/context.ts';
import { featureState } from '../../../leader/feature-state.ts';
import type { GroupRun } from '../../../leader/group-run.ts';
import type { ReplicaId } from '../../../primitives/identifiers.ts';
import type { Instant } from '../../../primitives/instant.ts';
import { differencesOf } from '../../../promotion/server-differences.ts';
import type { ServerProfile } from '../../../promotion/server-profile.ts';
import { missingUsersIn } from '../../../promotion/user-differences.ts';
import type { BrokerGroup } from '../../../state/state.ts';
import { addStep, recordOfFailover } from '../detection/records.ts';
import { noteLostUsers } from './lost-users.ts';

/** Ends the differences in the alert `settingsDiffer`. */
export const ALIGN_ADVICE = "Copy the master's settings to it";
/** A record's steps are limited, so the remaining differences share one. */
const OWN_STEPS = 8;

type Scope = {
  readonly context: Context;
  readonly group: BrokerGroup;
  readonly run: GroupRun;
  readonly now: Instant;
};

/** What this leader has last read from a master of the group. */
const lastMasterOf = featureState<{
  read: { readonly epoch: number; readonly profile: ServerProfile } | null;
}>({ create: () => ({ read: null }) });

function record({ context, group, run, now }: Scope, differences: readonly string[]): void {
  noteLostUsers(run, missingUsersIn(differences));
  // What follows a colon is the consequence, for which the shared step has no room.
  const rest = differences
    .slice(OWN_STEPS)
    .map((text) => text.split(': ')[0])
    .join('; ');
  for (const text of [...differences.slice(0, OWN_STEPS), rest].filter(Boolean)) {
    const detail = `The promoted server differed from the former master: ${text}`;
    addStep(
      context,
      recordOfFailover(context, group),
      { step: 'settingsDiffered', detail, measuredLossBytes: null },
      now,
      'line',
    );
  }
}

/** Takes what each check of the master has read. */
export function recordLostSettings(scope: Scope, profile: ServerProfile): void {
  const last = lastMasterOf(scope.run);
  const { epoch } = scope.group;
  if (last.read !== null && last.read.epoch !== epoch)
    record(
      scope,
      differencesOf(last.read.profile, profile).flatMap(({ cost, message }) =>
        cost === 'none' ? [] : message,
      ),
    );
  last.read = { epoch, profile };
}

/** Clears the alert that the master had as a slave. It is all that a leader knows whose predecessor was lost together with the former master. */
export function recordInheritedDifferences(scope: Scope, master: ReplicaId): void {
  const { alerts } = scope.context;
  const subject = aboutServer(scope.group.key, master);
  const [differences] = alerts.find('settingsDiffer', subject)?.message.split(`. ${ALIGN_ADVICE}`) ?? [];
  if (differences !== undefined && lastMasterOf(scope.run).read === null)
    record(scope, differences.split('. '));
  alerts.clear('settingsDiffer', subject);
}
