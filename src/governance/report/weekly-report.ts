/** Collects the findings of the week, and writes the report on its schedule. */
import type { ReportViews } from '../../core/governance/report/views.ts';
import type { Feature, FeaturePorts } from '../feature.ts';
import type { Flows } from '../flows.ts';
import type { Inspection } from '../inspection/inspection.ts';

export class WeeklyReport implements Feature {
  readonly views: ReportViews = {};

  constructor(_ports: FeaturePorts, _flows: Flows, _inspection: Inspection) {}

  async tick(_isLeader: boolean): Promise<void> {}
}
