/** What a plan says about the handled messages that `retention.keepAcknowledged` promises to keep. */
import { KINDS } from '../../core/primitives/broker-kinds.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { keyParts } from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { sum } from '../../core/primitives/lists.ts';
import { exactDuration } from '../../core/primitives/quantities.ts';
import { countsOn } from '../../core/primitives/queue-counts.ts';
import type { MetadataState, Topic } from '../../core/state/state.ts';
import { retentionOf } from '../../core/state/tier/topics.ts';
import type { HttpListenerPorts } from '../endpoint.ts';
import { unlessLate } from './brokers-wait.ts';
import { externalOf } from './remarks.ts';

/** The queues of one broker group from the number `first` on. */
type OldQueues = { readonly group: string; readonly first: number };

/** Returns null if a master has not said how long its queues are. */
async function countMessages(
  { governance }: HttpListenerPorts,
  { cluster, name }: Topic,
  old: readonly OldQueues[],
): Promise<number | null> {
  const page = await unlessLate(governance.backlogs({ cluster, topic: name }));
  if (!page?.ok) return null;
  let count = 0;
  for (const { group, first } of old) {
    const lengths = page.value.backlogs.find((row) => row.group === group)?.queueLengths;
    if (lengths === undefined) return null;
    count += sum(lengths.slice(first));
  }
  return count;
}

/** Warns of the messages that a change deletes from Streams before their time. */
export async function deletionWarnings(
  ports: HttpListenerPorts,
  topic: Topic,
  to: Topic['queues'],
): Promise<string[]> {
  const from = topic.change?.from ?? topic.queues;
  const { keepAcknowledgedMs } = retentionOf(topic);
  const old = from.flatMap(({ group, readQueues }): OldQueues[] => {
    const first = countsOn(to, group).readQueues;
    return first < readQueues && ports.nodeApi.state().groups.has(group)
      ? [{ group: keyParts(group).group, first }]
      : [];
  });
  if (old.length === 0 || keepAcknowledgedMs === 0) return [];
  const count = await countMessages(ports, topic, old);
  if (count === 0) return [];
  const messages = count === null ? 'messages' : counted(count, 'message');
  const keep =
    keepAcknowledgedMs === LIMITS.longestRetentionMs ? 'forever' : exactDuration(keepAcknowledgedMs);
  const uncounted = count === null ? ' They could not be counted.' : '';
  return [
    `This change deletes the ${messages} in the old queues once every consumer group has handled them, although retention.keepAcknowledged is ${keep}. No search or rewind reaches them afterwards.${uncounted}`,
  ];
}

/** Warns of a `keepAcknowledged` on a topic whose brokers have their own retention. */
export function unusedRetentionWarnings(
  state: MetadataState,
  { name, queues, retention }: Pick<Topic, 'queues' | 'retention'> & { readonly name: string },
): string[] {
  const external = externalOf(state, queues);
  if (external === undefined || retention?.keepAcknowledgedMs === undefined) return [];
  return [
    `retention.keepAcknowledged of topic ${name} has no effect on ${keyParts(external.key).group}. ${KINDS[external.kind].retentionText}`,
  ];
}
