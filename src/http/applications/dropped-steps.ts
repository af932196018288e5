/**
 * Plans what happens to the topics and consumer groups that an application owns, but that its file no longer
 * lists.
 */
import type { ApplicationChange, ApplicationRequest } from '../../contract/applications.ts';
import { consumerGroupName, topicName } from '../../core/primitives/identifiers.ts';
import { groupsOf } from '../../core/primitives/queue-counts.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { ApplyCommand } from '../../core/state/applications/transaction.ts';
import { findConsumerGroup } from '../../core/state/queries.ts';
import { brokerSetsOf, checkRemoval } from '../endpoints/rocketmq-groups.ts';
import { heldTopic } from './declarations.ts';
import { type ApplyStep, differences, located, type Planning } from './steps.ts';

type Dropped = Pick<ApplicationChange, 'kind' | 'name'>;

/**
 * Returns the step that removes a topic or a consumer group, or null if that topic or group does not exist.
 */
function removalOf({ state, cluster, author }: Planning, { kind, name }: Dropped): ApplyStep | null {
  const step = (command: ApplyCommand, note: string, sets: readonly string[] = []): ApplyStep => ({
    change: { kind, name, action: 'remove', fields: [], notes: [note] },
    commands: [command],
    sets,
  });
  if (kind === 'consumerGroup') {
    const group = findConsumerGroup(state, cluster, consumerGroupName(name));
    const note = 'Its positions stay on the brokers.';
    return group && step({ type: 'consumerGroup.remove', cluster, name: group.name, ...author }, note);
  }
  const topic = heldTopic(state, cluster, brokerSetsOf(state, cluster), name);
  if (topic === null) return null;
  return {
    topic: step(
      { type: 'topic.remove', cluster, name: topicName(name) },
      'Its messages stay on the brokers, but no consumer gets the unread ones.',
    ),
    rocketmqTopic: step(
      { type: 'rocketmqTopic.remove', name, ...author },
      'The brokers delete its messages.',
      groupsOf(topic.layout),
    ),
  }[topic.record];
}

/**
 * Updates the owner of a topic or consumer group that the file no longer lists. It still belongs to the
 * application, so its owner changes when the application passes to another team.
 */
function ownerSteps({ state, cluster, owner, author }: Planning, { kind, name }: Dropped): ApplyStep[] {
  const stepsFrom = (former: string, command: ApplyCommand): ApplyStep[] => {
    const fields = differences({ owner: former }, { owner });
    return fields.length === 0
      ? []
      : [{ change: { kind, name, action: 'update', fields, notes: [] }, commands: [command], sets: [] }];
  };
  if (kind === 'consumerGroup') {
    const group = findConsumerGroup(state, cluster, consumerGroupName(name));
    return group === null
      ? []
      : stepsFrom(group.owner, { type: 'consumerGroup.set', cluster, name: group.name, owner, ...author });
  }
  const topic = heldTopic(state, cluster, brokerSetsOf(state, cluster), name);
  if (topic === null) return [];
  return stepsFrom(
    topic.owner,
    topic.record === 'topic'
      ? { type: 'topic.set', cluster, name: topicName(name), owner, ...author }
      : { type: 'rocketmqTopic.set', name, owner, ...author },
  );
}

/** Consumer groups come first, so that none is left reading a removed topic if the apply fails halfway. */
const LISTS = [
  ['consumerGroups', 'consumerGroup', 'Consumer group'],
  ['topics', 'topic', 'Topic'],
] as const;

/**
 * Plans each topic and consumer group that the file no longer lists. It is removed if `remove` names it, and
 * kept otherwise. It is not an error if `remove` names one that is already gone.
 */
export function droppedSteps(
  planning: Planning,
  { application, remove }: ApplicationRequest,
): Result<ApplyStep[]> {
  const steps: ApplyStep[] = [];
  for (const [list, kind, noun] of LISTS) {
    const isDeclared = (name: string): boolean => application[list].some((one) => one.name === name);
    const owned = planning.former?.[list].map(({ name }) => name) ?? [];
    for (const [position, name] of remove[list].entries()) {
      const field = `remove.${list}.${position}`;
      if (isDeclared(name))
        return refused(
          'invalidRequest',
          `${noun} ${name} is still declared; take it out of the file first.`,
          { field },
        );
      if (!owned.includes(name) && removalOf(planning, { kind, name }) !== null)
        return refused('invalidRequest', `${noun} ${name} does not belong to ${application.name}.`, {
          field,
        });
      const checked = kind === 'topic' ? null : checkRemoval(planning.state, planning.cluster, name);
      if (checked?.ok === false) return located(checked, field);
    }
    for (const name of owned.filter((one) => !isDeclared(one))) {
      const removal = removalOf(planning, { kind, name });
      if (removal === null) continue;
      const kept: ApplyStep = {
        change: { ...removal.change, action: 'keep', notes: [] },
        commands: [],
        sets: [],
      };
      if (remove[list].includes(name)) steps.push(removal);
      else steps.push(kept, ...ownerSteps(planning, { kind, name }));
    }
  }
  return accepted(steps);
}
