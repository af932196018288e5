/** The plan of one group of a file: the steps of its apply, and the problems that keep the whole file from being applied. */
import type { BodyInputOf } from '../../contract/endpoints.ts';
import type { GroupPlanAnswer } from '../../contract/groups.ts';
import { failureText, type Outcome } from '../outcome.ts';
import type { Invocation } from '../register.ts';

export type GroupPlanStep = {
  /** The lines that the plan prints for this step: its changes and its warnings. */
  readonly lines: readonly string[];
  /** Makes the change, and waits until it is complete. A failed request throws, as described in `ask.ts`. */
  run(): Promise<Outcome>;
};

export type GroupPlanSteps = {
  readonly steps: readonly GroupPlanStep[];
  readonly problems: readonly string[];
};

export type GroupFilePlan = GroupPlanSteps & {
  readonly group: string;
  readonly action: 'create' | 'update' | 'release';
  /** Warnings about the effects that clients will see once all steps are done. */
  readonly warnings?: readonly string[];
  /**
   * The group's servers that the file does not list. They stay in the group, because no `--remove-server`
   * names them.
   */
  readonly keptServers: readonly { readonly id: string; readonly place: string }[];
};

export const NO_STEPS: GroupPlanSteps = { steps: [], problems: [] };

export const onlyProblems = (...problems: readonly string[]): GroupPlanSteps => ({ steps: [], problems });

export const inSequence = (...parts: readonly GroupPlanSteps[]): GroupPlanSteps => ({
  steps: parts.flatMap(({ steps }) => steps),
  problems: [...new Set(parts.flatMap(({ problems }) => problems))],
});

export const findingText = ({ replica, message }: GroupPlanAnswer['problems'][number]): string =>
  replica === null ? message : `${replica}: ${message}`;

export const warningLines = ({ warnings }: GroupPlanAnswer): string[] =>
  warnings.map((warning) => `warning: ${findingText(warning)}`);

export type Changes = BodyInputOf<'groupChangeCheck'>;

/** Asks a node whether these changes work one after the other, and whether the token may make them. */
export async function checkChanges({ client, cluster }: Invocation, group: string, changes: Changes) {
  const answer = await client.call('groupChangeCheck', {
    parameters: { group },
    query: { cluster },
    body: changes,
  });
  return answer.ok ? answer.value : { problems: [failureText(answer.failure)], warnings: [] };
}

/** Formats the value of a group's setting, owner or labels for a plan. */
export function fieldText(value: unknown): string {
  const text =
    typeof value === 'object' && value !== null
      ? Object.entries(value)
          .map((pair) => pair.join('='))
          .join(', ')
      : String(value ?? '');
  return text || 'not set';
}
