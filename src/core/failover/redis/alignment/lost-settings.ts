/**
 * Writes the differences between the former and the new master into the failover's history record. After a failover the
 * slaves are compared with the new master, so an ACL user or a setting that only the former master had would otherwise
 * be forgotten without a trace.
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

/** In the message of the alert `settingsDiffer`, this advice follows the list of differences. */
export const ALIGN_ADVICE = "Copy the master's settings to it";
/**
 * This many differences get a step of their own in the history record. The number of steps is limited, so all further
 * differences share one step.
 */
const OWN_STEPS = 8;

type Scope = {
  readonly context: Context;
  readonly group: BrokerGroup;
  readonly run: GroupRun;
  readonly now: Instant;
};

/** The settings and users that this leader has last read from a master of the group, with that master's epoch. */
const lastMasterOf = featureState<{
  read: { readonly epoch: number; readonly profile: ServerProfile } | null;
}>({ create: () => ({ read: null }) });

function record({ context, group, run, now }: Scope, differences: readonly string[]): void {
  noteLostUsers(run, missingUsersIn(differences));
  // The text of a difference names its consequence after a colon. The shared step has no room for the consequences.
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

/**
 * Call this with the result of each check of the master. The first check in a new epoch records how the new master
 * differs from the former one.
 */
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

/**
 * Clears the alert `settingsDiffer` that was raised while the master was still a slave. If the previous leader was lost
 * together with the former master, this leader has never read that master's settings. The differences are then copied
 * from the alert's message into the history record.
 */
export function recordInheritedDifferences(scope: Scope, master: ReplicaId): void {
  const { alerts } = scope.context;
  const subject = aboutServer(scope.group.key, master);
  const [differences] = alerts.find('settingsDiffer', subject)?.message.split(`. ${ALIGN_ADVICE}`) ?? [];
  if (differences !== undefined && lastMasterOf(scope.run).read === null)
    record(scope, differences.split('. '));
  alerts.clear('settingsDiffer', subject);
}
