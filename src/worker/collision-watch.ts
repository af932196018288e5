/** Runs at the leader. It raises an alert for the names that several declarations occupy at a broker. */
import { GOVERNANCE_LIMITS } from '../core/topics/limits.ts';
import type { Feature, FeaturePorts } from './feature.ts';

export class CollisionWatch implements Feature {
  readonly #ports: FeaturePorts;
  #checked: { readonly atMs: number; readonly appliedIndex: number; readonly isClear: boolean } | null = null;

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
    if (before !== null && atMs - before.atMs < GOVERNANCE_LIMITS.collisionsEveryMs) return;
    if (before?.isClear && before.appliedIndex === appliedIndex) return;
    const alerts = await node.collisionAlerts();
    await node.setAlerts(['namesCollide'], alerts);
    this.#checked = { atMs, appliedIndex, isClear: alerts.length === 0 };
  }
}
