/**
 * Runs the steps of a broker set's planned move. At a master without the plug-in, it suspends the checks of transactions for
 * that move. The plug-in ends a running check by itself.
 *
 * Invariant: a suspension is committed before the broker's setting changes, and stays in the state until the setting is
 * restored. So whoever leads restores it, whichever node or broker has crashed.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import pLimit from 'p-limit';
import type { MoveAsk, RocketmqProbeAnswer } from '../../../core/leader/rocketmq-port.ts';
import { LIMITS } from '../../../core/primitives/limits.ts';
import type { Result } from '../../../core/primitives/refusal.ts';
import type { Command } from '../../../core/state/command.ts';
import { runMoveStep } from '../../brokers/rocketmq/move-steps.ts';
import { connectorOf } from '../../brokers/rocketmq/requests.ts';
import { resumeChecks, suspendChecks } from '../../brokers/rocketmq/transaction-checks.ts';
import { GOVERNANCE_LIMITS } from '../../topics/limits.ts';
import type { Feature, FeaturePorts } from '../feature.ts';
import type { ControlledBroker } from '../ports.ts';
import { isDoneWithin } from '../shared-results.ts';

/**
 * How long transaction checks are suspended at most. This covers waiting for the slave's copy, closing the master, and the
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
const RETRY_MS = 3_000;

type Ports = Pick<FeaturePorts, 'logger'> & {
  readonly node: {
    controlledBroker(address: string): Promise<ControlledBroker | null>;
    brokersWithSuspendedChecks(): Promise<readonly ControlledBroker[]>;
    propose(command: Command): Promise<Result<unknown>>;
  };
  readonly brokers: Pick<FeaturePorts['brokers'], 'clock' | 'accessOfCluster' | 'mayDial'>;
};

export class SetMoveSteps implements Feature {
  readonly #ports: Ports;
  /** When a restoration has last failed, for each broker that the state lists as suspended. */
  #failedAtMs = new Map<string, number>();

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  async run(cluster: string | null, address: string, ask: MoveAsk): Promise<RocketmqProbeAnswer> {
    const step = runMoveStep(connectorOf(this.#ports.brokers, cluster), address, ask);
    if (ask.kind === 'awaitCopy') await isDoneWithin(this.#suspend(ask.masterAddress), CHANGE_WITHIN_MS);
    return step;
  }

  async tick(isLeader: boolean): Promise<void> {
    const { node, brokers } = this.#ports;
    const suspended = isLeader ? await node.brokersWithSuspendedChecks() : [];
    const addresses = new Set(suspended.map(({ address }) => address));
    this.#failedAtMs = new Map([...this.#failedAtMs].filter(([address]) => addresses.has(address)));
    const { monotonicMs, wallMs } = brokers.clock.now();
    const due = suspended.filter(({ address, actsAsMaster, checksSuspendedUntilWallMs = 0 }) => {
      const leftMs = checksSuspendedUntilWallMs - wallMs;
      // A suspension that ends implausibly far in the future was written with a wrong clock.
      const isOver = !actsAsMaster || leftMs <= 0 || leftMs > 2 * SUSPENSION_MS;
      return isOver && monotonicMs - (this.#failedAtMs.get(address) ?? Number.NEGATIVE_INFINITY) >= RETRY_MS;
    });
    await pLimit(GOVERNANCE_LIMITS.requestsAtOnce).map(due, (broker) => this.#resume(broker));
  }

  async #suspend(address: string): Promise<void> {
    const { node, brokers, logger } = this.#ports;
    const master = await node.controlledBroker(address);
    if (master === null || master.hasPlugIn) return;
    const untilWallMs = brokers.clock.now().wallMs + SUSPENSION_MS;
    const suspended = await connectorOf(brokers, master.cluster)(address, (broker) =>
      suspendChecks(broker, untilWallMs, () => this.#note(master, untilWallMs, true)),
    );
    if (!suspended.ok)
      logger.warn({ event: 'transactionChecks.notSuspended', address }, suspended.refusal.message);
    else if (suspended.value) await sleep(RUNNING_CHECK_MS);
  }

  async #resume(broker: ControlledBroker): Promise<void> {
    const { brokers, logger } = this.#ports;
    const { cluster, address, checksSuspendedUntilWallMs = 0 } = broker;
    const resumed = await connectorOf(brokers, cluster)(address, resumeChecks);
    const noted = resumed.ok ? await this.#note(broker, checksSuspendedUntilWallMs, false) : resumed;
    if (noted.ok) return;
    if (!this.#failedAtMs.has(address))
      logger.warn({ event: 'transactionChecks.notResumed', address }, noted.refusal.message);
    this.#failedAtMs.set(address, brokers.clock.now().monotonicMs);
  }

  #note({ name, id }: ControlledBroker, untilWallMs: number, isSuspended: boolean): Promise<Result<unknown>> {
    return this.#ports.node.propose({
      type: 'brokerSet.noteChecks',
      name,
      brokerId: id,
      untilWallMs,
      isSuspended,
    });
  }
}
