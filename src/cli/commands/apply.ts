/** `pollux apply`: plans an application's file in every environment, and then applies it in the file's order. */

import type { Command } from 'commander';
import type { ApplicationChange } from '../../contract/applications.ts';
import { sum } from '../../core/primitives/lists.ts';
import { readGrant } from '../applications/grant-text.ts';
import { planText } from '../applications/plan-text.ts';
import { callOf, planEnvironments, type Terms } from '../applications/planning.ts';
import {
  applyReport,
  type EnvironmentReport,
  outcomeOfReports,
  skippedReport,
} from '../applications/reports.ts';
import { targetsOf } from '../applications/targets.ts';
import { detailedExitCodeOption, withDetailedExitCode } from '../apply-outcome.ts';
import { collect } from '../option-values.ts';
import { failed, NOT_CONFIRMED, type Outcome } from '../outcome.ts';
import type { Complete, Invocation, OptionsOf } from '../register.ts';
import { heldWarnings } from './backlog.ts';

const applyCommand = (command: Command) =>
  command
    .argument('<file>', "the application's YAML file; give - to read standard input")
    .option('--plan', 'show the changes as a diff, and change nothing')
    .addOption(detailedExitCodeOption())
    .option(
      '--request <reason>',
      "if the changes need the consent of a topic's owner or of an operator, store them as a request for approval, with this reason",
    )
    .option('--environment <name>', 'apply only this environment of the file, repeatable', collect(String))
    .option(
      '--remove-topic <name>',
      'remove a topic that the file no longer lists, repeatable',
      collect(String),
    )
    .option(
      '--remove-consumer-group <name>',
      'remove a consumer group that the file no longer lists, repeatable',
      collect(String),
    )
    .option(
      '--remove-grant <grant>',
      'withdraw a grant that was given by approving a request, written as TOPIC:USE:APPLICATION, such as payments:read:billing; repeatable',
      collect(readGrant),
    )
    .addHelpText(
      'after',
      '\nThe token for each environment is read from the variable POLLUX_TOKEN_OF_<ENVIRONMENT>, such as POLLUX_TOKEN_OF_PRODUCTION.\nAt a terminal, apply asks for confirmation before it moves a topic away from Kafka or RocketMQ, or one whose connected clients cannot follow. Add </dev/null to skip the question.',
    );

type Options = OptionsOf<typeof applyCommand>;

/** The leader's alert covers the further topics of a large file. */
const TOPICS_COMPARED = 16;

/** Adds to each topic that was created what the brokers hold under its name. */
async function withHeldWarnings(report: EnvironmentReport): Promise<EnvironmentReport> {
  const { target, changes } = report;
  const created = (changes ?? []).filter(
    ({ kind, action, outcome }) => kind === 'topic' && action === 'create' && outcome === 'done',
  );
  const compared = await Promise.all(
    created.slice(0, TOPICS_COMPARED).map(async (change) => {
      const { queues = 0 } = target.declaration.topics.find(({ name }) => name === change.name) ?? {};
      const counts =
        typeof queues === 'number'
          ? [queues]
          : Object.values(queues).map((one) => (typeof one === 'number' ? one : one.readQueues));
      const warnings = await heldWarnings(target, change.name, sum(counts));
      return [change, [...change.notes, ...warnings.map((text) => `Warning: ${text}`)]] as const;
    }),
  );
  const noted = new Map(compared);
  return {
    ...report,
    changes:
      changes?.map((change) => ({ ...change, notes: [...(noted.get(change) ?? change.notes)] })) ?? null,
  };
}

function questionAbout(changes: readonly ApplicationChange[]): string {
  const closed = changes.flatMap(({ name, closesOn }) =>
    closesOn === undefined ? [] : `${name} on ${closesOn}`,
  );
  return closed.length > 0
    ? `Close ${closed.join(', ')} to other producers, and apply the file?`
    : 'Apply the file, although connected clients cannot follow?';
}

/** One changed line can lock a topic's clients out, so a user at a terminal has to agree to that. */
async function mayMoveTopics(
  { confirm, paint, progress }: Invocation,
  plans: readonly EnvironmentReport[],
): Promise<boolean> {
  if (confirm === null) return true;
  for (const { target, changes } of plans) {
    const harmful = (changes ?? []).filter(
      ({ closesOn, strandsClients }) => closesOn !== undefined || strandsClients,
    );
    if (harmful.length === 0) continue;
    for (const line of planText(paint, target.title, harmful).split('\n')) progress.note(line);
    if (!(await confirm(paint.warning(questionAbout(harmful))))) return false;
  }
  return true;
}

/**
 * No environment changes before the earlier ones have. A request changes nothing yet, so it is left even while an earlier
 * environment waits for its own, and a team has to ask only once.
 */
async function applyInOrder(
  { progress }: Invocation,
  plans: readonly EnvironmentReport[],
  terms: Terms,
): Promise<EnvironmentReport[]> {
  const reports: EnvironmentReport[] = [];
  for (const plan of plans) {
    const { target } = plan;
    const hasFailed = reports.some(({ failure }) => failure !== undefined);
    const wouldOvertake = plan.request === undefined && reports.some(({ state }) => state === 'requested');
    if (hasFailed || wouldOvertake) {
      reports.push(skippedReport(plan));
      continue;
    }
    // An empty plan is applied too, because only an apply asks RocketMQ's masters whether they have what is declared.
    const applying = target.client
      .call('applicationApply', callOf(target, terms))
      .then((answer) => withHeldWarnings(applyReport(target, answer)));
    reports.push(await progress.during(`applying in ${target.title}`, applying));
  }
  return reports;
}

async function applyFile(invocation: Invocation, path: string, options: Options): Promise<Outcome> {
  const { progress } = invocation;
  // Help and completion load this module too, and need neither YAML nor the schemas.
  const file = await (await import('../applications/file.ts')).readApplicationFile(path);
  if (!file.ok) return failed('usage', file.refusal.message);
  for (const warning of file.value[0]?.warnings ?? []) progress.note(`warning: ${warning}`);
  const targets = targetsOf(invocation, file.value, options.environment);
  const remove = {
    topics: [...(options.removeTopic ?? [])],
    consumerGroups: [...(options.removeConsumerGroup ?? [])],
    ...(options.removeGrant && { grants: [...options.removeGrant] }),
  };
  const terms = { remove, request: options.request };
  const plans = await progress.during('planning', planEnvironments(targets, terms, options.plan === true));
  if (options.plan) {
    const hasChanges = plans.some(({ state }) => state === 'planned');
    return withDetailedExitCode(outcomeOfReports(invocation.paint, plans, 'plan'), options, hasChanges);
  }
  if (plans.some(({ failure }) => failure !== undefined)) {
    const reports = plans.map((plan) => (plan.failure === undefined ? skippedReport(plan) : plan));
    return outcomeOfReports(invocation.paint, reports, 'check');
  }
  if (!(await mayMoveTopics(invocation, plans))) return NOT_CONFIRMED;
  return outcomeOfReports(invocation.paint, await applyInOrder(invocation, plans, terms), 'apply');
}

export const apply: Complete = (command, register) =>
  register(applyCommand(command), (invocation, { positionals: [path], options }) =>
    applyFile(invocation, path, options),
  );
