/** Serves flows. */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { accepted } from '../../core/primitives/refusal.ts';
import { serve } from '../endpoint.ts';

export const flowHandlers = {
  flowList: serve(ENDPOINTS.flowList, () => accepted({})),
  flowGet: serve(ENDPOINTS.flowGet, () => accepted({})),
  topicRateList: serve(ENDPOINTS.topicRateList, () => accepted({})),
};
