/** The section `governance.report` of the configuration file. */
import { resolve } from 'node:path';
import { z } from 'zod';
import { WEEK_MS } from '../../core/primitives/finding-kinds.ts';
import type { ReportSettings } from '../../governance/worker/report/settings.ts';

const VERSION_FORM = 'has to be a version with three numbers, such as 4.9.0';
const version = z
  .string(VERSION_FORM)
  .regex(/^\d+\.\d+\.\d+$/, VERSION_FORM)
  .meta({ title: 'version' });

const versionRule = (clients: string) =>
  z
    .strictObject({
      oldest: version
        .optional()
        .describe('The oldest accepted version. The weekly report lists the clients that run an older one.'),
      barred: z
        .array(version)
        .max(100)
        .default([])
        .describe(
          'The versions that no client should run. The weekly report lists the clients that run them first.',
        ),
    })
    .prefault({})
    .describe(`The accepted versions of ${clients}.`);

export const reportSection = z
  .strictObject({
    directory: z
      .string()
      .min(1)
      .meta({ title: 'path' })
      .optional()
      .describe(
        'The directory to which the node regularly writes the report, as text and as HTML. Without it, the node writes no report files.',
      ),
    intervalSeconds: z
      .int()
      .min(1)
      .default(WEEK_MS / 1_000)
      .describe('The time between two reports.'),
    keep: z.int().min(1).max(1_000).default(26).describe('The number of reports to keep.'),
    idleSeconds: z
      .int()
      .min(1)
      .max(WEEK_MS / 1_000)
      .default(600)
      .describe(
        'How long a node must have watched a topic before it reports that nobody writes or reads it.',
      ),
    sdk: versionRule("pollux's SDK"),
    rocketmq: versionRule("RocketMQ's Java client"),
  })
  .prefault({})
  .describe('The weekly report.');

/** A relative directory counts from `base`, the directory of the configuration file. */
export const reportSettingsOf = (
  { directory, intervalSeconds, keep, idleSeconds, sdk, rocketmq }: z.output<typeof reportSection>,
  base: string,
): ReportSettings => ({
  clients: { sdk, rocketmq },
  idleMs: idleSeconds * 1_000,
  schedule: directory === undefined ? null : { directory: resolve(base, directory), intervalSeconds, keep },
});
