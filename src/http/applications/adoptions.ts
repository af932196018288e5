/**
 * Finds the topics and consumer groups that a plan would create, but that already exist on the brokers
 * without being in the tier's state.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { KINDS } from '../../core/primitives/broker-kinds.ts';
import { groupBy } from '../../core/primitives/lists.ts';
import type { Command } from '../../core/state/command.ts';
import type { MetadataState, Topic } from '../../core/state/state.ts';
import { placeOn, type TopicPlace } from '../../core/state/topic-view.ts';
import { BROKERS_WAIT_MS, unlessLate } from '../change-plans/brokers-wait.ts';
import type { HttpListenerPorts } from '../endpoint.ts';
import { findTakeovers, type Takeover, takeoverText } from './existing-names.ts';
import type { ApplicationPlan, ApplyStep } from './steps.ts';

const placesToAsk = (state: MetadataState, topic: Topic | undefined): TopicPlace[] =>
  topic?.queues
    .map(({ group }) => placeOn(state, topic, group))
    .filter(({ kind }) => KINDS[kind].hasUnregisteredTopics) ?? [];

async function existingTopics(
  { governance }: HttpListenerPorts,
  { state, steps }: ApplicationPlan,
): Promise<string[]> {
  const added = steps
    .flatMap(({ commands }) => commands)
    .flatMap((command) => (command.type === 'topic.add' ? command.topic : []));
  const places = added.flatMap((topic) => placesToAsk(state, topic));
  if (places.length === 0) return [];
  const answer = await governance.view('existingTopics', { places });
  return answer.ok && answer.value.ok ? answer.value.value : [];
}

/**
 * Returns the consumer groups that exist on the brokers. Listing them is expensive, so it is done only if a
 * new consumer group reads an existing topic on brokers that can hold unregistered topics.
 */
async function existingGroups(
  { governance }: HttpListenerPorts,
  { state, cluster, application }: ApplicationPlan,
  adoptedTopics: readonly string[],
): Promise<string[]> {
  const exists = (topic: string): boolean =>
    adoptedTopics.includes(topic) || placesToAsk(state, state.topics.get(`${cluster}/${topic}`)).length > 0;
  const mayAdopt = application.consumerGroups.some(
    ({ name, topics = [] }) => !state.consumerGroups.has(`${cluster}/${name}`) && topics.some(exists),
  );
  if (!mayAdopt) return [];
  const inventory = await governance.view('inventory', { cluster });
  return inventory.ok ? inventory.value.consumerGroups.map(({ name }) => name) : [];
}

/** The takeovers of which a plan warns. They are missing if the brokers do not answer in time. */
export async function knownTakeovers(
  ports: HttpListenerPorts,
  state: MetadataState,
  cluster: string,
  commands: readonly Command[],
): Promise<Takeover[]> {
  const found = await unlessLate(findTakeovers(ports, state, cluster, commands));
  return found?.ok ? found.value : [];
}

/** Adds each takeover's warning to the step of its consumer group, or else to that of the topic that moves. */
export function withTakeovers(steps: readonly ApplyStep[], takeovers: readonly Takeover[]): ApplyStep[] {
  const find = (kind: ApplyStep['change']['kind'], name: string) =>
    steps.find(({ change }) => change.kind === kind && change.name === name);
  const byStep = groupBy(
    takeovers,
    ({ group, topic }) => find('consumerGroup', group) ?? find('topic', topic),
  );
  return steps.map((step) => {
    const warnings = byStep.get(step)?.map((one) => `Warning: ${takeoverText(one)}`) ?? [];
    return { ...step, change: { ...step.change, notes: [...step.change.notes, ...warnings] } };
  });
}

/**
 * Changes a step's action from `create` to `adopt` if its topic or consumer group already exists on the
 * brokers. This affects only how the plan is shown. `consents.ts` decides who may adopt.
 */
export async function withAdoptions(ports: HttpListenerPorts, plan: ApplicationPlan): Promise<ApplyStep[]> {
  const answered = new AbortController();
  const timedOut = sleep<string[]>(BROKERS_WAIT_MS, [], { signal: answered.signal });
  const topics = await Promise.race([existingTopics(ports, plan), timedOut]);
  const groups = await Promise.race([existingGroups(ports, plan, topics), timedOut]);
  answered.abort();
  return plan.steps.map((step) => {
    const { kind, name, action } = step.change;
    const exists =
      (kind === 'topic' && topics.includes(name)) || (kind === 'consumerGroup' && groups.includes(name));
    return action === 'create' && exists ? { ...step, change: { ...step.change, action: 'adopt' } } : step;
  });
}
