/** The section `governance.webhooks` of the configuration file. */
import { createHmac } from 'node:crypto';
import { z } from 'zod';
import type { WebhookSettings } from '../../worker/notifications/settings.ts';
import { parseAllowedHost } from '../../worker/notifications/webhook-call.ts';

const allowedHost = z.string().refine((text) => parseAllowedHost(text) !== null, {
  error: 'a host with an optional port, such as hooks.example.com, *.example.com or 10.1.0.9:8080',
});

export const webhooksSection = z
  .strictObject({
    allowedHosts: z
      .array(allowedHost)
      .default([])
      .describe(
        'The only hosts that this node calls, such as `hooks.example.com`, `*.example.com` or `10.1.0.9:8080`. Without a port, every port is allowed. Give all nodes the same list.',
      ),
    timeoutMs: z
      .int()
      .min(100)
      .max(60_000)
      .default(15_000)
      .describe('The time that a receiver has to answer a call.'),
  })
  .prefault({})
  .describe('The webhooks that tell owners of their alerts.');

export const webhookSettingsOf = (
  section: z.output<typeof webhooksSection>,
  peerSecret: string,
): WebhookSettings => ({
  ...section,
  rootKey: createHmac('sha256', peerSecret).update('pollux-webhooks').digest(),
});
