import { z } from 'zod';
import { parseAllowedHost } from '../../governance/worker/notifications/webhook-call.ts';
import { secret } from '../config-values.ts';

const allowedHost = z.string().refine((text) => parseAllowedHost(text) !== null, {
  error: 'a host with an optional port, such as hooks.example.com, *.example.com or 10.1.0.9:8080',
});

export const webhooksSection = z
  .strictObject({
    allowedHosts: z
      .array(allowedHost)
      .default([])
      .describe(
        'The hosts at which this node may call the webhooks of applications, such as `hooks.example.com`, `*.example.com` or `10.1.0.9:8080`. An entry without a port allows every port. Give all nodes the same list.',
      ),
    operators: secret
      .optional()
      .describe(
        "The URL of the operators' webhook, which receives the alerts about the tier itself. Its host need not be in `allowedHosts`. Give all nodes the same URL.",
      ),
    consoleUrl: z
      .url({ protocol: /^https?$/, error: 'has to be a URL, such as https://pollux.example.com' })
      .meta({ title: 'URL' })
      .optional()
      .describe(
        "The URL of the console, which is used for the links in notifications. The default is the leader's `http` URL in `nodes`.",
      ),
    timeoutMs: z
      .int()
      .min(100)
      .max(60_000)
      .default(15_000)
      .describe("How long the node waits for a webhook's answer."),
  })
  .prefault({})
  .describe('The webhooks that tell owners and operators of their alerts.');
