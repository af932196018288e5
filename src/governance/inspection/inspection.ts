/** Orders the probe rounds, and keeps what they say about each broker group. */
import type { InspectionViews } from '../../core/governance/inspection/views.ts';
import type { Feature, FeaturePorts } from '../feature.ts';
import type { Flows } from '../flows.ts';

export class Inspection implements Feature {
  readonly views: InspectionViews = {
    inspection: () => ({ probeEveryMs: null, clusters: [], groups: [], leftOff: 0 }),
  };

  constructor(_ports: FeaturePorts, _flows: Flows) {}

  async tick(_isLeader: boolean): Promise<void> {}
}
