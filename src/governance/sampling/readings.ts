/** Has every master that carries topics sampled, and turns the samples into readings. */
import type { InventoryViews } from '../../core/governance/inventory.ts';
import type { Reading, ReadingSource } from '../../core/governance/readings.ts';
import type { Feature, FeaturePorts } from '../feature.ts';

export class Readings implements Feature {
  readonly views: InventoryViews = {};

  constructor(_ports: FeaturePorts) {}

  async tick(_isLeader: boolean): Promise<void> {}

  /** Returns the readings that have arrived since the last call, at most one for each master. */
  takeNew(): Reading[] {
    return [];
  }

  /** Every master that carries topics now. Null until this node knows them. */
  sources(): readonly ReadingSource[] | null {
    return null;
  }
}
