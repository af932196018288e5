/** The section `governance.webhooks` of the configuration file. */
import { z } from 'zod';
import type { WebhookSettings } from '../../governance/notifications/settings.ts';

export const webhooksSection = z
  .strictObject({})
  .prefault({})
  .describe('The webhooks that tell owners of their alerts.');

export const webhookSettingsOf = (
  _section: z.output<typeof webhooksSection>,
  _peerSecret: string,
): WebhookSettings => ({});
