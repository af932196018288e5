/** The section `governance.report` of the configuration file. */
import { z } from 'zod';
import type { ReportSettings } from '../../governance/report/settings.ts';

export const reportSection = z.strictObject({}).prefault({}).describe('The weekly report.');

export const reportSettingsOf = (_section: z.output<typeof reportSection>): ReportSettings => ({});
