/** Finds the settings and topics of a running broker that the plug-in would refuse, and words the alert about them. */

import type { AlertFinding } from '../../core/alerts/board.ts';
import { aboutBrokerSet } from '../../core/alerts/subject.ts';
import { itemsOf, namesPlugIn } from '../../core/broker-config/advised.ts';
import { NEEDED_DEFAULTS, TIERED_STORE, unprotectedKindOf } from '../../core/broker-config/unprotected.ts';
import { brokersText } from '../../core/primitives/figure-text.ts';
import { groupKey } from '../../core/primitives/identifiers.ts';
import { firstNames } from '../../core/primitives/lists.ts';
import type { ListedTopicConfig } from '../../rocketmq/wire/messages/admin.ts';
import type { SetToCompare, Unprotected } from './compare-brokers.ts';

const SHOWN = { settings: 5, topics: 5 } as const;

/** A broker without the plug-in protects nothing anyway, so nothing is found for it. */
export function unprotectedAt(
  settings: ReadonlyMap<string, string>,
  topics: ReadonlyMap<string, Pick<ListedTopicConfig, 'attributes'>>,
): Unprotected {
  const plugIns = settings.get('messageStorePlugIn') ?? '';
  if (!namesPlugIn(plugIns)) return { settings: [], topics: [] };
  const changed = NEEDED_DEFAULTS.filter(
    ({ name, value }) => settings.has(name) && settings.get(name) !== String(value),
  );
  const tiered = itemsOf(plugIns, ',').includes(TIERED_STORE) ? ['tiered storage'] : [];
  return {
    settings: [...changed.map(({ name }) => name), ...tiered],
    topics: [...topics].flatMap(([name, { attributes }]) => {
      const kind = unprotectedKindOf(attributes ?? {});
      return kind === undefined ? [] : `${name} (${kind})`;
    }),
  };
}

const namesText = (lists: readonly (readonly string[])[], most: number): string =>
  firstNames([...new Set(lists.flat())].sort(), most);

/** `found` has the last reading of each broker, by its id. */
export function unprotectedAlert(
  { cluster, name }: Pick<SetToCompare, 'cluster' | 'name'>,
  found: ReadonlyMap<number, Unprotected>,
): AlertFinding | null {
  const ids = [...found].flatMap(([id, { settings }]) => (settings.length > 0 ? id : []));
  const settings = namesText(
    [...found.values()].map((one) => one.settings),
    SHOWN.settings,
  );
  const topics = namesText(
    [...found.values()].map((one) => one.topics),
    SHOWN.topics,
  );
  const sentences: string[] = [];
  if (settings !== '')
    sentences.push(
      `Broker set ${name} has settings on ${brokersText(ids)} under which the plug-in cannot protect messages: ${settings}.`,
      "The current jar does not start with them. 'pollux doctor' says how to leave each without a loss.",
    );
  if (topics !== '')
    sentences.push(
      `Broker set ${name} has topics whose messages a failover can lose: ${topics}.`,
      'Move their producers to ordinary topics with other names, let their consumers catch up, and then delete them.',
    );
  if (sentences.length === 0) return null;
  const subject = aboutBrokerSet(groupKey(cluster, name));
  return { name: 'brokerUnprotected', subject, message: sentences.join(' ') };
}
