/** The section `governance.probes` of the configuration file. */
import { z } from 'zod';
import { INSPECTION_LIMITS } from '../../core/topics/inspection/limits.ts';
import type { ProbeSettings } from '../../worker/inspection/settings.ts';

export const probesSection = z
  .strictObject({
    enabled: z
      .boolean()
      .default(true)
      .describe('Whether nodes write probe messages to the masters that carry topics.'),
    intervalSeconds: z.int().min(1).max(60).default(5).describe('The time between two probes from one IDC.'),
    slowMs: z
      .int()
      .min(1)
      .max(INSPECTION_LIMITS.probeTimeoutMs)
      .default(800)
      .describe('A probe that takes longer is shown as slow.'),
    brokerSets: z
      .enum(['declared', 'all'])
      .default('declared')
      .describe("Which of RocketMQ's broker sets are probed: those with a declared or owned topic, or all."),
  })
  .prefault({})
  .describe('The probe messages of the inspection.');

export const probeSettingsOf = (section: z.output<typeof probesSection>): ProbeSettings => ({
  everyMs: section.enabled ? section.intervalSeconds * 1_000 : null,
  slowMs: section.slowMs,
  probesAllSets: section.brokerSets === 'all',
});
