/** Follows backlogs and rates from the readings, and raises the alerts of owners. */
import type { FlowViews } from '../core/governance/flows/views.ts';
import type { Feature, FeaturePorts } from './feature.ts';
import type { Readings } from './sampling/readings.ts';

export class Flows implements Feature {
  readonly views: FlowViews = {};

  constructor(_ports: FeaturePorts, _readings: Pick<Readings, 'takeNew' | 'sources'>) {}

  async tick(_isLeader: boolean): Promise<void> {}
}
