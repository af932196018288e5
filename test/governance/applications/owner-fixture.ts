/** Applications, their alerts and silences, for the tests of notifications. */
import { clusterName, consumerGroupName } from '../../../src/core/primitives/identifiers.ts';
import type { Application } from '../../../src/core/state/applications/application.ts';
import type { Silence } from '../../../src/core/state/applications/notifications.ts';
import { declared, type Ledger } from '../../core/state/ledger.ts';
import { alertOf } from '../../support/alerts.ts';

/** Each application owns the topic `NAME-events` and the consumer group `NAME-readers`. */
export function ledgerWith(webhooks: Readonly<Record<string, string | null>>): Ledger {
  const ledger = declared();
  for (const [name, webhook] of Object.entries(webhooks)) {
    const application: Application = {
      cluster: clusterName('main'),
      name: consumerGroupName(name),
      owner: `team-${name}`,
      class: 'S2',
      contact: '',
      businessLine: '',
      bounds: {},
      appliedWallMs: 1,
      ...(webhook && { webhook }),
      topics: [{ name: `${name}-events`, bounds: {} }],
      consumerGroups: [{ name: `${name}-readers`, bounds: {} }],
    };
    ledger.store.applications.set(`main/${name}`, application);
  }
  return ledger;
}

export const alertFor = (application: string, name: 'backlogTooLarge' | 'consumerGone', topic = 'orders') =>
  alertOf(
    name,
    { kind: 'application', application: `main/${application}`, topic, consumerGroup: 'readers' },
    'Why.',
  );

export const silenceOf = (changes: Partial<Silence> = {}): Silence => ({
  id: 's1',
  application: 'main/billing',
  reason: 'migration',
  by: 'ann',
  sinceWallMs: 0,
  untilWallMs: 60_000,
  ...changes,
});
