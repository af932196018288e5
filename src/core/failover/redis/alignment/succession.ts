/** Checks the settings and clocks of candidates, for failovers and planned moves. */

import type { ServerReport } from '../../../detection/evidence.ts';
import type { Context } from '../../../leader/context.ts';
import type { Incarnation, ReplicaId } from '../../../primitives/identifiers.ts';
import type { Instant } from '../../../primitives/instant.ts';
import type { Eligibility } from '../../../promotion/choice.ts';
import type { Inheritance } from '../../../promotion/control.ts';
import type { ServerRead } from '../../../promotion/coverage.ts';
import { barredText, eligibilityOf, overrulingText } from '../../../promotion/eligibility.ts';
import { settingsText } from '../../../promotion/server-settings.ts';
import { missedSettings } from '../../../state/groups/server-notes.ts';
import type { SettingValues } from '../../../state/groups/server-notes-state.ts';
import { findReplica } from '../../../state/queries.ts';
import type { BrokerGroup } from '../../../state/state.ts';
import { findRecord } from '../../../state/tier/history.ts';
import { addStep } from '../detection/records.ts';

/**
 * For every server that answers probes or is in `reads`: whether its priority, clock and data allow its promotion. A
 * fenced group may wait long after `reads` were taken, so a newer probe takes precedence: it shows a priority or a
 * clock that an operator has fixed since. `readAtMs` is roughly when `reads` were taken.
 */
export function eligibilityNow(
  context: Context,
  group: BrokerGroup,
  now: Instant,
  reads: readonly ServerRead[] = [],
  readAtMs = Number.NEGATIVE_INFINITY,
): ReadonlyMap<ReplicaId, Eligibility> {
  const eligibility = new Map<ReplicaId, Eligibility>();
  for (const replica of group.replicas) {
    const judge = (report: ServerReport, atMs: number): void => {
      eligibility.set(
        replica.id,
        eligibilityOf(group, replica, report, now.wallMs - (now.monotonicMs - atMs)),
      );
    };
    const read = reads.find((one) => one.replica === replica.id)?.report;
    const probed = context.evidenceStore.of({ group: group.key, replica: replica.id })?.answered ?? null;
    const fresh = context.freshReport(group, replica.id, now);
    // For another node's probe, only the earliest time at which it could have been made is known.
    const freshAtMs =
      probed?.report === fresh ? probed.atMs - probed.answerMs : now.monotonicMs - group.detectionMs;
    if (fresh !== null && freshAtMs > readAtMs) judge(fresh, freshAtMs);
    else if (read !== undefined) judge(read, readAtMs);
  }
  return eligibility;
}

/** Why none of these servers may be promoted; null if one may. */
export function allBarredText(
  context: Context,
  group: BrokerGroup,
  servers: readonly ReplicaId[],
  now: Instant,
): string | null {
  const eligibility = eligibilityNow(context, group, now);
  const texts = servers.map((id) => {
    const bar = eligibility.get(id)?.bar ?? null;
    return bar === null ? null : barredText(group, id, bar);
  });
  return texts.includes(null) ? null : (texts[0] ?? null);
}

/**
 * The reason not to begin an automatic failover if no slave may be promoted, or else null. Also null if the master has
 * restarted as a slave, because it is then a candidate itself.
 */
export function barredBrake(
  context: Context,
  group: BrokerGroup,
  slaves: readonly ReplicaId[],
  now: Instant,
) {
  const why = allBarredText(context, group, slaves, now);
  const master = group.master === null ? null : context.freshReport(group, group.master, now);
  if (why === null || master?.role === 'slave') return null;
  return { outcome: 'unprovable', message: `Master ${group.master} needs a successor. ${why}` } as const;
}

type Order = { readonly to: ReplicaId | null; readonly unsafe: boolean };

/**
 * Whether the operator has named a server that only its `replica-priority` excludes from promotion. Promoting it loses
 * no data, so it needs no `--unsafe`.
 */
export const overrulesPriority = (
  context: Context,
  group: BrokerGroup,
  { to }: Order,
  now: Instant,
): boolean =>
  to !== null &&
  group.phase.kind !== 'promoting' &&
  eligibilityNow(context, group, now).get(to)?.bar?.losesData === false;

/** Why an operator's failover would find nobody to promote among `servers`; null if it may go on. */
export function barOnFailover(
  context: Context,
  group: BrokerGroup,
  { to, unsafe }: Order,
  servers: readonly ReplicaId[],
  now: Instant,
): string | null {
  if (unsafe) return null;
  if (to === null)
    return allBarredText(
      context,
      group,
      servers.filter((id) => id !== group.master),
      now,
    );
  const bar = eligibilityNow(context, group, now).get(to)?.bar;
  return bar?.losesData === true
    ? `${to} is not promoted, because ${bar.why}. Fix that, or ${overrulingText(group, to, bar)}`
    : null;
}

type Candidacy = {
  readonly candidate: ReplicaId;
  readonly incarnation: Incarnation;
  readonly recordId: string;
};

/**
 * The settings that a candidate gets at its promotion: the group's memory limit, and any that it missed in a `group
 * align`. A group's first master gets none, and neither does a master that stays in its role.
 */
export function inheritanceFor(
  group: BrokerGroup,
  { candidate, incarnation }: Candidacy,
): { readonly inheritance?: Inheritance } {
  const replica = findReplica(group, candidate);
  const last = group.reigns.at(-1);
  if (group.kind !== 'redis' || replica === null || last === undefined || last.incarnation === incarnation)
    return {};
  return {
    inheritance: { missed: missedSettings(replica, incarnation), memoryLimit: group.memoryLimit ?? null },
  };
}

/** Writes into the failover's record which settings its candidate was given. */
export function noteInherited(
  context: Context,
  { candidate, recordId }: Candidacy,
  inherited: SettingValues | undefined,
  now: Instant,
): void {
  if (inherited === undefined) return;
  const detail = `${candidate} got ${settingsText(inherited)} in memory before its promotion`;
  addStep(
    context,
    findRecord(context.state(), recordId),
    { step: 'aligned', detail, measuredLossBytes: null },
    now,
  );
}
