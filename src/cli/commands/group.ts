/** `pollux group`: broker groups. `show`, `add`, `adopt` and `release` have files of their own. */

import { Command } from 'commander';
import { commandLine } from '../../core/primitives/command-line.ts';
import { orFail } from '../ask.ts';
import { maxWaitOption } from '../duration-options.ts';
import { forGroups, hasLabels, labelOption, SCOPES } from '../group-selection.ts';
import { SETTING_FLAGS, settingRows, settingsIn, withSettings } from '../group-settings.ts';
import { listGroups } from '../lists.ts';
import { done, failed } from '../outcome.ts';
import { type Subcommand, subcommands } from '../register.ts';
import { groupTable } from '../words.ts';
import { groupAccess } from './group-access.ts';
import { addedOutcome, alignOption, groupAdd } from './group-add.ts';
import { groupAdopt } from './group-adopt.ts';
import { groupAlign } from './group-align.ts';
import { groupApply } from './group-apply.ts';
import { groupExport } from './group-export.ts';
import { groupLiftFence } from './group-lift-fence.ts';
import { groupRelease } from './group-release.ts';
import { groupShow } from './group-show.ts';
import { groupDrain } from './queue-changes.ts';

const groupList: Subcommand = (register) =>
  register(
    new Command('list')
      .description('list the groups of the cluster')
      .addOption(labelOption('list only the groups')),
    async ({ client, cluster, paint, progress }, { options: { label } }) => {
      const answer = orFail(await progress.during('asking for the groups', listGroups(client, cluster)));
      const { stale } = answer;
      const groups = answer.groups.filter((one) => hasLabels(one, label));
      if (groups.length === 0) {
        const why = label === undefined ? "; 'pollux group add' declares one" : ' have these labels';
        return done({ ...answer, groups }, `no groups in the cluster '${cluster}'${why}`);
      }
      const note = stale
        ? `\n${paint.warning('this may be old: the node cannot confirm that it is current')}`
        : '';
      return done({ ...answer, groups }, `${groupTable(paint, groups)}${note}`);
    },
  );

/** `pollux group set`: what may be changed while a group runs. */
const groupSet: Subcommand = (register) =>
  forGroups(register, SCOPES.any)(
    withSettings(new Command('set'), 'change')
      .description("change a running group's write policy or failover timing")
      .argument('<group>'),
    async ({ ask, cluster }, { positionals: [group], options }) => {
      const body = settingsIn(options);
      if (Object.keys(body).length === 0)
        return failed('usage', `nothing to change: give at least one of ${SETTING_FLAGS}`);
      const answer = await ask(`changing ${group}`, 'groupChange', {
        parameters: { group },
        query: { cluster },
        body,
      });
      const rule = body.policy ?? body.onShortage;
      const changed = settingRows(body)
        .map((row) => row.join(' '))
        .join(', ');
      const follows =
        rule === undefined
          ? ''
          : `; '${commandLine('group show', [group], { cluster })}' shows when its sync set has been adjusted`;
      return done(answer, `group ${cluster}/${group} is to have ${changed}${follows}`);
    },
  );

/** `pollux group take`: takes over a group that was only watched; with `--plan` only says what that would mean. */
const groupTake: Subcommand = (register) =>
  forGroups(register, SCOPES.watched)(
    new Command('take')
      .description('start managing a watch-only group; try --plan first')
      .argument('<group>')
      .option(
        '--preferred-master <id>',
        'the server that becomes the first master (default: the current master)',
      )
      .addOption(alignOption())
      .option('--plan', 'only show what would change on each server, and which failures the layout survives')
      .option('--no-wait', 'do not wait until the group is active')
      .addOption(maxWaitOption(60_000, 'the maximum time to wait until the group is active')),
    async (invocation, { positionals: [name], options }) => {
      const { ask, client, cluster } = invocation;
      const { preferredMaster = null, plan = false, ...waiting } = options;
      const parameters = { group: name };
      const shown = orFail(await client.call('groupGet', { parameters, query: { cluster } }));
      const answer = await ask('looking at the servers', 'groupTake', {
        parameters,
        query: { cluster },
        body: { preferredMaster, plan, alignSettings: options.alignSettings },
      });
      return addedOutcome(invocation, { name, ...waiting }, shown, answer);
    },
  );

export const group = subcommands(
  groupList,
  groupShow,
  groupAdd,
  groupApply,
  groupExport,
  groupAdopt,
  groupSet,
  groupAlign,
  groupAccess,
  groupLiftFence,
  groupTake,
  groupDrain,
  groupRelease,
);
