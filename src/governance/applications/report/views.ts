/**
 * The queries about the weekly report that a node's listeners can send to the governance worker.
 * `contract/weekly-report.ts` describes the fields.
 */
import type { WeeklyReportAnswer } from '../../../contract/weekly-report.ts';

export type ReportFinding = OwnerFindings['findings'][number];

export type OwnerFindings = WeeklyReport['owners'][number];

export type ClusterSummary = WeeklyReport['clusters'][number];

export type ReportFilter = { readonly [Field in 'cluster' | 'businessLine' | 'owner']?: string | undefined };

export type WeeklyReport = Readonly<WeeklyReportAnswer>;

export type ReportViews = { weeklyReport(filter: ReportFilter): Promise<WeeklyReport> };
