/**
 * Plans the update or the release of an existing group. New servers are added first, because a stricter
 * policy may need them. Servers are removed last, because the group may need them until it has its new
 * servers or a weaker policy.
 */
import { isDeepStrictEqual } from 'node:util';
import type { GroupDetail } from '../../contract/groups.ts';
import { commandFor } from '../../core/primitives/command-line.ts';
import { orFail } from '../ask.ts';
import { planOrRelease } from '../commands/group-release.ts';
import { done, EXIT } from '../outcome.ts';
import type { Invocation } from '../register.ts';
import type { Claims } from './claims.ts';
import type { DeclaredGroup } from './file.ts';
import {
  type Changes,
  checkChanges,
  fieldText,
  type GroupFilePlan,
  type GroupPlanSteps,
  inSequence,
  NO_STEPS,
  onlyProblems,
} from './plan.ts';
import { isLeaving, isSameServer, mismatchesOf, placeOf, planAddition, removalStep } from './server-steps.ts';
import { planSettings } from './setting-steps.ts';

const targetOf = ({ cluster }: Invocation, group: string) => ({ parameters: { group }, query: { cluster } });

/**
 * Plans the changes of the policy, the timeouts, the owner and the labels, which are all made by one request.
 */
function planFields(
  invocation: Invocation,
  { fields }: DeclaredGroup,
  held: GroupDetail,
): GroupPlanSteps & Pick<Changes, 'change'> {
  const changed = Object.entries(fields).filter(
    ([name, value]) => !isDeepStrictEqual(Reflect.get(held, name), value),
  );
  if (changed.length === 0) return NO_STEPS;
  const change = Object.fromEntries(changed);
  const lines = changed.map(
    ([name, value]) => `${name}: ${fieldText(Reflect.get(held, name))} -> ${fieldText(value)}`,
  );
  const run = async () =>
    done(
      orFail(
        await invocation.client.call('groupChange', { ...targetOf(invocation, held.name), body: change }),
      ),
      '',
    );
  return { change, steps: [{ lines, run }], problems: [] };
}

function whyUnchangeable({ kind }: DeclaredGroup, held: GroupDetail): string | null {
  if (held.watchOnly) return `it is only watched; first run '${commandFor(held, 'group take')}'`;
  return kind === undefined || kind === held.kind ? null : `its kind is ${held.kind}, and cannot change`;
}

/**
 * Plans the changes of one existing group. `removedIds` holds all values of `--remove-server`, including the
 * servers of other groups.
 */
export async function planUpdate(
  invocation: Invocation,
  wanted: DeclaredGroup,
  claims: Claims,
  removedIds: readonly string[],
): Promise<GroupFilePlan & { readonly removedIds: readonly string[] }> {
  const { name, servers } = wanted;
  const held = orFail(await invocation.client.call('groupGet', targetOf(invocation, name)));
  const unlisted = held.replicas.filter((one) => !servers.some((server) => isSameServer(one, server)));
  const removed = held.replicas.filter(({ id }) => removedIds.includes(id));
  const kept = unlisted.filter((one) => !removed.includes(one) && !isLeaving(held, one));
  const head = {
    group: name,
    action: 'update',
    keptServers: kept.map((one) => ({ id: one.id, place: placeOf(one) })),
    removedIds: removed.map(({ id }) => id),
  } as const;
  const why = whyUnchangeable(wanted, held);
  if (why !== null) return { ...head, ...onlyProblems(why) };

  const additions = [];
  for (const server of servers)
    if (!held.replicas.some((one) => isSameServer(one, server)))
      additions.push(await planAddition(invocation, name, server, claims));
  const settings = await planSettings(invocation, name, wanted.redis, additions.length > 0);
  const fields = planFields(invocation, wanted, held);
  const removals = {
    steps: removed.map((server) => removalStep(invocation, name, server)),
    problems: removed.flatMap((one) =>
      unlisted.includes(one) ? [] : `--remove-server names ${one.id}, which the file still lists`,
    ),
  };
  const mismatches = onlyProblems(...servers.flatMap((server) => mismatchesOf(held, server)));
  const all = inSequence(mismatches, ...additions, settings, fields, removals);
  if (all.steps.length === 0) return { ...head, ...all };

  const changes: Changes = {
    add: additions.flatMap(({ added }) => added ?? []),
    align: settings.steps.length > 0,
    change: fields.change,
    remove: head.removedIds,
  };
  const { problems, warnings } = await checkChanges(invocation, name, changes);
  // Loaded only here, because it imports the core's write rule, which would slow the start of every group command.
  const { writeStopProblems } = await import('./write-stop.ts');
  const refusals = onlyProblems(...problems, ...writeStopProblems(held, changes));
  return { ...head, ...inSequence(all, refusals), warnings };
}

export async function planRelease(invocation: Invocation, group: string): Promise<GroupFilePlan> {
  const target = targetOf(invocation, group);
  const head = { group, action: 'release', keptServers: [] } as const;
  const { problems } = await checkChanges(invocation, group, { release: true });
  if (problems.length > 0) return { ...head, ...onlyProblems(...problems) };
  const shown = await planOrRelease(invocation, target, true, false);
  if (shown.exit !== EXIT.done) return { ...head, ...onlyProblems(shown.text) };
  const run = async () => {
    const released = await planOrRelease(invocation, target, false, true);
    // Print the output of the release now. It names the servers that were not reached and the commands for
    // the Sentinels, and no later command can show these.
    if (released.exit === EXIT.done)
      for (const line of released.text.split('\n')) invocation.progress.note(line);
    return released;
  };
  return { ...head, steps: [{ lines: shown.text.split('\n'), run }], problems: [] };
}
