/**
 * `pollux group apply`: makes a cluster's broker groups match a file. It removes a server or a group only if
 * `--remove-server` or `--remove-group` names it.
 */
import { Command } from 'commander';
import { counted } from '../../core/primitives/figure-text.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { firstNames } from '../../core/primitives/lists.ts';
import {
  AFTER_UNKNOWN_OUTCOME,
  clusterOfFile,
  detailedExitCodeOption,
  stateText,
  withDetailedExitCode,
} from '../apply-outcome.ts';
import { outcomeOf } from '../ask.ts';
import { usage } from '../connection.ts';
import { Claims } from '../groups/claims.ts';
import { planCreation } from '../groups/creation.ts';
import type { DeclaredGroup } from '../groups/file.ts';
import type { GroupFilePlan, GroupPlanStep } from '../groups/plan.ts';
import { planRelease, planUpdate } from '../groups/update.ts';
import { collect } from '../option-values.ts';
import { done, EXIT, failed, type Outcome } from '../outcome.ts';
import type { Invocation, OptionsOf, Subcommand } from '../register.ts';
import { lineList, type Paint } from '../terminal.ts';

const UNLISTED_NAMED = 20;

const applyCommand = () =>
  new Command('apply')
    .description(
      'declare the broker groups of a file, and change their settings and servers to match it; try --plan first',
    )
    .argument('<file>', 'the YAML file that declares the groups; give - to read standard input')
    .option('--plan', 'show the changes, and change nothing')
    .addOption(detailedExitCodeOption())
    .option(
      '--remove-server <id>',
      'remove this server, which the file no longer lists; repeatable',
      collect(String),
    )
    .option(
      '--remove-group <name>',
      'stop managing this group, which the file no longer lists; repeatable',
      collect(String),
    );

type Options = OptionsOf<typeof applyCommand>;

type FilePlan = {
  /** The plans of the groups that differ from the file. Groups without differences are omitted. */
  readonly plans: readonly GroupFilePlan[];
  /** The names of the cluster's groups that the file does not list. The apply leaves them unchanged. */
  readonly unlisted: readonly string[];
};

type StepState = 'done' | 'failed' | 'unknown' | 'skipped';
/** The state of each step. The map is empty if no step was run, as with `--plan`. */
type States = ReadonlyMap<GroupPlanStep, StepState>;

/**
 * Adds a problem to each new group that would exceed the tier's limit of groups. The node cannot see this,
 * because it planned each new group as if it were the only one.
 */
async function withGroupLimit(
  { ask }: Invocation,
  plans: readonly GroupFilePlan[],
): Promise<readonly GroupFilePlan[]> {
  const created = plans.filter(({ action }) => action === 'create');
  if (created.length <= 1) return plans;
  const { groups } = await ask("counting the tier's groups", 'groupList', {});
  const excess = created.slice(LIMITS.groups - groups.length);
  const problem = `a tier holds at most ${LIMITS.groups} broker groups`;
  return plans.map((plan) =>
    excess.includes(plan) ? { ...plan, problems: [...plan.problems, problem] } : plan,
  );
}

async function planFile(
  invocation: Invocation,
  groups: readonly DeclaredGroup[],
  options: Options,
): Promise<FilePlan> {
  const { ask, cluster, progress } = invocation;
  const { removeServer = [], removeGroup = [] } = options;
  const contradicted = groups.find(({ name }) => removeGroup.includes(name));
  if (contradicted) throw usage(`--remove-group names ${contradicted.name}, which the file still lists`);
  const listed = await ask('asking for the groups', 'groupList', { query: { cluster } });
  const held = listed.groups.filter((one) => one.cluster === cluster).map(({ name }) => name);
  const claims = new Claims(groups.flatMap(({ servers }) => servers.flatMap(({ id }) => id ?? [])));
  const plans: GroupFilePlan[] = [];
  const absentServers = new Set(removeServer);
  for (const group of groups) {
    const doing = `planning ${group.name}`;
    if (held.includes(group.name)) {
      const plan = await progress.during(doing, planUpdate(invocation, group, claims, removeServer));
      for (const id of plan.removedIds) absentServers.delete(id);
      plans.push(plan);
    } else plans.push(await progress.during(doing, planCreation(invocation, group, claims)));
  }
  // A CI pipeline runs the same command line again, so it is not an error to name a server or a group that is
  // already removed.
  for (const id of absentServers)
    progress.note(`no group of the file has a server ${id}, so none is removed`);
  for (const name of new Set(removeGroup)) {
    if (held.includes(name))
      plans.push(await progress.during(`planning ${name}`, planRelease(invocation, name)));
    else progress.note(`cluster ${cluster} has no group ${name}, so none is released`);
  }
  const differing = plans.filter(
    ({ steps, problems, keptServers }) => steps.length + problems.length + keptServers.length > 0,
  );
  return {
    plans: await withGroupLimit(invocation, differing),
    unlisted: held.filter((name) => !plans.some(({ group }) => group === name)),
  };
}

/** Runs the steps in order, until one does not succeed. */
async function runSteps(
  plans: readonly GroupFilePlan[],
): Promise<{ states: States; failure: Outcome | null }> {
  const steps = plans.flatMap((plan) => plan.steps);
  const states = new Map<GroupPlanStep, StepState>(steps.map((step) => [step, 'skipped']));
  for (const step of steps) {
    const outcome = await outcomeOf(step.run);
    if (outcome.exit === EXIT.done) {
      states.set(step, 'done');
      continue;
    }
    const isUnknown = outcome.exit === EXIT.outcomeUnknown;
    states.set(step, isUnknown ? 'unknown' : 'failed');
    // Add a summary of the whole apply. The failed step's text may say that nothing was changed, although
    // earlier steps made changes.
    const summary = `pollux: the apply has stopped at this step; ${isUnknown ? AFTER_UNKNOWN_OUTCOME : 'the steps that are marked as done stay done'}`;
    const text = [outcome.shown, outcome.text, summary].filter(Boolean).join('\n');
    return { states, failure: { ...outcome, text } };
  }
  return { states, failure: null };
}

function stateOf({ steps }: GroupFilePlan, states: States): StepState | undefined {
  const own = steps.map((step) => states.get(step));
  return own.find((state) => state !== 'done') ?? own[0];
}

function planLines(paint: Paint, plan: GroupFilePlan, states: States): string[] {
  const { group, action, steps, problems, keptServers, warnings = [] } = plan;
  const mark = { create: paint.good('+'), update: paint.warning('~'), release: paint.bad('-') }[action];
  const state = stateOf(plan, states);
  const isBroken = state === 'failed' || state === 'unknown';
  const stepLines = (step: GroupPlanStep): readonly string[] =>
    isBroken ? step.lines.map((line) => `${stateText(states.get(step) ?? 'skipped')}: ${line}`) : step.lines;
  const details = [
    ...steps.flatMap(stepLines),
    ...warnings.map((warning) => `warning: ${warning}`),
    ...keptServers.map(
      ({ id, place }) =>
        `${id} at ${place} is not in the file, and stays; list it, or add --remove-server ${id}`,
    ),
  ];
  return [
    `${mark} group ${group}${state === undefined ? '' : `: ${stateText(state)}`}`,
    ...details.map((line) => `    ${line}`),
    ...problems.map((line) => `  ${paint.bad('!')} ${line}`),
  ];
}

const planJson = (plan: GroupFilePlan, states: States) => ({
  group: plan.group,
  action: plan.action,
  changes: plan.steps.flatMap(({ lines }) => lines),
  warnings: plan.warnings ?? [],
  problems: plan.problems,
  unlistedServers: plan.keptServers.map(({ id }) => id),
  outcome: stateOf(plan, states),
});

function refusalOf(plans: readonly GroupFilePlan[]): Outcome | null {
  const unfit = plans.filter(({ problems }) => problems.length > 0).length;
  const text = `pollux: ${counted(unfit, 'group')} cannot be applied; nothing was changed`;
  return unfit === 0 ? null : { exit: EXIT.refused, json: null, text };
}

async function applyGroups(
  invocation: Invocation,
  groups: readonly DeclaredGroup[],
  options: Options,
): Promise<Outcome> {
  const { cluster, paint } = invocation;
  const isPlan = options.plan === true;
  const { plans, unlisted } = await planFile(invocation, groups, options);
  const refusal = refusalOf(plans);
  const { states, failure } =
    isPlan || refusal !== null ? { states: new Map(), failure: refusal } : await runSteps(plans);
  const lines = plans.flatMap((plan) => planLines(paint, plan, states));
  if (unlisted.length > 0)
    lines.push(
      `not in the file, and without --remove-group left as they are: ${firstNames(unlisted, UNLISTED_NAMED)}`,
    );
  lines.push(
    `cluster ${cluster}: ${counted(groups.length, 'group')} in the file, ${plans.length} with differences${isPlan ? '; this is a plan, and nothing was changed' : ''}`,
  );
  const json = { cluster, isPlan, groups: plans.map((plan) => planJson(plan, states)), unlisted };
  if (failure !== null)
    return { ...failure, json: { ...json, failure: failure.text }, shown: lineList(lines) };
  return withDetailedExitCode(done(json, lineList(lines)), options, plans.length > 0);
}

export const groupApply: Subcommand = (register) =>
  register(applyCommand(), async (invocation, { positionals: [path], options }) => {
    // The parser is imported late, because help and completion load this module too, and need neither YAML
    // nor the schemas.
    const file = await (await import('../groups/file.ts')).readGroupsFile(path);
    if (!file.ok) return failed('usage', file.refusal.message);
    for (const warning of file.value.warnings) invocation.progress.note(`warning: ${warning}`);
    const cluster = clusterOfFile(invocation, file.value.cluster);
    return applyGroups({ ...invocation, cluster }, file.value.groups, options);
  });
