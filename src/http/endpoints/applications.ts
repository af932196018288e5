/** Serves applications. */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { accepted } from '../../core/primitives/refusal.ts';
import { serve } from '../endpoint.ts';

export const applicationHandlers = {
  applicationList: serve(ENDPOINTS.applicationList, () => accepted({})),
  applicationGet: serve(ENDPOINTS.applicationGet, () => accepted({})),
  applicationPlan: serve(ENDPOINTS.applicationPlan, () => accepted({})),
  applicationApply: serve(ENDPOINTS.applicationApply, () => accepted({})),
  applicationRemove: serve(ENDPOINTS.applicationRemove, () => accepted({})),
  unownedList: serve(ENDPOINTS.unownedList, () => accepted({})),
  applicationPolicySet: serve(ENDPOINTS.applicationPolicySet, () => accepted({})),
};
