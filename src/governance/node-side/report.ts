/** The parts of the state that the worker needs for the weekly report. */
import type { NodeSide } from './ports.ts';

export type ReportCalls = Record<never, never>;

export const reportCalls = (_side: NodeSide): ReportCalls => ({});
