/** Appends archived messages to their keys' queues, as entries that only one consumer group gets. */
import { isUtf8 } from 'node:buffer';
import { groupBy } from '../../../../core/primitives/lists.ts';
import { accepted, type Result, refused } from '../../../../core/primitives/refusal.ts';
import { ONLY_FOR_FIELD } from '../../../../core/streams/keys.ts';
import type { BrokerHost } from '../../host.ts';
import type { Subscription } from '../../port.ts';
import type { Replay } from '../../send-and-tail.ts';
import { chooseQueue } from '../client/queue-choice.ts';
import { entryFields } from '../client/write-command.ts';
import type { StreamSearch } from './search.ts';
import { appendEntries, type NewEntry } from './send.ts';

export async function replay(
  host: BrokerHost,
  search: Pick<StreamSearch, 'checkReader'>,
  { places: [place], topic, consumerGroup }: Subscription,
  { messages, by }: Replay,
): Promise<Result<number[]>> {
  if (place === undefined) return refused('unknownTopic', `Topic ${topic} has no queues.`);
  const isReader = await search.checkReader(place, consumerGroup);
  if (!isReader.ok) return isReader;
  const route = await host.node.topicRoute(place);
  if (!route.ok) return route;
  const entries: (NewEntry & { readonly group: string; readonly index: number })[] = [];
  for (const [turn, message] of messages.entries()) {
    const choice = chooseQueue({ key: message.key, turn, route: route.value, avoided: new Set() });
    if (!choice.ok) return choice;
    const hasHexBody = !isUtf8(message.body);
    const body = message.body.toString(hasHexBody ? 'hex' : 'utf8');
    const fields = [
      ONLY_FOR_FIELD,
      consumerGroup,
      ...entryFields(message.id, message.bornWallMs, body, message),
    ];
    entries.push({
      index: turn,
      group: choice.value.group.group,
      queue: choice.value.queue,
      fields,
      hasHexBody,
    });
  }
  const stored: number[] = [];
  for (const [group, ofGroup] of groupBy(entries, (entry) => entry.group)) {
    const appended = await appendEntries(host, { ...place, group }, route.value, { entries: ofGroup, by });
    if (!appended.ok) return stored.length === 0 ? appended : accepted(stored);
    stored.push(...ofGroup.map(({ index }) => index));
  }
  return accepted(stored);
}
