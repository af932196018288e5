/** The node's settings for the weekly report. */
export type ReportSettings = Record<never, never>;
