/** Reads the fields of an alert, for the command line and the console. This file loads no schema. */
import { groupBy } from '../core/primitives/lists.ts';
import type { AlertAnswer } from './alerts.ts';

/**
 * Names the server, topic, consumer group or application that an alert is about, such as `topic orders`. Empty for an
 * alert about a whole group or a node.
 */
export function subjectDetail(alert: AlertAnswer): string {
  const { server, topic, consumerGroup, application = alert.application } = alert.subject;
  const parts = { server, topic, 'consumer group': consumerGroup, application };
  return Object.entries(parts)
    .flatMap(([kind, name]) => (name === undefined ? [] : `${kind} ${name}`))
    .join(', ');
}

export type NestedAlert = { readonly alert: AlertAnswer; readonly consequences: readonly AlertAnswer[] };

/** Puts each alert beneath its cause, and keeps the order otherwise. An alert whose cause is not listed stands alone. */
export function nestByCause(alerts: readonly AlertAnswer[]): NestedAlert[] {
  const ids = new Set(alerts.map(({ id }) => id));
  const byCause = groupBy(alerts, ({ causedBy }) =>
    causedBy !== undefined && ids.has(causedBy) ? causedBy : null,
  );
  return (byCause.get(null) ?? []).map((alert) => ({
    alert,
    consequences: byCause.get(alert.id) ?? [],
  }));
}
