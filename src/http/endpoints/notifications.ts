/** Serves notifications. */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { accepted } from '../../core/primitives/refusal.ts';
import { serve } from '../endpoint.ts';

export const notificationHandlers = {
  silenceList: serve(ENDPOINTS.silenceList, () => accepted({})),
  silenceAdd: serve(ENDPOINTS.silenceAdd, () => accepted({})),
  silenceRemove: serve(ENDPOINTS.silenceRemove, () => accepted({})),
  webhookSecret: serve(ENDPOINTS.webhookSecret, () => accepted({})),
};
