/**
 * Plans an apply and runs all its checks, including those that query the brokers. The endpoints that plan,
 * apply and approve all begin here.
 */

import { setImmediate as nextTurn } from 'node:timers/promises';
import type {
  ApplicationChange,
  ApplicationRequest,
  ApprovedGrant,
  PlanRequest,
} from '../../contract/applications.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { approvedGrantsOf, isNamedIn, isSameGrant } from '../../core/state/applications/approved-grants.ts';
import type { Consent } from '../../core/state/applications/request.ts';
import type { Command } from '../../core/state/command.ts';
import { findTopic } from '../../core/state/queries.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { changeInspector } from '../change-plans/findings.ts';
import { type HttpListenerPorts, readBarrier } from '../endpoint.ts';
import { checkClosingByMoves } from '../endpoints/closing.ts';
import { checkRecount, replicaWarnings } from '../endpoints/external-clusters.ts';
import { checkAllRead } from '../endpoints/rocketmq-topics.ts';
import { knownTakeovers, withAdoptions, withTakeovers } from './adoptions.ts';
import { checkClosedTopics } from './closed-topics.ts';
import { approvalsNeeded, checkGrantable, grantsNeeded } from './consents.ts';
import { grantWarnings } from './grant-checks.ts';
import { batchesOf } from './log-entries.ts';
import { isChange, planApplication } from './plan.ts';
import type { ApplicationPlan, ApplyStep, Planning } from './steps.ts';
import { DryRun, type PlanBaseline } from './trial.ts';
import { unusedSettingWarnings } from './unused-settings.ts';

const STEPS_INSPECTED_AT_ONCE = 8;

export type CheckedPlan = {
  readonly steps: readonly ApplyStep[];
  readonly changes: ApplicationChange[];
  readonly consents: readonly Consent[];
  readonly warnings: string[];
  /**
   * The grants that were given by approving requests, and that remain in force although the file does not
   * list them.
   */
  readonly approvedGrants: ApprovedGrant[];
};

/**
 * Who asks for the plan. `isOwner` is true if the author lacks an operator's rights, and acts only as the
 * application's owner.
 */
export type PlanAuthor = { readonly by: string; readonly isOwner: boolean };

export const baselineOf = ({ nodeApi }: HttpListenerPorts): PlanBaseline => ({
  state: nodeApi.state(),
  usedBytes: nodeApi.stateBytes?.(),
});

async function webhookWarnings(
  { governance }: HttpListenerPorts,
  cluster: string,
  { name, webhook }: ApplicationRequest['application'],
): Promise<string[]> {
  if (webhook === undefined) return [];
  const objection = await governance.view('webhookObjection', { application: `${cluster}/${name}`, webhook });
  if (!objection.ok) return [`the webhook was not checked. ${objection.refusal.message}`];
  return objection.value === null ? [] : [`the webhook will not be called: ${objection.value}.`];
}

/**
 * Returns the state that the tier will have once the file's earlier environments are applied. They affect
 * this plan, because all clusters of a tier share RocketMQ's topic names and the tier's limits.
 */
async function baselineAfter(
  ports: HttpListenerPorts,
  { after = [], remove }: PlanRequest,
  author: Planning['author'],
): Promise<Result<PlanBaseline>> {
  let baseline = baselineOf(ports);
  for (const [position, { cluster, application }] of after.entries()) {
    const planned = planApplication(baseline, cluster, { application, remove }, author);
    if (!planned.ok)
      return refused(planned.refusal.code, planned.refusal.message, { field: `after.${position}` });
    for (const batch of batchesOf(planned.value)) {
      const trial = new DryRun(baseline);
      // The results can be ignored, because `planApplication` has already run these commands successfully.
      for (const command of batch.flatMap((step) => step.commands)) trial.run(command);
      baseline = trial.result();
      await nextTurn();
    }
    await nextTurn();
  }
  return accepted(baseline);
}

function remainingApprovedGrants(
  state: MetadataState,
  cluster: string,
  { application, remove }: ApplicationRequest,
): ApprovedGrant[] {
  const listed = new Map(application.topics.map(({ name, grants }) => [name, grants]));
  return approvedGrantsOf(state.applications.get(`${cluster}/${application.name}`))
    .filter((grant) => !remove.topics.includes(grant.topic) && !isNamedIn(listed.get(grant.topic), grant))
    .filter((grant) => !remove.grants?.some((withdrawn) => isSameGrant(withdrawn, grant)));
}

/** Adds to each step that changes a topic's queues what the connected clients and the brokers say about that. */
async function withFindings(
  ports: HttpListenerPorts,
  { state, cluster, application, steps }: ApplicationPlan,
): Promise<ApplyStep[]> {
  const inspect = changeInspector(ports, cluster);
  const inspected = async (step: ApplyStep): Promise<ApplyStep> => {
    const command = step.commands.find((one) => one.type === 'queueChange.begin');
    const topic = command === undefined ? null : findTopic(state, command.cluster, command.name);
    if (command === undefined || topic === null) return step;
    // The same apply may change the retention too.
    const { retention } = application.topics.find(({ name }) => name === topic.name) ?? {};
    const { warnings, strandsClients } = await inspect({ ...topic, retention }, command.to);
    const notes = [...step.change.notes, ...warnings.map((text) => `Warning: ${text}`)];
    return { ...step, change: { ...step.change, notes, ...(strandsClients && { strandsClients }) } };
  };
  const all: ApplyStep[] = [];
  for (let first = 0; first < steps.length; first += STEPS_INSPECTED_AT_ONCE) {
    const batch = steps.slice(first, first + STEPS_INSPECTED_AT_ONCE);
    all.push(...(await Promise.all(batch.map(inspected))));
  }
  return all;
}

export async function checkedPlan(
  ports: HttpListenerPorts,
  cluster: string,
  body: PlanRequest,
  { by, isOwner }: PlanAuthor,
): Promise<Result<CheckedPlan>> {
  const current = await readBarrier(ports);
  if (!current.ok) return current;
  const author = { by, wallMs: ports.clock.now().wallMs };
  const baseline = await baselineAfter(ports, body, author);
  if (!baseline.ok) return baseline;
  const { state } = baseline.value;
  const planned = planApplication(baseline.value, cluster, body, author);
  if (!planned.ok) return planned;
  const usable = isOwner ? checkClosedTopics(state, cluster, body.application) : accepted(null);
  if (!usable.ok) return usable;
  const commands = planned.value.flatMap((step) => step.commands);
  for (const command of commands) {
    const checked = await (command.type === 'rocketmqTopic.remove'
      ? checkAllRead(ports, command.name, '`pollux topic remove --force`')
      : checkRecount(ports, command));
    if (!checked.ok) return checked;
  }
  const approvals = isOwner ? await approvalsNeeded(ports, state, cluster, planned.value) : accepted([]);
  if (!approvals.ok) return approvals;
  const ofClosing = await checkClosingByMoves(ports, commands);
  if (!ofClosing.ok) return ofClosing;
  const plan = { state, cluster, application: body.application, steps: planned.value };
  const [ofReplicas, worded, takeovers] = await Promise.all([
    replicaWarnings(ports, commands),
    withAdoptions(ports, plan),
    knownTakeovers(ports, state, cluster, commands),
  ]);
  const [ofWebhook, inspected, ofSettings] = await Promise.all([
    webhookWarnings(ports, cluster, body.application),
    withFindings(ports, { ...plan, steps: worded }),
    unusedSettingWarnings(ports, { ...plan, steps: worded }),
  ]);
  const steps = withTakeovers(inspected, takeovers).map(({ change, ...step }) => {
    // An adopted topic keeps its existing replicas, so the warnings about the replicas of a new topic do not
    // apply.
    const warningsOf = (command: Command) =>
      change.action === 'adopt' && command.type === 'topic.add'
        ? []
        : [...(ofClosing.value.get(command) ?? []), ...ofReplicas(command)];
    const warnings = (change.kind === 'application' ? ofWebhook : step.commands.flatMap(warningsOf)).map(
      (text) => `Warning: ${text}`,
    );
    return { ...step, change: { ...change, notes: [...change.notes, ...warnings] } };
  });
  const grants = grantsNeeded(state, cluster, body.application);
  const grantable = checkGrantable(cluster, grants);
  if (!grantable.ok) return grantable;
  return accepted({
    steps,
    changes: steps.filter(isChange).map(({ change }) => change),
    consents: [...grants, ...approvals.value],
    warnings: [...grantWarnings(state, cluster, body), ...ofSettings],
    approvedGrants: remainingApprovedGrants(state, cluster, body),
  });
}
