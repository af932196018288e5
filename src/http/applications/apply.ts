/** Carries out the plan of an application, and reports the outcome of each step. */
import type { ApplicationChange, ApplicationRequest } from '../../contract/applications.ts';
import type { Refusal } from '../../core/primitives/refusal.ts';
import type { ApplyCommand } from '../../core/state/applications/transaction.ts';
import { awaitSets, type EndpointOutcome, type HttpListenerPorts, propose } from '../endpoint.ts';
import { brokerSetsOf } from '../endpoints/rocketmq-groups.ts';
import { logEntriesOf } from './log-entries.ts';
import { isChange } from './plan.ts';
import type { ApplyStep } from './steps.ts';

/** The log entry that was refused, or whose outcome is unknown. The entries before it are committed. */
type Failure = {
  readonly steps: readonly ApplyStep[];
  readonly refusal: Refusal;
  readonly isFirstEntry: boolean;
};

/** Commits the steps, and before them the decision of their request. Stops at the first failure, and returns it. */
export async function commitSteps(
  ports: HttpListenerPorts,
  steps: readonly ApplyStep[],
  decision?: ApplyCommand,
): Promise<Failure | null> {
  const entries = logEntriesOf(steps, decision);
  for (const [position, entry] of entries.entries()) {
    const committed = await propose(ports, entry.command);
    if (!committed.ok)
      return { steps: entry.steps, refusal: committed.refusal, isFirstEntry: position === 0 };
  }
  return null;
}

const failed = ({ change }: ApplyStep, refusal: Refusal): ApplicationChange => ({
  ...change,
  outcome: 'failed',
  refusal,
});

const beginsQueueChange = ({ commands }: ApplyStep): boolean =>
  commands.some(({ type }) => type === 'queueChange.begin' || type === 'rocketmqQueueChange.begin');

/** The broker sets that have to hold what the request declares, or to lose what it removes. */
function setsOfRequest(
  ports: HttpListenerPorts,
  cluster: string,
  { application, remove }: ApplicationRequest,
): string[] {
  const isOnAll = application.consumerGroups.length + remove.topics.length > 0;
  return brokerSetsOf(ports.nodeApi.state(), cluster).filter(
    (set) =>
      isOnAll ||
      application.topics.some(({ queues }) => typeof queues === 'number' || Object.hasOwn(queues, set)),
  );
}

/**
 * The outcome of each step. RocketMQ's masters are asked once, after all commands are committed. They are asked
 * even if nothing was committed, because an earlier apply may have stored what they have not taken yet.
 */
export async function confirmSteps(
  ports: HttpListenerPorts,
  cluster: string,
  request: ApplicationRequest,
  steps: readonly ApplyStep[],
  failure: Failure | null,
): Promise<ApplicationChange[]> {
  const firstFailed =
    failure === null ? steps.length : steps.findIndex((step) => failure.steps.includes(step));
  const committed = new Set(steps.slice(0, firstFailed));
  const setsOf = (step: ApplyStep): readonly string[] => (step.commands.length > 0 ? step.sets : []);
  const sets = [
    ...[...committed].flatMap(setsOf),
    ...(failure ? [] : setsOfRequest(ports, cluster, request)),
  ];
  const { application, remove } = request;
  const names = [
    ...[...application.topics, ...application.consumerGroups].map(({ name }) => name),
    ...remove.topics,
  ];
  const taken = await awaitSets(ports, [...new Set(sets)], names);
  const changes = steps.flatMap((step): ApplicationChange[] => {
    if (failure?.steps.includes(step)) return [failed(step, failure.refusal)];
    if (!isChange(step)) return [];
    if (step.change.action === 'keep') return [step.change];
    // Bounds, limits and grants have no command of their own: the first entry stores them with the application.
    if (step.commands.length === 0 && failure !== null)
      return [firstFailed === 0 ? failed(step, failure.refusal) : { ...step.change, outcome: 'done' }];
    if (!committed.has(step)) return [{ ...step.change, outcome: 'skipped' }];
    if (!taken.ok && setsOf(step).length > 0) return [{ ...failed(step, taken.refusal), isStored: true }];
    return [{ ...step.change, outcome: beginsQueueChange(step) ? 'begun' : 'done' }];
  });
  if (taken.ok || changes.some(({ outcome }) => outcome === 'failed')) return changes;
  const { name } = request.application;
  const notes = ['RocketMQ has not confirmed its topics and consumer groups.'];
  return [
    ...changes,
    {
      kind: 'application',
      name,
      action: 'update',
      fields: [],
      notes,
      outcome: 'failed',
      isStored: true,
      refusal: taken.refusal,
    },
  ];
}

/** An apply that fails halfway is still answered with its changes, so the audit log has to be told. */
export function appliedOutcome<Answer extends { readonly changes: readonly ApplicationChange[] }>(
  value: Answer,
): EndpointOutcome<Answer> {
  const reason = value.changes.find(({ refusal }) => refusal !== undefined)?.refusal?.code;
  return { ok: true, value, ...(reason && { audited: { outcome: 'failed', reason } }) };
}
