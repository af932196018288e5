/** Serves inspection. */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { accepted } from '../../core/primitives/refusal.ts';
import { serve } from '../endpoint.ts';

export const inspectionHandlers = {
  inspectionGet: serve(ENDPOINTS.inspectionGet, () => accepted({})),
};
