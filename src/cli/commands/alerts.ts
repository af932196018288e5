/** `pollux alerts`: what needs an operator now, and what each alert of the catalogue means. */

import { Command, Option } from 'commander';
import { ALERTS, type AlertEntry, entryOf, SEVERITIES, type Severity } from '../../core/alerts/catalogue.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { orFail } from '../ask.ts';
import { askForStatus } from '../ask-for-status.ts';
import { done, failed, type Outcome } from '../outcome.ts';
import { addDefaultSubcommand, type Complete, type Invocation } from '../register.ts';
import { facts, oneLine, type Paint, table } from '../terminal.ts';
import { alertLines, severityText } from '../words.ts';

type ListOptions = { readonly severity?: Severity; readonly owner?: string; readonly application?: string };

/** Takes the alerts from the status, because nodes of every release serve that. Prefers an up-to-date node. */
async function list(
  { connection, paint, progress }: Invocation,
  { severity = 'notice', owner, application }: ListOptions,
): Promise<Outcome> {
  const answer = orFail(await progress.during('asking for the alerts', askForStatus(connection)));
  const { stale, node, health } = answer;
  const leftOut = answer.leftOut.alerts;
  const alerts = answer.alerts
    .filter((alert) => SEVERITIES.indexOf(alert.severity) <= SEVERITIES.indexOf(severity))
    .filter((alert) => owner === undefined || alert.owner === owner)
    .filter((alert) => application === undefined || alert.application === application);
  const whose = [owner && ` of the owner ${owner}`, application && ` of the application ${application}`];
  const isUnwell = alerts.length === 0 && health.level !== 'ok';
  const lines = [
    alerts.length === 0 ? oneLine(`no alerts${whose.join('')}`) : `${alertLines(paint, alerts)}\n`,
    alerts.length > 0 &&
      `${counted(alerts.length, 'alert')}; 'pollux alerts explain NAME' says more about one`,
    leftOut > 0 && `${leftOut} less severe ones are left out`,
    isUnwell && `the tier's health is ${health.level}: ${health.reasons.join('; ')}`,
    stale &&
      paint.warning(`${node.node} cannot confirm that it is current, so alerts about brokers may be missing`),
  ];
  return done({ alerts, leftOut, stale }, lines.filter((line) => line !== false).join('\n'));
}

const described = (name: string, { severity, subjects, meaning, remedy, page }: AlertEntry) => ({
  name,
  severity,
  subjects,
  meaning,
  remedy,
  page: `docs/${page ?? 'reference/alerts.md'}`,
});

function explainAll(paint: Paint): Outcome {
  const entries = Object.entries(ALERTS).map(([name, entry]) => described(name, entry));
  const rows = entries.map((one) => [
    one.name,
    severityText(paint, one.severity),
    one.subjects.join(', '),
    one.meaning,
  ]);
  return done({ entries }, table(paint, ['NAME', 'SEVERITY', 'ABOUT', 'MEANING'], rows));
}

function explain(paint: Paint, name: string): Outcome {
  const entry = entryOf(name);
  if (entry === null)
    return failed('usage', `no alert is named ${name}; 'pollux alerts explain' lists all names`);
  const one = described(name, entry);
  const text = facts([
    ['name', name],
    ['severity', severityText(paint, one.severity)],
    ['about', one.subjects.join(', ')],
    ['meaning', one.meaning],
    ['what to do', one.remedy],
    ['manual', one.page],
  ]);
  return done(one, text);
}

export const alerts: Complete = (command, register) => {
  const severity = new Option(
    '--severity <severity>',
    'list only the alerts that are at least this severe',
  ).choices(SEVERITIES);
  addDefaultSubcommand(
    command,
    register(
      new Command('list')
        .description('list the active alerts, the most severe first')
        .addOption(severity)
        .option('--owner <team>', "list only the alerts of this team's applications")
        .option('--application <name>', 'list only the alerts of this application'),
      (invocation, { options }) => list(invocation, options),
    ),
  );
  command.addCommand(
    register(
      new Command('explain')
        .description(
          'explain an alert and its remedy, or list all kinds of alerts; this needs no running node',
        )
        .argument('[name]', 'the name of the alert; if you omit it, all kinds of alerts are listed'),
      async ({ paint }, { positionals: [name] }) =>
        name === undefined ? explainAll(paint) : explain(paint, name),
    ),
  );
};
