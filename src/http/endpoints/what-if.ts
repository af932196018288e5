/** What a failure would cost. */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { refused } from '../../core/primitives/refusal.ts';
import { serve } from '../endpoint.ts';

export const whatIfHandlers = {
  whatIf: serve(ENDPOINTS.whatIf, () => refused('notRunning', 'This node makes no forecasts.')),
};
