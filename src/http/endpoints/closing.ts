/**
 * Checks how closing a Kafka topic for writes would affect its producers. The check runs before a write stop
 * or a move of the topic is committed.
 */
import { KINDS } from '../../core/primitives/broker-kinds.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { Command } from '../../core/state/command.ts';
import { findTopic, topicKey } from '../../core/state/queries.ts';
import type { Topic } from '../../core/state/state.ts';
import { isRecount } from '../../core/state/tier/topic-changes.ts';
import { kindOfGroup } from '../../core/state/topic-view.ts';
import type { ClosingPurpose } from '../../governance/topics/sides.ts';
import type { HttpListenerPorts } from '../endpoint.ts';

/**
 * Returns the warnings about closing these queues for writes, or a refusal if something prevents closing
 * them.
 */
export async function checkClosing(
  { nodeApi, governance }: HttpListenerPorts,
  { cluster, name, queues }: Pick<Topic, 'cluster' | 'name' | 'queues'>,
  purpose: ClosingPurpose,
): Promise<Result<readonly string[]>> {
  const groups = queues
    .map(({ group }) => group)
    .filter((group) => KINDS[kindOfGroup(nodeApi.state(), group)].closingCanHarm);
  if (groups.length === 0) return accepted([]);
  const asked = await governance.view('closingPlan', { key: topicKey(cluster, name), groups, purpose });
  const plan = asked.ok ? asked.value : asked;
  // If the check fails, only warn, because it must be possible to move a topic off a cluster that is down.
  // The worker checks again before it closes the topic.
  if (!plan.ok)
    return accepted([
      `pollux cannot tell whether ${name} can be closed with an ACL. Otherwise it waits until the topic has no transactional producer, and uses a size limit, which can harm older Java producers. ${plan.refusal.message}`,
    ]);
  const { obstacle, warnings } = plan.value;
  return obstacle === null ? accepted(warnings) : refused('invalidRequest', obstacle);
}

/**
 * Runs `checkClosing` on the topic's old queues if the command begins a move. Any other command passes
 * without warnings.
 */
export async function checkClosingByMove(
  ports: HttpListenerPorts,
  command: Command,
): Promise<Result<readonly string[]>> {
  if (command.type !== 'queueChange.begin') return accepted([]);
  const state = ports.nodeApi.state();
  const topic = findTopic(state, command.cluster, command.name);
  if (topic === null || isRecount(state, topic, command.to)) return accepted([]);
  return checkClosing(ports, { ...topic, queues: topic.change?.from ?? topic.queues }, 'move');
}

/**
 * Runs `checkClosingByMove` for all commands of an apply. The checks run concurrently, so that an
 * unresponsive cluster costs only one timeout.
 */
export async function checkClosingByMoves(
  ports: HttpListenerPorts,
  commands: readonly Command[],
): Promise<Result<ReadonlyMap<Command, readonly string[]>>> {
  const results = await Promise.all(
    commands.map(async (command) => ({ command, checked: await checkClosingByMove(ports, command) })),
  );
  const warnings = new Map<Command, readonly string[]>();
  for (const { command, checked } of results) {
    if (!checked.ok) return checked;
    warnings.set(command, checked.value);
  }
  return accepted(warnings);
}
