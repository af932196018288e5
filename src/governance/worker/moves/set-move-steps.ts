/**
 * Runs the steps of a broker set's planned move with the master's transaction checks suspended, and makes sure that the
 * checks are resumed afterwards.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import pLimit from 'p-limit';
import type { MoveAsk, RocketmqProbeAnswer } from '../../../core/leader/rocketmq-port.ts';
import { LIMITS } from '../../../core/primitives/limits.ts';
import { runMoveStep } from '../../brokers/rocketmq/move-steps.ts';
import { connectorOf } from '../../brokers/rocketmq/requests.ts';
import { resumeChecks, suspendChecks } from '../../brokers/rocketmq/transaction-checks.ts';
import { GOVERNANCE_LIMITS } from '../../topics/limits.ts';
import type { Feature, FeaturePorts } from '../feature.ts';
import type { ControlledBroker } from '../ports.ts';
import { isDoneWithin } from '../shared-results.ts';

/**
 * How long transaction checks are suspended. This covers waiting for the slave's copy, closing the master, and the
 * election.
 */
const SUSPENSION_MS = LIMITS.slaveCopyMs + LIMITS.masterClosedMs + 5_000;
/**
 * The wait for a transaction check that began before the suspension. Such a check still uses the old timeout, and
 * sleeps for a second before it stores transactions again.
 */
const RUNNING_CHECK_MS = 1_200;
/** The longest that a step waits for `transactionTimeOut` to change. A master that does not answer is moved anyway. */
const CHANGE_WITHIN_MS = 5_000;
/** The leader looks this often for suspensions that a node left behind when it stopped. */
const SWEEP_EVERY_MS = 300_000;

type Ports = Pick<FeaturePorts, 'logger'> & {
  readonly node: { controlledBrokers(): Promise<readonly ControlledBroker[]> };
  readonly brokers: Pick<FeaturePorts['brokers'], 'clock' | 'accessOfCluster' | 'mayDial'>;
};

export class SetMoveSteps implements Feature {
  readonly #ports: Ports;
  /** The brokers whose transaction checks may still be suspended, by address. `dueMs` is when to resume the checks. */
  readonly #suspended = new Map<string, ControlledBroker & { readonly dueMs: number }>();
  /** When the leader next checks all brokers for leftover suspensions. It is null on a follower. */
  #sweepDueMs: number | null = null;

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  async run(cluster: string | null, address: string, ask: MoveAsk): Promise<RocketmqProbeAnswer> {
    const step = runMoveStep(connectorOf(this.#ports.brokers, cluster), address, ask);
    if (ask.kind === 'awaitCopy') await isDoneWithin(this.#suspend(ask.masterAddress), CHANGE_WITHIN_MS);
    const answer = await step;
    const reopened = ask.kind === 'reopenMaster' ? this.#suspended.get(address) : undefined;
    // Resume the checks now instead of when the suspension expires, because an evacuated IDC may be switched off right
    // after the move.
    if (reopened !== undefined)
      await isDoneWithin(
        this.#resume(reopened, () => true),
        CHANGE_WITHIN_MS,
      );
    return answer;
  }

  async tick(isLeader: boolean): Promise<void> {
    const { node, brokers } = this.#ports;
    const { monotonicMs, wallMs } = brokers.clock.now();
    // A new leader delays its first sweep until any suspension that the previous leader left behind has expired.
    this.#sweepDueMs = isLeader ? (this.#sweepDueMs ?? monotonicMs + SUSPENSION_MS) : null;
    const sweeps = this.#sweepDueMs !== null && monotonicMs >= this.#sweepDueMs;
    if (sweeps) this.#sweepDueMs = monotonicMs + SWEEP_EVERY_MS;
    const due = sweeps
      ? await node.controlledBrokers()
      : [...this.#suspended.values()].filter(({ dueMs }) => dueMs <= monotonicMs);
    // A suspension that ends implausibly far in the future was written with a wrong clock, and counts as over too.
    const isOver = (untilWallMs: number): boolean =>
      untilWallMs <= wallMs || untilWallMs > wallMs + 2 * SUSPENSION_MS;
    await pLimit(GOVERNANCE_LIMITS.requestsAtOnce).map(due, (broker) => this.#resume(broker, isOver));
  }

  async #suspend(address: string): Promise<void> {
    const { node, brokers, logger } = this.#ports;
    const master = (await node.controlledBrokers()).find((broker) => broker.address === address);
    if (master === undefined) return;
    const untilWallMs = brokers.clock.now().wallMs + SUSPENSION_MS;
    const suspended = await connectorOf(brokers, master.cluster)(address, (broker) =>
      suspendChecks(broker, untilWallMs),
    );
    if (suspended.ok && !suspended.value) return;
    // Schedule the resumption even after a failure, because a request that got no answer may still have changed the
    // setting.
    this.#resumeLater(master);
    if (suspended.ok) await sleep(RUNNING_CHECK_MS);
    else logger.warn({ event: 'transactionChecks.notSuspended', address }, suspended.refusal.message);
  }

  /**
   * Resumes a broker's transaction checks if its suspension is over. After a failure, the leader's next sweep tries
   * again.
   */
  async #resume(broker: ControlledBroker, isOver: (untilWallMs: number) => boolean): Promise<void> {
    const { brokers, logger } = this.#ports;
    const { cluster, address } = broker;
    const wasSuspended = this.#suspended.delete(address);
    const resumed = await connectorOf(brokers, cluster)(address, (connection) =>
      resumeChecks(connection, isOver),
    );
    if (resumed.ok && !resumed.value) this.#resumeLater(broker);
    if (!resumed.ok && wasSuspended)
      logger.warn({ event: 'transactionChecks.notResumed', address }, resumed.refusal.message);
  }

  #resumeLater({ cluster, address }: ControlledBroker): void {
    const dueMs = this.#ports.brokers.clock.now().monotonicMs + SUSPENSION_MS;
    this.#suspended.set(address, { cluster, address, dueMs });
  }
}
