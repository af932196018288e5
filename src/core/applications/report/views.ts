/** What a listener may ask the worker about the weekly report. `contract/weekly-report.ts` describes the fields. */
import type { FindingKind } from '../../primitives/finding-kinds.ts';

export type ReportFinding = {
  readonly kind: FindingKind;
  readonly cluster: string;
  readonly application: string | null;
  readonly subject: string;
  readonly detail: string;
  readonly lastSeenWallMs: number;
};

export type OwnerFindings = {
  readonly owner: string | null;
  readonly contacts: string[];
  readonly findings: ReportFinding[];
};

export type ClusterSummary = {
  readonly cluster: string;
  readonly brokersPresent: number;
  readonly brokersExpected: number;
  readonly writtenPerSecond: number | null;
  readonly provenPerSecond: number | null;
  readonly failedProbes: string[];
};

export type ReportFilter = { readonly [Field in 'cluster' | 'businessLine' | 'owner']?: string | undefined };

export type WeeklyReport = {
  readonly node: string;
  readonly fromWallMs: number;
  readonly toWallMs: number;
  readonly owners: OwnerFindings[];
  readonly leftOut: number;
  readonly clusters: ClusterSummary[];
  readonly notes: string[];
};

export type ReportViews = { weeklyReport(filter: ReportFilter): Promise<WeeklyReport> };
