/** The generated pages of the manual and the chart's generated files, by their path from the root of the project. */
import { readFileSync } from 'node:fs';
import { REDIS_SETTING_FORMS } from '../../src/cli/groups/redis-settings.ts';
import { alertsPage } from './alerts-page.ts';
import { brokerSettingsPage } from './broker-settings-page.ts';
import { commandsPage } from './commands-page.ts';
import { configurationPage } from './configuration-page.ts';
import { applicationFilePage, groupsFilePage } from './file-pages.ts';
import { kindsPage } from './kinds-page.ts';
import { limitsPage } from './limits-page.ts';
import { metricsPage } from './metrics-page.ts';
import { rolesPage } from './roles-page.ts';
import { START_PAGES } from './start-pages.ts';

/** Helm reads no file outside a chart, and `npm pack` leaves out links. So the chart has a copy. */
const chartRules = (file: string): string =>
  `# Copied from deploy/observe/${file} by \`npm run docs:reference\`.\n${readFileSync(`deploy/observe/${file}`, 'utf8')}`;

const chartSettings = (): string =>
  [
    '# The settings that `redis.settings` accepts. Written by `npm run docs:reference`.',
    'names:',
    ...Object.keys(REDIS_SETTING_FORMS).map((name) => `  - ${name}`),
    '',
  ].join('\n');

export const GENERATED_PAGES: Readonly<Record<string, () => string | Promise<string>>> = {
  'deploy/kubernetes/files/alerts.yml': () => chartRules('alerts.yml'),
  'deploy/kubernetes/files/forecasts.yml': () => chartRules('forecasts.yml'),
  'deploy/kubernetes/files/redis-settings.yml': chartSettings,
  'docs/reference/alerts.md': alertsPage,
  'docs/reference/application-file.md': applicationFilePage,
  'docs/reference/broker-kinds.md': kindsPage,
  'docs/reference/commands.md': commandsPage,
  'docs/reference/configuration.md': configurationPage,
  'docs/reference/groups-file.md': groupsFilePage,
  'docs/reference/limits.md': limitsPage,
  'docs/reference/metrics.md': metricsPage,
  'docs/reference/rocketmq-settings.md': brokerSettingsPage,
  'docs/reference/roles.md': rolesPage,
  ...START_PAGES,
};
