/**
 * Alerts about what is missing from a broker set's routes: topics that could not be registered, and a master that
 * refuses writes. Both are derived from the replicated state.
 */

import { type AlertFinding, isNamed } from '../../alerts/board.ts';
import { aboutBrokerSet } from '../../alerts/subject.ts';
import type { Context } from '../../leader/context.ts';
import { DISK_FULL } from '../../primitives/broker-fault.ts';
import { groupKey } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { visibleText } from '../../primitives/visible-text.ts';
import { writeRefusalOf } from '../../state/rocketmq/acknowledgements.ts';
import { isBeingMoved, masterBrokerOf } from '../../state/rocketmq/broker-set-queries.ts';
import type {
  Broker,
  BrokerSet,
  LeftOut,
  LeftOutTopic,
  NamedSet,
} from '../../state/rocketmq/broker-set-state.ts';
import { predictWrites } from '../../state/rocketmq/predictions.ts';
import type { MetadataState } from '../../state/state.ts';
import { heardFaultOf } from './objections.ts';
import type { SetContext } from './set-context.ts';

const REASONS: Readonly<Record<LeftOutTopic['why'], string>> = {
  name: `a name has 1 to ${LIMITS.rocketmqTopicCharacters} characters`,
  settings: 'its settings cannot be read, as with a negative number of queues',
  staticQueues: `a static topic has at most ${LIMITS.staticQueuesPerTopic} queues on one set, and no negative numbers`,
  noRoom: 'pollux has no room for more topics',
};

function leftOutMessage({ name }: NamedSet, { count, named }: LeftOut): string {
  const list = named.map(({ topic, why }) => `${visibleText(JSON.stringify(topic))} (${REASONS[why]})`);
  const more = count > named.length ? `, and at least ${count - named.length} more` : '';
  const remedy = named.some(({ why }) => why === 'noRoom')
    ? 'Delete topics that are not used with mqadmin deleteTopic'
    : 'Correct them with mqadmin updateTopic, or delete them with mqadmin deleteTopic';
  return (
    `Broker set ${name} registers topics that are left out of the routes: ${list.join(', ')}${more}. ` +
    `All its other topics are served. ${remedy}; the broker's next registration is checked again.`
  );
}

function findingsOf(set: NamedSet): AlertFinding[] {
  if (set.leftOut === undefined) return [];
  const subject = aboutBrokerSet(groupKey(set.cluster, set.name));
  return [{ name: 'topicsLeftOut', subject, message: leftOutMessage(set, set.leftOut) }];
}

/** Why the master refuses writes with the present sync state set, and what helps. */
export function refusalText(set: BrokerSet, master: Broker): string {
  const { detail, command } = predictWrites(set, master, set.syncStateSet);
  const lastResort = command === null ? '' : ` If writes cannot wait, accept fewer copies with ${command}.`;
  return `${detail}. Start the missing slaves, or read in their logs why they do not follow the master.${lastResort}`;
}

/**
 * The alert for a master that refuses writes because slaves are missing. It is not raised during a drill:
 * every election leaves the master alone in sync for some seconds, which the drill reports itself.
 */
function refusalFindings(state: MetadataState, set: BrokerSet): AlertFinding[] {
  const name = writeRefusalOf(set);
  const master = masterBrokerOf(set);
  if (name === null || master === null || isBeingMoved(state, set)) return [];
  const message = `Master ${master.id} of broker set ${set.name} refuses writes: ${refusalText(set, master)}`;
  return [{ name, subject: aboutBrokerSet(set.key), message }];
}

/** Raises and clears the alerts of this file. Called on the leader only. */
export function setRouteAlerts(context: Context, now: Instant): void {
  const state = context.state();
  const findings = [
    ...[...state.namedSets.values()].flatMap(findingsOf),
    ...[...state.brokerSets.values()].flatMap((set) => refusalFindings(state, set)),
  ];
  context.alerts.setAll(
    (alert) => isNamed(alert, 'topicsLeftOut', 'tooFewInSync', 'noRemoteMember'),
    findings,
    now,
  );
}

/** Whether the master waits for a lost slave, has a full disk, or refuses the nodes' probe messages. */
function takesNoWrites(sets: SetContext, set: BrokerSet): boolean {
  const master = masterBrokerOf(set);
  if (master !== null && heardFaultOf(sets, set, master)?.kind === DISK_FULL) return true;
  const { alerts } = sets.context;
  return (['shortage', 'masterRefuses'] as const).some(
    (name) => alerts.find(name, aboutBrokerSet(set.key)) !== null,
  );
}

/** Commits which sets take no writes. Only the leader knows that, but every node needs it for its routes. */
export function noteBlockedSets(sets: SetContext): void {
  const { context } = sets;
  for (const set of context.state().brokerSets.values()) {
    const { name, isBlocked = false } = set;
    if (isBlocked === takesNoWrites(sets, set)) continue;
    const command = { type: 'brokerSet.noteWrites', name, isBlocked: isBlocked ? null : true } as const;
    context.emit({ kind: 'propose', command, requester: null });
  }
}
