/**
 * The code that `pollux apply` and `pollux group apply` share: choosing the cluster, the exit code of a plan,
 * and reporting an interrupted change.
 */
import { Option } from 'commander';
import { mayHaveTakenEffect } from '../core/primitives/refusal.ts';
import type { AdminFailure } from '../sdk/admin-client.ts';
import { usage } from './connection.ts';
import { EXIT, type Outcome } from './outcome.ts';
import type { Invocation } from './register.ts';

/** The cluster that a file is applied to. Throws CommanderError if the file and `--cluster` name different ones. */
export function clusterOfFile({ cluster, isClusterNamed }: Invocation, inFile: string | undefined): string {
  if (inFile !== undefined && isClusterNamed && inFile !== cluster)
    throw usage(`--cluster says ${cluster}, and the file says ${inFile}; leave one of them out`);
  return inFile ?? cluster;
}

/**
 * The option is named after Terraform's. Terraform reports differences with exit code 2, which pollux cannot
 * use, because 2 means wrong usage here.
 */
export const detailedExitCodeOption = () =>
  new Option(
    '--detailed-exitcode',
    `like --plan, but exit with ${EXIT.differs} if the tier differs from the file`,
  ).implies({ plan: true });

/** Gives a plan the exit code that `--detailed-exitcode` asks for. A plan that failed keeps its own code. */
export function withDetailedExitCode(
  plan: Outcome,
  options: { readonly detailedExitcode?: true },
  hasChanges: boolean,
): Outcome {
  const reportsDrift = options.detailedExitcode === true && hasChanges && plan.exit === EXIT.done;
  return reportsDrift ? { ...plan, exit: EXIT.differs } : plan;
}

/** A change is `failed` only if the tier has certainly not made it. */
export function stateAfter(failure: AdminFailure): 'failed' | 'unknown' {
  switch (failure.kind) {
    case 'outcomeUnknown':
      return 'unknown';
    case 'refused':
      return mayHaveTakenEffect(failure.refusal) ? 'unknown' : 'failed';
    case 'unreachable':
      return 'failed';
  }
}

/** The state of a change, as the terminal shows it. */
export const stateText = (state: string): string => (state === 'unknown' ? 'outcome unknown' : state);

/** The advice that is printed when the outcome of a change is unknown. */
export const AFTER_UNKNOWN_OUTCOME =
  'the change may have been made; --plan shows what is left, and it is safe to repeat the command';
