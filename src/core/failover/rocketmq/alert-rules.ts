/** Turns a list of rules about one broker set into the alerts of all sets. */

import { type AlertFinding, isNamed, type SubjectOf } from '../../alerts/board.ts';
import type { AlertName } from '../../alerts/catalogue.ts';
import { aboutBrokerSet } from '../../alerts/subject.ts';
import type { Instant } from '../../primitives/instant.ts';
import type { BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import type { SetContext } from './set-context.ts';

/** The names that the catalogue allows for an alert about a broker set. */
type SetAlertName = {
  [Name in AlertName]: 'brokerSet' extends SubjectOf<Name>['kind'] ? Name : never;
}[AlertName];

export type AlertRule = {
  readonly name: SetAlertName;
  /** The alert's message, or null while all is well. */
  readonly messageOf: (sets: SetContext, set: BrokerSet, now: Instant) => string | null;
};

/** Raises what `rules` find in the `judged` sets, and clears every other alert of those rules. */
export function applyAlertRules(
  sets: SetContext,
  rules: readonly AlertRule[],
  judged: Iterable<BrokerSet>,
  now: Instant,
): void {
  const findings: AlertFinding[] = [];
  for (const set of judged) {
    for (const { name, messageOf } of rules) {
      const message = messageOf(sets, set, now);
      // The compiler cannot match a union of this many names against the catalogue; `SetAlertName` has done that.
      if (message !== null)
        findings.push({ name, subject: aboutBrokerSet(set.key), message } as AlertFinding);
    }
  }
  const names = rules.map(({ name }) => name);
  sets.context.alerts.setAll((alert) => isNamed(alert, ...names), findings, now);
}
