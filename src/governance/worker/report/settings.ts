/** The node's settings for the weekly report. */
import type { VersionRules } from '../../applications/report/client-week.ts';

export type ReportSchedule = {
  readonly directory: string;
  readonly intervalSeconds: number;
  readonly keep: number;
};

/** Without a `schedule` the report is made only on request. */
export type ReportSettings = {
  readonly clients: VersionRules;
  readonly idleMs: number;
  readonly schedule: ReportSchedule | null;
};
