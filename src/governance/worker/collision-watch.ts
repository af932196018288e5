/** Runs at the leader. It raises an alert for the names that several declarations occupy at a broker. */
import { GOVERNANCE_LIMITS } from '../topics/limits.ts';
import type { Feature, FeaturePorts } from './feature.ts';

export class CollisionWatch implements Feature {
  readonly #ports: FeaturePorts;
  #checked: { readonly dueMs: number; readonly appliedIndex: number; readonly isClear: boolean } | null =
    null;

  constructor(ports: FeaturePorts) {
    this.#ports = ports;
  }

  async tick(isLeader: boolean): Promise<void> {
    const { node, brokers, mirror } = this.#ports;
    if (!isLeader) {
      this.#checked = null;
      return;
    }
    const before = this.#checked;
    const atMs = brokers.clock.now().monotonicMs;
    const { appliedIndex } = mirror.state();
    if (before !== null && atMs < before.dueMs) return;
    if (before?.isClear && before.appliedIndex === appliedIndex) return;
    const alerts = await node.collisionAlerts();
    const tookMs = brokers.clock.now().monotonicMs - atMs;
    const dueMs =
      atMs + Math.max(GOVERNANCE_LIMITS.collisionsEveryMs, tookMs / GOVERNANCE_LIMITS.collisionsShareOfTime);
    await node.setAlerts(['namesCollide'], alerts);
    this.#checked = { dueMs, appliedIndex, isClear: alerts.length === 0 };
  }
}
