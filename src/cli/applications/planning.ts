/** Plans all environments of a file. `--plan` and an apply both begin here, so they run the same checks. */
import type { ApplicationRequest } from '../../contract/applications.ts';
import type { AnswerOf } from '../../contract/endpoints.ts';
import { grantText, permits } from '../../core/access/roles.ts';
import type { Refusal } from '../../core/primitives/refusal.ts';
import { isRefusedWith } from '../ask.ts';
import { type EnvironmentReport, planReport } from './reports.ts';
import { checkOwnCluster, type TargetEnvironment } from './targets.ts';

/**
 * The request fields that come from command-line options. They are sent with the declaration of every
 * environment.
 */
export type Terms = Omit<ApplicationRequest, 'application'>;

export const callOf = ({ cluster, declaration }: TargetEnvironment, terms: Terms) => ({
  query: { cluster },
  body: { application: declaration, ...terms },
});

/** Returns the refusal if the token may not apply the file, and null if it may. */
function tokenRefusal(
  { cluster, declaration }: TargetEnvironment,
  { token }: AnswerOf<'caller'>,
): Refusal | null {
  const application = `${cluster}/${declaration.name}`;
  const needed = 'That needs a token of its owner, of an operator or of an admin.';
  if (token === null)
    return { code: 'unauthorized', message: `No token was given to change ${application}. ${needed}` };
  if (permits(token, 'own', application)) return null;
  return {
    code: 'notPermitted',
    message: `The token ${token.name} (${grantText(token)}) may not change ${application}. ${needed}`,
  };
}

const withWarning = (report: EnvironmentReport, warning: string): EnvironmentReport => ({
  ...report,
  warnings: [...(report.warnings ?? []), warning],
});

/**
 * Plans one environment against the current state. The token is checked in a separate request, because a node
 * answers a plan with an unknown token as it answers a reader's.
 */
async function planAlone(
  target: TargetEnvironment,
  terms: Terms,
  isOnlyPlan: boolean,
): Promise<EnvironmentReport> {
  const plan = planReport(target, await target.client.call('applicationPlan', callOf(target, terms)));
  if (plan.failure !== undefined) return plan;
  const caller = await target.client.call('caller', {});
  if (!caller.ok) return planReport(target, caller);
  const refusal = tokenRefusal(target, caller.value);
  if (refusal === null) return plan;
  if (!isOnlyPlan)
    return planReport(target, { ok: false, failure: { kind: 'refused', refusal, node: caller.node } });
  return plan.state === 'planned'
    ? withWarning(plan, `This plan assumes an operator's rights. ${refusal.message}`)
    : plan;
}

/**
 * Plans an environment a second time, against the state that its tier will have once the file's earlier
 * environments are applied.
 */
async function planAfter(
  plan: EnvironmentReport,
  earlier: readonly TargetEnvironment[],
  terms: Terms,
): Promise<EnvironmentReport> {
  const { target } = plan;
  const { query, body } = callOf(target, terms);
  const after = earlier.map(({ cluster, declaration }) => ({ cluster, application: declaration }));
  const answer = await target.client.call('applicationPlan', { query, body: { ...body, after } });
  const names = earlier.map(({ name }) => name).join(', ');
  if (!answer.ok && isRefusedWith(answer.failure, 'bodyTooLarge'))
    return withWarning(plan, `The file is too large to check this environment together with ${names}.`);
  const sharesName = !answer.ok && isRefusedWith(answer.failure, 'duplicateName');
  const report = planReport(target, answer, {
    subject: `once ${names} is applied to the same tier`,
    ...(sharesName && {
      next: "give each environment a tier of its own, and list that tier under the environment's nodes",
    }),
  });
  return { ...report, warnings: plan.warnings };
}

export async function planEnvironments(
  targets: readonly TargetEnvironment[],
  terms: Terms,
  isOnlyPlan: boolean,
): Promise<EnvironmentReport[]> {
  const alone = await Promise.all(targets.map((target) => planAlone(target, terms, isOnlyPlan)));
  const plans: EnvironmentReport[] = [];
  for (const plan of alone) {
    const onSameTier = plans.filter(({ tierId }) => tierId !== undefined && tierId === plan.tierId);
    checkOwnCluster(
      plan.target,
      onSameTier.map(({ target }) => target),
    );
    const changing = onSameTier.filter(({ state }) => state === 'planned').map(({ target }) => target);
    plans.push(changing.length === 0 ? plan : await planAfter(plan, changing, terms));
  }
  return plans;
}
