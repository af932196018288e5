/** One step of a master's reconciliation: it reads back the topics that the earlier steps have closed or opened. */
import { accepted, type Result } from '../../../core/primitives/refusal.ts';
import { PERMISSION_BITS } from '../../../core/state/rocketmq/broker-set-state.ts';
import type { AdminConnection } from '../../../rocketmq/client/admin-connection.ts';
import type { ListedTopicConfig } from '../../../rocketmq/wire/messages/admin.ts';
import type { Reconciled } from '../../topics/samples.ts';
import type { SdkTopic } from '../../topics/sdk-topics.ts';
import type { SetTask } from '../../topics/tasks.ts';
import { readTopics } from './requests.ts';

type Inputs = {
  readonly task: SetTask;
  readonly sdkTopics: readonly SdkTopic[];
  /** The master's topics before the reconciliation changed any. */
  readonly held: ReadonlyMap<string, ListedTopicConfig>;
  readonly before: Reconciled | null;
  readonly wallMs: number;
};

type ReadBack = {
  readonly closedTopics: Reconciled['closedTopics'];
  readonly refusals: Reconciled['refusals'];
};

export const isOpen = ({ perm }: ListedTopicConfig): boolean => (perm & PERMISSION_BITS.write) !== 0;

export const notKeptText = (topic: string, config: ListedTopicConfig): string =>
  `Topic ${topic} is still ${isOpen(config) ? 'open' : 'closed'} to writes, although the broker has accepted the change. Look for another tool that manages the topic.`;

/** Whether each topic should be open. Of the SDK's topics it has only the closed ones; `side.ts` reads their opening back. */
function wishesOf({ task, sdkTopics }: Inputs): Map<string, boolean> {
  const wishes = new Map<string, boolean>();
  for (const { topic, sets, hosted } of sdkTopics)
    if (hosted?.isWritable === false && sets.includes(task.set)) wishes.set(topic, false);
  for (const { name, permission } of task.declaredTopics) wishes.set(name, permission !== 'read');
  return wishes;
}

export async function readPermissionsBack(
  master: AdminConnection,
  inputs: Inputs,
): Promise<Result<ReadBack>> {
  const { held, before, wallMs } = inputs;
  const wishes = [...wishesOf(inputs)];
  const differingIn = (topics: Inputs['held']) =>
    new Map(
      wishes.flatMap(([topic, shouldBeOpen]) => {
        const config = topics.get(topic);
        return config === undefined || isOpen(config) === shouldBeOpen ? [] : [[topic, config] as const];
      }),
    );
  const changed = differingIn(held);
  const after = changed.size === 0 ? accepted(held) : await readTopics(master);
  if (!after.ok) return after;
  const notKept = differingIn(after.value);
  const earlier = new Map(before?.closedTopics.map((one) => [one.topic, one]));
  const closedTopics = wishes.flatMap(([topic, shouldBeOpen]) => {
    if (shouldBeOpen || notKept.has(topic)) return [];
    const known = earlier.get(topic);
    return known !== undefined && changed.has(topic)
      ? { topic, reopenedWallMs: wallMs }
      : (known ?? { topic });
  });
  const refusals = [...notKept].map(([name, config]) => ({ name, message: notKeptText(name, config) }));
  return accepted({ closedTopics, refusals });
}
