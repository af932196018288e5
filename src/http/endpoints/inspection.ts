/** Serves the inspection from the worker's memory. */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { serve } from '../endpoint.ts';

export const inspectionGet = serve(ENDPOINTS.inspectionGet, ({ ports, query }) =>
  ports.governance.view('inspection', query),
);
