/** At the leader, keeps the topics that the SDK reaches on Kafka and RocketMQ as they are declared. Every step is idempotent. */

import pLimit from 'p-limit';
import type { GroupKey } from '../../core/primitives/identifiers.ts';
import { keyParts } from '../../core/primitives/identifiers.ts';
import { isSameLayout } from '../../core/primitives/queue-counts.ts';
import type { Result } from '../../core/primitives/refusal.ts';
import { accepted, refused } from '../../core/primitives/refusal.ts';
import { containBug } from '../brokers/contain-bug.ts';
import type { BrokerOf } from '../brokers/kinds.ts';
import { EXTERNAL_LIMITS } from '../brokers/port.ts';
import { askForEach } from '../brokers/rocketmq/requests.ts';
import type { WritableOutcome } from '../topics/closings.ts';
import type { Side } from '../topics/sides.ts';
import { closingPlan } from './closing-plan.ts';
import type { Feature, FeaturePorts } from './feature.ts';
import type { ProvisioningViews } from './governance-port.ts';
import type { RemoteNode } from './job-ports.ts';
import type { ProvisionedTopic, ProvisionTask } from './node-side/provisioning.ts';
import type { Readings } from './sampling/readings.ts';

/**
 * Opens or closes the topic according to the current state, which is read again here. Provisioning can wait many
 * seconds for a slave, and must not undo a write stop or a move that has begun meanwhile.
 */
async function setAsDeclaredNow(node: RemoteNode, brokerOf: BrokerOf, side: Side): Promise<Result<unknown>> {
  const task = await node.provisionTask(`${side.cluster}/${side.topic}`, []);
  if (!task.ok) return task;
  const { sides, isWritable } = task.value;
  const { change, queues, topic } = side;
  if (sides[0]?.change?.sinceIndex !== change?.sinceIndex || isWritable === null)
    return refused('stale', `The queues of ${topic} have begun to change.`);
  const set = await brokerOf(side.kind).setWritable(side, isWritable);
  // A move must not send producers to a side that refuses them. Elsewhere that is no failure, because consumers can read.
  const isMoveTarget = change?.phase === 'preparing' && isSameLayout(queues, change.to);
  return set.ok && isMoveTarget && set.value.stillClosed !== undefined
    ? refused('brokerRefused', set.value.stillClosed)
    : set;
}

/** Provisions each side of the topic as declared, and only then tells the consumer groups that they may read. */
export async function provisionSides(
  node: RemoteNode,
  brokerOf: BrokerOf,
  { sides, isWritable, whenReady }: ProvisionTask,
): Promise<Result<unknown>> {
  for (const side of sides) {
    const made = await brokerOf(side.kind).provision(side);
    // Set the permission even if provisioning has failed. A topic must not stay closed only because, for example, a
    // dead-letter topic cannot be created.
    const set = isWritable === null ? made : await setAsDeclaredNow(node, brokerOf, side);
    if (!made.ok) return made;
    if (!set.ok) return set;
  }
  for (const command of whenReady) {
    const committed = await node.propose(command);
    if (!committed.ok) return committed;
  }
  return accepted(null);
}

async function needsNothing(brokerOf: BrokerOf, { sides, whenReady }: ProvisionTask): Promise<boolean> {
  const kept = await Promise.all(sides.map((side) => brokerOf(side.kind).isKept?.(side) ?? false));
  return whenReady.length === 0 && kept.every(Boolean);
}

type Run = { planned: ProvisionedTopic; dueMs: number; isBusy: boolean; problem: string | null };

export class Provisioning implements Feature {
  readonly views: ProvisioningViews = {
    closingPlan: (query) => closingPlan(this.#ports, query),
    applyWriteStop: ({ key }) => this.#applyWriteStop(key),
  };
  readonly #ports: FeaturePorts;
  readonly #readings: Pick<Readings, 'sdkReaders'>;
  readonly #inTurn = pLimit(EXTERNAL_LIMITS.topicsAtOnce);
  #runs = new Map<string, Run>();

  constructor(ports: FeaturePorts, readings: Pick<Readings, 'sdkReaders'>) {
    this.#ports = ports;
    this.#readings = readings;
  }

  async tick(isLeader: boolean): Promise<void> {
    const topics = isLeader ? await this.#ports.node.provisionPlan(this.#readings.sdkReaders()) : [];
    const before = this.#runs;
    this.#runs = new Map();
    for (const planned of topics) {
      const run = before.get(planned.key) ?? { planned, dueMs: 0, isBusy: false, problem: null };
      this.#runs.set(planned.key, run);
      const isUnchanged = run.planned.fingerprint === planned.fingerprint;
      if (run.isBusy || (isUnchanged && this.#nowMs() < run.dueMs)) continue;
      const isRoutine = isUnchanged && before.has(planned.key) && run.problem === null;
      Object.assign(run, { planned, isBusy: true });
      void this.#inTurn(() => this.#work(run, isRoutine)).finally(() => {
        run.isBusy = false;
      });
    }
  }

  /** Why topics of this external cluster could not be made as they are declared. Empty unless this node leads. */
  problemsAt(external: GroupKey): string[] {
    return [...this.#runs.values()].flatMap(({ planned, problem }) =>
      problem !== null && planned.external === external
        ? `Topic ${keyParts(planned.key as GroupKey).group} is not as declared: ${problem}`
        : [],
    );
  }

  /**
   * Provisions one topic. `isRoutine` means that this is only a periodic check: the last run succeeded, and nothing has
   * changed since.
   */
  async #work(run: Run, isRoutine: boolean): Promise<void> {
    const done = await containBug(this.#provision(run.planned, isRoutine), this.#ports.onBug);
    if (done.ok && done.value === 'leftToQueueChange') return;
    run.problem = done.ok ? null : done.refusal.message;
    run.dueMs = this.#nowMs() + (done.ok ? EXTERNAL_LIMITS.provisionEveryMs : EXTERNAL_LIMITS.retryEveryMs);
  }

  async #provision(
    { key, joining }: ProvisionedTopic,
    isRoutine: boolean,
  ): Promise<Result<'provisioned' | 'leftToQueueChange'>> {
    const { node, withBrokers } = this.#ports;
    const task = await node.provisionTask(key, joining);
    if (!task.ok) return task;
    if (task.value.sides.some(({ change }) => change !== undefined)) return accepted('leftToQueueChange');
    const done = await withBrokers(async (brokerOf) =>
      isRoutine && (await needsNothing(brokerOf, task.value))
        ? accepted(null)
        : provisionSides(node, brokerOf, task.value),
    );
    return done.ok ? accepted('provisioned') : done;
  }

  /**
   * Closes or reopens the topic at its brokers now. The leader would do that within seconds, but this way the request
   * that stopped the writes can report the brokers' answer.
   */
  async #applyWriteStop(key: string): Promise<Result<readonly WritableOutcome[]>> {
    const task = await this.#ports.node.provisionTask(key, []);
    if (!task.ok) return task;
    const { sides, isWritable } = task.value;
    // The sides of a moving topic may be closed here, but not reopened, because only the move knows which of them may
    // be open.
    const concerned = sides.filter(({ change }) => change === undefined || !isWritable);
    return this.#ports.withBrokers((brokerOf) =>
      askForEach(concerned, (side) => brokerOf(side.kind).setWritable(side, isWritable === true)),
    );
  }

  #nowMs(): number {
    return this.#ports.brokers.clock.now().monotonicMs;
  }
}
