/** Rewinds or skips a consumer group by committing its offsets. It reads every topic before it changes any. */
import { accepted, type Refusal, type Result, refused } from '../../../core/primitives/refusal.ts';
import type { TopicPlace } from '../../../core/state/topic-view.ts';
import { backlogOf, faultOf, faultText } from '../../topics/offsets.ts';
import {
  type QueueReposition,
  type Reposition,
  type Repositioned,
  refuseUnreadTopic,
} from '../../topics/reposition.ts';
import type { At, AtPlace } from './access.ts';
import { commitOffsets, coordinatorOf } from './client/coordinators.ts';
import { orThrow } from './client/kafka-client.ts';
import { readGroups } from './groups.ts';
import { openLog, readOrSkip } from './topic-log.ts';

type Planned = {
  readonly place: TopicPlace;
  readonly rows: QueueReposition[];
  readonly notes: string[];
  readonly commits: Map<number, number>;
};

async function plan(
  { client, place, facts }: AtPlace,
  { direction, consumerGroup, to, isPlan, isPrecheck }: Reposition,
): Promise<Result<Planned>> {
  const { topic, group } = place;
  const log = await openLog(client, topic);
  const oldests = await log.offsetsAt('earliest');
  const { members, committed: byTopic } = orThrow(
    (await readGroups(client, [consumerGroup])).get(consumerGroup),
  );
  const committed = byTopic.get(topic) ?? new Map<number, number>();
  if (committed.size === 0 && !facts.declaredGroups.includes(consumerGroup))
    return refuseUnreadTopic(consumerGroup, topic);
  const planned: Planned = { place, rows: [], notes: [], commits: new Map() };
  if (members[0] !== undefined) {
    const others = members.length > 1 ? ` and ${members.length - 1} more` : '';
    const obstacle = `Kafka moves the offsets of a consumer group only while it has no members, and ${consumerGroup} has ${members[0].name}${others}.`;
    if (!isPlan || isPrecheck)
      return refused(
        'invalidRequest',
        `${obstacle} Nothing was changed. Stop its consumers, and repeat the command. A pause is not enough.`,
      );
    planned.notes.push(
      `${obstacle} Stop its consumers before the ${direction}. The count goes by their last commit.`,
    );
  }
  const targets = await log.offsetsAt(to);
  for (const [queue, written] of (await log.offsetsAt('now')).entries()) {
    const oldest = oldests[queue] ?? 0;
    const target = targets[queue] ?? written;
    const offset = committed.get(queue) ?? null;
    const fault = faultOf({ oldest, written }, offset);
    // If the committed offset is beyond the end of the partition, a rewind counts all messages after the target as
    // delivered again, and a skip counts all messages before the target as skipped.
    const next = written - backlogOf({ oldest, written }, offset);
    const messages = Math.max(
      0,
      direction === 'skip' ? target - next : (fault?.kind === 'beyondEnd' ? written : next) - target,
    );
    const moves = messages > 0 || fault?.kind === 'beyondEnd';
    if (moves) planned.commits.set(queue, target);
    if (fault !== undefined)
      planned.notes.push(
        `The ${faultText(`queue ${queue} of ${topic}`, fault)}. ${moves ? `This ${direction} sets it to ${target}.` : 'Only a skip moves it forward.'}`,
      );
    const isStartRemoved = direction === 'rewind' && to !== 'now' && oldest > 0 && target === oldest;
    const first = isStartRemoved && oldest < written ? await readOrSkip(log, queue, oldest, 1) : null;
    planned.rows.push({
      topic,
      group,
      queue,
      messages,
      isLowerBound: false,
      isStartRemoved,
      oldestWallMs: first?.wallMs ?? null,
    });
  }
  return accepted(planned);
}

export async function reposition(
  at: At,
  places: readonly TopicPlace[],
  order: Reposition,
): Promise<Result<Repositioned>> {
  const plans: Planned[] = [];
  for (const place of places) {
    const planned = await at(place, (here) => plan(here, order));
    if (!planned.ok) return planned;
    plans.push(planned.value);
  }
  const problems: Refusal[] = [];
  for (const { place, commits } of plans) {
    if (order.isPlan || commits.size === 0) continue;
    const { consumerGroup: group } = order;
    // Kafka refuses the commit if a member has joined the group since the plan was made.
    const done = await at(place, async ({ client }) =>
      accepted(
        await commitOffsets(client, await coordinatorOf(client, group), { group }, place.topic, commits),
      ),
    );
    if (!done.ok) problems.push(done.refusal);
  }
  return accepted({
    queues: plans.flatMap(({ rows }) => rows),
    notes: [...new Set(plans.flatMap(({ notes }) => notes))],
    problems,
  });
}
