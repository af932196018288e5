/** The section `governance.probes` of the configuration file. */
import { z } from 'zod';
import type { ProbeSettings } from '../../governance/inspection/settings.ts';

export const probesSection = z
  .strictObject({})
  .prefault({})
  .describe('The probe messages of the inspection.');

export const probeSettingsOf = (_section: z.output<typeof probesSection>): ProbeSettings => ({});
