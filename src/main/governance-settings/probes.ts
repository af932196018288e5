/** The section `governance.probes` of the configuration file. */
import { z } from 'zod';
import { INSPECTION_LIMITS } from '../../governance/topics/inspection/limits.ts';
import type { ProbeMessageSettings } from '../../governance/worker/inspection/settings.ts';

export const probesSection = z
  .strictObject({
    enabled: z
      .boolean()
      .default(true)
      .describe('Whether nodes write probe messages to broker sets, and to other brokers that carry topics.'),
    intervalSeconds: z.int().min(1).max(60).default(5).describe('The time between two probes from one IDC.'),
    slowMs: z
      .int()
      .min(1)
      .max(INSPECTION_LIMITS.probeTimeoutMs)
      .default(800)
      .describe('A probe message that takes longer than this time is shown as slow.'),
    brokerSets: z
      .enum(['declared', 'all'])
      .default('all')
      .describe(
        'Which RocketMQ broker sets get probe messages. With `declared`, only the sets that carry a declared or owned topic get them, and a slow disk in another set pages nobody.',
      ),
  })
  .prefault({})
  .describe('The probe messages that nodes write to the masters and read back, to measure latency.');

export const probeSettingsOf = (section: z.output<typeof probesSection>): ProbeMessageSettings => ({
  everyMs: section.enabled ? section.intervalSeconds * 1_000 : null,
  slowMs: section.slowMs,
  probesAllSets: section.brokerSets === 'all',
});
