/** Serves weekly-report. */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { accepted } from '../../core/primitives/refusal.ts';
import { serve } from '../endpoint.ts';

export const weeklyReportHandlers = {
  weeklyReport: serve(ENDPOINTS.weeklyReport, () => accepted({})),
};
