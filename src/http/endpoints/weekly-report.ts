/** Serves the weekly report, which the governance worker makes. */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { serve } from '../endpoint.ts';

export const weeklyReport = serve(ENDPOINTS.weeklyReport, ({ query, ports }) =>
  ports.governance.view('weeklyReport', query),
);
