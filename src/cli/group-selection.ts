/** `--all` and `--label`: runs a command whose first argument is a group for many groups, one after the other. */

import { type Command, Option } from 'commander';
import type { GroupSummary } from '../contract/groups.ts';
import { counted } from '../core/primitives/figure-text.ts';
import type { AdminAnswer } from '../sdk/admin-client.ts';
import { orFail, outcomeOf } from './ask.ts';
import { usage } from './connection.ts';
import { listGroups } from './lists.ts';
import { collect, type Pair, readPair } from './option-values.ts';
import { done, EXIT, type Outcome } from './outcome.ts';
import { extend, type Invocation, type Register } from './register.ts';
import { oneLine, section } from './terminal.ts';

export type Selection = { readonly all?: boolean; readonly label?: readonly Pair[] };

/** The groups that a command can be used on. A selection leaves out the others. */
type Scope = { readonly text: string; readonly has: (group: GroupSummary) => boolean };

export const SCOPES = {
  any: { text: 'group', has: () => true },
  managed: { text: 'managed group', has: ({ watchOnly }) => !watchOnly },
  watched: { text: 'watch-only group', has: ({ watchOnly }) => watchOnly },
  redis: { text: 'Redis group', has: ({ kind }) => kind === 'redis' },
  managedRedis: { text: 'managed Redis group', has: ({ kind, watchOnly }) => kind === 'redis' && !watchOnly },
} as const satisfies Record<string, Scope>;

export const labelOption = (what: string) =>
  new Option(
    '--label <name=value>',
    `${what} with this label; if you repeat the option, a group must have all the labels`,
  ).argParser(collect(readPair));

export const withSelection = (command: Command, scope: Scope) =>
  command
    .option('--all', `run the command for every ${scope.text} of the cluster`)
    .addOption(labelOption(`run the command for every ${scope.text}`).conflicts('all'));

export const isSelecting = ({ all, label }: Selection): boolean => all === true || label !== undefined;

export const hasLabels = (
  { labels }: { readonly labels: Record<string, string> },
  wanted: readonly Pair[] = [],
): boolean => wanted.every(([name, value]) => labels[name] === value);

/** The names of the selected groups. An empty selection is refused, because a mistyped label must not look like success. */
export async function selectedGroups(
  { client, cluster }: Invocation,
  { label }: Selection,
  scope: Scope,
): Promise<AdminAnswer<readonly string[]>> {
  const answer = await listGroups(client, cluster);
  if (!answer.ok) return answer;
  const names = answer.value.groups
    .filter((one) => scope.has(one) && hasLabels(one, label))
    .map(({ name }) => name);
  if (names.length > 0) return { ...answer, value: names };
  const labels = label === undefined ? '' : ` with ${label.map((pair) => pair.join('=')).join(' and ')}`;
  const refusal = {
    code: 'unknownGroup' as const,
    message: `The cluster ${cluster} has no ${scope.text}${labels}.`,
  };
  return { ok: false, failure: { kind: 'refused', refusal, node: answer.node } };
}

type Result = { readonly group: string; readonly outcome: Outcome };

function summed({ paint }: Invocation, results: readonly Result[], notBegun: readonly string[]): Outcome {
  const json = {
    groups: results.map(({ group, outcome }) => ({ group, exit: outcome.exit, result: outcome.json })),
    notBegun,
  };
  const shown = results
    .map(({ group, outcome }) =>
      section(paint, group, [outcome.shown ?? [], outcome.text].flat().join('\n').trimEnd()),
    )
    .join('');
  const failures = results.filter(({ outcome }) => outcome.exit !== EXIT.done);
  if (failures.length === 0)
    return done(json, `${shown.trimStart()}\n${counted(results.length, 'group')}, no failure`);
  const rest =
    notBegun.length === 0
      ? ''
      : `; not begun: ${notBegun.join(', ')} (--keep-going does not stop at a failure)`;
  const text = `pollux: failed for ${failures.length} of ${counted(results.length, 'group')}: ${failures.map(({ group }) => group).join(', ')}${rest}`;
  const isUnknown = failures.some(({ outcome }) => outcome.exit === EXIT.outcomeUnknown);
  return {
    exit: isUnknown ? EXIT.outcomeUnknown : (failures[0]?.outcome.exit ?? EXIT.refused),
    json,
    shown: shown.trimStart(),
    text: oneLine(text),
  };
}

async function runForEach(
  invocation: Invocation,
  groups: readonly string[],
  keepsGoing: boolean,
  run: (group: string) => Promise<Outcome>,
): Promise<Outcome> {
  const results: Result[] = [];
  for (const group of groups) {
    const outcome = await outcomeOf(() => run(group));
    results.push({ group, outcome });
    const hasFailed = outcome.exit !== EXIT.done;
    invocation.progress.note(
      oneLine(`${results.length} of ${groups.length}: ${group} ${hasFailed ? 'failed' : 'ok'}`),
    );
    if (hasFailed && !keepsGoing) break;
  }
  return summed(invocation, results, groups.slice(results.length));
}

/**
 * Wraps `register` for a command whose first argument is `<group>`. A change stops at the first failure, so that a
 * mistake reaches one group only. A plan does not stop, and neither does a command with `stops: false`.
 */
export const forGroups =
  (register: Register, scope: Scope, { stops } = { stops: true }): Register =>
  (command, body) => {
    const [, ...others] = command.registeredArguments.map((argument) => argument.name());
    for (const argument of command.registeredArguments) argument.argOptional();
    const selecting = extend(command, (one) => withSelection(one, scope));
    if (stops)
      command.option('--keep-going', 'with --all or --label: do not stop at the first group that fails');
    return register(selecting, async (invocation, { positionals, options }) => {
      const words = command.args;
      const isMany = isSelecting(options);
      if (words.length !== others.length + (isMany ? 0 : 1))
        throw usage(
          `name one group, or give --all or --label${others.map((name) => `; then the ${name}`).join('')}`,
        );
      if (!isMany) return body(invocation, { positionals, options });
      const groups = orFail(
        await invocation.progress.during('asking for the groups', selectedGroups(invocation, options, scope)),
      );
      const keepsGoing = !stops || options['keepGoing'] === true || options['plan'] === true;
      // No group was typed, so `words` holds only the arguments that follow it.
      return runForEach(invocation, groups, keepsGoing, (group) =>
        body(invocation, { positionals: [group, ...words] as typeof positionals, options }),
      );
    });
  };
