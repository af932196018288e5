/**
 * The wording of alerts about a suspect master. An alert never calls a server dead if it answers, and never advises
 * starting a server that is running.
 */

import { isLockedOut, wasNotAsked } from '../../../detection/evidence.ts';
import type { Context } from '../../../leader/context.ts';
import { must } from '../../../primitives/assert.ts';
import { commandFor } from '../../../primitives/command-line.ts';
import type { ReplicaId } from '../../../primitives/identifiers.ts';
import type { Instant } from '../../../primitives/instant.ts';
import { masterOf } from '../../../state/queries.ts';
import type { BrokerGroup } from '../../../state/state.ts';
import { feedsSlave } from './progress.ts';

/** Whether the server answers probes, but only with an error or a refused login. */
export function answersWithError(context: Context, { key }: BrokerGroup, replica: ReplicaId): boolean {
  const outcome = context.evidenceStore.of({ group: key, replica })?.newest.outcome;
  return outcome !== undefined && (outcome.kind === 'answeredError' || isLockedOut(outcome));
}

/** The opening words of an alert about a master whose failure a quorum has confirmed. */
export function masterFate(context: Context, group: BrokerGroup): string {
  const { id } = must(masterOf(group), 'an active group has a master');
  if (answersWithError(context, group, id)) return `Master ${id} answers only with an error`;
  const outcome = context.evidenceStore.of({ group: group.key, replica: id })?.newest.outcome;
  if (outcome?.kind !== 'answered') return `Master ${id} is dead`;
  const isSameProcess = outcome.report.incarnation === group.reigns.at(-1)?.incarnation;
  return `Master ${id} ${isSameProcess ? 'cannot serve' : 'was restarted'}`;
}

export function heldAdvice(context: Context, group: BrokerGroup, now: Instant): string {
  const master = must(masterOf(group), 'an active group has a master');
  const { id, endpoints } = master;
  const move = group.watchOnly
    ? 'leave the failover to the Sentinels or scripts that control the group'
    : `move the master, which is refused if writes could be lost: ${commandFor(group, 'group failover')}`;
  const report = context.freshReport(group, id, now);
  if (report !== null && report.incarnation !== group.reigns.at(-1)?.incarnation)
    return `The master was restarted. Check with 'pollux status' that all nodes are up, or ${move}`;
  if (report?.role === 'slave')
    return `Stop what controls it, such as a Sentinel, a script or another tier. Then ${move}`;
  if (answersWithError(context, group, id)) return `It runs: see its log. If the error persists, ${move}`;
  const outcome = context.evidenceStore.of({ group: group.key, replica: id })?.newest.outcome;
  if (wasNotAsked(outcome))
    return `It may be healthy: do not restart it. The leader cannot probe it: ${outcome.obstacle.detail}`;
  return report !== null || feedsSlave(context, group, master, now)
    ? `The master seems to run: do not restart it. Check the network from the nodes to ${endpoints.client}. If its clients fail too, ${move}`
    : `Check its process, its host and the network to ${endpoints.client}. If it is gone, ${move}`;
}
