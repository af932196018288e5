/** What a listener may ask the worker about the weekly report. */
export type ReportViews = Record<never, never>;
