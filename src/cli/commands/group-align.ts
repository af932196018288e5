/**
 * `pollux group align`: copies the master's Redis settings to the slaves, or changes a setting on all servers, in
 * memory and in their configuration files.
 */

import { setTimeout as pause } from 'node:timers/promises';
import { Command } from 'commander';
import type { AlignmentPlanAnswer, AlignRequest } from '../../contract/alignment.ts';
import type { GroupReplica } from '../../contract/groups.ts';
import { must } from '../../core/primitives/assert.ts';
import { commandFor, commandLine } from '../../core/primitives/command-line.ts';
import { openTable } from '../../core/primitives/unknown-values.ts';
import { follow, isRefusedWith, orFail } from '../ask.ts';
import { maxWaitOption } from '../duration-options.ts';
import { forGroups, SCOPES } from '../group-selection.ts';
import { collect, readPair } from '../option-values.ts';
import { done, EXIT, type Outcome } from '../outcome.ts';
import type { CommandLine, Invocation, OptionsOf, Subcommand } from '../register.ts';
import { lineList, type Paint, section } from '../terminal.ts';
import { POLL_MS } from './group-add.ts';

export const FILES_WAIT_MS = 30_000;

const alignCommand = () =>
  new Command('align')
    .description(
      "copy the master's Redis settings to the slaves, or change a setting on all servers; try --plan first",
    )
    .argument('<group>')
    .option('--set <name=value>', 'change a Redis setting on all servers, repeatable', collect(readPair))
    .option('--server <id>', 'change only this server, for example to set its replica-priority')
    .option('--unsafe', "accept a maxmemory below the size of the master's data")
    .option('--plan', 'only show what would change on each server')
    .addOption(
      maxWaitOption(
        FILES_WAIT_MS,
        'the maximum time to wait until the slaves have rewritten their configuration files',
      ),
    );

type Options = OptionsOf<typeof alignCommand>;

export const groupAlign: Subcommand = (register) =>
  forGroups(register, SCOPES.managedRedis)(alignCommand(), alignGroup);

function planText(paint: Paint, title: string, { servers }: AlignmentPlanAnswer): string {
  const changed = servers.flatMap(({ replica, changes, error }) => {
    if (error !== null) return [`${replica}: gets the changed settings later; ${error}`];
    return changes.length === 0
      ? [`${replica}: nothing`]
      : [`${replica}:`, ...changes.map((line) => `  - ${line}`)];
  });
  const kept = servers.flatMap(({ replica, left }) =>
    left.map((line) => `${paint.warning('!')} ${replica}: ${line}`),
  );
  return `${section(paint, title, lineList(changed))}${section(paint, 'STILL DIFFERENT', lineList(kept))}`;
}

const BUSY_TRIES = 25;

/** Retries on the refusal `busy`, which changes nothing and usually clears within milliseconds. */
export async function askToAlign({ client, cluster }: Invocation, group: string, body: AlignRequest) {
  for (let tries = 1; ; tries += 1) {
    const answer = await client.call('groupAlign', { parameters: { group }, query: { cluster }, body });
    const isBusy = !answer.ok && isRefusedWith(answer.failure, 'busy');
    if (!isBusy || tries === BUSY_TRIES) return answer;
    await pause(POLL_MS);
  }
}

const isMember = ({ role }: GroupReplica): boolean => role !== 'master' && role !== 'outside';

/**
 * Polls until every sync set member has rewritten its configuration file, or the wait times out. Returns the servers
 * whose files are still pending, or null if no node answered.
 */
async function awaitFiles({ client, cluster }: Invocation, group: string, maxWaitMs: number) {
  let pending: GroupReplica[] | null = null;
  const look = () => client.call('groupGet', { parameters: { group }, query: { cluster } });
  for await (const answer of follow(look, { everyMs: POLL_MS, forMs: maxWaitMs })) {
    pending = answer.ok ? answer.value.replicas.filter(({ alignmentPending }) => alignmentPending) : null;
    if (pending?.some(isMember) === false) break;
  }
  return pending;
}

const FILE_FOLLOWS = openTable(
  {
    master: 'its file is written once it is a slave; until then pollux restores the settings after a restart',
    outside: 'its file is written once it is back in the sync set',
    syncSetMember: 'its file is not written yet',
  },
  () => 'its file is not written yet',
);

export async function alignGroup(
  invocation: Invocation,
  { positionals: [group], options }: CommandLine<[group: string], Options>,
): Promise<Outcome> {
  const { cluster, paint, progress } = invocation;
  const { set = [], server: replica = null, unsafe = false } = options;
  const align = (plan: boolean) =>
    askToAlign(invocation, group, { set: Object.fromEntries(set), replica, unsafe, plan });
  const planned = orFail(await progress.during('looking at the servers', align(true)));
  const plan = must(planned.kind === 'plan' ? planned.plan : null, 'a plan was asked for');
  const subject = `${cluster}/${group} with its master ${plan.master}`;
  if (options.plan)
    return done(
      planned,
      `plan to align ${subject} (nothing was changed)\n${planText(paint, 'WOULD CHANGE', plan)}`,
    );
  const committed = orFail(await progress.during(`aligning ${group}`, align(false)));
  const show = commandFor({ cluster, name: group }, 'group show');
  invocation.interruption.say(
    `${group} is aligned, and the tier goes on writing the slaves' files; '${show}' shows the group's alerts`,
  );
  const pending = await progress.during(
    "waiting for the slaves' files",
    awaitFiles(invocation, group, options.maxWait),
  );
  const files = lineList((pending ?? []).map(({ id, role }) => `${id}: ${FILE_FOLLOWS[role]}`));
  const shown = `aligned ${subject}\n${planText(paint, 'CHANGED', plan)}${section(paint, 'FILES TO FOLLOW', files)}`;
  const json = { plan, committed, pending: pending?.map(({ id }) => id) ?? null };
  if (pending?.some(isMember) === false) return done(json, shown);
  const text = `pollux: not all slaves wrote their files within ${options.maxWait / 1_000} s; pollux keeps trying\n  next: '${commandLine('group show', [group], { cluster })}' shows the group's alerts`;
  return { exit: EXIT.outcomeUnknown, json, shown, text };
}
