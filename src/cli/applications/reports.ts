/**
 * Records the result of a plan or an apply in each environment, and derives the command's output and exit
 * code from these results.
 */
import type { ApplicationChange } from '../../contract/applications.ts';
import { hasUnknownOutcome } from '../../contract/change-outcome.ts';
import type { AnswerOf } from '../../contract/endpoints.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import type { AdminAnswer } from '../../sdk/admin-client.ts';
import { AFTER_UNKNOWN_OUTCOME, stateAfter, stateText } from '../apply-outcome.ts';
import { EXIT, failed, type Outcome } from '../outcome.ts';
import { lineList, type Paint } from '../terminal.ts';
import { approvedGrantLines, consentLines } from './grant-text.ts';
import { isChange, planText, subjectOf } from './plan-text.ts';
import { type Circumstances, failureIn, type TargetEnvironment } from './targets.ts';

type PlanAnswer = AnswerOf<'applicationPlan'>;

/** The result in one environment. `changes` is null if no node returned a plan. */
export type EnvironmentReport = Pick<PlanAnswer, 'request' | 'warnings' | 'approvedGrants' | 'tierId'> & {
  readonly target: TargetEnvironment;
  readonly state: 'planned' | 'requested' | 'applied' | 'unchanged' | 'failed' | 'unknown' | 'skipped';
  readonly changes: readonly ApplicationChange[] | null;
  readonly failure?: Outcome;
};

/**
 * How far the command got. `check` means that an apply ended during its checks, before it changed anything.
 */
type Stage = 'plan' | 'check' | 'apply';

export function planReport(
  target: TargetEnvironment,
  answer: AdminAnswer<PlanAnswer>,
  circumstances?: Circumstances,
): EnvironmentReport {
  if (!answer.ok)
    return {
      target,
      state: 'failed',
      changes: null,
      failure: failureIn(target, answer.failure, circumstances),
    };
  const { changes, request } = answer.value;
  return {
    ...answer.value,
    target,
    state: request !== undefined || changes.some(isChange) ? 'planned' : 'unchanged',
  };
}

const UNKNOWN_OUTCOME = 'the node reports an outcome that this release of the command does not know';

export function applyReport(
  target: TargetEnvironment,
  answer: AdminAnswer<AnswerOf<'applicationApply'>>,
): EnvironmentReport {
  if (!answer.ok)
    return {
      target,
      state: stateAfter(answer.failure),
      changes: null,
      failure: failureIn(target, answer.failure),
    };
  const { changes, request } = answer.value;
  if (request !== undefined) return { ...answer.value, target, state: 'requested' };
  if (changes.some(hasUnknownOutcome))
    return { ...answer.value, target, state: 'unknown', failure: failed('outcomeUnknown', UNKNOWN_OUTCOME) };
  const [broken, ...alsoBroken] = changes.filter(({ refusal }) => refusal !== undefined);
  if (broken?.refusal === undefined)
    return { ...answer.value, target, state: changes.some(isChange) ? 'applied' : 'unchanged' };
  const { code, message } = broken.refusal;
  const failure = { kind: 'refused', refusal: { code, message }, node: answer.node } as const;
  return {
    ...answer.value,
    target,
    state: broken.isStored ? 'failed' : stateAfter(failure),
    failure: failureIn(target, failure, alsoBroken.length === 0 ? { subject: subjectOf(broken) } : {}),
  };
}

export const skippedReport = ({ target }: EnvironmentReport): EnvironmentReport => ({
  target,
  state: 'skipped',
  changes: null,
});

/** Whether the tier has committed all changes. A RocketMQ master may still be waiting for some of them. */
const isCommitted = ({ changes, request }: EnvironmentReport): boolean =>
  request === undefined &&
  changes?.some(hasUnknownOutcome) !== true &&
  changes?.every(({ outcome, isStored }) => outcome !== 'failed' || isStored) === true;

const mayHaveChanged = ({ state, changes }: EnvironmentReport): boolean =>
  state === 'unknown' ||
  state === 'requested' ||
  (changes ?? []).some(({ outcome, isStored }) => outcome === 'done' || outcome === 'begun' || isStored);

const statesOf = (reports: readonly EnvironmentReport[]): string[] =>
  reports.flatMap((report) => {
    const state = report.state === 'failed' && isCommitted(report) ? 'stored' : stateText(report.state);
    return report.target.name === null ? [] : `${report.target.name} ${state}`;
  });

function requestSummary(reports: readonly EnvironmentReport[]): string {
  const hasSeveral = reports.length > 1;
  const lines = reports.flatMap(({ target, request }) =>
    request === undefined
      ? []
      : `${hasSeveral ? `${target.name}: ` : ''}left as request ${request.id}, whose approval applies it; 'pollux application requests' shows its state`,
  );
  const next = reports.some(({ state }) => state === 'skipped')
    ? '; repeat the command after the approval'
    : '';
  return lineList(hasSeveral ? [...lines, statesOf(reports).join(', ') + next] : lines);
}

function successSummary(reports: readonly EnvironmentReport[], stage: Stage): string {
  if (reports.some(({ state }) => state === 'requested')) return requestSummary(reports);
  if (reports.every(({ state }) => state === 'unchanged')) return 'nothing to change';
  const count = counted(reports.flatMap(({ changes }) => changes ?? []).filter(isChange).length, 'change');
  return stage === 'plan' ? `${count} planned; nothing was changed` : `${count} applied`;
}

function failureSummary(reports: readonly EnvironmentReport[], stage: Stage): string {
  if (stage !== 'apply') return reports.length > 1 ? 'pollux: no environment was changed' : '';
  if (reports.every(isCommitted))
    return 'pollux: everything is stored, and the tier brings it to the masters by itself; the same command succeeds once they have it';
  if (!reports.some(mayHaveChanged)) return 'pollux: nothing was changed';
  const states = statesOf(reports).join(', ');
  return reports.some(({ state }) => state === 'unknown')
    ? `pollux: ${states || stateText('unknown')}; ${AFTER_UNKNOWN_OUTCOME}`
    : `pollux: ${states || 'the apply is incomplete'}; the same command continues where this one stopped`;
}

function diffsOf(
  paint: Paint,
  { target, changes, request, approvedGrants = [], warnings = [] }: EnvironmentReport,
): string[] {
  if (changes === null) return [];
  const remarks = lineList([
    ...approvedGrantLines(approvedGrants).map((line) => paint.quiet(`  = ${line}`)),
    ...consentLines(paint, request?.consents ?? []),
    ...warnings.map((text) => paint.warning(`  Warning: ${text}`)),
  ]);
  return [[planText(paint, target.title, changes), remarks].filter((text) => text !== '').join('\n')];
}

export function outcomeOfReports(paint: Paint, reports: readonly EnvironmentReport[], stage: Stage): Outcome {
  const failures = reports.flatMap(({ failure }) => failure ?? []);
  const [firstFailure] = failures;
  const environments = reports.map((report) => ({
    name: report.target.name,
    cluster: report.target.cluster,
    state: report.state,
    changes: report.changes ?? [],
    request: report.request,
    approvedGrants: report.approvedGrants,
    warnings: report.warnings,
    ...Object(report.failure?.json),
  }));
  const json = {
    application: reports[0]?.target.declaration.name,
    isPlan: stage === 'plan',
    environments,
    ...Object(firstFailure?.json),
  };
  const diffs = reports.flatMap((report) => diffsOf(paint, report));
  const output = { json, ...(diffs.length > 0 && { shown: diffs.join('\n\n') }) };
  if (firstFailure === undefined) return { ...output, exit: EXIT.done, text: successSummary(reports, stage) };
  // Once something may have changed, only `outcomeUnknown` fits. The other exit codes promise that nothing is
  // left half done.
  const exit = reports.some(mayHaveChanged) ? EXIT.outcomeUnknown : firstFailure.exit;
  return {
    ...output,
    exit,
    text: [...failures.map(({ text }) => text), failureSummary(reports, stage)].join('\n'),
  };
}
