/**
 * The warning about a broker set whose write permission an operator has wiped. That is how planned work on a whole set begins,
 * so the warning also takes the place of the pages for such a set's missing master.
 */

import { type AlertFinding, isNamed } from '../../alerts/board.ts';
import { aboutBrokerSet } from '../../alerts/subject.ts';
import { shellWord } from '../../primitives/command-line.ts';
import { type GroupKey, type GroupName, groupKey } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import { awaitedText } from './masterless-text.ts';
import type { SetContext } from './set-context.ts';

/**
 * The state keeps the wiped permission only while some broker of the set is registered. The raised warning outlasts the last
 * registration and a change of leader, and so stands for that permission until a broker registers again.
 */
export function isClosedSet({ context }: SetContext, key: GroupKey, name: GroupName): boolean {
  const named = context.state().namedSets.get(name);
  if (named !== undefined) return named.writePermission === 'wiped';
  return context.alerts.find('writePermissionWiped', aboutBrokerSet(key)) !== null;
}

function messageOf(sets: SetContext, name: GroupName): string {
  const { brokerSets, namedSets } = sets.context.state();
  const set = brokerSets.get(name);
  const wiped = `An operator has wiped the write permission of broker set ${name}, so producers do not send to it.`;
  const restore = `New topics and failovers do not change that. Restore the permission with mqadmin addWritePerm -b ${shellWord(name)}.`;
  if (set?.master !== null && namedSets.get(name)?.addresses.has(0) === true) return `${wiped} ${restore}`;
  const unpaged =
    'Its master is down too, so consumers get none of its messages. That counts as planned work, and pages nobody.';
  return `${wiped} ${unpaged} ${set?.master === null ? awaitedText(sets, set).trimEnd() : 'Start its brokers.'}`;
}

/** Raises and clears `writePermissionWiped`. Called on the leader only. */
export function setClosureAlerts(sets: SetContext, now: Instant): void {
  const { brokerSets, namedSets } = sets.context.state();
  const unregistered = [...brokerSets.values()].filter(({ name }) => !namedSets.has(name));
  const findings = [...namedSets.values(), ...unregistered].flatMap(({ cluster, name }): AlertFinding[] => {
    const key = groupKey(cluster, name);
    if (!isClosedSet(sets, key, name)) return [];
    return [{ name: 'writePermissionWiped', subject: aboutBrokerSet(key), message: messageOf(sets, name) }];
  });
  sets.context.alerts.setAll((alert) => isNamed(alert, 'writePermissionWiped'), findings, now);
}
