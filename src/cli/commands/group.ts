/** `pollux group`: broker groups. `show`, `add` and `adopt` have files of their own. */
import { Command } from 'commander';
import type { GroupDetail } from '../../contract/groups.ts';
import { splitAddress } from '../../core/primitives/address.ts';
import { must } from '../../core/primitives/assert.ts';
import { SETTING_FLAGS, settingRows, settingsIn, withSettings } from '../group-settings.ts';
import { readCount } from '../option-values.ts';
import { done, failed, failureOutcome } from '../outcome.ts';
import { type Register, subcommands } from '../register.ts';
import { groupTable } from '../words.ts';
import { addedOutcome, alignField, alignOption, groupAdd, type Waiting } from './group-add.ts';
import { groupAdopt } from './group-adopt.ts';
import { groupAlign } from './group-align.ts';
import { groupShow } from './group-show.ts';

const groupList = (register: Register): Command =>
  register(
    new Command('list').description('the groups of the cluster'),
    async ({ client, cluster, paint, progress }) => {
      const answer = await progress.during(
        'asking for the groups',
        client.call('groupList', { query: { cluster } }),
      );
      if (!answer.ok) return failureOutcome(answer.failure);
      const { groups, stale } = answer.value;
      if (groups.length === 0) {
        return done(answer.value, `no groups in the cluster '${cluster}'; 'pollux group add' declares one`);
      }
      const note = stale
        ? `\n${paint.warning('this may be old: the node cannot confirm that it is current')}`
        : '';
      return done(answer.value, `${groupTable(paint, groups)}${note}`);
    },
  );

/** How Sentinels are told of it; null for a group that no Sentinel could watch. */
function monitorText({ name, kind, master }: GroupDetail): string | null {
  if (kind !== 'redis') return null;
  if (master === null) return 'it has no master that Sentinels could be told of';
  const { host, port } = splitAddress(master.address);
  return `on each Sentinel, with the quorum of your choice: SENTINEL MONITOR ${name} ${host} ${port} 2`;
}

function planText(group: GroupDetail): string {
  const lines = group.replicas.map(({ id, endpoints, role }) => {
    const as = role === 'master' ? 'a master' : 'a replica of the master';
    return `  ${id} (${endpoints.client}): the users of pollux go, default gets its rights back, the file is written as it runs: ${as}`;
  });
  const servers = group.watchOnly ? ['  nothing on any server: the group was only watched'] : lines;
  const warning = isBetweenMasters(group) ? [`  not now: ${BETWEEN_MASTERS}`] : [];
  return [`release of ${group.cluster}/${group.name} would change`, ...servers, ...warning].join('\n');
}

const BETWEEN_MASTERS = 'the group is between two masters, and a fenced server stays fenced';

const isBetweenMasters = ({ phase, watchOnly }: GroupDetail): boolean =>
  phase.kind !== 'active' && !watchOnly;

function releasedText(group: GroupDetail): string {
  const whatNow = group.watchOnly
    ? 'nothing was ever changed on its servers'
    : isBetweenMasters(group)
      ? `its servers may not be ordinary ones: ${BETWEEN_MASTERS}`
      : 'within seconds those of its servers that answer are ordinary ones';
  return `group ${group.cluster}/${group.name} is released: ${whatNow}`;
}

/**
 * `pollux group release`, or `remove`: gives a group's servers back as ordinary ones, with the command that puts them under
 * Sentinels again.
 */
const groupRelease = (register: Register): Command =>
  register<{ readonly plan?: boolean }>(
    new Command('release')
      .alias('remove')
      .description(
        'give the servers of a group back as ordinary ones; --plan first; refused while topics use it',
      )
      .argument('<group>')
      .option('--plan', 'only say what would change on each server'),
    async ({ client, cluster, progress }, { positionals: [name], options: { plan } }) => {
      const group = must(name, 'commander requires the group');
      const target = { parameters: { group }, query: { cluster } };
      const shown = await client.call('groupGet', target);
      if (!shown.ok) return failureOutcome(shown.failure);
      const monitor = monitorText(shown.value);
      if (plan)
        return done(shown.value, `${planText(shown.value)}${monitor === null ? '' : `\nthen ${monitor}`}`);
      const answer = await progress.during(`releasing ${group}`, client.call('groupRemove', target));
      if (!answer.ok) return failureOutcome(answer.failure);
      return done(answer.value, `${releasedText(shown.value)}${monitor === null ? '' : `\n${monitor}`}`);
    },
  );

/** `pollux group set`: what may be changed while a group runs. */
const groupSet = (register: Register): Command =>
  register(
    withSettings(
      new Command('set').description('change settings of a group while it runs').argument('<group>'),
      'change',
    ),
    async ({ client, cluster, progress }, { positionals: [name], options }) => {
      const group = must(name, 'commander requires the group');
      const body = settingsIn(options);
      if (Object.keys(body).length === 0)
        return failed('usage', `nothing to change: give at least one of ${SETTING_FLAGS}`);
      const answer = await progress.during(
        `changing ${group}`,
        client.call('groupChange', { parameters: { group }, query: { cluster }, body }),
      );
      if (!answer.ok) return failureOutcome(answer.failure);
      const rule = body.policy ?? body.onShortage;
      const changed = settingRows(body)
        .map((row) => row.join(' '))
        .join(', ');
      const follows =
        rule === undefined ? '' : `; 'pollux group show ${group}' shows when its sync set follows`;
      return done(answer.value, `group ${cluster}/${group} is to have ${changed}${follows}`);
    },
  );

/** `pollux group take`: takes over a group that was only watched; with `--plan` only says what that would mean. */
const groupTake = (register: Register): Command =>
  register<
    Waiting & { readonly preferredMaster?: string; readonly alignSettings?: boolean; readonly plan?: boolean }
  >(
    new Command('take')
      .description('take over a group that was only watched; --plan first')
      .argument('<group>')
      .option('--preferred-master <id>', 'first master (default: the one that is the master now)')
      .addOption(alignOption())
      .option('--plan', 'only say what would change on each server and what the layout survives')
      .option('--no-wait', 'do not wait until the group is active')
      .option('--wait-seconds <seconds>', 'how long to wait for it', readCount(1), 60),
    async (invocation, line) => {
      const { client, cluster, progress } = invocation;
      const name = must(line.positionals[0], 'commander requires the group');
      const { preferredMaster = null, plan = false, ...waiting } = line.options;
      const parameters = { group: name };
      const shown = await client.call('groupGet', { parameters, query: { cluster } });
      if (!shown.ok) return failureOutcome(shown.failure);
      const answer = await progress.during(
        'looking at the servers',
        client.call('groupTake', {
          parameters,
          query: { cluster },
          body: { preferredMaster, plan, ...alignField(line.options) },
        }),
      );
      if (!answer.ok) return failureOutcome(answer.failure);
      return addedOutcome(invocation, { name, ...waiting }, shown.value, answer.value);
    },
  );

export const group = subcommands(
  groupList,
  groupShow,
  groupAdd,
  groupAdopt,
  groupSet,
  groupAlign,
  groupTake,
  groupRelease,
);
